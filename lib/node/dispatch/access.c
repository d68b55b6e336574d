/* Who may ask over HTTP.
 *
 * Whoever shows the key may do everything. A user who logs in (login.c) may do what the ACLs allow, by the strictest options of any node
 * (runtime/guards.c). Without either:
 *
 *     paths                       open to                                          unless the node
 *     /metrics, /openapi.json     everybody                                        identifies its clients; but see metrics.open
 *     searches, the page's data   this machine, or everybody with http.open=true   identifies its clients, or has admin.api.key
 *     reading below /admin        this machine                                     identifies its clients
 *     producing, jobs             this machine, or all with http.open.write=true   identifies its clients, or has admin.api.key
 *     the registry's own port     everybody                                        identifies some of its clients
 *     changes                     nobody
 *
 * `identification_of` decides that for every port. http.open and http.open.write end only with a user, an authorizer or admin.api.key.
 *
 * The key is admin.api.key; where that is not set, the file admin.key in the data directory, which the first start makes. It is shown as
 * `X-API-Key: KEY`, as `Authorization: Bearer KEY`, or as Basic's password, which is all that most log shippers can send.
 * Elasticsearch's clients send `Authorization: ApiKey`, with the key itself or with a pair like Basic's.
 * Such a request has the file read again, once a second at most, so a new key counts at once.
 *
 * The console's cookie (session.c) counts as the key or the login for which it was given.
 *
 * If the node has TLS, no credential counts that another machine sends without it; but see http.plaintext.auth. The key is not even compared then.
 *
 * The host program (chronik/admin.h) counts as showing the key, or as the user that it names.
 *
 * A foreign page is refused whatever it shows (origin.c), so no page that an administrator looks at can use that login.
 *
 * Owner: the request's shard. The key is there before any loop runs; then shard 0 changes it, under the runtime's mutex. */
#include "node/dispatch/access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <mbedtls/base64.h>

#include "node/dispatch/api.h"
#include "node/dispatch/dispatch.h"
#include "node/dispatch/session.h"
#include "node/runtime/caller.h"
#include "node/runtime/guards.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/transport/listener_security.h"
#include "platform/base/ascii.h"
#include "platform/base/text_file.h"
#include "platform/conf/listener_options.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "platform/io/small_file.h"
#include "platform/net/certificates.h"

enum { KEY_BYTES = 24, ADMIN_KEY_BYTES = sizeof((cnk_api *)0)->admin_key, KEY_FILE_BYTES_MAX = 4 * ADMIN_KEY_BYTES };
enum { RECORDS_READ = 1, RECORDS_WRITE = 2, RECORDS_CHANGE = 4 };
enum { KEY_FRESH_NS = 1000000000, KEY_WAIT_NS = 500000000 };

/* ---- the key ------------------------------------------------------------------------------------------------------ */

typedef struct api_key_read {
    chronik_job job;
    cnk_api *rest;
    int code;
    char key[ADMIN_KEY_BYTES];
} api_key_read;

static cnk_small_file key_file(const cnk_api *rest) {
    return cnk_small_file_of(rest->rt->io, cnk_conf_text(rest->rt->conf, CNK_CONF_DATA_DIR), CNK_FILE_ADMIN_KEY);
}

/* The key is the file's first line. ENOTFOUND: the file is missing, or that line is empty. */
static int read_key(const cnk_api *rest, chronik_error *err, char ret_key[ADMIN_KEY_BYTES]) {
    char bytes[KEY_FILE_BYTES_MAX], *text = NULL;
    const cnk_small_file file = key_file(rest);
    const int64_t n = cnk_small_file_read(file, bytes, sizeof bytes, err);
    if (n < 0) return (int)n;

    /* A crash may leave zeros in place of the key, since make_key does not fsync. */
    cnk_text content = {bytes, (size_t)n};
    while (!cnk_text_file_mark(content) && content.len > 0 && !bytes[content.len - 1]) content.len--;

    size_t len = 0;
    const int rc = cnk_text_file_decode(content, CNK_TEXT_REFUSED, file.name, err, &text, &len);
    cnk_wipe(bytes, (size_t)n);
    if (rc) return rc;

    snprintf(ret_key, ADMIN_KEY_BYTES, "%.*s", (int)strcspn(text, "\n"), text);
    cnk_wipe(text, len);
    cnk_free(text);
    return ret_key[0] ? 0 : CHRONIK_ENOTFOUND;
}

