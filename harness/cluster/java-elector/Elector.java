import io.kubernetes.client.extended.leaderelection.LeaderElectionConfig;
import io.kubernetes.client.extended.leaderelection.LeaderElector;
import io.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import io.kubernetes.client.util.Config;
import java.time.Duration;
import java.util.HashMap;

/** A candidate of the official Java client. It takes the flags of ../elector, and prints the same events. */
public class Elector {
  public static void main(String[] args) throws Exception {
    var flags = new HashMap<String, String>();
    for (String arg : args) {
      String[] pair = arg.substring("--".length()).split("=", 2);
      flags.put(pair[0], pair[1]);
    }
    String identity = flags.get("identity");
    var client = Config.fromConfig(flags.get("kubeconfig"));
    var elector =
        new LeaderElector(
            new LeaderElectionConfig(
                new LeaseLock(flags.get("namespace"), flags.get("name"), identity, client),
                duration(flags.getOrDefault("lease-duration", "15000ms")),
                duration(flags.getOrDefault("renew-deadline", "10000ms")),
                duration(flags.getOrDefault("retry-period", "2000ms"))));
    elector.run(
        () -> print("started-leading", identity),
        () -> print("stopped-leading", identity),
        leader -> print("new-leader", leader));
  }

  private static Duration duration(String text) {
    return Duration.ofMillis(Long.parseLong(text.replace("ms", "")));
  }

  private static void print(String type, String leader) {
    System.out.printf(
        "{\"type\":\"%s\",\"unixNanoseconds\":\"%d\",\"leader\":\"%s\"}%n",
        type, System.currentTimeMillis() * 1_000_000, leader);
  }
}
