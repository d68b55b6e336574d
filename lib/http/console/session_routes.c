/* POST /_page/login gives a cookie for the name:password, token or key in X-API-Key. POST /_page/logout ends that cookie.
 *
 * dispatch/login.c has checked a password or a token before the handler runs, with its limits, delays and audit. The handler checks it once more, against
 * the very credential that goes into the cookie. Otherwise a password that is changed between the two would give a cookie for the new one.
 *
 * The page sends its own path as X-Chronik-Page, and that becomes the cookie's path. So other programs behind the same proxy do not get the cookie.
 *
 * Owner: shard 0's thread; a job has the login's struct while it checks. */
#include <stdio.h>

#include "broker/core/broker.h"
#include "broker/oauth/oauth.h"
#include "http/console/routes.h"
#include "node/dispatch/access.h"
#include "node/dispatch/session.h"
#include "node/runtime/state.h"
#include "platform/base/crc32c.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

#define LIFETIME_MS (12 * INT64_C(3600000))
#define WRONG "the name, the password or the key is wrong"
#define COPY_STAYS "this browser has dropped its login, but a copy of the cookie stays valid until it expires: "
#define NOT_ACCEPTED                                                                                                   \
    "this browser has dropped its login. This node does not accept the cookie, so it cannot record the logout: a "     \
    "copy stays valid on any node that does accept it"

enum { LOG_IN, LOG_OUT };
enum { PAGE_PATH_BYTES_MAX = 256 };

typedef struct session_change {
    cnk_api_call call;
    api_session session;
    char page_path[PAGE_PATH_BYTES_MAX + 1];
    bool https;
    /* The call outlives the sending of its response's head. */
    char header[CNK_API_COOKIE_NAME_BYTES + CNK_API_COOKIE_VALUE_BYTES + PAGE_PATH_BYTES_MAX + 128];
    /* of a login */
    char *shown; /* a copy of the password or the token, in the call's arena */
    size_t shown_len;
    cnk_credential credential;
    /* of a logout */
    cnk_log_out op;
} session_change;

static int64_t wall_ms(const session_change *c) {
    const chronik_loop *loop = cnk_shard_loop(c->call.task.shard);
    return loop->ops->wall_ms(loop->self);
}

static cnk_text header_of(const cnk_http_request *r, const char *name) {
    cnk_text value = {"", 0};
    const size_t len = cnk_http_header(r->head, name, &value.p);
    value.len = len == SIZE_MAX ? 0 : len;
    return value;
}

/* ---- the cookie's attributes ---------------------------------------------------------------------------------------- */

static bool fits_as_path(cnk_text path) {
    for (size_t i = 0; i < path.len; i++)
        if ((uint8_t)path.p[i] <= ' ' || (uint8_t)path.p[i] > '~' || path.p[i] == ';') return false;
    return path.len > 0 && path.len <= PAGE_PATH_BYTES_MAX && path.p[0] == '/';
}

/* The two headers tell of HTTPS where a proxy ends it. */
static void read_page(session_change *c, const cnk_http_request *r) {
    const cnk_text sent = header_of(r, "X-Chronik-Page"), origin = header_of(r, "Origin");
    const cnk_text path = fits_as_path(sent) ? sent : cnk_text_of("/");
    memcpy(c->page_path, path.p, path.len);
    c->https = r->over_tls || (origin.len > 8 && memcmp(origin.p, "https://", 8) == 0) ||
               cnk_text_is(header_of(r, "X-Forwarded-Proto"), "https");
}

static void set_cookie(session_change *c, const char *value, int64_t age_s) {
    char name[CNK_API_COOKIE_NAME_BYTES];
    cnk_api_cookie_name(&c->call.rt->identity.cluster_id, name);
    snprintf(c->header, sizeof c->header, "Set-Cookie: %s=%s; Path=%s; Max-Age=%lld; HttpOnly; SameSite=Strict%s\r\n",
             name, value, c->page_path, (long long)age_s, c->https ? "; Secure" : "");
    c->call.request->headers = c->header;
}

/* ---- login ---------------------------------------------------------------------------------------------------------- */

