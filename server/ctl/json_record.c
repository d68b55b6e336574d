/* Reads a record as consume --json prints it, or as a hit of search --json. Each part of the object is sent, refused, or named in a
 * warning. Only the record's former place is dropped in silence. */
#include "json_record.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/base64.h"
#include "platform/base/json_view.h"
#include "common/date.h"
#include "common/text.h"
#include "admin.h"
#include "print.h"

enum { UNKNOWN_MAX = 32 }; /* names that get a warning */
/* A request has no room for a larger original. Its frame is sent alone. */
enum { ORIGINAL_BYTES_MAX = 128 << 10 };

#define FORM "{\"key\":\"…\",\"value\":\"…\"}"

enum {
    KEY,
    KEY_BASE64,
    VALUE,
    VALUE_BASE64,
    TIMESTAMP,
    HEADERS,
    TOPIC,
    PARTITION,
    OFFSET,
    DECODED_KEY,
    DECODED_VALUE,
    KEY_MESSAGE,
    VALUE_MESSAGE,
    MEMBERS
};
static const char *const names[MEMBERS] = {
    "key",       "key_base64", "value",       "value_base64",  "timestamp",   "headers",      "topic",
    "partition", "offset",     "decoded_key", "decoded_value", "key_message", "value_message"};

static bool is_null(const char *value) { return !value || *value == 'n'; }

/* A string's text, or any other value as it is written. NULL: null. */
static char *text_of(const char *value, size_t *ret_len) {
    *ret_len = 0;
    if (is_null(value)) return NULL;
    *ret_len = (size_t)(cnk_json_view_end(value) - value);
    char *text = *value == '"' ? text_from_json(value, ret_len) : strndup(value, *ret_len);
    if (!text) ctl_die(CTL_FAILED, "out of memory");
    return text;
}

/* NULL: the value is no string in base64. */
static char *decoded(const char *value, size_t *ret_len) {
    char *text = *value == '"' ? text_of(value, ret_len) : NULL;
    if (text && cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){text, *ret_len}, text, ret_len)) return text;
    free(text);
    return NULL;
}

static void warn_once(const char *name) {
    static const char *told[UNKNOWN_MAX];
    static size_t count;
    for (size_t i = 0; i < count; i++)
        if (strcmp(told[i], name) == 0) return;
    if (count == UNKNOWN_MAX) return;
    told[count++] = ctl_text("%s", name);
    ctl_note("the member \"%s\" is NOT sent: a record has key, value, timestamp and headers. Without --json each line "
             "is sent whole",
             name);
}

static const char *find_members(const char *object, bool is_encoded, const char *members[MEMBERS]) {
    const char *at = NULL;
    if (cnk_json_view_member(object, "value_left_out") || cnk_json_view_member(object, "value_size") ||
        cnk_json_view_member(object, "headers_left_out"))
        return "has only a part of its record; copy that record with consume --json";
    if (!cnk_json_view_member(object, "value") && !cnk_json_view_member(object, "value_base64") &&
        !(is_encoded && cnk_json_view_member(object, "decoded_value")))
        return "has no member \"value\", as in " FORM "; to send each line whole, leave out --json";
    for (const char *value = cnk_json_view_next_member(object, NULL, &at); value;
         value = cnk_json_view_next_member(object, value, &at)) {
        size_t len, i = 0;
        char *name = text_of(at, &len);
        while (i < MEMBERS && strcmp(names[i], name) != 0) i++;
        if (i == MEMBERS) warn_once(name);
        free(name);
        if (i == MEMBERS) continue;
        if (members[i]) return ctl_text("has \"%s\" twice; remove one", names[i]);
        members[i] = value;
    }
    return NULL;
}

/* which: KEY or VALUE. Its form in base64 is the next member. */
static const char *read_bytes(const char *const *members, int which, bool is_encoded, char **ret_bytes,
                              size_t *ret_len) {
    const int decoded_form = which == KEY ? DECODED_KEY : DECODED_VALUE;
    const bool takes_decoded = is_encoded && members[decoded_form];
    const char *plain = members[takes_decoded ? decoded_form : which],
               *coded = takes_decoded ? NULL : members[which + 1];
    if (members[decoded_form] && !is_encoded) warn_once(names[decoded_form]);
    if (is_encoded && !is_null(coded))
        return ctl_text("has \"%s\", which is no JSON to encode; consume with --decode, or produce without a schema",
                        names[which + 1]);
    if (!is_null(plain) && !is_null(coded))
        return ctl_text("has both \"%s\" and \"%s\"; remove one", names[which], names[which + 1]);
    *ret_bytes = is_null(coded) ? text_of(plain, ret_len) : decoded(coded, ret_len);
    if (*ret_bytes || is_null(coded)) return NULL;
    return ctl_text("has a \"%s\" that is not base64; it takes A-Z, a-z, 0-9, + and /", names[which + 1]);
}

/* A hit has its decoded parts beside its record. A text with a size is cut. */
static void find_decoded(const char *hit, int which, const char *members[MEMBERS]) {
    const char *about = cnk_json_view_member(cnk_json_view_member(hit, "_decoded"), names[which]);
    if (!about || cnk_json_view_member(about, "size")) return;
    members[which == KEY ? DECODED_KEY : DECODED_VALUE] = cnk_json_view_member(about, "text");
    members[which == KEY ? KEY_MESSAGE : VALUE_MESSAGE] = cnk_json_view_member(about, "message");
}

