import java.io.IOException;
import java.lang.System.Logger.Level;
import java.math.BigInteger;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Deque;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A lock, held by {@code leasehold sidecar}. Copy this file. Needs Java 17 or later.
 * New programs should use the artifact {@code dev.leasehold:leasehold}: see README.md.
 * <pre>{@code
 * try (Leasehold held = new Leasehold("invoices", Duration.ofSeconds(30))) {
 *     while (held.valid() && invoices.hasNext()) send(invoices.next(), held.fence());
 * }
 * }</pre>
 */
public final class Leasehold implements AutoCloseable {
    /** Status 423: others held the lock during the whole wait. 410: it was lost. 503: no answer. */
    public static final class LeaseholdException extends RuntimeException {
        private static final long serialVersionUID = 1L;
        public final int status;

        LeaseholdException(int status, String message) {
            super(message);
            this.status = status;
        }
    }

    /** An HTTP client and its selector thread, if that is known. Without the thread, requests hang. */
    private record Http(HttpClient client, Thread selector) {
        static Http start() {
            // Without the proxies of the environment, which cannot reach this machine's localhost.
            HttpClient client = HttpClient.newBuilder()
                    .version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();
            String name = client.toString().replaceFirst(".*\\((\\d+)\\)", "HttpClient-$1-SelectorManager");
            return new Http(client, Thread.getAllStackTraces().keySet().stream()
                    .filter(thread -> thread.getName().equals(name)).findAny().orElse(null));
        }

        boolean isDead() {
            return selector != null && !selector.isAlive();
        }

        HttpResponse<String> send(HttpRequest request) throws IOException, InterruptedException {
            long deadline = System.nanoTime() + request.timeout().orElseThrow().toNanos();
            var response = SENDERS.submit(() -> client.send(request, HttpResponse.BodyHandlers.ofString()));
            try {
                while (true) {
                    try {
                        return response.get(500, TimeUnit.MILLISECONDS);
                    } catch (TimeoutException e) {
                        if (isDead()) throw new IOException("the selector thread of the HTTP client has ended");
                        if (System.nanoTime() - deadline >= 0) throw new IOException("request timed out");
                    }
                }
            } catch (ExecutionException e) {
                throw e.getCause() instanceof IOException cause ? cause : new IOException(e.getCause());
            } finally {
                response.cancel(true);
            }
        }
    }

    private static final System.Logger LOG = System.getLogger("dev.leasehold");
    private static final AtomicBoolean WARNED_OF_UNIT = new AtomicBoolean();
    private static Http http = Http.start();
    private static final ExecutorService SENDERS = Executors.newCachedThreadPool(Leasehold::daemon);
    // The JDK's shared timer and common pool run application code, which can block them.
    private static final ScheduledExecutorService TIMER =
            Executors.newSingleThreadScheduledExecutor(Leasehold::daemon);
    // An overloaded sidecar serves its open connections long before it accepts a new one. So the first
    // eight locks that are renewed at a time each get a client, and thus a connection, of their own.
    private static final Semaphore RESERVATIONS = new Semaphore(8);
    private static final Deque<Http> SPARE_CLIENTS = new ConcurrentLinkedDeque<>();
    /** Newer JDKs close a connection that has been idle for 30 seconds. */
    private static final long MAX_RENEWAL_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(20);
    /** The longest wait that the sidecar accepts: almost 25 days. */
    private static final Duration MAX_WAIT = Duration.ofMillis(Integer.MAX_VALUE);
    /** Completes when the lock is lost: {@code held.lost.thenRun(worker::interrupt)}. */
    public final CompletableFuture<Void> lost = new CompletableFuture<>();
    private final Thread renewal = daemon(this::renew);
    private final String url, healthUrl;
    /** The client for renewals and the release, once the sidecar has responded on its connection. */
    private volatile Http reserved;
    private volatile BigInteger fence;
    private volatile long until, untilWall;
    private volatile boolean closed;

    /**
     * Waits for the lock, and holds it until {@link #close}. The options are parameters of the
     * sidecar, such as {@code "mode=read"} or {@code "permits=4"}.
     */
    public Leasehold(String name, Duration wait, String... options) throws InterruptedException {
        if (wait.compareTo(MAX_WAIT) > 0) wait = MAX_WAIT;
        String base = System.getenv().getOrDefault("LEASEHOLD_URL", "http://127.0.0.1:7117");
        String encoded = URLEncoder.encode(name, StandardCharsets.UTF_8).replace("+", "%20");
        String lock = base.replaceFirst("/+$", "") + "/locks/" + encoded;
        String id = UUID.randomUUID().toString();
        String query = "?id=" + id + "&wait=" + wait.toMillis() + "ms";
        for (String option : options) {
            if (option.matches("(atMost|atLeast)=[1-9]\\d{0,2}") && !WARNED_OF_UNIT.getAndSet(true)) {
                warn(option + " is read as milliseconds. For seconds, write " + option + "s.");
            }
            query += "&" + URLEncoder.encode(option, StandardCharsets.UTF_8).replace("%3D", "=");
        }
        url = lock + "/" + id;
        healthUrl = base.replaceFirst("(/servers/[^/]+)?/*$", "") + "/healthz";
        try {
            insist("POST", lock + query, wait);
        } catch (RuntimeException | InterruptedException e) {
            closed = true;
            close(); // The sidecar may grant it all the same.
            throw e;
        }
        lost.thenRun(() -> warn("Lost lock " + name));
        // Most locks need no thread.
        TIMER.schedule(this::startRenewal, 200, TimeUnit.MILLISECONDS);
    }

