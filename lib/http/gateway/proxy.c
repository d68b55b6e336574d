/* POST /topics/T and /topics/T/partitions/P of Confluent's REST Proxy, version 2 (N19). The call's shard; a job has the
 * call's arena while it runs.
 *
 *     read the body, in a job ─► register its schemas ─► find them by id ─► encode, in a job ─► append ─► answer
 *                          └───────────────────── binary and json ─────────────────────────────────┘
 *
 * A new schema changes how the topic's other producers are encoded, so a refused request must register none. The steps
 * from the registration on therefore begin as a dry run. If a schema is new, they run on copies of the records, and then
 * again in earnest. */
#include "http/gateway/proxy.h"

#include <stdio.h>

#include "http/gateway/handlers.h"
#include "http/gateway/proxy_body.h"
#include "http/gateway/schemas.h"
#include "platform/base/json_writer.h"
#include "replication/meta/link_topic.h"
#include "replication/meta/validation.h"
#include "schemas/schema/validate.h"
#include "schemas/registry/call.h"
#include "schemas/registry/version.h"

/* Confluent's error codes. The first three digits are the HTTP status. */
enum {
    NO_LOGIN = 40101,
    DENIED = 40301,
    NO_TOPIC = 40401,
    NO_PARTITION = 40402,
    NO_KEY_SCHEMA = 42201,
    NO_VALUE_SCHEMA = 42202,
    MISFIT = 42203,
    BAD_SCHEMA = 42205,
    KAFKA_ERROR = 50002,
    RETRIABLE_ERROR = 50003
};

enum { SCRATCH_CHUNK_BYTES = 16 << 10, VALIDATION_STEPS_PER_BYTE = 100 };

#define ANONYMOUS_SCHEMA                                                                                               \
    "this request has registered a schema without authentication. It encodes the JSON that other clients post to "     \
    "this topic. To refuse such requests, set admin.api.key"

typedef struct format {
    const char *name;
    bool has_schemas;
    cnk_schema_type type;
} format;

static const format formats[] = {{"binary", false, CNK_SCHEMA_AVRO},
                                 {"json", false, CNK_SCHEMA_AVRO},
                                 {"avro", true, CNK_SCHEMA_AVRO},
                                 {"jsonschema", true, CNK_SCHEMA_JSON},
                                 {"protobuf", true, CNK_SCHEMA_PROTOBUF}};
static const char *const part_names[CNK_DECODE_PARTS] = {[CNK_DECODE_KEY] = "key", [CNK_DECODE_VALUE] = "value"};

typedef struct proxying {
    cnk_api_call call;
    const format *format;
    cnk_gateway_proxy_body body;
    size_t part;   /* that is being registered, or that the encoder has failed at */
    size_t record; /* that it has failed at, from 1; 0: the schema itself is at fault */
    char subject[CNK_TOPIC_NAME_MAX + sizeof "-value"];
    cnk_gateway_registration registration;
    cnk_gateway_schemas schemas;
    cnk_api_append append;
    chronik_error why;
    char invalid[sizeof((chronik_error *)0)->text + 64]; /* why the topic's validation would refuse a record */
    bool validates[CNK_DECODE_PARTS];                    /* the topic checks these payloads */
    bool is_anonymous, has_registered;
    bool dry_run;
    cnk_api_record *originals; /* while `body` has the dry run's copies */
    cnk_arena scratch;         /* has these copies */
} proxying;

static void register_next(proxying *p);
static cnk_text schema_text(const proxying *p);

void cnk_gateway_proxy_error_put(cnk_writer *to, int status, const char *why) {
    cnk_registry_error_put(to, status == 401 ? NO_LOGIN : status == 403 ? DENIED : status, why);
}

static void refuse(proxying *p, int code, const char *why) {
    cnk_registry_error_put(&p->call.body, code, why);
    cnk_api_answer(&p->call, cnk_registry_status(code));
}

/* ---- appending ------------------------------------------------------------------------------------------------------ */

static int code_of(const cnk_api_outcome *o) {
    if (o->error == CHRONIK_EINVALIDPARTITIONS) return NO_PARTITION;
    if (o->status == 404) return NO_TOPIC;
    if (o->status == 403) return DENIED;
    return o->status == 503 || o->status == 504 ? RETRIABLE_ERROR : KAFKA_ERROR;
}

static void put_offset(cnk_writer *w, const cnk_api_record *r) {
    const cnk_api_outcome *o = r->outcome;
    cnk_json_object(w, NULL);
    cnk_json_int_or_null(w, "partition", r->offset >= 0, o->partition);
    cnk_json_int_or_null(w, "offset", r->offset >= 0, r->offset);
    cnk_json_int_or_null(w, "error_code", o->error != 0, o->error ? code_of(o) : 0);
    cnk_json_string(w, "error", !o->error ? NULL : o->state == CNK_API_UNKNOWN ? "unknown" : "not stored");
    cnk_json_object_end(w);
}

