package dev.leasehold;

/** A lock, a leadership or the run of a job was lost before its release. Stop the work. */
public final class LockLostException extends LeaseholdException {
    private static final long serialVersionUID = 1L;

    LockLostException(String code, String message, Throwable cause) {
        super(code, 410, message, cause);
    }
}
