/* Creating topics. Shard 0 checks and commits the change. The answer comes when every shard knows it (K10,
 * R4). admin.c shows the steps. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/admin.h"
#include "broker/admin/config_guards.h"
#include "broker/admin/link_marks.h"
#include "broker/admin/mutation_quota.h"
#include "broker/admin/named_resources.h"
#include "broker/admin/op_topics.h"
#include "broker/admin/placement.h"
#include "broker/admin/queue_topics.h"
#include "broker/admin/retention_group.h"
#include "broker/admin/schedule_topics.h"
#include "broker/admin/shares.h"
#include "broker/coord/share_state_request.h"
#include "broker/shard/peers.h"
#include "broker/shard/features.h"
#include "broker/shard/publish.h"
#include "broker/shard/refused_topics.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/option_text.h"
#include "replication/meta/validation.h"
#include "replication/meta/view_topic.h"

static int copy_create(cnk_admin *admin, const cnk_create_topics *op);
static int copy_topic(cnk_admin *admin, cnk_admin_item *item, const cnk_create_topic *topic);
static void answer_create(cnk_admin *admin, int code);
static void check_topic(cnk_admin *admin, cnk_admin_item *item);
static int check_name(const cnk_admin *admin, cnk_admin_item *item);
static int check_layout(const cnk_admin *admin, cnk_admin_item *item);
static int check_assignments(const cnk_admin *admin, cnk_admin_item *item);
/* Topics that the broker makes itself, with the options that Kafka gives them. */
typedef struct own_topic {
    const char *name, *codec;
} own_topic;
static const own_topic own_topics[] = {
    {CNK_COORD_GROUPS_TOPIC, "producer"}, {CNK_COORD_TXN_TOPIC, "uncompressed"}, {CNK_COORD_SHARE_TOPIC, "producer"}};

static const own_topic *own_topic_of(const cnk_admin *admin, const cnk_admin_item *item);
static int own_settings(cnk_admin *admin, const own_topic *topic, cnk_admin_item *item);
static int check_settings(cnk_admin *admin, cnk_admin_item *item);
static void add_topic(cnk_admin *admin, cnk_admin_item *item, cnk_placer *placer, cnk_meta_command *command,
                      uint64_t *next_stream);

