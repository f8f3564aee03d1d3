package dev.leasehold;

/** The sidecar did not respond, or it cannot reach the cluster. A retry may succeed. */
public final class UnavailableException extends LeaseholdException {
    private static final long serialVersionUID = 1L;

    UnavailableException(String code, String message, Throwable cause) {
        super(code, 503, message, cause);
    }
}
