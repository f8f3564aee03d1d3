package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import java.io.IOException;
import java.util.Collections;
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
    void aLockInATermThatEndsIsInterruptedHoweverItsWorkEnds() throws Exception {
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
        assertEquals(Collections.nCopies(4, Outcome.INTERRUPTED), outcomes());
    }

    @Test
    void aLeaderThatReturnsAfterAStopIsInterrupted() throws Exception {
        assertOutcomesAfterAStop(term -> {}, Outcome.INTERRUPTED);
    }

    @Test
    void aLeaderThatClosesItsTermAfterAStopIsDone() throws Exception {
        assertOutcomesAfterAStop(Hold::close, Outcome.DONE);
    }

    @Test
    void aLockThatBeginsAfterTheStopIsNotStoppedAndIsDone() throws Exception {
        Action<Hold, Exception> save = term -> client.lock("save").run(LONG, hold -> assertFalse(hold.shouldStop()));
        assertOutcomesAfterAStop(save, Outcome.DONE, Outcome.INTERRUPTED);
    }

    @Test
    void aLockThatBeginsAfterARequestToResignIsInterruptedByTheLossOfTheTerm() {
        assertThrows(LockLostException.class, () -> client.election("term").lead(term -> {
            term.requestRelease("maintenance");
            term.awaitStop();
            client.lock("save").run(LONG, hold -> assertThrows(InterruptedException.class, () -> lose(term)));
        }));
        assertEquals(List.of(Outcome.INTERRUPTED, Outcome.INTERRUPTED), outcomes());
    }

    @Test
    void aJobThatReturnsAfterTheStopOfItsLeaderIsDone() throws Exception {
        client.election("term").lead(term -> client.job("job", LONG, LONG).tryRun(run -> {
            term.requestRelease("maintenance");
            assertThrows(InterruptedException.class, Fixture::awaitInterrupt);
            assertFalse(run.shouldStop());
        }));
        assertEquals(List.of(Outcome.DONE, Outcome.INTERRUPTED), outcomes());
    }

    @Test
    void aLockThatTheApplicationInterruptsIsDoneIfItsWorkReturns() throws Exception {
        client.lock("x").run(LONG, hold -> Thread.currentThread().interrupt());
        assertTrue(Thread.interrupted());
        assertEquals(Outcome.DONE, last());
    }

    @Test
    void aRequestToReleaseAnOuterLockDoesNotInterruptAnInnerOne() throws Exception {
        client.lock("outer").run(LONG, outer -> {
            outer.requestRelease("a deployment");
            client.lock("inner").acquire().close();
            assertEquals(Outcome.DONE, last());
        });
    }

    /** Stops a leader by a request to resign, and another one by {@link Candidacy#close}. */
    private void assertOutcomesAfterAStop(Action<Hold, Exception> cleanUp, Outcome... expected) throws Exception {
        client.election("asked").lead(term -> {
            term.requestRelease("maintenance");
            term.awaitStop();
            cleanUp.run(term);
        });
        assertEquals(List.of(expected), outcomes());

        CompletableFuture<Void> elected = new CompletableFuture<>();
        Candidacy candidacy = client.election("closed").start(term -> {
            elected.complete(null);
            term.awaitStop();
            cleanUp.run(term);
        });
        elected.get();
        candidacy.close();
        assertEquals(List.of(expected), outcomes().stream().skip(expected.length).toList());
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
