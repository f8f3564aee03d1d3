package dev.leasehold;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The connections that only renewals and releases use: one per renewed hold, and a spare one.
 *
 * <p>An overloaded sidecar serves its open connections long before it accepts a new one. So a
 * connection counts only after the sidecar has responded on it, and a renewal waits for one that is in use.
 */
final class ReservedConnections {
    private static final int MAX_RESERVED = 8;
    /** The JDK closes a connection that has been idle for 30 seconds, and the sidecar after 75. */
    private static final Duration PING_INTERVAL = Duration.ofSeconds(10);
    /** An overloaded sidecar can take this long to accept a connection. */
    private static final Duration PING_TIMEOUT = Duration.ofSeconds(30);
    private static final Map<String, ReservedConnections> BY_URL = new ConcurrentHashMap<>();

    /** A client that carries one request at a time, and so has one connection. */
    private record Connection(SupervisedHttpClient client, long usedAt) {}

    private final URI health;
    private final Duration pingInterval;
    private final Set<String> holds = ConcurrentHashMap.newKeySet();
    /** Fair, so that renewals are served in order. */
    private final BlockingQueue<Connection> idle = new ArrayBlockingQueue<>(MAX_RESERVED, true);
    /** Clients without a connection. They are reused, because a new client fails at the limit of threads. */
    private final Queue<SupervisedHttpClient> disconnected = new ConcurrentLinkedQueue<>();
    /** The idle connections and those in use. Only the maintainer increases it. */
    private final AtomicInteger open = new AtomicInteger();
    private final AtomicBoolean maintained = new AtomicBoolean();
    private final Semaphore changes = new Semaphore(0);

    ReservedConnections(String baseUrl, Duration pingInterval) {
        health = URI.create(baseUrl + "/healthz");
        this.pingInterval = pingInterval;
    }

    static ReservedConnections to(String baseUrl) {
        return BY_URL.computeIfAbsent(baseUrl, url -> new ReservedConnections(url, PING_INTERVAL));
    }

    void add(String id) {
        holds.add(id);
        wakeMaintainer();
    }

    void remove(String id) {
        if (holds.remove(id) && holds.isEmpty()) changes.release();
    }

    /** Uses the shared client if no reserved connection is free within half of the timeout. */
    HttpResponse<String> renew(HttpRequest.Builder request, Duration timeout) throws IOException, InterruptedException {
        long start = System.nanoTime();
        Connection connection = idle.poll(open.get() == 0 ? 0 : timeout.toNanos() / 2, TimeUnit.NANOSECONDS);
        Duration remaining = timeout.minusNanos(System.nanoTime() - start);
        return send(connection, request, Durations.max(remaining, timeout.dividedBy(2)));
    }

    /** A release waits for the API server, so it leaves the last connection to renewals. */
    HttpResponse<String> release(String id, HttpRequest.Builder request, Duration timeout)
            throws IOException, InterruptedException {
        return send(holds.contains(id) && idle.size() > 1 ? idle.poll() : null, request, timeout);
    }

    private HttpResponse<String> send(Connection connection, HttpRequest.Builder request, Duration timeout)
            throws IOException, InterruptedException {
        if (connection != null && connection.client.isDead()) drop(connection);
        else if (connection != null) return sendOn(connection, request, timeout);
        return SupervisedHttpClient.get().send(request, timeout);
    }

    private HttpResponse<String> sendOn(Connection connection, HttpRequest.Builder request, Duration timeout)
            throws IOException, InterruptedException {
        HttpResponse<String> response = null;
        try {
            response = connection.client.send(request, timeout);
            return response;
        } finally {
            if (response == null) drop(connection);
            else idle.add(new Connection(connection.client, System.nanoTime()));
        }
    }

    private void drop(Connection connection) {
        disconnected.add(connection.client);
        open.decrementAndGet();
        wakeMaintainer();
    }

    private void wakeMaintainer() {
        changes.release();
        if (!holds.isEmpty() && !maintained.getAndSet(true)) Threads.executeWithRetries(Threads.WORKERS, this::maintain);
    }

    private void maintain() {
        try {
            while (!holds.isEmpty()) {
                changes.drainPermits();
                try {
                    pingIdle();
                    while (!holds.isEmpty() && open.get() < Math.min(holds.size() + 1, MAX_RESERVED)) connect();
                } catch (IOException e) {
                    // Renewals use the shared client meanwhile, and report an unreachable sidecar.
                }
                changes.tryAcquire(pingInterval.toNanos(), TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) {
            // Only a foreign thread can have done this. Another worker takes over below.
        } finally {
            maintained.set(false);
        }
        wakeMaintainer();
    }

    private void pingIdle() throws IOException, InterruptedException {
        for (Connection connection : idle.toArray(Connection[]::new)) {
            boolean stale = System.nanoTime() - connection.usedAt >= pingInterval.toNanos();
            if (stale && idle.remove(connection)) sendOn(connection, HttpRequest.newBuilder(health), PING_TIMEOUT);
        }
    }

    private void connect() throws IOException, InterruptedException {
        disconnected.removeIf(SupervisedHttpClient::isDead);
        if (disconnected.isEmpty()) disconnected.add(new SupervisedHttpClient());
        // After a failure, the client stays in the queue for the next attempt.
        disconnected.element().send(HttpRequest.newBuilder(health), PING_TIMEOUT);
        open.incrementAndGet();
        idle.add(new Connection(disconnected.remove(), System.nanoTime()));
    }
}
