package dev.leasehold;

import java.util.HashMap;
import java.util.Map;

/** The immutable parameters of an acquisition, by their names in docs/openapi.json. */
record Options(Map<String, String> values) {
    Options with(String name, String value) {
        Map<String, String> copy = new HashMap<>(values);
        copy.put(name, value);
        return new Options(Map.copyOf(copy));
    }

    boolean has(String name) {
        return values.containsKey(name);
    }
}
