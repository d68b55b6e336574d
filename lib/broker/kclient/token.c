/* Tokens for OAUTHBEARER: from a file, which each login reads again, or by the client credentials grant (RFC 6749, section 4.4).
 * A provider's token is shared for half of its life. A renewal comes later than that, so it gets a new one. Jobs of any thread. */
#include <stdlib.h>

#include "broker/kclient/properties.h"
#include "platform/base/base64.h"
#include "platform/base/error.h"
#include "platform/base/json.h"
#include "platform/base/put.h"
#include "platform/net/keystore.h"
#include "storage/store/post.h"

#define URL "sasl.oauthbearer.token.endpoint.url"
#define SECOND_NS UINT64_C(1000000000)

enum { TOKEN_BYTES_MAX = 65536, BODY_BYTES_MAX = 256 << 10, TIMEOUT_MS = 10000, LIFETIME_S_MAX = 86400 };

static bool begins(const char *text, const char *start) { return text && strncmp(text, start, strlen(start)) == 0; }

static const char *file_of(const cnk_kclient_config *c) {
    const char *url = c->values[CNK_KCLIENT_TOKEN_URL];
    if (!begins(url, "file:")) return c->values[CNK_KCLIENT_TOKEN_FILE];
    return url + strlen(begins(url, "file://") ? "file://" : "file:");
}

int cnk_kclient_token_check(const cnk_kclient_config *c, chronik_error *err) {
    const char *url = c->values[CNK_KCLIENT_TOKEN_URL];
    if (c->token_source || file_of(c)) return 0;
    if (!begins(url, "https://") && !begins(url, "http://"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "OAUTHBEARER needs " URL ": https://… or file:PATH");
    if (!c->values[CNK_KCLIENT_OAUTH_ID] || !c->values[CNK_KCLIENT_OAUTH_SECRET])
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         URL " needs sasl.oauthbearer.client.id and sasl.oauthbearer.client.secret");
    cnk_poster poster = {.ca_file = ""};
    const int rc = cnk_poster_open(&poster);
    if (!rc) cnk_poster_close(&poster);
    return rc ? cnk_error(err, rc, 0,
                          "tokens come over HTTP only with libcurl; install it, or set " URL " to file:PATH")
              : 0;
}

/* RFC 6750, section 2.1. */
static bool is_token(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (!cnk_isalnum(text.p[i]) && (!text.p[i] || !strchr("-._~+/=", text.p[i]))) return false;
    return text.len > 0 && text.len <= TOKEN_BYTES_MAX;
}

static int write_from_file(const cnk_kclient_config *c, const char *path, chronik_error *err, cnk_writer *to) {
    char *text = NULL;
    size_t len = 0;
    int rc = cnk_net_file_read(c->io, path, err, &text, &len);
    if (rc) return rc;
    while (len > 0 && cnk_isspace(text[len - 1])) len--;
    if (is_token((cnk_text){text, len}))
        cnk_write_bytes(to, text, len);
    else
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "%s must hold a token of up to 64 KiB, and nothing else", path);
    cnk_kclient_secret_free(text);
    return rc;
}

/* ---- the provider ------------------------------------------------------------------------------------------------- */

static void put_form(cnk_writer *w, const char *text, bool encoded) {
    for (; *text; text++)
        cnk_putf(w, !encoded || cnk_isalnum(*text) || strchr("-._~", *text) ? "%c" : "%%%02X", (uint8_t)*text);
}

/* RFC 6749 wants the id and the secret encoded. Kafka's clients do that only if they are told to. */
static void put_authorization(const cnk_kclient_config *c, cnk_writer *w) {
    const bool encoded = cnk_kclient_property_is(c, CNK_KCLIENT_OAUTH_URLENCODE, "true");
    cnk_writer pair;
    cnk_writer_growing(&pair, 0);
    put_form(&pair, c->values[CNK_KCLIENT_OAUTH_ID], encoded);
    cnk_put(&pair, ":");
    put_form(&pair, c->values[CNK_KCLIENT_OAUTH_SECRET], encoded);
    w->error = pair.error;
    cnk_put(w, "Authorization: Basic ");
    cnk_base64_write(w, CNK_BASE64_STANDARD, pair.data, pair.len);
    cnk_write_u8(w, 0);
    cnk_kclient_secret_writer_free(&pair);
}

