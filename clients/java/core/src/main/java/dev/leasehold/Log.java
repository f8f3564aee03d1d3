package dev.leasehold;

import java.lang.System.Logger.Level;

/** The library's log. A handler that throws must not fail a call or skip a release. */
final class Log {
    private static final System.Logger LOGGER = System.getLogger("dev.leasehold");

    private Log() {}

    /** Initializes this class. java.util.logging drops a logger with its handlers unless somebody refers to it. */
    static void retainLogger() {}

    static void warn(String message) {
        warn(message, null);
    }

    static void warn(String message, Throwable cause) {
        log(Level.WARNING, message, cause);
    }

    static void error(String message, Throwable cause) {
        log(Level.ERROR, message, cause);
    }

    static void debug(String message, Throwable cause) {
        log(Level.DEBUG, message, cause);
    }

    private static void log(Level level, String message, Throwable cause) {
        try {
            LOGGER.log(level, message, cause);
        } catch (Throwable e) {
            // There is nowhere left to report this.
        }
    }
}
