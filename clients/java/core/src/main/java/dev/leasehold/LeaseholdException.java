package dev.leasehold;

/** A failed operation. Subclasses cover the failures that programs usually handle. */
public class LeaseholdException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final String code;
    private final int status;

    LeaseholdException(String code, int status, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
        this.status = status;
    }

    /** Returns a stable code from docs/reference/errors.md, such as {@code PERMITS_DISAGREE}. */
    public String code() {
        return code;
    }

    /** Returns the HTTP status that the sidecar uses for this failure, such as 409. */
    public int status() {
        return status;
    }
}
