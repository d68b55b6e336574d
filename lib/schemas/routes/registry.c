/* Admits requests to the schema registry, and hands them to registry/call.h.
 *
 * Below /registry, reading is admitted like a search, and a change like one below /admin. Serializers register from
 * other machines, so the registry's own port admits everybody, unless the node identifies its clients. */
#include "schemas/routes/registry.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "node/api/access.h"
#include "platform/conf/listener_options.h"
#include "platform/http/text.h"
#include "schemas/registry/call.h"

#define PREFIX "/registry"
#define MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

typedef struct registry_call {
    cnk_http_conn *waiter; /* NULL: gone */
    const char *type;
    cnk_runtime_caller caller;
    cnk_registry_call call;
    char content[];
} registry_call;

static bool option_is(const cnk_api *rest, const char *value) {
    return strcmp(cnk_conf_text(rest->rt->conf, CNK_CONF_REGISTRY), value) == 0;
}

static bool identifies_clients(const cnk_api *rest) {
    for (size_t i = 0; i < rest->transport->listener_count; i++) {
        const transport_listener *l = &rest->transport->listeners[i];
        if (l->door.login || (l->name_rules && cnk_conf_client_auth(l->conf) > 0)) return true;
    }
    return cnk_api_has_users(rest) || rest->rt->authorizer.enforced;
}

static int admit(const cnk_http_request *r, bool changes, bool own_port, const char **ret_why) {
    const cnk_api *rest = cnk_api_of(r);
    const char *origin;
    if (!own_port || r->principal || cnk_api_shows_key(r) || atomic_load(&rest->rt->state) != CNK_RUNTIME_READY) {
        const int status = cnk_api_admit(r, changes ? API_AREA_ADMIN_CHANGE : API_AREA_MESSAGES, ret_why);
        if (status == 401 && !identifies_clients(rest))
            *ret_why = "send the admin key as X-API-Key. For serializers, set schema.registry.port, which needs no key";
        return status;
    }
    *ret_why =
        r->login_refused ? r->login_refused : "log in, or send a token or the admin key as Authorization: Bearer";
    if (identifies_clients(rest)) return 401;
    *ret_why = "a change from a web page needs a login or the key";
    return changes && cnk_http_header(r->head, "Origin", &origin) != SIZE_MAX ? 403 : 200;
}

static cnk_resource resource_of(const cnk_registry_request *q, cnk_text *ret_name) {
    const cnk_text topic = cnk_registry_topic_of(q->named);
    *ret_name = topic.len > 0 ? topic : cnk_text_of(CNK_CLUSTER_NAME);
    return topic.len > 0 ? CNK_RESOURCE_TOPIC : CNK_RESOURCE_CLUSTER;
}

/* Refuses a user who lacks the route's right, and audits that. */
static int require_right(registry_call *c) {
    cnk_registry_request *q = &c->call.request;
    char name[CNK_REGISTRY_SUBJECT_BYTES_MAX + 1], denial[CNK_RUNTIME_WHY_BYTES];
    cnk_text text;
    const cnk_resource resource = resource_of(q, &text);
    snprintf(name, sizeof name, "%.*s", (int)text.len, text.p);
    if (cnk_runtime_caller_may(&c->caller, q->route->right, resource, name, denial)) return 0;
    return cnk_registry_refuse(q, REGISTRY_DENIED, "%s", denial);
}

static int check_rights(const cnk_http_request *r, registry_call *c, bool own_port) {
    cnk_registry_request *q = &c->call.request;
    const char *why;
    cnk_text name;
    const int status = admit(r, q->route->kind == REGISTRY_CHANGES, own_port, &why);
    if (status == 401 || status == 403) cnk_api_audit_request(r, "refused");
    if (status != 200) return cnk_registry_refuse(q, status, "%s", why);
    cnk_api_caller_init(&c->caller, r);
    if (q->route->right == CNK_RIGHT_NONE) return 0;
    if (!cnk_registry_route_may_refer(q)) return require_right(c);
    const cnk_resource resource = resource_of(q, &name);
    q->only_referred = !cnk_shard_may_use(&c->caller.context, q->route->right, resource, name);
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
    return cnk_text_is(type, MEDIA_TYPE) && accept.len != SIZE_MAX && cnk_http_text_has(accept, cnk_text_of("*/*")) &&
           cnk_http_header(r->head, "Confluent-Accept-Unknown-Properties", &newer) == SIZE_MAX;
}

