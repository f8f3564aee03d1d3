package dev.leasehold;

import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.net.ConnectException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/** The sidecar's API in memory. It checks those arguments that the client leaves to the sidecar. */
final class FakeSidecar implements Transport {
    /** The validity that a sidecar with the default TTL grants at most. */
    private static final long MAX_VALIDITY_NANOS = Duration.ofSeconds(12).toNanos();
    private static final int MAX_METADATA_LENGTH = 256;
    private static final int MAX_CLAIMS = 1_000;

    /** Locks, elections and jobs share one namespace. */
    private record Key(String server, String name) {}

    private final Clock clock;
    // Not a monitor: locking must be interruptible, and each resource has its own condition.
    private final ReentrantLock mutex = new ReentrantLock();
    private final Map<Key, FakeResource> resources = new HashMap<>();
    private final Map<String, FakeClaim> claims = new HashMap<>();
    private BigInteger nextFence = BigInteger.ONE;
    private volatile boolean unavailable;

    FakeSidecar(Clock clock) {
        this.clock = clock;
    }

    @Override
    public Response send(Request request) throws IOException, InterruptedException {
        mutex.lockInterruptibly();
        try {
            checkAvailable();
            long arrival = clock.nanoTime();
            FakeResource target = resource(request.resource());
            target.reconcile();
            Response response = switch (request.operation()) {
                case ACQUIRE -> acquire(request, target, arrival);
                case RENEW, WATCH -> confirm(request, target, arrival);
                case RELEASE -> release(request, target);
                case STATUS -> status(target);
                case REQUEST_RELEASE -> {
                    target.requestRelease(request.parameters().getOrDefault("reason", ""));
                    yield new Response(200, Map.of("holders", BigDecimal.valueOf(target.holders.size())));
                }
            };
            target.reconcile();
            return response;
        } finally {
            mutex.unlock();
        }
    }

    @Override
    public void register(String id, Hold hold) {
        locked(() -> {
            FakeClaim claim = claims.get(id);
            claim.hold = hold;
            claim.notifyHold();
        });
    }

    @Override
    public String toString() {
        return "FakeLeasehold";
    }

    void lose(String name) {
        update(name, target -> List.copyOf(target.holders).forEach(holder -> target.lose(holder, "LOST", "was lost")));
    }

    void requestRelease(String name, String reason) {
        update(name, target -> target.requestRelease(reason));
    }

    void nextTick(String name) {
        update(name, FakeResource::nextTick);
    }

    void setNextFence(BigInteger fence) {
        locked(() -> nextFence = fence);
    }

    void setUnavailable(boolean value) {
        unavailable = value;
        locked(() -> resources.values().forEach(target -> target.changed.signalAll()));
    }

    static Response error(int status, String code, String message) {
        return new Response(status, Map.of("code", code, "message", message));
    }

    private Response acquire(Request request, FakeResource target, long arrival)
            throws IOException, InterruptedException {
        FakeClaim claim = claims.get(request.id());
        if (claim == null) {
            claim = new FakeClaim(request, arrival);
            String problem = invalidArgument(request.resource(), claim);
            if (problem != null) return error(400, "INVALID_ARGUMENT", problem);
            if (target.resource.kind() != request.resource().kind()) {
                return error(409, "FOREIGN_LEASE", "the name is in use for " + target.resource);
            }
            if (target.permitsDisagree(claim)) {
                return error(409, "PERMITS_DISAGREE", target.resource + " cannot be both a lock and a semaphore");
            }
            if (claims.values().stream().filter(other -> other.end == null).count() >= MAX_CLAIMS) {
                return error(429, "SERVER_LIMIT", "the sidecar already holds or awaits " + MAX_CLAIMS + " locks");
            }
            claims.put(request.id(), claim);
            target.queue.add(claim);
            target.reconcile();
        }
        while (claim.fence == null && claim.end == null) {
            long remaining = claim.waitEnd - clock.nanoTime();
            if (remaining <= 0) {
                claims.remove(request.id());
                target.end(claim, "EXPIRED", "was not granted in time", Outcome.FAILED);
                return error(423, "TIMEOUT", "somebody else holds " + target.resource);
            }
            target.await(remaining);
            checkAvailable();
        }
        return grant(claim, arrival);
    }

