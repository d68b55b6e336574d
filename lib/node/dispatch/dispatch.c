/* See dispatch.h. Each step returns 200 if the request may go on. Otherwise it has written the response, and returns its status. */
#include "node/dispatch/dispatch.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/dispatch/call.h"
#include "node/dispatch/input.h"
#include "node/dispatch/origin.h"
#include "node/dispatch/quota.h"
#include "node/runtime/state.h"
#include "node/transport/tool.h"
#include "platform/base/text_file.h"
#include "platform/http/text.h"
#include "platform/trace/trace.h"

#define BASIC "WWW-Authenticate: Basic realm=\"Chronik\", charset=\"UTF-8\"\r\n"
#define BEARER "WWW-Authenticate: Bearer realm=\"Chronik\"\r\n"
#define NO_DRY_RUN                                                                                                     \
    "no parameter gives a dry run, so nothing was changed. Without that parameter the request takes effect. A "        \
    "restore takes dry_run in its body"
#define NEVER_READY                                                                                                    \
    "the node is not ready: it has started, and needs a majority of the cluster's nodes to catch up. If these run, "   \
    "ask one for the status: this node may have been removed. If they are lost for good, see 'chronikd cluster "       \
    "recover', which may lose records"
#define ADMISSION_NS UINT64_C(1000000000) /* so long does a head vouch for its body */
#define WARNING_PAUSE_NS (60 * UINT64_C(1000000000))

/* ---- the row -------------------------------------------------------------------------------------------------------- */

static const cnk_api_route unknown_path = {CNK_API_REFUSAL("*", "*", OPEN, cnk_api_refuse_path)};
static const cnk_api_table no_table = {0};

void cnk_api_dispatch_style(cnk_api *api, cnk_http_request *r) {
    cnk_api_match guess, *m = r->waiter ? &((cnk_api_dispatch *)cnk_http_state(r->waiter))->match : &guess;
    r->service = api;

    if (!cnk_api_route_find(api->tables, r, m))
        *m = (cnk_api_match){.table = &no_table, .route = &unknown_path, .flags = unknown_path.flags};

    if (m->table->style) m->table->style(r);
    if (m->flags & CNK_API_CORS) cnk_api_origin_allow(r);
}

/* The first test spares a busy node the runtime's lock. */
static bool was_ready(const cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    return atomic_load(&rt->state) == CNK_RUNTIME_READY || cnk_runtime_was_ready(rt);
}

/* A node that was never ready serves on shard 0 only. */
unsigned cnk_api_dispatch_classify(void *arg, const cnk_http_request *r) {
    const cnk_api_match *m = cnk_api_match_of(r);
    unsigned flags = 0;
    (void)arg;

    if (m->flags & CNK_API_PROBE) flags |= CNK_HTTP_PROBE;
    if (m->flags & CNK_API_ANY_SHARD && was_ready(r)) flags |= CNK_HTTP_ANY_SHARD;
    return flags;
}

/* ---- admission ------------------------------------------------------------------------------------------------------ */

static api_area area_of(const cnk_http_request *r, const cnk_api_match *m) {
    if (!m->is_other_method) return m->route->access;
    if (m->table->other_methods != CNK_API_ADMITS_FIRST) return API_AREA_OPEN;
    return cnk_api_is_get(r) ? API_AREA_ADMIN_READ : API_AREA_ADMIN_CHANGE;
}

int cnk_api_admission(const cnk_http_request *r, const char **ret_why) {
    return cnk_api_admit(r, area_of(r, cnk_api_match_of(r)), ret_why);
}

/* Browsers and scrapers try these areas without a login all the time. */
static bool audits_refusals(api_area area) {
    return area != API_AREA_METRICS && area != API_AREA_OPENAPI && area != API_AREA_MESSAGES;
}

