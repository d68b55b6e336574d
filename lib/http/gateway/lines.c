/* See lines.h. */
#include "http/gateway/lines.h"

#include "node/dispatch/record_json.h"
#include "node/dispatch/types.h"
#include "platform/base/error.h"
#include "platform/base/json_view.h"

/* As seconds, these are the years 2001 to 2286. */
#define SECONDS_FROM INT64_C(1000000000)
#define SECONDS_BELOW INT64_C(10000000000)

/* Takes the next line that is not empty from `rest`, and counts all lines in `*number`. Returns false at the end. */
static bool next_line(cnk_text *rest, uint32_t *number, cnk_text *ret_line) {
    while (rest->len > 0) {
        const char *end = memchr(rest->p, '\n', rest->len);
        cnk_text line = {rest->p, end ? (size_t)(end - rest->p) : rest->len};
        const size_t taken = line.len + (end != NULL);
        *rest = (cnk_text){rest->p + taken, rest->len - taken};
        ++*number;
        if (end && line.len > 0 && line.p[line.len - 1] == '\r') line.len--;
        *ret_line = line;
        if (line.len > 0) return true;
    }
    return false;
}

static bool is_json(cnk_text line) {
    cnk_json json;
    cnk_json_type type;
    cnk_json_open(&json, line.p, line.len);
    do type = cnk_json_next(&json);
    while (type != CNK_JSON_END && type != CNK_JSON_ERROR);
    return type == CNK_JSON_END;
}

/* Returns whether the line begins an object or an array, and breaks off where a printer of JSON breaks its lines. */
static bool is_continued(cnk_text line) {
    while (line.len > 0 && (line.p[line.len - 1] == ' ' || line.p[line.len - 1] == '\t')) line.len--;
    const char last = line.len > 0 ? line.p[line.len - 1] : '\0';
    return last == '{' || last == '[' || (last == ',' && line.p[0] == '{');
}

static int check_json(cnk_text line, chronik_error *err) {
    if (is_json(line)) return 0;
    if (line.len >= 3 && memcmp(line.p, "\xef\xbb\xbf", 3) == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "it begins with a byte order mark. Save the file as UTF-8 without one");
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "this is not one JSON value. Lines of other text need raw=true. With curl, send a file by "
                     "--data-binary, since -d removes its line breaks");
}

/* ---- envelopes ------------------------------------------------------------------------------------------------------ */

/* A key or value that is no string stands for its own JSON text, as it is written. */
static int take_json(const cnk_json_value *envelope, cnk_text line, const char *name, cnk_arena *arena,
                     chronik_error *err, const void **bytes, size_t *len) {
    const cnk_json_value *v = cnk_json_member(envelope, name);
    if (!v || v->type == CNK_JSON_STRING || v->type == CNK_JSON_NULL) return 0;
    if (*bytes) return cnk_error(err, CHRONIK_EINVAL, 0, "give a %s as JSON or in base64, not both", name);
    char *copy = cnk_arena_alloc(arena, line.len + 1);
    if (!copy) return CHRONIK_ENOMEM;
    memcpy(copy, line.p, line.len);
    copy[line.len] = '\0';
    const char *start = strlen(copy) == line.len ? cnk_json_view_member(strchr(copy, '{'), name) : NULL;
    if (!start) return cnk_error(err, CHRONIK_EINVAL, 0, "escape each NUL byte, and write '%s' without escapes", name);
    *bytes = line.p + (start - copy);
    *len = (size_t)(cnk_json_view_end(start) - start);
    return 0;
}

/* The topic's schema encodes nothing while a header names a schema, since readers would go by the header. */
static int check_prefix(cnk_gateway_lines *l, unsigned part, const cnk_record_spec *r, const void *bytes,
                        chronik_error *err) {
    const cnk_gateway_encoder *e = part == CNK_DECODE_KEY ? &l->key : &l->value;
    cnk_decode_frame header;
    l->part = part == CNK_DECODE_KEY ? "key" : "value";
    if (e->schema && bytes && cnk_gateway_has_schema_header(r, part, &header))
        return cnk_error(err, CHRONIK_EPROTO, 0,
                         "has the header __%s_schema_id. Remove it, or name that schema in an envelope's %s_schema",
                         l->part, l->part);
    return 0;
}

