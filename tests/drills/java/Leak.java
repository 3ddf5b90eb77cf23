import java.lang.reflect.Field;
import java.util.Map;
import org.apache.kafka.common.metrics.*;

/**
 * An agent that leaves in a migrating broker what Kafka's race leaves: a metric without its sensor.
 * The AlterPartition thread then dies when ZooKeeper rules again (cluster/migration/mute.py).
 */
public class Leak {
  public static void premain(String broker) {
    Thread planter = new Thread(() -> {
      try {
        while (true) {
          Thread.sleep(1000);
          for (Thread t : Thread.getAllStackTraces().keySet())
            if (t.getName().matches("zk-.*-alter-partition-channel-manager")
                && !(boolean) field(t, "isNetworkClientForZkController")) {
              plant(t, broker);
              return;
            }
        }
      } catch (Exception error) {
        error.printStackTrace();
      }
    });
    planter.setDaemon(true);
    planter.start();
  }

  static void plant(Thread thread, String broker) throws Exception {
    Thread.sleep(2000); // it sets that field before it builds its client
    Metrics metrics = (Metrics) field(thread, "networkClient", "selector", "sensors", "metrics");
    metrics.removeSensor("reauthentication-latency:BrokerId-" + broker);
    metrics.addMetric(
        metrics.metricName("reauthentication-latency-max", "alter-partition-metrics", Map.of("BrokerId", broker)),
        (Measurable) (config, now) -> 0);
  }

  static Object field(Object of, String... names) throws Exception {
    for (String name : names) {
      Field found = null;
      for (Class<?> type = of.getClass(); found == null; type = type.getSuperclass())
        for (Field field : type.getDeclaredFields()) if (field.getName().equals(name)) found = field;
      found.setAccessible(true);
      of = found.get(of);
    }
    return of;
  }
}