int cnk_broker_create_topics(cnk_shard *shard, cnk_create_topics *op) {
    cnk_admin *admin = NULL;
    if (op->topic_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->topic_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_CREATE;
    admin->at_first = cnk_admin_create_topics;
    admin->answer = answer_create;
    admin->validate_only = op->validate_only;
    admin->automatic = op->automatic;
    admin->coordinator = op->coordinator;
    admin->index = op->index;
    admin->machine = op->context && op->context->machine;
    admin->view = op->context && op->context->view;
    admin->link = op->context && op->context->link;
    rc = copy_create(admin, op);
    if (rc == 0) rc = cnk_admin_check_named_resources(admin, op->context);
    if (rc == 0) rc = cnk_admin_asked_by(admin, op->context, op->lenient);
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_create_topics_cancel(cnk_create_topics *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static int copy_create(cnk_admin *admin, const cnk_create_topics *op) {
    int rc = 0;
    for (size_t i = 0; i < op->topic_count && rc == 0; i++) rc = copy_topic(admin, &admin->items[i], &op->topics[i]);
    for (size_t i = 0; i < op->topic_count && rc == 0; i++) /* a request has few topics, or the sender pays for many */
        for (size_t j = 0; j < i; j++)
            if (admin->items[i].name.len == admin->items[j].name.len &&
                memcmp(admin->items[i].name.p, admin->items[j].name.p, admin->items[i].name.len) == 0) {
                cnk_admin_refuse(&admin->items[i], CHRONIK_EINVALIDREQUEST, "Duplicate topic name.");
                cnk_admin_refuse(&admin->items[j], CHRONIK_EINVALIDREQUEST, "Duplicate topic name.");
            }
    return rc;
}

static int copy_topic(cnk_admin *admin, cnk_admin_item *item, const cnk_create_topic *topic) {
    int rc = cnk_admin_text(admin, topic->name.p ? topic->name : (cnk_text){"", 0}, &item->name);
    item->partitions = topic->partitions;
    item->replication = topic->replication;
    const own_topic *own = rc == 0 ? own_topic_of(admin, item) : NULL;
    if (own && topic->setting_count == 0) return own_settings(admin, own, item);
    if (rc == 0) rc = cnk_admin_assignments(admin, item, topic->assignments, topic->assignment_count);
    return rc == 0 ? cnk_admin_settings(admin, item, topic->settings, topic->setting_count) : rc;
}

static void answer_create(cnk_admin *admin, int code) {
    cnk_create_topics *op = admin->op;
    op->throttle_ns = code == 0 ? admin->asker.throttle_ns : 0;
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_create_topic *topic = &op->topics[i];
        const cnk_admin_item *item = &admin->items[i];
        topic->error = code;
        topic->error_text[0] = 0;
        if (code != 0) continue;
        topic->error = item->error;
        snprintf(topic->error_text, sizeof topic->error_text, "%s", item->text);
        topic->topic_id = item->id;
        topic->partitions_made = item->partitions_made;
        topic->replication_made = item->replication_made;
    }
    op->admin = NULL;
    op->done(op);
}

/* Too many at once are refused together, whatever else is wrong with them, as Kafka does. */
static void refuse_many(cnk_admin *admin) {
    int64_t total = 0;
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_admin_item *item = &admin->items[i];
        if (item->assignment_count > 0)
            total += (int64_t)item->assignment_count;
        else if (item->partitions == -1)
            total += admin->home->broker->options.num_partitions;
        else if (item->partitions > 0)
            total += item->partitions;
    }
    if (total <= CNK_CREATE_PARTITIONS_MAX) return;
    for (size_t i = 0; i < admin->item_count; i++)
        cnk_admin_refuse(&admin->items[i], CHRONIK_EPOLICY, "More than %d partitions in one request.",
                         CNK_CREATE_PARTITIONS_MAX);
}

/* See shard/refused_topics.h. */
static void watch_refusal(const cnk_admin *admin, const cnk_admin_item *item) {
    cnk_refusals *refusals = cnk_publisher_refusals(admin->home->broker->publisher);
    const uint64_t now_ns = cnk_shard_now_ns(admin->home);
    if (admin->validate_only || item->error == CHRONIK_ETOPICEXISTS) return;
    if (item->error != 0 && !admin->automatic) cnk_shard_refusals_add(refusals, item->name, item->error, now_ns);
    if (item->error != 0 || item->partitions_made == 0) return;
    const int refused = cnk_shard_refusals_take(refusals, item->name, now_ns);
    if (refused != 0 && admin->automatic)
        cnk_shard_notice(admin->home, refused,
                         "topic %s gets the default options, since its creation was refused (%s): set its "
                         "retention.ms and cleanup.policy now, or old records may be deleted",
                         item->name.p, chronik_strerror(refused));
}

void cnk_admin_create_topics(cnk_admin *admin) {
    cnk_publisher *pub = admin->home->broker->publisher;
    cnk_meta *meta = cnk_publisher_meta(pub);
    cnk_meta_command command;
    uint64_t index = 0, next_stream = 0, existing = cnk_meta_image_head(meta)->version;
    size_t proposed = 0;
    cnk_placer placer = cnk_admin_placer_of(admin->home->broker, cnk_meta_image_head(meta));
    cnk_meta_command_init(&command);
    refuse_many(admin);
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        if (item->error == 0) check_topic(admin, item);
        watch_refusal(admin, item);
        if (item->error != 0 || admin->validate_only || !cnk_uuid_is_zero(&item->id)) continue;
        add_topic(admin, item, &placer, &command, &next_stream);
        proposed += item->error == 0;
    }
    const int rc = proposed > 0 ? cnk_meta_propose(meta, cnk_publisher_replica(pub), &command, &index) : 0;
    cnk_meta_command_free(&command);
    admin->open = 1;
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        if (item->error != 0 || admin->validate_only) continue;
        bool is_new = item->partitions_made > 0;
        if (is_new && rc != 0) {
            cnk_admin_refuse(item, cnk_shard_route_error(rc), "The topic cannot be added to the metadata: %s",
                             chronik_strerror(rc));
            continue;
        }
        admin->open++;
        cnk_publisher_when_online(pub, &item->wait, &item->id, is_new ? index : existing);
    }
    if (--admin->open == 0) cnk_admin_home_committed(admin);
}

