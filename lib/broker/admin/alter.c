/* Adding partitions to topics, and changing configurations of topics, brokers, groups and subscriptions.
 *
 * Shard 0 checks the request against the head (the metadata with all proposed changes) and commits the change. The
 * answer comes when every shard knows it. admin.c shows the steps. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/admin.h"
#include "broker/admin/config_guards.h"
#include "broker/admin/letter_topics.h"
#include "broker/admin/link_marks.h"
#include "broker/admin/mutation_quota.h"
#include "broker/admin/named_resources.h"
#include "broker/admin/op_configs.h"
#include "broker/admin/op_topics.h"
#include "broker/admin/owners.h"
#include "broker/admin/placement.h"
#include "broker/admin/retention_group.h"
#include "broker/admin/schedule_topics.h"
#include "broker/admin/shares.h"
#include "broker/shard/features.h"
#include "broker/shard/publish.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/group_config.h"
#include "replication/meta/letter_owner.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/link_options.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/option_text.h"
#include "replication/meta/rules.h"
#include "replication/meta/subscriptions.h"
#include "replication/meta/validation.h"
#include "replication/meta/view_topic.h"

static void grow_answer(cnk_admin *admin, int code);
static int check_growth(cnk_admin *admin, cnk_admin_item *item);
static int check_new_nodes(const cnk_admin *admin, cnk_admin_item *item);
static int add_partitions(cnk_admin *admin, cnk_admin_item *item, cnk_placer *placer, cnk_meta_command *command,
                          uint64_t *next_stream);
static void alter_answer(cnk_admin *admin, int code);
static int find_topic(const cnk_admin *admin, cnk_admin_item *item);
static int32_t node_of(const cnk_admin_item *item);
static bool retention_changed(const cnk_admin_item *item, const cnk_meta_config *configs, size_t count);
static int changed_configs(cnk_admin *admin, cnk_admin_item *item, cnk_meta_config **ret_configs, size_t *ret_count);
static int check_together(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_config *configs, size_t count);
static int change_one(cnk_admin *admin, cnk_admin_item *item, size_t which, cnk_meta_config *configs, size_t *count);
static int check_value(const cnk_admin *admin, cnk_admin_item *item, const char *name, cnk_text value);
static int list_value(cnk_admin *admin, cnk_admin_item *item, const char *name, const char *now, uint8_t change,
                      cnk_text words, cnk_text *ret_value);
static bool list_has(const char *list, const char *word, size_t len);

/* ---- partitions ------------------------------------------------------------------------------------------------- */

