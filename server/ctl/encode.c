/* See encode.h. POST /admin/topics/TOPIC/encode takes many texts at once, and stops at the first that does not fit. */
#include "encode.h"

#include <stdlib.h>
#include <string.h>

#include "common/http_client.h"
#include "common/text.h"
#include "daemon.h"
#include "options.h"
#include "platform/base/base64.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "print.h"

struct ctl_encoder {
    const char *target, *part;
    const char *subject, *message; /* NULL: not given, or an id is */
    int64_t id;                    /* -1: the subject's latest */
};

static chronik_config *node;

static const char *error_of(const char *body) {
    size_t len;
    char *text = text_from_json(cnk_json_view_member(body, "error"), &len);
    const char *kept = ctl_text("%s", text ? text : "the node gave no reason");
    free(text);
    return kept;
}

void ctl_original_free(ctl_original *o) {
    free((void *)(uintptr_t)o->bytes.p);
    free((void *)(uintptr_t)o->header.p);
    free(o->message);
    *o = (ctl_original){0};
}

const char *ctl_schema_header(bool of_key) { return of_key ? "__key_schema_id" : "__value_schema_id"; }

cnk_text ctl_schema_header_in(const rd_kafka_headers_t *headers, bool of_key) {
    const void *value = NULL;
    size_t len = 0;
    if (!headers || rd_kafka_header_get_last(headers, ctl_schema_header(of_key), &value, &len)) return (cnk_text){0};
    return (cnk_text){value, len};
}

int32_t ctl_frame_id(cnk_text bytes) {
    const uint8_t *p = (const uint8_t *)bytes.p;
    return p && bytes.len >= CTL_FRAME_BYTES && p[0] == 0 && p[1] <= INT8_MAX ? (int32_t)cnk_load_be32(p + 1) : 0;
}

static void put_original(cnk_writer *w, const ctl_original *o) {
    cnk_json_object(w, NULL);
    if (o->bytes.p) cnk_json_base64(w, "bytes", o->bytes.p, o->bytes.len);
    if (o->header.p) cnk_json_base64(w, "header", o->header.p, o->header.len);
    if (o->message) cnk_json_string(w, "message", o->message);
    cnk_json_object_end(w);
}

/* False: the node could not be asked, which has been told. */
static bool ask(const ctl_encoder *e, const cnk_text *texts, const ctl_original *originals, size_t count,
                http_response *ret_answer) {
    cnk_writer w = ctl_object();
    cnk_json_string(&w, "part", e->part);
    if (e->id >= 0) cnk_json_int(&w, "id", e->id);
    if (e->subject) cnk_json_string(&w, "subject", e->subject);
    if (e->message) cnk_json_string(&w, "message", e->message);
    cnk_json_array(&w, "texts");
    for (size_t i = 0; i < count; i++)
        if (texts[i].p) cnk_json_text(&w, NULL, texts[i]);
    cnk_json_array_end(&w);
    cnk_json_array(&w, "originals");
    for (size_t i = 0; i < count; i++)
        if (texts[i].p) put_original(&w, &originals[i]);
    cnk_json_array_end(&w);
    char *request = ctl_object_text(&w);
    const bool answered = http_post_json(node, e->target, request, ret_answer) == 0;
    free(request);
    return answered;
}

static void find_schema(ctl_encoder *e, bool is_optional) {
    http_response a = {0};
    if (!ask(e, NULL, NULL, 0, &a)) ctl_die(CTL_FAILED, "encoding needs the node's HTTP port");
    const char *id = cnk_json_view_member(a.body, "id"), *why = error_of(a.body);
    const bool is_missing = a.status == 404 && strstr(why, "the registry has no");
    if (a.status == 200 && id)
        e->id = strtoll(id, NULL, 10);
    else if (!is_missing || !is_optional)
        ctl_die(CTL_FAILED, "cannot encode %ss: %s%s", e->part, why,
                is_missing ? "; see: chronik-ctl schema list" : "");
    free(a.all);
}

