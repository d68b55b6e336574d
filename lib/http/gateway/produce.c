/* POST /_topics/T/records (N12 to N15). The call's shard; the job has the call's arena while it runs.
 *
 *     rights, quota, parameters ─► find the schemas ─► read the body, in a job if that is long ─► append ─► answer */
#include <stdarg.h>
#include <stdio.h>

#include "http/gateway/handlers.h"
#include "http/gateway/key_forms.h"
#include "http/gateway/lines.h"
#include "http/gateway/printer.h"
#include "http/gateway/replaced.h"
#include "http/gateway/schedule.h"
#include "http/gateway/schemas.h"
#include "node/dispatch/record_json.h"
#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "schemas/registry/image.h"

enum { INLINE_BYTES_MAX = 64 << 10 }; /* of a body that the shard's own thread reads */
#define KEPT_SCHEMA "kept.encoding"
#define NO_MEMORY "the node is out of memory; try again"

typedef struct producing {
    cnk_api_call call;
    cnk_gateway_schemas schemas;
    cnk_gateway_lines lines;
    cnk_gateway_printer finder; /* of the schemas that lines name; it prints nothing */
    cnk_gateway_schedule schedule;
    cnk_gateway_replaced replaced;
    cnk_api_append append;
    chronik_error why;
    char misfit[sizeof((chronik_error *)0)->text + 320];
    int misfit_status;
} producing;

bool cnk_gateway_require_topic(cnk_api_call *call) {
    const cnk_http_request *r = call->request;
    chronik_error err = CHRONIK_ERROR_INIT;

    /* A record in this topic changes a schema, so it needs what a change below /registry needs. */
    if (strcmp(call->name, CNK_REGISTRY_TOPIC) == 0 && !r->principal && !cnk_api_shows_key(r)) {
        cnk_api_audit_request(r, "refused");
        cnk_api_refuse(call, 401,
                       "this topic holds the registry's schemas, so log in, or send the admin key as X-API-Key");
        return false;
    }

    cnk_http_wait(call->waiter, CNK_API_JOB_WAIT_MS);
    if (cnk_topic_name_check(call->name, strlen(call->name), &err) == 0) return true;

    cnk_api_refuse(call, 400, "%s", err.text);
    return false;
}

const cnk_http_param cnk_gateway_produce_parameters[] = {
    {"key", CNK_HTTP_TEXT, .description = "The key of each record. It chooses the partition"},
    {"partition", CNK_HTTP_NUMBER, 0, INT32_MAX, .description = "The partition of each record"},
    {"header", CNK_HTTP_TEXTS, .description = "NAME:VALUE, a header of each record"},
    {"copy.header", CNK_HTTP_TEXTS, .description = "The name of an HTTP header that becomes a header of each record"},
    {"idempotency.header", CNK_HTTP_TEXT, .description = "The name of the HTTP header that stands for Idempotency-Key"},
    {"at", CNK_HTTP_TEXT, .description = "Schedules the records for this time: ISO 8601 with a zone, or Unix time"},
    {"in", CNK_HTTP_TEXT, .description = "Schedules the records for so much later, such as 90s or 1h30m"},
    {"envelope", CNK_HTTP_FLAG, .words = CNK_HTTP_EMPTY_WORD,
     .description = "Each line of the body is an object of the type Envelope"},
    {"schema", CNK_HTTP_NUMBER, 0, INT32_MAX,
     .description = "The id of the values' schema, instead of the subject TOPIC-value"},
    {"message", CNK_HTTP_TEXT, .description = "The values' Protobuf type, instead of the schema's first"},
    {"raw", CNK_HTTP_FLAG, .words = CNK_HTTP_EMPTY_WORD,
     .description = "No schema of the topic encodes the records, and lines need not be JSON"},
    {KEPT_SCHEMA, CNK_HTTP_NUMBER, 0, INT32_MAX,
     .description =
         "With raw: also cancels the scheduled records under each key's encodings, except by this schema id"},
    {0}};