static void give_cookie(session_change *c) {
    const chronik_io *io = c->call.rt->io;
    api_session *session = &c->session;
    char value[CNK_API_COOKIE_VALUE_BYTES];
    io->entropy(io->entropy_self, session->id.bytes, sizeof session->id.bytes);
    const int rc =
        cnk_api_session_sign(c->call.rest, session, session->kind == API_SESSION_PASSWORD ? &c->credential : NULL);
    if (rc) {
        cnk_api_refuse(&c->call, 503, "%s",
                       rc == CHRONIK_ENOTFOUND ? "the node has no key to sign a login with: set admin.api.key"
                                               : chronik_strerror(rc));
        return;
    }
    cnk_api_cookie_write(session, value);
    set_cookie(c, value, (session->expiry_ms - wall_ms(c) + 999) / 1000);
    cnk_json_object(&c->call.body, NULL);
    cnk_json_int(&c->call.body, "expires", session->expiry_ms);
    cnk_json_finish(&c->call.body);
    cnk_api_answer(&c->call, 200);
}

static int check_password(cnk_service_task *task) {
    const session_change *c = cnk_api_call_of(task);
    cnk_credential made = c->credential;
    const int rc = cnk_credential_hash(&made, (cnk_text){c->shown, c->shown_len});
    const bool right = cnk_same_secret(made.stored_key, c->credential.stored_key, cnk_mechanism_bytes(made.mechanism));
    cnk_wipe(&made, sizeof made);
    return rc ? rc : right ? 0 : CHRONIK_EACCES;
}

static int check_token(cnk_service_task *task) {
    session_change *c = cnk_api_call_of(task);
    api_session *session = &c->session;
    cnk_oauth_check check = {.token = {c->shown, c->shown_len}, .now_ms = session->expiry_ms - LIFETIME_MS};
    cnk_oauth_verify(c->call.rest->transport->providers[0], &check);
    if (check.code || check.result.refused || strcmp(check.result.user, session->user) != 0) return CHRONIK_EACCES;
    if (check.result.expiry_ms < session->expiry_ms) session->expiry_ms = check.result.expiry_ms;
    session->signing_key = check.result.key;
    return 0;
}

static void on_checked(cnk_service_task *task) {
    session_change *c = cnk_api_call_of(task);
    cnk_wipe(c->shown, c->shown_len);
    if (task->error == CHRONIK_EACCES)
        cnk_api_refuse(&c->call, 401, WRONG);
    else if (task->error)
        cnk_api_end(&c->call, task->error, -1);
    else if (c->session.expiry_ms <= wall_ms(c))
        cnk_api_refuse(&c->call, 401, "the token has expired");
    else
        give_cookie(c);
    cnk_wipe(&c->credential, sizeof c->credential);
}

/* The request's principal may also come from a proxy's Authorization, so X-API-Key itself must name the same user. */
static int check_user(session_change *c, const cnk_http_request *r, cnk_text shown) {
    const cnk_api *rest = c->call.rest;
    const char *colon = memchr(shown.p, ':', shown.len);
    snprintf(c->session.user, sizeof c->session.user, "%s", r->principal + strlen("User:"));
    if (colon) {
        const cnk_text name = {shown.p, (size_t)(colon - shown.p)};
        const cnk_credential *credential = cnk_api_session_credential(rest, c->session.user);
        if (!credential || !cnk_text_is(name, c->session.user)) return cnk_http_refuse(r, 401, WRONG);
        c->credential = *credential;
        shown = (cnk_text){colon + 1, shown.len - name.len - 1};
    } else if (rest->transport->provider_count == 0) {
        return cnk_http_refuse(r, 401, WRONG);
    }
    c->shown = cnk_api_array(&c->call, shown.len + 1, 1);
    if (!c->shown) return cnk_http_refuse(r, 503, "out of memory");
    memcpy(c->shown, shown.p, shown.len);
    c->shown_len = shown.len;
    c->session.kind = colon ? API_SESSION_PASSWORD : API_SESSION_TOKEN;
    cnk_service_compute(&c->call.task, rest->rt->io, colon ? check_password : check_token, on_checked);
    return CNK_HTTP_LATER;
}

