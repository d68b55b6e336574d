/* Keys as others hand them out: the names of their parts, and the JSON in which containers and machines get them: one object whose
 * values are texts, numbers, true, false or null (RFC 8259). */
#include <stdio.h>
#include <string.h>

#include "platform/base/json.h"
#include "storage/store/internal.h"

int cnk_keys_set(cnk_keys *keys, const char *name, const char *text) {
    static const struct part {
        const char *name;
        size_t at, size;
    } parts[] = {{"AccessKeyId", offsetof(cnk_keys, access_key), sizeof keys->access_key},
                 {"SecretAccessKey", offsetof(cnk_keys, secret_key), sizeof keys->secret_key},
                 {"SessionToken", offsetof(cnk_keys, session_token), sizeof keys->session_token},
                 {"Token", offsetof(cnk_keys, session_token), sizeof keys->session_token}};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        if (strcmp(parts[i].name, name) != 0) continue;
        const size_t len = strlen(text);
        if (len >= parts[i].size) return CHRONIK_ETOOLARGE;
        memcpy((char *)keys + parts[i].at, text, len + 1);
    }
    if (strcmp(name, "Expiration") == 0) {
        const int64_t time_ms = cnk_store_time_iso(text);
        if (time_ms >= 0) keys->end_ms = time_ms;
    }
    return 0;
}

/* What a header of HTTP cannot carry is no key. */
static bool take(const cnk_json *j, char *to, size_t size) {
    if (j->text.len >= size) return false;
    const size_t len = cnk_json_unescape(j->text, (uint8_t *)to);
    to[len] = '\0';
    for (size_t i = 0; i < len; i++)
        if ((unsigned char)to[i] < 0x20) return false;
    return true;
}

int cnk_keys_json(const char *text, size_t len, cnk_keys *ret_keys) {
    cnk_keys keys = {.end_ms = INT64_MAX};
    char name[64], value[sizeof keys.session_token];
    cnk_json j;
    cnk_json_open(&j, text, len);
    if (cnk_json_next(&j) != CNK_JSON_OBJECT) return CHRONIK_ECORRUPT;
    cnk_json_type type;
    while ((type = cnk_json_next(&j)) == CNK_JSON_NAME) {
        if (!take(&j, name, sizeof name)) return CHRONIK_ECORRUPT;
        type = cnk_json_next(&j);
        if (type == CNK_JSON_ERROR || type == CNK_JSON_OBJECT || type == CNK_JSON_ARRAY) return CHRONIK_ECORRUPT;
        if (type == CNK_JSON_STRING && (!take(&j, value, sizeof value) || cnk_keys_set(&keys, name, value)))
            return CHRONIK_ECORRUPT;
    }
    if (type != CNK_JSON_OBJECT_END || cnk_json_next(&j) != CNK_JSON_END || !keys.access_key[0] || !keys.secret_key[0])
        return CHRONIK_ECORRUPT;
    *ret_keys = keys;
    return 0;
}