/* ---- the answer ----------------------------------------------------------------------------------------------------- */

static void put_outcome(producing *p, const cnk_api_outcome *o) {
    static const char *const states[] = {
        [CNK_API_NOT_STORED] = "not stored", [CNK_API_STORED] = "stored", [CNK_API_UNKNOWN] = "unknown"};
    cnk_writer *w = &p->call.body;
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", o->partition);
    cnk_json_int_or_null(w, "offset", !o->error, o->offset);
    cnk_json_uint(w, "count", o->count);
    cnk_json_string(w, "state", states[o->state]);
    if (o->duplicate) cnk_json_bool(w, "duplicate", true);
    if (o->match == CNK_API_DIFFERENT) cnk_json_bool(w, "differs", true);
    if (o->match == CNK_API_NOT_COMPARED) cnk_json_null(w, "differs");
    if (o->error) {
        cnk_json_string(w, "error", o->why);
        cnk_json_array(w, "lines");
        for (uint32_t i = o->first; i != CNK_API_NO_RECORD; i = p->lines.records[i].next)
            cnk_json_uint(w, NULL, p->lines.numbers[i]);
        cnk_json_array_end(w);
    }
    cnk_json_object_end(w);
}

/* The first try has computed another due time. */
static bool is_retry_with_delay(const producing *p) {
    return p->append.relative_stamp_ms && p->append.outcomes && p->append.outcomes->duplicate;
}

static void on_appended(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    const cnk_api_outcome *worst = p->append.worst;
    cnk_writer *w = &p->call.body;
    bool duplicate = false;
    if (worst && worst->partition < 0) {
        if (p->append.misfit && (worst->error == CHRONIK_EPROTO || worst->error == CHRONIK_EUNKNOWNTOPIC))
            cnk_api_refuse(&p->call, p->misfit_status, "%s", p->misfit);
        else if (p->append.at_fault != CNK_API_NO_RECORD && p->lines.form != CNK_GATEWAY_WHOLE)
            cnk_api_refuse(&p->call, worst->status, "line %u: %s", (unsigned)p->lines.numbers[p->append.at_fault],
                           worst->why);
        else
            cnk_api_refuse(&p->call, worst->status, "%s", worst->why);
        return;
    }
    cnk_json_object(w, NULL);
    if (worst) cnk_json_string(w, "error", worst->why);
    cnk_json_string(w, "topic", p->schedule.topic);
    if (p->schedule.due_ms && !is_retry_with_delay(p)) cnk_json_int(w, "due_ms", p->schedule.due_ms);
    if (p->replaced.own > 0 && !worst) cnk_json_uint(w, "replaced", p->replaced.own);
    cnk_json_array(w, "partitions");
    for (const cnk_api_outcome *o = p->append.outcomes; o; o = o->next) {
        put_outcome(p, o);
        duplicate |= o->duplicate;
    }
    cnk_json_array_end(w);
    if (p->append.warning) cnk_json_string(w, "warning", p->append.warning);
    if (duplicate) cnk_json_bool(w, "duplicate", true);
    if (p->lines.key.schema && !p->lines.named[CNK_DECODE_KEY] && !duplicate)
        cnk_json_int(w, "key_schema_id", p->lines.key.id);
    if (p->lines.value.schema && !p->lines.named[CNK_DECODE_VALUE] && !duplicate)
        cnk_json_int(w, "value_schema_id", p->lines.value.id);
    cnk_json_finish(w);
    cnk_api_answer(&p->call, worst ? worst->status : 200);
}

static void on_replaced(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    const cnk_api_outcome *worst = p->replaced.tombstones.worst;
    if (worst)
        cnk_api_refuse(&p->call, 504,
                       "the records are stored, but those with the same keys in an earlier key schema may still wait. "
                       "Repeat the request with a new idempotency key, or with none. The cause: %s",
                       worst->why);
    else
        on_appended(task);
}

