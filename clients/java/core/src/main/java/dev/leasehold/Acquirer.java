package dev.leasehold;

import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/** Creates the holds of one client, and knows which thread has acquired which. */
final class Acquirer {
    private record Owner(Thread thread, Resource resource) {}

    final Sidecar sidecar;
    private final Map<Owner, Hold> holds = new ConcurrentHashMap<>();

    Acquirer(Sidecar sidecar) {
        this.sidecar = sidecar;
    }

    Hold acquire(Resource resource, Map<String, String> options, Duration wait) throws InterruptedException {
        if (Thread.interrupted()) throw new InterruptedException();
        Owner owner = new Owner(Thread.currentThread(), resource);
        Hold earlier = holds.get(owner);
        if (earlier != null && earlier.isValid()) {
            throw new AlreadyHeldException("this thread already holds " + resource
                    + ", which is not reentrant: pass its Hold to the code that needs it");
        }
        String id = UUID.randomUUID().toString();
        Grant grant = sidecar.acquire(resource, id, options, wait);
        Hold hold = resource.kind() == Resource.Kind.JOB
                ? new JobRun(sidecar, resource, id, grant)
                : new Hold(sidecar, resource, id, grant);
        holds.put(owner, hold);
        hold.start(() -> holds.remove(owner, hold));
        return hold;
    }
}
