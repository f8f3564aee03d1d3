package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.Transport.Operation;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** How long a leader may work after its loss. {@link ProgramsTest} covers the halt. */
class StopMonitorTest {
    private final Fixture fixture = new Fixture();

    @Test
    void workThatHasNeverCheckedItsTermIsOverdueBeforeTheNextLeaderStarts() throws Exception {
        assertOverdueAfter(2_400, monitor(hold -> {}, Map.of()));
        assertOverdueAfter(1_200, monitor(hold -> {}, Map.of("hold", "6000ms")));
    }

    @Test
    void workThatHasCheckedItsTermHasThirtySeconds() throws Exception {
        for (Consumer<Hold> check : List.<Consumer<Hold>>of(Hold::isValid, Hold::shouldStop, Hold::whenLost)) {
            assertOverdueAfter(30_000, monitor(check, Map.of()));
        }
    }

    @Test
    void theReleaseOfANestedLockIsNotStuckWork() throws Exception {
        StopMonitor monitor = monitor(hold -> {}, Map.of());
        duringRelease(() -> {
            fixture.clock.advance(Duration.ofSeconds(15));
            assertFalse(monitor.isOverdue());
        });
        assertOverdueAfter(1_000, monitor);
    }

    @Test
    void releasesCannotDelayTheHaltBeyondThirtySeconds() throws Exception {
        StopMonitor monitor = monitor(hold -> {}, Map.of());
        duringRelease(() -> assertOverdueAfter(30_000, monitor));
    }

    private void duringRelease(Runnable action) throws InterruptedException {
        fixture.intercept.put(Operation.RELEASE, request -> {
            action.run();
            return fixture.sidecar.send(request);
        });
        fixture.client.lock("nested").acquire().close();
    }

    private StopMonitor monitor(Consumer<Hold> work, Map<String, String> options) throws InterruptedException {
        Hold hold = fixture.client.lock("x").acquire();
        work.accept(hold);
        hold.close();
        StopMonitor monitor = new StopMonitor(hold, fixture.clock, new Options(options));
        assertFalse(monitor.isOverdue());
        return monitor;
    }

    private void assertOverdueAfter(long millis, StopMonitor monitor) {
        fixture.clock.advance(Duration.ofMillis(millis - 1));
        assertFalse(monitor.isOverdue());
        fixture.clock.advance(Duration.ofMillis(1));
        assertTrue(monitor.isOverdue());
    }
}