int cnk_broker_create_partitions(cnk_shard *shard, cnk_create_partitions *op) {
    cnk_admin *admin = NULL;
    if (op->topic_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->topic_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_GROW;
    admin->at_first = cnk_admin_create_partitions;
    admin->answer = grow_answer;
    admin->link = op->context && op->context->link;
    rc = cnk_admin_asked_by(admin, op->context, op->lenient);
    admin->validate_only = op->validate_only;
    for (size_t i = 0; i < op->topic_count && rc == 0; i++) {
        const cnk_grow_topic *t = &op->topics[i];
        cnk_admin_item *item = &admin->items[i];
        item->id = t->id;
        item->partitions = t->count;
        item->assigned = t->assigned;
        rc = cnk_admin_text(admin, t->name.p ? t->name : (cnk_text){"", 0}, &item->name);
        if (rc == 0) rc = cnk_admin_assignments(admin, item, t->assignments, t->assignment_count);
    }
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_create_partitions_cancel(cnk_create_partitions *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static void propose_partitions(cnk_admin *admin) {
    const cnk_broker *broker = admin->home->broker;
    cnk_publisher *pub = broker->publisher;
    cnk_meta *meta = cnk_publisher_meta(pub);
    cnk_placer placer = cnk_admin_placer_of(broker, cnk_meta_image_head(meta));
    cnk_meta_command command;
    uint64_t index = 0, next_stream = 0;
    size_t proposed = 0;
    int rc = 0;
    cnk_meta_command_init(&command);
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        if (item->error != 0 || check_growth(admin, item) != 0 || admin->validate_only) continue;
        proposed += add_partitions(admin, item, &placer, &command, &next_stream) == 0;
    }
    if (proposed > 0) rc = cnk_meta_propose(meta, cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);
    admin->open = 1;
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        item->topic = NULL; /* the head's, which has moved on */
        if (item->error != 0 || admin->validate_only) continue;
        if (rc != 0) {
            cnk_admin_refuse(item, cnk_shard_route_error(rc), "The partitions cannot be added to the metadata: %s",
                             chronik_strerror(rc));
            continue;
        }
        admin->open++;
        cnk_publisher_when_online(pub, &item->wait, &item->id, index);
    }
    if (--admin->open == 0) cnk_admin_home_committed(admin);
}

/* A link's source has moved the keys already, and a copy without its partitions would lack their records. */
void cnk_admin_create_partitions(cnk_admin *admin) {
    if (admin->link)
        propose_partitions(admin);
    else
        admin->home->broker->hooks->check_backlogs(admin, propose_partitions);
}

static void grow_answer(cnk_admin *admin, int code) {
    cnk_create_partitions *op = admin->op;
    op->throttle_ns = code == 0 ? admin->asker.throttle_ns : 0;
    for (size_t i = 0; i < admin->item_count; i++) {
        op->topics[i].error = code != 0 ? code : admin->items[i].error;
        snprintf(op->topics[i].error_text, sizeof op->topics[i].error_text, "%s", code ? "" : admin->items[i].text);
    }
    op->admin = NULL;
    op->done(op);
}

static int check_growth(cnk_admin *admin, cnk_admin_item *item) {
    if (find_topic(admin, item) != 0) return item->error;
    if (item->topic->settings.view) return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "A view has one partition.");
    if (item->topic->settings.schedules)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS, "A scheduling topic has one partition.");
    if (item->topic->settings.link == CNK_TOPIC_FOLLOWING && !admin->link)
        return cnk_admin_refuse(item, CHRONIK_EPOLICY, "The topic follows another cluster. Add the partitions there.");
    /* What they hold is found by a hash over the number of partitions. */
    if (item->topic->internal || cnk_coord_topic_is_internal(item->name.p, item->name.len))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST,
                                "The number of partitions of the internal topic %s cannot be changed.",
                                item->topic->name);
    const int now = (int)item->topic->partition_total;
    if (item->partitions == now)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS, "Topic already has %d partition(s).", now);
    if (item->partitions < now)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS,
                                "The topic %s currently has %d partition(s); %d would not be an increase.",
                                item->topic->name, now, (int)item->partitions);
    if (item->partitions > CNK_TOPIC_PARTITIONS_MAX)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS, "A topic has at most %d partitions.",
                                CNK_TOPIC_PARTITIONS_MAX);
    if (!item->assigned && cnk_admin_check_replication(admin, item, item->topic->partitions[0].replica_count) != 0)
        return item->error;
    if (item->assigned && check_new_nodes(admin, item) != 0) return item->error;
    if (cnk_admin_check_stream_ids(admin, item) != 0) return item->error;
    return cnk_admin_make(admin, item, item->partitions - now);
}

static int check_new_nodes(const cnk_admin *admin, cnk_admin_item *item) {
    const int added = (int)(item->partitions - item->topic->partition_total);
    if (item->assignment_count != (size_t)added)
        return cnk_admin_refuse(
            item, CHRONIK_EINVALIDASSIGNMENT,
            "Attempted to add %d additional partition(s), but only %zu assignment(s) were specified.", added,
            item->assignment_count);
    for (size_t i = 0; i < item->assignment_count; i++)
        if (cnk_admin_check_nodes(admin, item, &item->assignments[i]) != 0) return item->error;
    return 0;
}

