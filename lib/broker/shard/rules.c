/* A node deletes nothing that the recorded rules keep (housekeeping/limits.c), and a stricter record begins a grace period
 * (meta/rules.c). So a start with other options cannot delete at once.
 *
 * A single node proposes the record before it serves. In a cluster, beats tell the other nodes' options.
 *
 * A program that embeds a single node is not the only one that opens its directory. So the values that it names become the
 * directory's defaults, where they keep more than the built-in ones. chronikd uses these defaults, and changes none. */
#include "broker/shard/rules.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/shard/look.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/store_record.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/guards.h"
#include "replication/meta/rules.h"
#include "replication/meta/tiering.h"

/* A stored snapshot may lack the record on one node, although the others have it. */
#define REPEAT_NS (UINT64_C(86400) * 1000000000)

enum { UNDO = CNK_KEEP_COUNT, REMEMBERED_COUNT, DEFAULTS_MAX = 64 };

typedef struct directory_defaults {
    cnk_meta_config rows[DEFAULTS_MAX + REMEMBERED_COUNT]; /* sorted by name; the texts are borrowed */
    size_t count;
    bool changed;
} directory_defaults;

static const char *name_of(unsigned option) { return option == UNDO ? "undo.ms" : cnk_keeps_name(option); }

/* A value of NULL removes the row. */
static void default_set(directory_defaults *d, const char *name, const char *value) {
    size_t at = 0;
    while (at < d->count && strcmp(d->rows[at].name, name) < 0) at++;
    const bool exists = at < d->count && strcmp(d->rows[at].name, name) == 0;
    if (exists ? value && strcmp(d->rows[at].value, value) == 0 : !value) return;

    d->changed = true;
    if (exists) memmove(&d->rows[at], &d->rows[at + 1], (--d->count - at) * sizeof *d->rows);
    if (value == NULL) return;

    memmove(&d->rows[at + 1], &d->rows[at], (d->count++ - at) * sizeof *d->rows);
    d->rows[at] = (cnk_meta_config){(char *)(uintptr_t)name, (char *)(uintptr_t)value};
}

/* Returns the default that keeps what the named value keeps, or NULL if the built-in one does. */
static const char *default_for(unsigned option, const char *named) {
    if (option == UNDO) return strtoll(named, NULL, 10) > 0 ? named : NULL;
    return cnk_keeps_default_for(option, named);
}

/* A policy without `delete` is remembered as an unlimited retention. The policy itself would make topics refuse records or trims. */
static const char *named_value(const cnk_meta_options *options, unsigned option) {
    const char *policy = options->broker_value(options->arg, name_of(CNK_KEEP_POLICY));
    if (option == CNK_KEEP_MS && policy && !strstr(policy, "delete")) return "-1";

    return options->broker_value(options->arg, name_of(option));
}

/* chronikd fixes the default of undo.ms when it founds a directory. */
static bool is_of_a_daemon(const cnk_meta_image *head, const cnk_rules *rules) {
    return cnk_meta_broker_config(head, CNK_META_FOUNDED, name_of(UNDO)) && !(rules->remembered & 1u << UNDO);
}

static void remember_named(const cnk_meta_image *head, const cnk_meta_options *options, cnk_rules *rules,
                           directory_defaults *d) {
    for (unsigned option = 0; option < REMEMBERED_COUNT; option++) {
        const char *named = named_value(options, option);
        const char *stored = cnk_meta_broker_config(head, CNK_META_FOUNDED, name_of(option));
        const uint16_t bit = (uint16_t)(1u << option);
        if (named == NULL) continue;

        /* The founder's default is never lowered. */
        const bool is_founders = option == UNDO && is_of_a_daemon(head, rules);
        if (is_founders && strtoll(named, NULL, 10) <= strtoll(stored, NULL, 10)) continue;

        const char *value = default_for(option, named);
        default_set(d, name_of(option), value);
        rules->remembered = (uint16_t)(value ? rules->remembered | bit : rules->remembered & ~bit);
    }
}

