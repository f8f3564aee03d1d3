package dev.leasehold;

import dev.leasehold.Transport.Operation;
import dev.leasehold.Transport.Request;
import dev.leasehold.Transport.Response;
import java.io.IOException;
import java.math.BigDecimal;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/** The operations of the sidecar, with their retries, timeouts and errors. */
final class Sidecar {
    static final Duration RETRY_DELAY = Duration.ofMillis(200);

    /** The code of an UnavailableException if no response arrived. */
    private static final String UNREACHABLE = "UNREACHABLE";
    /** How much longer than its {@code wait} a request may take. */
    private static final Duration WAIT_MARGIN = Duration.ofSeconds(5);
    /** For requests without a wait. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);
    /** How much longer than two TTLs an acquisition without a wait may take. */
    private static final Duration TAKEOVER_MARGIN = Duration.ofSeconds(15);
    private static final Duration OVERLOAD_DELAY = Duration.ofSeconds(1);
    /** The sidecar responds to a release after its write to the cluster. */
    private static final Duration RELEASE_TIMEOUT = Duration.ofSeconds(15);
    /** For the release after a failure, which delays the report of that failure. */
    private static final Duration CLEANUP_TIMEOUT = Duration.ofSeconds(3);
    private static final Set<Thread> RELEASING = ConcurrentHashMap.newKeySet();

    final Transport transport;
    final Clock clock;

    Sidecar(Transport transport, Clock clock) {
        this.transport = transport;
        this.clock = clock;
    }

    /**
     * Waits for a grant. Retries use the same id, which keeps its place in the queue or its lock.
     * If no grant is returned, the sidecar is told to release the id.
     */
    Grant acquire(Resource resource, String id, Map<String, String> options, Duration wait)
            throws InterruptedException {
        long start = clock.nanoTime();
        boolean mayBeGranted = true;
        try {
            for (int attempt = 1; ; attempt++) {
                try {
                    Grant grant = grant(acquireRequest(resource, id, options, wait, start));
                    // After a pause of this process, another request tells whether the grant still holds.
                    if (grant.remaining(clock).isZero()) grant = renew(resource, id, WAIT_MARGIN);
                    if (grant.remaining(clock).isZero()) {
                        throw new LockLostException("EXPIRED", resource + " expired before it could be used", null);
                    }
                    mayBeGranted = false;
                    return grant;
                } catch (LockTimeoutException e) {
                    // The sidecar ends a wait after Durations.MAX, which may be before the caller's timeout.
                    if (remaining(wait, start).toSeconds() > 0) continue;
                    mayBeGranted = attempt > 1;
                    throw e;
                } catch (UnavailableException e) {
                    // Even a try survives one lost response, such as on a connection that was just closed.
                    if (attempt == 1 && e.code().equals(UNREACHABLE)) {
                        // The attempt may also have timed out because the TTL is long.
                        transport.discoverTtl();
                        continue;
                    }
                    Duration remaining = remaining(wait, start);
                    if (attempt == 2 && !remaining.isZero()) {
                        Log.warn("Still waiting for " + resource + ": " + e.getMessage());
                    }
                    Thread.sleep(Durations.min(remaining, RETRY_DELAY));
                    if (remaining.compareTo(RETRY_DELAY) <= 0) throw e;
                } catch (LeaseholdException e) {
                    if (e.status() != 429 || resource.kind() != Resource.Kind.ELECTION) throw e;
                    if (attempt == 1) Log.warn("Still waiting for " + resource + ": " + e.getMessage());
                    Thread.sleep(OVERLOAD_DELAY);
                }
            }
        } finally {
            // No work has started, but the tick of a job must not count as done.
            Outcome outcome = resource.kind() == Resource.Kind.JOB ? Outcome.FAILED : Outcome.DONE;
            if (mayBeGranted) release(resource, id, outcome, "the run was cancelled before it started", Duration.ZERO);
        }
    }

    Grant renew(Resource resource, String id, Duration timeout) throws InterruptedException {
        return grant(new Request(Operation.RENEW, resource, id, Map.of(), timeout));
    }

    /** Returns after {@code wait}, or earlier at a new release request. Throws at a loss. */
    Grant watch(Resource resource, String id, Duration wait, Duration timeout) throws InterruptedException {
        return grant(new Request(Operation.WATCH, resource, id, Map.of("wait", Durations.format(wait)), timeout));
    }

    /**
     * Releases an id, even on an interrupted thread. It never throws, because the sidecar also
     * releases a lock that is not renewed.
     *
     * @param failure why the run of a job has failed, or null. Locks and elections ignore it.
     * @param retryFor zero for a single, short attempt
     */
    void release(Resource resource, String id, Outcome outcome, String failure, Duration retryFor) {
        boolean failed = failure != null && resource.kind() == Resource.Kind.JOB;
        Map<String, String> parameters = failed ? Map.of("outcome", "failed", "error", failure) : Map.of();
        Duration timeout = retryFor.isZero() ? CLEANUP_TIMEOUT : RELEASE_TIMEOUT;
        Request request = new Request(Operation.RELEASE, resource, id, parameters, timeout, outcome);
        RELEASING.add(Thread.currentThread());
        try {
            sendRelease(request, retryFor);
        } finally {
            RELEASING.remove(Thread.currentThread());
        }
    }