/* Returns the HTTP status, or an error. */
static int post(const cnk_kclient_config *c, const atomic_bool *given_up, chronik_error *err, cnk_writer *body) {
    const char *scope = c->values[CNK_KCLIENT_OAUTH_SCOPE], *ca = c->values[CNK_KCLIENT_OAUTH_CA];
    cnk_writer w; /* a header, and then the form */
    cnk_writer_growing(&w, 0);

    cnk_kclient_config *reread = cnk_kclient_config_reread(c);
    put_authorization(reread ? reread : c, &w);
    cnk_kclient_config_free(reread);

    const size_t form_at = w.len;
    cnk_put(&w, scope ? "grant_type=client_credentials&scope=" : "grant_type=client_credentials");
    if (scope) put_form(&w, scope, true);
    const char *const headers[] = {(const char *)w.data, "Content-Type: application/x-www-form-urlencoded",
                                   "Accept: application/json", "User-Agent: chronik", NULL};
    cnk_poster poster = {.url = c->values[CNK_KCLIENT_TOKEN_URL],
                         .headers = headers,
                         .ca_file = ca ? ca : "",
                         .timeout_ms = TIMEOUT_MS,
                         .given_up = given_up};
    int rc = w.error || cnk_poster_open(&poster) ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory") : 0;
    if (!rc) {
        rc = cnk_poster_ask(&poster, (cnk_text){(const char *)w.data + form_at, w.len - form_at}, BODY_BYTES_MAX, err,
                            body);
        cnk_poster_close(&poster);
    }
    cnk_kclient_secret_writer_free(&w);
    return rc;
}

static const char *member_text(const cnk_json_value *object, const char *name) {
    const cnk_json_value *v = object ? cnk_json_member(object, name) : NULL;
    return v && (v->type == CNK_JSON_STRING || v->type == CNK_JSON_NUMBER) ? v->text.p : "";
}

/* Replaces the token or its error, and returns the token's lifetime in seconds; 0: unknown. */
static uint64_t fetch(const cnk_kclient_config *c, const atomic_bool *given_up) {
    cnk_kclient_credentials *shared = c->credentials;
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_json_value *json = NULL;
    cnk_writer body;
    cnk_arena arena;
    cnk_writer_growing(&body, 0);
    cnk_arena_init(&arena, 4096, 0);
    const int status = post(c, given_up, &why, &body);
    if (status > 0 && cnk_json_tree(body.data, body.len, &arena, NULL, &json)) json = NULL;
    const char *token = member_text(json, "access_token");
    const long lifetime_s = strtol(member_text(json, "expires_in"), NULL, 10);
    cnk_kclient_secret_free(shared->token);
    shared->token = NULL;
    if (status < 0)
        cnk_error(&shared->token_error, status, 0, "%s; check " URL " and https.ca.location", why.text);
    else if (status != 200)
        cnk_error(&shared->token_error, CHRONIK_EPROTO, 0,
                  "the provider answers with HTTP status %d %.60s; check the client's id, secret and scope", status,
                  member_text(json, "error"));
    else if (!is_token(cnk_text_of(token)))
        cnk_error(&shared->token_error, CHRONIK_EPROTO, 0, "the provider's answer has no access_token; check " URL);
    else if (!(shared->token = cnk_strdup(token)))
        cnk_error(&shared->token_error, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_arena_free(&arena);
    cnk_kclient_secret_writer_free(&body);
    return !shared->token || lifetime_s < 0 ? 0 : lifetime_s < LIFETIME_S_MAX ? (uint64_t)lifetime_s : LIFETIME_S_MAX;
}

/* The provider is asked at most once a second, whatever it has answered. */
static int write_from_provider(const cnk_kclient_config *c, const atomic_bool *given_up, chronik_error *err,
                               cnk_writer *to) {
    cnk_kclient_credentials *shared = c->credentials;
    pthread_mutex_lock(&shared->token_mutex);
    const uint64_t now = c->io->jobs_ops->now_ns(c->io->jobs);
    if (now >= shared->token_retry_ns &&
        (atomic_exchange(&shared->token_refused, false) || now >= shared->token_stale_ns)) {
        shared->token_stale_ns = now + fetch(c, given_up) * SECOND_NS / 2;
        shared->token_retry_ns = c->io->jobs_ops->now_ns(c->io->jobs) + SECOND_NS;
    }
    const int rc = shared->token ? 0 : cnk_error_because(err, CHRONIK_EPROTO, &shared->token_error);
    if (shared->token) cnk_put(to, shared->token);
    pthread_mutex_unlock(&shared->token_mutex);
    return rc;
}

int cnk_kclient_token_write(const cnk_kclient_config *c, const atomic_bool *given_up, chronik_error *err,
                            cnk_writer *to) {
    const char *path = file_of(c);
    if (!c->token_source) return path ? write_from_file(c, path, err, to) : write_from_provider(c, given_up, err, to);
    cnk_put(to, c->token_source());
    return 0;
}

void cnk_kclient_token_refused(const cnk_kclient_config *c) { c->credentials->token_refused = true; }