/* As many replicas as the topic's first partition has. */
static int add_partitions(cnk_admin *admin, cnk_admin_item *item, cnk_placer *placer, cnk_meta_command *command,
                          uint64_t *next_stream) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    const size_t count = (size_t)(item->partitions - item->topic->partition_total);
    uint8_t *counts = cnk_arena_alloc(&admin->arena, count);
    int32_t *nodes = cnk_arena_alloc(&admin->arena, count * CNK_META_REPLICAS_MAX * sizeof *nodes), *next = nodes;
    if (counts == NULL || nodes == NULL) return cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
    for (size_t i = 0; i < count; i++) {
        const cnk_topic_assignment *asked = item->assigned ? &item->assignments[i] : NULL;
        counts[i] = asked ? (uint8_t)asked->node_count : item->topic->partitions[0].replica_count;
        if (asked)
            memcpy(next, asked->nodes, counts[i] * sizeof *next);
        else
            cnk_admin_place(placer, counts[i], next);
        next += counts[i];
    }
    cnk_meta_command_partitions(command, head, next_stream, &item->id, (int32_t)count, nodes, counts);
    const cnk_meta_topic_spec added = {
        .id = item->id, .partition_count = (int32_t)count, .replicas = nodes, .replica_counts = counts};
    if (item->assigned) cnk_meta_command_pin(command, head, &added, item->topic->partition_total);
    cnk_meta_command_maker(command, &item->id, item->topic->partition_total, (int32_t)count, cnk_admin_maker(admin));
    return 0;
}

/* ---- configurations --------------------------------------------------------------------------------------------- */

int cnk_broker_alter_configs(cnk_shard *shard, cnk_alter_configs *op) {
    cnk_admin *admin = NULL;
    if (op->topic_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->topic_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_ALTER;
    admin->at_first = cnk_admin_alter_configs;
    admin->answer = alter_answer;
    admin->link = op->context && op->context->link;
    admin->view = op->context && op->context->view;
    admin->validate_only = op->validate_only;
    const bool is_restricted = op->context && cnk_shard_restricts(shard, op->context->principal);
    if (is_restricted || cnk_holder_is_tenant(cnk_holder_of(op->context)))
        rc = cnk_admin_asked_by(admin, op->context, true);
    for (size_t i = 0; i < op->topic_count && rc == 0; i++) {
        const cnk_alter_topic *t = &op->topics[i];
        cnk_admin_item *item = &admin->items[i];
        rc = cnk_admin_text(admin, t->name.p ? t->name : (cnk_text){"", 0}, &item->name);
        item->broker = t->broker;
        item->group = t->group;
        item->subscription = t->subscription;
        item->id = t->view_id;
        if (rc == 0) rc = cnk_admin_settings(admin, item, t->settings, t->setting_count);
        if (rc != 0 || t->changes == NULL) continue;
        uint8_t *changes = cnk_arena_alloc(&admin->arena, t->setting_count + 1);
        if (changes == NULL)
            rc = CHRONIK_ENOMEM;
        else if (t->setting_count > 0)
            memcpy(changes, t->changes, t->setting_count);
        item->changes = changes;
    }
    if (rc == 0) rc = cnk_admin_check_named_resources(admin, op->context);
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    if (rc != 0 || !is_restricted) return cnk_admin_start(admin, rc, &op->admin);

    op->admin = admin;
    shard->broker->hooks->check_groups(admin, op->context);
    return CNK_PENDING;
}

void cnk_broker_alter_configs_cancel(cnk_alter_configs *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static bool is_topic(const cnk_admin_item *item) { return !item->broker && !item->group && !item->subscription; }

static int check_group_room(const cnk_admin *admin, const cnk_meta_image *head, cnk_admin_item *item, size_t bytes,
                            cnk_group_growth *growth) {
    const cnk_meta_group *old = cnk_meta_group_find(head, item->name);
    const size_t before = old ? cnk_meta_group_bytes(old->id, old->configs, old->config_count) : 0;
    if (item->name.len == 0) return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "The group's id is empty.");
    if (bytes <= before) return 0;
    growth->groups += old == NULL;
    growth->bytes += bytes - before;
    if (growth->groups + (head->groups ? head->groups->count : 0) <= CNK_META_GROUPS_MAX &&
        growth->bytes + (head->groups ? head->groups->bytes : 0) <= CNK_META_GROUPS_BYTES_MAX)
        return cnk_admin_check_group_share(admin, item, head, growth);
    return cnk_admin_refuse(item, CHRONIK_EPOLICY,
                            "At most %d groups have options, with %u MiB in all. Delete the options of old groups.",
                            CNK_META_GROUPS_MAX, CNK_META_GROUPS_BYTES_MAX >> 20);
}

/* *added: by the request so far. */
static int check_subscription_room(const cnk_meta_image *head, cnk_admin_item *item, size_t configs, size_t *added) {
    if (item->name.len == 0 || item->name.len > CNK_SUBSCRIPTION_NAME_MAX)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "A subscription's name has 1 to %d bytes.",
                                CNK_SUBSCRIPTION_NAME_MAX);
    if (configs == 0 || cnk_meta_subscription_find(head, item->name)) return 0;
    if (cnk_meta_subscription_count(head) + ++*added <= CNK_SUBSCRIPTIONS_MAX) return 0;
    return cnk_admin_refuse(item, CHRONIK_EPOLICY, "There are at most %d subscriptions. Delete one.",
                            CNK_SUBSCRIPTIONS_MAX);
}