    /** Send it with each write, so that the receiver can refuse those of earlier holders. */
    public BigInteger exactFence() {
        return fence;
    }

    /** Returns {@link #exactFence} as a long, or throws an ArithmeticException if it is too large. */
    public long fence() {
        if (fence.bitLength() < Long.SIZE) return fence.longValue();
        throw new ArithmeticException(
                "the fencing token " + fence + " does not fit in a long: use exactFence()");
    }

    /** Whether this process has the lock, by the clock. After a pause, {@code lost} may be late. */
    public boolean valid() {
        // The monotonic clock can stop while the machine is suspended, but not the wall clock.
        boolean isOver = System.nanoTime() - until >= 0 || System.currentTimeMillis() >= untilWall;
        if (isOver && !closed) lost.complete(null);
        return !closed && !lost.isDone();
    }

    /** Releases the lock. Throws a {@link LeaseholdException} if it was lost before. */
    @Override
    public void close() {
        valid();
        closed = true;
        renewal.interrupt();
        boolean wasInterrupted = Thread.interrupted();
        try {
            insist("DELETE", url, Duration.ofSeconds(fence == null ? 0 : 3));
        } catch (LeaseholdException e) {
            // The sidecar releases a lock that nobody renews.
        } catch (InterruptedException e) {
            wasInterrupted = true;
        }
        if (wasInterrupted) Thread.currentThread().interrupt();
        if (lost.isDone()) throw new LeaseholdException(410, "LOST: the lock was lost: " + url);
    }

    private void startRenewal() {
        try {
            if (!closed) renewal.start();
        } catch (OutOfMemoryError e) {
            // No other thread is left to report the loss.
            lost.complete(null);
        }
    }

    private void renew() {
        boolean mayReserve = RESERVATIONS.tryAcquire();
        Http own = null;
        try {
            if (mayReserve) own = SPARE_CLIENTS.poll();
            if (mayReserve && (own == null || own.isDead())) own = Http.start();
            renewUntilEnd(own);
        } finally {
            if (own != null) SPARE_CLIENTS.push(own);
            if (mayReserve) RESERVATIONS.release();
            if (!closed) lost.complete(null);
        }
    }

    private void renewUntilEnd(Http own) {
        while (valid()) {
            long left = Math.max(until - System.nanoTime(), 50_000_000);
            // Also while a renewal hangs. The callbacks of `lost` must not run on the timer.
            TIMER.schedule(() -> { if (!closed) daemon(this::valid).start(); },
                    left, TimeUnit.NANOSECONDS);
            try {
                long interval = Math.min(left / 3, MAX_RENEWAL_INTERVAL_NANOS), due = System.nanoTime() + interval;
                if (reserved == null && own != null && connect(own, Duration.ofNanos(interval))) reserved = own;
                TimeUnit.NANOSECONDS.sleep(due - System.nanoTime());
                ask("PUT", url, Duration.ofNanos(left / 3));
            } catch (LeaseholdException e) {
                if (e.status == 410 && !closed) lost.complete(null);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private boolean connect(Http client, Duration timeout) throws InterruptedException {
        try {
            client.send(HttpRequest.newBuilder(URI.create(healthUrl)).timeout(timeout).build());
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    private static synchronized Http liveHttp() {
        if (http.isDead()) http = Http.start();
        return http;
    }

    private static void warn(String message) {
        try {
            LOG.log(Level.WARNING, message);
        } catch (Throwable e) {
            // A log handler that throws must not fail a call or skip a release.
        }
    }

    private static Thread daemon(Runnable task) {
        Thread thread = new Thread(task, "leasehold");
        thread.setDaemon(true);
        return thread;
    }

    /** Repeats a request, at least once, if the sidecar does not answer, or is not ready. */
    private void insist(String method, String uri, Duration wait) throws InterruptedException {
        for (long end = System.nanoTime() + wait.plusMillis(100).toNanos();; Thread.sleep(200)) {
            long left = Math.max(0, end - System.nanoTime());
            try {
                // After a lost answer, the same id returns the same hold, or keeps its place.
                ask(method, uri, Duration.ofNanos(left).plusSeconds(5));
                return;
            } catch (LeaseholdException e) {
                if (e.status != 503 || left == 0) throw e;
            }
        }
    }

    /** Also notes until when the lock is held, which counts from before the request. */
    private void ask(String method, String uri, Duration timeout) throws InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create(uri)).header("Accept", "text/plain")
                .method(method, HttpRequest.BodyPublishers.noBody()).timeout(timeout).build();
        long sent = System.nanoTime(), sentWall = System.currentTimeMillis();
        try {
            Http own = reserved;
            var answer = (own == null || own.isDead() ? liveHttp() : own).send(request);
            if (answer.statusCode() != 200) {
                throw new LeaseholdException(answer.statusCode(), answer.body().strip());
            }
            var headers = answer.headers(); // A release has none of these.
            fence = headers.firstValue("Leasehold-Fence").map(BigInteger::new).orElse(fence);
            double time = Double.parseDouble(headers.firstValue("Leasehold-Waited").orElse("0"));
            time += Double.parseDouble(headers.firstValue("Leasehold-Held-For").orElse("0"));
            until = sent + (long) (time * 1e9);
            untilWall = sentWall + (long) (time * 1e3);
        } catch (IOException e) {
            reserved = null; // Its connection is closed.
            throw new LeaseholdException(503, "UNREACHABLE: no sidecar at " + uri + ": " + e);
        }
    }
}
