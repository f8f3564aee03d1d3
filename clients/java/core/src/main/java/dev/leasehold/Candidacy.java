package dev.leasehold;

/** Takes part in an {@link Election} until it is closed. Its thread keeps the JVM running. */
public final class Candidacy implements AutoCloseable {
    private static final long CAMPAIGN_DELAY_MILLIS = 1_000;
    /** After an error such as a missing permission, which a quick retry would only repeat. */
    private static final long REJECTION_DELAY_MILLIS = 10_000;

    private final Thread thread;
    private volatile boolean closed;
    private volatile Hold term;

    private Candidacy(Election election, Action<Hold, ?> leader) {
        thread = new Thread(() -> campaign(election, leader), "leasehold " + election);
        thread.setDaemon(false);
    }

    static Candidacy start(Election election, Action<Hold, ?> leader) {
        Candidacy candidacy = new Candidacy(election, leader);
        candidacy.thread.start();
        return candidacy;
    }

    /** Returns whether this candidate leads now. */
    public boolean isLeader() {
        Hold current = term;
        if (current == null) return false;
        // A call from a health check does not show that the work would stop.
        return Thread.currentThread() == thread ? current.isValid() : current.isHeld();
    }

    /**
     * Sets {@link Hold#shouldStop}, interrupts the callback, waits until it has returned, and resigns.
     * If the calling thread is interrupted, the rest happens in the background.
     */
    @Override
    public void close() {
        closed = true;
        Hold current = term;
        if (current != null) current.requestStop("the call of Candidacy.close()");
        thread.interrupt();
        try {
            if (Thread.currentThread() != thread) thread.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void campaign(Election election, Action<Hold, ?> leader) {
        long delayMillis = 0;
        while (!closed) {
            term = null;
            try {
                Thread.sleep(delayMillis);
                election.lead(hold -> {
                    term = hold;
                    if (!closed) leader.run(hold);
                    if (!closed && !hold.isStopping() && !hold.wasCheckedByAcquiringThread()) onEarlyReturn(election, hold);
                });
            } catch (InterruptedException e) {
                // Only `closed` ends the campaign.
            } catch (Throwable e) {
                // An Error must not end this thread either: the process would live on, but never lead again.
                if (!closed) Log.warn("Campaigning again in " + election + " after a failure", e);
            }
            delayMillis = term == null ? REJECTION_DELAY_MILLIS : CAMPAIGN_DELAY_MILLIS;
        }
    }

    /** The callback has returned while it leads, and may have left its work running. */
    private void onEarlyReturn(Election election, Hold hold) {
        String problem = "the callback has returned while it leads, and has never called shouldStop()."
                + " Start the work, wait until shouldStop() is true, and stop the work. For work that ends, use lead().";
        if (hold.wasObserved()) {
            // Other threads or listeners watch the term. A normal release would not complete whenLost().
            hold.lose(new LockLostException("LOST", problem, null));
            return;
        }
        closed = true;
        hold.close(Outcome.ABANDONED, null);
        Log.error("No longer campaigning in " + election + ", whose term this process keeps: " + problem, null);
    }
}