    private static String invalidArgument(Resource resource, FakeClaim claim) {
        Map<String, String> parameters = claim.parameters;
        if (parameters.getOrDefault("metadata", "").replace(" ", "\\u0020").length() > MAX_METADATA_LENGTH) {
            return "metadata has at most " + MAX_METADATA_LENGTH + " characters as JSON, of which a space counts as 6";
        }
        if (resource.server() != null && claim.nanos("lockDelay", Duration.ZERO) > 0) {
            return "locks of a lock server have no lockDelay";
        }
        if (FakeAmbiguities.isAbbreviation(parameters.getOrDefault("timeZone", "UTC"))) {
            return "timeZone " + parameters.get("timeZone") + " is an abbreviation: give an IANA name in the form Area/City";
        }
        long atLeast = claim.nanos("atLeast", Duration.ZERO);
        Duration cronGap = parameters.containsKey("cron") ? FakeCron.shortestGap(parameters.get("cron")) : Duration.ZERO;
        if (resource.kind() == Resource.Kind.JOB && atLeast >= claim.nanos("every", cronGap)) {
            return "atLeast must be shorter than the time between ticks";
        }
        if (resource.kind() == Resource.Kind.LOCK && atLeast > claim.nanos("atMost", Durations.MAX)) {
            return "atLeast must not exceed atMost";
        }
        return null;
    }

    /** Handles a renewal or a long poll. */
    private Response confirm(Request request, FakeResource target, long arrival)
            throws IOException, InterruptedException {
        FakeClaim claim = claims.get(request.id());
        if (claim == null) return error(410, "LOST", "the id is unknown");
        if (request.operation() == Operation.RENEW) claim.renewedAt = arrival;
        // A long poll takes real time, also if the clock is that of a test.
        long end = System.nanoTime() + Durations.parse(request.parameters().getOrDefault("wait", "0ms")).toNanos();
        while (claim.end == null && (claim.releaseRequest == null || claim.releaseRequestSent)) {
            long remaining = end - System.nanoTime();
            if (remaining <= 0) break;
            target.await(remaining);
            checkAvailable();
        }
        return grant(claim, arrival);
    }

    private Response grant(FakeClaim claim, long arrival) {
        if (claim.end != null) return claim.end;
        long now = clock.nanoTime();
        Map<String, Object> body = new HashMap<>();
        body.put("fence", claim.fence.toString());
        body.put("waited", BigDecimal.valueOf(now - arrival, 9));
        body.put("heldFor", BigDecimal.valueOf(Math.min(MAX_VALIDITY_NANOS, claim.untilExpiry(now)), 9));
        body.put("releaseRequested", claim.releaseRequest);
        claim.releaseRequestSent = claim.releaseRequest != null;
        if (claim.tick != null) {
            body.put("tick", claim.tick.toString());
            body.put("tryNumber", BigDecimal.valueOf(claim.tryNumber));
        }
        return new Response(200, body);
    }

    private Response release(Request request, FakeResource target) {
        FakeClaim claim = claims.remove(request.id());
        if (claim != null) target.end(claim, "EXPIRED", "was released", request.outcome());
        return new Response(200, Map.of());
    }

    private static Response status(FakeResource target) {
        List<Map<String, Object>> holders = target.holders.stream()
                .map(holder -> Map.<String, Object>of(
                        "process", "fake",
                        "since", holder.since.toString(),
                        "metadata", Json.parseObject(holder.parameters.getOrDefault("metadata", "{}"))))
                .toList();
        BigDecimal waiting = BigDecimal.valueOf(target.queue.size());
        boolean held = !holders.isEmpty();
        String state = switch (target.resource.kind()) {
            case LOCK -> held ? "held" : "free";
            case ELECTION -> held ? "led" : "free";
            case JOB -> held ? "running" : "idle";
        };
        return new Response(200, Map.of("held", held, "state", state, "holders", holders, "waiting", waiting));
    }

    private FakeResource resource(Resource resource) {
        return resources.computeIfAbsent(
                new Key(resource.server(), resource.name()),
                key -> new FakeResource(resource, mutex.newCondition(), clock, this::takeFence));
    }

    private BigInteger takeFence() {
        BigInteger fence = nextFence;
        nextFence = fence.add(BigInteger.ONE);
        return fence;
    }

    private void checkAvailable() throws ConnectException {
        if (unavailable) throw new ConnectException("the test has called setUnavailable");
    }

    /** Changes everything with this name, in Leases and on lock servers. */
    private void update(String name, Consumer<FakeResource> change) {
        locked(() -> resources.values().stream()
                .filter(target -> target.resource.name().equals(name))
                .forEach(change.andThen(FakeResource::reconcile)));
    }

    private void locked(Runnable action) {
        mutex.lock();
        try {
            action.run();
        } finally {
            mutex.unlock();
        }
    }
}
