package dev.leasehold;

/**
 * Work that runs under a hold and has a result.
 *
 * @param <T> the type of the result
 * @param <E> the checked exception of the work, if it has one
 */
@FunctionalInterface
public interface Task<T, E extends Exception> {
    /** Does the work. The thread is interrupted if the hold is lost. */
    T call(Hold hold) throws E, InterruptedException;
}