/* `text` is the part that will be encoded. */
static const char *read_original(const char *const *members, int which, cnk_text text,
                                 const rd_kafka_headers_t *headers, ctl_original *ret) {
    const bool is_key = which == KEY;
    size_t len = 0;
    if (!text.p) return NULL;
    ret->message = text_of(members[is_key ? KEY_MESSAGE : VALUE_MESSAGE], &len);
    if (!members[is_key ? DECODED_KEY : DECODED_VALUE]) {
        if (!members[OFFSET] || (!ctl_frame_id(text) && !ctl_schema_header_in(headers, is_key).p)) return NULL;
        return ctl_text("has a %s that is encoded already; consume with --decode, or produce without a schema",
                        names[which]);
    }
    const char *coded = members[which + 1];
    ret->bytes.p = is_null(coded) ? text_of(members[which], &len) : decoded(coded, &len);
    ret->bytes.len = !ret->bytes.p ? 0 : len > ORIGINAL_BYTES_MAX ? CTL_FRAME_BYTES : len;
    return NULL;
}

/* Milliseconds, with or without quotes, or a date. -1 is Kafka's "no timestamp". */
static const char *read_time(const char *value, int64_t *ret_ms) {
    size_t len;
    char *text = text_of(value, &len), *end;
    if (!text) return NULL;
    const double number = strtod(text, &end);
    bool read = len > 0 && !*end && number > -9e18 && number < 9e18;
    if (read)
        *ret_ms = strpbrk(text, "eE") ? (int64_t)number : strtoll(text, NULL, 10);
    else
        read = date_read(text, ret_ms) && *ret_ms >= 0;
    const char *why = read ? NULL
                           : ctl_text("has the timestamp %.40s; give milliseconds since 1970, or a time like "
                                      "2026-12-24T18:30:00Z",
                                      text);
    free(text);
    return why;
}

/* value: text, JSON, {"base64":"…"} or null; a list of them where the name is there more than once */
static const char *add_header(rd_kafka_headers_t *headers, const char *name, const char *value) {
    const char *why = NULL, *coded = cnk_json_view_member(value, "base64");
    size_t name_len, len = 0;
    if (!name || *name != '"') return "has a header without a name; write \"headers\":[[\"NAME\",\"VALUE\"]]";
    if (value && *value == '[') {
        for (const char *one = cnk_json_view_next(value, NULL); one && !why; one = cnk_json_view_next(value, one))
            why = add_header(headers, name, one);
        return why;
    }
    char *bytes = coded ? decoded(coded, &len) : text_of(value, &len);
    if (coded && !bytes) return "has a header that is not base64; it takes A-Z, a-z, 0-9, + and /";
    char *text = text_of(name, &name_len);
    rd_kafka_header_add(headers, text, (ssize_t)name_len, bytes, (ssize_t)len);
    free(text);
    free(bytes);
    return NULL;
}

/* [["a","1"],["b","2"]] or {"a":"1","b":"2"} */
static const char *read_headers(const char *list, rd_kafka_headers_t *headers) {
    static const char form[] = "has headers in another form than [[\"NAME\",\"VALUE\"],…] or {\"NAME\":\"VALUE\",…}";
    const char *name = NULL, *why = NULL;
    if (!is_null(list) && *list != '[' && *list != '{') return form;
    for (const char *pair = cnk_json_view_next(list, NULL); pair && !why; pair = cnk_json_view_next(list, pair)) {
        name = cnk_json_view_next(pair, NULL);
        const char *value = name ? cnk_json_view_next(pair, name) : NULL;
        why = *pair != '[' || (value && cnk_json_view_next(pair, value)) ? form : add_header(headers, name, value);
    }
    for (const char *one = cnk_json_view_next_member(list, NULL, &name); one && !why;
         one = cnk_json_view_next_member(list, one, &name))
        why = add_header(headers, name, one);
    return why;
}

static const char *check_syntax(const char *object, const char **ret_end) {
    *ret_end = object;
    if (*object == '[') return "begins a JSON array; jq -c '.[]' makes a line of each element";
    if (*object != '{') return "is no record like " FORM "; to send each line whole, leave out --json";
    if (cnk_json_view_check(ret_end)) return NULL;
    if (!**ret_end) return "ends inside its object; if the JSON is indented, jq -c . makes a line of each object";
    return ctl_text("is not JSON, or nested deeper than %d levels, from here on: %.20s", CNK_JSON_VIEW_DEPTH_MAX,
                    *ret_end);
}

const char *ctl_json_record_read(const char **at, ctl_encoded encoded, rd_kafka_headers_t *headers,
                                 ctl_json_record *r) {
    const char *object = *at, *members[MEMBERS] = {0}, *why = check_syntax(object, at);
    *r = (ctl_json_record){0};
    if (why) return why;
    const char *hit = cnk_json_view_member(object, "value") ? NULL : cnk_json_view_member(object, "_source");
    why = find_members(hit ? hit : object, encoded.value, members);
    if (hit && encoded.key) find_decoded(object, KEY, members);
    if (hit && encoded.value) find_decoded(object, VALUE, members);
    if (!why) why = read_bytes(members, KEY, encoded.key, &r->key, &r->key_len);
    if (!why) why = read_bytes(members, VALUE, encoded.value, &r->value, &r->value_len);
    if (!why) why = read_time(members[TIMESTAMP], &r->time_ms);
    if (!why) why = read_headers(members[HEADERS], headers);
    const cnk_text key = {r->key, r->key_len}, value = {r->value, r->value_len};
    if (!why && encoded.key) why = read_original(members, KEY, key, headers, &r->key_original);
    if (!why && encoded.value) why = read_original(members, VALUE, value, headers, &r->value_original);
    r->is_copy = members[OFFSET] != NULL;
    return why;
}
