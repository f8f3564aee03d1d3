package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class AwaitStopTest {
    private final Fixture fixture = new Fixture();
    private final LeaseholdClient client = fixture.client;

    @Test
    void wakesAnotherThreadAtALossAReleaseRequestOrAReleaseAndCountsAsACheck() throws Exception {
        List<Consumer<Hold>> stops = List.of(
                hold -> fixture.sidecar.lose(hold.name()),
                hold -> fixture.sidecar.requestRelease(hold.name(), "maintenance"),
                Hold::close);
        for (Consumer<Hold> stop : stops) {
            Hold hold = client.lock("lock-" + stops.indexOf(stop)).acquire();
            FutureTask<Void> waiter = new FutureTask<>(() -> {
                hold.awaitStop();
                return null;
            });
            awaitWaiting(Thread.ofPlatform().start(waiter));
            assertTrue(hold.wasObserved());
            stop.accept(hold);
            waiter.get();
        }
    }

    @Test
    void takesThePlaceOfAnInterruptThatHasArrived() {
        assertThrows(LockLostException.class, () -> client.election("e").lead(term -> {
            fixture.sidecar.lose("e");
            while (!Thread.currentThread().isInterrupted()) Thread.yield();
            term.awaitStop();
            assertFalse(Thread.currentThread().isInterrupted());
        }));
    }

    @Test
    void closingTheCandidacyDoesNotInterruptTheCleanUpAfterARequestToResign() throws Exception {
        CompletableFuture<Candidacy> own = new CompletableFuture<>();
        CompletableFuture<Boolean> interrupted = new CompletableFuture<>();
        own.complete(client.election("e").start(term -> {
            fixture.sidecar.requestRelease("e", "the sidecar shuts down");
            term.awaitStop();
            own.join().close();
            interrupted.complete(Thread.interrupted());
        }));
        assertFalse(interrupted.get());
    }

    @Test
    void aLaterLossStillInterruptsTheCleanUp() {
        assertThrows(LockLostException.class, () -> client.election("e").lead(term -> {
            fixture.sidecar.requestRelease("e", "maintenance");
            term.awaitStop();
            fixture.sidecar.lose("e");
            Fixture.awaitInterrupt();
        }));
    }

    @Test
    void anInnerHoldThrowsAtTheStopOfItsLeader() throws Exception {
        client.election("e").lead(term -> client.lock("inner").run(LONG, inner -> {
            fixture.sidecar.requestRelease("e", "maintenance");
            assertThrows(InterruptedException.class, inner::awaitStop);
            assertFalse(inner.shouldStop());
        }));
    }

    @Test
    void keepsAnInterruptFromTheApplication() throws Exception {
        client.lock("x").run(LONG, hold -> {
            Thread.currentThread().interrupt();
            assertThrows(InterruptedException.class, hold::awaitStop);
            hold.requestRelease("maintenance");
            Thread.currentThread().interrupt();
            hold.awaitStop();
            assertTrue(Thread.interrupted());
        });
    }

    private static void awaitWaiting(Thread thread) {
        while (thread.getState() != Thread.State.WAITING) Thread.yield();
    }
}
