/* See option_check.h. A value in force was set at run time, or else at the start, or else it is this node's default.
 * That default may differ from the table's: the directory, a store, the disk and the memory budget change some. */
#include "assembly/multiprocess/option_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/core/broker.h"
#include "node/runtime/state.h"
#include "assembly/multiprocess/options.h"
#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/link_options.h"
#include "platform/conf/listener_options.h"
#include "replication/meta/tiering.h"

enum { VALUE_BYTES = 512 };

typedef struct option_check {
    cnk_runtime *rt;
    const cnk_meta_image *image;
    const cnk_conf *named;
    chronik_error *err;
    int code;
} option_check;

/* Kafka has some times in several units. The first one that is set counts. */
static const struct {
    cnk_conf_id id, in_ms;
    int64_t unit_ms;
} times[] = {{CNK_CONF_RETENTION_MS, CNK_CONF_RETENTION_MS, 1},
             {CNK_CONF_RETENTION_MINUTES, CNK_CONF_RETENTION_MS, 60000},
             {CNK_CONF_RETENTION_HOURS, CNK_CONF_RETENTION_MS, 3600000},
             {CNK_CONF_ROLL_MS, CNK_CONF_ROLL_MS, 1},
             {CNK_CONF_ROLL_HOURS, CNK_CONF_ROLL_MS, 3600000}};

/* ---- values, in the form of cnk_conf_format ----------------------------------------------------------------------- */

static bool is_given(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_source_of(conf, id) != CNK_CONF_FROM_DEFAULT;
}

static const cnk_conf_option *in_base_unit(const cnk_conf_option *o) {
    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        if (times[i].id == o->id) return cnk_conf_option_at(times[i].in_ms);
    return o;
}

static const char *number_text(int64_t number, char buffer[VALUE_BYTES]) {
    snprintf(buffer, VALUE_BYTES, "%" PRId64, number);
    return buffer;
}

/* A text is whole, so it may hold a secret. */
static const char *conf_value(const cnk_conf *conf, const cnk_conf_option *o, char buffer[VALUE_BYTES]) {
    if (o->type == CNK_CONF_TEXT) return cnk_conf_text(conf, o->id);

    (void)cnk_conf_format(conf, o->id, buffer, VALUE_BYTES);
    return buffer;
}

/* Returns NULL unless the configuration gives the option, in any unit. */
static const char *given_value(const cnk_conf *conf, const cnk_conf_option *o, char buffer[VALUE_BYTES]) {
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        if (times[i].in_ms != o->id || !is_given(conf, times[i].id)) continue;

        const int64_t count = cnk_conf_int(conf, times[i].id);
        return number_text(count < 0 ? -1 : count * times[i].unit_ms, buffer);
    }
    return is_given(conf, o->id) ? conf_value(conf, o, buffer) : NULL;
}

static cnk_topic_settings new_topic_settings(const cnk_runtime *rt) {
    cnk_meta_topic topic = {.expires = true};
    cnk_broker_topic_resolve(rt->shards[0].broker, &topic);
    return topic.settings;
}

static cnk_wal_stats wal_stats(const cnk_runtime *rt) {
    cnk_wal_stats stats;
    cnk_wal_stats_get(rt->wal, &stats);
    return stats;
}

static const char *bound_port(cnk_runtime *rt, const char *listener) {
    const char *address = chronik_node_address(cnk_runtime_node(rt), listener);
    const char *colon = address ? strrchr(address, ':') : NULL;
    return colon ? colon + 1 : NULL;
}

/* Returns NULL if no value has the effect of leaving the option out. */
static const char *default_value(const option_check *c, const cnk_conf_option *o, char buffer[VALUE_BYTES]) {
    cnk_runtime *rt = c->rt;
    const cnk_conf *conf = rt->conf;
    const char *usual = conf_value(conf, o, buffer);

    switch (o->id) {
    case CNK_CONF_RETENTION_MS: return number_text(new_topic_settings(rt).retention_ms, buffer);
    case CNK_CONF_ROLL_MS: return number_text(new_topic_settings(rt).segment_ms, buffer);
    case CNK_CONF_WAL_ROTATION_SIZE: return number_text((int64_t)wal_stats(rt).file_bytes, buffer);
    case CNK_CONF_WAL_BUDGET: return number_text((int64_t)wal_stats(rt).budget_bytes, buffer);
    case CNK_CONF_NODE_ID: return number_text(rt->identity.node_id, buffer);
    case CNK_CONF_REPLICATION_FACTOR: return number_text(cnk_conf_replicas(conf, rt->peer_count), buffer);
    case CNK_CONF_CLUSTER_ENABLED: return rt->peer_count > 0 ? "true" : usual;
    case CNK_CONF_STORE_TIERING: return cnk_meta_is_backups_only(c->image) ? "false" : usual;
    case CNK_CONF_KAFKA_PORT: return cnk_conf_bool(conf, CNK_CONF_KAFKA_ENABLE) ? bound_port(rt, "kafka") : usual;
    case CNK_CONF_HTTP_PORT: return cnk_conf_bool(conf, CNK_CONF_HTTP_ENABLE) ? bound_port(rt, "http") : usual;
    case CNK_CONF_STOP_TIMEOUT: return cnk_conf_bool(conf, CNK_CONF_SHARED_ON_DEMAND) ? NULL : usual; /* drain.c */
    case CNK_CONF_SASL_MECHANISMS: /* with keys for tokens, OAUTHBEARER joins the list */
        return cnk_conf_text(conf, CNK_CONF_OAUTH_KEYS)[0] || cnk_conf_text(conf, CNK_CONF_OAUTH_ISSUER)[0] ? NULL
                                                                                                            : usual;
    case CNK_CONF_LOCAL_STORAGE_PATH: return NULL; /* any value gives a store */
    case CNK_CONF_MEMORY: return usual;            /* 0 stands for the cgroup's limit */
    default: break;
    }

    const char *remembered = cnk_meta_broker_config(c->image, CNK_META_FOUNDED, o->name);
    if (remembered) return remembered;
    return o->type == CNK_CONF_BYTES ? number_text(cnk_budget_option(&rt->budget, conf, o->id), buffer) : usual;
}