/* A script that opens chronikd's directory makes no rule stricter by leaving its option out. */
static void keep_unnamed(const cnk_meta_image *head, const cnk_meta_options *options, cnk_rules *rules) {
    cnk_keeps recorded = head->rules->now.keeps;
    if (!(recorded.value[CNK_KEEP_POLICY] & CNK_KEEP_DELETES)) recorded.value[CNK_KEEP_MS] = -1;
    cnk_keeps_raise(&recorded, &rules->keeps, rules->stores);

    for (unsigned option = 0; option < CNK_KEEP_COUNT; option++)
        if (option != CNK_KEEP_POLICY && !named_value(options, option))
            rules->keeps.value[option] = recorded.value[option];
}

/* A program's records do not expire unless it says so. In a cluster, one program must not decide that for daemons of an
 * earlier release, so only a program's founding counts there. */
static void keep_records(const cnk_broker *broker, const cnk_meta_image *head, const cnk_rules *rules,
                         directory_defaults *d) {
    const char *name = name_of(CNK_KEEP_MS);
    const bool is_founded_by_a_program =
        head->rules ? cnk_meta_broker_config(head, CNK_META_FOUNDED, name_of(CNK_KEEP_OFFSETS_MINUTES)) != NULL
                    : rules->from_birth;
    if (is_of_a_daemon(head, rules) || (broker->nodes && !is_founded_by_a_program)) return;

    if (!named_value(cnk_publisher_meta_options(broker->publisher), CNK_KEEP_MS) &&
        !cnk_meta_broker_config(head, CNK_META_FOUNDED, name))
        default_set(d, name, "-1");
}

static void update_defaults(const cnk_broker *broker, const cnk_meta_image *head, cnk_rules *rules,
                            directory_defaults *d) {
    const cnk_meta_options *options = cnk_publisher_meta_options(broker->publisher);
    const cnk_meta_broker *stored = cnk_meta_broker_find(head, CNK_META_FOUNDED);
    if (!broker->options.embedded || (stored && stored->config_count > DEFAULTS_MAX)) return;
    for (; stored && d->count < stored->config_count; d->count++) d->rows[d->count] = stored->configs[d->count];

    /* A program may run once a month, and its group must go on where it was. */
    const char *offsets = name_of(CNK_KEEP_OFFSETS_MINUTES);
    if (head->rules == NULL && rules->from_birth && !options->broker_value(options->arg, offsets)) {
        default_set(d, offsets, "-1");
        rules->keeps.value[CNK_KEEP_OFFSETS_MINUTES] = -1;
    }

    keep_records(broker, head, rules, d);
    if (broker->nodes) return;
    if (head->rules) keep_unnamed(head, options, rules);
    remember_named(head, options, rules, d);
}

/* A node that has not told its options may have the recorded ones. */
static void add_other_nodes(const cnk_shard *shard, const cnk_meta_image *head, cnk_rules *rules) {
    const size_t count = cnk_shard_cluster(shard) && head->nodes ? head->nodes->count : 0;

    for (size_t i = 0; i < count; i++) {
        const int32_t node = head->nodes->at[i].who.node;
        if (node == shard->broker->options.node_id) continue;

        const cnk_guards *told = cnk_cluster_guards(cnk_shard_cluster(shard), node);
        if (told->keeps_told)
            cnk_keeps_raise(&rules->keeps, &told->keeps, rules->stores);
        else if (head->rules)
            cnk_keeps_raise(&rules->keeps, &head->rules->now.keeps, rules->stores);
    }
}

static cnk_rules current_rules(const cnk_broker *broker, const cnk_meta_image *head) {
    const cnk_meta_options *options = cnk_publisher_meta_options(broker->publisher);
    cnk_rules rules = {.from_birth = head->next_stream == CNK_META_STREAM + 1};
    if (head->rules) rules = head->rules->now;

    rules.keeps = cnk_keeps_of_node(head, options);
    rules.producers_ms = broker->options.producer_expiration_ms;
    rules.txn_ids_ms = broker->options.groups.transaction_idle_ms;
    rules.stores = cnk_meta_has_tiering(head, options);
    if (rules.recoveries < broker->options.recoveries) rules.recoveries = broker->options.recoveries;

    add_other_nodes(&broker->shards[0], head, &rules);
    return rules;
}

