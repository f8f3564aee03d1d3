package dev.leasehold;

import java.time.Duration;

/** Conversions and checks that accept every {@link Duration} without overflow. */
final class Durations {
    /** The longest duration that the sidecar accepts: almost 25 days. */
    static final Duration MAX = Duration.ofMillis(Integer.MAX_VALUE);

    private Durations() {}

    static Duration min(Duration a, Duration b) {
        return a.compareTo(b) <= 0 ? a : b;
    }

    static Duration max(Duration a, Duration b) {
        return a.compareTo(b) >= 0 ? a : b;
    }

    /** Formats a parameter. It rounds up, because 0 has a meaning of its own. */
    static String format(Duration duration) {
        return min(duration, MAX).plusNanos(999_999).toMillis() + "ms";
    }

    /** The inverse of {@link #format}. */
    static Duration parse(String text) {
        return Duration.ofMillis(Long.parseLong(text.substring(0, text.length() - "ms".length())));
    }

    static Duration requireAtLeast(String name, Duration value, Duration min) {
        if (value.compareTo(min) >= 0) return value;
        throw new IllegalArgumentException(name + " must be at least " + min + ", but is " + value);
    }

    static Duration requireBetween(String name, Duration value, Duration min, Duration max) {
        if (value.compareTo(max) <= 0) return requireAtLeast(name, value, min);
        throw new IllegalArgumentException(name + " must be at most " + max + ", but is " + value);
    }
}
