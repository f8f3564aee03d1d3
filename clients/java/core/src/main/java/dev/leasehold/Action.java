package dev.leasehold;

/**
 * Work that runs under a hold.
 *
 * @param <H> the type of the hold
 * @param <E> the checked exception of the work, if it has one
 */
@FunctionalInterface
public interface Action<H extends Hold, E extends Exception> {
    /** Does the work. The thread is interrupted if the hold is lost. */
    void run(H hold) throws E, InterruptedException;
}
