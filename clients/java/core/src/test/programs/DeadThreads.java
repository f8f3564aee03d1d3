import dev.leasehold.LeaseholdClient;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;

/** Ends internal threads of both clients. The server ignores the first request for each lock named "slow...". */
final class DeadThreads {
    private static final Duration WAIT = Duration.ofDays(1);

    public static void main(String[] arguments) throws Exception {
        LeaseholdClient client = LeaseholdClient.create();
        endSelectorsDuring(client, () -> client.lock("slow-package").acquire(WAIT)).close();
        Leasehold held = endSelectorsDuring(client, () -> new Leasehold("slow-file", WAIT));
        System.out.println("valid: " + held.valid());
        while (!endThreadsIn("Leasehold", "renew")) Thread.yield();
        System.out.println("valid: " + held.valid());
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
