import dev.leasehold.Action;
import dev.leasehold.FakeLeasehold;
import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;

/** Two stuck leaders. The warnings about them come after the time at which the JVM would halt. */
final class ExemptLeaders extends StreamHandler {
    private static final CountDownLatch WARNINGS = new CountDownLatch(2);

    public static void main(String[] arguments) throws Exception {
        LeaseholdClient client = LeaseholdClient.create();
        FakeLeasehold fake = new FakeLeasehold();
        Logger.getLogger("dev.leasehold").addHandler(new ExemptLeaders());
        Action<Hold, RuntimeException> leader = term -> {
            fake.lose(term.name());
            new CompletableFuture<Void>().join();
        };
        client.election("real").withExitOnStuckWork(false).start(leader);
        fake.client().election("fake").withExitOnStuckWork(true).start(leader);
        WARNINGS.await();
        System.out.println("survived");
        System.exit(0);
    }

    @Override
    public void publish(LogRecord record) {
        if (record.getMessage().contains("still runs 5 seconds")) WARNINGS.countDown();
    }
}
