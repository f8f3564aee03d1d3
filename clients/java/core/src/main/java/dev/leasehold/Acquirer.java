package dev.leasehold;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Creates the holds of one client, and knows which thread has acquired which. */
final class Acquirer {
    private record Owner(Thread thread, Resource resource) {}

    private record Owned(Hold hold, boolean shared) {}

    final Sidecar sidecar;
    private final Map<Owner, List<Owned>> holds = new ConcurrentHashMap<>();

    Acquirer(Sidecar sidecar) {
        this.sidecar = sidecar;
    }

    Hold acquire(Resource resource, Map<String, String> options, Duration wait) throws InterruptedException {
        if (Thread.interrupted()) throw new InterruptedException();
        Owner owner = new Owner(Thread.currentThread(), resource);
        List<Owned> earlier =
                holds.getOrDefault(owner, List.of()).stream().filter(owned -> owned.hold.isHeld()).toList();
        if (earlier.isEmpty()) return create(owner, options, wait);
        if (!isShared(options) || !earlier.stream().allMatch(Owned::shared)) throw alreadyHeld(resource);
        try {
            // A further permit or read lock must not wait: it could wait for this thread's own hold.
            return create(owner, options, Duration.ZERO);
        } catch (LockTimeoutException e) {
            throw alreadyHeld(resource);
        }
    }

    private Hold create(Owner owner, Map<String, String> options, Duration wait) throws InterruptedException {
        Resource resource = owner.resource;
        String id = UUID.randomUUID().toString();
        Grant grant = sidecar.acquire(resource, id, options, wait);
        Hold hold = resource.kind() == Resource.Kind.JOB
                ? new JobRun(sidecar, resource, id, grant)
                : new Hold(sidecar, resource, id, grant);
        List<Owned> added = List.of(new Owned(hold, isShared(options)));
        holds.merge(owner, added, (a, b) -> Stream.concat(a.stream(), b.stream()).toList());
        hold.start(() -> disown(owner, hold));
        return hold;
    }

    private void disown(Owner owner, Hold hold) {
        holds.computeIfPresent(owner, (key, all) -> {
            List<Owned> others = all.stream().filter(owned -> owned.hold != hold).toList();
            return others.isEmpty() ? null : others;
        });
    }

    private static boolean isShared(Map<String, String> options) {
        return options.containsKey("permits") || "read".equals(options.get("mode"));
    }

    private static AlreadyHeldException alreadyHeld(Resource resource) {
        return new AlreadyHeldException("this thread already holds " + resource + ", which is not reentrant: pass its"
                + " Hold to the code that needs it, or call detach() on it if another thread will close it");
    }
}
