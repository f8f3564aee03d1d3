package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class JobTest {
    private final Fixture fixture = new Fixture();
    private final Job job = fixture.client.job("j", Duration.ofHours(1), LONG);
    private final List<JobRun> runs = new ArrayList<>();

    @Test
    void eachTickRunsOnce() throws Exception {
        assertTrue(job.tryRun(runs::add));
        assertFalse(job.tryRun(runs::add));
        fixture.sidecar.nextTick("j");
        assertTrue(job.tryRun(runs::add));
        assertEquals(Duration.ofHours(1), Duration.between(runs.get(0).tick(), runs.get(1).tick()));
    }

    @Test
    void aFailedRunIsRecordedWithoutItsMessageAndRepeatedOnlyWithRetries() throws Exception {
        assertThrows(IOException.class, () -> job.tryRun(run -> { throw new IOException("disk full"); }));
        assertEquals(
                Map.of("outcome", "failed", "error", "java.io.IOException"),
                fixture.requests(Operation.RELEASE).get(0).parameters());
        assertFalse(job.tryRun(runs::add));
        assertTrue(job.withRetries(1).tryRun(runs::add));
        assertEquals(2, runs.get(0).tryNumber());
    }

    @Test
    void stopsAllowFiveMoreTriesOfAJobWithRetries() throws Exception {
        assertEquals(7, countTries(job.withRetries(1), Outcome.INTERRUPTED));
        assertEquals(1, countTries(job, Outcome.INTERRUPTED));
        assertEquals(2, countTries(job.withRetries(1), Outcome.FAILED));
    }

    @Test
    void aCancelledRunIsNotRecordedAsDone() {
        fixture.intercept.put(Operation.ACQUIRE, request -> { throw new InterruptedException(); });
        assertThrows(InterruptedException.class, () -> job.tryRun(runs::add));
        assertEquals("failed", fixture.requests(Operation.RELEASE).get(0).parameters().get("outcome"));
    }

    @Test
    void aLockTimeoutInsideTheActionIsNotMistakenForASkippedTick() throws Exception {
        Hold rival = fixture.rival.lock("x").acquire();
        DistributedLock lock = fixture.client.lock("x");
        assertThrows(LockTimeoutException.class, () -> job.tryRun(run -> lock.acquire(Duration.ZERO)));
        rival.close();
    }

    @Test
    void fixedOffsetsAreSentInAFormThatTheSidecarKnows() throws Exception {
        fixture.client.job("j", "0 3 * * *", ZoneOffset.UTC, LONG).tryRun(runs::add);
        fixture.client.job("j", "0 3 * * *", ZoneId.of("GMT+2"), LONG).tryRun(runs::add);
        assertEquals(
                List.of("UTC", "+02:00"),
                fixture.requests(Operation.ACQUIRE).stream().map(sent -> sent.parameters().get("timeZone")).toList());
    }

    private int countTries(Job tried, Outcome outcome) throws InterruptedException {
        fixture.sidecar.nextTick("j");
        int tries = 0;
        for (int call = 0; call < 10; call++) {
            if (tried.tryRun(run -> run.close(outcome, null))) tries++;
        }
        return tries;
    }
}
