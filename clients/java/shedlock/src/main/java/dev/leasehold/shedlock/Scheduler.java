package dev.leasehold.shedlock;

import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** A monotonic clock with timers. */
interface Scheduler {
    /** Returns the time since an arbitrary origin. */
    Duration now();

    Future<?> schedule(Duration delay, Runnable task);

    /** Returns a scheduler with its own daemon thread, which ends when idle. */
    static Scheduler system() {
        ScheduledThreadPoolExecutor executor =
                new ScheduledThreadPoolExecutor(1, Thread.ofPlatform().name("leasehold-shedlock").daemon().factory());
        executor.setRemoveOnCancelPolicy(true);
        executor.setKeepAliveTime(1, TimeUnit.MINUTES);
        executor.allowCoreThreadTimeOut(true);
        long origin = System.nanoTime();
        return new Scheduler() {
            @Override
            public Duration now() {
                return Duration.ofNanos(System.nanoTime() - origin);
            }

            @Override
            public Future<?> schedule(Duration delay, Runnable task) {
                return executor.schedule(task, TimeUnit.NANOSECONDS.convert(delay), TimeUnit.NANOSECONDS);
            }
        };
    }
}
