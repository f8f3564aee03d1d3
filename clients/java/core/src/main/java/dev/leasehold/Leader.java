package dev.leasehold;

import java.time.Instant;
import java.util.Map;
import java.util.Optional;

/**
 * The leader of an election.
 *
 * @param name the name of its Pod or host. For a candidate of another library, this is its identity.
 * @param identity what the Lease stores. Unlike the name, it changes when the leader's sidecar restarts.
 * @param since when its term began
 * @param value what a leader in Node has published, such as its address
 */
public record Leader(String name, String identity, Optional<Instant> since, Optional<String> value) {
    static Optional<Leader> parse(Map<String, Object> body) {
        // The Lease still names a leader that has stopped renewing it. Its state is then "overdue".
        if (!"led".equals(body.get("state"))) return Optional.empty();
        return Status.parse(body).holders().stream().findFirst().map(Leader::of);
    }

    private static Leader of(Status.Holder holder) {
        String identity = holder.process().orElse("");
        Optional<String> value = Optional.ofNullable(holder.metadata().get("value")).map(Object::toString);
        return new Leader(identity.replaceFirst("(?<=.)_[0-9a-f]{8}$", ""), identity, holder.since(), value);
    }
}
