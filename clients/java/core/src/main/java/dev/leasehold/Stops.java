package dev.leasehold;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Counts the stops of all work in this process. Work can pass a stop on to subtasks on any thread, as
 * {@code invokeAll} does, and nothing links those threads to it. So their holds go by the time of a stop.
 */
final class Stops {
    private static final AtomicLong BEGUN = new AtomicLong();
    private static final AtomicLong ENDED = new AtomicLong();

    private Stops() {}

    /** The counts at one moment. */
    record Mark(long begun, long ended) {
        /** Returns whether any work has been told to stop since this moment. */
        boolean hasNewStop() {
            return BEGUN.get() > begun;
        }

        /** Also true if work that was told to stop earlier was still running at this moment. */
        boolean overlapsStop() {
            return BEGUN.get() > ended;
        }
    }

    static Mark mark() {
        return new Mark(BEGUN.get(), ENDED.get());
    }

    static void begin() {
        BEGUN.incrementAndGet();
    }

    /** Records the end of work that has had so many stops. */
    static void end(int stops) {
        if (stops > 0) ENDED.addAndGet(stops);
    }
}
