package org.chronik.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.List;
import java.util.Map;

/** A committed record. A key or value with a schema is decoded to JSON text. A missing one is null. */
public final class StoredRecord {
    private final Map<String, Object> members;

    StoredRecord(Map<String, Object> members) {
        this.members = members;
    }

    public int partition() {
        return ((Long) members.get("partition")).intValue();
    }

    public long offset() {
        return (Long) members.get("offset");
    }

    /** In Unix milliseconds. */
    public long timestamp() {
        return (Long) members.get("timestamp");
    }

    public String key() {
        return text(keyBytes());
    }

    public String value() {
        return text(valueBytes());
    }

    /** For a key that is not UTF-8. */
    public byte[] keyBytes() {
        return bytes(members.get("key"), members.get("key_base64"));
    }

    public byte[] valueBytes() {
        return bytes(members.get("value"), members.get("value_base64"));
    }

    /** The last header of this name, or null. */
    public String header(String name) {
        Object found = null;
        for (Object header : (List<?>) members.get("headers")) {
            List<?> pair = (List<?>) header;
            if (name.equals(pair.get(0))) found = pair.get(1);
        }
        return found instanceof Map ? text(bytes(null, Json.object(found).get("base64"))) : (String) found;
    }

    @Override
    public String toString() {
        return Json.write(members);
    }

    private static byte[] bytes(Object text, Object base64) {
        if (base64 != null) return Base64.getDecoder().decode((String) base64);
        return text == null ? null : ((String) text).getBytes(UTF_8);
    }

    private static String text(byte[] bytes) {
        return bytes == null ? null : new String(bytes, UTF_8);
    }
}
