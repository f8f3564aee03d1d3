package dev.leasehold;

import java.time.Instant;

/** The run of a {@link Job} for one tick. */
public final class JobRun extends Hold {
    private final Instant tick;
    private final int tryNumber;

    JobRun(Sidecar sidecar, Resource resource, String id, Grant grant) {
        super(sidecar, resource, id, grant);
        this.tick = grant.tick();
        this.tryNumber = grant.tryNumber();
    }

    /** Returns when the run was due. */
    public Instant tick() {
        return tick;
    }

    /** Returns 1 for the first try of a tick, and more for its {@linkplain Job#withRetries retries}. */
    public int tryNumber() {
        return tryNumber;
    }
}
