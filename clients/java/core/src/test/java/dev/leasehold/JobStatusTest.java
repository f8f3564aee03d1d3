package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class JobStatusTest {
    @Test
    void theStatusListsAFailedTick() throws Exception {
        assumeTrue(System.getenv("LEASEHOLD_URL") != null || System.getenv("CI") != null, "set LEASEHOLD_URL");
        Job job = LeaseholdClient.create()
                .job("report-" + UUID.randomUUID(), "0 0 1 1 *", ZoneId.of("UTC"), Duration.ofMinutes(10));
        List<JobStatus.UnfinishedTick> failed = new ArrayList<>();
        assertThrows(IOException.class, () -> job.tryRun(run -> {
            failed.add(new JobStatus.UnfinishedTick(run.tick(), "failed"));
            throw new IOException("no paper");
        }));
        assertEquals(new JobStatus(false, failed, 0), job.status());
    }
}