/* A retry may have stored its records under an earlier key schema, so it cancels nothing. */
static void on_stored(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    cnk_api_append *tombstones = &p->replaced.tombstones;
    bool is_new = false;
    for (const cnk_api_outcome *o = p->append.outcomes; o; o = o->next) is_new |= !o->duplicate;

    tombstones->topic = p->schedule.topic;
    tombstones->keyless = true;
    if (tombstones->count > 0 && is_new && !p->append.worst)
        cnk_api_append_run(&p->call, tombstones, on_replaced);
    else
        on_appended(task);
}

static void on_tried(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    cnk_gateway_schedule_append(&p->call, &p->schedule, &p->append, on_stored);
}

/* ---- the body ------------------------------------------------------------------------------------------------------- */

static bool keys_are_ids(const producing *p) {
    return p->schedule.topic != p->schedule.target && !p->schedule.keys_order;
}

static int read_body(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    const bool encodes_keys = p->replaced.kept_schema_id < 0;
    int rc = encodes_keys ? cnk_gateway_schema_parse(&p->schemas.of[CNK_DECODE_KEY], &p->why, &p->lines.key) : 0;
    if (!rc) rc = cnk_gateway_schema_parse(&p->schemas.of[CNK_DECODE_VALUE], &p->why, &p->lines.value);
    if (!rc) rc = cnk_gateway_lines_read(&p->lines, p->call.content, &p->call.arena, &p->why);
    if (rc || !keys_are_ids(p)) return rc;

    return cnk_gateway_replaced_find(&p->lines, &p->schemas.of[CNK_DECODE_KEY], &p->call.arena, &p->why, &p->replaced);
}

/* A schema refuses the body. With an idempotency key, an earlier schema may have let it in. */
static void refuse_misfit(producing *p, int status, const char *format, ...) CHRONIK_PRINTF(3, 4);
static void refuse_misfit(producing *p, int status, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(p->misfit, sizeof p->misfit, format, arguments);
    va_end(arguments);
    p->misfit_status = status;
    p->append.topic = p->schedule.topic;
    p->append.count = p->append.idempotency_key.p ? cnk_gateway_lines_count(p->lines.form, p->call.content) : 0;
    p->append.misfit = p->misfit;
    p->append.time_hash = p->schedule.time_hash;
    if (p->append.count > 0 && p->append.count <= CNK_API_RECORDS_MAX)
        cnk_api_append_run(&p->call, &p->append, on_appended);
    else
        cnk_api_refuse(&p->call, status, "%s", p->misfit);
}

static void refuse_body(producing *p, int error) {
    char place[32] = "";
    if (p->lines.line) snprintf(place, sizeof place, "line %u: ", (unsigned)p->lines.line);
    if (error == CHRONIK_ENOMEM)
        cnk_api_refuse_for_memory(&p->call);
    else if (error == CHRONIK_EPROTO && p->lines.part)
        refuse_misfit(p, 422, "%sthe %s %s%s", place, p->lines.part, p->why.text,
                      p->lines.is_own_schema ? "" : ". For bytes that are encoded already, add raw=true");
    else if (error == CHRONIK_EINVAL || error == CHRONIK_ELEADERUNAVAILABLE)
        cnk_api_refuse(&p->call, cnk_api_status_of(error), "%s%s", place, p->why.text);
    else
        refuse_misfit(p, cnk_api_status_of(error), "%s%s", place, p->why.text);
}

static void on_read(cnk_service_task *task);

static void read_on(cnk_service_task *task) {
    const producing *p = cnk_api_call_of(task);
    cnk_service_compute(task, p->call.rt->io, read_body, on_read);
}

/* A line names a schema that is not at hand. */
static void find_named_schema(producing *p) {
    cnk_api_call *call = &p->call;
    if (call->waiter) cnk_http_wait(call->waiter, CNK_API_APPEND_MS);
    if (p->lines.schemas) {
        cnk_gateway_printer_wait(&call->task, &p->finder, read_on);
        return;
    }
    p->lines.schemas = &p->finder.decoder.schemas;
    if (cnk_gateway_printer_open(&p->finder, call->rt, &call->caller, call->name, NULL))
        cnk_api_refuse_for_memory(call);
    else if (!p->lines.schemas->topic)
        refuse_misfit(p, 422, "a line names a schema, but the registry has none. Register it first");
    else
        read_on(&call->task);
}

