import java.time.Duration;
import java.util.Scanner;

/** Takes locks as a test says on stdin: `NAME WAIT HOLD`, then `valid`, `lost`, `fail` or `end`. */
class Program {
    private static final Scanner INPUT = new Scanner(System.in);

    public static void main(String[] arguments) throws InterruptedException {
        while (INPUT.hasNext()) {
            String name = INPUT.next();
            Duration wait = Duration.parse("PT" + INPUT.next());
            String metadata = "metadata={\"ticket\": \"a&b + c\"}";
            try (Leasehold held = new Leasehold(name, wait, "hold=" + INPUT.next(), metadata)) {
                System.out.println("held " + held.fence());
                work(held);
            } catch (Leasehold.LeaseholdException e) {
                System.out.println("error " + e.status);
                continue;
            } catch (IllegalStateException e) {
                System.out.println("error " + e.getMessage());
                continue;
            }
            System.out.println("released");
        }
    }

    private static void work(Leasehold held) {
        while (true) {
            switch (INPUT.next()) {
                case "valid" -> System.out.println(held.valid() ? "valid" : "invalid");
                case "lost" -> {
                    held.lost.join();
                    System.out.println("lost");
                }
                case "fail" -> throw new IllegalStateException("the work failed");
                default -> {
                    return;
                }
            }
        }
    }
}