/* A key that a crash loses is made again. */
static int make_key(cnk_api *rest, chronik_error *err) {
    const chronik_io *io = rest->rt->io;
    uint8_t random[KEY_BYTES];
    char text[2 * KEY_BYTES + 2];
    io->entropy(io->entropy_self, random, sizeof random);
    for (int i = 0; i < KEY_BYTES; i++) snprintf(text + 2 * i, 3, "%02x", random[i]);
    memcpy(text + 2 * KEY_BYTES, "\n", 2);

    const int rc = cnk_small_file_write(key_file(rest), text, 2 * KEY_BYTES + 1, err);
    if (rc == 0) snprintf(rest->admin_key, sizeof rest->admin_key, "%.*s", 2 * KEY_BYTES, text);
    return rc;
}

/* A key that the option has replaced must not work again when the option is lost. The option may have been read from the file. */
static void delete_replaced_key(const cnk_api *rest) {
    char key[ADMIN_KEY_BYTES];
    const int rc = read_key(rest, NULL, key);
    const bool replaced = rc != CHRONIK_ENOTFOUND && (rc || strcmp(key, rest->admin_key) != 0);
    cnk_wipe(key, sizeof key);
    if (!replaced) return;
    if (cnk_small_file_remove(key_file(rest), NULL) == 0)
        cnk_runtime_log(rest->rt, CHRONIK_LOG_INFO,
                        "admin.api.key replaces the key in admin.key, so that file is deleted");
    else
        cnk_runtime_log(rest->rt, CHRONIK_LOG_WARN,
                        "the key in admin.key works again in a start without admin.api.key: delete that file");
}

int cnk_api_admin_key(cnk_api *rest, chronik_error *err) {
    snprintf(rest->admin_key, sizeof rest->admin_key, "%s", cnk_conf_text(rest->rt->conf, CNK_CONF_ADMIN_API_KEY));
    if (rest->admin_key[0]) {
        delete_replaced_key(rest);
        return 0;
    }
    const int rc = read_key(rest, err, rest->admin_key);
    return rc == CHRONIK_ENOTFOUND ? make_key(rest, err) : rc;
}

static int64_t read_again(chronik_job *job) {
    api_key_read *k = CNK_CONTAINER(job, api_key_read, job);
    k->code = read_key(k->rest, NULL, k->key);
    return CHRONIK_JOB_DONE;
}

/* The last key stays if the file fails, because a node with a broken disk must still obey its administrator. */
static void on_read_again(chronik_job *job) {
    api_key_read *k = CNK_CONTAINER(job, api_key_read, job);
    cnk_api *rest = k->rest;
    if (k->code && !rest->key_unreadable && rest->admin_key[0])
        cnk_runtime_log(rest->rt, CHRONIK_LOG_WARN,
                        "admin.key is missing, empty or unreadable, so the last key stays valid. To revoke it, write "
                        "a new key into that file");
    rest->key_unreadable = k->code != 0;
    pthread_mutex_lock(&rest->rt->mutex);
    if (!k->code) memcpy(rest->admin_key, k->key, sizeof k->key);
    rest->key_read = NULL;
    pthread_mutex_unlock(&rest->rt->mutex);
    cnk_wipe(k, sizeof *k);
    cnk_free(k);
    atomic_fetch_sub(&rest->rt->calls_open, 1); /* a stop has waited for it */
}

