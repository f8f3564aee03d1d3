package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.leasehold.Transport.Operation;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Each release tells the sidecar how the work has ended. */
class OutcomeTest {
    private interface Entry {
        void run(Action<Hold, Exception> work) throws Exception;
    }

    private final Fixture fixture = new Fixture();
    private final LeaseholdClient client = fixture.client;
    private final List<Entry> entries = List.of(
            work -> client.lock("lock").run(LONG, work),
            work -> client.semaphore("permit", 2).run(LONG, work),
            work -> client.election("term").lead(work),
            work -> client.job("job", LONG, LONG).withRetries(1).tryRun(work::run));

    @Test
    void workThatReturnsIsDone() throws Exception {
        for (var entry : entries) {
            entry.run(hold -> {});
            assertEquals(Outcome.DONE, last());
        }
    }

    @Test
    void workThatThrowsHasFailed() {
        for (var entry : entries) {
            assertThrows(IOException.class, () -> entry.run(hold -> {
                throw new IOException();
            }));
            assertEquals(Outcome.FAILED, last());
        }
    }

    @Test
    void workThatLosesItsHoldIsInterrupted() {
        for (var entry : entries) {
            assertThrows(LockLostException.class, () -> entry.run(this::lose));
            assertEquals(Outcome.INTERRUPTED, last());
        }
    }

    @Test
    void anUnfinishedFutureIsNotDone() {
        assertThrows(IllegalStateException.class, () -> client.lock("x").call(LONG, hold -> new CompletableFuture<>()));
        assertEquals(Outcome.INTERRUPTED, last());
    }

    @Test
    void aLockInATermThatEndsIsInterruptedUnlessItsWorkReturns() throws Exception {
        CompletableFuture<Void> entered = new CompletableFuture<>();
        Candidacy candidacy = client.election("term").start(term -> {
            Hold acquired = client.lock("acquired").acquire();
            try {
                client.lock("returns").run(LONG, outer -> assertThrows(InterruptedException.class, () ->
                        client.lock("throws").run(LONG, inner -> {
                            entered.complete(null);
                            Fixture.awaitInterrupt();
                        })));
            } finally {
                acquired.close();
            }
        });
        entered.get();
        candidacy.close();
        assertEquals(List.of(Outcome.INTERRUPTED, Outcome.DONE, Outcome.INTERRUPTED, Outcome.DONE), outcomes());
    }

    @Test
    void aRequestToReleaseAnOuterLockDoesNotInterruptAnInnerOne() throws Exception {
        client.lock("outer").run(LONG, outer -> {
            outer.requestRelease("a deployment");
            client.lock("inner").acquire().close();
            assertEquals(Outcome.DONE, last());
        });
    }

    private void lose(Hold hold) throws InterruptedException {
        hold.lose(new LockLostException("LOST", "lost", null));
        Fixture.awaitInterrupt();
    }

    private List<Outcome> outcomes() {
        return fixture.requests(Operation.RELEASE).stream().map(Transport.Request::outcome).toList();
    }

    private Outcome last() {
        return outcomes().get(outcomes().size() - 1);
    }
}
