package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import java.io.IOException;
import java.math.BigInteger;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class HoldTest {
    private final Fixture fixture = new Fixture();
    private final DistributedLock lock = fixture.client.lock("x");

    @Test
    void validityCountsFromBeforeTheRequest() throws Exception {
        fixture.intercept.put(Operation.ACQUIRE, request -> {
            fixture.clock.advance(Duration.ofSeconds(5));
            return Fixture.grant("12");
        });
        fixture.intercept.put(Operation.WATCH, request -> { throw new IOException(); });
        fixture.intercept.put(Operation.RENEW, request -> { throw new IOException(); });
        Hold hold = lock.acquire();
        fixture.clock.advance(Duration.ofMillis(6_999));
        assertTrue(hold.isValid());
        fixture.clock.advance(Duration.ofMillis(1));
        assertFalse(hold.isValid());
        assertThrows(LockLostException.class, hold::close);
    }

    @Test
    void timeAsleepCountsAndTheLossIsReportedWithoutPolling() throws Exception {
        CountDownLatch asleep = hangRenewals();
        Hold hold = lock.acquire();
        fixture.clock.advanceWall(Duration.ofSeconds(13));
        assertEquals("EXPIRED", hold.whenLost().get().code());
        asleep.countDown();
    }

    @Test
    void settingTheWallClockBackDoesNotExtendValidity() throws Exception {
        CountDownLatch paused = hangRenewals();
        Hold hold = lock.acquire();
        fixture.clock.advanceWall(Duration.ofHours(-1));
        fixture.clock.advance(Duration.ofSeconds(13));
        assertFalse(hold.isValid());
        paused.countDown();
    }

    @Test
    void aLateResponseDoesNotReviveAnExpiredHold() throws Exception {
        fixture.intercept.put(Operation.WATCH, request -> {
            fixture.clock.advance(Duration.ofSeconds(13));
            return Fixture.grant("60");
        });
        assertEquals("EXPIRED", lock.acquire().whenLost().get().code());
    }

    @Test
    void renewalsContinueAfterAFailure() throws Exception {
        Semaphore renewals = new Semaphore(0);
        fixture.intercept.put(Operation.WATCH, request -> { throw new IOException(); });
        fixture.intercept.put(Operation.RENEW, request -> {
            renewals.release();
            return FakeSidecar.error(503, "CLOSED", "the sidecar ends");
        });
        try (Hold hold = lock.acquire()) {
            renewals.acquire(2);
            assertTrue(hold.isValid());
        }
    }

    @Test
    void theEndOfTheRenewalThreadEndsTheHoldWithItsCause() throws Exception {
        Error error = new StackOverflowError();
        fixture.intercept.put(Operation.WATCH, request -> { throw error; });
        Hold hold = lock.acquire();
        assertEquals(error, hold.whenLost().get().getCause());
        assertFalse(hold.isValid());
    }

    @Test
    void aRenewalLateInTheValidityWaitsForASlowSidecar() throws Exception {
        CompletableFuture<Duration> timeout = new CompletableFuture<>();
        fixture.intercept.put(Operation.WATCH, request -> Fixture.grant("3"));
        fixture.intercept.put(Operation.RENEW, request -> {
            timeout.complete(request.timeout());
            return FakeSidecar.error(410, "LOST", "the test is over");
        });
        lock.acquire();
        assertTrue(timeout.get().toSeconds() >= 3);
    }

    @Test
    void aBlockedCallbackDelaysNoOtherNotification() throws Exception {
        CompletableFuture<Void> unblock = new CompletableFuture<>();
        Hold first = lock.acquire();
        Hold second = fixture.client.lock("y").acquire();
        first.whenLost().thenRun(unblock::join);
        CompletableFuture<?> notified = first.whenLost();
        first.whenLost().thenRun(unblock::join);
        first.whenLost().cancel(true);
        fixture.sidecar.lose("x");
        notified.get();
        fixture.sidecar.lose("y");
        second.whenLost().get();
        unblock.complete(null);
    }

    @Test
    void isInvalidBeforeTheReleaseIsSent() throws Exception {
        Hold hold = lock.acquire();
        AtomicBoolean validAtRelease = new AtomicBoolean(true);
        fixture.intercept.put(Operation.RELEASE, request -> {
            validAtRelease.set(hold.isValid());
            return fixture.sidecar.send(request);
        });
        hold.close();
        hold.close();
        assertFalse(validAtRelease.get());
        assertEquals(1, fixture.requests(Operation.RELEASE).size());
        assertFalse(hold.whenLost().isDone());
    }

    @Test
    void anInterruptedThreadReleasesAndStaysInterrupted() throws Exception {
        Hold hold = lock.acquire();
        Thread.currentThread().interrupt();
        hold.close();
        assertTrue(Thread.interrupted());
        assertFalse(lock.status().held());
    }

    @Test
    void aHoldMayBeClosedWhileItsLossIsThrown() throws Exception {
        assertThrows(LockLostException.class, () -> {
            try (Hold hold = lock.acquire(LONG)) {
                fixture.sidecar.lose("x");
                throw hold.whenLost().get();
            }
        });
    }

    @Test
    void theLongAccessorNeverReturnsAWrongToken() throws Exception {
        fixture.sidecar.setNextFence(BigInteger.valueOf(Long.MAX_VALUE));
        assertEquals(Long.MAX_VALUE, lock.call(LONG, Hold::fenceAsLong));
        try (Hold hold = lock.acquire()) {
            assertEquals(BigInteger.TWO.pow(63), hold.fence());
            assertThrows(ArithmeticException.class, hold::fenceAsLong);
        }
    }

    /** Lets renewals hang until the latch opens. */
    private CountDownLatch hangRenewals() {
        CountDownLatch latch = new CountDownLatch(1);
        fixture.intercept.put(Operation.WATCH, request -> {
            latch.await();
            throw new IOException();
        });
        return latch;
    }
}