static void on_read(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    if (task->error == CHRONIK_EAGAIN) {
        find_named_schema(p);
        return;
    }
    if (task->error) {
        refuse_body(p, task->error);
        return;
    }
    /* Other requests of the user may have spent the quota while this one has waited. */
    if (!cnk_api_require_quota(&p->call, CNK_QUOTA_PRODUCE)) return;
    (void)cnk_api_charge(&p->call, CNK_QUOTA_PRODUCE, p->lines.bytes);
    p->append.topic = p->schedule.topic;
    p->append.records = p->lines.records;
    p->append.count = p->lines.count;
    p->append.key_schema_id = p->lines.key.schema ? p->lines.key.id : 0;
    p->append.had_key_schema_ms = p->schemas.of[CNK_DECODE_KEY].existed_ms;
    p->append.doubts_key_schema = p->schemas.may_forget_deletions;
    p->append.creates = true;

    if (p->schedule.due_ms)
        cnk_gateway_schedule_try(&p->call, &p->schedule, &p->append, on_tried);
    else
        cnk_api_append_run(&p->call, &p->append, on_stored);
}

static void begin_reading(producing *p) {
    cnk_service_task *task = &p->call.task;
    const cnk_gateway_schema *key = &p->schemas.of[CNK_DECODE_KEY];
    p->lines.keeps_keys = keys_are_ids(p) && cnk_gateway_key_versions(key) > 0;

    const bool encodes = key->version || p->schemas.of[CNK_DECODE_VALUE].version || p->lines.keeps_keys;
    if (encodes || (p->lines.form != CNK_GATEWAY_WHOLE && p->call.content.len > INLINE_BYTES_MAX)) {
        cnk_service_compute(task, p->call.rt->io, read_body, on_read);
        return;
    }
    task->error = read_body(task);
    on_read(task);
}

/* ---- schemas -------------------------------------------------------------------------------------------------------- */

static void on_schemas(cnk_service_task *task) {
    producing *p = cnk_api_call_of(task);
    const cnk_gateway_schema *value = &p->schemas.of[CNK_DECODE_VALUE];
    if (task->error)
        cnk_api_refuse(&p->call, cnk_api_status_of(task->error),
                       "nothing is stored, since the topic's schema is not known (%s). Try again; or add raw=true "
                       "if the topic has none",
                       task->text);
    else if (!value->version && value->id >= 0)
        refuse_misfit(p, 422, "the registry has no schema with the id %d", (int)value->id);
    else if (!value->version && p->lines.value.bare)
        refuse_misfit(p, 422, "the topic's value.schema names the subject '%s', and the registry lacks it",
                      value->subject);
    else
        begin_reading(p);
}

/* Returns both texts as one string in the arena, or NULL without memory. */
static char *join(cnk_api_call *call, cnk_text start, const char *end) {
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
        option ? join(&p->call, cnk_text_of(option), "") : join(&p->call, cnk_text_of(p->schedule.target), "-value");
    char *colon = option && subject ? strrchr(subject, ':') : NULL;
    if (colon) *colon = '\0';
    if (colon && !p->lines.value.message) p->lines.value.message = colon + 1;
    p->lines.value.bare = option != NULL;
    if (option) p->append.value_encoding = CNK_API_BY_BARE_SCHEMA;
    value->subject = subject;
    return subject != NULL;
}

