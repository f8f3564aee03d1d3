package dev.leasehold;

import dev.leasehold.Transport.Operation;
import dev.leasehold.Transport.Request;
import dev.leasehold.Transport.Response;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;

/** A fake sidecar on a manual clock, with a client whose requests a test can see and intercept, and a rival. */
final class Fixture {
    static final Duration LONG = Duration.ofMinutes(10);

    final ManualClock clock = new ManualClock();
    final FakeSidecar sidecar = new FakeSidecar(clock);
    final Map<Operation, Transport> intercept = new ConcurrentHashMap<>();
    final LeaseholdClient rival = new LeaseholdClient(sidecar, clock);
    final LeaseholdClient client = new LeaseholdClient(this::send, clock);
    private final List<Request> requests = new CopyOnWriteArrayList<>();

    List<Request> requests(Operation operation) {
        return requests.stream().filter(request -> request.operation() == operation).toList();
    }

    static Response grant(String heldFor) {
        return new Response(200, Map.of("fence", "7", "waited", BigDecimal.ZERO, "heldFor", new BigDecimal(heldFor)));
    }

    static <T> FutureTask<T> inThread(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static void awaitInterrupt() throws InterruptedException {
        new CountDownLatch(1).await();
    }

    static void awaitWaiters(DistributedLock lock, int count) throws InterruptedException {
        while (lock.status().waiting() != count) Thread.yield();
    }

    private Response send(Request request) throws IOException, InterruptedException {
        requests.add(request);
        return intercept.getOrDefault(request.operation(), sidecar).send(request);
    }
}