/* ---- comparing ---------------------------------------------------------------------------------------------------- */

static bool is_equal(const cnk_conf_option *o, const char *wanted, const char *value) {
    return value && (o->type == CNK_CONF_TEXT ? strcmp(wanted, value) : strcasecmp(wanted, value)) == 0;
}

/* Without both values, the message has only the name. */
static void refuse(option_check *c, const char *name, const char *running, const char *wanted, bool is_dynamic) {
    char difference[VALUE_BYTES];
    if (running && wanted)
        snprintf(difference, sizeof difference, "%.100s='%.40s', not '%.40s'", name, running, wanted);
    else
        snprintf(difference, sizeof difference, "another value of %.100s", name);

    const char *remedy = "first close the directory in all programs";
    if (cnk_conf_bool(c->rt->conf, CNK_CONF_SHARED_ON_DEMAND))
        remedy = "set shared.options=apply in a program of the data's owner";
    if (is_dynamic) remedy = "first change it with chronik-ctl config";

    c->code = cnk_error(c->err, CHRONIK_EINVAL, 0,
                        "the directory's server (pid %ld) runs with %s. Leave the option out, or %s", (long)getpid(),
                        difference, remedy);
}

/* Returns a text without its secret parts, or NULL. */
static const char *shown_text(const cnk_conf *conf, const cnk_conf_option *o, char buffer[VALUE_BYTES]) {
    return o->flags & CNK_CONF_SECRET || cnk_conf_format(conf, o->id, buffer, VALUE_BYTES) ? NULL : buffer;
}

/* `named` and `server` hold the option: they are the node's options, or a listener's own. */
static void check_option(option_check *c, const char *name, const cnk_conf_option *o, const cnk_conf *named,
                         const cnk_conf *server) {
    char wanted_buffer[VALUE_BYTES], running_buffer[VALUE_BYTES];
    const cnk_meta_options node = {.node_id = c->rt->identity.node_id};
    const char *wanted = given_value(named, o, wanted_buffer), *started = given_value(server, o, running_buffer);
    const char *dynamic = cnk_meta_broker_value(c->image, &node, name);
    if (wanted == NULL) wanted = ""; /* a listener's empty value */

    const char *running = dynamic ? dynamic : started;
    if (running == NULL) running = default_value(c, o, running_buffer);
    if (is_equal(o, wanted, running)) return;

    /* A refusal would lock out the program that has started the server, and no restart would help. */
    if (is_equal(o, wanted, started)) {
        cnk_runtime_log(c->rt, CHRONIK_LOG_WARN,
                        "an open names %s, but a value that was set at run time overrides it. To remove that: "
                        "chronik-ctl config unset --broker",
                        name);
        return;
    }

    if (o->type == CNK_CONF_TEXT) {
        running = running && !dynamic ? shown_text(server, o, running_buffer) : NULL;
        wanted = shown_text(named, o, wanted_buffer);
    }
    refuse(c, name, running, wanted, dynamic != NULL);
}

static void check_named(void *arg, const char *name, const char *text) {
    option_check *c = arg;
    const cnk_conf *server = c->rt->conf;

    const cnk_conf_option *o = cnk_conf_option_find(name);
    if (o) {
        o = in_base_unit(o);
        check_option(c, o->name, o, c->named, server);
        return;
    }

    const cnk_conf *of_listener = cnk_conf_listener_lookup(server, name, &o);
    if (of_listener) {
        const cnk_conf *named = cnk_conf_listener_lookup(c->named, name, &o);
        check_option(c, name, o, named, of_listener);
        return;
    }

    /* Any option of a link may be a secret. */
    const cnk_conf_link_option *link = cnk_conf_link_option_find(server, name);
    if (!link || strcmp(link->value, text) != 0) refuse(c, name, NULL, NULL, false);
}

int cnk_shared_options_check(cnk_runtime *rt, cnk_text lines, chronik_error *err) {
    cnk_conf *named;
    const int rc = cnk_shared_options_parse(lines, err, &named);

    option_check c = {rt, cnk_shard_image(rt->shards[0].broker), named, err, rc};
    if (!rc) cnk_shared_options_each(named, check_named, &c);

    cnk_conf_free(named);
    return c.code;
}
