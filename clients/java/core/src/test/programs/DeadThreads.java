import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;

/** Ends the threads of the HTTP client. The server ignores the first request for the lock "slow". */
final class DeadThreads {
    private static final Duration WAIT = Duration.ofDays(1);

    public static void main(String[] arguments) throws Exception {
        LeaseholdClient client = LeaseholdClient.create();
        try (Hold hold = endSelectorsDuring(client, () -> client.lock("slow").acquire(WAIT))) {
            System.out.println("valid: " + hold.isValid());
        }
    }

    private static <T> T endSelectorsDuring(LeaseholdClient client, Callable<T> acquire) throws Exception {
        FutureTask<T> waiter = new FutureTask<>(acquire);
        new Thread(waiter).start();
        while (client.lock("ignored").requestRelease("counts the ignored requests") == 0) Thread.yield();
        if (!endThreadsIn("jdk.internal.net.http.HttpClientImpl$SelectorManager", "run")) System.exit(1);
        return waiter.get();
    }

    private static boolean endThreadsIn(String type, String method) throws InterruptedException {
        boolean found = false;
        for (var entry : Thread.getAllStackTraces().entrySet()) {
            for (StackTraceElement frame : entry.getValue()) {
                if (!frame.getClassName().equals(type) || !frame.getMethodName().equals(method)) continue;
                entry.getKey().interrupt();
                entry.getKey().join();
                found = true;
            }
        }
        return found;
    }
}
