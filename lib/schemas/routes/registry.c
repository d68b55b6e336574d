/* Checks a user's permission on a subject, and hands the request to registry/call.h. Shard 0's thread. */
#include "schemas/routes/routes.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "node/dispatch/access.h"
#include "platform/http/text.h"
#include "schemas/registry/call.h"

typedef struct registry_call {
    cnk_api_call base;
    cnk_registry_call call;
} registry_call;

/* A subject has no owner, and a restricted user could create any missing topic to become one. */
static cnk_resource resource_of(const registry_call *c, cnk_text *ret_name) {
    const cnk_registry_request *q = &c->call.request;
    const bool needs_administrator = q->right == CNK_RIGHT_ALTER && cnk_shard_is_restricted(&c->base.caller.context);
    const cnk_text topic = needs_administrator ? cnk_text_of("") : cnk_registry_topic_of(q->named);
    *ret_name = topic.len > 0 ? topic : cnk_text_of(CNK_CLUSTER_NAME);
    return topic.len > 0 ? CNK_RESOURCE_TOPIC : CNK_RESOURCE_CLUSTER;
}

/* Refuses a user who lacks the route's right, and audits that. */
static int require_right(registry_call *c) {
    cnk_registry_request *q = &c->call.request;
    char name[CNK_REGISTRY_SUBJECT_BYTES_MAX + 1], denial[CNK_RUNTIME_WHY_BYTES];
    cnk_text text;
    const cnk_resource resource = resource_of(c, &text);
    snprintf(name, sizeof name, "%.*s", (int)text.len, text.p);
    if (cnk_runtime_caller_may(&c->base.caller, q->right, resource, name, denial)) return 0;
    return cnk_registry_refuse(q, REGISTRY_DENIED, "%s", denial);
}

static int check_rights(registry_call *c) {
    cnk_registry_request *q = &c->call.request;
    cnk_text name;
    if (q->right == CNK_RIGHT_NONE) return 0;
    if (!cnk_registry_route_may_refer(q)) return require_right(c);

    const cnk_resource resource = resource_of(c, &name);
    q->only_referred = !cnk_shard_may_use(&c->base.caller.context, q->right, resource, name);
    return 0;
}

/* Confluent's Java client up to 6.1 fails on a member that it does not know. It has the agent and the Accept header of
 * Java's HttpURLConnection, and sends this content type. Since 8.0 a header of its own asks for all members. */
static bool is_old_client(const cnk_http_request *r) {
    cnk_text agent = {NULL, 0}, type = {NULL, 0}, accept = {NULL, 0};
    const char *newer;
    agent.len = cnk_http_header(r->head, "User-Agent", &agent.p);
    if (agent.len == SIZE_MAX || strncmp(agent.p, "Java/", 5) != 0) return false;
    type.len = cnk_http_header(r->head, "Content-Type", &type.p);
    accept.len = cnk_http_header(r->head, "Accept", &accept.p);
    return cnk_text_is(type, CNK_SCHEMAS_MEDIA_TYPE) && accept.len != SIZE_MAX &&
           cnk_http_text_has(accept, cnk_text_of("*/*")) &&
           cnk_http_header(r->head, "Confluent-Accept-Unknown-Properties", &newer) == SIZE_MAX;
}

/* A user may have written such a body as JSON, or as a form. */
static bool is_in_body(cnk_text body, const char *name) {
    char member[16], field[16];
    snprintf(member, sizeof member, "%s\"", name);
    snprintf(field, sizeof field, "%s=", name);
    return cnk_http_text_has(body, cnk_text_of(member)) || cnk_http_text_has(body, cnk_text_of(field));
}

/* Such a parameter is meant to narrow the change. To ignore it would delete or set more than the user has asked for. */
static int check_not_narrowed(cnk_registry_request *q, const cnk_api_route *route, bool has_subject) {
    static const char *const narrowing[] = {"subject", "version", "versions", "id"};
    const bool deletes = route->effect == CNK_API_DISCARDS;
    if (q->key[0] || route->effect == CNK_API_READS || route->variant == REGISTRY_REGISTER) return 0;

    for (size_t i = has_subject; i < sizeof narrowing / sizeof narrowing[0]; i++)
        if (cnk_http_arg_unknown(q->arguments, narrowing[i])[0] || (deletes && is_in_body(q->content, narrowing[i])))
            return cnk_registry_refuse(q, REGISTRY_BAD_REQUEST,
                                       "This request has no parameter '%s', so nothing was changed. Use a path such as "
                                       "/subjects/NAME/versions/7 or /config/NAME.",
                                       narrowing[i]);
    return 0;
}

int cnk_schemas_request_read(cnk_registry_request *q, const cnk_api_route *route, const cnk_http_arguments *arguments) {
    const bool has_subject = strstr(route->path, "{subject}");
    const int code =
        cnk_registry_request_set(q, (cnk_registry_operation)route->variant, route->right, has_subject, arguments);
    return code ? code : check_not_narrowed(q, route, has_subject);
}

static void answer(registry_call *c) {
    cnk_registry_request *q = &c->call.request;
    if (q->ignored[0]) cnk_http_warn(c->base.request->warning, "the unknown member '%s' is ignored", q->ignored);

    c->base.body = q->body;
    cnk_writer_growing(&q->body, 0);
    cnk_api_answer(&c->base, cnk_registry_status(q->code));
}

static void on_done(cnk_registry_call *call) {
    registry_call *c = CNK_CONTAINER(call, registry_call, call);
    if (call->request.only_referred && call->request.code == REGISTRY_DENIED) (void)require_right(c);
    if (call->request.route->kind == REGISTRY_CHANGES && !call->request.only_referred)
        cnk_api_audit_call(&c->base, cnk_registry_status(call->request.code));
    answer(c);
}

static int run(cnk_api_call *base, cnk_http_request *r) {
    registry_call *c = (registry_call *)base;
    cnk_registry_request *q = &c->call.request;

    q->content = base->content;
    q->old_client = is_old_client(r);
    c->call.user = &base->caller.context;
    c->call.takes_over = strcmp(cnk_conf_text(base->rt->conf, CNK_CONF_REGISTRY), "on") == 0;
    c->call.has_outside = cnk_conf_text(base->rt->conf, CNK_CONF_REGISTRY_URL)[0] != '\0';
    c->call.done = on_done;

    int code = cnk_schemas_request_read(q, base->match->route, r->arguments);
    if (code == 0) code = check_rights(c);
    if (code == 0) code = cnk_registry_call_begin(base->rt->registry, &c->call);

    if (code != 0) answer(c);
    return CNK_HTTP_LATER;
}

static void cancel(cnk_api_call *base) { cnk_registry_call_cancel(&((registry_call *)base)->call); }
static void release(cnk_api_call *base) { cnk_registry_answer_clear(&((registry_call *)base)->call.request); }

const cnk_api_handler cnk_schemas_handler = {
    .size = sizeof(registry_call), .run = run, .cancel = cancel, .free = release};