/* A client that sets a topic's retention confirms it, also if the value stays. One that replaces all options may just repeat it. */
static unsigned confirmed_limits(const cnk_admin *admin, const cnk_admin_item *item) {
    unsigned limits = 0;
    if (!is_topic(item) || admin->link || item->changes == NULL) return 0;

    for (size_t i = 0; i < item->setting_count; i++) {
        if (item->changes[i] != CNK_CHANGE_SET) continue;
        if (cnk_text_is(item->settings[i].name, "retention.ms")) limits |= 1u << CNK_LIMIT_AGE;
        if (cnk_text_is(item->settings[i].name, "retention.bytes")) limits |= 1u << CNK_LIMIT_BYTES;
    }
    return limits;
}

void cnk_admin_date_change(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_command *command) {
    const cnk_broker *broker = admin->home->broker;
    if (broker->options.graces)
        cnk_meta_command_change(command, cnk_shard_wall_ms(&broker->shards[0]), confirmed_limits(admin, item));
}

void cnk_admin_alter_configs(cnk_admin *admin) {
    cnk_publisher *pub = admin->home->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    cnk_meta_command command;
    cnk_group_growth growth = {0};
    size_t subscriptions = 0;
    int64_t next_producer = 0;
    size_t proposed = 0;
    bool orders = false;
    int rc = 0;
    cnk_meta_command_init(&command);
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        cnk_meta_config *configs = NULL;
        size_t count = 0;
        if ((is_topic(item) && find_topic(admin, item) != 0) || changed_configs(admin, item, &configs, &count) != 0)
            continue;
        if (item->group &&
            check_group_room(admin, head, item, cnk_meta_group_bytes(item->name, configs, count), &growth) != 0)
            continue;
        if (item->subscription && check_subscription_room(head, item, count, &subscriptions) != 0) continue;
        if (admin->validate_only) continue;
        if (item->group) cnk_admin_warn_of_old_letters(admin, item, configs, count);
        if (is_topic(item)) cnk_admin_retention_group_add(admin, item, &command);
        if (admin->link && is_topic(item)) cnk_admin_link_marks_add(admin, configs, count, &next_producer, &command);
        if (item->group && head->features[CNK_FEATURE_GROUP_CONFIGS] == 0)
            cnk_meta_command_feature(&command, CNK_FEATURE_GROUP_CONFIGS, 1);
        if (is_topic(item) || item->broker) cnk_admin_date_change(admin, item, &command);
        if (item->group)
            cnk_meta_command_group_configs(&command, item->name, configs, count);
        else if (item->subscription)
            cnk_meta_command_subscription(&command, item->name, configs, count);
        else if (item->broker)
            cnk_meta_command_broker_configs(&command, node_of(item), configs, count);
        else
            cnk_meta_command_configs(&command, &item->id, configs, count,
                                     retention_changed(item, configs, count) || confirmed_limits(admin, item));
        orders |= item->group && cnk_group_options_are_ordered(head, configs, count);
        proposed++;
    }

    /* It comes last, since a topic's retention.group may have set a lower level. */
    if (orders && head->features[CNK_FEATURE_SHARE_GROUPS] < CNK_GROUP_ORDER_LEVEL)
        cnk_meta_command_feature(&command, CNK_FEATURE_SHARE_GROUPS, CNK_GROUP_ORDER_LEVEL);
    if (proposed > 0)
        rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, rc);
}

