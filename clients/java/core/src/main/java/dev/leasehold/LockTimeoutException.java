package dev.leasehold;

/** Others held the lock until the timeout. */
public final class LockTimeoutException extends LeaseholdException {
    private static final long serialVersionUID = 1L;

    LockTimeoutException(String message) {
        super("TIMEOUT", 423, message, null);
    }
}