static int encode(cnk_gateway_lines *l, unsigned part, const cnk_record_spec *r, cnk_arena *arena, chronik_error *err,
                  const void **bytes, size_t *len) {
    const int rc = check_prefix(l, part, r, *bytes, err);
    return rc ? rc : cnk_gateway_encode(part == CNK_DECODE_KEY ? &l->key : &l->value, arena, err, bytes, len);
}

/* Bytes in base64 are exact, so no schema encodes them. A line with an offset is a copy, and keeps its bytes (N21). */
static int encode_member(cnk_gateway_lines *l, const cnk_json_value *envelope, unsigned part, const cnk_record_spec *r,
                         cnk_arena *arena, chronik_error *err, const void **bytes, size_t *len) {
    const bool is_key = part == CNK_DECODE_KEY;
    const cnk_json_value *named = cnk_json_member(envelope, is_key ? "key_schema" : "value_schema");
    cnk_gateway_encoder own = {0};
    l->part = is_key ? "key" : "value";
    if (!*bytes || cnk_json_member(envelope, is_key ? "key_base64" : "value_base64")) return 0;
    if (!named && cnk_json_member(envelope, "offset") && (is_key ? l->key : l->value).schema)
        return cnk_error(err, CHRONIK_EPROTO, 0,
                         "was read without a schema, and this topic has one. To encode it, remove the line's offset");
    if (!named) return encode(l, part, r, arena, err, bytes, len);
    l->named[part] = true;
    int rc = cnk_gateway_encoder_of(named, r, part, l->schemas, arena, err, &own);
    if (!rc) rc = cnk_gateway_encode(&own, arena, err, bytes, len);
    l->is_own_schema = rc == CHRONIK_EPROTO;
    return rc;
}

static int read_envelope(cnk_gateway_lines *l, cnk_text line, cnk_arena *arena, chronik_error *err, cnk_api_record *r) {
    const cnk_json_value *v = NULL;
    chronik_record read;
    int rc = cnk_api_type_read("Envelope", line, arena, err, &v);
    if (!rc) rc = cnk_api_record_read(v, arena, err, &read);
    if (!rc && read.timestamp_ms >= SECONDS_FROM && read.timestamp_ms < SECONDS_BELOW && !cnk_json_member(v, "offset"))
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "the timestamp looks like seconds. As milliseconds it is in 1970, and retention would delete "
                       "the record. Multiply it by 1000");
    if (!rc) rc = take_json(v, line, "key", arena, err, &read.key, &read.key_len);
    if (!rc) rc = take_json(v, line, "value", arena, err, &read.value, &read.value_len);
    if (!rc) rc = cnk_api_headers_add(&r->spec, &read, arena);
    if (!rc && l->given_keys && (read.key || cnk_json_member(v, "key")))
        l->given_keys[r - l->records] = (cnk_text){cnk_json_member(v, "key_base64") ? NULL : read.key, read.key_len};
    if (!rc) rc = encode_member(l, v, CNK_DECODE_KEY, &r->spec, arena, err, &read.key, &read.key_len);
    if (!rc) rc = encode_member(l, v, CNK_DECODE_VALUE, &r->spec, arena, err, &read.value, &read.value_len);
    if (rc) return rc;
    if (read.key || cnk_json_member(v, "key")) {
        r->spec.key = read.key;
        r->spec.key_len = read.key_len;
    } else { /* the line may add a header to the common key, which is encoded already */
        rc = check_prefix(l, CNK_DECODE_KEY, &r->spec, r->spec.key, err);
    }
    r->spec.value = read.value;
    r->spec.value_len = read.value_len;
    if (read.timestamp_ms >= 0) r->spec.timestamp = read.timestamp_ms;
    if (cnk_json_member(v, "partition")) r->partition = (int32_t)cnk_api_number(v, "partition");
    return rc;
}