static bool may_show_key(const char *head) {
    const char *text = NULL;
    size_t len = cnk_http_header(head, "X-API-Key", &text);
    if (len != SIZE_MAX && len > 0) return true;
    len = cnk_http_header(head, "Authorization", &text);
    if (len != SIZE_MAX && len > 6 && strncasecmp(text, "Basic ", 6) == 0) return true;
    if (len != SIZE_MAX && len > 7 && strncasecmp(text, "ApiKey ", 7) == 0) return true;
    return len != SIZE_MAX && len > 7 && len < 7 + ADMIN_KEY_BYTES && strncasecmp(text, "Bearer ", 7) == 0;
}

static uint64_t now_on(const cnk_api *rest, size_t shard) {
    const chronik_loop *loop = rest->rt->shards[shard].loop;
    return loop->ops->now_ns(loop->self);
}

static void read_if_old(cnk_api *rest, uint64_t now_ns) {
    cnk_runtime *rt = rest->rt;
    api_key_read *k = NULL;
    pthread_mutex_lock(&rt->mutex);
    const bool is_old = !rest->key_read_ns || now_ns >= rest->key_read_ns + KEY_FRESH_NS;
    if (is_old && !rest->key_read && atomic_load(&rt->state) <= CNK_RUNTIME_READY)
        k = rest->key_read = cnk_calloc(1, sizeof *k);
    if (k) rest->key_read_ns = now_ns;
    pthread_mutex_unlock(&rt->mutex);
    if (!k) return;
    k->job = (chronik_job){.loop = rt->shards[0].loop, .step = read_again, .done = on_read_again};
    k->rest = rest;
    atomic_fetch_add(&rt->calls_open, 1);
    rt->io->jobs_ops->submit(rt->io->jobs, CHRONIK_LANE_READ, &k->job);
}

bool cnk_api_admin_key_refresh(const cnk_http_request *r) {
    cnk_api *rest = cnk_api_of(r);
    if (cnk_conf_text(rest->rt->conf, CNK_CONF_ADMIN_API_KEY)[0]) return false;
    if (!may_show_key(r->head) && !cnk_api_session_is_offered(r)) return false;
    read_if_old(rest, now_on(rest, r->shard));
    return cnk_api_admin_key_is_awaited(rest, r->shard);
}

bool cnk_api_admin_key_is_awaited(const cnk_api *rest, size_t shard) {
    const uint64_t now_ns = now_on(rest, shard);
    pthread_mutex_lock(&rest->rt->mutex);
    const bool is_awaited = rest->key_read && now_ns < rest->key_read_ns + KEY_WAIT_NS;
    pthread_mutex_unlock(&rest->rt->mutex);
    return is_awaited;
}

/* Takes as long for every key of a length. */
static bool is_key(const cnk_api *rest, const char *text, size_t len) {
    if (len == SIZE_MAX || len == 0) return false;
    pthread_mutex_lock(&rest->rt->mutex);
    const bool is_same = len == strlen(rest->admin_key) && cnk_same_secret(text, rest->admin_key, len);
    pthread_mutex_unlock(&rest->rt->mutex);
    return is_same;
}

/* A user's name makes the pair a login. So a user whose password equals the key still has only that user's rights. */
static bool is_key_as_password(const cnk_http_request *r, cnk_text base64) {
    const cnk_api *rest = cnk_api_of(r);
    char pair[CNK_USER_BYTES_MAX + 1 + ADMIN_KEY_BYTES];
    size_t len = 0;
    if (mbedtls_base64_decode((uint8_t *)pair, sizeof pair, &len, (const uint8_t *)base64.p, base64.len)) return false;
    const char *colon = memchr(pair, ':', len);
    const cnk_text name = {pair, colon ? (size_t)(colon - pair) : 0};
    const bool shows = colon && is_key(rest, colon + 1, len - name.len - 1) &&
                       !cnk_users_find(rest->transport->users, name, CNK_PLAIN) &&
                       !cnk_meta_user_find(cnk_shard_image(rest->rt->shards[r->shard].broker), name, CNK_PLAIN);
    cnk_wipe(pair, len);
    return shows;
}

