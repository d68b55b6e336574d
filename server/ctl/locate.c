/* See locate.h. The broker tells its HTTP address and its cluster's id in DescribeCluster. A key, a password or a change goes to a port only
 * after /health has shown the same id there.
 *
 * The Kafka port may not answer although HTTP does: the node waits for a majority, or wants a login from somebody who has only the key. Then
 * http.port is used unchecked. A failed TLS handshake is always printed, since an error at the guessed port would mislead. */
#include "locate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "certificates.h"
#include "child.h"
#include "client.h"
#include "common/http_client.h"
#include "options.h"
#include "print.h"
#include "properties.h"

#define DEFAULT_KAFKA_PORT "9092"
#define DEFAULT_BROKER "localhost:" DEFAULT_KAFKA_PORT
#define CLUSTER_HEADER "\r\nChronik-Cluster-Id: "

enum { TAG_HTTP = 1000, ASK_TIMEOUT_S = 5, URL_BYTES = 300, CLUSTER_ID_BYTES = 64 };

typedef struct description {
    char host[URL_BYTES]; /* the one of -b that has answered */
    char cluster[CLUSTER_ID_BYTES];
    bool tagged;         /* false: another kind of broker */
    char url[URL_BYTES]; /* "": the node has no HTTP port */
} description;

bool ctl_locate_checks_always;
const char *ctl_locate_refusal;

static const ctl *command;
static chronik_config *settings;

static bool is_here(const char *host) {
    return strcmp(host, "localhost") == 0 || strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0;
}

static bool is_given(const char *option) { return strcmp(chronik_config_origin(settings, option), "default") != 0; }

static void set(const char *option, const char *value) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (chronik_config_set(settings, option, value, &err)) ctl_die(CTL_USAGE, "%s", err.text);
}

/* The first of [SCHEME://]HOST[:PORT],… */
static http_address split(const char *list, const char *default_port) {
    char *first = ctl_text("%.*s", (int)strcspn(list, ","), list), *scheme = strstr(first, "://");
    char *host = scheme ? scheme + 3 : first, *colon = strrchr(host, ':');
    const bool has_port = colon && (strchr(host, ':') == colon || colon[-1] == ']');
    if (has_port) *colon = '\0';
    if (*host == '[') host++;
    host[strcspn(host, "]")] = '\0';
    return (http_address){host, has_port ? colon + 1 : default_port};
}

/* ---- the Kafka port ----------------------------------------------------------------------------------------------- */

/* A message with one more field, for Chronik's own tag. The field stands behind the schema's struct. */
static cnk_kafka_message with_tag(cnk_kafka_message m, cnk_kafka_type type, size_t offset, size_t size) {
    const int count = m.root->field_count;
    cnk_kafka_field *fields = ctl_alloc((size_t)count + 1, sizeof *fields);
    cnk_kafka_struct *root = ctl_alloc(1, sizeof *root);
    memcpy(fields, m.root->fields, (size_t)count * sizeof *fields);
    fields[count] =
        (cnk_kafka_field){.name = "Http", .type = type, .default_null = true, .tag = TAG_HTTP, .offset = offset};
    *root = (cnk_kafka_struct){m.root->name, size, count + 1, fields};
    m.root = root;
    return m;
}

static bool describe(const void *unused, void *result) {
    typedef struct request {
        cnk_describe_cluster_request base;
        bool http;
    } request;
    typedef struct response {
        cnk_describe_cluster_response base;
        cnk_kafka_string http;
    } response;
    const cnk_kafka_message asked =
        with_tag(cnk_describe_cluster_request_message, CNK_KAFKA_BOOL, offsetof(request, http), sizeof(request));
    const cnk_kafka_message answer =
        with_tag(cnk_describe_cluster_response_message, CNK_KAFKA_STRING, offsetof(response, http), sizeof(response));
    description *ret = result;
    (void)unused;
    snprintf(ret->host, sizeof ret->host, "%s", ctl_host(CTL_ANY_NODE));
    const response *a = ctl_ask(CTL_ANY_NODE, &asked, &answer, &(request){.base.endpoint_type = 1, .http = true});
    ret->tagged = a->http.len >= 0;
    snprintf(ret->cluster, sizeof ret->cluster, "%s", ctl_chars(a->base.cluster_id));
    snprintf(ret->url, sizeof ret->url, "%s", ctl_chars(a->http));
    return a->base.error_code == 0;
}

