package app;

import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import dev.leasehold.LockLostException;
import java.time.Duration;

/** Takes, renews and loses a lock on the module path. */
final class Main {
    public static void main(String[] arguments) throws InterruptedException {
        try {
            LeaseholdClient.create().lock("modular").run(Duration.ofDays(1), Hold::awaitStop);
        } catch (LockLostException e) {
            System.out.println(Hold.class.getModule().getName() + ": " + e.code());
        }
    }
}
