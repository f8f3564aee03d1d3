package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class LossTest {
    private final Fixture fixture = new Fixture();
    private final LeaseholdClient client = fixture.client;

    @Test
    void aLossInterruptsEveryKindOfCallback() {
        List<Executable> calls = List.of(
                () -> client.lock("a").run(LONG, this::lose),
                () -> client.readLock("b").run(LONG, this::lose),
                () -> client.semaphore("c", 2).run(LONG, this::lose),
                () -> client.server("s").lock("d").run(LONG, this::lose),
                () -> client.lock("e").run(LONG, hold -> lose(hold.detach())),
                () -> client.election("f").lead(this::lose),
                () -> client.job("g", LONG, LONG).tryRun(this::lose));
        calls.forEach(call -> assertThrows(LockLostException.class, call));
    }

    @Test
    void aLossIsReportedToHoldsWithoutACallback() throws Exception {
        for (Hold hold : List.of(client.lock("a").acquire(), client.lock("b").tryAcquire().orElseThrow())) {
            fixture.sidecar.lose(hold.name());
            hold.whenLost().get();
            assertFalse(hold.isValid());
            assertThrows(LockLostException.class, hold::close);
        }
    }

    @Test
    void aLossInterruptsALeaderThatIsFinishingItsWorkAfterARequestToResign() {
        assertThrows(LockLostException.class, () -> client.election("e").lead(term -> {
            fixture.sidecar.requestRelease("e", "maintenance");
            assertThrows(InterruptedException.class, Fixture::awaitInterrupt);
            lose(term);
        }));
    }

    @Test
    void aLostInnerLockDoesNotClearTheInterruptOfALostOuterLock() {
        assertThrows(LockLostException.class, () -> client.lock("outer").run(LONG, outer -> {
            assertThrows(LockLostException.class, () -> client.lock("inner").run(LONG, inner -> {
                assertThrows(InterruptedException.class, () -> lose(outer));
                lose(inner);
            }));
            assertTrue(Thread.currentThread().isInterrupted());
        }));
        assertFalse(Thread.interrupted());
    }

    @Test
    void aHoldThatTheSidecarCannotExtendIsNotBlamedOnAPause() throws Exception {
        fixture.intercept.put(Operation.WATCH, request -> Fixture.grant("0"));
        String message = client.lock("x").acquire().whenLost().get().getMessage();
        assertTrue(message.contains("sidecar's log") && !message.contains("paused"), message);
    }

    private void lose(Hold hold) throws InterruptedException {
        fixture.sidecar.lose(hold.name());
        Fixture.awaitInterrupt();
    }
}
