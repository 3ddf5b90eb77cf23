import java.util.Scanner;
import org.apache.kafka.tools.ProducerPerformance;

/**
 * Runs kafka-producer-perf-test once for each line of its input, which has the arguments between tabs.
 * A new JVM for each run would spend the run compiling, on the cores that the brokers need.
 */
class Warm {
    public static void main(String[] none) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            ProducerPerformance.main(input.nextLine().split("\t"));
        }
    }
}
