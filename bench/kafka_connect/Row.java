import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaBuilder;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.transforms.Transformation;

/** Makes a row of a record. Kafka's own transformations cannot put the key beside the value. */
public class Row implements Transformation<SinkRecord> {
    private static final Schema PLACE = SchemaBuilder.struct().name("place")
        .field("topic", Schema.STRING_SCHEMA)
        .field("partition", Schema.INT32_SCHEMA)
        .field("kafka_offset", Schema.INT64_SCHEMA)
        .build();
    private static final Schema ROW = SchemaBuilder.struct().name("row")
        .field("key", Schema.OPTIONAL_STRING_SCHEMA)
        .field("value", Schema.OPTIONAL_STRING_SCHEMA)
        .field("headers", Schema.STRING_SCHEMA)
        .field("timestamp_ms", Schema.OPTIONAL_INT64_SCHEMA)
        .build();

    @Override
    public SinkRecord apply(SinkRecord r) {
        // The feed's headers need no escaping.
        StringJoiner headers = new StringJoiner(", ", "[", "]");
        for (Header header : r.headers()) {
            headers.add("[\"" + header.key() + "\", \"" + header.value() + "\"]");
        }
        Struct row = new Struct(ROW).put("key", r.key()).put("value", r.value())
            .put("headers", headers.toString()).put("timestamp_ms", r.timestamp());
        Struct place = new Struct(PLACE).put("topic", r.topic())
            .put("partition", r.kafkaPartition()).put("kafka_offset", r.kafkaOffset());
        return r.newRecord(r.topic(), r.kafkaPartition(), PLACE, place, ROW, row, r.timestamp(), List.of());
    }

    @Override
    public ConfigDef config() {
        return new ConfigDef();
    }

    @Override
    public void configure(Map<String, ?> settings) {}

    @Override
    public void close() {}
}
