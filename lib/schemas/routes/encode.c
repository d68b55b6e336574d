/* POST /admin/topics/{topic}/encode: turns JSON into a framed key or value, by a schema of the registry. It changes nothing.
 * `json` is one value, and `texts` are many. `originals` has the stored form of each text; `bare` lists those that keep its header.
 *
 *     look the schema up ─► a job parses it and encodes ─► the answer
 *
 * Owner: shard 0's thread; the job has the call's body while it runs. */
#include "node/dispatch/call.h"
#include "schemas/routes/routes.h"

#include <stdio.h>

#include "node/dispatch/types.h"
#include "platform/base/base64.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "schemas/decode/decode.h"
#include "schemas/registry/call.h"
#include "schemas/routes/encode_text.h"
#include "schemas/schema/schema.h"

typedef struct encoding {
    cnk_api_call call;
    char subject[CNK_DECODE_SUBJECT_BYTES];
    cnk_decode_session session; /* it ends after the job, which needs its permit */
    cnk_decode_lookup lookup;
    chronik_job job;
    int error;
    chronik_error why;
} encoding;

static cnk_rest_target target_of(const encoding *e) {
    const bool is_key = cnk_json_is(cnk_json_member(e->call.asked, "part"), "key");
    const bool is_named = e->lookup.subject || cnk_json_member(e->call.asked, "subject");
    return (cnk_rest_target){.image = e->lookup.image,
                             .version = e->lookup.version,
                             .permit = &e->session.permit,
                             .subject = is_named ? e->subject : NULL,
                             .message = cnk_api_text(e->call.asked, "message").p,
                             .part = is_key ? CNK_DECODE_KEY : CNK_DECODE_VALUE};
}

static int read_base64(encoding *e, const cnk_json_value *original, const char *name, cnk_arena *arena, cnk_text *ret) {
    const cnk_text coded = cnk_api_text(original, name);
    if (!coded.p) return 0;
    char *bytes = cnk_arena_alloc(arena, coded.len + 1);
    if (!bytes) return CHRONIK_ENOMEM;
    ret->p = bytes;
    if (cnk_base64_decode(CNK_BASE64_STANDARD, coded, bytes, &ret->len)) return 0;
    return cnk_error(&e->why, CHRONIK_EINVAL, 0, "the original's '%s' is not base64", name);
}

/* `original` may be NULL. */
static int encode_text(encoding *e, cnk_text text, const cnk_json_value *original, cnk_writer *value,
                       bool *ret_is_bare) {
    const cnk_rest_target target = target_of(e);
    cnk_rest_original o = {.message = cnk_api_text(original, "message").p};
    cnk_arena arena = {0};
    e->why.code = 0;
    int rc = read_base64(e, original, "bytes", &arena, &o.bytes);
    if (!rc) rc = read_base64(e, original, "header", &arena, &o.header);
    if (!rc) rc = cnk_rest_encode_text(&target, text, &o, value, &e->why, ret_is_bare);
    cnk_arena_free(&arena);
    return rc;
}