static int admit(cnk_http_request *r, const cnk_api_match *m) {
    const char *why, *pattern = m->flags & CNK_API_FALLBACK ? NULL : m->route->path;
    if (!(m->flags & CNK_API_BEFORE_READY) && !was_ready(r)) return cnk_http_refuse(r, 503, NEVER_READY);

    r->route = m->table->label ? m->table->label : pattern;
    if (m->is_other_method && r->is_listed_origin && strcmp(r->method, "OPTIONS") == 0)
        return cnk_api_origin_preflight(r);

    const int status = cnk_api_admission(r, &why);
    if (status != 200 && m->flags & CNK_API_HIDDEN) return cnk_api_refuse_path(r);
    if ((status == 401 || status == 403) && audits_refusals(area_of(r, m))) cnk_api_audit_request(r, "refused");
    if (status != 200) return cnk_http_refuse(r, status, why);

    if (!(m->flags & CNK_API_BEFORE_READY)) cnk_api_origin_check_hosts(r);
    if (m->flags & CNK_API_COUNTED && cnk_api_are_too_many(r, cnk_api_of(r)->admin_count))
        return cnk_http_refuse(r, 429, CNK_API_TOO_MANY);
    if (m->is_other_method) {
        cnk_api_route_allow(r, m);
        return cnk_http_refuse(r, 405, "this path takes other methods; see the header Allow");
    }
    if (m->flags & CNK_API_FALLBACK) return m->route->respond(r);

    /* Without ACLs, every client of Kafka can make itself a user. That must not let a node in. */
    if (m->route->effect == CNK_API_CHANGES_NODES && r->principal && !cnk_api_of(r)->rt->authorizer.enforced) {
        cnk_api_audit_request(r, "refused");
        return cnk_http_refuse(r, 403,
                               "without an authorizer, a login may not change the nodes: send the key as X-API-Key");
    }

    if (!m->table->keeps_label) r->route = pattern;
    if (m->flags & CNK_API_TAKES_RECORDS) r->content_max = CNK_HTTP_RECORDS_MAX;
    return 200;
}

/* Some clients log in only when asked to. The page always sends X-API-Key, so that the browser opens no dialog over its form. */
static const char *challenge(const cnk_http_request *r) {
    const char *key;
    const bool basic = cnk_api_meets_passwords(r) && cnk_http_header(r->head, "X-API-Key", &key) == SIZE_MAX;
    if (cnk_api_of(r)->transport->provider_count == 0) return basic ? BASIC : NULL;
    return basic ? BASIC BEARER : BEARER;
}

static int finish(cnk_http_request *r, const cnk_api_match *m, int status) {
    if (status == CNK_HTTP_LATER) return status;

    if (status == 401) r->headers = challenge(r);
    return m->table->finish ? m->table->finish(r, status) : status;
}

/* ---- before the body ------------------------------------------------------------------------------------------------ */

static bool is_open_probe(const cnk_api_match *m) {
    return m->flags & CNK_API_PROBE && m->route->access == API_AREA_OPEN;
}

static uint64_t now_ns_of(const cnk_http_request *r) {
    const chronik_loop *loop = cnk_api_of(r)->rt->shards[r->shard].loop;
    return loop->ops->now_ns(loop->self);
}

static int take_login(cnk_http_request *r, const api_login *login) {
    r->principal = login->principal[0] ? login->principal : NULL;
    r->login_refused = login->refused;
    if (!login->busy) return 200;

    r->headers = "Retry-After: 1\r\n";
    return cnk_http_refuse(r, 503, r->login_refused);
}

static int check_head(cnk_http_request *r, cnk_api_dispatch *d) {
    const int status = take_login(r, &d->login);
    if (status != 200) return status;

    const bool writes = d->match.route->effect == CNK_API_APPENDS || d->match.flags & CNK_API_PRODUCE_QUOTA;
    if (writes && !(d->match.flags & CNK_API_FETCH_QUOTA)) cnk_http_mark_write(r->waiter);

    const bool may_wait = !(d->match.flags & CNK_API_ANY_SHARD);
    const int refused = is_open_probe(&d->match) ? 0 : cnk_api_share_begin(&d->share, r, may_wait);
    if (refused) return refused;

    if (cnk_api_input_asks_for_dry_run(r)) return cnk_http_refuse(r, 400, NO_DRY_RUN);
    if (d->match.flags & CNK_API_ANY_SHARD) return admit(r, &d->match);

    /* A client that holds its body back is spared from sending it with a wrong password. */
    if (r->login_refused && cnk_http_expects_continue(r->waiter) && !cnk_api_shows_key(r))
        return cnk_http_refuse(r, 401, r->login_refused);
    return 200;
}

static void on_login(api_login *login) { cnk_http_resume(login->request->waiter); }
static void on_login_cancel(void *login) { cnk_api_login_cancel(login); }