/* ---- the body ------------------------------------------------------------------------------------------------------- */

static int read_value(cnk_gateway_lines *l, cnk_text text, cnk_arena *arena, chronik_error *err, cnk_api_record *r) {
    const int rc = l->form == CNK_GATEWAY_JSON_LINES ? check_json(text, err) : 0;
    r->spec.value = text.p ? text.p : "";
    r->spec.value_len = text.len;
    return rc ? rc : encode(l, CNK_DECODE_VALUE, &r->spec, arena, err, &r->spec.value, &r->spec.value_len);
}

static int add_record(cnk_gateway_lines *l, cnk_text text, cnk_arena *arena, chronik_error *err) {
    cnk_api_record *r = &l->records[l->count];
    *r = l->common;
    if (l->given_keys) l->given_keys[l->count] = l->common_key;
    l->numbers[l->count++] = l->line ? l->line : 1;
    const int rc =
        l->form == CNK_GATEWAY_ENVELOPES ? read_envelope(l, text, arena, err, r) : read_value(l, text, arena, err, r);
    if (rc == CHRONIK_EINVAL && l->form != CNK_GATEWAY_WHOLE && is_continued(text))
        return cnk_error(err, rc, 0, "the JSON goes on in the next line. Write each record on one line, as jq -c does");
    if (rc) return rc;
    l->bytes += cnk_api_record_bytes(&r->spec);
    if (l->bytes <= CNK_API_RECORDS_BYTES_MAX) return 0;
    return cnk_error(err, CHRONIK_EMESSAGETOOLARGE, 0,
                     "the records exceed %d MiB with their keys and headers; send fewer at once",
                     CNK_API_RECORDS_BYTES_MAX >> 20);
}

size_t cnk_gateway_lines_count(cnk_gateway_form form, cnk_text content) {
    cnk_text line;
    size_t count = form == CNK_GATEWAY_WHOLE;
    for (uint32_t number = 0; form != CNK_GATEWAY_WHOLE && next_line(&content, &number, &line);) count++;
    return count;
}

static int begin(cnk_gateway_lines *l, cnk_text content, cnk_arena *arena, chronik_error *err) {
    const size_t count = cnk_gateway_lines_count(l->form, content);
    if (count == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "the body has no lines; send one for each record");
    if (count > CNK_API_RECORDS_MAX)
        return cnk_error(err, CHRONIK_EMESSAGETOOLARGE, 0, "the body has %zu records; send at most %d at once", count,
                         CNK_API_RECORDS_MAX);
    l->records = cnk_arena_alloc(arena, count * sizeof *l->records);
    l->numbers = cnk_arena_alloc(arena, count * sizeof *l->numbers);
    if (l->keeps_keys) l->given_keys = cnk_arena_alloc(arena, count * sizeof *l->given_keys);
    if (!l->records || !l->numbers || (l->keeps_keys && !l->given_keys)) return CHRONIK_ENOMEM;

    l->common_key = (cnk_text){l->common.spec.key, l->common.spec.key_len};
    l->rest = content;
    return encode(l, CNK_DECODE_KEY, &l->common.spec, arena, err, &l->common.spec.key, &l->common.spec.key_len);
}

int cnk_gateway_lines_read(cnk_gateway_lines *l, cnk_text content, cnk_arena *arena, chronik_error *err) {
    int rc = l->records ? 0 : begin(l, content, arena, err);
    if (l->form == CNK_GATEWAY_WHOLE) return rc ? rc : add_record(l, content, arena, err);
    for (cnk_text rest = l->rest, line; !rc && next_line(&rest, &l->line, &line);) {
        rc = add_record(l, line, arena, err);
        l->rest = rest;
        if (rc != CHRONIK_EAGAIN) continue;
        l->rest = (cnk_text){line.p, (size_t)(rest.p - line.p) + rest.len};
        l->line--;
        l->count--;
    }
    return rc;
}
