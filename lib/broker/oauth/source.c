/* See source.h.
 *
 * The copy, jwks-N.cache: the time of the fetch in Unix milliseconds · a blank · the URL · a line feed · the key set. It is synced under another
 * name and then renamed, so a crash leaves this copy or the one before. A copy that cannot be read counts as none. */
#include "broker/oauth/source.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/oauth/jwks.h"
#include "platform/base/error.h"
#include "platform/base/json.h"
#include "platform/net/keystore.h"
#include "platform/io/small_file.h"
#include "platform/base/put.h"

enum { TIMEOUT_MS = 10000, URL_BYTES = 4100 };

static bool begins(const char *text, const char *start) { return strncmp(text, start, strlen(start)) == 0; }

/* Only a port may follow the host: in http://localhost:1@other, the host is `other`. */
static bool is_loopback(const char *url) {
    static const char *const hosts[] = {"http://localhost", "http://127.0.0.1", "http://[::1]"};
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        if (!begins(url, hosts[i])) continue;
        const char *rest = url + strlen(hosts[i]);
        if (*rest == ':') rest += 1 + strspn(rest + 1, "0123456789");
        return *rest == '/' || *rest == '\0';
    }
    return false;
}

static int open_poster(cnk_key_source *s, const cnk_conf *conf, chronik_error *err) {
    const char *own = cnk_conf_text(conf, CNK_CONF_OAUTH_AUTHORITIES);
    const chronik_net_ops *net = s->io->net_ops;
    const bool connects = net && net->size > offsetof(chronik_net_ops, connect) && net->connect;
    s->token_file = cnk_conf_text(conf, CNK_CONF_OAUTH_TOKEN_FILE);
    /* SSL_CERT_FILE may be meant for the bucket alone, so it only adds authorities. */
    s->poster = (cnk_poster){.ca_file = own[0] ? own : cnk_poster_ambient_authorities(conf),
                             .trusts_system = !own[0],
                             .timeout_ms = TIMEOUT_MS,
                             .given_up = &s->given_up};
    const int rc =
        connects && cnk_conf_int(conf, CNK_CONF_JOBS) == 0 ? cnk_poster_open(&s->poster) : CHRONIK_EUNSUPPORTED;
    if (rc != CHRONIK_EUNSUPPORTED) return rc ? cnk_error(err, rc, 0, "out of memory") : 0;
    return cnk_error(
        err, rc, 0,
        "keys for tokens come over HTTP only with jobs=threads and libcurl, which a static chronikd cannot "
        "open; set sasl.oauthbearer.jwks.endpoint.url to file:PATH");
}

int cnk_key_source_open(cnk_key_source *s, const chronik_io *io, const cnk_conf *conf, size_t number,
                        chronik_error *err) {
    s->io = io;
    s->discovers = !cnk_conf_text(conf, CNK_CONF_OAUTH_KEYS)[0];
    const cnk_conf_id option = s->discovers ? CNK_CONF_OAUTH_ISSUER : CNK_CONF_OAUTH_KEYS;
    s->url = cnk_conf_text(conf, option);
    if (!s->discovers && begins(s->url, "file:")) {
        s->file = s->url + strlen(begins(s->url, "file://") ? "file://" : "file:");
        return 0;
    }
    if (s->discovers && !strstr(s->url, "://"))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s is set, but no keys for tokens are, and unsigned tokens are not taken; set "
                         "sasl.oauthbearer.jwks.endpoint.url, or leave the issuer out",
                         cnk_conf_origin(conf, option));
    if (!begins(s->url, "https://") && !is_loopback(s->url))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: keys for tokens need https://, or http:// on this machine; or set "
                         "sasl.oauthbearer.jwks.endpoint.url to file:PATH",
                         cnk_conf_origin(conf, option));
    s->data_dir = cnk_conf_text(conf, CNK_CONF_DATA_DIR);
    snprintf(s->copy_name, sizeof s->copy_name, "jwks-%zu.cache", number);
    return open_poster(s, conf, err);
}

void cnk_key_source_close(cnk_key_source *s) { cnk_poster_close(&s->poster); }

/* ---- fetching ------------------------------------------------------------------------------------------------------ */

/* Writes the header with the token, and a NUL. The file is read each time, since Kubernetes replaces it every hour. */
static int authorization_write(const cnk_key_source *s, chronik_error *err, cnk_writer *header) {
    static const char prefix[] = "Authorization: Bearer ", blanks[] = " \t\r\n";
    char *bytes = NULL;
    size_t len = 0;
    const int rc = cnk_net_file_read(s->io, s->token_file, err, &bytes, &len);
    if (rc) return rc;
    const size_t word = strcspn(bytes, blanks);
    const bool is_token = word > 0 && word + strspn(bytes + word, blanks) == len;
    cnk_write_bytes(header, prefix, strlen(prefix));
    cnk_write_bytes(header, bytes, word);
    cnk_write_bytes(header, "", 1);
    cnk_free(bytes);
    if (header->error) return cnk_error(err, header->error, 0, "out of memory");
    return is_token ? 0 : cnk_error(err, CHRONIK_EINVAL, 0, "%s must hold a token, and nothing else", s->token_file);
}

