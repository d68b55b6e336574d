#include "http_client.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "directory.h"
#include "http_tls.h"
#include "input.h"
#include "platform/base/json_view.h"
#include "platform/base/parts.h"
#include "program.h"
#include "text.h"

enum { ANSWER_MAX = 16 << 20, TARGET_BYTES = 4000 };

const char *http_authorization, *http_previews;
bool http_wants_json, http_wants_csv;
int http_timeout_s = 120;
connection_tls *http_trust;
void (*http_refuse_plaintext)(const char *host);
void (*http_locate)(http_address *at);
static http_stream *streaming; /* of the request under way; NULL: its answer is read whole */

/* As `admin.api.key` says, or what the node has made. */
static void find_key(const chronik_config *config, char key[1024]) {
    char path[4200];
    snprintf(key, 1024, "%s", chronik_config_get(config, "admin.api.key"));
    if (key[0] || directory_is_open()) return;
    snprintf(path, sizeof path, "%s/admin.key", chronik_config_get(config, "data.dir"));
    char *text = input_read(path, CNK_TEXT_REFUSED, NULL);
    if (text) snprintf(key, 1024, "%.*s", (int)strcspn(text, "\n"), text);
    free(text);
    static bool told;
    if (!key[0] || !http_authorization || told) return;
    told = true;
    fprintf(stderr,
            "%s: HTTP requests use the key in %s, with all its rights. To use your login, work in another directory\n",
            program_name, path);
}

char *http_receive_all(ssize_t (*receive)(void *arg, char *to, size_t len), void *arg) {
    if (streaming) return http_stream_receive(streaming, receive, arg);
    size_t len = 0, room = 65536;
    char *all = malloc(room);
    for (ssize_t n = 1; all && n > 0 && len < ANSWER_MAX;) {
        if (room - len < 2) {
            char *more = realloc(all, room *= 2);
            if (!more) break;
            all = more;
        }
        n = receive(arg, all + len, room - len - 1);
        if (n > 0) len += (size_t)n;
    }
    if (all) all[len] = '\0';
    return all;
}

static char *send_and_receive(connection *c, const char *request, char why[HTTP_WHY_BYTES]) {
    char *response = connection_send(c, request, strlen(request)) ? http_receive_all(connection_receive, c) : NULL;
    if (response && (response[0] || !c->session)) return response;

    /* In TLS 1.3, a server refuses the client's certificate after the handshake. */
    snprintf(why, HTTP_WHY_BYTES, "%s", c->session ? "it has closed the connection" : strerror(errno));
    free(response);
    return NULL;
}

static char *exchange_with_directory(const char *request, char why[HTTP_WHY_BYTES]) {
    const struct timeval patience = {.tv_sec = http_timeout_s};
    chronik_error err = CHRONIK_ERROR_INIT;
    int fd = directory_connect(true, &err);
    if (fd < 0) {
        snprintf(why, HTTP_WHY_BYTES, "%.*s", HTTP_WHY_BYTES - 1, err.text);
        return NULL;
    }

    (void)fcntl(fd, F_SETFL, 0);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    connection c = {.fd = fd};
    char *response = send_and_receive(&c, request, why);
    connection_close(&c);
    return response;
}

/* Starts TLS where it is wanted. Returns whether the request may be sent. `by_options` outlives the connection. */
static bool protect(connection *c, const chronik_config *config, const char *request, connection_tls *by_options,
                    char why[HTTP_WHY_BYTES]) {
    if (http_trust) return connection_secure(c, http_trust, why);
    if (http_tls_wanted(config, c))
        return http_tls_read(config, by_options, why) && connection_secure(c, by_options, why);

    const bool exposes_login = http_authorization && strstr(request, http_authorization) && !connection_is_local(c);
    if (exposes_login) http_refuse_plaintext(c->host);
    return !exposes_login;
}

char *http_exchange(const chronik_config *config, const http_address *at, const char *request,
                    char why[HTTP_WHY_BYTES]) {
    if (directory_is_open()) return exchange_with_directory(request, why);

    connection c;
    if (!connection_open(&c, at->host, at->port, http_timeout_s * 1000, why)) {
        const size_t len = strlen(why);
        if (cnk_part_is_left_out(CNK_PART_HTTP))
            snprintf(why + len, HTTP_WHY_BYTES - len, "; %s, so ask a node that has it",
                     cnk_part_refusal(CNK_PART_HTTP));
        return NULL;
    }

    connection_tls by_options = {0};
    char *response = protect(&c, config, request, &by_options, why) ? send_and_receive(&c, request, why) : NULL;
    connection_close(&c);
    http_tls_free(&by_options);
    return response;
}

/* To be freed; NULL: no memory. */
static char *request_of(const chronik_config *config, const char *method, const char *target, const char *json) {
    char key[1024], length[48] = "", *request;
    find_key(config, key);
    const char *name = key[0] ? "X-API-Key: " : http_authorization ? "Authorization: " : "";
    const char *value = key[0] || !http_authorization ? key : http_authorization;
    const char *accept = http_wants_csv ? "text/csv" : http_wants_json ? "application/json" : "text/plain";
    /* The node sends no chunks to a request with this host and without an agent. */
    const char *agent = streaming ? "User-Agent: chronik\r\nTE: trailers\r\nConnection: close\r\n" : "";
    if (json) snprintf(length, sizeof length, "Content-Length: %zu\r\n", strlen(json));
    const char *previews = http_previews && strcmp(method, "GET") != 0 ? http_previews : "";
    const int len = asprintf(&request, "%s %s HTTP/1.1\r\nHost: localhost\r\nAccept: %s%s%s\r\n%s%s%s%s%s\r\n%s",
                             method, target, accept, previews[0] ? "\r\nChronik-Preview: " : "", previews, agent,
                             length, name, value, name[0] ? "\r\n" : "", json ? json : "");
    return len < 0 ? NULL : request;
}

