import dev.leasehold.LeaseholdClient;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;

/** Adds a handler without keeping its logger, and loses a lock after a garbage collection. */
final class LogHandler extends StreamHandler {
    private static final CompletableFuture<String> LOSS = new CompletableFuture<>();

    public static void main(String[] arguments) throws Exception {
        LeaseholdClient client = LeaseholdClient.create();
        Logger.getLogger("dev.leasehold").addHandler(new LogHandler());
        var unused = new WeakReference<>(Logger.getLogger("unused"));
        while (!unused.refersTo(null)) System.gc();
        if (Logger.getLogger("dev.leasehold").getHandlers().length == 0) throw new AssertionError("no handler");
        client.lock("invoices").acquire(Duration.ofDays(1));
        System.out.println(LOSS.get());
    }

    @Override
    public void publish(LogRecord record) {
        if (record.getMessage().startsWith("Lost lock")) LOSS.complete("logged the loss");
    }
}
