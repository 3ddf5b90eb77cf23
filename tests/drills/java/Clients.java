import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/**
 * Kafka's Java clients with the settings of a file, and no others. Each line of stdin is
 * "FILE VERB [ARGUMENT…] [setting=value…]". It is answered by one line: the result, or the
 * exception's name.
 */
public class Clients {
    static final int WORDS = 10;

    public static void main(String[] none) throws IOException {
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            try {
                System.out.println(run(line.split(" ")));
            } catch (Throwable error) {
                error.printStackTrace();
                while (error.getCause() != null) error = error.getCause();
                System.out.println(error.getClass().getSimpleName());
            }
        }
    }

    static Object run(String[] words) throws Exception {
        var settings = new Properties();
        try (var file = Files.newInputStream(Path.of(words[0]))) {
            settings.load(file);
        }
        for (String word : words) {
            if (word.contains("=")) settings.load(new StringReader(word));
        }
        return switch (words[1]) {
            case "write" -> write(settings, words[2], Integer.parseInt(words[3]));
            case "read" -> read(settings, words[2], Integer.parseInt(words[3]));
            default -> throw new IllegalArgumentException(words[1]);
        };
    }

    /** Writes word0 to word9 in turn, about a hundred a second. Returns how many were stored. */
    static int write(Properties settings, String topic, int count) throws Exception {
        try (var producer = producer(settings)) {
            boolean transactional = settings.containsKey("transactional.id");
            if (transactional) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            var sent = new ArrayList<Future<RecordMetadata>>();
            for (int n = 0; n < count; n++) {
                sent.add(producer.send(new ProducerRecord<>(topic, "" + n, "word" + n % WORDS)));
                Thread.sleep(10);
            }
            for (var one : sent) one.get();
            if (transactional) producer.commitTransaction();
            return sent.size();
        }
    }

    /** Reads at least so many records in its group, and commits. Returns them as key:value. */
    static String read(Properties settings, String topic, int count) {
        try (var consumer = consumer(settings)) {
            consumer.subscribe(List.of(topic));
            var found = new ArrayList<String>();
            long deadline = System.nanoTime() + TimeUnit.MINUTES.toNanos(3);
            while (found.size() < count && System.nanoTime() < deadline) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> found.add(r.key() + ":" + r.value()));
            }
            consumer.commitSync();
            return String.join(" ", found);
        }
    }

    static Producer<String, String> producer(Properties settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static Consumer<String, String> consumer(Properties settings) {
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }
}