ctl_encoder *ctl_encoder_open(const ctl *c, bool of_keys) {
    const ctl_option option = of_keys ? CTL_KEY_SCHEMA : CTL_SCHEMA;
    const char *schema = ctl_value(c, option), *message = ctl_value(c, of_keys ? CTL_KEY_MESSAGE : CTL_MESSAGE);
    const bool is_named = schema || message, is_typed = of_keys && ctl_value(c, CTL_KEY_TYPE);
    const bool has_none = of_keys && !ctl_json && !ctl_value(c, CTL_KEY) && !ctl_value(c, CTL_KEY_SEPARATOR);
    if (is_named && is_typed) ctl_die(CTL_USAGE, "a key has either --key-type or a schema");
    if (is_named && has_none) ctl_die(CTL_USAGE, "the records have no keys; add --key-separator, --key or --json");
    if (!is_named && (!ctl_value(c, CTL_ENCODE) || is_typed || has_none)) return NULL;
    const bool is_id = schema && *schema && !schema[strspn(schema, "0123456789")];
    ctl_encoder *e = ctl_alloc(1, sizeof *e);
    *e = (ctl_encoder){.target = ctl_text("/admin/topics/%s/encode", ctl_url_encoded(c->words[0])),
                       .part = of_keys ? "key" : "value",
                       .subject = is_id    ? NULL
                                  : schema ? schema
                                           : ctl_text("%s-%s", c->words[0], of_keys ? "key" : "value"),
                       .message = message,
                       .id = is_id ? ctl_number(c, option, 0, 0, INT32_MAX) : -1};
    http_wants_json = true;
    if (!node) node = ctl_node_config(c);
    find_schema(e, of_keys && !is_named);
    if (e->id >= 0) return e;
    free(e);
    return NULL;
}

static void check_key(cnk_text key, const ctl_original *o) {
    static bool warned;
    if (warned || o->is_bare || !o->bytes.p || (!o->header.p && !ctl_frame_id(o->bytes))) return;
    if (!o->header.p && ctl_frame_id(o->bytes) == ctl_frame_id(key)) return;
    warned = true;
    ctl_note("keys get other bytes, with the schema id %d. Partitions and compaction go by a key's bytes, so these are "
             "new keys. To keep them, encode only the values, with --schema",
             (int)ctl_frame_id(key));
}

/* Takes the answer's encodings. Returns the index of the first text that got none. */
static size_t take_answer(const ctl_encoder *e, const char *body, cnk_text *texts, ctl_original *originals,
                          size_t count) {
    const char *list = cnk_json_view_member(body, "encoded"), *one = NULL;
    const char *all_bare = cnk_json_view_member(body, "bare"), *bare = cnk_json_view_next(all_bare, NULL);
    int64_t number = 0;
    for (size_t i = 0; i < count; i++) {
        if (!texts[i].p) continue;
        size_t len = 0;
        char *bytes = text_from_json(one = cnk_json_view_next(list, one), &len);
        if (!bytes || !cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){bytes, len}, bytes, &len)) {
            free(bytes);
            return i;
        }
        free((void *)(uintptr_t)texts[i].p);
        texts[i] = (cnk_text){bytes, len};
        originals[i].is_bare = bare && strtoll(bare, NULL, 10) == number;
        if (originals[i].is_bare) bare = cnk_json_view_next(all_bare, bare);
        if (strcmp(e->part, "key") == 0) check_key(texts[i], &originals[i]);
        number++;
    }
    return count;
}

size_t ctl_encode(const ctl_encoder *e, cnk_text *texts, ctl_original *originals, size_t count, const char **ret_why) {
    size_t done = 0;
    for (const char *why = NULL; done < count && !why;) {
        http_response a = {0};
        if (!texts[done].p) {
            done++;
            continue;
        }
        if (!ask(e, texts + done, originals + done, count - done, &a)) {
            *ret_why = "cannot be encoded without the node";
            break;
        }
        const size_t taken = a.status == 200 ? take_answer(e, a.body, texts + done, originals + done, count - done) : 0;
        done += taken;
        if (a.status == 200 && cnk_json_view_member(a.body, "error"))
            why = ctl_text("has a %s that does not fit the schema %lld: %s%s", e->part, (long long)e->id,
                           error_of(a.body),
                           strstr(a.body, "has no message") ? "; --message and --key-message name a type" : "");
        else if (taken == 0)
            why = ctl_text("cannot be encoded: %s", error_of(a.body));
        if (why) *ret_why = why;
        free(a.all);
    }
    return done;
}