/* Returns true if the request waits. Its hook then runs again. */
static bool awaits_login(const cnk_http_request *r, api_login *login) {
    *login = (api_login){.done = on_login};
    if (!cnk_api_login_begin(login, r)) return false;

    cnk_http_on_cancel(r->waiter, on_login_cancel, login);
    return true;
}

/* A login belongs to its request, since a proxy sends many users' requests through one connection. */
int cnk_api_dispatch_head(void *arg, cnk_http_request *r) {
    cnk_api_dispatch *d = cnk_http_state(r->waiter);
    (void)arg;

    r->from_host = r->listener == cnk_transport_tool_listener;
    if (!is_open_probe(&d->match) && !d->login_begun) {
        d->login_begun = true;
        r->takes_cookie = !(d->match.flags & CNK_API_ANY_SHARD);
        if (awaits_login(r, &d->login)) return CNK_HTTP_LATER;
    }
    if (d->login_begun) d->admitted_ns = now_ns_of(r);

    const int status = check_head(r, d);
    return status == 200 ? CNK_HTTP_GO_ON : finish(r, &d->match, status);
}

/* ---- the handler ---------------------------------------------------------------------------------------------------- */

static bool needs_permission(const cnk_http_request *r, const cnk_api_route *route) {
    if (route->resource == CNK_RESOURCE_ANY) return false;
    return route->access != API_AREA_METRICS || !cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_METRICS_OPEN);
}

static int check_permission(cnk_http_request *r, const cnk_api_route *route, const cnk_runtime_caller *caller) {
    const char *name = route->resource == CNK_RESOURCE_CLUSTER ? CNK_CLUSTER_NAME : r->name;
    char why[CNK_RUNTIME_WHY_BYTES];

    if (!needs_permission(r, route) || cnk_runtime_caller_may(caller, route->right, route->resource, name, why))
        return 200;
    return cnk_http_refuse(r, 403, why);
}

static int check_quota(cnk_http_request *r, unsigned flags, const cnk_runtime_caller *caller) {
    char why[CNK_RUNTIME_WHY_BYTES];
    if (!(flags & (CNK_API_PRODUCE_QUOTA | CNK_API_FETCH_QUOTA))) return 200;

    const uint64_t seconds =
        cnk_api_quota_wait_s(caller, flags & CNK_API_PRODUCE_QUOTA ? CNK_QUOTA_PRODUCE : CNK_QUOTA_FETCH, why);
    if (seconds == 0) return 200;

    snprintf(r->allow, sizeof r->allow, "Retry-After: %" PRIu64 "\r\n", seconds);
    r->headers = r->allow;
    return cnk_http_refuse(r, 429, why);
}

/* A response to the host program has no headers. */
static void log_warning(const cnk_http_request *r) {
    cnk_api *api = cnk_api_of(r);
    const uint64_t now_ns = now_ns_of(r);
    if (now_ns < api->host_quiet_until_ns) return;

    api->host_quiet_until_ns = now_ns + WARNING_PAUSE_NS;
    cnk_runtime_log(api->rt, CHRONIK_LOG_WARN, "chronik_request, %s %s: %s", r->method,
                    cnk_api_match_of(r)->route->path, r->warning);
}

static int enforce(cnk_http_request *r, const cnk_api_match *m, const cnk_runtime_caller *caller, cnk_arena *arena,
                   cnk_http_arguments *arguments) {
    int status = cnk_api_input_names(r, m, arena, arguments);
    if (status == 200) status = check_permission(r, m->route, caller);
    if (status == 200) status = cnk_api_input_check(r, m, arena, arguments);
    if (status == 200) status = check_quota(r, m->flags, caller);
    if (status != 200) return status;

    if (r->warning[0] && cnk_http_local_of(r->waiter)) log_warning(r);
    r->is_patient = m->flags & CNK_API_PATIENT;
    r->text = m->flags & CNK_API_PLAIN_TEXT && cnk_http_wants_text(r->head);
    return 200;
}

/* A probe needs no caller, and so takes no lock. */
static int respond(cnk_http_request *r, const cnk_api_match *m) {
    cnk_runtime_caller caller;
    cnk_http_arguments arguments = {0};
    cnk_arena arena = {0};
    const bool has_caller = m->route->access != API_AREA_OPEN;
    if (has_caller) cnk_api_caller_init(&caller, r);
    if (has_caller) cnk_http_name_user(r->waiter, cnk_api_author(r));

    int status = enforce(r, m, has_caller ? &caller : NULL, &arena, &arguments);
    if (status == 200) status = m->route->respond(r);
    if (status >= 200 && status < 300 && cnk_api_is_audited(m)) cnk_api_audit_request(r, "changed");

    r->arguments = NULL;
    cnk_arena_free(&arena);
    return status;
}