static void find_schemas(producing *p) {
    cnk_api_call *call = &p->call;
    cnk_gateway_schema *key = &p->schemas.of[CNK_DECODE_KEY], *value = &p->schemas.of[CNK_DECODE_VALUE];
    const cnk_meta_topic *topic = cnk_api_topic(call, p->schedule.target);
    const char *option = topic ? cnk_meta_topic_config(topic, CNK_DECODE_OPTION) : NULL;
    const bool has_keys = p->lines.common.spec.key || p->lines.form == CNK_GATEWAY_ENVELOPES;
    if (option && !option[0]) option = NULL;
    key->id = -1;
    value->id = (int32_t)cnk_http_arg_number(&call->arguments, "schema", -1);
    if (value->id < 0 && !option && !cnk_gateway_schemas_may_exist(call)) {
        begin_reading(p);
        return;
    }
    p->append.key_encoding = CNK_API_BY_TOPIC_SCHEMA;
    if (value->id < 0) p->append.value_encoding = CNK_API_BY_TOPIC_SCHEMA;
    p->lines.key.takes_words = true;
    p->lines.value.message = cnk_http_arg_text(&call->arguments, "message").p;
    if (has_keys) key->subject = join(call, cnk_text_of(p->schedule.target), "-key");
    if ((has_keys && !key->subject) || (value->id < 0 && !name_value_subject(p, option)))
        cnk_api_refuse(call, 503, NO_MEMORY);
    else
        cnk_gateway_schemas_find(call, &p->schemas, on_schemas);
}

/* A raw write needs the key schemas only to name the other forms of its keys. */
static void find_key_schemas(producing *p) {
    cnk_gateway_schema *key = &p->schemas.of[CNK_DECODE_KEY];
    key->id = p->schemas.of[CNK_DECODE_VALUE].id = -1;
    key->subject = join(&p->call, cnk_text_of(p->schedule.target), "-key");

    if (key->subject)
        cnk_gateway_schemas_find(&p->call, &p->schemas, on_schemas);
    else
        cnk_api_refuse(&p->call, 503, NO_MEMORY);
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

/* Returns NULL, or why the argument is refused. */
static const char *check_header(const cnk_http_argument *a) {
    const char *colon = memchr(a->text.p, ':', a->text.len);
    if (strcmp(a->name, "header") == 0 && (!colon || colon == a->text.p))
        return "the parameter 'header' must be NAME:VALUE";
    if (strcmp(a->name, "copy.header") != 0) return NULL;
    if (!is_header_name(a->text)) return "the parameter 'copy.header' must name one HTTP header";
    return is_credential(a->text.p) ? "the parameter 'copy.header' may not name a header with credentials" : NULL;
}

static void put_header(cnk_record_header *all, size_t at, cnk_text name, cnk_text value) {
    if (all)
        all[at] = (cnk_record_header){(const uint8_t *)name.p, (const uint8_t *)value.p, (int32_t)name.len,
                                      (int32_t)value.len};
}

/* Returns the number of the records' common headers, and writes them unless `to` is NULL. */
static size_t list_headers(const cnk_http_arguments *all, const char *head, cnk_record_header *to) {
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++) {
        const cnk_text text = all->at[i].text;
        if (strcmp(all->at[i].name, "header") == 0) {
            const size_t len = (size_t)((const char *)memchr(text.p, ':', text.len) - text.p);
            put_header(to, count++, (cnk_text){text.p, len}, (cnk_text){text.p + len + 1, text.len - len - 1});
        } else if (strcmp(all->at[i].name, "copy.header") == 0) {
            for (cnk_text value = {head, 0}; (value.len = cnk_http_header(value.p, text.p, &value.p)) != SIZE_MAX;)
                put_header(to, count++, text, value);
        }
    }
    return count;
}

/* Returns false without memory. */
static bool read_headers(producing *p, const cnk_http_request *r) {
    cnk_record_header *room =
        cnk_api_array(&p->call, list_headers(&p->call.arguments, r->head, NULL) + 1, sizeof *room);
    p->lines.common.spec.headers = room;
    if (room) p->lines.common.spec.header_count = list_headers(&p->call.arguments, r->head, room);
    return room != NULL;
}

