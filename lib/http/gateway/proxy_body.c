/* See proxy_body.h. The tree checks the body's shape. A view of the same text (base/json_view.h) then gives each key and
 * value as it is written, so no digit of a number changes. */
#include "http/gateway/proxy_body.h"

#include "node/dispatch/types.h"
#include "platform/base/base64.h"
#include "platform/base/error.h"
#include "platform/base/json_view.h"
#include "platform/base/text_file.h"

static const struct {
    const char *schema, *id;
} names[CNK_DECODE_PARTS] = {
    [CNK_DECODE_KEY] = {"key_schema", "key_schema_id"}, [CNK_DECODE_VALUE] = {"value_schema", "value_schema_id"}};

/* Copies valid JSON without the blanks between its tokens, as Confluent's proxy stores it. Equal keys then have equal
 * bytes. Returns NULL without memory. */
static char *compact(cnk_text json, cnk_arena *arena) {
    char *copy = cnk_arena_alloc(arena, json.len + 1), *to = copy;
    bool quoted = false;
    if (!copy) return NULL;
    for (const char *p = json.p, *end = p + json.len; p < end; p++) {
        if (quoted || (unsigned char)*p > ' ') *to++ = *p;
        if (*p == '"') quoted = !quoted;
        if (*p == '\\' && p + 1 < end) *to++ = *++p;
    }
    *to = '\0';
    return copy;
}

static int read_part(const cnk_gateway_proxy_body *b, const cnk_json_value *record, const char *view, const char *name,
                     cnk_arena *arena, chronik_error *err, const void **ret_bytes, size_t *ret_len) {
    const cnk_json_value *v = cnk_json_member(record, name);
    if (!v || v->type == CNK_JSON_NULL) return 0;
    if (!b->binary) {
        const char *start = cnk_json_view_member(view, name);
        if (!start) return cnk_error(err, CHRONIK_EPROTO, 0, "write 'records' and '%s' without escapes", name);
        *ret_bytes = start;
        *ret_len = (size_t)(cnk_json_view_end(start) - start);
        return 0;
    }
    void *bytes = cnk_arena_alloc(arena, v->text.len);
    if (!bytes) return CHRONIK_ENOMEM;
    *ret_bytes = bytes;
    if (v->type == CNK_JSON_STRING && cnk_base64_decode(CNK_BASE64_STANDARD, v->text, bytes, ret_len)) return 0;
    return cnk_error(err, CHRONIK_EPROTO, 0, "record %zu: in the format binary, the %s must be a string in base64",
                     b->count + 1, name);
}

static int read_records(cnk_gateway_proxy_body *b, const cnk_json_value *list, const char *list_view, cnk_arena *arena,
                        chronik_error *err) {
    const char *view = NULL;
    for (const cnk_json_value *v = list->first; v; v = v->next, b->count++) {
        cnk_api_record *r = &b->records[b->count];
        const int32_t partition = (int32_t)cnk_api_number(v, "partition");
        view = cnk_json_view_next(list_view, view);
        *r = (cnk_api_record){.spec.timestamp = -1, .partition = b->partition >= 0 ? b->partition : partition};
        int rc = read_part(b, v, view, "key", arena, err, &r->spec.key, &r->spec.key_len);
        if (!rc) rc = read_part(b, v, view, "value", arena, err, &r->spec.value, &r->spec.value_len);
        if (rc) return rc;
        b->schemas[CNK_DECODE_KEY].used |= r->spec.key != NULL;
        b->schemas[CNK_DECODE_VALUE].used |= r->spec.value != NULL;
    }
    return 0;
}

int cnk_gateway_proxy_body_read(cnk_gateway_proxy_body *b, cnk_text content, cnk_arena *arena, chronik_error *err) {
    const cnk_json_value *root = NULL;
    if (cnk_text_file_mark(content) == 3) content = (cnk_text){content.p + 3, content.len - 3};
    if (content.len == 0 || memchr(content.p, '\0', content.len))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the body must be a JSON object with the list 'records'");
    int rc = cnk_json_tree(content.p, content.len, arena, err, &root);
    if (rc) return rc;
    if (cnk_api_type_check("ProxyRecords", root, err)) return CHRONIK_EPROTO;
    const cnk_json_value *list = cnk_json_member(root, "records");
    if (list->count == 0) return cnk_error(err, CHRONIK_EPROTO, 0, "give at least one record");
    if (list->count > CNK_API_RECORDS_MAX)
        return cnk_error(err, CHRONIK_EMESSAGETOOLARGE, 0, "the body has %zu records; send at most %d at once",
                         list->count, CNK_API_RECORDS_MAX);
    for (size_t i = 0; i < CNK_DECODE_PARTS; i++) {
        b->schemas[i].text = cnk_api_text(root, names[i].schema);
        b->schemas[i].id = (int32_t)cnk_api_number(root, names[i].id);
    }
    const char *view = b->binary ? "" : compact(content, arena);
    b->records = cnk_arena_alloc(arena, list->count * sizeof *b->records);
    if (!view || !b->records) return CHRONIK_ENOMEM;
    return read_records(b, list, cnk_json_view_member(view, "records"), arena, err);
}
