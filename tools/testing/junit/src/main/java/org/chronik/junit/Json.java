package org.chronik.junit;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** JSON as maps, lists, strings, numbers, booleans and null. It reads only chronikd's output, so it does not validate. */
final class Json {
    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    static Map<String, Object> parse(String text) {
        return object(new Json(text).value());
    }

    @SuppressWarnings("unchecked") // value() creates no other maps
    static Map<String, Object> object(Object value) {
        return (Map<String, Object>) value;
    }

    static List<Map<String, Object>> objects(Object array) {
        return ((List<?>) array).stream().map(Json::object).collect(Collectors.toList());
    }

    /** An object from alternating names and values. Null values are left out. */
    static Map<String, Object> members(Object... pairs) {
        Map<String, Object> members = new LinkedHashMap<>();
        for (int i = 0; i < pairs.length; i += 2) {
            if (pairs[i + 1] != null) members.put((String) pairs[i], pairs[i + 1]);
        }
        return members;
    }

    static String write(Object value) {
        if (value == null || value instanceof Number || value instanceof Boolean) return String.valueOf(value);
        if (value instanceof CharSequence) return quote(value.toString());
        if (value instanceof Collection) return ((Collection<?>) value).stream().map(Json::write).collect(Collectors.joining(",", "[", "]"));
        if (!(value instanceof Map)) throw new IllegalArgumentException("cannot write a " + value.getClass().getName() + " as JSON; give a Map or JSON text");

        return ((Map<?, ?>) value).entrySet().stream()
            .map(member -> quote(member.getKey().toString()) + ":" + write(member.getValue()))
            .collect(Collectors.joining(",", "{", "}"));
    }

    private static String quote(String text) {
        StringBuilder quoted = new StringBuilder("\"");
        for (char c : text.toCharArray()) {
            if (c == '"' || c == '\\') quoted.append('\\');
            quoted.append(c < ' ' ? String.format("\\u%04x", (int) c) : String.valueOf(c));
        }
        return quoted.append('"').toString();
    }

    private Object value() {
        if (take('"')) return string();

        if (take('[')) {
            List<Object> items = new ArrayList<>();
            while (!take(']')) items.add(value());
            return items;
        }

        if (take('{')) {
            Map<String, Object> members = new LinkedHashMap<>();
            while (!take('}')) members.put((String) value(), value());
            return members;
        }

        int start = at;
        while (",]} \t\r\n".indexOf(text.charAt(at)) < 0) at++;
        return scalar(text.substring(start, at));
    }

    private static Object scalar(String word) {
        if (word.equals("null")) return null;
        if (word.equals("true") || word.equals("false")) return Boolean.valueOf(word);
        return word.matches("-?\\d+") ? Long.valueOf(word) : new BigDecimal(word);
    }

    /** Skips blanks and separators, and then the wanted character if it follows. */
    private boolean take(char wanted) {
        while (",: \t\r\n".indexOf(text.charAt(at)) >= 0) at++;
        if (text.charAt(at) != wanted) return false;

        at++;
        return true;
    }

    private String string() {
        StringBuilder result = new StringBuilder();
        for (char c = text.charAt(at++); c != '"'; c = text.charAt(at++)) result.append(c == '\\' ? escaped() : c);
        return result.toString();
    }

    private char escaped() {
        char letter = text.charAt(at++);
        if (letter != 'u') return "\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(letter));

        at += 4;
        return (char) Integer.parseInt(text, at - 4, at, 16);
    }
}