static int check_view(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    size_t views = 0;
    if (cnk_coord_topic_is_internal(item->name.p, item->name.len))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, "A view cannot have the name of an internal topic.");
    for (size_t i = 0; i < head->topic_count; i++) views += head->by_name[i]->settings.view;
    if (views >= CNK_VIEWS_MAX)
        return cnk_admin_refuse(item, CHRONIK_EPOLICY, "The limit is %d views. Drop one first.", CNK_VIEWS_MAX);
    if (cnk_admin_check_view_share(admin, item, head)) return item->error;
    bool is_numbered = false;
    for (size_t i = 0; i < item->setting_count; i++)
        is_numbered |= cnk_text_is(item->settings[i].name, CNK_VIEW_NUMBER);
    if (!cnk_shard_feature_level_ready(&admin->home->broker->shards[0], CNK_FEATURE_VIEWS, is_numbered ? 2 : 1))
        return cnk_admin_refuse(item, CHRONIK_EAGAIN, "The feature 'views' is not in force yet.");
    return 0;
}

/* With `automatic`, a topic that is there already is waited for: then item->id is its id, and nothing is added. */
static void check_topic(cnk_admin *admin, cnk_admin_item *item) {
    int rc = check_name(admin, item);
    if (rc == 0 && admin->view) rc = check_view(admin, item);
    if (rc == 0 && cnk_uuid_is_zero(&item->id)) rc = check_layout(admin, item);
    if (rc == 0 && cnk_uuid_is_zero(&item->id)) rc = cnk_admin_schedule_prepare(admin, item);
    if (rc == 0 && cnk_uuid_is_zero(&item->id)) rc = cnk_admin_queue_topic_inherit(admin, item);
    if (rc == 0 && cnk_uuid_is_zero(&item->id)) rc = check_settings(admin, item);
    if (rc == 0 && cnk_uuid_is_zero(&item->id)) rc = cnk_admin_check_stream_ids(admin, item);
    if (rc == 0 && cnk_uuid_is_zero(&item->id) && !own_topic_of(admin, item))
        rc = cnk_admin_make(admin, item, item->partitions_made);
    CNK_ASSERT(rc == item->error);
}

static int check_name(const cnk_admin *admin, cnk_admin_item *item) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    if (cnk_topic_name_check(item->name.p, item->name.len, &err) != 0)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, "%s", err.text);
    const cnk_meta_topic *other = cnk_meta_topic_collision(head, item->name.p, item->name.len);
    if (other == NULL) {
        if (cnk_meta_is_machine_name(item->name.p) && !admin->machine)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, CNK_MACHINE_REFUSAL);
        if (admin->machine && !cnk_shard_feature_ready(&admin->home->broker->shards[0], CNK_FEATURE_MACHINES))
            return cnk_admin_refuse(item, CHRONIK_EAGAIN, "The feature 'machines' is not in force yet.");
        if (admin->automatic && !admin->coordinator && !admin->home->broker->options.auto_create_topics)
            return cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPIC,
                                    "There is no topic '%s', and auto.create.topics.enable is off.", item->name.p);

        char link[CNK_LINK_NAME_MAX + 1];
        if (admin->automatic && !admin->coordinator && cnk_admin_link_awaits(admin, item->name.p, link))
            return cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPIC,
                                    "There is no topic '%.100s' yet. The link %s will copy it. For a local topic, run "
                                    "'chronik-ctl topic create'.",
                                    item->name.p, link);
        return 0;
    }
    if (other->name_len != item->name.len || memcmp(other->name, item->name.p, item->name.len) != 0)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, "Topic '%s' collides with existing topic: %s",
                                item->name.p, other->name);
    if (!admin->automatic)
        return cnk_admin_refuse(item, CHRONIK_ETOPICEXISTS, "Topic '%s' already exists.", item->name.p);
    item->id = other->id;
    return 0;
}

