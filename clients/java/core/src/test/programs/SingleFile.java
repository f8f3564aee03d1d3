import java.time.Duration;
import java.time.temporal.ChronoUnit;

/** Uses the class in Leasehold.java. */
final class SingleFile {
    public static void main(String[] arguments) throws Exception {
        BusyThreads.blockSharedThreads();
        try (Leasehold held = new Leasehold("large", ChronoUnit.FOREVER.getDuration())) {
            System.out.println(held.exactFence());
            System.out.println(held.fence());
        } catch (ArithmeticException e) {
            System.out.println("too large");
        }
        new Leasehold("expires", Duration.ofMinutes(1)).lost.get();
        System.out.println("lost");
    }
}