static int begin_login(cnk_api_call *call, cnk_http_request *r) {
    session_change *c = (session_change *)call;
    const cnk_text shown = header_of(r, "X-API-Key"), key = cnk_text_of(call->rest->admin_key);
    if (shown.len == 0) return cnk_http_refuse(r, 400, "send name:password, a token or the key as X-API-Key");
    const char *why = cnk_api_why_no_credentials(r);
    if (why) return cnk_http_refuse(r, 401, why);

    read_page(c, r);
    c->session.expiry_ms = wall_ms(c) + LIFETIME_MS;
    if (shown.len == key.len && cnk_same_secret(shown.p, key.p, key.len)) {
        c->session.kind = API_SESSION_KEY;
        cnk_api_audit_request(r, "login");
        give_cookie(c);
        return CNK_HTTP_LATER;
    }
    if (r->principal) return check_user(c, r, shown);
    return cnk_http_refuse(r, 401, r->login_refused ? r->login_refused : WRONG);
}

/* ---- logout --------------------------------------------------------------------------------------------------------- */

static void on_logged_out(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    if (!task->error)
        cnk_api_end(call, 0, -1);
    else if (task->error == CHRONIK_EPOLICY)
        cnk_api_refuse(call, 409, COPY_STAYS "there were too many logouts. A new password or key ends all copies");
    else
        cnk_api_refuse(call, 503,
                       COPY_STAYS "the logout could not be committed. A new password or key ends all copies");
}

static void on_committed(cnk_log_out *op) { cnk_service_task_end(op->arg, op->error, NULL); }

static int begin_logout(cnk_api_call *call, cnk_http_request *r) {
    session_change *c = (session_change *)call;
    const api_session session = cnk_api_session_of(r);
    read_page(c, r);
    set_cookie(c, "", 0);
    if (session.kind == API_SESSION_NONE) {
        if (cnk_api_session_may_hold_elsewhere(r))
            cnk_api_refuse(call, 409, NOT_ACCEPTED);
        else
            cnk_api_end(call, 0, -1);
        return CNK_HTTP_LATER;
    }
    cnk_api_audit_request(r, "logout");
    c->op = (cnk_log_out){.logout = {session.id, session.expiry_ms, cnk_crc32c(0, session.user, strlen(session.user))},
                          .timeout_ms = CNK_API_CHANGE_MS,
                          .done = on_committed,
                          .arg = &call->task};
    cnk_service_task_begin(&call->task, NULL, on_logged_out);
    const int rc = cnk_broker_log_out(call->task.shard, &c->op);
    if (rc != CNK_PENDING) cnk_service_task_end(&call->task, rc, NULL);
    return CNK_HTTP_LATER;
}

/* ---- both ----------------------------------------------------------------------------------------------------------- */

static int refuse_other_page(const cnk_http_request *r) {
    const char *origin = "", *host = "";
    const size_t origin_len = cnk_http_header(r->head, "Origin", &origin);
    const size_t host_len = cnk_http_header(r->head, "Host", &host);
    char why[512];
    snprintf(why, sizeof why,
             "only this node's own page may log in and out: the request needs the header X-Chronik-Page, and its "
             "Origin (%.*s) must match its Host (%.*s). A proxy must pass Host on with its port; in nginx, use "
             "'proxy_set_header Host $http_host'",
             origin_len < 100 ? (int)origin_len : 0, origin ? origin : "", host_len < 100 ? (int)host_len : 0,
             host ? host : "");
    return cnk_http_refuse(r, 403, why);
}

/* console.read.only does not apply: a read-only page needs its login too. */
static int run(cnk_api_call *call, cnk_http_request *r) {
    if (!cnk_api_is_from_page(r)) return refuse_other_page(r);
    if (atomic_load(&call->rt->state) != CNK_RUNTIME_READY) return cnk_http_refuse(r, 503, "the node is not ready");
    return r->variant == LOG_IN ? begin_login(call, r) : begin_logout(call, r);
}

static const cnk_api_handler handler = {.size = sizeof(session_change), .run = run};

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("POST", "/_page/login", OPEN, CHANGES, ANY, NONE), .handler = &handler, .variant = LOG_IN},
    {CNK_API_ROUTE("POST", "/_page/logout", OPEN, CHANGES, ANY, NONE), .handler = &handler, .variant = LOG_OUT},
    {0}};

const cnk_api_table cnk_console_login_routes = {.routes = routes, .flags = CNK_API_AUDITS_ITSELF | CNK_API_UNLISTED};