static void call_free(registry_call *c) {
    cnk_registry_answer_clear(&c->call.request);
    cnk_free(c);
}

static void on_done(cnk_registry_call *call) {
    registry_call *c = CNK_CONTAINER(call, registry_call, call);
    if (call->request.only_referred && call->request.code == REGISTRY_DENIED) (void)require_right(c);
    if (c->waiter)
        cnk_http_answer_with(c->waiter, cnk_registry_status(call->request.code), c->type, &call->request.body);
    call_free(c);
}

static void on_cancel(void *arg) {
    registry_call *c = arg;
    c->waiter = NULL;
    cnk_registry_call_cancel(&c->call);
}

static int begin(const cnk_http_request *r, registry_call *c) {
    cnk_api *rest = cnk_api_of(r);
    c->waiter = r->waiter;
    c->type = r->style.type;
    c->call.request.old_client = is_old_client(r);
    c->call.user = &c->caller.context;
    c->call.takes_over = option_is(rest, "on");
    c->call.has_outside = cnk_conf_text(rest->rt->conf, CNK_CONF_REGISTRY_URL)[0] != '\0';
    c->call.done = on_done;
    const int code = cnk_registry_call_begin(rest->rt->registry, &c->call);
    if (code) return code;
    cnk_http_on_cancel(r->waiter, on_cancel, c);
    cnk_http_wait(r->waiter, CNK_REGISTRY_CALL_TIMEOUT_MS);
    if (c->call.request.route->kind == REGISTRY_CHANGES && !c->call.request.only_referred)
        cnk_api_audit_request(r, "changed");
    return 0;
}

static const char *media_type(const cnk_http_request *r) {
    cnk_text accept = {NULL, 0};
    accept.len = cnk_http_header(r->head, "Accept", &accept.p);
    return cnk_text_is(accept, "application/json") ? "application/json" : MEDIA_TYPE;
}

static void name_methods(cnk_http_request *r, const char *path) {
    cnk_writer allow;
    cnk_writer_fixed(&allow, r->allow, sizeof r->allow);
    cnk_registry_allow_put(&allow, path);
    cnk_write_u8(&allow, 0);
    r->headers = r->allow;
}

static int serve(cnk_http_request *r, const char *path, bool own_port) {
    if (option_is(cnk_api_of(r), "off")) return cnk_http_refuse(r, 404, "This node has schema.registry=off.");
    registry_call *c = cnk_calloc(1, sizeof *c + r->content.len);
    if (!c) return cnk_http_refuse(r, 503, "out of memory");
    cnk_registry_request *q = &c->call.request;
    if (r->content.len > 0) memcpy(c->content, r->content.p, r->content.len);
    q->content = (cnk_text){c->content, r->content.len};
    int code = cnk_registry_route_find(q, r->method, path, r->query);
    if (code == 0) r->route = q->route->path;
    if (code == 0) code = check_rights(r, c, own_port);
    if (code == 0) code = begin(r, c);
    if (code == 0) return CNK_HTTP_LATER;
    if (code == 405) name_methods(r, path);
    cnk_write_bytes(r->body, q->body.data, q->body.len);
    call_free(c);
    return cnk_registry_status(code);
}

bool cnk_rest_registry_has(const cnk_http_request *r) {
    return strncmp(r->path, PREFIX, strlen(PREFIX)) == 0 && cnk_registry_has_path(r->path + strlen(PREFIX));
}

void cnk_rest_registry_style(cnk_http_request *r) {
    r->style = (cnk_http_style){.put_error = cnk_registry_error_put, .type = media_type(r)};
}

int cnk_rest_registry(cnk_http_request *r) {
    return cnk_rest_registry_has(r) ? serve(r, r->path + strlen(PREFIX), false) : CNK_HTTP_ELSEWHERE;
}

int cnk_rest_registry_port(cnk_http_request *r) { return serve(r, r->path, true); }
