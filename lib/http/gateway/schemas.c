/* See schemas.h. The registry lives on shard 0, so each operation is a message to that shard, and one back. */
#include "http/gateway/schemas.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "schemas/registry/call.h"
#include "schemas/registry/version.h"

enum { TRIES_MAX = 3 }; /* each waits CNK_REGISTRY_LEADER_WAIT_MS, so that an election passes */
/* For so long a node of a cluster believes the metadata's leader that there is no _schemas. */
#define ABSENCE_FRESH_NS UINT64_C(1000000000)

static void post_to(const chronik_loop *loop, chronik_post *post, void (*run)(chronik_post *post)) {
    post->run = run;
    loop->ops->post(loop->self, post);
}

static uint64_t now_ns(const chronik_loop *loop) { return loop->ops->now_ns(loop->self); }

/* ---- finding -------------------------------------------------------------------------------------------------------- */

static void look_up(chronik_post *post);

static const cnk_meta_topic *topic_of(const cnk_shard *shard) {
    return cnk_meta_topic_by_name(cnk_shard_image(shard), CNK_REGISTRY_TOPIC, strlen(CNK_REGISTRY_TOPIC));
}

bool cnk_gateway_schemas_may_exist(const cnk_api_call *call) {
    const cnk_shard *shard = call->task.shard;
    if (call->rt->decode->outside || topic_of(shard)) return true;
    return cnk_shard_image(shard)->features[CNK_FEATURE_CLUSTER] > 0 &&
           now_ns(cnk_shard_loop(shard)) >= atomic_load(&call->rest->no_schemas_until_ns);
}

static void on_found(chronik_post *post) {
    cnk_gateway_schemas *s = CNK_CONTAINER(post, cnk_gateway_schemas, post);
    const char *why = s->error == CHRONIK_EPROTO ? cnk_decode_problem_text(s->lookup.problem) : s->lookup.why;
    cnk_service_task_end(&s->call->task, s->error, why);
}

/* Only a tombstone shows a permanent deletion. */
static bool may_forget_deletions(const cnk_api_call *call) {
    const cnk_meta_topic *topic = topic_of(call->task.shard);
    return call->rt->decode->outside ||
           (topic && topic->settings.delete_retention_ms < CNK_LOG_KEY_KEPT_S * INT64_C(1000));
}

static int64_t existed_ms(const cnk_decode_lookup *l) {
    const cnk_registry_image *image = l->session->image;
    if (l->version || !l->subject || !image) return 0;

    const char *subject = cnk_registry_subject_for(image, l->subject);
    return cnk_registry_versions(image, subject).count > 0 ? INT64_MAX
                                                           : image->purged_ms[cnk_registry_purge_slot(subject)];
}

static void on_looked_up(cnk_decode_lookup *l) {
    cnk_gateway_schemas *s = CNK_CONTAINER(l, cnk_gateway_schemas, lookup);
    const cnk_decode *decode = s->session.decode;
    /* An image that is behind may lack the latest version, while an id always means the same. */
    const bool unavailable = l->problem == CNK_DECODE_UNAVAILABLE || (s->session.error && l->subject);
    if (unavailable) {
        cnk_registry_image_unref(l->image);
        const bool again = !decode->outside && s->session.error != CHRONIK_ESHUTDOWN && ++s->tries < TRIES_MAX;
        if (!again) s->error = CHRONIK_ELEADERUNAVAILABLE;
        cnk_decode_session_reset(&s->session);
    } else {
        s->of[s->part].existed_ms = existed_ms(l);
        const bool is_deleted = !l->image && s->of[s->part].existed_ms == INT64_MAX;
        s->of[s->part].image = is_deleted ? cnk_registry_image_ref(s->session.image) : l->image;
        s->of[s->part++].version = l->version;
        if (l->problem != CNK_DECODE_FINE && l->problem != CNK_DECODE_UNKNOWN) s->error = CHRONIK_EPROTO;
        if (!decode->outside && !s->session.error && !s->session.image)
            atomic_store(&s->call->rest->no_schemas_until_ns, s->begun_ns + ABSENCE_FRESH_NS);
    }
    post_to(decode->loop, &s->post, look_up);
}

static void look_up(chronik_post *post) {
    cnk_gateway_schemas *s = CNK_CONTAINER(post, cnk_gateway_schemas, post);
    while (s->part < CNK_DECODE_PARTS && !s->of[s->part].subject && s->of[s->part].id < 0) s->part++;
    if (s->part == CNK_DECODE_PARTS || s->error) {
        cnk_decode_session_end(&s->session);
        post_to(cnk_shard_loop(s->call->task.shard), post, on_found);
        return;
    }
    /* Unlike a search, it also needs the schemas if this shard has not heard of their topic yet. */
    s->session.decode = s->call->rt->decode;
    s->session.confirm = true;
    s->lookup = (cnk_decode_lookup){
        .session = &s->session, .name.kind = CNK_DECODE_BY_ID, .subject = s->of[s->part].subject, .done = on_looked_up};
    snprintf(s->scope, sizeof s->scope, "%.249s-%s", s->call->name, s->part == CNK_DECODE_KEY ? "key" : "value");
    s->lookup.scope = s->scope;
    cnk_store_be32(s->lookup.name.bytes, (uint32_t)s->of[s->part].id);
    cnk_decode_lookup_begin(&s->lookup);
}

