import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.time.Duration;

/** Ends holds in a shutdown hook. The name of each lock says how. */
final class Shutdown {
    private static final Duration WAIT = Duration.ofDays(1);

    public static void main(String[] arguments) throws Exception {
        LeaseholdClient client = LeaseholdClient.create();
        client.lock("before").acquire(WAIT).close();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                client.lock("closes").acquire(WAIT).close();
                client.lock("returns").run(WAIT, hold -> {});
                client.lock("releases").run(WAIT, Hold::close);
                client.lock("restores-interrupt").run(WAIT, hold -> Thread.currentThread().interrupt());
                Thread.interrupted();
                client.lock("throws").run(WAIT, hold -> {
                    throw new InterruptedException("as after shutdownNow()");
                });
            } catch (InterruptedException e) {
                // The last lock has ended.
            }
        }));
    }
}
