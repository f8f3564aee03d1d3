package dev.leasehold;

import java.time.Duration;

/** Takes part in an {@link Election} until it is closed. Its thread keeps the JVM running. */
public final class Candidacy implements AutoCloseable {
    private static final Duration CAMPAIGN_DELAY = Duration.ofSeconds(1);
    /** After an error such as a missing permission, which a quick retry would only repeat. */
    private static final Duration REJECTION_DELAY = Duration.ofSeconds(10);

    private final Thread thread;
    private volatile boolean closed;
    private volatile Scope term;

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
        Scope current = term;
        if (current == null) return false;
        // A call from a health check does not show that the work would stop.
        return Thread.currentThread() == thread ? current.hold().isValid() : current.hold().isHeld();
    }

    /**
     * Sets {@link Hold#shouldStop}, interrupts the callback, waits until it has returned, and resigns.
     * If the calling thread is interrupted, the rest happens in the background.
     */
    @Override
    public void close() {
        closed = true;
        Scope current = term;
        if (current == null) thread.interrupt();
        else current.stop("the call of Candidacy.close()");
        try {
            if (Thread.currentThread() != thread) thread.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void campaign(Election election, Action<Hold, ?> leader) {
        Duration delay = Duration.ZERO;
        while (!closed) {
            try {
                Thread.sleep(delay);
                election.lead(hold -> lead(election, leader, hold));
            } catch (InterruptedException e) {
                // Only `closed` ends the campaign.
            } catch (Throwable e) {
                // An Error must not end this thread either: the process would live on, but never lead again.
                boolean alreadyLogged = e instanceof LockLostException && term != null && term.hold().isLost();
                if (!closed && !alreadyLogged) Log.warn("Campaigning again in " + election + " after a failure", e);
            }
            delay = term == null ? REJECTION_DELAY : CAMPAIGN_DELAY;
            term = null; // Before the next read of `closed`, so that close() interrupts the next campaign.
        }
    }

    private <E extends Exception> void lead(Election election, Action<Hold, E> leader, Hold hold)
            throws E, InterruptedException {
        term = Scope.of(hold).orElseThrow();
        if (closed) {
            hold.close(); // No work has started, so the next leader need not wait.
            return;
        }
        leader.run(hold);
        if (!closed && !hold.isStopping() && !hold.wasCheckedByAcquiringThread()) onEarlyReturn(election, hold);
    }

    /** The callback has returned while it leads, and may have left its work running. */
    private void onEarlyReturn(Election election, Hold hold) {
        String problem = "the callback has returned while it leads, and has never called shouldStop()."
                + " Start the work, call awaitStop(), and stop the work. For work that ends, use a lock.";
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
