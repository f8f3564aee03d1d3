package dev.leasehold;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * An idle connection that the kernel closes when this process ends. The sidecar then releases the
 * holds that name it, so nothing else may close it.
 *
 * <p>An interrupt closes a channel, and also a socket that a virtual thread uses. So this is a plain
 * socket on a platform thread. That thread also keeps the socket from the garbage collector.
 */
final class ProcessConnection {
    /** After this time, acquisitions proceed without a registration that is still pending. */
    private static final Duration REGISTRATION_WAIT = Duration.ofSeconds(2);
    /** A proxy or a tunnel rejects every registration, so retries are rare. */
    private static final Duration REJECTION_BACKOFF = Duration.ofMinutes(1);
    private static final int TIMEOUT_MILLIS = 30_000;
    private static final int MAX_HEAD_LENGTH = 8_192;
    private static final Pattern STATUS = Pattern.compile("HTTP/1\\.[01] (\\d{3})");
    private static final Pattern CONTENT_LENGTH = Pattern.compile("(?im)^content-length: *(\\d{1,9})$");
    private static final Map<String, ProcessConnection> BY_URL = new ConcurrentHashMap<>();

    private static final class Registration {
        final String id = UUID.randomUUID().toString();
        final long waitEnd = System.nanoTime() + REGISTRATION_WAIT.toNanos();
        final CountDownLatch settled = new CountDownLatch(1);
        volatile boolean accepted;
    }

    private final URI url;
    private Registration current;
    private volatile long retryAt = System.nanoTime();

    private ProcessConnection(String baseUrl) {
        url = URI.create(baseUrl);
    }

    static ProcessConnection to(String baseUrl) {
        return BY_URL.computeIfAbsent(baseUrl, ProcessConnection::new);
    }

    /** Registers this process if necessary. Returns nothing if the process is not registered. */
    Optional<String> id() throws InterruptedException {
        Registration registration = registration();
        if (registration == null) return Optional.empty();
        registration.settled.await(registration.waitEnd - System.nanoTime(), TimeUnit.NANOSECONDS);
        return registration.accepted ? Optional.of(registration.id) : Optional.empty();
    }

    /** Makes the next acquisition register again. It leaves the connection open. */
    synchronized void forget(String id) {
        if (current != null && current.id.equals(id)) current = null;
    }

    private synchronized Registration registration() {
        if (current == null && url.getScheme().equals("http") && System.nanoTime() - retryAt >= 0) {
            Registration registration = new Registration();
            Threads.WORKERS.execute(() -> maintain(registration));
            current = registration;
        }
        return current;
    }

    /** Registers, and blocks until the sidecar ends the connection. */
    private void maintain(Registration registration) {
        Socket socket = new Socket(Proxy.NO_PROXY);
        try {
            int status = register(socket, registration.id);
            if (status / 100 == 4) retryAt = System.nanoTime() + REJECTION_BACKOFF.toNanos();
            if (status != 200) return;
            registration.accepted = true;
            registration.settled.countDown();
            socket.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            // Holds expire without this connection, and acquisitions report an unreachable sidecar.
        } finally {
            forget(registration.id);
            registration.settled.countDown();
            reset(socket);
        }
    }

    /** Returns the status of the response. */
    private int register(Socket socket, String id) throws IOException {
        int port = url.getPort() < 0 ? 80 : url.getPort();
        socket.connect(new InetSocketAddress(url.getHost(), port), TIMEOUT_MILLIS);
        socket.setSoTimeout(TIMEOUT_MILLIS);
        String request = "POST " + url.getRawPath() + "/processes/" + id + "?port=" + socket.getLocalPort()
                + " HTTP/1.1\r\nHost: " + url.getHost() + ":" + port + "\r\nContent-Length: 0\r\n\r\n";
        socket.getOutputStream().write(request.getBytes(US_ASCII));

        InputStream input = new BufferedInputStream(socket.getInputStream());
        String head = readHead(input);
        Matcher status = STATUS.matcher(head);
        if (!status.lookingAt()) throw new IOException("the response is not HTTP");
        Matcher length = CONTENT_LENGTH.matcher(head);
        if (length.find()) input.skipNBytes(Integer.parseInt(length.group(1)));
        socket.setSoTimeout(0);
        return Integer.parseInt(status.group(1));
    }

    private static String readHead(InputStream input) throws IOException {
        StringBuilder head = new StringBuilder();
        while (head.indexOf("\r\n\r\n", head.length() - 4) < 0) {
            int next = input.read();
            if (next < 0 || head.length() == MAX_HEAD_LENGTH) throw new IOException("the response is incomplete");
            head.append((char) next);
        }
        return head.toString();
    }

    /** Closes with a reset, which the sidecar never takes for the end of the process. */
    private static void reset(Socket socket) {
        if (socket.isClosed()) return;
        try {
            socket.setSoLinger(true, 0);
            socket.close();
        } catch (IOException e) {
            Log.debug("Cannot reset the connection to the sidecar", e);
        }
    }
}
