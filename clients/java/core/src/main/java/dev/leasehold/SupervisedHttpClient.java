package dev.leasehold;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;

/**
 * The JDK's HTTP client, which is replaced when its selector thread ends, as after an interrupt or an
 * OutOfMemoryError. That thread also enforces timeouts, so a request in flight can hang without it.
 */
final class SupervisedHttpClient {
    private static final Duration CHECK_INTERVAL = Duration.ofMillis(500);
    /** Lets the JDK's own timeout come first. That one ends with the headers, and does not cover the body. */
    private static final Duration TIMEOUT_MARGIN = Duration.ofMillis(500);
    private static final String DEAD = "the selector thread of the HTTP client has ended";

    private static SupervisedHttpClient current;

    private final HttpClient client = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            // A proxy cannot reach this Pod's localhost.
            .proxy(HttpClient.Builder.NO_PROXY)
            // Reading a small response never blocks. The default pool would start a thread for each concurrent one.
            .executor(Runnable::run)
            .build();

    /** Creates a client with a connection pool of its own. */
    SupervisedHttpClient() {}

    /** Returns the shared client. */
    static synchronized SupervisedHttpClient get() {
        if (current == null || current.isDead()) {
            if (current != null) Log.warn("Reconnecting to the sidecar, because " + DEAD);
            current = new SupervisedHttpClient();
        }
        return current;
    }

    HttpResponse<String> send(HttpRequest.Builder request, Duration timeout) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + timeout.plus(TIMEOUT_MARGIN).toNanos();
        Interrupter interrupter = new Interrupter();
        Future<?> watchdog = Threads.repeat(CHECK_INTERVAL, () -> {
            if (isDead() || System.nanoTime() - deadline >= 0) interrupter.interrupt();
        });
        try {
            // sendAsync would complete on the common pool, which application code can occupy.
            return client.send(request.timeout(timeout).build(), HttpResponse.BodyHandlers.ofString(UTF_8));
        } catch (InterruptedException e) {
            if (!interrupter.end()) throw e;
            throw isDead() ? new IOException(DEAD) : new HttpTimeoutException("response timed out");
        } catch (RejectedExecutionException e) {
            throw new IOException(DEAD, e);
        } finally {
            interrupter.end();
            watchdog.cancel(false);
        }
    }

    boolean isDead() {
        return client.isTerminated();
    }
}
