package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Level;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The callback of {@link Election#start} returns while it leads. */
class EarlyReturnTest {
    private final FakeLeasehold fake = new FakeLeasehold();
    private final Election election = fake.client().election("early");
    private final CapturedLog log = new CapturedLog();

    @AfterEach
    void closeLog() {
        log.close();
    }

    @Test
    void withoutACheckTheCandidacyAbandonsItsTermAndEnds() throws Exception {
        Fixture fixture = new Fixture();
        CompletableFuture<Thread> elected = new CompletableFuture<>();
        CompletableFuture<Void> probed = new CompletableFuture<>();
        Candidacy candidacy = fixture.client.election("early").start(term -> {
            elected.complete(Thread.currentThread());
            probed.get();
        });
        elected.get();
        assertTrue(candidacy.isLeader());
        probed.complete(null);
        assertEquals(Level.SEVERE, log.await("No longer campaigning in election early").getLevel());
        // The thread ends without a call of close().
        elected.get().join();
        assertFalse(candidacy.isLeader());
        assertEquals(Outcome.ABANDONED, fixture.requests(Operation.RELEASE).get(0).outcome());
        assertEquals(1, fixture.requests(Operation.ACQUIRE).size());
    }

    @Test
    void afterACheckItCampaignsAgainWithoutAWarning() throws Exception {
        CompletableFuture<Candidacy> own = new CompletableFuture<>();
        List<Action<Hold, Exception>> checks = List.of(Hold::shouldStop, Hold::isValid, term -> own.get().isLeader());
        BlockingQueue<Action<Hold, Exception>> remaining = new LinkedBlockingQueue<>(checks);
        CompletableFuture<Void> lastTerm = new CompletableFuture<>();
        try (Candidacy candidacy = election.start(term -> {
            if (remaining.isEmpty()) lastTerm.complete(null);
            remaining.take().run(term);
        })) {
            own.complete(candidacy);
            lastTerm.get();
        }
        assertEquals(List.of(), log.matching("election early"));
    }

    @Test
    void workThatOnlyListensForTheLossIsToldToStop() throws Exception {
        CompletableFuture<LockLostException> stopped = new CompletableFuture<>();
        Candidacy candidacy = election.start(term -> term.whenLost().thenAccept(stopped::complete));
        assertTrue(stopped.get().getMessage().contains("has returned while it leads"));
        candidacy.close();
        assertFalse(election.status().held());
    }

    @Test
    void aCheckOnAnotherThreadEndsTheTermWithAWarning() throws Exception {
        BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
        Candidacy candidacy = election.start(term -> {
            Fixture.inThread(term::shouldStop).get();
            terms.add(term);
        });
        assertEquals(-1, terms.take().fence().compareTo(terms.take().fence()));
        log.await("Lost election early: the callback has returned");
        candidacy.close();
    }

    @Test
    void aCallbackThatObeysOnlyItsInterruptMayReturn() throws Exception {
        BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
        Candidacy candidacy = election.start(term -> {
            terms.add(term);
            try {
                Fixture.awaitInterrupt();
            } catch (InterruptedException e) {
                // The work ends.
            }
        });
        terms.take();
        fake.requestRelease("early", "maintenance");
        terms.take();
        candidacy.close();
        assertFalse(election.status().held());
    }
}
