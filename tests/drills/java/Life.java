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
 * producer writes 0, 1, 2… and one consumer reads them in its group. It then prints five lines: how
 * many were sent, how many acknowledged, the numbers that the consumer got, those in the log, and
 * how many of those are not at the offset that was acknowledged. It logs each slow acknowledgement.
 */
public class Life {
    static final Duration POLL = Duration.ofMillis(200), LONGEST = Duration.ofMinutes(3);
    static final Map<String, Long> offsets = Collections.synchronizedMap(new HashMap<>());
    static int moved;

    public static void main(String[] words) throws Exception {
        var settings = new Properties();
        try (var file = Files.newInputStream(Path.of(words[0]))) {
            settings.load(file);
        }
        settings.putIfAbsent("linger.ms", "500"); // each batch is flushed on three disks
        String topic = words[1];
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var sent = new AtomicLong();
        var writer = new Thread(() -> {
            try {
                while (System.in.available() == 0) {
                    for (int n = 0; n < Integer.parseInt(words[2]) / 10; n++) {
                        String number = "" + sent.getAndIncrement();
                        long began = System.currentTimeMillis();
                        producer.send(new ProducerRecord<>(topic, number, number), (at, error) -> {
                            long took = System.currentTimeMillis() - began;
                            if (took > 1000) System.err.println("slow " + began + " " + took);
                            if (error == null) offsets.put(number, at.offset());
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
        System.out.printf("%s%n%s%n%s%n%s%n%s%n", sent, offsets.size(), String.join(" ", got), String.join(" ", log), moved);
    }

    /** Reads from the present positions to the end of the log. */
    static List<String> rest(Consumer<String, String> consumer, List<TopicPartition> partitions) {
        var found = new ArrayList<String>();
        var ends = consumer.endOffsets(partitions);
        long deadline = System.nanoTime() + LONGEST.toNanos();
        do {
            for (var record : consumer.poll(POLL)) {
                found.add(record.value());
                long told = offsets.getOrDefault(record.value(), -1L); // a retry may be told none
                if (told >= 0 && told != record.offset()) moved++;
            }
        } while (System.nanoTime() < deadline && !(consumer.assignment().containsAll(partitions)
            && partitions.stream().allMatch(one -> consumer.position(one) >= ends.get(one))));
        return found;
    }
}