/* The two default ports belong together. Any other Kafka port has at least to be open. */
static void go_unchecked(const char *brokers, const http_address *at, const ctl_child_failure *why) {
    const http_address first = split(brokers, DEFAULT_KAFKA_PORT);
    if (why->is_of_tls) ctl_note("%s", why->text);
    if (is_given("http.port") || strcmp(first.port, DEFAULT_KAFKA_PORT) == 0) return;
    connection c;
    if (!connection_open(&c, first.host, first.port, http_timeout_s * 1000, (char[CONNECTION_WHY_BYTES]){0}))
        ctl_die(CTL_FAILED, "no broker answers at %s; name another with -b, or its HTTP port with --http-port",
                brokers);
    connection_close(&c);

    if (!why->is_of_tls && why->text[0]) ctl_note("%s", why->text);
    ctl_note("%s %s its HTTP port, so port %s is asked; --http-port names another", brokers,
             why->text[0] ? "cannot be asked for" : "does not tell", at->port);
}

/* ---- the HTTP port ------------------------------------------------------------------------------------------------ */

/* NULL: the port is one of this cluster's. */
static const char *objection(const http_address *at, const char *cluster) {
    char why[HTTP_WHY_BYTES] = "";
    char *answer = http_exchange(settings, at, "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", why);
    if (!answer) return ctl_text("does not answer: %s", why);
    const char *header = strcasestr(answer, CLUSTER_HEADER), *id = header ? header + strlen(CLUSTER_HEADER) : "";
    const bool same = strcspn(id, "\r") == strlen(cluster) && strncmp(id, cluster, strlen(cluster)) == 0;
    const char *text = !header ? "shows no cluster id" : same ? NULL : "belongs to another cluster";
    free(answer);
    return text;
}

/* The host of -b is a second try: inside a container the advertised host may be out of reach. On this machine it is the first. */
static http_address follow_url(const char *brokers, const description *d) {
    if (!d->url[0])
        ctl_die(CTL_FAILED, "the broker at %s has no HTTP port; start it with http.enable and a free http.port",
                brokers);
    const bool https = strncmp(d->url, "https://", 8) == 0;
    ctl_secure.tls |= https;
    if (https) http_trust = ctl_trust();
    const http_address told = split(d->url, https ? "443" : "80"), near = {d->host, told.port};
    const bool differ = strcmp(told.host, near.host) != 0;
    if (differ && is_here(near.host) && !objection(&near, d->cluster)) return near;
    const char *why = objection(&told, d->cluster);
    if (!why) return told;
    if (differ && !is_here(near.host) && !objection(&near, d->cluster)) return near;
    ctl_die(CTL_FAILED, "the broker at %s names %s, which %s; set its advertised.http, or give --http-port", brokers,
            d->url, why);
}

static void locate(http_address *at) {
    const char *brokers = ctl_value(command, CTL_BROKERS);
    const unsigned timeout_s = (unsigned)ctl_number(command, CTL_TIMEOUT, ASK_TIMEOUT_S, 1, 86400);
    ctl_child_failure failure;
    const description *d = ctl_child_try_why(describe, NULL, sizeof *d, timeout_s, &failure);
    if (!d || !d->tagged) {
        if (ctl_locate_checks_always && failure.text[0]) ctl_die(CTL_FAILED, "%s", failure.text);
        if (ctl_locate_checks_always) ctl_die(CTL_FAILED, "%s does not tell its HTTP port", brokers);
        if (d && ctl_locate_refusal) ctl_die(CTL_FAILED, "%s", ctl_locate_refusal);
        go_unchecked(brokers, at, &failure);
    } else if (!is_given("http.port")) {
        *at = follow_url(brokers, d);
    } else {
        const char *why = objection(at, d->cluster);
        if (why)
            ctl_die(CTL_FAILED, "%s:%s (%s) %s; leave the port out, and the broker at %s tells its own", at->host,
                    at->port, chronik_config_origin(settings, "http.port"), why, brokers);
    }
    /* The key in the default data directory is for the node of this machine. */
    if (!is_here(at->host) && !is_given("data.dir")) set("data.dir", "/nonexistent");
}

void ctl_locate(const ctl *c, chronik_config *config) {
    const char *brokers = ctl_value(c, CTL_BROKERS);
    int it = 0;
    command = c;
    settings = config;
    if (strcmp(brokers, DEFAULT_BROKER) != 0 || ctl_locate_checks_always)
        set("bind.addr", split(brokers, DEFAULT_KAFKA_PORT).host);
    else if (is_given("bind.addr") || is_given("config") || (is_given("http.port") && !ctl_next(c, CTL_BROKERS, &it)))
        return; /* chronikd's own options name the node */
    http_locate = locate;
}
