import dev.leasehold.Action;
import dev.leasehold.Candidacy;
import dev.leasehold.DistributedLock;
import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import dev.leasehold.LockLostException;
import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;

/** The program for the table of rules: see test/clients/README.md. */
final class Rule {
    private static final Duration FOREVER = Duration.ofHours(1);
    private static final Duration AT_MOST = Duration.ofSeconds(5);

    private final LeaseholdClient client = LeaseholdClient.create();
    private final String name;
    private final String work;
    private final DistributedLock inner;
    private boolean hasLostInner;

    Rule(String name, String work) {
        this.name = name;
        this.work = work;
        inner = client.lock(name + "-inner");
    }

    void run(String kind) throws InterruptedException {
        boolean overruns = work.equals("overrun");
        switch (kind) {
            case "lock" -> {
                interruptAtShutdown();
                DistributedLock lock = overruns ? client.lock(name).withAtMost(AT_MOST) : client.lock(name);
                lock.run(work.equals("time-out") ? Duration.ofSeconds(3) : FOREVER, this::body);
            }
            case "term" -> {
                if (work.equals("ignore-once")) {
                    client.election(name).lead(this::body);
                    return;
                }
                Action<Hold, InterruptedException> leader = switch (work) {
                    case "inner" -> term -> inner.run(FOREVER, this::body);
                    case "subtask" -> term -> runSubtask();
                    default -> this::body;
                };
                // A thread that starts first can print "started" before the hook exists.
                CompletableFuture<Candidacy> candidacy = new CompletableFuture<>();
                Runtime.getRuntime().addShutdownHook(new Thread(() -> candidacy.join().close()));
                candidacy.complete(client.election(name).start(leader));
                Thread.sleep(FOREVER);
            }
            case "run" -> {
                if (work.equals("drain")) interruptAtShutdown();
                client.job(name, Duration.ofSeconds(1), overruns ? AT_MOST : FOREVER).tryRun(this::body);
            }
            default -> {
                for (int caller = 0; caller < 3; caller++) new Thread(this::usePermits).start();
            }
        }
    }

    private void body(Hold hold) throws InterruptedException {
        System.out.println("started " + ProcessHandle.current().pid() + " " + hold.fence());
        switch (work) {
            case "return" -> {}
            case "fail" -> throw new IllegalStateException("the password is hunter2");
            case "nest" -> client.lock(name).acquire(FOREVER).close();
            case "ignore", "ignore-once", "overrun" -> new CompletableFuture<Void>().join();
            case "batch" -> hold.shouldStop();
            case "quit" -> CompletableFuture.runAsync(hold::shouldStop).join();
            case "drain" -> {
                catchInterrupt();
                // The library cannot see an interrupt from the application unless the work restores it.
                if (!hold.shouldStop()) Thread.currentThread().interrupt();
            }
            case "release" -> {
                catchInterrupt();
                hold.close();
            }
            case "release-after-loss" -> {
                if (hasLostInner) Thread.sleep(FOREVER);
                try {
                    loseInner();
                } catch (IllegalStateException e) {
                    hold.close();
                }
            }
            case "inner" -> {
                catchInterrupt();
                if (!hold.shouldStop()) System.out.println("inner goes on");
            }
            case "save" -> {
                hold.awaitStop();
                System.out.println("told");
                for (int step = 0; step < 5; step++) inner.run(FOREVER, Rule::save);
            }
            case "clean-up" -> {
                hold.awaitStop();
                System.out.println("told");
                new Scanner(System.in).nextLine();
                System.out.println("finished");
            }
            default -> {
                if (work.equals("lose-inner") && !hasLostInner) loseInner();
                try {
                    Thread.sleep(FOREVER);
                } finally {
                    System.out.println("told");
                    if (work.equals("linger")) new Scanner(System.in).nextLine();
                }
            }
        }
    }

    private void runSubtask() throws InterruptedException {
        try (var pool = Executors.newVirtualThreadPerTaskExecutor()) {
            pool.<Void>invokeAll(List.of(() -> {
                inner.run(FOREVER, this::body);
                return null;
            }));
        }
    }

    private static void catchInterrupt() {
        try {
            Thread.sleep(FOREVER);
        } catch (InterruptedException e) {
            System.out.println("told");
        }
    }

    private static void save(Hold hold) {
        if (!hold.shouldStop()) System.out.println("saved");
    }

    private void loseInner() throws InterruptedException {
        try {
            inner.withAtMost(Duration.ofSeconds(1)).run(FOREVER, Hold::awaitStop);
        } catch (LockLostException e) {
            hasLostInner = true;
            throw new IllegalStateException("the rollback has failed", e);
        }
    }

    private void usePermits() {
        for (int call = 0; call < 10; call++) {
            try {
                client.semaphore(name, 1).run(FOREVER, this::body);
            } catch (IllegalStateException | InterruptedException expected) {
                // Each call fails.
            }
        }
    }

    /** Stops the calling thread as an executor's shutdownNow and awaitTermination do. */
    private static void interruptAtShutdown() {
        Thread worker = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            worker.interrupt();
            try {
                worker.join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
    }
}