int cnk_admin_add_topic_configs(cnk_admin *admin, cnk_admin_item *item, cnk_meta_command *command) {
    cnk_meta_config *configs = NULL;
    size_t count = 0;
    const int rc = changed_configs(admin, item, &configs, &count);
    if (rc == 0) cnk_admin_retention_group_add(admin, item, command);
    if (rc == 0) cnk_admin_date_change(admin, item, command);
    if (rc == 0) cnk_meta_command_configs(command, &item->id, configs, count, retention_changed(item, configs, count));
    return rc;
}

static void alter_answer(cnk_admin *admin, int code) {
    cnk_alter_configs *op = admin->op;
    for (size_t i = 0; i < admin->item_count; i++) {
        op->topics[i].error = code != 0 ? code : admin->items[i].error;
        snprintf(op->topics[i].error_text, sizeof op->topics[i].error_text, "%s", code ? "" : admin->items[i].text);
    }
    op->admin = NULL;
    op->done(op);
}

/* In the head; a topic that the request names twice would lose one of its changes. */
static int find_topic(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    item->topic = cnk_meta_topic_by_name(head, item->name.p, item->name.len);
    const bool by_id = admin->view || !cnk_uuid_is_zero(&item->id);
    if (item->topic == NULL || (by_id && !cnk_uuid_equal(&item->id, &item->topic->id)))
        return cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPIC, "The topic '%.*s' does not exist.", (int)item->name.len,
                                item->name.p);
    if (cnk_meta_is_machine(item->topic)) return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, CNK_MACHINE_REFUSAL);
    if (cnk_admin_check_owner(item, item->topic) != 0) return item->error;
    item->id = item->topic->id;
    for (const cnk_admin_item *other = admin->items; other < item; other++)
        if (other->topic == item->topic)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "The topic is named twice.");
    return 0;
}

/* Is the topic's retention another than it was, be it only that it is the topic's own now? */
static bool retention_changed(const cnk_admin_item *item, const cnk_meta_config *configs, size_t count) {
    static const char *const names[] = {"retention.ms", "retention.bytes"};
    for (size_t n = 0; n < sizeof names / sizeof names[0]; n++) {
        const char *before = cnk_meta_topic_config(item->topic, names[n]), *now = NULL;
        for (size_t i = 0; i < count; i++)
            if (strcmp(configs[i].name, names[n]) == 0) now = configs[i].value;
        if (now && (before == NULL || strcmp(before, now) != 0)) return true;
    }
    return false;
}

static int compare_configs(const void *a, const void *b) {
    return strcmp(((const cnk_meta_config *)a)->name, ((const cnk_meta_config *)b)->name);
}

/* Its caller has seen to it that the name is a node's id, or empty. */
static int32_t node_of(const cnk_admin_item *item) {
    return item->name.len > 0 ? (int32_t)strtol(item->name.p, NULL, 10) : CNK_META_ALL_BROKERS;
}

/* The item's own options in the head. */
static const cnk_meta_config *configs_now(const cnk_admin *admin, const cnk_admin_item *item, size_t *ret_count) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    if (item->group) {
        const cnk_meta_group *group = cnk_meta_group_find(head, item->name);
        *ret_count = group ? group->config_count : 0;
        return group ? group->configs : NULL;
    }
    if (item->subscription) {
        const cnk_meta_subscription *s = cnk_meta_subscription_find(head, item->name);
        *ret_count = s ? s->config_count : 0;
        return s ? s->configs : NULL;
    }
    const cnk_meta_broker *broker = item->broker ? cnk_meta_broker_find(head, node_of(item)) : NULL;
    *ret_count = broker ? broker->config_count : item->broker ? 0 : item->topic->config_count;
    return broker ? broker->configs : item->broker ? NULL : item->topic->configs;
}

