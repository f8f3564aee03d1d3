package dev.leasehold;

import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;

/** Runs work on the calling thread, interrupts it if its hold is lost, and then releases the hold. */
final class Scope {
    /** Work that still runs this long after its interrupt is logged. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(5);
    private static final ThreadLocal<Scope> CURRENT = new ThreadLocal<>();

    private final Interrupter interrupter = new Interrupter();
    private final Thread thread = Thread.currentThread();
    private final Scope enclosing = CURRENT.get();
    private final Hold hold;
    private volatile boolean ended;

    Scope(Hold hold) {
        this.hold = hold;
        hold.subscribeToLoss().thenRun(() -> interrupt("the hold was lost"));
        hold.whenStopRequested().thenAccept(this::logIfStuck);
    }

    /** Returns whether the JVM shuts down, or the work around the caller has been told to stop. */
    static boolean isCallerStopping() {
        for (Scope scope = CURRENT.get(); scope != null; scope = scope.enclosing) {
            if (scope.hold.mustStop()) return true;
        }
        return Threads.isShuttingDown();
    }

    /** Interrupts the work, but never what the thread does after it. */
    void interrupt(String reason) {
        interrupter.interrupt();
        logIfStuck(reason);
    }

    /** Returns null if the work has stopped at an interrupt of this scope that was not for a loss. */
    <T, E extends Exception> T call(Task<T, E> task) throws E, InterruptedException {
        T result;
        try {
            result = callAsCurrent(task);
        } catch (Throwable error) {
            ended = true;
            boolean stoppedByScope = interrupter.end() && error instanceof InterruptedException;
            try {
                // Everybody who can read Leases sees the failure of a job, and a message can quote secrets.
                hold.close(isCallerStopping() ? Outcome.INTERRUPTED : Outcome.FAILED, error.getClass().getName());
            } catch (LockLostException lost) {
                if (stoppedByScope) throw lost;
                error.addSuppressed(lost);
            }
            if (stoppedByScope) return null;
            throw error;
        }
        ended = true;
        interrupter.end();
        boolean unfinished;
        try {
            unfinished = isUnfinished(result);
        } catch (Throwable e) {
            // Some futures only carry a value. For example, isDone() of an EJB's AsyncResult throws.
            unfinished = false;
        }
        // The work of an unfinished future still runs.
        hold.close(unfinished ? Outcome.INTERRUPTED : Outcome.DONE, null);
        if (unfinished) {
            throw new IllegalStateException("The task of " + hold + " returned an unfinished future, whose work"
                    + " continues after the release. Call get() on it inside the task, or use acquire() and detach(),"
                    + " and close the hold when the future completes.");
        }
        return result;
    }

    private <T, E extends Exception> T callAsCurrent(Task<T, E> task) throws E, InterruptedException {
        CURRENT.set(this);
        try {
            return task.call(hold);
        } finally {
            CURRENT.set(enclosing);
        }
    }

    private void logIfStuck(String reason) {
        Threads.schedule(STOP_TIMEOUT, () -> Threads.executeWithRetries(Threads.WORKERS, () -> {
            Throwable location = Threads.stackOf(thread);
            if (ended) return;
            String message = "The work under " + hold + " still runs " + STOP_TIMEOUT.toSeconds() + " seconds after "
                    + reason + ". It may have caught its interrupt: let it return when shouldStop() is true.";
            Log.warn(message, location);
        }));
    }

    private static boolean isUnfinished(Object result) {
        try {
            return result instanceof Future<?> future && !future.isDone();
        } catch (UnsupportedOperationException e) {
            // The JDK's minimal stages support only the methods of CompletionStage.
            return result instanceof CompletionStage<?> stage && !stage.toCompletableFuture().isDone();
        }
    }
}
