package dev.leasehold;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.Optional;

/**
 * An exclusive lock, a read lock or a semaphore. It is immutable: the {@code with} methods return a
 * copy. The callers of one sidecar get it in order, and sidecars take turns: see docs/guides/locks.md#order.
 *
 * <p>It is not reentrant. A thread that acquires a name that it already holds through the same
 * client gets an {@link AlreadyHeldException}. A further permit or read lock is granted if that
 * needs no waiting. See also {@link Hold#detach}.
 */
public final class DistributedLock {
    private static final int MAX_REASON_LENGTH = 256;

    private final Acquirer acquirer;
    private final Resource resource;
    private final Options options;

    DistributedLock(Acquirer acquirer, Resource resource, Options options) {
        this.acquirer = acquirer;
        this.resource = resource;
        this.options = options;
    }

    /** Waits for the lock without a timeout, also while the sidecar is unavailable. */
    public Hold acquire() throws InterruptedException {
        return acquire(ChronoUnit.FOREVER.getDuration());
    }

    /**
     * Waits for the lock. A timeout of zero or less tries once.
     *
     * @throws LockTimeoutException if others held the lock until the timeout
     * @throws UnavailableException if the sidecar or the cluster was unreachable until the timeout
     * @throws InterruptedException if the thread is interrupted, which gives up its place in the queue
     */
    public Hold acquire(Duration timeout) throws InterruptedException {
        Duration wait = Durations.max(timeout, Duration.ZERO);
        if (options.has("atLeast") && !wait.isZero()) {
            throw new IllegalArgumentException("a lock with atLeast cannot wait: use tryAcquire()");
        }
        return acquirer.acquire(resource, options.values(), wait);
    }

    /**
     * Takes the lock unless it is held. If the holder seems dead, this can take the sidecar's TTL
     * (15 seconds by default) plus the lock delay.
     *
     * @throws UnavailableException if it is unknown whether others hold the lock
     */
    public Optional<Hold> tryAcquire() throws InterruptedException {
        try {
            return Optional.of(acquire(Duration.ZERO));
        } catch (LockTimeoutException | AlreadyHeldException e) {
            return Optional.empty();
        }
    }

    /** Like {@link #call}, for work without a result. */
    public <E extends Exception> void run(Duration timeout, Action<Hold, E> action) throws E, InterruptedException {
        this.<Void, E>call(timeout, hold -> {
            action.run(hold);
            return null;
        });
    }

    /**
     * {@linkplain #acquire(Duration) Acquires} the lock, runs the task on this thread, and releases
     * the lock. The task is interrupted if the lock is lost.
     *
     * @throws IllegalStateException if the task returns an unfinished future, whose work has no lock
     * @throws LockLostException if the lock was lost, unless the task throws an exception of its own
     */
    public <T, E extends Exception> T call(Duration timeout, Task<T, E> task) throws E, InterruptedException {
        return new Scope(acquire(timeout)).call(task);
    }

    /** Returns who holds the lock and how many wait. */
    public Status status() throws InterruptedException {
        return acquirer.sidecar.status(resource, Status::parse);
    }

    /**
     * Asks the holders to release the lock. They see it in {@link Hold#releaseRequest}.
     *
     * @param reason up to 256 characters
     * @return the number of holders
     */
    public int requestRelease(String reason) throws InterruptedException {
        if (reason.length() > MAX_REASON_LENGTH) {
            throw new IllegalArgumentException("a reason must have at most " + MAX_REASON_LENGTH + " characters");
        }
        return acquirer.sidecar.requestRelease(resource, reason);
    }

    /** Limits each hold. After this time, or after 24 days if that is earlier, the hold is lost. */
    public DistributedLock withAtMost(Duration atMost) {
        return with("atMost", Durations.requireAtLeast("atMost", atMost, Duration.ofMillis(1)));
    }

    /**
     * Sets the shortest time between two acquisitions, up to 24 days. It is stored in the cluster, so
     * it outlasts the Pod. It needs an exclusive lock and {@link #tryAcquire}, and binds only callers
     * that also set it, even to zero.
     */
    public DistributedLock withAtLeast(Duration atLeast) {
        if (options.has("mode") || options.has("permits")) {
            throw new IllegalArgumentException("atLeast needs an exclusive lock");
        }
        return with("atLeast", Durations.requireBetween("atLeast", atLeast, Duration.ZERO, Durations.MAX));
    }

    /**
     * Keeps the lock taken for this time after its holder has died, so that the holder's last
     * requests can end. It adds to the sidecar's crash delay, and takes whole seconds up to an
     * hour; the default is zero.
     */
    public DistributedLock withLockDelay(Duration lockDelay) {
        Durations.requireBetween("lockDelay", lockDelay, Duration.ZERO, Duration.ofHours(1));
        if (lockDelay.getNano() != 0) {
            throw new IllegalArgumentException("lockDelay must be whole seconds, but is " + lockDelay);
        }
        return with("lockDelay", lockDelay);
    }

    /**
     * Sets how long the sidecar keeps the lock of a process that has stopped renewing it: at least a
     * second, and 30 seconds by default.
     *
     * <p>Without this option, the sidecar also releases the lock as soon as this process ends. With
     * it, subprocesses have time to stop.
     */
    public DistributedLock withRenewalTimeout(Duration timeout) {
        return new DistributedLock(acquirer, resource, options.withRenewalTimeout(timeout));
    }

    /**
     * Describes the holder for {@link #status} and {@code leasehold describe}, with strings, finite
     * numbers and booleans: up to 256 characters as JSON. Everybody who can read Leases sees it.
     */
    public DistributedLock withMetadata(Map<String, ?> metadata) {
        Map.copyOf(metadata).forEach((key, value) -> {
            boolean finite = value instanceof Number number && Double.isFinite(number.doubleValue());
            if (!(finite || value instanceof String || value instanceof Boolean)) {
                throw new IllegalArgumentException(
                        "metadata '" + key + "' must be a string, a finite number or a boolean, but is " + value);
            }
        });
        return new DistributedLock(acquirer, resource, options.with("metadata", Json.write(metadata)));
    }

    @Override
    public String toString() {
        return resource.toString();
    }

    private DistributedLock with(String name, Duration value) {
        return new DistributedLock(acquirer, resource, options.with(name, Durations.format(value)));
    }
}
