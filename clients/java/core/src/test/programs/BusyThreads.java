import dev.leasehold.LeaseholdClient;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** Waits for the loss of a lock while the JDK's timer thread and common pool are blocked. */
final class BusyThreads {
    public static void main(String[] arguments) throws Exception {
        blockSharedThreads();
        System.out.println(LeaseholdClient.create().lock("x").acquire().whenLost().get().code());
    }

    static void blockSharedThreads() throws InterruptedException {
        int poolSize = ForkJoinPool.getCommonPoolParallelism();
        CountDownLatch blocked = new CountDownLatch(poolSize + 1);
        Runnable block = () -> {
            blocked.countDown();
            new Semaphore(0).acquireUninterruptibly();
        };
        CompletableFuture.delayedExecutor(1, TimeUnit.MILLISECONDS, Runnable::run).execute(block);
        for (int i = 0; i < poolSize; i++) ForkJoinPool.commonPool().execute(block);
        blocked.await();
    }
}
