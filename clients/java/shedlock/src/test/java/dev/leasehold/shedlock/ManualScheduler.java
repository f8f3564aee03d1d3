package dev.leasehold.shedlock;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/** A scheduler whose time moves only when a test moves it. */
final class ManualScheduler implements Scheduler {
    private record Timer(Duration start, Duration delay, FutureTask<?> task) {}

    private final List<Timer> timers = new CopyOnWriteArrayList<>();
    private volatile Duration now = Duration.ZERO;

    @Override
    public Duration now() {
        return now;
    }

    @Override
    public Future<?> schedule(Duration delay, Runnable task) {
        Timer timer = new Timer(now, delay, new FutureTask<>(task, null));
        timers.add(timer);
        return timer.task();
    }

    void advance(Duration duration) {
        now = now.plus(duration);
        for (Timer timer : timers) {
            if (now.minus(timer.start()).compareTo(timer.delay()) >= 0) timer.task().run();
        }
    }
}