/* The list ends before the first text that does not fit, or when the answer is full. */
static int encode_texts(encoding *e, const cnk_json_value *texts, cnk_writer *value) {
    const cnk_json_value *originals = cnk_json_member(e->call.asked, "originals");
    const cnk_json_value *original = originals ? originals->first : NULL;
    cnk_writer *body = &e->call.body;
    bool *is_bare = cnk_calloc(texts->count + 1, sizeof *is_bare);
    size_t count = 0;
    int rc = 0;
    if (!is_bare) return CHRONIK_ENOMEM;
    cnk_json_array(body, "encoded");
    for (const cnk_json_value *t = texts->first; t && !rc && body->len < CNK_HTTP_CONTENT_MAX; t = t->next) {
        rc = encode_text(e, t->text, original, value, &is_bare[count++]);
        if (!rc) cnk_json_base64(body, NULL, value->data, value->len);
        if (original) original = original->next;
    }
    cnk_json_array_end(body);
    if (originals) {
        cnk_json_array(body, "bare");
        for (size_t i = 0; i < count; i++)
            if (is_bare[i]) cnk_json_uint(body, NULL, i);
        cnk_json_array_end(body);
    }
    cnk_free(is_bare);
    if (rc) cnk_json_string(body, "error", e->why.code ? e->why.text : chronik_strerror(rc));
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

static int64_t encode(chronik_job *job) {
    encoding *e = CNK_CONTAINER(job, encoding, job);
    const cnk_json_value *texts = cnk_json_member(e->call.asked, "texts");
    const cnk_rest_target target = target_of(e);
    const cnk_schema *schema;
    cnk_writer value;
    e->error = cnk_registry_schema(e->lookup.image, e->lookup.version, &e->why, &schema);
    if (e->error) return CHRONIK_JOB_DONE;
    cnk_writer_growing(&value, 0);
    if (!texts) e->error = cnk_rest_encode_json(&target, cnk_api_text(e->call.asked, "json"), &value, &e->why);
    if (!e->error) {
        cnk_json_object(&e->call.body, NULL);
        if (texts)
            e->error = encode_texts(e, texts, &value);
        else
            cnk_json_base64(&e->call.body, "base64", value.data, value.len);
        cnk_json_int(&e->call.body, "id", e->lookup.version->id);
        cnk_json_finish(&e->call.body);
    }
    cnk_writer_free(&value);
    return CHRONIK_JOB_DONE;
}

static void encoded(chronik_job *job) {
    encoding *e = CNK_CONTAINER(job, encoding, job);
    cnk_registry_image_unref(e->lookup.image);
    cnk_decode_session_end(&e->session);
    if (e->error)
        cnk_api_refuse(&e->call, cnk_api_admin_status_of(e->error), "%s",
                       e->why.code ? e->why.text : chronik_strerror(e->error));
    else
        cnk_api_answer(&e->call, 200);
}

static void refuse_lookup(encoding *e, cnk_decode_problem problem) {
    const cnk_decode_lookup *l = &e->lookup;
    char why[2 * CNK_DECODE_WHY_BYTES];
    cnk_registry_image_unref(l->image);
    if (problem == CNK_DECODE_UNAVAILABLE)
        snprintf(why, sizeof why, "%s; try again", l->why);
    else if (problem == CNK_DECODE_UNKNOWN && l->subject)
        snprintf(why, sizeof why, "the registry has no subject '%.255s'", l->subject);
    else if (problem == CNK_DECODE_UNKNOWN)
        snprintf(why, sizeof why, "the registry has no schema with this id");
    else
        snprintf(why, sizeof why, "%s", cnk_decode_problem_text(problem));
    cnk_api_refuse(&e->call,
                   problem == CNK_DECODE_UNAVAILABLE ? 503
                   : problem == CNK_DECODE_UNKNOWN   ? 404
                                                     : 422,
                   "%s", why);
}

static void looked_up(cnk_decode_lookup *l) {
    encoding *e = CNK_CONTAINER(l, encoding, lookup);
    const cnk_runtime *rt = e->call.rt;
    /* An image that is behind may lack the latest version, while an id always means the same. */
    const cnk_decode_problem problem = e->session.error && l->subject ? CNK_DECODE_UNAVAILABLE : l->problem;
    if (problem) {
        cnk_decode_session_end(&e->session);
        refuse_lookup(e, problem);
        return;
    }
    e->job = (chronik_job){.loop = rt->shards[0].loop, .step = encode, .done = encoded};
    rt->io->jobs_ops->submit(rt->io->jobs, CHRONIK_LANE_COMPUTE, &e->job);
}

/* Returns 0, or a status with its sentence. The rights on a subject are those on its topic. */
static int choose_subject(encoding *e, char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    const cnk_text part = cnk_api_text(e->call.asked, "part"), subject = cnk_api_text(e->call.asked, "subject");
    if ((part.p && !cnk_text_is(part, "key") && !cnk_text_is(part, "value")) || subject.len >= sizeof e->subject) {
        snprintf(ret_why, CNK_RUNTIME_WHY_BYTES, "'part' must be key or value, and 'subject' shorter than 1 KiB");
        return 400;
    }
    if (!subject.p) {
        snprintf(e->subject, sizeof e->subject, "%.249s-%.5s", e->call.name, part.p ? part.p : "value");
        return 0;
    }
    const cnk_text topic = cnk_registry_topic_of(subject.p);
    snprintf(e->subject, sizeof e->subject, "%.*s", (int)topic.len, topic.p);
    if (!cnk_runtime_caller_may(&e->call.caller, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, e->subject, ret_why))
        return 403;
    memcpy(e->subject, subject.p, subject.len + 1);
    return 0;
}

/* Unlike a search, it also needs the schemas in a cluster that does not decode yet. */
static int begin(cnk_api_call *call, cnk_http_request *r) {
    encoding *e = (encoding *)call;
    char why[CNK_RUNTIME_WHY_BYTES];
    const int64_t id = cnk_api_number(call->asked, "id");
    if (!cnk_json_member(call->asked, "json") == !cnk_json_member(call->asked, "texts")) {
        cnk_api_refuse(call, 400, "give either 'json' or 'texts'");
        return CNK_HTTP_LATER;
    }
    const int status = choose_subject(e, why);
    if (status) {
        cnk_api_refuse(call, status, "%s", why);
        return CNK_HTTP_LATER;
    }
    e->why = (chronik_error)CHRONIK_ERROR_INIT;
    e->session.decode = cnk_api_of(r)->rt->decode;
    e->session.confirm = true;
    cnk_permit_take(&e->session.permit, &e->call.caller.context);
    e->lookup = (cnk_decode_lookup){.session = &e->session,
                                    .name.kind = CNK_DECODE_BY_ID,
                                    .subject = id < 0 ? e->subject : NULL,
                                    .scope = e->subject,
                                    .done = looked_up};
    cnk_store_be32(e->lookup.name.bytes, (uint32_t)id);
    cnk_decode_lookup_begin(&e->lookup);
    return CNK_HTTP_LATER;
}

static const cnk_api_handler handler = {.size = sizeof(encoding), .run = begin};

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("POST", "/admin/topics/{topic}/encode", ADMIN_CHANGE, READS, TOPIC, WRITE), .handler = &handler,
     .summary = "Turn JSON into a key or a value by a schema of the registry; stores nothing",
     CNK_API_BODY("Unencoded", "{\"id\":1,\"json\":\"7\"}"), .type = "Encoded",
     .example = "{\"base64\":\"AAAAAAEO\",\"id\":1}"},

    {0}};

const cnk_api_table cnk_schemas_encode_routes = {CNK_API_ADMIN_TABLE, .routes = routes};
