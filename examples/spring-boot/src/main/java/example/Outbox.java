package example;

import dev.leasehold.Candidacy;
import dev.leasehold.Hold;
import dev.leasehold.LeaseholdClient;
import java.time.Duration;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.stereotype.Component;

/** Relays the rows of an outbox, in one of all replicas. */
@Component
class Outbox implements SmartLifecycle {
    private static final Logger LOG = LoggerFactory.getLogger(Outbox.class);

    private final LeaseholdClient leasehold;
    private volatile Candidacy candidacy;

    Outbox(LeaseholdClient leasehold) {
        this.leasehold = leasehold;
    }

    @Override
    public void start() {
        candidacy = leasehold.election("outbox").start(this::lead);
    }

    @Override
    public void stop() {
        candidacy.close();
        candidacy = null;
    }

    @Override
    public boolean isRunning() {
        return candidacy != null;
    }

    private void lead(Hold term) throws InterruptedException {
        LOG.info("leading with token {}", term.fence());
        try (var scheduler = Executors.newSingleThreadScheduledExecutor()) {
            scheduler.scheduleWithFixedDelay(() -> relayBatch(term), 0, 200, TimeUnit.MILLISECONDS);
            term.awaitStop();
        } // Waits for the current batch.
        LOG.info("stopped leading");
        term.close(); // No request is left, so the next leader need not wait for the crash delay.
    }

    private void relayBatch(Hold term) {
        try {
            leasehold.lock("outbox-rows").run(Duration.ofSeconds(1), rows -> {
                // The term can end during the wait for the lock.
                if (term.shouldStop()) return;
                // Your work goes here. Send the token with each write.
                LOG.info("relayed a batch with token {}", rows.fence());
            });
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException | Error e) {
            // Either would cancel all later batches.
            LOG.warn("the batch has failed", e);
        }
    }
}