bool http_has_credentials(const chronik_config *config) {
    char key[1024];
    find_key(config, key);
    return key[0] || http_authorization || directory_is_open();
}

const char *http_bind_address(const chronik_config *config) {
    const char *bind = chronik_config_get(config, "bind.addr");
    return strcmp(bind, "0.0.0.0") == 0 || strcmp(bind, "::") == 0 || strcmp(bind, "*") == 0 || !bind[0] ? NULL : bind;
}

static http_address address_of(const chronik_config *config) {
    static http_address located;
    const char *bound = http_bind_address(config);
    http_address at = {bound ? bound : "localhost", chronik_config_get(config, "http.port")};
    if (!http_locate) return at;
    if (!located.host) {
        located = at;
        http_locate(&located);
    }
    return located;
}

/* A response without an id passes, since a proxy may drop the header. */
static bool serves_other_directory(const chronik_config *config, const http_address *at) {
    static const char name[] = "\r\nChronik-Cluster-Id: ";
    static bool is_known, is_other;
    const char *cluster = directory_cluster();
    if (!cluster || is_known) return is_other;

    char why[HTTP_WHY_BYTES];
    http_stream *stream = streaming;
    streaming = NULL;
    char *answer = http_exchange(config, at, "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", why);
    streaming = stream;

    const char *header = answer ? strcasestr(answer, name) : NULL;
    is_known = answer != NULL;
    is_other = header && strncmp(header + strlen(name), cluster, strlen(cluster)) != 0;
    free(answer);
    return is_other;
}

static int fail_to_reach(const http_address *at, const char *why) {
    char where[300];
    snprintf(where, sizeof where, "no chronikd answers at %s:%s (http.port)", at->host, at->port);

    program_fail(directory_is_open() ? "the directory's server does not answer" : where, why);
    return directory_explain();
}

/* The node tells a client to send its key in a header. The user of a command sets a variable instead. */
static void reword_refusal(http_response *a) {
    static const char theirs[] = "as X-API-Key";
    for (const char *at; (at = strstr(a->body, theirs));) {
        char *all;
        if (asprintf(&all, "%.*sin the variable CHRONIK_ADMIN_API_KEY%s", (int)(at - a->all), a->all,
                     at + strlen(theirs)) < 0)
            return;
        a->body = all + (a->body - a->all);
        free(a->all);
        a->all = all;
    }
}

int http_send_json(const chronik_config *config, const char *method, const char *target, const char *json,
                   http_response *ret_answer) {
    char why[HTTP_WHY_BYTES] = "out of memory";
    const http_address at = address_of(config);
    if (strlen(target) >= TARGET_BYTES) return program_fail("the request is too long", NULL);
    if (serves_other_directory(config, &at)) return fail_to_reach(&at, "the node there has another data directory");
    char *request = request_of(config, method, target, json);
    ret_answer->all = request ? http_exchange(config, &at, request, why) : NULL;
    free(request);
    if (!ret_answer->all) return fail_to_reach(&at, why);
    const bool silent = ret_answer->all[0] == '\0';
    char *body = strstr(ret_answer->all, "\r\n\r\n");
    if (!body || sscanf(ret_answer->all, "HTTP/1.1 %d", &ret_answer->status) != 1) {
        free(ret_answer->all);
        return fail_to_reach(&at, silent ? "the server sent no response; it may still be starting"
                                         : "another program listens on that port");
    }
    ret_answer->body = body + 4;
    if (ret_answer->status == 401 || ret_answer->status == 403) reword_refusal(ret_answer);
    return 0;
}

int http_request(const chronik_config *config, const char *method, const char *target, http_response *ret_answer) {
    return http_send_json(config, method, target, NULL, ret_answer);
}

int http_post_json(const chronik_config *config, const char *target, const char *json, http_response *ret_answer) {
    return http_send_json(config, "POST", target, json, ret_answer);
}

int http_post_streaming(const chronik_config *config, const char *target, const char *json, http_stream *stream,
                        http_response *ret_answer) {
    (void)address_of(config); /* it may send requests of its own */
    streaming = stream;
    const int code = http_post_json(config, target, json, ret_answer);
    streaming = NULL;
    return code;
}

void http_print_error(const http_response *response) {
    size_t len;
    char *message = http_wants_json ? NULL : text_from_json(cnk_json_view_member(response->body, "error"), &len);
    if (message)
        program_fail(message, NULL);
    else
        text_print(stderr, "%s", response->body);
    free(message);
}

int http_show(const chronik_config *config, const char *method, const char *target, bool quiet) {
    http_response a = {0};
    if (http_request(config, method, target, &a)) return 1;
    const bool ok = a.status / 100 == 2;
    if (!ok) http_print_error(&a);
    if (ok && !quiet) text_print(stdout, "%s", a.body);
    free(a.all);
    return !ok;
}