/* Confluent's proxy answers 200 although records have failed, and many clients look no further. Here 200 means stored. */
static void on_appended(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    const cnk_api_outcome *worst = p->append.worst;
    const int code = worst ? code_of(worst) : 0;
    cnk_writer *w = &p->call.body;
    cnk_json_object(w, NULL);
    if (worst) {
        cnk_json_int(w, "error_code", code);
        cnk_json_string(w, "message", worst->why);
    }
    cnk_json_array(w, "offsets");
    for (size_t i = 0; i < p->body.count; i++) put_offset(w, &p->body.records[i]);
    cnk_json_array_end(w);
    cnk_json_int_or_null(w, "key_schema_id", p->schemas.of[CNK_DECODE_KEY].version, p->schemas.of[CNK_DECODE_KEY].id);
    cnk_json_int_or_null(w, "value_schema_id", p->schemas.of[CNK_DECODE_VALUE].version,
                         p->schemas.of[CNK_DECODE_VALUE].id);
    if (p->append.warning)
        cnk_json_string(w, "warning", p->append.warning);
    else if (p->is_anonymous && p->has_registered)
        cnk_json_string(w, "warning", ANONYMOUS_SCHEMA);
    cnk_json_finish(w);
    cnk_api_answer(&p->call, !worst ? 200 : code == NO_PARTITION ? 404 : worst->status);
}

static void on_dry_run_done(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    if (p->append.worst) {
        on_appended(task);
        return;
    }
    cnk_arena_reset(&p->scratch);
    cnk_gateway_schemas_free(&p->schemas);
    p->schemas = (cnk_gateway_schemas){0};
    p->append = (cnk_api_append){.idempotency_key = p->append.idempotency_key};
    p->body.records = p->originals;
    p->dry_run = false;
    p->part = 0;
    register_next(p);
}

static void append(proxying *p) {
    size_t bytes = 0;
    for (size_t i = 0; i < p->body.count; i++) bytes += cnk_api_record_bytes(&p->body.records[i].spec);
    if (bytes > CNK_API_RECORDS_BYTES_MAX) {
        cnk_api_refuse(&p->call, 413, "the encoded records exceed %d MiB; send fewer at once",
                       CNK_API_RECORDS_BYTES_MAX >> 20);
        return;
    }
    if (!p->has_registered && !cnk_api_require_quota(&p->call, CNK_QUOTA_PRODUCE)) return;
    if (!p->dry_run) (void)cnk_api_charge(&p->call, CNK_QUOTA_PRODUCE, bytes);
    p->append.topic = p->call.name;
    p->append.records = p->body.records;
    p->append.count = p->body.count;
    p->append.creates = true;
    if (p->format->has_schemas) p->append.key_encoding = p->append.value_encoding = CNK_API_BY_OWN_SCHEMA;
    p->append.dry_run = p->dry_run;
    cnk_api_append_run(&p->call, &p->append, p->dry_run ? on_dry_run_done : on_appended);
}

/* ---- schemas -------------------------------------------------------------------------------------------------------- */

static bool lacks_id(const proxying *p, size_t part) {
    return p->body.schemas[part].id < 0 && p->body.schemas[part].text.p;
}

static int copy_records(proxying *p) {
    cnk_api_record *copies = cnk_arena_alloc(&p->scratch, p->body.count * sizeof *copies);
    if (!copies) return CHRONIK_ENOMEM;
    p->originals = p->body.records;
    p->body.records = memcpy(copies, p->originals, p->body.count * sizeof *copies);
    return 0;
}

/* The encoder does not check a JSON Schema, and the topic's validation knows only registered schemas. Returns 0 or ENOMEM. */
static int validate(proxying *p, const cnk_schema *schema) {
    const uint64_t steps_max = CNK_SCHEMA_STEPS_MAX + VALIDATION_STEPS_PER_BYTE * (uint64_t)p->call.content.len;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_schema_validator *validator = NULL;
    uint64_t steps = 0;
    size_t count = 0;

    int rc = cnk_schema_validator_new(schema, &validator);
    while (!rc && count < p->body.count && steps < steps_max) {
        const cnk_record_spec *r = &p->originals[count++].spec;
        const cnk_text json =
            p->part == CNK_DECODE_KEY ? (cnk_text){r->key, r->key_len} : (cnk_text){r->value, r->value_len};
        if (json.p) rc = cnk_schema_validate(validator, NULL, json, &steps, &why);
    }
    cnk_schema_validator_unref(validator);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;

    snprintf(p->invalid, sizeof p->invalid, "record %zu, counted from 0, is refused: %s", count - 1, why.text);
    p->append.misfit = p->invalid;
    p->append.misfit_error = CHRONIK_EINVALIDRECORD;
    return 0;
}

