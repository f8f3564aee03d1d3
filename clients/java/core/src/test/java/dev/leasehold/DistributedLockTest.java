package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import dev.leasehold.Transport.Request;
import dev.leasehold.Transport.Response;
import java.io.IOException;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class DistributedLockTest {
    private final Fixture fixture = new Fixture();
    private final DistributedLock lock = fixture.client.lock("x");

    @Test
    void theLongestAndShortestDurationsDoNotOverflow() throws Exception {
        Duration forever = ChronoUnit.FOREVER.getDuration();
        lock.withAtMost(forever).withRenewalTimeout(forever).acquire(forever).close();
        lock.acquire(Duration.ofSeconds(Long.MIN_VALUE)).close();
        lock.acquire(Duration.ofNanos(1)).close();
        String max = Integer.MAX_VALUE + "ms";
        assertEquals(
                List.of(Map.of("wait", max, "atMost", max, "hold", max), Map.of("wait", "0ms"), Map.of("wait", "1ms")),
                fixture.requests(Operation.ACQUIRE).stream().map(Request::parameters).toList());
    }

    @Test
    void aWaitOutlastsTheLongestWaitOfTheSidecar() throws Exception {
        fixture.intercept.put(Operation.ACQUIRE, request -> {
            fixture.intercept.clear();
            fixture.clock.advance(Durations.MAX);
            return FakeSidecar.error(423, "TIMEOUT", "somebody else holds it");
        });
        lock.acquire(Duration.ofDays(30)).close();
    }

    @Test
    void aTrySurvivesALostResponse() throws Exception {
        fixture.intercept.put(Operation.ACQUIRE, request -> {
            fixture.intercept.clear();
            fixture.sidecar.send(request);
            throw new IOException();
        });
        lock.tryAcquire().orElseThrow().close();
        assertFalse(lock.status().held());
    }

    @Test
    void aGrantWhoseResponsesAreAllLostIsReleased() throws Exception {
        fixture.intercept.put(Operation.ACQUIRE, request -> {
            fixture.sidecar.send(request);
            throw new IOException();
        });
        assertThrows(UnavailableException.class, lock::tryAcquire);
        assertFalse(lock.status().held());
    }

    @Test
    void workDoesNotStartUnderAGrantThatExpiredDuringAPause() {
        fixture.intercept.put(Operation.ACQUIRE, request -> {
            Response response = fixture.sidecar.send(request);
            fixture.clock.advance(Duration.ofMinutes(1));
            return response;
        });
        assertThrows(LockLostException.class, () -> lock.run(LONG, hold -> { throw new AssertionError(); }));
    }

    @Test
    void aGrantIsRenewedIfTheSidecarKeptItDuringAPause() throws Exception {
        fixture.intercept.put(Operation.ACQUIRE, request -> {
            Response response = fixture.sidecar.send(request);
            fixture.clock.advance(Duration.ofSeconds(20));
            return response;
        });
        assertTrue(lock.call(LONG, Hold::isValid));
    }

    @Test
    void anInterruptedWaiterLeavesTheQueue() throws Exception {
        Hold rival = fixture.rival.lock("x").acquire();
        FutureTask<Hold> waiter = Fixture.inThread(lock::acquire);
        Fixture.awaitWaiters(lock, 1);
        waiter.cancel(true);
        Fixture.awaitWaiters(lock, 0);
        rival.close();
        assertFalse(lock.status().held());
    }

    @Test
    void aThreadCannotWaitForItselfButOtherThreadsCan() throws Exception {
        Hold hold = lock.acquire();
        assertThrows(AlreadyHeldException.class, lock::acquire);
        assertThrows(AlreadyHeldException.class, fixture.client.readLock("x")::acquire);
        assertTrue(lock.tryAcquire().isEmpty());
        fixture.client.server("other").lock("x").acquire().close();
        FutureTask<Hold> waiter = Fixture.inThread(lock::acquire);
        Fixture.awaitWaiters(lock, 1);
        hold.close();
        waiter.get().close();
        lock.acquire().close();
    }

    @Test
    void aLossInterruptsTheWorkAndIsThrown() {
        assertThrows(LockLostException.class, () -> lock.run(LONG, hold -> {
            fixture.sidecar.lose("x");
            Fixture.awaitInterrupt();
        }));
    }

    @Test
    void theInterruptOfALossDoesNotOutliveTheWork() {
        assertThrows(LockLostException.class, () -> lock.run(LONG, hold -> {
            fixture.sidecar.lose("x");
            while (!Thread.currentThread().isInterrupted()) Thread.yield();
        }));
        assertFalse(Thread.interrupted());
    }

    @Test
    void theExceptionOfTheWorkWinsOverALoss() {
        IOException failure = new IOException();
        assertSame(failure, assertThrows(IOException.class, () -> lock.run(LONG, hold -> {
            fixture.clock.advance(Duration.ofMinutes(1));
            throw failure;
        })));
        assertInstanceOf(LockLostException.class, failure.getSuppressed()[0]);
    }

    @Test
    void anErrorOfTheWorkReleasesTheLock() throws Exception {
        assertThrows(StackOverflowError.class, () -> lock.run(LONG, hold -> { throw new StackOverflowError(); }));
        assertFalse(lock.status().held());
    }

    @Test
    void atLeastOutlastsTheReleaseAndBindsOnlyCallersThatSetIt() throws Exception {
        lock.withAtLeast(LONG).tryAcquire().orElseThrow().close();
        DistributedLock rival = fixture.rival.lock("x");
        assertTrue(rival.withAtLeast(Duration.ZERO).tryAcquire().isEmpty());
        rival.tryAcquire().orElseThrow().close();
        fixture.clock.advance(LONG);
        rival.withAtLeast(Duration.ZERO).tryAcquire().orElseThrow().close();
    }

    @Test
    void invalidArgumentsAreRejectedBeforeAnyRequest() {
        List<Executable> calls = List.of(
                () -> fixture.client.lock(""),
                () -> fixture.client.semaphore("x", 0),
                () -> fixture.client.server("a/b"),
                () -> fixture.client.readLock("x").withAtLeast(LONG),
                () -> lock.withAtLeast(LONG).acquire(LONG),
                () -> lock.withAtMost(Duration.ZERO),
                () -> lock.withLockDelay(Duration.ofMillis(1_500)),
                () -> lock.withRenewalTimeout(Duration.ofMillis(999)),
                () -> lock.withMetadata(Map.of("a", Double.NaN)),
                () -> lock.withMetadata(Map.of("a", List.of())));
        calls.forEach(call -> assertThrows(IllegalArgumentException.class, call));
        assertEquals(List.of(), fixture.requests(Operation.ACQUIRE));
    }

    @Test
    void aThreadGetsFurtherPermitsAndWaitsOnlyAfterItHasDetachedAll() throws Exception {
        DistributedLock semaphore = fixture.client.semaphore("x", 2);
        Hold first = semaphore.acquire();
        Hold second = semaphore.acquire().detach();
        assertTrue(semaphore.tryAcquire().isEmpty());
        assertThrows(AlreadyHeldException.class, semaphore::acquire);
        first.detach();
        Fixture.inThread(() -> {
            Fixture.awaitWaiters(semaphore, 1);
            first.close();
            return null;
        });
        semaphore.acquire().close();
        second.close();
    }

    @Test
    void aReaderGetsAnotherReadLockUnlessAWriterWaits() throws Exception {
        DistributedLock read = fixture.client.readLock("x");
        Hold first = read.acquire();
        read.acquire().close();
        assertThrows(AlreadyHeldException.class, lock::acquire);
        FutureTask<Hold> writer = Fixture.inThread(lock::acquire);
        Fixture.awaitWaiters(lock, 1);
        assertThrows(AlreadyHeldException.class, read::acquire);
        first.close();
        writer.get().close();
    }

    @Test
    void theFirstTryOutlastsATakeoverWithALongTtl() throws Exception {
        Transport slow = new Transport() {
            private Duration ttl = Duration.ZERO;

            @Override
            public Response send(Request request) throws IOException, InterruptedException {
                boolean tooShort = request.timeout().compareTo(LONG.multipliedBy(2)) <= 0;
                if (request.operation() == Operation.ACQUIRE && tooShort) throw new IOException("timed out");
                return fixture.sidecar.send(request);
            }

            @Override
            public Duration ttl() {
                return ttl;
            }

            @Override
            public void discoverTtl() {
                ttl = LONG;
            }
        };
        new LeaseholdClient(slow, fixture.clock).lock("x").tryAcquire().orElseThrow().close();
    }
}
