package dev.leasehold.shedlock;

import dev.leasehold.DistributedLock;
import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import dev.leasehold.LeaseholdException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/**
 * Keeps the locks of {@code @SchedulerLock} in leasehold.
 *
 * <p>A task keeps its lock until it has ended, also beyond {@code lockAtMostFor}, and until the Spring
 * transaction of its thread has completed.
 *
 * <p>{@code lockAtLeastFor} is stored in the cluster, so it outlasts the Pod. The lock of a crashed
 * process is free after the crash delay, or after a {@code lockAtMostFor} of less than 30 seconds. A
 * task whose renewals fail loses its lock early: the thread that took the lock is then interrupted.
 */
public final class LeaseholdLockProvider implements ExtensibleLockProvider {
    private static final Duration MIN_RENEWAL_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration MAX_RENEWAL_TIMEOUT = Duration.ofSeconds(30);

    private record Owner(Thread thread, String name) {}

    private final LeaseholdClient client;
    private final Scheduler scheduler;
    private final Map<Owner, TaskLock> locks = new ConcurrentHashMap<>();

    /** Creates a provider whose locks are the client's locks of the same names. */
    public LeaseholdLockProvider(LeaseholdClient client) {
        this(client, Scheduler.system());
    }

    LeaseholdLockProvider(LeaseholdClient client, Scheduler scheduler) {
        this.client = Objects.requireNonNull(client, "client");
        this.scheduler = scheduler;
    }

    /**
     * Takes the lock unless it is held, or the {@code lockAtLeastFor} of its last holder has not passed.
     *
     * @throws LockException if the sidecar is unavailable or the thread is interrupted
     */
    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        Owner owner = new Owner(Thread.currentThread(), configuration.getName());
        Optional<SimpleLock> resumed = Optional.ofNullable(locks.get(owner)).flatMap(own -> own.resume(configuration));
        if (resumed.isPresent()) return resumed;
        return tryAcquire(configuration).map(hold -> {
            // The sidecar counts atLeast from the request, so a slow takeover has used up part of it.
            Duration atLeast = remainingAtLeast(configuration);
            TaskLock lock = new TaskLock(hold, scheduler, atLeast, unlocked -> locks.remove(owner, unlocked));
            locks.put(owner, lock);
            return lock.start(configuration);
        });
    }

    /**
     * Returns the hold of the task that runs on this thread under this name, for its fencing token
     * and validity. Leave its release to ShedLock.
     */
    public Optional<Hold> currentHold(String name) {
        return Optional.ofNullable(locks.get(new Owner(Thread.currentThread(), name))).map(TaskLock::hold);
    }

    static Duration remainingAtLeast(LockConfiguration configuration) {
        Duration remaining = Duration.between(ClockProvider.now(), configuration.getLockAtLeastUntil());
        return clamp(remaining, Duration.ZERO, configuration.getLockAtLeastFor());
    }

    private Optional<Hold> tryAcquire(LockConfiguration configuration) {
        DistributedLock lock = client.lock(configuration.getName()).withAtLeast(remainingAtLeast(configuration));
        // lockAtMostFor limits only how long a dead or frozen process keeps the lock. A renewal timeout
        // enforces that, but turns off the release at the end of the process.
        Duration atMost = configuration.getLockAtMostFor();
        if (atMost.compareTo(MAX_RENEWAL_TIMEOUT) < 0) {
            lock = lock.withRenewalTimeout(clamp(atMost, MIN_RENEWAL_TIMEOUT, MAX_RENEWAL_TIMEOUT));
        }
        try {
            return lock.tryAcquire();
        } catch (LeaseholdException e) {
            throw new LockException("Cannot lock " + configuration.getName() + ": " + e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new LockException("Interrupted while locking " + configuration.getName(), e);
        }
    }

    private static Duration clamp(Duration value, Duration min, Duration max) {
        if (value.compareTo(min) < 0) return min;
        return value.compareTo(max) > 0 ? max : value;
    }
}