const char *cnk_api_why_no_credentials(const cnk_http_request *r) {
    const cnk_api *rest = cnk_api_of(r);
    if (r->over_tls || !cnk_net_tls_has(rest->transport->certificates, CNK_NET_TLS_CLIENTS)) return NULL;
    if (r->from_own_address || cnk_api_is_loopback(r->peer)) return NULL;
    if (cnk_conf_bool(rest->rt->conf, CNK_CONF_HTTP_PLAINTEXT_AUTH)) return NULL;

    return "a login or the admin key from another machine needs TLS: use https:// with the same port, or give a "
           "command --tls-ca-cert FILE. For a proxy that terminates TLS, set http.plaintext.auth=true";
}

bool cnk_api_shows_key(const cnk_http_request *r) {
    if (r->from_host) return true;
    if (cnk_api_why_no_credentials(r)) return false;

    const char *text = NULL;
    size_t len = cnk_http_header(r->head, "X-API-Key", &text);
    if (is_key(cnk_api_of(r), text, len)) return true;
    if (cnk_api_session_of(r).kind == API_SESSION_KEY) return true;
    len = cnk_http_header(r->head, "Authorization", &text);
    if (len != SIZE_MAX && len > 6 && strncasecmp(text, "Basic ", 6) == 0)
        return is_key_as_password(r, (cnk_text){text + 6, len - 6});
    if (len != SIZE_MAX && len > 7 && strncasecmp(text, "ApiKey ", 7) == 0)
        return is_key(cnk_api_of(r), text + 7, len - 7) || is_key_as_password(r, (cnk_text){text + 7, len - 7});
    return len != SIZE_MAX && len > 7 && strncasecmp(text, "Bearer ", 7) == 0 &&
           is_key(cnk_api_of(r), text + 7, len - 7);
}

/* ---- who is let in ------------------------------------------------------------------------------------------------ */

#define SHOW_KEY                                                                                                       \
    "send the key as X-API-Key: it is admin.api.key, or the content of the file admin.key in the data directory"
#define NO_OPEN_LISTENER "no listener of Kafka takes clients without a certificate or a login, so " SHOW_KEY

/* NULL: the request may change something. Sec-Fetch-Site also tells of another site where a proxy has dropped Origin. */
static const char *why_no_change(const cnk_http_request *r) {
    const char *origin;
    cnk_text site = {NULL, 0};
    site.len = cnk_http_header(r->head, "Sec-Fetch-Site", &site.p);
    if (site.p && !cnk_text_is(site, "same-origin")) return "a browser may make changes only from this node's own page";
    const bool browser = site.p || cnk_http_header(r->head, "Origin", &origin) != SIZE_MAX;
    if (!browser || !cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_CONSOLE_READ_ONLY)) return NULL;
    return "console.read.only is set, so the page changes nothing; use chronik-ctl";
}

static bool has_passwords_on(const cnk_api *rest, size_t shard) {
    const cnk_meta_users *users = cnk_shard_image(rest->rt->shards[shard].broker)->users;
    return rest->transport->has_users || (users && users->count > 0);
}

static bool has_tokens(const cnk_api *rest) { return rest->transport->provider_count > 0; }
bool cnk_api_has_passwords(const cnk_api *rest) { return has_passwords_on(rest, 0); }
bool cnk_api_meets_users(const cnk_http_request *r) { return cnk_api_meets_passwords(r) || has_tokens(cnk_api_of(r)); }
bool cnk_api_meets_passwords(const cnk_http_request *r) { return has_passwords_on(cnk_api_of(r), r->shard); }

/* How far a node identifies its clients. Each value closes more than the one before. */
typedef enum identification {
    IDENTIFIES_NOBODY,
    IDENTIFIES_SOME, /* a listener of Kafka asks for a certificate or a login, but anonymous clients get in too */
    IDENTIFIES_ALL,  /* each listener of Kafka requires one */
    IDENTIFIES_USERS /* the node has users or an authorizer, whatever its listeners require */
} identification;

