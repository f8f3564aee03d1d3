package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.math.BigDecimal;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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
    void closingTheCandidacyDoesNotInterruptWorkThatAnEarlierStopHasInterrupted() throws Exception {
        List<Runnable> stops = List.of(() -> fixture.sidecar.requestRelease("e", ""), () -> fixture.sidecar.lose("e"));
        for (Runnable stop : stops) {
            CompletableFuture<Candidacy> own = new CompletableFuture<>();
            CompletableFuture<Boolean> interruptedAgain = new CompletableFuture<>();
            own.complete(election.start(term -> {
                stop.run();
                assertThrows(InterruptedException.class, Fixture::awaitInterrupt);
                own.join().close();
                interruptedAgain.complete(Thread.interrupted());
            }));
            assertFalse(interruptedAgain.get());
            own.get().close();
        }
    }

    @Test
    void aLossInterruptsTheCleanUpAfterAnInterruptForAResignation() {
        assertThrows(LockLostException.class, () -> election.lead(term -> {
            fixture.sidecar.requestRelease("e", "maintenance");
            assertThrows(InterruptedException.class, Fixture::awaitInterrupt);
            fixture.sidecar.lose("e");
            Fixture.awaitInterrupt();
        }));
    }

    @Test
    void theLeaderHasTheNameOfItsPodAndIsGoneWhenItsTermIsOverdue() throws Exception {
        Instant since = Instant.parse("2027-01-01T00:00:00Z");
        Map<String, Object> holder =
                Map.of("process", "web-0_0123abcd", "since", since.toString(), "metadata", Map.of("value", "10.0.0.7"));
        Leader leader = new Leader("web-0", "web-0_0123abcd", Optional.of(since), Optional.of("10.0.0.7"));
        for (String state : List.of("led", "overdue")) {
            fixture.intercept.put(Transport.Operation.STATUS, request -> new Transport.Response(
                    200, Map.of("held", true, "state", state, "holders", List.of(holder), "waiting", BigDecimal.ZERO)));
            assertEquals(state.equals("led") ? Optional.of(leader) : Optional.empty(), election.leader());
        }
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
