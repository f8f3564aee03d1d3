package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Common mistakes end in an error or in the log. */
class MistakesTest {
    private final FakeLeasehold fake = new FakeLeasehold();
    private final LeaseholdClient client = fake.client();
    private final CapturedLog log = new CapturedLog();

    @AfterEach
    void closeLog() {
        log.close();
    }

    @Test
    void anUnfinishedFutureAsTheResultIsAnError() throws Exception {
        List<Object> futures = List.of(
                new CompletableFuture<>(), new CompletableFuture<>().minimalCompletionStage(), new FutureTask<>(() -> 1));
        DistributedLock lock = client.lock("x");
        for (Object future : futures) {
            String message = assertThrows(IllegalStateException.class, () -> lock.call(LONG, hold -> future)).getMessage();
            assertTrue(message.contains("unfinished future"), message);
            assertFalse(lock.status().held());
        }
    }

    @Test
    void aFinishedFutureAsTheResultIsReturned() throws Exception {
        for (Object future : List.of(CompletableFuture.completedFuture(1), CompletableFuture.completedStage(1))) {
            assertSame(future, client.lock("x").call(LONG, hold -> future));
        }
    }

    @Test
    void aFutureThatCannotBeInspectedIsReturnedAndItsLockIsReleased() throws Exception {
        List<Runnable> failures = List.of(
                () -> { throw new IllegalStateException("as the AsyncResult of an EJB"); },
                () -> { throw new UnsupportedOperationException("as a stage that cannot be converted"); },
                () -> { throw new AssertionError("as a strict mock"); });
        for (Runnable failure : failures) {
            CompletableFuture<String> future = new CompletableFuture<>() {
                @Override
                public boolean isDone() {
                    failure.run();
                    return false;
                }
            };
            assertSame(future, client.lock("x").call(LONG, hold -> future));
            assertFalse(client.lock("x").status().held());
        }
    }

    @Test
    void aLogHandlerThatThrowsFailsNoCall() throws Exception {
        log.throwAfterEachRecord();
        Hold hold = client.lock("x").acquire();
        fake.lose("x");
        log.await("Lost");
        hold.whenLost().get();
        assertThrows(LockLostException.class, hold::close);
    }

    @Test
    void shouldStopEndsALeaderThatSwallowsItsInterrupt() throws Exception {
        BlockingQueue<Hold> terms = new LinkedBlockingQueue<>();
        Candidacy candidacy = client.election("e").start(term -> {
            terms.add(term);
            while (!term.shouldStop()) {
                try {
                    Fixture.awaitInterrupt();
                } catch (Exception e) {
                    // A loop that survives the failure of a step.
                }
            }
        });
        assertFalse(terms.take().shouldStop());
        fake.lose("e");
        assertFalse(terms.take().shouldStop());
        fake.requestRelease("e", "maintenance");
        Hold last = terms.take();
        candidacy.close();
        assertTrue(last.releaseRequest().isEmpty());
        assertFalse(client.election("e").status().held());
    }

    @Test
    void workThatIgnoresItsInterruptIsLoggedWithItsStack() throws Exception {
        BlockingQueue<Hold> started = new LinkedBlockingQueue<>();
        CompletableFuture<Void> unblocked = new CompletableFuture<>();
        Action<Hold, RuntimeException> stuck = hold -> {
            started.add(hold);
            unblocked.join();
        };
        Candidacy obedient = client.election("obedient").start(term -> {
            started.add(term);
            Fixture.awaitInterrupt();
        });
        List<Candidacy> candidacies = List.of("closed", "asked", "lost").stream()
                .map(name -> client.election(name).start(stuck))
                .toList();
        for (int count = 0; count < 4; count++) started.take();
        obedient.close();
        new Thread(candidacies.get(0)::close).start();
        fake.requestRelease("asked", "maintenance");
        fake.lose("lost");
        try {
            for (String reason : List.of("Candidacy.close()", "a request to resign", "the hold was lost")) {
                String stack = Arrays.toString(log.await(reason + ". It may have").getThrown().getStackTrace());
                assertTrue(stack.contains("CompletableFuture.join"), stack);
            }
            assertEquals(List.of(), log.matching("obedient"));
        } finally {
            unblocked.complete(null);
            candidacies.forEach(Candidacy::close);
        }
    }

    @Test
    void millisecondsInPlaceOfSecondsAreRejectedOrReported() throws Exception {
        Duration wrong = Duration.ofMillis(30);
        DistributedLock lock = client.lock("units");
        for (Executable use : List.<Executable>of(
                () -> lock.withRenewalTimeout(wrong),
                () -> lock.withLockDelay(wrong),
                () -> client.withRenewalTimeout(wrong),
                () -> client.job("job", wrong, LONG),
                () -> client.job("job", LONG, wrong))) {
            String message = assertThrows(IllegalArgumentException.class, use).getMessage();
            assertTrue(message.endsWith("but is PT0.03S"), message);
        }
        assertThrows(LockLostException.class, () -> lock.withAtMost(wrong).run(LONG, hold -> Fixture.awaitInterrupt()));
        fake.newClient().lock("taken").acquire();
        assertThrows(LockTimeoutException.class, () -> client.lock("taken").acquire(wrong));
    }

    @Test
    void secondsInPlaceOfMillisecondsAreRejectedBeyondTheLimits() {
        assertThrows(IllegalArgumentException.class, () -> client.lock("x").withLockDelay(Duration.ofSeconds(5_000)));
        assertThrows(IllegalArgumentException.class, () -> client.job("job", Duration.ofSeconds(3_600_000), LONG));
    }
}
