package dev.leasehold;

import java.util.HashSet;
import java.util.Set;

/**
 * Interrupts one piece of work, but never what its thread does afterwards. It is for integrations
 * such as the ShedLock provider; applications use {@link DistributedLock#run}.
 *
 * <p>Nested work shares the thread's one interrupt flag. When the inner work ends, the flag is set
 * again if the outer work was interrupted too.
 */
public final class Interrupter {
    private static final ThreadLocal<Set<Interrupter>> PENDING = ThreadLocal.withInitial(HashSet::new);

    private final Thread thread = Thread.currentThread();
    /** The interrupted work of this thread that has not ended. It also guards {@code ended}. */
    private final Set<Interrupter> pending = PENDING.get();
    private boolean ended;

    /** Marks the start of work on the calling thread. */
    public Interrupter() {}

    /** Interrupts the work unless it has ended. Any thread may call this, also repeatedly. */
    public void interrupt() {
        synchronized (pending) {
            if (ended) return;
            pending.add(this);
            thread.interrupt();
        }
    }

    /** Marks the end of the work, clears its interrupt, and returns whether there was one. */
    public boolean end() {
        synchronized (pending) {
            ended = true;
            return clear();
        }
    }

    /** Like {@link #end}, but the work can be interrupted again. */
    boolean clear() {
        synchronized (pending) {
            if (!pending.remove(this)) return false;
            if (Thread.currentThread() == thread) Thread.interrupted();
            if (!pending.isEmpty()) thread.interrupt();
            return true;
        }
    }
}
