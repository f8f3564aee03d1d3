package dev.leasehold;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** An HTTP server on loopback that records its requests, with {@code ID} in place of each id. */
final class StubServer implements AutoCloseable {
    static final String FENCE = "115579056352643711041536";

    final List<String> requests = new CopyOnWriteArrayList<>();
    private final HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);

    StubServer(HttpHandler handler) throws IOException {
        server.createContext("/", exchange -> {
            String uri = exchange.getRequestURI().toString().replaceAll("[-0-9a-f]{36}", "ID");
            if (uri.contains("/processes/")) {
                respond(exchange, 404, "{}");
                return;
            }
            requests.add(exchange.getRequestMethod() + " " + uri);
            handler.handle(exchange);
        });
        server.start();
    }

    String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    static void grant(HttpExchange exchange, double heldFor) throws IOException {
        exchange.getResponseHeaders().add("Leasehold-Fence", FENCE);
        exchange.getResponseHeaders().add("Leasehold-Held-For", String.valueOf(heldFor));
        respond(exchange, 200, "{\"fence\":\"" + FENCE + "\",\"waited\":0,\"heldFor\":" + heldFor + "}");
    }

    static void respond(HttpExchange exchange, int status, String body) throws IOException {
        exchange.sendResponseHeaders(status, 0);
        exchange.getResponseBody().write(body.getBytes(UTF_8));
        exchange.close();
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