bool cnk_shard_rules_record(cnk_broker *broker) {
    cnk_publisher *pub = broker->publisher;
    const cnk_shard *shard = &broker->shards[0];
    if (!broker->options.graces || cnk_publisher_epoch(pub) < 0 || shard->stopping || shard->fenced) return false;
    if (cnk_broker_only_looks(broker)) return false;

    if (cnk_shard_tiering_record(broker) != 0) return true;

    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    if (cnk_uuid_is_zero(&head->cluster_id)) return true;

    directory_defaults defaults = {.count = 0};
    cnk_rules rules = current_rules(broker, head);
    update_defaults(broker, head, &rules, &defaults);

    const uint64_t now_ns = cnk_shard_now_ns(shard);
    const bool repeats = broker->nodes && now_ns - broker->rules_recorded_ns >= REPEAT_NS;
    if (head->rules && memcmp(&head->rules->now, &rules, sizeof rules) == 0 && !defaults.changed && !repeats)
        return false;

    /* The short runs of an earlier release have deleted nothing, whatever a topic's options say. */
    const bool is_restored = cnk_rules_are_void(head->rules, rules.recoveries);
    const bool holds_all = is_restored || (head->rules == NULL && broker->options.embedded && broker->nodes == NULL);

    /* The rules come first, so that they are compared with the former defaults. */
    cnk_meta_command command;
    uint64_t index;
    cnk_meta_command_init(&command);
    cnk_meta_command_rules(&command, &rules, cnk_shard_wall_ms(shard), holds_all);
    if (defaults.changed) cnk_meta_command_broker_configs(&command, CNK_META_FOUNDED, defaults.rows, defaults.count);
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);

    if (rc == 0) broker->rules_recorded_ns = now_ns;
    return rc != 0;
}

static void log_surprises(cnk_shard *shard, const cnk_meta_image *head, const cnk_meta_options *options) {
    const cnk_keeps started = cnk_keeps_started_with(options),
                    now = cnk_keeps_in_force(head, options->node_id, started);

    for (unsigned option = 0; option < CNK_KEEP_COUNT; option++) {
        const char *name = name_of(option), *named = options->broker_value(options->arg, name);
        char broker[16] = "all";
        if (named == NULL || started.value[option] == now.value[option]) continue;

        if (cnk_meta_broker_config(head, options->node_id, name))
            snprintf(broker, sizeof broker, "%d", (int)options->node_id);
        cnk_shard_notice(shard, CHRONIK_EINVALIDCONFIG,
                         "%s=%s does not apply, since %s was set at run time. To remove that: chronik-ctl config unset "
                         "--broker %s %s",
                         name, named, cnk_meta_broker_value(head, options, name), broker, name);
    }

    if (now.value[CNK_KEEP_BYTES] == 0)
        cnk_shard_notice(shard, CHRONIK_EINVALIDCONFIG, "log.retention.bytes=0 deletes all records; -1 means no limit");
}

void cnk_shard_rules_log_start(cnk_shard *shard) {
    const cnk_meta_options *options = cnk_publisher_meta_options(shard->broker->publisher);
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(shard->broker->publisher));

    if (shard->broker->options.graces) log_surprises(shard, head, options);

    for (unsigned option = 0; head->rules && option < REMEMBERED_COUNT; option++) {
        const char *name = name_of(option), *value = cnk_meta_broker_config(head, CNK_META_FOUNDED, name);
        if (value && (head->rules->now.remembered & 1u << option) && !cnk_meta_broker_value(head, options, name))
            cnk_shard_notice(shard, 0,
                             "%s=%s applies, to keep what this directory's program has kept. Set the option to "
                             "change that",
                             name, value);
    }
}