static bool kafka_admits_strangers(const cnk_transport *transport) {
    for (size_t i = 0; i < transport->listener_count; i++)
        if (cnk_transport_listener_admits_strangers(&transport->listeners[i])) return true;
    return false;
}

static identification identification_of(const cnk_api *rest, size_t shard) {
    if (has_passwords_on(rest, shard) || has_tokens(rest) || rest->rt->authorizer.enforced) return IDENTIFIES_USERS;

    for (size_t i = 0; i < rest->transport->listener_count; i++) {
        const transport_listener *l = &rest->transport->listeners[i];
        if (l->door.login || (l->name_rules && cnk_conf_client_auth(l->conf) != CNK_TLS_CLIENTS_NONE))
            return kafka_admits_strangers(rest->transport) ? IDENTIFIES_SOME : IDENTIFIES_ALL;
    }
    return IDENTIFIES_NOBODY;
}

bool cnk_api_identifies_clients(const cnk_api *rest) { return identification_of(rest, 0) >= IDENTIFIES_SOME; }

static const char *how_to_authenticate(const cnk_http_request *r) {
    if (r->login_refused) return r->login_refused;
    if (has_tokens(cnk_api_of(r))) return "send a token as Authorization: Bearer, log in, or " SHOW_KEY;
    if (cnk_api_meets_passwords(r)) return "log in (curl -u NAME), or " SHOW_KEY;
    return identification_of(cnk_api_of(r), r->shard) == IDENTIFIES_ALL ? NO_OPEN_LISTENER : SHOW_KEY;
}

/* `is_opened`: http.open or http.open.write covers the request. */
static int admit_stranger(const cnk_http_request *r, api_area area, bool is_opened, const char **ret_why) {
    const identification identifies = identification_of(cnk_api_of(r), r->shard);
    *ret_why = how_to_authenticate(r);
    if (identifies >= (is_opened ? IDENTIFIES_USERS : IDENTIFIES_ALL) || area == API_AREA_ADMIN_CHANGE) return 401;
    if (area == API_AREA_ADMIN_READ) return cnk_api_origin_is_local(r) ? 200 : 401;
    if (cnk_conf_text(cnk_api_of(r)->rt->conf, CNK_CONF_ADMIN_API_KEY)[0]) return 401;

    *ret_why = "only clients on this machine may read messages. For other machines, start the broker with a key "
               "(admin.api.key, or CHRONIK_ADMIN_API_KEY) and send it as X-API-Key; or set http.open=true, which "
               "admits every client that reaches the port";
    if (cnk_api_origin_seems_nginx(r))
        *ret_why = "a request in HTTP/1.0 with Connection: close looks like a proxy's, so it does not count as from "
                   "this machine. Use HTTP/1.1, leave that header out, send the admin key, or set http.open=true";
    return is_opened || cnk_api_origin_is_local(r) ? 200 : 403;
}

static int admit(const cnk_http_request *r, api_area area, const char **ret_why) {
    const bool is_public = area == API_AREA_METRICS || area == API_AREA_OPENAPI;
    *ret_why = "cross-origin requests are refused: a page must have this node's origin, and the Origin header must "
               "match the Host header";
    if (is_public && identification_of(cnk_api_of(r), r->shard) < IDENTIFIES_ALL) return 200;
    if (cnk_api_origin_is_foreign(r)) return 403;
    if (area == API_AREA_ADMIN_CHANGE && (*ret_why = why_no_change(r)) != NULL) return 403;
    *ret_why = "the node is not ready";
    if (!is_public && atomic_load(&cnk_api_of(r)->rt->state) != CNK_RUNTIME_READY) return 503;
    if (r->principal || cnk_api_shows_key(r)) return 200;

    const bool is_opened = area == API_AREA_MESSAGES && cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_HTTP_OPEN);
    return admit_stranger(r, area, is_opened, ret_why);
}

