package dev.leasehold;

import java.util.Locale;

/** A lock, an election or a job. {@code server} is null unless a lock server keeps the lock. */
record Resource(Kind kind, String server, String name) {
    private static final int MAX_NAME_LENGTH = 1024;

    enum Kind { LOCK, ELECTION, JOB }

    Resource {
        if (name.isEmpty() || name.length() > MAX_NAME_LENGTH) {
            throw new IllegalArgumentException(
                    "a name must have 1 to " + MAX_NAME_LENGTH + " characters, but has " + name.length());
        }
    }

    @Override
    public String toString() {
        String text = kind.name().toLowerCase(Locale.ROOT) + " " + name;
        return server == null ? text : text + " on server " + server;
    }
}