static int run_call(cnk_http_request *r, const cnk_api_match *m) {
    cnk_api_call *call = cnk_api_call_new(r, m);
    if (!call) return cnk_http_refuse(r, 503, "the node is out of memory; try again");

    cnk_api_dispatch *d = cnk_http_state(r->waiter);
    call->share = d->share;
    d->share = (api_share){0};
    if (m->route->access != API_AREA_OPEN) cnk_http_name_user(r->waiter, call->author);

    const int status = enforce(r, m, &call->caller, &call->arena, &call->arguments);
    if (status == 200) return cnk_api_call_start(call);

    cnk_api_close(call);
    return status;
}

static int run(cnk_http_request *r, const cnk_api_match *m) {
    /* Windows puts a byte order mark before JSON and SQL. */
    if (!(m->flags & CNK_API_TAKES_RECORDS) && cnk_text_file_mark(r->content) == 3)
        r->content = (cnk_text){r->content.p + 3, r->content.len - 3};

    return m->route->handler ? run_call(r, m) : respond(r, m);
}

/* Access may have been revoked while a slow body arrived. */
static int readmit_late(cnk_http_request *r, cnk_api_dispatch *d) {
    if (!d->is_late) {
        if (d->admitted_ns == 0 || now_ns_of(r) - d->admitted_ns < ADMISSION_NS) return 200;

        d->is_late = true;
        if (r->principal && awaits_login(r, &d->login)) return CNK_HTTP_LATER;
    }

    const int status = take_login(r, &d->login);
    return status == 200 && d->match.flags & CNK_API_ANY_SHARD ? admit(r, &d->match) : status;
}

int cnk_api_dispatch_request(void *arg, cnk_http_request *r) {
    cnk_api_dispatch *d = cnk_http_state(r->waiter);
    const cnk_http_local *local = cnk_http_local_of(r->waiter);
    int status = readmit_late(r, d);
    (void)arg;

    if (local) {
        if (local->principal) snprintf(d->login.principal, sizeof d->login.principal, "%s", local->principal);
        r->from_host = !local->principal;
        cnk_api_preview_adopt(&d->preview, r, local);
        status = check_head(r, d);
    }

    if (status == 200 && !(d->match.flags & CNK_API_ANY_SHARD)) status = admit(r, &d->match);
    if (status == 200) status = cnk_api_preview_check(&d->preview, r, d->match.flags & CNK_API_ANY_SHARD);
    if (status == 200) status = run(r, &d->match);
    return finish(r, &d->match, status);
}

/* Requests that are counted under a label get no span. */
void cnk_api_dispatch_ended(void *arg, const cnk_http_request *r, int status, uint64_t begun_ns) {
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    cnk_api_dispatch *d = cnk_http_state(r->waiter);
    (void)arg;

    cnk_api_share_end(&d->share, r);
    if (!rt->tracer || !r->route || r->route[0] != '/' || d->match.flags & CNK_API_PROBE) return;

    cnk_text header = {NULL, 0};
    cnk_trace_parent parent;
    cnk_span span;
    header.len = cnk_http_header(r->head, "traceparent", &header.p);
    const bool joins = header.p && cnk_trace_parent_read(header, &parent);
    if (!cnk_span_begin(&span, rt->tracer, joins ? &parent : NULL)) return;

    cnk_span_text(&span, "http.request.method", cnk_text_of(r->method));
    cnk_span_text(&span, "http.route", cnk_text_of(r->route));
    cnk_span_text(&span, "client.address", cnk_text_of(r->peer->host));
    cnk_span_text(&span, "enduser.id", cnk_text_of(d->login.principal));
    if (status) cnk_span_number(&span, "http.response.status_code", status);

    const chronik_loop *loop = rt->shards[r->shard].loop;
    const char *error = status >= 500 ? cnk_http_reason(status) : NULL;
    char name[64];
    snprintf(name, sizeof name, "%s %s", r->method, r->route);
    cnk_span_end(&span, name, loop->ops->wall_ms(loop->self), loop->ops->now_ns(loop->self) - begun_ns,
                 status == 0 ? "closed before the answer" : error);
}