static int admit_stranger_to_records(const cnk_http_request *r, unsigned access, bool local, const char **ret_why) {
    const cnk_api *rest = cnk_api_of(r);
    const bool read_is_closed = access & RECORDS_READ && !cnk_conf_bool(rest->rt->conf, CNK_CONF_HTTP_OPEN);
    const bool write_is_closed = access & RECORDS_WRITE && !cnk_conf_bool(rest->rt->conf, CNK_CONF_HTTP_OPEN_WRITE);
    const api_area area = access & RECORDS_CHANGE ? API_AREA_ADMIN_CHANGE : API_AREA_MESSAGES;
    if (admit_stranger(r, area, !read_is_closed && !write_is_closed, ret_why) == 401) return 401;
    if (read_is_closed && !local) return 403;
    if (!write_is_closed) return 200;

    *ret_why = NO_OPEN_LISTENER; /* also where the node has no such listener at all */
    if (!kafka_admits_strangers(rest->transport)) return 401;
    *ret_why =
        "only clients on this machine may write. Other clients send the admin key as X-API-Key, or log in; or set "
        "http.open.write=true, which admits every client that reaches the port";
    return local ? 200 : 403;
}

static int admit_to_records(const cnk_http_request *r, unsigned access, const char **ret_why) {
    const bool listed_origin = r->is_listed_origin;
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    const bool changes = access & (RECORDS_WRITE | RECORDS_CHANGE);
    *ret_why = "cross-origin requests are refused. For /_topics and /_queues, list the origin in http.cors.origins. "
               "If a proxy serves the page too, let it keep the Host header";
    if (!listed_origin && cnk_api_origin_is_foreign(r)) return 403;
    if (changes && !listed_origin && (*ret_why = why_no_change(r)) != NULL) return 403;
    *ret_why = "console.read.only is set, so browsers change nothing";
    if (changes && listed_origin && cnk_conf_bool(rt->conf, CNK_CONF_CONSOLE_READ_ONLY)) return 403;
    *ret_why = "the node is not ready, or it stops; try again, or ask another node";
    if (atomic_load(&rt->state) != CNK_RUNTIME_READY) return 503;
    if (r->principal || cnk_api_shows_key(r)) return 200;
    const bool seems_local = !listed_origin && cnk_api_origin_is_local(r),
               doubtful = seems_local && cnk_api_origin_is_http_1_0(r);
    const int status = admit_stranger_to_records(r, access, seems_local && !doubtful, ret_why);
    if (status == 403 && doubtful)
        *ret_why = "a request in HTTP/1.0 may come from a proxy, so it does not count as from this machine. Use "
                   "HTTP/1.1, log in, or set http.open and http.open.write";
    return status;
}

/* Serializers register from other machines, so the registry's own port admits everybody, unless the node identifies its clients. */
static int admit_to_schemas(const cnk_http_request *r, bool changes, const char **ret_why) {
    const cnk_api *rest = cnk_api_of(r);
    const bool own_port = strcmp(r->listener, "registry") == 0;
    const char *origin;

    *ret_why = "This node has schema.registry=off.";
    if (strcmp(cnk_conf_text(rest->rt->conf, CNK_CONF_REGISTRY), "off") == 0) return 404;

    if (!own_port || r->principal || cnk_api_shows_key(r) || atomic_load(&rest->rt->state) != CNK_RUNTIME_READY) {
        const int status = admit(r, changes ? API_AREA_ADMIN_CHANGE : API_AREA_MESSAGES, ret_why);
        if (status == 401 && !cnk_api_identifies_clients(rest))
            *ret_why = "send the admin key as X-API-Key. For serializers, set schema.registry.port, which needs no key";
        return status;
    }

    *ret_why =
        r->login_refused ? r->login_refused : "log in, or send a token or the admin key as Authorization: Bearer";
    if (cnk_api_identifies_clients(rest)) return 401;

    *ret_why = "a change from a web page needs a login or the key";
    return changes && cnk_http_header(r->head, "Origin", &origin) != SIZE_MAX ? 403 : 200;
}

