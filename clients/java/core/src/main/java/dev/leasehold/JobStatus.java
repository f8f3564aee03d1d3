package dev.leasehold;

import java.math.BigDecimal;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/**
 * Whether a job is running, and which of its ticks have not succeeded. The fake lists no ticks.
 *
 * @param running whether a run is in progress
 * @param unfinishedTicks up to 32 ticks of the last 35 days, the latest first
 * @param forgottenTicks at least this many ticks have left that list without a success
 */
public record JobStatus(boolean running, List<UnfinishedTick> unfinishedTicks, long forgottenTicks) {
    /**
     * A tick that was missed, or whose latest run is incomplete.
     *
     * @param tick its scheduled time
     * @param outcome {@code missed}, {@code failed}, {@code timed-out}, {@code stopped} or {@code lost}
     */
    public record UnfinishedTick(Instant tick, String outcome) {}

    static JobStatus parse(Map<String, Object> body) {
        List<UnfinishedTick> ticks = ((List<?>) body.getOrDefault("unfinishedTicks", List.of()))
                .stream().map(entry -> unfinishedTick((Map<?, ?>) entry)).toList();
        BigDecimal forgotten = (BigDecimal) body.getOrDefault("forgottenTicks", BigDecimal.ZERO);
        return new JobStatus((Boolean) body.get("held"), ticks, forgotten.longValue());
    }

    private static UnfinishedTick unfinishedTick(Map<?, ?> entry) {
        return new UnfinishedTick(Instant.parse((String) entry.get("tick")), (String) entry.get("outcome"));
    }
}
