/* POST /_topics/T/records (N12 to N15). The call's shard; the job has the call's arena while it runs.
 *
 *     rights, quota, parameters ─► find the schemas ─► read the body, in a job if that is long ─► append ─► answer */
#include <stdio.h>

#include "base/ascii.h"
#include "base/json_writer.h"
#include "gateway/handlers.h"
#include "gateway/lines.h"
#include "gateway/schemas.h"

enum { INLINE_BYTES_MAX = 64 << 10 }; /* of a body that the shard's own thread reads */
#define NO_MEMORY "the node is out of memory; try again"

typedef struct producing {
    cnk_gateway_call call;
    cnk_gateway_schemas schemas;
    cnk_gateway_lines lines;
    cnk_gateway_append append;
    chronik_error why;
} producing;

static const cnk_gateway_parameter parameters[] = {
    {"key", CNK_GATEWAY_TEXT, 0, 0, "The key of each record. It chooses the partition"},
    {"partition", CNK_GATEWAY_NUMBER, 0, INT32_MAX, "The partition of each record"},
    {"header", CNK_GATEWAY_TEXTS, 0, 0, "NAME:VALUE, a header of each record"},
    {"copy.header", CNK_GATEWAY_TEXTS, 0, 0, "The name of an HTTP header that becomes a header of each record"},
    {"idempotency.header", CNK_GATEWAY_TEXT, 0, 0, "The name of the HTTP header that stands for Idempotency-Key"},
    {"envelope", CNK_GATEWAY_FLAG, 0, 0, "Each line of the body is an object of the type Envelope"},
    {"schema", CNK_GATEWAY_NUMBER, 0, INT32_MAX, "The id of the values' schema, instead of the subject TOPIC-value"},
    {"message", CNK_GATEWAY_TEXT, 0, 0, "The values' Protobuf type, instead of the schema's first"},
    {"raw", CNK_GATEWAY_FLAG, 0, 0, "No schema encodes the records, and lines need not be JSON"},
    {NULL, CNK_GATEWAY_TEXT, 0, 0, NULL}};

/* ---- the answer ----------------------------------------------------------------------------------------------------- */

static void put_outcome(producing *p, const cnk_gateway_outcome *o) {
    static const char *const states[] = {
        [CNK_GATEWAY_NOT_STORED] = "not stored", [CNK_GATEWAY_STORED] = "stored", [CNK_GATEWAY_UNKNOWN] = "unknown"};
    cnk_writer *w = &p->call.body;
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", o->partition);
    cnk_json_int_or_null(w, "offset", !o->error, o->offset);
    cnk_json_uint(w, "count", o->count);
    cnk_json_string(w, "state", states[o->state]);
    if (o->duplicate) cnk_json_bool(w, "duplicate", true);
    if (o->error) {
        cnk_json_string(w, "error", o->why);
        cnk_json_array(w, "lines");
        for (uint32_t i = o->first; i != CNK_GATEWAY_NO_RECORD; i = p->lines.records[i].next)
            cnk_json_uint(w, NULL, p->lines.numbers[i]);
        cnk_json_array_end(w);
    }
    cnk_json_object_end(w);
}

static void on_appended(cnk_service_task *task) {
    producing *p = cnk_gateway_call_of(task);
    const cnk_gateway_outcome *worst = p->append.worst;
    cnk_writer *w = &p->call.body;
    bool duplicate = false;
    if (worst && worst->partition < 0) {
        if (p->append.at_fault != CNK_GATEWAY_NO_RECORD && p->lines.form != CNK_GATEWAY_WHOLE)
            cnk_gateway_refuse(&p->call, worst->status, "line %u: %s", (unsigned)p->lines.numbers[p->append.at_fault],
                               worst->why);
        else
            cnk_gateway_refuse(&p->call, worst->status, "%s", worst->why);
        return;
    }
    cnk_json_object(w, NULL);
    if (worst) cnk_json_string(w, "error", worst->why);
    cnk_json_string(w, "topic", p->call.name);
    cnk_json_array(w, "partitions");
    for (const cnk_gateway_outcome *o = p->append.outcomes; o; o = o->next) {
        put_outcome(p, o);
        duplicate |= o->duplicate;
    }
    cnk_json_array_end(w);
    if (duplicate) cnk_json_bool(w, "duplicate", true);
    if (p->lines.key.schema) cnk_json_int(w, "key_schema_id", p->lines.key.id);
    if (p->lines.value.schema) cnk_json_int(w, "value_schema_id", p->lines.value.id);
    cnk_json_finish(w);
    cnk_gateway_answer(&p->call, worst ? worst->status : 200);
}