static int check_layout(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_broker_options *o = &admin->home->broker->options;
    if (item->assignment_count > 0) return check_assignments(admin, item);
    item->partitions_made = item->partitions == -1 ? o->num_partitions : item->partitions;
    item->replication_made = item->replication == -1 ? o->default_replication_factor : item->replication;
    const own_topic *own = own_topic_of(admin, item);
    /* By the image that the topic is written by: a node that has just been proposed decides whether it may still grow. */
    const cnk_node_set all = cnk_shard_peers_storing(
        admin->home->broker, cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher)));
    const int nodes = all.count > 0 ? all.count : 1;
    if (item->replication == -1 && item->replication_made > nodes && o->replication_implied && o->nodes.count == 1)
        item->replication_made = 1; /* it gets more when the cluster has grown */
    if (own) {                      /* not more replicas than there are nodes, whatever the option says */
        const int32_t partitions[] = {o->offsets_partitions, o->transactions_partitions, o->share_partitions};
        item->partitions_made = partitions[own - own_topics];
        item->replication_made = nodes < 3 ? (int16_t)nodes : 3;
    }
    if (item->partitions_made < 1)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS,
                                "Number of partitions was set to an invalid non-positive value.");
    if (item->partitions_made > CNK_TOPIC_PARTITIONS_MAX)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS, "A topic has at most %d partitions.",
                                CNK_TOPIC_PARTITIONS_MAX);
    if (item->replication_made < 1)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDREPLICATION,
                                "Replication factor was set to an invalid non-positive value.");
    return cnk_admin_check_replication(admin, item, item->replication_made);
}

static int check_assignments(const cnk_admin *admin, cnk_admin_item *item) {
    if (item->partitions != -1)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDREQUEST,
                                "A manual partition assignment was specified, but numPartitions was not set to -1.");
    if (item->replication != -1)
        return cnk_admin_refuse(
            item, CHRONIK_EINVALIDREQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.");
    if (item->assignment_count > CNK_TOPIC_PARTITIONS_MAX)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS, "A topic has at most %d partitions.",
                                CNK_TOPIC_PARTITIONS_MAX);
    bool *seen = cnk_calloc(item->assignment_count, sizeof *seen);
    if (seen == NULL) return cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
    int rc = 0;
    for (size_t i = 0; i < item->assignment_count && rc == 0; i++) {
        const cnk_topic_assignment *a = &item->assignments[i];
        if (a->partition < 0 || (size_t)a->partition >= item->assignment_count || seen[a->partition])
            rc = cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT,
                                  "partitions should be a consecutive 0-based integer sequence");
        else if ((rc = cnk_admin_check_nodes(admin, item, a)) == 0)
            seen[a->partition] = true;
    }
    cnk_free(seen);
    item->partitions_made = (int32_t)item->assignment_count;
    item->replication_made = rc == 0 && item->assignment_count > 0 ? (int16_t)item->assignments[0].node_count : 1;
    return rc;
}

static const own_topic *own_topic_of(const cnk_admin *admin, const cnk_admin_item *item) {
    for (size_t i = 0; i < sizeof own_topics / sizeof *own_topics && admin->automatic; i++)
        if (strcmp(item->name.p, own_topics[i].name) == 0) return &own_topics[i];
    return NULL;
}

