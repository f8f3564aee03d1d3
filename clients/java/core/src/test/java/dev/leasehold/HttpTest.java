package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import dev.leasehold.Transport.Request;
import java.io.IOException;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class HttpTest {
    @Test
    void theServerOfTheUrlAppliesToLocksOnly() throws Exception {
        try (StubServer server = new StubServer(exchange -> StubServer.respond(exchange, 423, "{}"))) {
            LeaseholdClient client = LeaseholdClient.create(server.url() + "/pods/p/servers/a/");
            client.lock("a/b ü+").tryAcquire();
            client.server("b").lock("x").tryAcquire();
            assertThrows(LeaseholdException.class, () -> client.lock("x").requestRelease("a&b"));
            assertThrows(LeaseholdException.class, client.election("e")::status);
            assertEquals(
                    List.of(
                            "POST /pods/p/servers/a/locks/a%2Fb%20%C3%BC%2B?id=ID&wait=0ms",
                            "POST /pods/p/servers/b/locks/x?id=ID&wait=0ms",
                            "POST /pods/p/servers/a/release-requests/x?reason=a%26b",
                            "GET /pods/p/elections/e"),
                    server.requests);
        }
    }

    @Test
    void aResponseOfAnotherProgramSaysHowToStartTheSidecar() throws Exception {
        for (String body : List.of("<html>", "{}")) {
            try (StubServer server = new StubServer(exchange -> StubServer.respond(exchange, 200, body))) {
                DistributedLock lock = LeaseholdClient.create(server.url()).lock("x");
                String message = assertThrows(UnavailableException.class, lock::tryAcquire).getMessage();
                assertTrue(message.contains(server.url()) && message.contains("leasehold sidecar"), message);
            }
        }
    }

    @Test
    void theSidecarOfAnotherPodIsAPermanentError() throws Exception {
        String body = "{\"code\":\"CONFIGURATION\",\"message\":\"another Pod\"}";
        try (StubServer server = new StubServer(exchange -> StubServer.respond(exchange, 421, body))) {
            DistributedLock lock = LeaseholdClient.create(server.url()).lock("x");
            assertEquals("CONFIGURATION", assertThrows(LeaseholdException.class, lock::acquire).code());
        }
    }

    @Test
    void aBodyThatNeverEndsTimesOut() throws Exception {
        try (StubServer server = new StubServer(exchange -> {
            exchange.sendResponseHeaders(200, 100);
            exchange.getResponseBody().flush();
        })) {
            Resource lock = new Resource(Resource.Kind.LOCK, null, "x");
            Request request = new Request(Operation.STATUS, lock, null, Map.of(), Duration.ofMillis(500));
            assertThrows(IOException.class, () -> new HttpTransport(server.url()).send(request));
        }
    }

    @Test
    void aTimeoutDoesNotSayThatNoSidecarRuns() {
        Transport slow = request -> {
            throw new HttpTimeoutException("request timed out");
        };
        DistributedLock lock = new LeaseholdClient(slow, Clock.SYSTEM).lock("x");
        String message = assertThrows(UnavailableException.class, lock::status).getMessage();
        assertTrue(message.contains("waiting for the API server"), message);
    }

    @Test
    void malformedUrlsAreRejected() {
        for (String url : List.of("", "localhost:7117", "ftp://a", "http://", "http://a?b=c", "http://a b")) {
            assertThrows(IllegalArgumentException.class, () -> LeaseholdClient.create(url), url);
        }
    }

    @Test
    void theTtlIsReadFromAResponse() throws Exception {
        try (SocketSidecar sidecar = new SocketSidecar(404)) {
            HttpTransport transport = new HttpTransport(sidecar.url());
            while (transport.ttl().isZero()) transport.discoverTtl();
            assertEquals(Duration.ofMillis(90_500), transport.ttl());
        }
    }
}
