package dev.leasehold;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Who holds a lock or leads an election, and who waits. It may already be outdated: display it, but
 * decide with {@link DistributedLock#tryAcquire}.
 *
 * @param held whether anybody holds it
 * @param holders the holders, or the leader
 * @param waiting the number of waiters
 */
public record Status(boolean held, List<Holder> holders, int waiting) {
    /**
     * One holder.
     *
     * @param process the identity of its sidecar or process
     * @param pod the name of its Pod
     * @param since when it got the lock
     * @param fence its fencing token, which is not recorded for every kind of holder
     * @param metadata its metadata, as strings, booleans and BigDecimals
     */
    public record Holder(
            Optional<String> process,
            Optional<String> pod,
            Optional<Instant> since,
            Optional<BigInteger> fence,
            Map<String, Object> metadata) {}

    static Status parse(Map<String, Object> body) {
        List<Holder> holders =
                ((List<?>) body.get("holders")).stream().map(entry -> holder((Map<?, ?>) entry)).toList();
        return new Status((Boolean) body.get("held"), holders, ((BigDecimal) body.get("waiting")).intValue());
    }

    private static Holder holder(Map<?, ?> entry) {
        Map<String, Object> metadata = new LinkedHashMap<>();
        if (entry.get("metadata") instanceof Map<?, ?> fields) {
            fields.forEach((key, value) -> metadata.put((String) key, value));
        }
        return new Holder(
                text(entry, "process"),
                text(entry, "pod"),
                text(entry, "since").map(Instant::parse),
                text(entry, "fence").map(BigInteger::new),
                Collections.unmodifiableMap(metadata));
    }

    private static Optional<String> text(Map<?, ?> entry, String key) {
        return Optional.ofNullable((String) entry.get(key));
    }
}
