package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;

class ElectionTest {
    private final Fixture fixture = new Fixture();
    private final Election election = fixture.client.election("e");

    @Test
    void aLossInterruptsTheLeaderAndIsThrown() {
        assertThrows(LockLostException.class, () -> election.lead(term -> {
            fixture.sidecar.lose("e");
            Fixture.awaitInterrupt();
        }));
    }

    @Test
    void aLeaderThatIsAskedToResignLeadsUntilItsCallbackReturns() throws Exception {
        election.lead(term -> {
            fixture.sidecar.requestRelease("e", "maintenance");
            InterruptedException interrupt = assertThrows(InterruptedException.class, Fixture::awaitInterrupt);
            assertTrue(term.isValid());
            assertTrue(election.status().held());
            throw interrupt;
        });
        assertFalse(election.status().held());
    }

    @Test
    void anInterruptFromOutsideResignsAndIsThrown() throws Exception {
        assertThrows(InterruptedException.class, () -> election.lead(term -> {
            Thread.currentThread().interrupt();
            Fixture.awaitInterrupt();
        }));
        assertFalse(election.status().held());
    }

    @Test
    void aCandidacyCampaignsAgainAfterALossAndResignsWhenClosed() throws Exception {
        BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
        Candidacy candidacy = election.start(term -> {
            terms.add(term);
            Fixture.awaitInterrupt();
        });
        Hold first = terms.take();
        fixture.sidecar.lose("e");
        assertEquals(1, terms.take().fence().compareTo(first.fence()));
        assertTrue(candidacy.isLeader());
        candidacy.close();
        assertFalse(candidacy.isLeader());
        assertFalse(election.status().held());
    }

    @Test
    void aCandidacyEndsWhenClosedEvenIfItsCallbackSwallowsTheInterrupt() throws Exception {
        CompletableFuture<Hold> elected = new CompletableFuture<>();
        Candidacy candidacy = election.start(term -> {
            elected.complete(term);
            assertThrows(InterruptedException.class, Fixture::awaitInterrupt);
        });
        elected.get();
        candidacy.close();
        assertFalse(election.status().held());
    }

    @Test
    void aCandidacyCampaignsAgainAfterAnError() throws Exception {
        BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
        Candidacy candidacy = election.start(term -> {
            terms.add(term);
            throw new StackOverflowError();
        });
        assertEquals(-1, terms.take().fence().compareTo(terms.take().fence()));
        candidacy.close();
    }

    @Test
    void aCandidacyCampaignsAgainAfterTheLossOfAnInnerLock() throws Exception {
        BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
        Candidacy candidacy = election.start(term -> {
            terms.add(term);
            fixture.client.lock("inner").run(Fixture.LONG, inner -> {
                fixture.sidecar.lose("inner");
                Fixture.awaitInterrupt();
            });
        });
        assertEquals(-1, terms.take().fence().compareTo(terms.take().fence()));
        candidacy.close();
    }

    @Test
    void theLossOfATermIsLoggedOnceAndDoesNotNameAtMost() throws Exception {
        fixture.intercept.put(Transport.Operation.WATCH, request -> {
            fixture.intercept.clear();
            return Fixture.grant("0");
        });
        try (CapturedLog log = new CapturedLog()) {
            BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
            Candidacy candidacy = fixture.client.election("logged").start(term -> {
                terms.add(term);
                Fixture.awaitInterrupt();
            });
            terms.take();
            terms.take();
            candidacy.close();
            String message = log.await("Lost election logged").getMessage();
            assertTrue(message.contains("could not renew") && !message.contains("atMost"), message);
            assertEquals(1, log.matching("election logged").size());
        }
    }

    @Test
    void aCandidateWaitsWhileTheSidecarIsAtItsLimit() throws Exception {
        fixture.intercept.put(Transport.Operation.ACQUIRE, request -> {
            fixture.intercept.clear();
            return FakeSidecar.error(429, "SERVER_LIMIT", "too many");
        });
        election.lead(term -> assertTrue(term.isValid()));
    }
}
