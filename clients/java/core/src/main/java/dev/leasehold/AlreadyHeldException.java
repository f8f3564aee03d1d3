package dev.leasehold;

/** The calling thread already holds the lock, so it would wait for itself. */
public final class AlreadyHeldException extends LeaseholdException {
    private static final long serialVersionUID = 1L;

    AlreadyHeldException(String message) {
        super("REENTRANT", 409, message, null);
    }
}
