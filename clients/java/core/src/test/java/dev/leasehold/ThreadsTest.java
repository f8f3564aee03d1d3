package dev.leasehold;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ThreadsTest {
    @Test
    void aTaskRunsAsSoonAsAThreadCanStart() throws Exception {
        AtomicInteger attempts = new AtomicInteger();
        Executor exhausted = task -> {
            if (attempts.incrementAndGet() < 3) throw new OutOfMemoryError("unable to create native thread");
            task.run();
        };
        CountDownLatch ran = new CountDownLatch(1);
        Threads.executeWithRetries(exhausted, ran::countDown);
        ran.await();
    }
}
