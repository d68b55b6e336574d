/* See record_json.h. */
#include "node/dispatch/record_json.h"

#include "node/dispatch/types.h"
#include "platform/base/base64.h"
#include "platform/base/error.h"

static int read_bytes(cnk_text plain, cnk_text coded, cnk_arena *arena, chronik_error *err, const void **ret_bytes,
                      size_t *ret_len) {
    *ret_bytes = plain.p;
    *ret_len = plain.len;
    if (!coded.p) return 0;
    if (plain.p) return cnk_error(err, CHRONIK_EINVAL, 0, "give a key or value as text or in base64, not both");
    void *bytes = cnk_arena_alloc(arena, coded.len + 1);
    if (!bytes) return CHRONIK_ENOMEM;
    *ret_bytes = bytes;
    if (cnk_base64_decode(CNK_BASE64_STANDARD, coded, bytes, ret_len)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "'%.20s' is not base64, which takes A-Z, a-z, 0-9, + and /", coded.p);
}

static int read_header(const cnk_json_value *pair, cnk_arena *arena, chronik_error *err, chronik_header *ret) {
    static const char form[] = "a header is [NAME, VALUE]; the value is a string, null, or {\"base64\": …}";
    if (pair->type != CNK_JSON_ARRAY || pair->count != 2) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", form);
    const cnk_text name = pair->first->type == CNK_JSON_STRING ? pair->first->text : (cnk_text){NULL, 0};
    const cnk_text coded_name = cnk_api_text(pair->first, "base64");
    const void *name_bytes = NULL;
    if (!name.p && !coded_name.p) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", form);
    const cnk_json_value *value = pair->first->next;
    const cnk_text plain = value->type == CNK_JSON_STRING ? value->text : (cnk_text){NULL, 0};
    const cnk_text coded = cnk_api_text(value, "base64");
    if (!plain.p && !coded.p && value->type != CNK_JSON_NULL) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", form);
    *ret = (chronik_header){0};
    const int rc = read_bytes(name, coded_name, arena, err, &name_bytes, &ret->name_len);
    ret->name = name_bytes;
    return rc ? rc : read_bytes(plain, coded, arena, err, &ret->value, &ret->value_len);
}

int cnk_api_record_read(const cnk_json_value *v, cnk_arena *arena, chronik_error *err, chronik_record *ret) {
    const cnk_json_value *list = cnk_json_member(v, "headers");
    chronik_header *headers = cnk_arena_alloc(arena, (list ? list->count : 0) * sizeof *headers + 1);
    if (!headers) return CHRONIK_ENOMEM;
    if (!cnk_json_member(v, "value") && !cnk_json_member(v, "value_base64"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "a record needs a value or value_base64; null is a tombstone");
    *ret = (chronik_record)CHRONIK_RECORD_INIT;
    ret->timestamp_ms = cnk_api_number(v, "timestamp");
    ret->headers = headers;
    int rc = read_bytes(cnk_api_text(v, "key"), cnk_api_text(v, "key_base64"), arena, err, &ret->key, &ret->key_len);
    if (!rc)
        rc = read_bytes(cnk_api_text(v, "value"), cnk_api_text(v, "value_base64"), arena, err, &ret->value,
                        &ret->value_len);
    for (const cnk_json_value *pair = list ? list->first : NULL; pair && !rc; pair = pair->next)
        rc = read_header(pair, arena, err, &headers[ret->header_count++]);
    return rc;
}

int cnk_api_records_read(const cnk_json_value *list, cnk_arena *arena, chronik_error *err,
                         chronik_record **ret_records) {
    if (list->count == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "give at least one record");
    chronik_record *records = cnk_arena_alloc(arena, list->count * sizeof *records), *next = records;
    int rc = records ? 0 : CHRONIK_ENOMEM;
    for (const cnk_json_value *v = list->first; v && !rc; v = v->next) rc = cnk_api_record_read(v, arena, err, next++);
    if (!rc) *ret_records = records;
    return rc;
}

int cnk_api_headers_add(cnk_record_spec *to, const chronik_record *from, cnk_arena *arena) {
    if (from->header_count == 0) return 0;
    cnk_record_header *all = cnk_arena_alloc(arena, (to->header_count + from->header_count) * sizeof *all);
    if (!all) return CHRONIK_ENOMEM;
    if (to->header_count) memcpy(all, to->headers, to->header_count * sizeof *all);
    for (const chronik_header *h = from->headers; h < from->headers + from->header_count; h++)
        all[to->header_count++] = (cnk_record_header){(const uint8_t *)h->name, h->value, (int32_t)h->name_len,
                                                      h->value ? (int32_t)h->value_len : -1};
    to->headers = all;
    return 0;
}
