package dev.leasehold;

import java.time.Duration;
import java.util.concurrent.Future;

/** Halts the JVM if the leader on the calling thread keeps working after the loss of its term. */
final class StopMonitor {
    /** The next leader can start 3 seconds after a loss, or after a quarter of a short renewal timeout. */
    private static final Duration MAX_TIMEOUT = Duration.ofMillis(2_400);
    private static final Duration MIN_TIMEOUT = Duration.ofSeconds(1);
    /** Work that can see the loss gets the time for a slow step. */
    private static final Duration OBSERVED_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration CHECK_INTERVAL = Duration.ofMillis(50);
    /** A log handler or a full pipe must not prevent the halt. */
    private static final Duration LOG_TIMEOUT = Duration.ofMillis(250);

    private final Thread thread = Thread.currentThread();
    private final Hold term;
    private final Clock clock;
    private Duration timeout;
    private Long lostAt;
    private Future<?> timer;
    private boolean ended;

    StopMonitor(Hold term, Clock clock, Options options) {
        this.term = term;
        this.clock = clock;
        Duration renewalTimeout = Durations.parse(options.values().getOrDefault("hold", "30000ms"));
        timeout = Durations.min(Durations.max(renewalTimeout.dividedBy(5), MIN_TIMEOUT), MAX_TIMEOUT);
    }

    void start() {
        term.subscribeToLoss().thenRun(this::check);
    }

    synchronized void onWorkEnded() {
        ended = true;
        if (timer != null) timer.cancel(false);
    }

    /** Returns whether the work has had its time, which counts from the first call. */
    synchronized boolean isOverdue() {
        if (lostAt == null) lostAt = clock.nanoTime();
        Duration elapsed = Duration.ofNanos(clock.nanoTime() - lostAt);
        // In an outage, the release of a nested lock blocks for seconds. That is not stuck work.
        if (Sidecar.isReleasing(thread)) timeout = Durations.max(timeout, elapsed.plus(MIN_TIMEOUT));
        return elapsed.compareTo(term.wasObserved() ? OBSERVED_TIMEOUT : Durations.min(timeout, OBSERVED_TIMEOUT)) >= 0;
    }

    private synchronized void check() {
        if (ended) return;
        if (!isOverdue()) {
            timer = Threads.schedule(CHECK_INTERVAL, this::check);
            return;
        }
        Threads.schedule(LOG_TIMEOUT, StopMonitor::halt);
        Threads.executeWithRetries(Threads.WORKERS, () -> {
            String message = "Halting the JVM: the leader of " + term + " still runs after the loss of its term."
                    + remedy();
            // An asynchronous log would lose its last record.
            System.err.println("leasehold: " + message);
            Log.error(message, Threads.stackOf(thread));
            halt();
        });
    }

    private String remedy() {
        String check = term.wasObserved()
                ? " Let it return when shouldStop() is true."
                : " It has never checked its term, and an interrupt is no check: wait with awaitStop(), or call"
                        + " shouldStop(), to get " + OBSERVED_TIMEOUT.toSeconds() + " seconds for the clean-up.";
        return check + " For work that must finish, such as a migration, use a lock."
                + " withExitOnStuckWork(false) turns the halt off.";
    }

    /** {@code System.exit} would run the shutdown hooks, which may wait for the stuck work. */
    private static void halt() {
        Runtime.getRuntime().halt(1);
    }
}
