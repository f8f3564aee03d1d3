package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.math.BigDecimal;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class JsonTest {
    @Test
    void parsesNestedValuesAndExactNumbers() {
        assertEquals(
                Map.of("a", Arrays.asList(null, true, new BigDecimal("-1.5e3"), Map.of(), List.of()), "b", "ü\n/"),
                Json.parseObject(" {\"a\": [null, true, -1.5e3, {}, []], \"b\": \"\\u00fc\\n\\/\"}\n"));
    }

    @Test
    void parsesWhatItWrites() {
        Map<String, Object> object = Map.of("\"\\", "\0\t ü😀", "n", new BigDecimal("115579056352643710976001"));
        assertEquals(object, Json.parseObject(Json.write(object)));
    }

    @Test
    void rejectsMalformedText() {
        for (String text : List.of("", "<html>", "[]", "{", "{\"a\":}", "{\"\\x\":1}", "{\"\\u1\":1}", "{} x")) {
            assertThrows(IllegalArgumentException.class, () -> Json.parseObject(text), text);
        }
    }
}
