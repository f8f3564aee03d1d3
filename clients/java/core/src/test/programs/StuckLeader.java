import dev.leasehold.Action;
import dev.leasehold.Election;
import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.util.concurrent.CompletableFuture;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;

/** A leader that never stops, in a JVM whose shutdown hook and log handler never return either. */
final class StuckLeader extends StreamHandler {
    public static void main(String[] arguments) throws Exception {
        Election election = LeaseholdClient.create().election("stuck");
        Logger.getLogger("dev.leasehold").addHandler(new StuckLeader());
        Runtime.getRuntime().addShutdownHook(new Thread(StuckLeader::hang));
        Action<Hold, RuntimeException> leader = term -> {
            System.out.println("leads");
            hang();
        };
        if (arguments[0].equals("start")) election.start(leader);
        else election.lead(leader);
    }

    @Override
    public void publish(LogRecord record) {
        hang();
    }

    private static void hang() {
        new CompletableFuture<Void>().join();
    }
}