/* What it has after the item's changes, sorted, in the operation's memory. */
static int changed_configs(cnk_admin *admin, cnk_admin_item *item, cnk_meta_config **ret_configs, size_t *ret_count) {
    size_t before, count = 0;
    const cnk_meta_config *now = configs_now(admin, item, &before);
    cnk_meta_config *configs = cnk_arena_alloc(&admin->arena, (before + item->setting_count + 2) * sizeof *configs);
    if (configs == NULL) return cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
    /* The head's texts: borrowed until the command is written, before anything can change it. */
    for (size_t i = 0; i < before; i++)
        if (item->changes ||
            (is_topic(item) && (cnk_meta_is_view_option(now[i].name) || cnk_meta_letter_source(now[i].name))) ||
            ((is_topic(item) || item->broker) && cnk_meta_is_link_option(now[i].name)))
            configs[count++] = now[i];
    for (size_t i = 0; i < item->setting_count; i++)
        if (change_one(admin, item, i, configs, &count) != 0) return item->error;
    if (is_topic(item) && cnk_admin_schedule_check_change(admin, item, configs, &count) != 0) return item->error;
    if (check_together(admin, item, configs, count) != 0) return item->error;
    if (admin->link && is_topic(item) && cnk_admin_link_marks_check(item, configs, count) != 0) return item->error;
    if (is_topic(item) && cnk_admin_check_letter_topic(admin, item, configs, count) != 0) return item->error;
    if (item->broker && cnk_admin_check_letter_defaults(admin, item, node_of(item), configs, count) != 0)
        return item->error;
    const cnk_config_change change = {admin, item, item->broker ? node_of(item) : 0, configs, count};
    if (cnk_admin_check_config_guards(&change) != 0) return item->error;
    if (item->group && cnk_admin_put_letter_owner(admin, item, configs, &count) != 0) return item->error;
    qsort(configs, count, sizeof *configs, compare_configs);
    *ret_configs = configs;
    *ret_count = count;
    return 0;
}

/* Options that contradict each other are refused, unless they did so before: another option may be changed then. */
static int check_together(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_config *configs, size_t count) {
    cnk_publisher *pub = admin->home->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    const cnk_meta_options *options = cnk_publisher_meta_options(pub);
    chronik_error err = CHRONIK_ERROR_INIT;
    size_t before;
    const cnk_meta_config *now = configs_now(admin, item, &before);
    if (item->subscription) return 0;
    if (item->group) {
        const int rc = cnk_group_options_agree(head, configs, count, &err);
        if (rc == 0 || cnk_group_options_agree(head, now, before, NULL) != 0) return 0;
        return cnk_admin_refuse(item, rc, "%s", err.text);
    }
    if (item->broker) {
        const int32_t node = node_of(item);
        if (cnk_meta_link_options_agree(configs, count, &err) != 0)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "%s", err.text);
        const int rc = cnk_broker_options_agree(head, options, node, configs, count, &err);
        if (rc == 0 || cnk_broker_options_agree(head, options, node, now, before, NULL) != 0) return 0;
        return cnk_admin_refuse(item, rc, "%s", err.text);
    }
    if (cnk_meta_validation_check(configs, count, &err) != 0)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%s", err.text);
    if (cnk_topic_options_agree(head, options, configs, count, &err) == 0 ||
        cnk_topic_options_agree(head, options, now, before, NULL) != 0)
        return 0;
    return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%s", err.text);
}

static int check_view_number(const cnk_admin *admin, cnk_admin_item *item, const char *before, const char *now) {
    if (!cnk_shard_feature_level_ready(&admin->home->broker->shards[0], CNK_FEATURE_VIEWS, 2))
        return cnk_admin_refuse(item, CHRONIK_EAGAIN, "The feature 'views' is not in force yet.");
    if (strtoull(now, NULL, 10) == strtoull(before, NULL, 10) + 1) return 0;
    return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "Another statement has just changed the view. Try again.");
}

bool cnk_admin_tell_replacement(const cnk_admin *admin, const cnk_admin_item *item, const char *option) {
    const char *instead = cnk_topic_option_replacement(option);
    if (instead)
        cnk_shard_notice(admin->home, CHRONIK_EINVALIDCONFIG, "topic %s: %.80s has no effect: %s", item->name.p, option,
                         instead);
    return instead != NULL;
}