/* Lets the dry run find the refusals of the partitions' leaders. */
static void note_topic_rules(proxying *p) {
    const cnk_meta_topic *topic = cnk_api_topic(&p->call, p->call.name);
    if (!topic) return;

    for (size_t i = 0; i < CNK_DECODE_PARTS; i++)
        p->validates[i] =
            p->format->type == CNK_SCHEMA_JSON && (topic->settings.validation[i] & CNK_VALIDATION_PAYLOAD);

    if (topic->settings.link != CNK_TOPIC_FOLLOWING) return;
    p->append.misfit = "The topic follows another cluster. Produce there, or run 'chronik-ctl link promote'";
    p->append.misfit_error = CHRONIK_EPOLICY;
}

static int encode(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    cnk_arena *arena = p->dry_run ? &p->scratch : &p->call.arena;
    if (p->dry_run && copy_records(p)) return CHRONIK_ENOMEM;
    for (p->part = 0; p->part < CNK_DECODE_PARTS; p->part++) {
        cnk_gateway_encoder encoder = {.id = -1, .avro_json = p->format->type == CNK_SCHEMA_AVRO};
        p->record = 0;
        cnk_schema *unregistered = NULL;
        int rc = lacks_id(p, p->part)
                     ? cnk_schema_parse_leniently(p->format->type, schema_text(p), NULL, 0, &p->why, &unregistered)
                     : cnk_gateway_schema_parse(&p->schemas.of[p->part], &p->why, &encoder);
        if (unregistered) encoder.schema = unregistered;
        while (!rc && p->record < p->body.count) {
            cnk_record_spec *r = &p->body.records[p->record++].spec;
            rc = p->part == CNK_DECODE_KEY ? cnk_gateway_encode(&encoder, arena, &p->why, &r->key, &r->key_len)
                                           : cnk_gateway_encode(&encoder, arena, &p->why, &r->value, &r->value_len);
        }
        if (!rc && p->dry_run && p->validates[p->part] && encoder.schema) rc = validate(p, encoder.schema);
        cnk_schema_unref(unregistered);
        if (rc) return rc;
    }
    return 0;
}

static void on_encoded(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    char why[sizeof p->why.text + 64];
    if (task->error == 0) {
        append(p);
    } else if (task->error == CHRONIK_ENOMEM) {
        cnk_api_refuse_for_memory(&p->call);
    } else if (p->record == 0) {
        refuse(p, BAD_SCHEMA, p->why.text);
    } else {
        snprintf(why, sizeof why, "record %zu: the %s %s", p->record, part_names[p->part], p->why.text);
        refuse(p, MISFIT, why);
    }
}

static void on_found(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    const char *type = cnk_schema_type_name(p->format->type);
    char why[100];
    if (task->error) {
        refuse(p, task->error == CHRONIK_EPROTO ? BAD_SCHEMA : RETRIABLE_ERROR, task->text);
        return;
    }
    for (const cnk_gateway_schema *s = p->schemas.of; s < p->schemas.of + CNK_DECODE_PARTS; s++) {
        if (s->id < 0 || (s->version && strcmp(s->version->type, type) == 0)) continue;
        snprintf(why, sizeof why, "the registry has no schema of the type %s with the id %d", type, (int)s->id);
        refuse(p, BAD_SCHEMA, why);
        return;
    }
    if (p->dry_run) note_topic_rules(p);
    cnk_service_compute(task, p->call.rt->io, encode, on_encoded);
}

static void on_registered(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    const int status = cnk_registry_status(p->registration.code);
    if (status != 200) {
        refuse(p, status >= 500 ? RETRIABLE_ERROR : BAD_SCHEMA, p->registration.why);
        return;
    }
    p->has_registered |= !p->dry_run && p->registration.is_new;
    if (p->dry_run && p->registration.is_new)
        p->part++;
    else
        p->body.schemas[p->part].id = p->registration.id;
    register_next(p);
}

/* Confluent's own client sends the name of a primitive Avro type without its quotes. */
static cnk_text schema_text(const proxying *p) {
    static const char *const primitives[] = {"\"boolean\"", "\"int\"",   "\"long\"",  "\"float\"",
                                             "\"double\"",  "\"bytes\"", "\"string\""};
    const cnk_text text = p->body.schemas[p->part].text;
    for (size_t i = 0; p->format->type == CNK_SCHEMA_AVRO && i < sizeof primitives / sizeof *primitives; i++)
        if (cnk_text_equal(text, (cnk_text){primitives[i] + 1, strlen(primitives[i]) - 2}))
            return cnk_text_of(primitives[i]);
    return text;
}

