/* See precedence.h. Code that prefers one option to another needs a row here. A stronger source of the same option needs none. */
#include "platform/conf/precedence.h"

#include <stdio.h>

#include "platform/conf/internal.h"
#include "platform/conf/listener_options.h"

enum { WARNING_BYTES = 700 };

typedef struct rule {
    cnk_conf_id option, winner;
    bool (*applies)(const cnk_conf *conf, const struct rule *r); /* if both are set. NULL: always */
    const char *remedy;                                          /* NULL: leave one out */
} rule;

static bool is_given(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_source_of(conf, id) != CNK_CONF_FROM_DEFAULT && cnk_conf_text(conf, id)[0];
}

/* Such as AWS_CA_BUNDLE, which may be meant for another program. */
static bool is_shared_variable(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_source_of(conf, id) == CNK_CONF_FROM_AMBIENT &&
           cnk_conf_is_among(cnk_conf_option_at(id)->others, cnk_conf_origin(conf, id));
}

/* ---- listeners --------------------------------------------------------------------------------------------------- */

/* Returns 0 if they are faulty, which cnk_conf_check reports. */
static size_t listeners_of(const cnk_conf *conf, cnk_conf_listener ret[CNK_CONF_LISTENERS_MAX]) {
    size_t count = 0;
    return cnk_conf_listeners(conf, ret, &count, NULL) == 0 ? count : 0;
}

/* A server.properties with one listener for clients sets several options by that line. */
static bool is_derived(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_source_of(conf, CNK_CONF_LISTENER_NAME) == cnk_conf_source_of(conf, id);
}

static bool port_wins(const cnk_conf *conf, const rule *r) {
    (void)r;
    return !cnk_conf_lists_listeners(conf);
}

/* Holds if `listeners` applies, and none of them has the port or the protocol that the option asks for. */
static bool list_wins(const cnk_conf *conf, const rule *r) {
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    const int64_t value = cnk_conf_int(conf, r->option);
    const bool is_port = r->option == CNK_CONF_KAFKA_PORT, is_auto = !is_port && value == 0;
    if (is_auto || !cnk_conf_lists_listeners(conf) || is_derived(conf, r->option)) return false;

    const size_t count = listeners_of(conf, all);
    for (size_t i = 0; i < count; i++)
        if (value == (is_port ? all[i].port : (int64_t)all[i].protocol + 1)) return false;
    return count > 0;
}

static bool address_wins(const cnk_conf *conf, const rule *r) {
    return !cnk_conf_lists_listeners(conf) && !is_derived(conf, r->winner) && is_given(conf, CNK_CONF_LISTENER_NAME);
}

/* ---- others ------------------------------------------------------------------------------------------------------ */

static bool is_off(const cnk_conf *conf, const rule *r) { return !cnk_conf_bool(conf, r->winner); }
static bool is_bucket(const cnk_conf *conf, const rule *r) { return cnk_conf_int(conf, r->winner) != 0; }

static bool demands_more(const cnk_conf *conf, const rule *r) {
    return cnk_conf_client_auth(conf) != cnk_conf_int(conf, r->option);
}

/* The export of clients' metrics reads the general options too. */
static bool exports_only_traces(const cnk_conf *conf, const rule *r) {
    (void)r;
    return !is_given(conf, CNK_CONF_OTEL_ENDPOINT);
}

#define PAIR(option_id, winner_id) .option = CNK_CONF_##option_id, .winner = CNK_CONF_##winner_id
#define PART_OF_URL(id)                                                                                                \
    {PAIR(id, STORE_URL)}, {                                                                                           \
        PAIR(id, RECOVER_FROM), .remedy = "to use another store than the backup's, name it in object.store.url"        \
    }

