package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Map;
import org.junit.jupiter.api.Test;

class FakeTest {
    private final Fixture fixture = new Fixture();

    @Test
    void atLeastMustBeShorterThanTheClosestTicksOfACron() throws Exception {
        Job job = fixture.client.job("j", "0 1,23 * * MON-FRI", ZoneOffset.UTC, Fixture.LONG);
        assertThrows(IllegalArgumentException.class, () -> job.withAtLeast(Duration.ofHours(2)).tryRun(run -> {}));
        assertTrue(job.withAtLeast(Duration.ofMinutes(119)).tryRun(run -> {}));
    }

    @Test
    void anAbbreviationOfATimeZoneIsRejected() {
        Job job = fixture.client.job("j", "0 3 * * *", ZoneId.of("CET"), Fixture.LONG);
        assertThrows(IllegalArgumentException.class, () -> job.tryRun(run -> {}));
    }

    @Test
    void holdersAreLimitedAsInOneSidecar() throws Exception {
        Sidecar sidecar = new Sidecar(fixture.sidecar, fixture.clock);
        for (int i = 0; i < 1_000; i++) {
            sidecar.acquire(new Resource(Resource.Kind.LOCK, null, "x" + i), "id" + i, Map.of(), Duration.ZERO);
        }
        assertEquals(429, assertThrows(LeaseholdException.class, fixture.client.lock("y")::acquire).status());
        fixture.sidecar.lose("x0");
        fixture.client.lock("y").acquire().close();
    }
}