/* An id wins over a text. The right WRITE on the topic is also the right to register its subjects. */
static void register_next(proxying *p) {
    for (; p->part < CNK_DECODE_PARTS; p->part++) {
        p->schemas.of[p->part].id = p->body.schemas[p->part].id;
        if (!lacks_id(p, p->part)) continue;
        snprintf(p->subject, sizeof p->subject, "%.*s-%s", CNK_TOPIC_NAME_MAX, p->call.name, part_names[p->part]);
        p->registration = (cnk_gateway_registration){
            .subject = p->subject, .type = p->format->type, .text = schema_text(p), .dry_run = p->dry_run};
        cnk_gateway_schema_register(&p->call, &p->registration, on_registered);
        return;
    }
    p->dry_run = lacks_id(p, CNK_DECODE_KEY) || lacks_id(p, CNK_DECODE_VALUE);
    cnk_gateway_schemas_find(&p->call, &p->schemas, on_found);
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

static int read_body(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    return cnk_gateway_proxy_body_read(&p->body, p->call.content, &p->call.arena, &p->why);
}

static bool has_schema(const proxying *p, size_t part) {
    return p->body.schemas[part].text.p || p->body.schemas[part].id >= 0;
}

static void on_read(cnk_service_task *task) {
    proxying *p = cnk_api_call_of(task);
    if (task->error == CHRONIK_ENOMEM)
        cnk_api_refuse_for_memory(&p->call);
    else if (task->error)
        refuse(p, cnk_api_status_of(task->error), p->why.text);
    else if (!p->format->has_schemas && (has_schema(p, CNK_DECODE_KEY) || has_schema(p, CNK_DECODE_VALUE)))
        refuse(p, 422, "a schema needs the format avro, jsonschema or protobuf in the Content-Type");
    else if (!p->format->has_schemas)
        append(p);
    else if (p->body.schemas[CNK_DECODE_KEY].used && !has_schema(p, CNK_DECODE_KEY))
        refuse(p, NO_KEY_SCHEMA, "the records have keys, so the request needs key_schema or key_schema_id");
    else if (p->body.schemas[CNK_DECODE_VALUE].used && !has_schema(p, CNK_DECODE_VALUE))
        refuse(p, NO_VALUE_SCHEMA, "the records have values, so the request needs value_schema or value_schema_id");
    else
        register_next(p);
}

/* Version 1 has the same bodies. Confluent's own client names no format for binary. */
static const format *format_of(const cnk_http_request *r) {
    char type[64];
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        for (int version = 2; version >= 1; version--) {
            snprintf(type, sizeof type, "application/vnd.kafka.%s.v%d+json", formats[i].name, version);
            if (cnk_api_has_type(r, type)) return &formats[i];
        }
    const bool plain =
        cnk_api_has_type(r, CNK_GATEWAY_PROXY_TYPE) || cnk_api_has_type(r, "application/vnd.kafka.v1+json");
    return plain ? &formats[0] : NULL;
}

static void begin(cnk_api_call *call, const cnk_http_request *r) {
    proxying *p = (proxying *)call;
    if (!cnk_gateway_require_topic(call)) return;
    p->why = (chronik_error)CHRONIK_ERROR_INIT;
    p->format = format_of(r);
    p->dry_run = p->format && p->format->has_schemas;
    p->is_anonymous = p->dry_run && !r->principal && !cnk_api_shows_key(r);
    cnk_arena_init(&p->scratch, SCRATCH_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    p->body.binary = p->format == &formats[0];
    p->body.partition = call->arguments.names[1].p[0] ? cnk_registry_number(call->arguments.names[1].p) : -1;
    p->append.idempotency_key = cnk_api_header(r, "Idempotency-Key");
    if (!p->format)
        refuse(p, 415,
               "the Content-Type must be application/vnd.kafka.FORMAT.v2+json, where FORMAT is binary, json, avro, "
               "jsonschema or protobuf");
    else if (call->arguments.names[1].p[0] && p->body.partition < 0)
        refuse(p, NO_PARTITION, "the partition in the path must be a number");
    else if (p->append.idempotency_key.p && p->append.idempotency_key.len == 0)
        refuse(p, 400, CNK_API_EMPTY_KEY);
    else
        cnk_service_compute(&call->task, call->rt->io, read_body, on_read);
}

static void free_proxying(cnk_api_call *call) {
    cnk_gateway_schemas_free(&((proxying *)call)->schemas);
    cnk_arena_free(&((proxying *)call)->scratch);
}

const cnk_api_handler cnk_gateway_proxy_produce_handler = {
    .size = sizeof(proxying), .begin = begin, .cancel = cnk_api_append_cancel, .free = free_proxying};
