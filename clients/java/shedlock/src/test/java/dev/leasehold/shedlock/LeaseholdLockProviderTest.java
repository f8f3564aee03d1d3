package dev.leasehold.shedlock;

import static java.time.Duration.ZERO;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.FakeLeasehold;
import dev.leasehold.LockLostException;
import java.net.URL;
import java.net.URLClassLoader;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.logging.Logger;
import java.util.stream.Stream;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.Test;
import org.springframework.transaction.TransactionStatus;

class LeaseholdLockProviderTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final String OVERRUN =
            "The task of lock task still runs after its lockAtMostFor of %s. It keeps the lock, so other runs are skipped.";

    private final FakeLeasehold fake = new FakeLeasehold();
    private final ManualScheduler scheduler = new ManualScheduler();
    private final LeaseholdLockProvider provider = new LeaseholdLockProvider(fake.client(), scheduler);

    @Test
    void aHeldLockIsSkippedByAllProcessesAndByItsOwnThread() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        assertFalse(rivalGetsLock());
        assertEquals(Optional.empty(), lock(HOUR, ZERO));
        lock.unlock();
        assertTrue(rivalGetsLock());
    }

    @Test
    void lockAtLeastForNeedsNoHoldOfThisProcess() throws Exception {
        lock(HOUR, HOUR).orElseThrow().unlock();
        assertFalse(fake.client().lock("task").status().held());
        assertFalse(rivalGetsLock());
    }

    @Test
    void lockAtLeastForOutlastsACrashDuringTheTask() {
        SimpleLock lock = lock(HOUR, HOUR).orElseThrow();
        fake.lose("task");
        lock.unlock();
        assertFalse(rivalGetsLock());
    }

    @Test
    void aLogFilterThatThrowsDoesNotFailTheUnlock() {
        Logger logger = Logger.getLogger("dev.leasehold.shedlock");
        logger.setFilter(record -> {
            throw new IllegalStateException("the log is broken");
        });
        try {
            SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
            fake.lose("task");
            lock.unlock();
            assertTrue(rivalGetsLock());
        } finally {
            logger.setFilter(null);
        }
    }

    @Test
    void aTaskKeepsItsLockAfterLockAtMostForAndItsOverrunIsLogged() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        assertEquals(List.of(), loggedDuring(HOUR.minusMillis(1)));
        assertEquals(List.of(OVERRUN.formatted(HOUR)), loggedDuring(Duration.ofMillis(1)));
        assertTrue(provider.currentHold("task").orElseThrow().isValid());
        assertFalse(rivalGetsLock());
        assertFalse(Thread.interrupted());
        lock.unlock();
        assertTrue(rivalGetsLock());
    }

    @Test
    void aLossAfterLockAtMostForInterruptsTheTask() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        scheduler.advance(HOUR);
        fake.lose("task");
        while (!Thread.currentThread().isInterrupted()) Thread.yield();
        lock.unlock();
    }

    @Test
    void anEarlyLossInterruptsTheTaskButNotTheNextOneOfItsThread() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        fake.lose("task");
        while (!Thread.currentThread().isInterrupted()) Thread.yield();
        lock.unlock();
        assertFalse(Thread.interrupted());
        assertEquals(Optional.empty(), provider.currentHold("task"));
    }

    @Test
    void aLostLockInsideALostTaskLeavesTheTaskInterrupted() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        assertThrows(LockLostException.class, () -> fake.client().lock("item").run(HOUR, item -> {
            fake.lose("task");
            while (!Thread.interrupted()) Thread.yield();
            fake.lose("item");
            while (!Thread.currentThread().isInterrupted()) Thread.yield();
        }));
        assertTrue(Thread.currentThread().isInterrupted());
        lock.unlock();
        assertFalse(Thread.interrupted());
    }

    @Test
    void anExtensionMovesLockAtMostFor() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        lock.extend(HOUR.multipliedBy(2), ZERO).orElseThrow();
        assertEquals(List.of(), loggedDuring(HOUR));
        assertEquals(List.of(OVERRUN.formatted(HOUR.multipliedBy(2))), loggedDuring(HOUR));
    }

    @Test
    void anExtensionMovesLockAtLeastFor() {
        lock(HOUR, ZERO).orElseThrow().extend(HOUR, HOUR).orElseThrow().unlock();
        assertFalse(rivalGetsLock());
        scheduler.advance(HOUR);
        assertTrue(rivalGetsLock());
    }

    @Test
    void aLostLockCannotBeExtended() {
        SimpleLock lock = lock(HOUR, ZERO).orElseThrow();
        fake.lose("task");
        assertEquals(Optional.empty(), lock.extend(HOUR, ZERO));
        assertTrue(Thread.interrupted());
        assertEquals(Optional.empty(), provider.currentHold("task"));
    }

    @Test
    void theProviderWorksWithoutSpring() throws Exception {
        URL[] path = Stream.of(getClass(), TaskLock.class, FakeLeasehold.class, SimpleLock.class)
                .map(type -> type.getProtectionDomain().getCodeSource().getLocation())
                .toArray(URL[]::new);
        try (URLClassLoader loader = new URLClassLoader(path, ClassLoader.getPlatformClassLoader())) {
            assertThrows(ClassNotFoundException.class, () -> loader.loadClass(TransactionStatus.class.getName()));
            Object program = loader.loadClass(LockTwice.class.getName()).getConstructor().newInstance();
            ((Runnable) program).run();
        }
    }

    public static final class LockTwice implements Runnable {
        @Override
        public void run() {
            LeaseholdLockProvider provider = new LeaseholdLockProvider(new FakeLeasehold().client());
            for (int count = 0; count < 2; count++) {
                var configuration = new LockConfiguration(Instant.now(), "task", Duration.ofHours(1), ZERO);
                provider.lock(configuration).orElseThrow().unlock();
            }
        }
    }

    @Test
    void theLongestDurationDoesNotOverflow() {
        scheduler.advance(HOUR);
        lock(ChronoUnit.FOREVER.getDuration(), ZERO).orElseThrow().unlock();
        var configuration = new LockConfiguration(Instant.now(), "task", ChronoUnit.FOREVER.getDuration(), ZERO);
        new LeaseholdLockProvider(fake.client()).lock(configuration).orElseThrow().unlock();
    }

    @Test
    void aMissingSidecarIsAnErrorAndNotASkippedRun() {
        fake.setUnavailable(true);
        assertThrows(LockException.class, () -> lock(HOUR, ZERO));
    }

    private Optional<SimpleLock> lock(Duration atMost, Duration atLeast) {
        return provider.lock(new LockConfiguration(Instant.now(), "task", atMost, atLeast));
    }

    private List<String> loggedDuring(Duration duration) {
        List<String> messages = new ArrayList<>();
        Logger logger = Logger.getLogger("dev.leasehold.shedlock");
        logger.setFilter(record -> messages.add(record.getMessage()));
        try {
            scheduler.advance(duration);
        } finally {
            logger.setFilter(null);
        }
        return messages;
    }

    private boolean rivalGetsLock() {
        Optional<SimpleLock> lock = new LeaseholdLockProvider(fake.newClient(), scheduler)
                .lock(new LockConfiguration(Instant.now(), "task", HOUR, ZERO));
        lock.ifPresent(SimpleLock::unlock);
        return lock.isPresent();
    }
}