static int own_settings(cnk_admin *admin, const own_topic *topic, cnk_admin_item *item) {
    static const char *const names[] = {"cleanup.policy", "compression.type", "segment.bytes"};
    const cnk_broker_options *o = &admin->home->broker->options;
    const char *values[] = {"compact", topic->codec, NULL};
    const int64_t segment_bytes[] = {o->offsets_segment_bytes, o->transactions_segment_bytes, o->share_segment_bytes};
    char *bytes = cnk_arena_alloc(&admin->arena, 24);
    item->settings = cnk_arena_alloc(&admin->arena, 3 * sizeof *item->settings);
    if (bytes == NULL || item->settings == NULL) return CHRONIK_ENOMEM;
    snprintf(bytes, 24, "%lld", (long long)segment_bytes[topic - own_topics]);
    values[2] = bytes;
    for (size_t i = 0; i < 3; i++)
        item->settings[i] = (cnk_topic_setting){{names[i], strlen(names[i])}, {values[i], strlen(values[i])}};
    item->setting_count = 3;
    return 0;
}

static int check_settings(cnk_admin *admin, cnk_admin_item *item) {
    static const cnk_topic_option foreign = {.name = "an ignored option", .type = CNK_CONFIG_STRING};
    static const cnk_topic_option of_link = {.name = "the link's mark", .type = CNK_CONFIG_STRING};
    static const cnk_topic_option of_view = {.name = "the view's definition", .type = CNK_CONFIG_STRING};
    cnk_publisher *pub = admin->home->broker->publisher;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_meta_config *configs = cnk_arena_alloc(&admin->arena, (item->setting_count + 1) * sizeof *configs);
    if (configs == NULL) return cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
    for (size_t i = 0; i < item->setting_count; i++) {
        cnk_topic_setting *s = &item->settings[i];
        const cnk_topic_option *option = s->name.p ? cnk_topic_option_find(s->name.p, s->name.len) : NULL;
        if (option && s->value.p && !admin->link) s->value = cnk_meta_option_normalize(option, s->value, &admin->arena);
        if (admin->index && s->name.p && strcmp(s->name.p, CNK_TOPIC_MAPPINGS) == 0) option = &cnk_topic_mappings;
        if (admin->view && s->name.p && cnk_meta_is_view_option(s->name.p)) option = &of_view;
        if (admin->link && s->name.p && (cnk_meta_is_link_option(s->name.p) || cnk_meta_letter_source(s->name.p)))
            option = &of_link;
        if (admin->link && cnk_text_is(s->name, CNK_SCHEDULE_OWNER)) option = &of_link;
        if (s->name.p && cnk_topic_option_is_foreign(s->name.p)) option = &foreign;
        if (option == NULL) return cnk_admin_refuse_unknown_option(item, s->name.p ? s->name.p : "null");
        if (s->value.p == NULL)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "Null value not supported for topic configs: %s",
                                    s->name.p);
        if (cnk_topic_option_check(option, s->value.p, s->value.len, &err) != 0 ||
            (option == &foreign && cnk_meta_validation_check_dropped(s->name.p, s->value.p, &err) != 0))
            return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%s", err.text);
        configs[item->setting_count - 1 - i] = /* the same option twice: the last one holds, and is found first */
            (cnk_meta_config){(char *)(uintptr_t)s->name.p, (char *)(uintptr_t)s->value.p};
    }
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    if (item->setting_count > 0 &&
        (cnk_topic_options_agree(head, cnk_publisher_meta_options(pub), configs, item->setting_count, &err) != 0 ||
         cnk_meta_validation_check(configs, item->setting_count, &err) != 0))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "%s", err.text);
    if (cnk_admin_schedule_check_new(admin, item) != 0) return item->error;
    return admin->link ? cnk_admin_link_marks_check(item, configs, item->setting_count) : 0;
}

static int compare_configs(const void *a, const void *b) {
    return strcmp(((const cnk_meta_config *)a)->name, ((const cnk_meta_config *)b)->name);
}