/* Returns false without memory. */
static bool list_copied_headers(producing *p) {
    const cnk_http_arguments *all = &p->call.arguments;
    if (!p->append.idempotency_key.p || all->count == 0) return true;

    cnk_text *names = cnk_api_array(&p->call, all->count, sizeof *names);
    for (size_t i = 0; names && i < all->count; i++)
        if (strcmp(all->at[i].name, "copy.header") == 0) names[p->append.copied_header_count++] = all->at[i].text;
    p->append.copied_headers = names;
    return names != NULL;
}

static const char *read_idempotency_key(producing *p, const cnk_http_request *r) {
    const cnk_text named = cnk_http_arg_text(&p->call.arguments, "idempotency.header");
    if (named.p && !is_header_name(named)) return "the parameter 'idempotency.header' must name one HTTP header";
    const cnk_text key = p->append.idempotency_key = cnk_api_header(r, named.p ? named.p : "Idempotency-Key");
    if (named.p && !key.p) return "the request lacks the header that idempotency.header names";
    return key.p && key.len == 0 ? CNK_API_EMPTY_KEY : NULL;
}

static cnk_gateway_form form_of(const producing *p, const cnk_http_request *r, bool raw) {
    if (cnk_http_arg_number(&p->call.arguments, "envelope", 0)) return CNK_GATEWAY_ENVELOPES;
    if (!cnk_api_has_type(r, "application/x-ndjson") && !cnk_api_has_type(r, "application/ndjson") &&
        !cnk_api_has_type(r, "application/jsonl"))
        return CNK_GATEWAY_WHOLE;
    return raw ? CNK_GATEWAY_TEXT_LINES : CNK_GATEWAY_JSON_LINES;
}

static void begin(cnk_api_call *call, const cnk_http_request *r) {
    producing *p = (producing *)call;
    const cnk_http_arguments *arguments = &call->arguments;
    const cnk_text key = cnk_http_arg_text(arguments, "key");
    const bool raw = cnk_http_arg_number(arguments, "raw", 0);
    if (!cnk_gateway_require_topic(call)) return;
    p->why = (chronik_error)CHRONIK_ERROR_INIT;
    p->lines.form = form_of(p, r, raw);
    p->lines.common = (cnk_api_record){.spec = {.timestamp = -1, .key = key.p, .key_len = key.len},
                                       .partition = (int32_t)cnk_http_arg_number(arguments, "partition", -1)};
    const char *why = NULL;
    for (size_t i = 0; !why && i < arguments->count; i++) why = check_header(&arguments->at[i]);
    if (!why) why = read_idempotency_key(p, r);
    if (!why && cnk_gateway_schedule_read(call, &p->why, &p->schedule)) why = p->why.text;
    if (!why && raw && cnk_http_arg_text(arguments, "schema").p) why = "give raw=true or schema=ID, not both";

    p->replaced.kept_schema_id = (int32_t)cnk_http_arg_number(arguments, KEPT_SCHEMA, -1);
    const bool keeps_schema = p->replaced.kept_schema_id >= 0;
    if (!why && keeps_schema && (!raw || !keys_are_ids(p)))
        why = "the parameter '" KEPT_SCHEMA "' needs raw=true and a scheduling topic";

    if (why)
        cnk_api_refuse(call, 400, "%s", why);
    else if (!read_headers(p, r) || !list_copied_headers(p))
        cnk_api_refuse(call, 503, NO_MEMORY);
    else if (keeps_schema && cnk_gateway_schemas_may_exist(call))
        find_key_schemas(p);
    else if (raw)
        begin_reading(p);
    else
        find_schemas(p);
}

static void free_producing(cnk_api_call *call) {
    cnk_gateway_schemas_free(&((producing *)call)->schemas);
    cnk_gateway_printer_end(&((producing *)call)->finder);
}

const cnk_api_handler cnk_gateway_produce_handler = {
    .size = sizeof(producing), .begin = begin, .cancel = cnk_api_append_cancel, .free = free_producing};
