import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * An application that outlives its cluster: "FILE TOPIC". Each transaction writes its number into
 * partitions 0 to 2, and every fifth is aborted. After an error a new producer goes on. The one
 * consumer is never restarted. It prints "committed N" and "read N".
 */
public class Site {
    public static void main(String[] words) throws Exception {
        var settings = new Properties();
        try (var file = Files.newInputStream(Path.of(words[0]))) {
            settings.load(file);
        }
        settings.putAll(Map.of(
            "transactional.id", "teller-1", "max.block.ms", "10000", "linger.ms", "0",
            "isolation.level", "read_committed", "auto.offset.reset", "latest",
            "metadata.recovery.rebootstrap.trigger.ms", "15000"));
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(words[1]));
        new Thread(() -> write(settings, words[1])).start();
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(one -> System.out.println("read " + one.value()));
            consumer.commitAsync();
            Thread.sleep(500);
        }
    }

    static void write(Properties settings, String topic) {
        for (int number = 1; ; number++) {
            var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
            try {
                producer.initTransactions();
                for (; ; number++) {
                    producer.beginTransaction();
                    for (int partition = 0; partition < 3; partition++) {
                        producer.send(new ProducerRecord<>(topic, partition, "", "" + number));
                    }
                    Thread.sleep(50);
                    if (number % 5 == 0) {
                        producer.abortTransaction();
                    } else {
                        producer.commitTransaction();
                        System.out.println("committed " + number);
                    }
                }
            } catch (KafkaException | InterruptedException error) {
                error.printStackTrace();
                producer.close(Duration.ZERO);
            }
        }
    }
}