/* The result may lie in `buffer`. NULL: the item has no such option. */
static const cnk_topic_option *option_of(const cnk_admin_item *item, const char *name, cnk_broker_option *buffer) {
    if (item->subscription) return cnk_subscription_option_find(name);
    if (item->group) return cnk_group_option_find(name, &buffer->row) ? &buffer->row : NULL;
    if (item->broker) return cnk_broker_option_find(name, strlen(name), buffer) ? &buffer->row : NULL;
    return cnk_topic_option_find(name, strlen(name));
}

/* A link compares the stored text with its source's, so its values stay as they are. */
static cnk_text normalized(cnk_admin *admin, const cnk_admin_item *item, const char *name, cnk_text value) {
    cnk_broker_option buffer;
    const cnk_topic_option *option = admin->link || item->subscription ? NULL : option_of(item, name, &buffer);
    return option ? cnk_meta_option_normalize(option, value, &admin->arena) : value;
}

static int drop_foreign(const cnk_admin *admin, cnk_admin_item *item, const char *name, cnk_text value) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (cnk_meta_validation_check_dropped(name, value.p, &err) != 0)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%s", err.text);
    (void)cnk_admin_tell_replacement(admin, item, name);
    return 0;
}

static int change_one(cnk_admin *admin, cnk_admin_item *item, size_t which, cnk_meta_config *configs, size_t *count) {
    const cnk_topic_setting *s = &item->settings[which];
    const uint8_t change = item->changes ? item->changes[which] : CNK_CHANGE_SET;
    const char *name = s->name.p ? s->name.p : "";
    cnk_text value = s->value;
    size_t at = 0;
    while (at < *count && strcmp(configs[at].name, name) != 0) at++;
    if (is_topic(item) && item->topic->settings.view && cnk_meta_is_view_option(name) && !admin->view) {
        /* Tools send back the options that they have read. */
        if (change == CNK_CHANGE_SET && at < *count && cnk_text_is(value, configs[at].value)) return 0;
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%s is read-only. Change a view with SQL.", name);
    }
    const bool is_of_link = is_topic(item) && cnk_meta_is_link_option(name);
    const bool opens = change == CNK_CHANGE_DELETE && strcmp(name, CNK_LINK_MARK_CLOSED) == 0;
    if (is_of_link && !admin->link && !opens)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%.80s is read-only. Use 'chronik-ctl link'.", name);

    const bool is_source = is_topic(item) && cnk_meta_letter_source(name),
               is_owner = strcmp(name, item->group ? CNK_GROUP_LETTER_OWNER : CNK_SCHEDULE_OWNER) == 0,
               is_mark = is_of_link || is_source || (admin->link && is_owner);
    if (is_source && (change != CNK_CHANGE_SET || !cnk_text_is(value, "true")))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                "%.80s stays, since it keeps the jobs from users who may not read them. To choose "
                                "the readers yourself, give the group another dead-letter topic.",
                                name);
    if (admin->view && value.p && strcmp(name, CNK_VIEW_NUMBER) == 0 &&
        check_view_number(admin, item, at < *count ? configs[at].value : "0", value.p) != 0)
        return item->error;
    if (change == CNK_CHANGE_DEFAULT && at < *count) return 0;
    if (change == CNK_CHANGE_DELETE) { /* also what there is none of */
        if (at < *count) configs[at] = configs[--*count];
        return 0;
    }
    if (is_topic(item) && cnk_topic_option_is_foreign(name)) return drop_foreign(admin, item, name, value);
    if (value.p == NULL)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "Null value not supported for : %s", name);
    value = normalized(admin, item, name, value);
    if (change != CNK_CHANGE_SET && change != CNK_CHANGE_DEFAULT &&
        list_value(admin, item, name, at < *count ? configs[at].value : NULL, change, value, &value) != 0)
        return item->error;
    if (!is_mark && !(admin->view && cnk_meta_is_view_option(name)) && check_value(admin, item, name, value) != 0)
        return item->error;
    configs[at].name = (char *)(uintptr_t)name;
    configs[at].value = (char *)(uintptr_t)value.p;
    *count += at == *count;
    return 0;
}