void cnk_gateway_schemas_find(cnk_api_call *call, cnk_gateway_schemas *s, cnk_service_step *next) {
    s->call = call;
    s->may_forget_deletions = may_forget_deletions(call);
    cnk_permit_take(&s->session.permit, &call->caller.context);
    s->begun_ns = now_ns(cnk_shard_loop(call->task.shard));
    if (call->waiter) cnk_http_wait(call->waiter, (int64_t)TRIES_MAX * CNK_REGISTRY_LEADER_WAIT_MS);
    cnk_service_task_begin(&call->task, NULL, next);
    post_to(call->rt->decode->loop, &s->post, look_up);
}

int cnk_gateway_schema_parse(const cnk_gateway_schema *s, chronik_error *err, cnk_gateway_encoder *encoder) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!s->version) return 0;
    encoder->id = s->version->id;
    const int rc = cnk_registry_schema(s->image, s->version, &why, &encoder->schema);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    return cnk_error(err, CHRONIK_EPROTO, 0, "the schema with the id %d is invalid: %s", (int)encoder->id, why.text);
}

void cnk_gateway_schemas_free(cnk_gateway_schemas *s) {
    for (size_t i = 0; i < CNK_DECODE_PARTS; i++) cnk_registry_image_unref(s->of[i].image);
}

/* ---- registering ---------------------------------------------------------------------------------------------------- */

typedef struct registering {
    cnk_api_call *call;
    cnk_gateway_registration *asked;
    chronik_post post;
    cnk_writer content;
    cnk_registry_call registry;
    cnk_http_arguments arguments;
    cnk_runtime_caller user; /* the call's, on the registry's shard */
} registering;

static void on_registered(chronik_post *post) {
    registering *g = CNK_CONTAINER(post, registering, post);
    cnk_api_call *call = g->call;
    cnk_registry_request *q = &g->registry.request;
    const cnk_json_value *answer = NULL;
    const bool read = q->body.len > 0 && cnk_json_tree(q->body.data, q->body.len, &call->arena, NULL, &answer) == 0;
    g->asked->code = read ? q->code : REGISTRY_BUSY;
    g->asked->why = read ? cnk_registry_member_text(answer, "message") : "the node is out of memory; try again";
    g->asked->id = read ? cnk_registry_member_number(answer, "id") : -1;
    g->asked->is_new = q->code == 0 && q->batch.len > 0;
    if (g->asked->is_new && !g->asked->dry_run) cnk_api_audit_change(call, "POST", "subject", g->asked->subject);
    cnk_registry_answer_clear(q);
    cnk_writer_free(&g->content);
    cnk_free(g);
    cnk_service_task_end(&call->task, 0, NULL);
}

static void on_registry_done(cnk_registry_call *registry) {
    registering *g = CNK_CONTAINER(registry, registering, registry);
    post_to(cnk_shard_loop(g->call->task.shard), &g->post, on_registered);
}

/* The caller's own shard has checked the permission. The schema counts for the caller's share. */
static void begin_registry_call(chronik_post *post) {
    registering *g = CNK_CONTAINER(post, registering, post);
    const cnk_runtime *rt = g->call->rt;
    const char *mode = cnk_conf_text(rt->conf, CNK_CONF_REGISTRY);
    cnk_registry_call *c = &g->registry;
    g->arguments.names[0] = cnk_text_of(g->asked->subject);
    int code = cnk_registry_request_set(&c->request, REGISTRY_REGISTER, CNK_RIGHT_WRITE, true, &g->arguments);
    if (!code && g->content.error) code = cnk_registry_fail(&c->request, g->content.error);
    if (!code && (strcmp(mode, "off") == 0 || rt->decode->outside))
        code =
            cnk_registry_refuse(&c->request, REGISTRY_NOT_PERMITTED,
                                "This node has schema.registry=off or schema.registry.url, so it registers no schemas. "
                                "Register the schema first, and send its id.");
    c->request.content = (cnk_text){(const char *)g->content.data, g->content.len};
    const cnk_runtime_caller *asked = &g->call->caller;
    cnk_runtime_caller_init(&g->user, g->call->rt, asked->context.asker ? asked->principal : NULL,
                            asked->context.anywhere == CNK_ANYWHERE_HOST ? NULL : asked->context.peer);
    c->user = &g->user.context;
    c->dry_run = g->asked->dry_run;
    c->vouched = rt->authorizer.enforced;
    c->takes_over = strcmp(mode, "on") == 0;
    c->done = on_registry_done;
    if (code || cnk_registry_call_begin(rt->registry, c)) on_registry_done(c);
}

void cnk_gateway_schema_register(cnk_api_call *call, cnk_gateway_registration *asked, cnk_service_step *next) {
    registering *g = cnk_calloc(1, sizeof *g);
    cnk_service_task_begin(&call->task, NULL, next);
    if (!g) {
        asked->code = REGISTRY_BUSY;
        asked->why = "the node is out of memory; try again";
        cnk_service_task_end(&call->task, 0, NULL);
        return;
    }
    g->call = call;
    g->asked = asked;
    cnk_writer_growing(&g->content, CNK_HTTP_CONTENT_MAX);
    cnk_json_object(&g->content, NULL);
    cnk_json_string(&g->content, "schemaType", cnk_schema_type_name(asked->type));
    cnk_json_text(&g->content, "schema", asked->text);
    cnk_json_finish(&g->content);
    if (call->waiter) cnk_http_wait(call->waiter, CNK_REGISTRY_CALL_TIMEOUT_MS);
    post_to(call->rt->decode->loop, &g->post, begin_registry_call);
}
