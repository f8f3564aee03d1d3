package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.leasehold.SocketSidecar.Registration;
import java.net.Socket;
import java.net.SocketException;
import java.util.List;
import org.junit.jupiter.api.Test;

class ProcessConnectionTest {
    @Test
    void clientsShareOneRegistrationUntilTheSidecarForgetsIt() throws Exception {
        try (SocketSidecar sidecar = new SocketSidecar(200)) {
            String id = untilNamed(sidecar);
            Registration first = sidecar.registrations.take();
            assertEquals(
                    "POST " + sidecar.path + "/processes/" + id + "?port=" + first.socket().getPort() + " HTTP/1.1",
                    first.requestLine());
            assertEquals(id, lock(sidecar));
            sidecar.unknownId = id;
            lock(sidecar);
            assertNotEquals(id, untilNamed(sidecar));
            first.socket().close();
        }
    }

    @Test
    void aConnectionThatTheSidecarEndsIsResetAndReplaced() throws Exception {
        try (SocketSidecar sidecar = new SocketSidecar(200)) {
            String id = untilNamed(sidecar);
            Socket socket = sidecar.registrations.take().socket();
            socket.shutdownOutput();
            assertThrows(SocketException.class, socket.getInputStream()::read);
            assertNotEquals(id, untilNamed(sidecar));
        }
    }

    @Test
    void holdsWithARenewalTimeoutNameNoProcess() throws Exception {
        try (SocketSidecar sidecar = new SocketSidecar(200)) {
            untilNamed(sidecar);
            LeaseholdClient client = LeaseholdClient.create(sidecar.url()).withRenewalTimeout(Fixture.LONG);
            client.server("s").lock("x").acquire().close();
            client.election("e").lead(term -> {});
            client.job("j", Fixture.LONG, Fixture.LONG).tryRun(run -> {});
            assertEquals(List.of("", "", ""), List.copyOf(sidecar.named));
        }
    }

    @Test
    void locksWorkIfTheRegistrationIsRejectedOrHangs() throws Exception {
        for (int status : List.of(404, 0)) {
            try (SocketSidecar sidecar = new SocketSidecar(status)) {
                assertEquals("", lock(sidecar) + lock(sidecar));
                sidecar.registrations.take().socket().close();
                assertEquals(0, sidecar.registrations.size());
            }
        }
    }

    /** Uses a lock through a new client, and returns the process id that it named. */
    private static String lock(SocketSidecar sidecar) throws InterruptedException {
        LeaseholdClient.create(sidecar.url()).lock("x").acquire().close();
        return sidecar.named.take();
    }

    /** An acquisition does not wait for a slow registration, so this can take several. */
    private static String untilNamed(SocketSidecar sidecar) throws InterruptedException {
        String id = lock(sidecar);
        return id.isEmpty() ? untilNamed(sidecar) : id;
    }
}