/* ---- the body ------------------------------------------------------------------------------------------------------- */

static int read_body(cnk_service_task *task) {
    producing *p = cnk_gateway_call_of(task);
    int rc = cnk_gateway_schema_parse(&p->schemas.of[CNK_DECODE_KEY], &p->why, &p->lines.key);
    if (!rc) rc = cnk_gateway_schema_parse(&p->schemas.of[CNK_DECODE_VALUE], &p->why, &p->lines.value);
    return rc ? rc : cnk_gateway_lines_read(&p->lines, p->call.content, &p->call.arena, &p->why);
}

static void refuse_body(producing *p, int error) {
    char place[32] = "";
    if (p->lines.line) snprintf(place, sizeof place, "line %u: ", (unsigned)p->lines.line);
    if (error == CHRONIK_ENOMEM)
        cnk_gateway_refuse_for_memory(&p->call);
    else if (error == CHRONIK_EPROTO && p->lines.part)
        cnk_gateway_refuse(&p->call, 422, "%sthe %s %s. For bytes that are encoded already, add raw=true", place,
                           p->lines.part, p->why.text);
    else
        cnk_gateway_refuse(&p->call, cnk_gateway_status_of(error), "%s%s", place, p->why.text);
}

static void on_read(cnk_service_task *task) {
    producing *p = cnk_gateway_call_of(task);
    if (task->error) {
        refuse_body(p, task->error);
        return;
    }
    /* Other requests of the user may have spent the quota while this one has waited. */
    if (!cnk_gateway_require_quota(&p->call, CNK_QUOTA_PRODUCE)) return;
    (void)cnk_gateway_charge(&p->call, CNK_QUOTA_PRODUCE, p->lines.bytes);
    p->append.topic = p->call.name;
    p->append.records = p->lines.records;
    p->append.count = p->lines.count;
    p->append.creates = true;
    cnk_gateway_append_run(&p->call, &p->append, on_appended);
}

static void begin_reading(producing *p) {
    cnk_service_task *task = &p->call.task;
    const bool encodes = p->schemas.of[CNK_DECODE_KEY].version || p->schemas.of[CNK_DECODE_VALUE].version;
    if (encodes || (p->lines.form != CNK_GATEWAY_WHOLE && p->call.content.len > INLINE_BYTES_MAX)) {
        cnk_service_compute(task, p->call.rt->io, read_body, on_read);
        return;
    }
    task->error = read_body(task);
    on_read(task);
}

/* ---- schemas -------------------------------------------------------------------------------------------------------- */

static void on_schemas(cnk_service_task *task) {
    producing *p = cnk_gateway_call_of(task);
    const cnk_gateway_schema *value = &p->schemas.of[CNK_DECODE_VALUE];
    if (task->error)
        cnk_gateway_refuse(&p->call, cnk_gateway_status_of(task->error),
                           "nothing is stored, since the topic's schema is not known (%s). Try again; or add raw=true "
                           "if the topic has none",
                           task->text);
    else if (!value->version && value->id >= 0)
        cnk_gateway_refuse(&p->call, 422, "the registry has no schema with the id %d", (int)value->id);
    else if (!value->version && p->lines.value.bare)
        cnk_gateway_refuse(&p->call, 422, "the topic's value.schema names the subject '%s', and the registry lacks it",
                           value->subject);
    else
        begin_reading(p);
}

