import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * An application that is never restarted: "FILE TOPIC RATE". Until a line comes on stdin, one
 * producer writes 0, 1, 2… and one consumer reads them in its group. It then prints four lines: how
 * many were sent, how many acknowledged, the numbers that the consumer got, and those in the log.
 */
public class Life {
    static final Duration POLL = Duration.ofMillis(200), LONGEST = Duration.ofMinutes(3);

    public static void main(String[] words) throws Exception {
        var settings = new Properties();
        try (var file = Files.newInputStream(Path.of(words[0]))) {
            settings.load(file);
        }
        settings.put("linger.ms", "500"); // each batch is flushed on three disks
        String topic = words[1];
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        AtomicLong sent = new AtomicLong(), acknowledged = new AtomicLong();
        var writer = new Thread(() -> {
            try {
                while (System.in.available() == 0) {
                    for (int n = 0; n < Integer.parseInt(words[2]) / 10; n++) {
                        String number = "" + sent.getAndIncrement();
                        producer.send(new ProducerRecord<>(topic, number, number), (at, error) -> {
                            if (error == null) acknowledged.incrementAndGet();
                            else error.printStackTrace();
                        });
                    }
                    Thread.sleep(100);
                }
            } catch (Exception error) {
                error.printStackTrace();
                System.exit(1);
            }
            producer.close(LONGEST);
        });
        writer.setDaemon(true);
        writer.start();

        var got = new ArrayList<String>();
        consumer.subscribe(List.of(topic));
        while (writer.isAlive()) {
            consumer.poll(POLL).forEach(record -> got.add(record.value()));
            consumer.commitAsync();
            Thread.sleep(500);
        }
        var partitions = consumer.partitionsFor(topic).stream()
            .map(one -> new TopicPartition(topic, one.partition())).toList();
        got.addAll(rest(consumer, partitions));
        consumer.seekToBeginning(partitions);
        var log = rest(consumer, partitions);
        System.out.printf("%s%n%s%n%s%n%s%n", sent, acknowledged, String.join(" ", got), String.join(" ", log));
    }

    /** Reads from the present positions to the end of the log. */
    static List<String> rest(Consumer<String, String> consumer, List<TopicPartition> partitions) {
        var found = new ArrayList<String>();
        var ends = consumer.endOffsets(partitions);
        long deadline = System.nanoTime() + LONGEST.toNanos();
        do {
            consumer.poll(POLL).forEach(record -> found.add(record.value()));
        } while (System.nanoTime() < deadline && !(consumer.assignment().containsAll(partitions)
            && partitions.stream().allMatch(one -> consumer.position(one) >= ends.get(one))));
        return found;
    }
}