/* Returns the answer's status, or an error. */
static int ask(const cnk_key_source *s, const char *url, chronik_error *err, cnk_writer *body) {
    cnk_writer authorization;
    cnk_writer_growing(&authorization, 0);
    int rc = s->token_file[0] ? authorization_write(s, err, &authorization) : 0;
    const char *const headers[] = {"Accept: application/json, */*", "User-Agent: chronik",
                                   s->token_file[0] ? (const char *)authorization.data : NULL, NULL};
    cnk_poster poster = s->poster;
    poster.headers = headers;
    if (!rc) rc = cnk_poster_get(&poster, url, CNK_JWKS_BYTES_MAX, err, body, NULL);
    cnk_writer_free(&authorization);
    return rc;
}

static int get(const cnk_key_source *s, const char *url, chronik_error *err, cnk_writer *body) {
    body->len = 0;
    const int status = ask(s, url, err, body);
    if (status < 0) return status;
    if (status == 401 || status == 403)
        return cnk_error(err, CHRONIK_EPROTO, 0,
                         "the answer has HTTP status %d. If the provider asks for a token, "
                         "sasl.oauthbearer.jwks.endpoint.token.file must name a valid one",
                         status);
    return status == 200 ? 0 : cnk_error(err, CHRONIK_EPROTO, 0, "the answer has HTTP status %d", status);
}

/* A provider on another machine must not make the node ask its own. */
static int follow(const cnk_key_source *s, const cnk_json_value *document, chronik_error *err, cnk_writer *json) {
    const cnk_json_value *uri = cnk_json_member(document, "jwks_uri");
    const char *url = uri && uri->type == CNK_JSON_STRING ? uri->text.p : "";
    if (!cnk_json_is(cnk_json_member(document, "issuer"), s->url))
        return cnk_error(err, CHRONIK_EPROTO, 0, "its OIDC configuration names another issuer");
    if (!begins(url, "https://") && !(is_loopback(url) && is_loopback(s->url)))
        return cnk_error(err, CHRONIK_EPROTO, 0, "its OIDC configuration has no jwks_uri with https://");
    return get(s, url, err, json);
}

/* OpenID Connect Discovery 1.0, section 4. */
static int discover(const cnk_key_source *s, chronik_error *err, cnk_writer *json) {
    char url[URL_BYTES];
    const cnk_json_value *document = NULL;
    cnk_arena arena;
    snprintf(url, sizeof url, "%s%s.well-known/openid-configuration", s->url,
             s->url[strlen(s->url) - 1] == '/' ? "" : "/");
    cnk_arena_init(&arena, 4096, 0);
    int rc = get(s, url, err, json);
    if (!rc) rc = cnk_json_tree(json->data, json->len, &arena, err, &document);
    if (!rc) rc = follow(s, document, err, json);
    cnk_arena_free(&arena);
    return rc;
}

int cnk_key_source_fetch(cnk_key_source *s, chronik_error *err, cnk_writer *json) {
    char *bytes = NULL;
    size_t len = 0;
    if (!s->file) return s->discovers ? discover(s, err, json) : get(s, s->url, err, json);
    const int rc = cnk_net_file_read(s->io, s->file, err, &bytes, &len);
    if (rc) return rc;
    cnk_write_bytes(json, bytes, len);
    cnk_free(bytes);
    return len == 0 ? cnk_error(err, CHRONIK_EINVAL, 0, "the file is empty") : json->error;
}

/* ---- the copy ------------------------------------------------------------------------------------------------------ */

enum { COPY_BYTES_MAX = URL_BYTES + CNK_JWKS_BYTES_MAX };

static cnk_small_file copy_of(const cnk_key_source *s) {
    cnk_small_file copy = cnk_small_file_of(s->io, s->data_dir, CNK_FILE_JWKS);
    copy.name = s->copy_name;
    return copy;
}

int cnk_key_source_save(const cnk_key_source *s, cnk_text json, int64_t fetched_ms, chronik_error *err) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_putf(&w, "%" PRId64 " %s\n", fetched_ms, s->url);
    cnk_write_bytes(&w, json.p, json.len);

    const int rc =
        w.error ? cnk_error(err, w.error, 0, "out of memory") : cnk_small_file_write(copy_of(s), w.data, w.len, err);
    cnk_writer_free(&w);
    return rc;
}

int64_t cnk_key_source_load(const cnk_key_source *s, cnk_writer *json) {
    char *rest, line[URL_BYTES];
    uint8_t *bytes;
    size_t len;
    if (!s->data_dir || cnk_small_file_load(copy_of(s), COPY_BYTES_MAX, NULL, &bytes, &len)) return 0;

    const int64_t fetched_ms = strtoll((const char *)bytes, &rest, 10);
    snprintf(line, sizeof line, " %s\n", s->url);
    if (begins(rest, line)) cnk_write_bytes(json, rest + strlen(line), strlen(rest) - strlen(line));
    cnk_free(bytes);
    return json->len > 0 && fetched_ms > 0 ? fetched_ms : 0;
}
