import dev.leasehold.DistributedLock;
import dev.leasehold.FakeLeasehold;
import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/** Uses locks from virtual threads. With one carrier, it hangs if a waiter pins its thread. */
final class VirtualThreads {
    public static void main(String[] arguments) throws Exception {
        ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();

        DistributedLock lock = new FakeLeasehold().client().lock("x");
        AtomicInteger counter = new AtomicInteger();
        Callable<Void> increment = () -> lock.call(Duration.ofMinutes(10), hold -> {
            int value = counter.get();
            Thread.yield();
            counter.set(value + 1);
            return null;
        });
        executor.invokeAll(Collections.nCopies(100, increment));
        System.out.println(counter + " increments");

        Callable<String> occupyTheCarrier = () -> {
            Hold hold = LeaseholdClient.create().lock("x").acquire();
            while (hold.isValid()) Thread.onSpinWait();
            return hold.whenLost().get().code();
        };
        System.out.println(executor.submit(occupyTheCarrier).get());
    }
}