/* The rows of one option follow each other, the strongest winner first. */
static const rule rules[] = {
    {PAIR(LISTENERS, KAFKA_PORT), .applies = port_wins, .remedy = "leave that out, and give all ports in listeners"},
    {PAIR(KAFKA_PORT, LISTENERS), .applies = list_wins, .remedy = "give the port in listeners"},
    {PAIR(KAFKA_PROTOCOL, LISTENERS), .applies = list_wins, .remedy = "give the protocol in listeners"},
    {PAIR(ADVERTISED_LISTENERS, ADVERTISED_ADDR), .applies = address_wins},
    {PAIR(RETENTION_HOURS, RETENTION_MS)},
    {PAIR(RETENTION_HOURS, RETENTION_MINUTES)},
    {PAIR(RETENTION_MINUTES, RETENTION_MS)},
    {PAIR(ROLL_HOURS, ROLL_MS)},
    {PAIR(SSL_CLIENT_AUTH, TLS_REQUIRE), .applies = demands_more},
    {PAIR(CLUSTER_PEERS, CLUSTER_ENABLED), .applies = is_off},
    {PAIR(CLUSTER_PATTERN, CLUSTER_ENABLED), .applies = is_off},
    PART_OF_URL(STORE_BACKEND),
    PART_OF_URL(S3_BUCKET),
    PART_OF_URL(S3_PREFIX),
    PART_OF_URL(GCS_BUCKET),
    PART_OF_URL(GCS_PREFIX),
    PART_OF_URL(AZURE_CONTAINER),
    PART_OF_URL(AZURE_PREFIX),
    PART_OF_URL(LOCAL_STORAGE_PATH),
    {PAIR(LOCAL_STORAGE_PATH, STORE_BACKEND), .applies = is_bucket},
    {PAIR(S3_ROLE_ARN, S3_ACCESS_KEY)},
    {PAIR(S3_CONTAINER_URI, S3_CONTAINER_PATH)},
    {PAIR(S3_CONTAINER_TOKEN, S3_CONTAINER_TOKEN_FILE)},
    {PAIR(AZURE_SAS, AZURE_KEY)},
    {PAIR(AZURE_CLIENT_SECRET, AZURE_TOKEN_FILE)},
    {PAIR(OTEL_HEADERS, OTEL_TRACES_HEADERS), .applies = exports_only_traces},
    {PAIR(OTEL_PROTOCOL, OTEL_TRACES_PROTOCOL), .applies = exports_only_traces},
};

/* ---- the warnings ------------------------------------------------------------------------------------------------ */

static bool holds(const cnk_conf *conf, const rule *r) {
    if (!is_given(conf, r->option) || !is_given(conf, r->winner) || is_shared_variable(conf, r->option)) return false;
    return !r->applies || r->applies(conf, r);
}

/* Returns the flag, the variable or the file's line. A program's option has only its name. */
static const char *source_name(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_source_of(conf, id) == CNK_CONF_FROM_PROGRAM ? cnk_conf_option_at(id)->name
                                                                 : cnk_conf_origin(conf, id);
}

/* Without `listeners`, only the entry for the listener of kafka.port counts. */
static void warn_of_advertised(const cnk_conf *conf, void (*warn)(void *arg, const char *text), void *arg) {
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    char text[WARNING_BYTES];
    if (!is_given(conf, CNK_CONF_ADVERTISED_LISTENERS) || is_given(conf, CNK_CONF_LISTENERS) ||
        is_given(conf, CNK_CONF_LISTENER_NAME))
        return;
    if (listeners_of(conf, all) == 0 || all->told_host[0] || all->told_port) return;

    snprintf(text, sizeof text,
             "advertised.listeners is not used: give it as %s://host:port, and leave advertised.addr out", all->name);
    warn(arg, text);
}

void cnk_conf_precedence_warn(const cnk_conf *conf, void (*warn)(void *arg, const char *text), void *arg) {
    const rule *last = NULL;
    for (const rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++) {
        if ((last && last->option == r->option) || !holds(conf, r)) continue;

        char text[WARNING_BYTES];
        snprintf(text, sizeof text, "%.256s has no effect, since %.256s overrides it: %s", source_name(conf, r->option),
                 source_name(conf, r->winner), r->remedy ? r->remedy : "leave one of them out");
        warn(arg, text);
        last = r;
    }

    warn_of_advertised(conf, warn, arg);
}
