package dev.leasehold;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;

/** Carries requests to a sidecar. {@code toString} names the sidecar in error messages. */
interface Transport {
    enum Operation { ACQUIRE, RENEW, WATCH, RELEASE, STATUS, REQUEST_RELEASE }

    /** {@code id} is null for STATUS and REQUEST_RELEASE. Only RELEASE has an {@code outcome}. */
    record Request(
            Operation operation,
            Resource resource,
            String id,
            Map<String, String> parameters,
            Duration timeout,
            Outcome outcome) {
        Request(Operation operation, Resource resource, String id, Map<String, String> parameters, Duration timeout) {
            this(operation, resource, id, parameters, timeout, null);
        }
    }

    /** The body has the types that {@link Json} returns. */
    record Response(int status, Map<String, Object> body) {}

    /** After an IOException, it is unknown whether the sidecar has carried out the request. */
    Response send(Request request) throws IOException, InterruptedException;

    /** Returns the TTL that the sidecar has stated, or zero while it is unknown. */
    default Duration ttl() {
        return Duration.ZERO;
    }

    /** Requests the TTL if it is unknown. It stays unknown after a failure. */
    default void discoverTtl() throws InterruptedException {}

    /** Gives the renewals and the release of this id connections that acquisitions cannot take. */
    default void reserve(String id) {}

    /** Ends {@link #reserve}. It does not block, and does nothing if the id has no reservation. */
    default void unreserve(String id) {}

    /** Announces a new hold, so that the fake can notify it before a test's next statement. */
    default void register(String id, Hold hold) {}
}
