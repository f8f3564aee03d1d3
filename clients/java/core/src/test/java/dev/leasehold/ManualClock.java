package dev.leasehold;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;

/** A clock that moves only when a test moves it. Its nanoTime overflows a second after the start. */
final class ManualClock implements Clock {
    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 1_000_000_000);
    private final AtomicLong wall = new AtomicLong(1_800_000_000_000L);

    @Override
    public long nanoTime() {
        return nanos.get();
    }

    @Override
    public long wallMillis() {
        return wall.get();
    }

    void advance(Duration duration) {
        nanos.addAndGet(duration.toNanos());
        advanceWall(duration);
    }

    /** As when the machine sleeps, or somebody sets the time. */
    void advanceWall(Duration duration) {
        wall.addAndGet(duration.toMillis());
    }
}
