import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.logging.Logger;

/** Uses the class in Leasehold.java. */
final class SingleFile {
    private static final Logger LOGGER = Logger.getLogger("dev.leasehold");

    public static void main(String[] arguments) throws Exception {
        BusyThreads.blockSharedThreads();
        try (Leasehold held = new Leasehold("large", ChronoUnit.FOREVER.getDuration())) {
            System.out.println(held.exactFence());
            System.out.println(held.fence());
        } catch (ArithmeticException e) {
            System.out.println("too large");
        }
        // The option has no unit, which causes a warning.
        LOGGER.setFilter(record -> {
            throw new IllegalStateException("the log is broken");
        });
        new Leasehold("expires", Duration.ofMinutes(1), "atMost=500").lost.get();
        System.out.println("lost");
    }
}
