package dev.leasehold.shedlock;

import dev.leasehold.Hold;
import dev.leasehold.Interrupter;
import dev.leasehold.LockLostException;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/** The hold of one run of a task, through all of its extensions. Deadlines are on the scheduler's clock. */
final class TaskLock {
    private static final System.Logger LOG = System.getLogger("dev.leasehold.shedlock");
    /** Longer durations count as this, so that no deadline overflows. */
    private static final Duration MAX_DURATION = Duration.ofDays(100 * 365);

    private final Hold hold;
    private final Scheduler scheduler;
    private final Consumer<TaskLock> onUnlock;
    private final Thread thread = Thread.currentThread();
    private final Interrupter interrupter = new Interrupter();
    /** The end of the lockAtLeastFor that the cluster has stored. */
    private final Duration storedAtLeastEnd;

    // This object's monitor guards the fields below.
    private Duration atLeastEnd;
    private Future<?> timer;
    /** How many calls of the task have ended, and wait for the completion of their transaction. */
    private int pendingUnlocks;
    private boolean running = true;
    private boolean unlocked;

    TaskLock(Hold hold, Scheduler scheduler, Duration storedAtLeast, Consumer<TaskLock> onUnlock) {
        this.hold = hold;
        this.scheduler = scheduler;
        this.onUnlock = onUnlock;
        storedAtLeastEnd = deadline(storedAtLeast);
        atLeastEnd = storedAtLeastEnd;
    }

    Hold hold() {
        return hold;
    }

    SimpleLock start(LockConfiguration configuration) {
        locked(() -> logOverrunAfter(configuration.getLockAtMostFor()));
        hold.whenLost().thenAccept(loss -> locked(() -> interruptTask(loss)));
        return new Handle(configuration);
    }

    /** Lets a transaction call the task again, while the unlock of an earlier call waits for that transaction. */
    synchronized Optional<SimpleLock> resume(LockConfiguration configuration) {
        boolean reserved = scheduler.now().compareTo(atLeastEnd) < 0;
        if (running || unlocked || reserved || !hold.isValid()) return Optional.empty();
        running = true;
        return extend(configuration);
    }

    private synchronized Optional<SimpleLock> extend(LockConfiguration configuration) {
        if (!hold.isValid()) {
            // No unlock follows a failed extension. A release would let others in while the task still runs.
            Optional.ofNullable(hold.whenLost().getNow(null)).ifPresent(this::interruptTask);
            if (interrupter.end()) thread.interrupt();
            detach();
            return Optional.empty();
        }
        timer.cancel(false);
        logOverrunAfter(configuration.getLockAtMostFor());
        atLeastEnd = deadline(LeaseholdLockProvider.remainingAtLeast(configuration));
        return Optional.of(new Handle(configuration));
    }

    /** Spring can put the transaction around the lock. The next holder must not read the rows before the commit. */
    private void endTask() {
        running = false;
        pendingUnlocks++;
        Transactions.afterCompletion(() -> locked(() -> {
            if (--pendingUnlocks == 0 && !running && !unlocked) unlock();
        }));
    }

    private void unlock() {
        interrupter.end();
        detach();
        Duration remaining = atLeastEnd.minus(scheduler.now());
        // The sidecar stores atLeast only at the acquisition. A later end needs the hold itself.
        if (atLeastEnd.compareTo(storedAtLeastEnd) > 0 && remaining.isPositive()) {
            scheduler.schedule(remaining, this::release);
        } else {
            release();
        }
    }

    private void detach() {
        unlocked = true;
        onUnlock.accept(this);
        timer.cancel(false);
    }

    /** A release at lockAtMostFor would let a second holder in, because ShedLock does not stop the task. */
    private void logOverrunAfter(Duration atMost) {
        timer = scheduler.schedule(atMost, () -> locked(() -> {
            if (unlocked || !hold.isValid()) return;
            Exception location = new Exception("the stack of thread " + thread.getName());
            location.setStackTrace(thread.getStackTrace());
            warn("The task of lock " + hold.name() + " still runs after its lockAtMostFor of " + atMost
                    + ". It keeps the lock, so other runs are skipped.", location);
        }));
    }

    private void interruptTask(LockLostException loss) {
        if (unlocked) return;
        interrupter.interrupt();
        warn("Interrupted the task of lock " + hold.name() + ": " + loss.getMessage(), null);
    }

    private void release() {
        try {
            hold.close();
        } catch (LockLostException e) {
            // ShedLock unlocks in a finally block, where an exception would replace the task's own.
            warn("Lock " + hold.name() + " was lost before its release", e);
        }
    }

    private static void warn(String message, Throwable cause) {
        try {
            LOG.log(Level.WARNING, message, cause);
        } catch (Throwable e) {
            // A log handler that throws must not fail a call or skip a release.
        }
    }

    private Duration deadline(Duration delay) {
        return scheduler.now().plus(delay.compareTo(MAX_DURATION) < 0 ? delay : MAX_DURATION);
    }

    private synchronized void locked(Runnable action) {
        action.run();
    }

    /** ShedLock invalidates a SimpleLock when it is extended, so each extension gets a new one. */
    private final class Handle extends AbstractSimpleLock {
        Handle(LockConfiguration configuration) {
            super(configuration);
        }

        @Override
        protected void doUnlock() {
            locked(TaskLock.this::endTask);
        }

        @Override
        protected Optional<SimpleLock> doExtend(LockConfiguration configuration) {
            return TaskLock.this.extend(configuration);
        }
    }
}