static int check_value(const cnk_admin *admin, cnk_admin_item *item, const char *name, cnk_text value) {
    cnk_publisher *pub = admin->home->broker->publisher;
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc;
    if (item->group) {
        if (strlen(value.p) != value.len || strlen(name) == 0)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "An option needs a name, and a value without NUL.");
        rc = cnk_group_option_check(cnk_meta_image_head(cnk_publisher_meta(pub)), cnk_publisher_meta_options(pub), name,
                                    value.p, &err);
    } else if (item->subscription) {
        rc = cnk_subscription_option_check(name, value, &err);
    } else if (item->broker && cnk_meta_is_link_option(name)) {
        if (strcmp(strrchr(name, '.'), ".accept") == 0)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST, "Use 'chronik-ctl link set', or link.NAME-accept.");
        rc = cnk_meta_link_option_check(name, value, node_of(item), &err);
    } else if (item->broker) {
        const int32_t node = node_of(item);
        rc = cnk_broker_option_check(name, value.p, value.len, node, &err);
        if (rc == 0 && node != CNK_META_ALL_BROKERS && strcmp(name, "min.insync.replicas") == 0) /* KIP-966 */
            return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                    "Broker-level min.insync.replicas cannot be altered: set it for all brokers.");
    } else {
        const cnk_topic_option *option = cnk_topic_option_find(name, strlen(name));
        if (option == NULL) return cnk_admin_refuse_unknown_option(item, name);
        rc = cnk_topic_option_check(option, value.p, value.len, &err);
    }
    return rc == 0 ? 0 : cnk_admin_refuse(item, rc, "%s", err.text);
}

/* The list that is set (`now`), else the one in force for a topic, or a broker's default: with the words appended that it
 * lacks, or taken away. */
static int list_value(cnk_admin *admin, cnk_admin_item *item, const char *name, const char *now, uint8_t change,
                      cnk_text words, cnk_text *ret_value) {
    cnk_publisher *pub = admin->home->broker->publisher;
    cnk_broker_option buffer;
    const cnk_topic_option *option = option_of(item, name, &buffer);
    if (option == NULL)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "Unknown %s config name: %s",
                                item->broker         ? "broker"
                                : item->group        ? "group"
                                : item->subscription ? "client metrics"
                                                     : "topic",
                                name);
    if (option->type != CNK_CONFIG_LIST)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "Can't %s to key %s because its type is not LIST.",
                                change == CNK_CHANGE_APPEND ? "append" : "subtract", name);
    if (now == NULL)
        now = !is_topic(item) ? option->default_value
                              : cnk_meta_option_value(cnk_meta_image_head(cnk_publisher_meta(pub)),
                                                      cnk_publisher_meta_options(pub), NULL, 0, option);
    now = normalized(admin, item, name, cnk_text_of(now)).p;
    char *out = cnk_arena_alloc(&admin->arena, strlen(now) + words.len + 2);
    size_t len = 0;
    if (out == NULL) return cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
    out[0] = 0;
    for (int pass = 0; pass < 2; pass++) { /* what is there, then what comes */
        const char *p = pass == 0 ? now : words.p;
        if (pass == 1 && change == CNK_CHANGE_SUBTRACT) break;
        while (*p) {
            const size_t word = strcspn(p, ",");
            bool in = word > 0 && !list_has(out, p, word);
            if (pass == 0 && change == CNK_CHANGE_SUBTRACT && list_has(words.p, p, word)) in = false;
            if (in) {
                if (len > 0) out[len++] = ',';
                memcpy(out + len, p, word);
                len += word;
                out[len] = 0;
            }
            p += word + (p[word] == ',');
        }
    }
    *ret_value = (cnk_text){out, len};
    return 0;
}

static bool list_has(const char *list, const char *word, size_t len) {
    for (const char *p = list; *p;) {
        const size_t n = strcspn(p, ",");
        if (n == len && memcmp(p, word, len) == 0) return true;
        p += n + (p[n] == ',');
    }
    return false;
}
