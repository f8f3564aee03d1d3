package dev.leasehold;

import java.util.Locale;

/** How the work of a hold has ended. From that, the sidecar decides when the hold passes on. */
enum Outcome {
    DONE,
    FAILED,
    /** A loss, a request to resign or a shutdown may have cut the work short. */
    INTERRUPTED,
    /** A leader's callback has returned, and may have left its work running. */
    ABANDONED;

    String headerValue() {
        return name().toLowerCase(Locale.ROOT);
    }
}