/* Until the node is ready, its users and ACLs may be old ones. So only the key counts. */
static int admit_to_recovery(const cnk_http_request *r, const char **ret_why) {
    const int status = admit(r, API_AREA_ADMIN_CHANGE, ret_why);
    if (status != 503 || atomic_load(&cnk_api_of(r)->rt->state) > CNK_RUNTIME_READY) return status;

    *ret_why = "the node is not ready, so " SHOW_KEY;
    return cnk_api_shows_key(r) ? 200 : 401;
}

static int admit_to_area(const cnk_http_request *r, api_area area, const char **ret_why) {
    switch (area) {
    case API_AREA_OPEN: return 200;
    case API_AREA_METRICS:
        return cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_METRICS_OPEN) ? 200 : admit(r, area, ret_why);
    case API_AREA_RECOVERY: return admit_to_recovery(r, ret_why);
    case API_AREA_READING: return admit_to_records(r, RECORDS_READ, ret_why);
    case API_AREA_WRITING: return admit_to_records(r, RECORDS_WRITE, ret_why);
    case API_AREA_TAKING: return admit_to_records(r, RECORDS_READ | RECORDS_WRITE, ret_why);
    case API_AREA_BULK: return admit_to_records(r, RECORDS_CHANGE, ret_why);
    case API_AREA_SCHEMAS_READ: return admit_to_schemas(r, false, ret_why);
    case API_AREA_SCHEMAS_CHANGE: return admit_to_schemas(r, true, ret_why);
    default: return admit(r, area, ret_why);
    }
}

int cnk_api_admit(const cnk_http_request *r, api_area area, const char **ret_why) {
    const int status = admit_to_area(r, area, ret_why);
    if (status != 401 && (status != 403 || cnk_api_origin_is_foreign(r))) return status;

    /* A client that has sent a credential learns why it did not count. */
    const char *why = may_show_key(r->head) || cnk_api_session_is_offered(r) ? cnk_api_why_no_credentials(r) : NULL;
    if (why) *ret_why = why;
    return why ? 401 : status;
}

/* ---- the rights of users ------------------------------------------------------------------------------------------ */

const chronik_address *cnk_api_user_address(const cnk_http_request *r) {
    return r->principal || !cnk_api_shows_key(r) ? r->peer : NULL;
}

void cnk_api_caller_init(cnk_runtime_caller *caller, const cnk_http_request *r) {
    cnk_runtime_caller_init_on(caller, cnk_api_of(r)->rt, r->shard, r->principal, cnk_api_user_address(r));
    if (caller->context.asker) (void)cnk_runtime_guards_narrow(&caller->asker);
}

bool cnk_api_authorize(const cnk_http_request *r, cnk_right right, cnk_resource resource, const char *name) {
    char why[CNK_RUNTIME_WHY_BYTES];
    cnk_runtime_caller c;
    cnk_api_caller_init(&c, r);
    if (cnk_runtime_caller_may(&c, right, resource, name, why)) return true;
    (void)cnk_http_refuse(r, 403, why);
    return false;
}

const char *cnk_api_author(const cnk_http_request *r) {
    if (r->principal) return r->principal;
    if (r->from_host) return CNK_HOST_PRINCIPAL;
    return cnk_api_shows_key(r) ? CNK_KEY_PRINCIPAL : "User:ANONYMOUS";
}

/* Never what is behind the '?': an option may be a secret. */
void cnk_api_audit_request(const cnk_http_request *r, const char *event) {
    const cnk_authorizer *a = &cnk_api_of(r)->rt->authorizer;
    const char *who = cnk_api_author(r);
    const cnk_api_match *m = r->waiter ? cnk_api_match_of(r) : NULL;
    const cnk_audit entry = {.event = event,
                             .action = r->method,
                             .resource = "path",
                             .name = m && m->table->audits_inner_path ? m->path : cnk_text_of(r->path),
                             .principal = {who, strlen(who)},
                             .host = {r->peer->host, strlen(r->peer->host)},
                             .client_id = {"HTTP", 4}};
    if (a->audit) a->audit(a->audit_arg, &entry);
}
