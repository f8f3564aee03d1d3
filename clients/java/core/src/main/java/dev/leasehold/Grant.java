package dev.leasehold;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;

/**
 * A response that confirms a hold. {@code releaseRequest} is null unless somebody asks for the
 * lock, and {@code tick} is null except for a job.
 */
record Grant(
        BigInteger fence,
        Duration heldFor,
        long endNanos,
        long endWallMillis,
        String releaseRequest,
        Instant tick,
        int tryNumber) {
    /** Validity counts from before the request, so a delayed response cannot extend it. */
    static Grant parse(Map<String, Object> body, long sentNanos, long sentWallMillis) {
        BigDecimal heldFor = (BigDecimal) body.get("heldFor");
        BigDecimal seconds = ((BigDecimal) body.get("waited")).add(heldFor);
        Duration validity = Duration.ofMillis(seconds.movePointRight(3).longValue());
        return new Grant(
                new BigInteger((String) body.get("fence")),
                Duration.ofMillis(heldFor.movePointRight(3).longValue()),
                sentNanos + validity.toNanos(),
                sentWallMillis + validity.toMillis(),
                (String) body.get("releaseRequested"),
                body.get("tick") instanceof String tick ? Instant.parse(tick) : null,
                body.get("tryNumber") instanceof BigDecimal number ? number.intValue() : 1);
    }

    /**
     * Returns the remaining validity, or zero. The monotonic clock stops while the machine sleeps
     * and the wall clock can be set back, so the earlier of the two ends counts.
     */
    Duration remaining(Clock clock) {
        Duration monotonic = Duration.ofNanos(endNanos - clock.nanoTime());
        Duration wall = Duration.ofMillis(endWallMillis - clock.wallMillis());
        return Durations.max(Duration.ZERO, Durations.min(monotonic, wall));
    }
}