    /** Returns whether this thread waits for a release, of any client. */
    static boolean isReleasing(Thread thread) {
        return RELEASING.contains(thread);
    }

    private void sendRelease(Request request, Duration retryFor) {
        long start = System.nanoTime();
        boolean interrupted = Thread.interrupted();
        for (int attempt = 1; ; attempt++) {
            try {
                if (attempt > 2) Thread.sleep(RETRY_DELAY);
                send(request, body -> body);
                break;
            } catch (InterruptedException e) {
                interrupted = true;
            } catch (LeaseholdException | IllegalArgumentException e) {
                boolean timeLeft = System.nanoTime() - start < retryFor.toNanos();
                if (e instanceof UnavailableException && timeLeft) continue;
                String warning = "Cannot release " + request.resource() + ", so it expires: " + e.getMessage();
                if (!retryFor.isZero()) Log.warn(warning);
                break;
            }
        }
        if (interrupted) Thread.currentThread().interrupt();
    }

    <T> T status(Resource resource, Function<Map<String, Object>, T> parser) throws InterruptedException {
        return sendTwice(new Request(Operation.STATUS, resource, null, Map.of(), REQUEST_TIMEOUT), parser);
    }

    int requestRelease(Resource resource, String reason) throws InterruptedException {
        Map<String, String> parameters = reason.isEmpty() ? Map.of() : Map.of("reason", reason);
        Request request = new Request(Operation.REQUEST_RELEASE, resource, null, parameters, REQUEST_TIMEOUT);
        return sendTwice(request, body -> ((BigDecimal) body.get("holders")).intValue());
    }

    private Request acquireRequest(
            Resource resource, String id, Map<String, String> options, Duration wait, long start) {
        Duration remaining = Durations.min(remaining(wait, start), Durations.MAX);
        Map<String, String> parameters = new HashMap<>(options);
        if (resource.kind() != Resource.Kind.JOB) parameters.put("wait", Durations.format(remaining));
        Duration timeout = wait.isZero()
                ? tryTimeout().plus(Durations.parse(options.getOrDefault("lockDelay", "0ms")))
                : remaining.plus(WAIT_MARGIN);
        return new Request(Operation.ACQUIRE, resource, id, parameters, timeout);
    }

    /** The sidecar needs a TTL to find out that a holder is dead; the second TTL is a margin. */
    private Duration tryTimeout() {
        return Durations.max(REQUEST_TIMEOUT, transport.ttl().multipliedBy(2).plus(TAKEOVER_MARGIN));
    }

    private Duration remaining(Duration wait, long start) {
        return Durations.max(Duration.ZERO, wait.minusNanos(clock.nanoTime() - start));
    }

    private Grant grant(Request request) throws InterruptedException {
        long sentNanos = clock.nanoTime();
        long sentWallMillis = clock.wallMillis();
        return send(request, body -> Grant.parse(body, sentNanos, sentWallMillis));
    }

    /** Retries once if no response arrives: the sidecar may just have closed an idle connection. */
    private <T> T sendTwice(Request request, Function<Map<String, Object>, T> parser) throws InterruptedException {
        try {
            return send(request, parser);
        } catch (UnavailableException e) {
            if (!e.code().equals(UNREACHABLE)) throw e;
            return send(request, parser);
        }
    }

    private <T> T send(Request request, Function<Map<String, Object>, T> parser) throws InterruptedException {
        Response response;
        try {
            response = transport.send(request);
        } catch (HttpTimeoutException e) {
            String message = "no response from " + transport + " within " + request.timeout().toMillis()
                    + " ms: `leasehold sidecar` may be overloaded, or waiting for the API server";
            throw new UnavailableException(UNREACHABLE, message, e);
        } catch (IOException e) {
            throw unreachable(e);
        }
        if (response.status() != 200) throw error(response);
        try {
            return parser.apply(response.body());
        } catch (RuntimeException e) {
            // Another program listens at this address.
            throw unreachable(new IOException("unexpected response " + response.body(), e));
        }
    }

    private UnavailableException unreachable(IOException cause) {
        String message = "no sidecar responds at " + transport + " (" + cause + "). Start `leasehold sidecar`,"
                + " or set LEASEHOLD_URL to its address. In unit tests, use FakeLeasehold.";
        return new UnavailableException(UNREACHABLE, message, cause);
    }

    private RuntimeException error(Response response) {
        int status = response.status();
        String code = response.body().get("code") instanceof String text ? text : "API_ERROR";
        String message = response.body().get("message") instanceof String text
                ? text
                : transport + " responded with status " + status;
        return switch (status) {
            case 400, 413, 431 -> new IllegalArgumentException(message);
            case 410 -> new LockLostException(code, message, null);
            case 423 -> new LockTimeoutException(message);
            case 503 -> new UnavailableException(code, message, null);
            default -> new LeaseholdException(code, status, message, null);
        };
    }
}