/* Returns both texts as one string in the arena, or NULL without memory. */
static char *join(cnk_gateway_call *call, cnk_text start, const char *end) {
    char *text = cnk_arena_alloc(&call->arena, start.len + strlen(end) + 1);
    if (!text) return NULL;
    memcpy(text, start.p, start.len);
    memcpy(text + start.len, end, strlen(end) + 1);
    return text;
}

/* The topic's value.schema is SUBJECT or SUBJECT:Message. Its values have no frame. Returns false without memory. */
static bool name_value_subject(producing *p, const char *option) {
    cnk_gateway_schema *value = &p->schemas.of[CNK_DECODE_VALUE];
    char *subject =
        option ? join(&p->call, cnk_text_of(option), "") : join(&p->call, cnk_text_of(p->call.name), "-value");
    char *colon = option && subject ? strrchr(subject, ':') : NULL;
    if (colon) *colon = '\0';
    if (colon && !p->lines.value.message) p->lines.value.message = colon + 1;
    p->lines.value.bare = option != NULL;
    value->subject = subject;
    return subject != NULL;
}

static void find_schemas(producing *p) {
    cnk_gateway_call *call = &p->call;
    cnk_gateway_schema *key = &p->schemas.of[CNK_DECODE_KEY], *value = &p->schemas.of[CNK_DECODE_VALUE];
    const cnk_meta_topic *topic = cnk_gateway_topic(call, call->name);
    const char *option = topic ? cnk_meta_topic_config(topic, CNK_DECODE_OPTION) : NULL;
    const bool has_keys = p->lines.common.spec.key || p->lines.form == CNK_GATEWAY_ENVELOPES;
    if (option && !option[0]) option = NULL;
    key->id = -1;
    value->id = (int32_t)cnk_gateway_number(&call->arguments, "schema", -1);
    if (value->id < 0 && !option && !cnk_gateway_schemas_may_exist(call)) {
        begin_reading(p);
        return;
    }
    p->lines.key.takes_words = true;
    p->lines.value.message = cnk_gateway_text(&call->arguments, "message").p;
    if (has_keys) key->subject = join(call, cnk_text_of(call->name), "-key");
    if ((has_keys && !key->subject) || (value->id < 0 && !name_value_subject(p, option)))
        cnk_gateway_refuse(call, 503, NO_MEMORY);
    else
        cnk_gateway_schemas_find(call, &p->schemas, on_schemas);
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

static bool is_header_name(cnk_text name) {
    return name.len > 0 &&
           strspn(name.p, "-._0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") == name.len;
}

static bool is_credential(const char *name) {
    return strcasecmp(name, "Authorization") == 0 || strcasecmp(name, "Proxy-Authorization") == 0 ||
           strcasecmp(name, "X-API-Key") == 0 || strcasecmp(name, "Cookie") == 0;
}

/* Returns NULL, or why the argument is refused. A header that the request lacks leaves `ret->key` NULL. */
static const char *read_header(const cnk_gateway_argument *a, const cnk_http_request *r, cnk_record_header *ret) {
    const bool copies = strcmp(a->name, "copy.header") == 0;
    const char *colon = memchr(a->text.p, ':', a->text.len);
    if (!copies && (!colon || colon == a->text.p)) return "the parameter 'header' must be NAME:VALUE";
    if (copies && !is_header_name(a->text)) return "the parameter 'copy.header' must name one HTTP header";
    if (copies && is_credential(a->text.p)) return "the parameter 'copy.header' may not name a header with credentials";
    const size_t name_len = copies ? a->text.len : (size_t)(colon - a->text.p);
    const cnk_text value =
        copies ? cnk_gateway_header(r, a->text.p) : (cnk_text){colon + 1, a->text.len - name_len - 1};
    if (value.p)
        *ret = (cnk_record_header){(const uint8_t *)a->text.p, (const uint8_t *)value.p, (int32_t)name_len,
                                   (int32_t)value.len};
    return NULL;
}

static const char *read_headers(producing *p, const cnk_http_request *r, cnk_record_header *room) {
    const cnk_gateway_arguments *all = &p->call.arguments;
    cnk_record_spec *spec = &p->lines.common.spec;
    spec->headers = room;
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->at[i].name, "header") != 0 && strcmp(all->at[i].name, "copy.header") != 0) continue;
        const char *why = read_header(&all->at[i], r, &room[spec->header_count]);
        if (why) return why;
        spec->header_count += room[spec->header_count].key != NULL;
    }
    return NULL;
}

