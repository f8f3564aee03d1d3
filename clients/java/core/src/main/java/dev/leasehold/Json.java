package dev.leasehold;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Reads and writes JSON as maps, lists, strings, BigDecimals, booleans and null. */
final class Json {
    private static final Pattern LITERAL =
            Pattern.compile("true|false|null|-?\\d+(\\.\\d+)?([eE][+-]?\\d+)?");

    private final String text;
    private int position;

    private Json(String text) {
        this.text = text;
    }

    /** Throws an IllegalArgumentException unless the text is a JSON object. */
    static Map<String, Object> parseObject(String text) {
        Json parser = new Json(text);
        Map<String, Object> object = parser.object();
        parser.skipWhitespace();
        if (parser.position < text.length()) throw parser.malformed();
        return object;
    }

    static String write(Object value) {
        if (value instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(entry -> write(entry.getKey()) + ":" + write(entry.getValue()))
                    .collect(Collectors.joining(",", "{", "}"));
        }
        if (!(value instanceof String string)) return String.valueOf(value);
        StringBuilder quoted = new StringBuilder("\"");
        for (char c : string.toCharArray()) {
            if (c == '"' || c == '\\') quoted.append('\\').append(c);
            else if (c < ' ') quoted.append(String.format("\\u%04x", (int) c));
            else quoted.append(c);
        }
        return quoted.append('"').toString();
    }

    private Object value() {
        skipWhitespace();
        if (text.startsWith("{", position)) return object();
        if (text.startsWith("[", position)) return array();
        if (text.startsWith("\"", position)) return string();
        Matcher literal = LITERAL.matcher(text).region(position, text.length());
        if (!literal.lookingAt()) throw malformed();
        position = literal.end();
        return switch (literal.group()) {
            case "true" -> true;
            case "false" -> false;
            case "null" -> null;
            default -> new BigDecimal(literal.group());
        };
    }

    private Map<String, Object> object() {
        Map<String, Object> object = new LinkedHashMap<>();
        expect('{');
        if (accept('}')) return object;
        do {
            String key = string();
            expect(':');
            object.put(key, value());
        } while (accept(','));
        expect('}');
        return object;
    }

    private List<Object> array() {
        List<Object> array = new ArrayList<>();
        expect('[');
        if (accept(']')) return array;
        do {
            array.add(value());
        } while (accept(','));
        expect(']');
        return array;
    }

    private String string() {
        expect('"');
        StringBuilder string = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) string.append(c == '\\' ? escape() : c);
        return string.toString();
    }

    private char escape() {
        char c = next();
        if (c == 'u') return (char) Integer.parseInt("" + next() + next() + next() + next(), 16);
        int index = "\"\\/bfnrt".indexOf(c);
        if (index < 0) throw malformed();
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    private char next() {
        if (position == text.length()) throw malformed();
        return text.charAt(position++);
    }

    private boolean accept(char c) {
        skipWhitespace();
        if (position == text.length() || text.charAt(position) != c) return false;
        position++;
        return true;
    }

    private void expect(char c) {
        if (!accept(c)) throw malformed();
    }

    private void skipWhitespace() {
        while (position < text.length() && text.charAt(position) <= ' ') position++;
    }

    private IllegalArgumentException malformed() {
        return new IllegalArgumentException("malformed JSON at position " + position);
    }
}
