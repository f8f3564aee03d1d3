import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.time.Duration;
import java.util.List;

/** Shares a lock and a job with programs in other languages until SIGTERM, and logs JSON lines. */
final class Share {
    private interface Step {
        void run() throws InterruptedException;
    }

    private static volatile boolean stopping;

    private Share() {}

    static void run() {
        LeaseholdClient client = LeaseholdClient.create();
        List<Thread> loops = List.of(
                new Thread(() -> repeat(() -> client.lock("shared").run(Duration.ofSeconds(60), Share::hold))),
                new Thread(() -> repeat(() -> {
                    client.job("shared-job", Duration.ofSeconds(2), Duration.ofSeconds(30))
                            .tryRun(run -> log(now(), "ran", ",\"tick\":" + run.tick().toEpochMilli()));
                    Thread.sleep(200);
                })));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(loops)));
        loops.forEach(Thread::start);
    }

    private static void hold(Hold hold) throws InterruptedException {
        String fence = ",\"fence\":\"" + hold.fence() + "\"";
        long start = now();
        if (!hold.isValid()) return;
        long lastValid = start;
        log(start, "holds", fence);
        try {
            for (long time = start; time < start + 1_000; time = now()) {
                if (hold.isValid()) lastValid = time;
                Thread.sleep(10);
            }
        } finally {
            log(lastValid, "held", fence);
        }
    }

    private static void repeat(Step step) {
        try {
            while (!stopping) {
                try {
                    step.run();
                } catch (RuntimeException e) {
                    e.printStackTrace();
                    log(now(), "failed", "");
                    Thread.sleep(100);
                }
            }
        } catch (InterruptedException e) {
            // The process is stopping.
        }
    }

    private static void stop(List<Thread> loops) {
        stopping = true;
        loops.forEach(Thread::interrupt);
        try {
            for (Thread loop : loops) loop.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static long now() {
        return System.currentTimeMillis();
    }

    private static void log(long at, String event, String fields) {
        System.out.println("{\"at\":" + at + ",\"event\":\"" + event + "\"" + fields + "}");
    }
}
