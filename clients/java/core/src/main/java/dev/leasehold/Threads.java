package dev.leasehold;

import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * The library's own platform threads, which end when idle. Application code can occupy the JDK's
 * shared timer, the common pool and the carriers of virtual threads, so renewals use none of them.
 */
final class Threads {
    /** Unbounded, so that a blocked request or callback delays no other one. */
    static final Executor WORKERS = Executors.newCachedThreadPool(daemons("leasehold-worker"));

    private static final Duration START_RETRY_DELAY = Duration.ofMillis(50);
    private static final ScheduledThreadPoolExecutor TIMER =
            new ScheduledThreadPoolExecutor(1, daemons("leasehold-timer"));

    static {
        TIMER.setRemoveOnCancelPolicy(true);
        TIMER.setKeepAliveTime(1, TimeUnit.MINUTES);
        TIMER.allowCoreThreadTimeOut(true);
    }

    private Threads() {}

    /** Runs a task on the timer thread. The task must neither block nor call application code. */
    static Future<?> schedule(Duration delay, Runnable task) {
        return TIMER.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** Like {@link #schedule}, but repeats the task until it is cancelled. */
    static Future<?> repeat(Duration interval, Runnable task) {
        return TIMER.scheduleWithFixedDelay(task, interval.toNanos(), interval.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** For a task that must not be dropped while the JVM is at its limit of threads. */
    static void executeWithRetries(Executor executor, Runnable task) {
        try {
            executor.execute(task);
        } catch (OutOfMemoryError e) {
            schedule(START_RETRY_DELAY, () -> executeWithRetries(executor, task));
        }
    }

    /** Returns whether the shutdown hooks have started. */
    static boolean isShuttingDown() {
        try {
            // The JDK has no query for this. A running thread is no hook, so nothing is removed.
            Runtime.getRuntime().removeShutdownHook(Thread.currentThread());
            return false;
        } catch (IllegalStateException e) {
            return true;
        }
    }

    /** Returns where a thread is now, in the form that a log prints. */
    static Throwable stackOf(Thread thread) {
        Exception location = new Exception("the stack of thread " + thread.getName());
        location.setStackTrace(thread.getStackTrace());
        return location;
    }

    private static ThreadFactory daemons(String name) {
        return Thread.ofPlatform().name(name).daemon().inheritInheritableThreadLocals(false).factory();
    }
}
