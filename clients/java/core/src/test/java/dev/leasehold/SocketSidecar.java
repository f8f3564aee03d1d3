package dev.leasehold;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** Grants every request, and hands the sockets of registrations to the test. */
final class SocketSidecar implements AutoCloseable {
    record Registration(String requestLine, Socket socket) {}

    final BlockingQueue<Registration> registrations = new LinkedBlockingQueue<>();
    /** The process id of each acquisition, or an empty string. */
    final BlockingQueue<String> named = new LinkedBlockingQueue<>();
    final String path = "/pods/" + UUID.randomUUID();
    volatile String unknownId = "none";
    private final ServerSocket server = new ServerSocket(0, 0, InetAddress.getByName("127.0.0.1"));
    private final int registrationStatus;

    /** With the status 0, registrations get no response. */
    SocketSidecar(int registrationStatus) throws IOException {
        this.registrationStatus = registrationStatus;
        Fixture.inThread(() -> {
            while (true) {
                Socket socket = server.accept();
                Fixture.inThread(() -> serve(socket));
            }
        });
    }

    String url() {
        return "http://127.0.0.1:" + server.getLocalPort() + path;
    }

    @Override
    public void close() throws IOException {
        server.close();
    }

    private Void serve(Socket socket) throws IOException {
        BufferedReader input = new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII));
        String request = input.readLine();
        String process = "";
        for (String line = input.readLine(); !line.isEmpty(); line = input.readLine()) {
            if (line.startsWith("Leasehold-Process: ")) process = line.split(" ")[1];
        }
        if (request.contains("/processes/")) {
            registrations.add(new Registration(request, socket));
            if (registrationStatus != 0) respond(socket, registrationStatus, "", "{}");
            return null;
        }
        if (request.startsWith("POST")) named.add(process);
        String headers = "connection: close\r\nleasehold-ttl: 90.5\r\nleasehold-process-unknown: " + unknownId + "\r\n";
        respond(socket, 200, headers, "{\"fence\":\"1\",\"waited\":0,\"heldFor\":600}");
        socket.close();
        return null;
    }

    private static void respond(Socket socket, int status, String headers, String body) throws IOException {
        String head = "HTTP/1.1 " + status + " X\r\n" + headers + "content-length: " + body.length() + "\r\n\r\n";
        socket.getOutputStream().write((head + body).getBytes(US_ASCII));
    }
}
