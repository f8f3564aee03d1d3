import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.time.Duration;

/** holder.ts for the Java client. */
public final class Holder {
    public static void main(String[] arguments) throws InterruptedException {
        LeaseholdClient client = LeaseholdClient.create();
        while (true) {
            System.out.println("{\"event\":\"waiting\"}");
            try {
                client.lock(System.getenv("LOCK")).run(Duration.ofHours(1), Holder::work);
            } catch (RuntimeException e) {
                e.printStackTrace();
            }
            Thread.sleep(1_000);
        }
    }

    private static void work(Hold hold) throws InterruptedException {
        for (long at = System.currentTimeMillis(); hold.isValid(); at = System.currentTimeMillis()) {
            System.out.println("{\"event\":\"holds\",\"at\":" + at + ",\"fence\":\"" + hold.fence() + "\"}");
            Thread.sleep(100);
        }
    }
}
