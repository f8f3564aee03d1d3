package dev.leasehold;

import dev.leasehold.Transport.Request;
import dev.leasehold.Transport.Response;
import java.math.BigInteger;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;

/** One id in the fake: first a waiter, then a holder. Times are those of {@link Clock#nanoTime}. */
final class FakeClaim {
    final Map<String, String> parameters;
    final long waitEnd;

    /** Null while it waits. */
    BigInteger fence;
    Instant since;
    long grantedAt;
    long renewedAt;
    Instant tick;
    int tryNumber;

    String releaseRequest;
    boolean releaseRequestSent;
    /** The response to all further requests, once the claim has ended. */
    Response end;
    /** Null until the client has registered it. */
    Hold hold;

    FakeClaim(Request request, long now) {
        parameters = request.parameters();
        waitEnd = now + nanos("wait", Duration.ZERO);
    }

    long nanos(String parameter, Duration fallback) {
        String value = parameters.get(parameter);
        return (value == null ? fallback : Durations.parse(value)).toNanos();
    }

    boolean isReader() {
        return "read".equals(parameters.get("mode"));
    }

    /** Returns 0 unless this is a claim on a semaphore. */
    int permits() {
        return Integer.parseInt(parameters.getOrDefault("permits", "0"));
    }

    long untilRenewalTimeout(long now) {
        return renewedAt + nanos("hold", Duration.ofSeconds(30)) - now;
    }

    long untilAtMost(long now) {
        return parameters.containsKey("atMost") ? grantedAt + nanos("atMost", Duration.ZERO) - now : Long.MAX_VALUE;
    }

    long untilExpiry(long now) {
        return Math.min(untilRenewalTimeout(now), untilAtMost(now));
    }

    /** Passes a loss or a release request on without the delay of a long poll. */
    void notifyHold() {
        if (hold == null) return;
        if (releaseRequest != null) hold.requestRelease(releaseRequest);
        if (end != null) {
            hold.lose(new LockLostException((String) end.body().get("code"), (String) end.body().get("message"), null));
        }
    }
}