/* Who has the replicas of each partition, one after the other: as asked, or where there are fewest. NULL: out of memory. */
static int32_t *replicas_of(cnk_admin *admin, const cnk_admin_item *item, cnk_placer *placer, uint8_t *counts) {
    const size_t partitions = (size_t)item->partitions_made;
    int32_t *all = cnk_arena_alloc(&admin->arena, partitions * CNK_META_REPLICAS_MAX * sizeof *all), *next = all;
    if (all == NULL) return NULL;
    for (size_t i = 0; i < partitions; i++) {
        const cnk_topic_assignment *asked = NULL;
        for (size_t a = 0; a < item->assignment_count; a++)
            if (item->assignments[a].partition == (int32_t)i) asked = &item->assignments[a];
        counts[i] = (uint8_t)(asked ? asked->node_count : (size_t)item->replication_made);
        if (asked)
            memcpy(next, asked->nodes, counts[i] * sizeof *next);
        else
            cnk_admin_place(placer, counts[i], next);
        next += counts[i];
    }
    return all;
}

/* The same option twice: the last one holds. */
static void add_topic(cnk_admin *admin, cnk_admin_item *item, cnk_placer *placer, cnk_meta_command *command,
                      uint64_t *next_stream) {
    cnk_broker *broker = admin->home->broker;
    size_t partitions = (size_t)item->partitions_made;
    uint8_t entropy[16];
    uint8_t *counts = cnk_arena_alloc(&admin->arena, partitions);
    int32_t *replicas = counts ? replicas_of(admin, item, placer, counts) : NULL;
    cnk_meta_config *configs = cnk_arena_alloc(&admin->arena, (item->setting_count + 2) * sizeof *configs);
    if (replicas == NULL || counts == NULL || configs == NULL) {
        cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
        return;
    }
    size_t count = 0, ignored = 0;
    for (size_t i = 0; i < item->setting_count; i++) {
        size_t at = 0;
        if (cnk_topic_option_is_foreign(item->settings[i].name.p)) {
            if (!cnk_admin_tell_replacement(admin, item, item->settings[i].name.p) && ignored++ == 0)
                cnk_shard_notice(
                    admin->home, CHRONIK_EINVALIDCONFIG,
                    "topic %s is created without the options of older Kafka or of Confluent, such as %.80s",
                    item->name.p, item->settings[i].name.p);
            continue;
        }
        while (at < count && strcmp(configs[at].name, item->settings[i].name.p) != 0) at++;
        configs[at].name = (char *)(uintptr_t)item->settings[i].name.p;
        configs[at].value = (char *)(uintptr_t)item->settings[i].value.p;
        count += at == count;
    }
    const char *link = cnk_admin_link_forwarder(admin, item);
    if (link) configs[count++] = (cnk_meta_config){(char *)(uintptr_t)CNK_LINK_MARK_FORWARD, (char *)(uintptr_t)link};
    cnk_admin_queue_topic_forget(admin, item->name.p, command);
    cnk_admin_retention_group_add(admin, item, command);
    cnk_admin_schedule_add(admin, item, configs, &count, command);
    cnk_admin_link_marks_add(admin, configs, count, &(int64_t){0}, command);
    qsort(configs, count, sizeof *configs, compare_configs);
    broker->io->entropy(broker->io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &item->id);
    cnk_meta_topic_spec spec = {.name = item->name.p,
                                .name_len = item->name.len,
                                .id = item->id,
                                .internal = admin->machine || cnk_coord_topic_is_internal(item->name.p, item->name.len),
                                .partition_count = item->partitions_made,
                                .replicas = replicas,
                                .replica_counts = counts,
                                .configs = configs,
                                .config_count = count};
    cnk_meta_command_topic(command, cnk_meta_image_head(cnk_publisher_meta(broker->publisher)), next_stream, &spec);
    if (item->assignment_count > 0)
        cnk_meta_command_pin(command, cnk_meta_image_head(cnk_publisher_meta(broker->publisher)), &spec, 0);
    if (!own_topic_of(admin, item))
        cnk_meta_command_maker(command, &item->id, 0, item->partitions_made, cnk_admin_first_maker(admin, item));
    if (item->replication_made == 2 && !spec.internal)
        cnk_shard_notice(admin->home, CHRONIK_EINVALIDREPLICATION,
                         "topic %s gets two replicas: a partition has no leader while either is down. Use three to "
                         "survive the failure of a node",
                         item->name.p);
}
