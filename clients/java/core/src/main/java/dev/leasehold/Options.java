package dev.leasehold;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** The immutable parameters of an acquisition, by their names in docs/openapi.json. */
record Options(Map<String, String> values) {
    Options with(String name, String value) {
        return with(Map.of(name, value));
    }

    Options with(Map<String, String> added) {
        Map<String, String> copy = new HashMap<>(values);
        copy.putAll(added);
        return new Options(Map.copyOf(copy));
    }

    Options withRenewalTimeout(Duration timeout) {
        Durations.requireAtLeast("the renewal timeout", timeout, Duration.ofSeconds(1));
        return with("hold", Durations.format(timeout));
    }

    boolean has(String name) {
        return values.containsKey(name);
    }
}