static const char *read_idempotency_key(producing *p, const cnk_http_request *r) {
    const cnk_text named = cnk_gateway_text(&p->call.arguments, "idempotency.header");
    if (named.p && !is_header_name(named)) return "the parameter 'idempotency.header' must name one HTTP header";
    const cnk_text key = p->append.idempotency_key = cnk_gateway_header(r, named.p ? named.p : "Idempotency-Key");
    if (named.p && !key.p) return "the request lacks the header that idempotency.header names";
    return key.p && key.len == 0 ? CNK_GATEWAY_EMPTY_KEY : NULL;
}

static cnk_gateway_form form_of(const producing *p, const cnk_http_request *r, bool raw) {
    if (cnk_gateway_number(&p->call.arguments, "envelope", 0)) return CNK_GATEWAY_ENVELOPES;
    if (!cnk_gateway_has_type(r, "application/x-ndjson") && !cnk_gateway_has_type(r, "application/ndjson") &&
        !cnk_gateway_has_type(r, "application/jsonl"))
        return CNK_GATEWAY_WHOLE;
    return raw ? CNK_GATEWAY_TEXT_LINES : CNK_GATEWAY_JSON_LINES;
}

static void begin(cnk_gateway_call *call, const cnk_http_request *r) {
    producing *p = (producing *)call;
    const cnk_gateway_arguments *arguments = &call->arguments;
    const cnk_text key = cnk_gateway_text(arguments, "key");
    const bool raw = cnk_gateway_number(arguments, "raw", 0);
    if (!cnk_gateway_require_producer(call)) return;
    cnk_record_header *headers = cnk_gateway_array(call, arguments->count + 1, sizeof *headers);
    if (!headers) {
        cnk_gateway_refuse(call, 503, NO_MEMORY);
        return;
    }
    p->why = (chronik_error)CHRONIK_ERROR_INIT;
    p->lines.form = form_of(p, r, raw);
    p->lines.common = (cnk_gateway_record){.spec = {.timestamp = -1, .key = key.p, .key_len = key.len},
                                           .partition = (int32_t)cnk_gateway_number(arguments, "partition", -1)};
    const char *why = read_headers(p, r, headers);
    if (!why) why = read_idempotency_key(p, r);
    if (!why && raw && cnk_gateway_text(arguments, "schema").p) why = "give raw=true or schema=ID, not both";
    if (why)
        cnk_gateway_refuse(call, 400, "%s", why);
    else if (raw)
        begin_reading(p);
    else
        find_schemas(p);
}

static void free_producing(cnk_gateway_call *call) { cnk_gateway_schemas_free(&((producing *)call)->schemas); }

const cnk_gateway_handler cnk_gateway_produce_handler = {
    .size = sizeof(producing),
    .access = REST_RECORDS_WRITE,
    .takes_records = true,
    .parameters = parameters,
    .begin = begin,
    .cancel = cnk_gateway_append_cancel,
    .free = free_producing,
    .summary = "Append the body as one record, whatever its type. With application/x-ndjson, each line is a record",
    .body = "{\"example\":{\"id\":7}}",
    .type = "Produced",
    .answer =
        "{\"topic\":\"orders\",\"partitions\":[{\"partition\":0,\"offset\":0,\"count\":1,\"state\":\"stored\"}]}"};
