/* Deleting topics, for good or so that they can be restored. admin.c shows the steps, and README.md has the rules. */
#include "broker/admin/deletion.h"

#include <stdio.h>

#include "broker/admin/disk_room.h"
#include "broker/admin/mutation_quota.h"
#include "broker/admin/owners.h"
#include "broker/admin/queue_topics.h"
#include "broker/admin/topics.h"
#include "broker/coord/share_state_request.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "replication/meta/machine_topic.h"

#define HOPELESS_ROUNDS 60 /* a minute */
#define UNHEARD_TERMS 16   /* that another node may have begun, and not told yet */
#define UNSEEN_STARTS 100  /* that a partition has seen and the metadata has not: they ended between the two entries */
#define UNDO_MS_MAX (INT64_C(1000) * 365 * 86400000) /* so that the end is a date that all programs can show */

static void answer_delete(cnk_admin *admin, int code);
static void find_topic(cnk_admin_item *item);
static uint32_t topic_epoch(const cnk_broker *broker, const cnk_meta_topic *topic);

int cnk_broker_delete_topics(cnk_shard *shard, cnk_delete_topics *op) {
    cnk_admin *admin = NULL;
    if (op->topic_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->topic_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_DELETE;
    admin->at_first = cnk_admin_delete_topics;
    admin->answer = answer_delete;
    admin->machine = op->context && op->context->machine;
    admin->undo.purge = op->purge;
    rc = cnk_admin_asked_by(admin, op->context, op->lenient);
    if (rc == 0) rc = cnk_admin_undo_asked_by(admin, op->context);
    for (size_t i = 0; i < op->topic_count && rc == 0; i++) {
        admin->items[i].id = op->topics[i].topic_id;
        if (op->topics[i].name.p) rc = cnk_admin_text(admin, op->topics[i].name, &admin->items[i].name);
    }
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_delete_topics_cancel(cnk_delete_topics *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

int cnk_admin_undo_asked_by(cnk_admin *admin, const cnk_context *context) {
    const cnk_text principal = !context         ? (cnk_text){NULL, 0}
                               : context->asker ? context->asker->principal
                                                : context->principal;
    return cnk_admin_text(admin, principal, &admin->undo.principal);
}

bool cnk_admin_deletion_exceeds_limit(const cnk_meta_topic *topic, size_t other_partitions) {
    return other_partitions + (size_t)topic->partition_total > CNK_DELETED_PARTITIONS_MAX;
}

cnk_final cnk_broker_deletion_final(const cnk_meta_topic *topic) {
    const cnk_final final = cnk_meta_deletion_final(topic);
    return final == CNK_FINAL_NO && cnk_admin_deletion_exceeds_limit(topic, 0) ? CNK_FINAL_LIMIT : final;
}

static void answer_delete(cnk_admin *admin, int code) {
    cnk_delete_topics *op = admin->op;
    op->throttle_ns = code == 0 ? admin->asker.throttle_ns : 0;
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_delete_topic *topic = &op->topics[i];
        const cnk_admin_item *item = &admin->items[i];
        topic->error = code;
        topic->error_text = NULL;
        topic->name_found[0] = 0;
        topic->restorable_until_ms = 0;
        topic->final = NULL;
        if (code != 0) continue;
        if (item->error == 0) topic->restorable_until_ms = item->until_ms;
        if (item->error == 0) topic->final = cnk_meta_final_text(item->final);
        topic->error = item->error;
        topic->error_text = item->constant_text;
        topic->topic_id = item->id;
        memcpy(topic->name_found, item->name_found, sizeof topic->name_found);
    }
    op->admin = NULL;
    op->done(op);
}

/* The broker keeps its own state in some topics. Kafka lets them be deleted, so the log names the loss and the way on. */
static void tell_loss(const cnk_admin *admin, const char *name) {
    static const char *const losses[][2] = {
        {CNK_COORD_GROUPS_TOPIC,
         "all groups lose their offsets. Consumers start again by auto.offset.reset, and so skip "
         "or repeat records. 'chronik-ctl group reset' sets new offsets"},
        {CNK_COORD_TXN_TOPIC,
         "open transactions lose their coordinator, and block read_committed consumers until they are aborted. "
         "'chronik-ctl txn list' shows them, and 'chronik-ctl txn abort' discards their records"},
        {CNK_COORD_SHARE_TOPIC,
         "all share groups lose their progress, and get no records until their offsets are set. 'chronik-ctl group "
         "reset GROUP --share --topic TOPIC --to start' delivers all records again, also the finished ones"},
        {"_schemas", "all schemas are lost. Avro and Protobuf records cannot be decoded until their schemas are "
                     "imported with the same ids"}};
    for (size_t i = 0; i < sizeof losses / sizeof *losses; i++)
        if (strcmp(name, losses[i][0]) == 0)
            cnk_shard_notice(admin->home, CHRONIK_EUNKNOWNTOPIC, "topic %s is being deleted: %s", name, losses[i][1]);
}

static void tell_deletion(const cnk_admin *admin, const cnk_admin_item *item) {
    if (item->final != CNK_FINAL_NO)
        tell_loss(admin, item->name_found);
    else if (strcmp(item->name_found, "_schemas") == 0)
        cnk_shard_notice(admin->home, CHRONIK_EUNKNOWNTOPIC,
                         "topic _schemas is being deleted: the registry serves no schemas and refuses changes. "
                         "'chronik-ctl topic restore _schemas' brings all schemas back");
    if (item->final == CNK_FINAL_NO)
        cnk_shard_notice(admin->home, 0,
                         "topic %s is deleted: 'chronik-ctl topic restore %s' brings it back until undo.ms has passed",
                         item->name_found, item->name_found);
    if (item->final == CNK_FINAL_NO_ROOM || item->final == CNK_FINAL_LIMIT)
        cnk_shard_notice(admin->home, 0, "topic %s is deleted for good. %s", item->name_found,
                         cnk_meta_final_text(item->final));
}

int64_t cnk_admin_add_hide(const cnk_admin *admin, const cnk_meta_topic *topic, int64_t now_ms, int64_t undo_ms,
                           cnk_meta_command *command) {
    const cnk_broker *broker = admin->home->broker;
    const int64_t until_ms = now_ms + (undo_ms < UNDO_MS_MAX ? undo_ms : UNDO_MS_MAX);
    if (cnk_meta_image_head(cnk_publisher_meta(broker->publisher))->features[CNK_FEATURE_UNDO] == 0)
        cnk_meta_command_feature(command, CNK_FEATURE_UNDO, 1);
    cnk_meta_command_hide(command, &topic->id, topic_epoch(broker, topic), now_ms, until_ms, admin->undo.principal);
    return until_ms;
}

void cnk_admin_add_purge(const cnk_broker *broker, const cnk_meta_topic *topic, cnk_meta_command *command) {
    cnk_meta_command_delete(command, &topic->id, topic_epoch(broker, topic), cnk_shard_wall_ms(&broker->shards[0]));
}

static cnk_final final_of(const cnk_admin *admin, const cnk_meta_topic *topic) {
    return admin->undo.purge ? CNK_FINAL_PURGED : cnk_broker_deletion_final(topic);
}

/* The machine's end is not known here. Two gaps exceed its commands. */
static void retire_offsets(const cnk_broker *broker, const cnk_meta_topic *topic, cnk_meta_command *command) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(broker->publisher));
    cnk_meta_command_machine_gaps(command, head, topic, cnk_meta_machine_gaps(head, topic) + 2);
}

/* `sizes` is NULL unless a disk is short of room. Nothing is proposed unless `rc` is 0. */
static void propose_deletions(cnk_admin *admin, int rc, const cnk_partition_sizes *sizes) {
    cnk_broker *broker = admin->home->broker;
    cnk_meta_command command;
    const int64_t now_ms = cnk_shard_wall_ms(&broker->shards[0]); /* the purger knows one request's topics by it */
    size_t count = 0, hidden_partitions = 0;
    cnk_meta_command_init(&command);
    for (size_t i = 0; i < admin->item_count; i++) find_topic(&admin->items[i]);
    for (cnk_admin_item *item = admin->items; item < admin->items + admin->item_count; item++) {
        if (item->error != 0 || cnk_admin_mutate(admin, item, item->topic->partition_total) != 0) continue;
        item->final = final_of(admin, item->topic);
        if (item->final == CNK_FINAL_NO && sizes && cnk_admin_disk_room_lacks(broker, item->topic, sizes))
            item->final = CNK_FINAL_NO_ROOM;
        if (item->final == CNK_FINAL_NO && cnk_admin_deletion_exceeds_limit(item->topic, hidden_partitions))
            item->final = CNK_FINAL_LIMIT;

        if (item->final == CNK_FINAL_NO) {
            item->until_ms = cnk_admin_add_hide(admin, item->topic, now_ms, item->topic->settings.undo_ms, &command);
            hidden_partitions += (size_t)item->topic->partition_total;
        } else {
            cnk_admin_add_purge(broker, item->topic, &command);
        }
        cnk_admin_queue_topic_remember(admin, item->topic, &command);
        if (cnk_meta_is_machine(item->topic)) retire_offsets(broker, item->topic, &command);
        count++;
    }
    if (rc == 0 && count > 0)
        rc = cnk_meta_propose(cnk_publisher_meta(broker->publisher), cnk_publisher_replica(broker->publisher), &command,
                              &admin->version);
    cnk_meta_command_free(&command);
    for (const cnk_admin_item *item = admin->items; item < admin->items + admin->item_count && rc == 0; item++)
        if (item->error == 0) tell_deletion(admin, item);
    cnk_admin_home_everywhere(admin, rc);
}

static void on_surveyed(void *arg, cnk_partition_sizes *sizes) {
    cnk_admin *admin = arg;
    propose_deletions(admin, admin->home->broker->shards[0].stopping ? CHRONIK_ESHUTDOWN : 0, sizes);
    if (sizes) cnk_map_free(&sizes->kib_by_stream);
}

static const cnk_meta_topic *named_by(const cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(item->admin->home->broker->publisher));
    return item->name.p ? cnk_meta_topic_by_name(head, item->name.p, item->name.len)
                        : cnk_meta_topic_by_id(head, &item->id);
}

/* The answer must not promise a restore that a purge for room would take away a moment later. */
static void on_backlogs_checked(cnk_admin *admin) {
    cnk_broker *broker = admin->home->broker;
    bool hides = false;
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_meta_topic *topic = named_by(&admin->items[i]);
        hides |= topic && final_of(admin, topic) == CNK_FINAL_NO;
    }

    const bool surveys = hides && broker->options.delete_topics && cnk_admin_disk_room_is_short(broker);
    if (!surveys || cnk_shard_sizes_survey_unstored(broker, on_surveyed, admin) != 0) propose_deletions(admin, 0, NULL);
}

void cnk_admin_delete_topics(cnk_admin *admin) {
    admin->home->broker->hooks->check_backlogs(admin, on_backlogs_checked);
}

static bool has_majority(const cnk_broker *broker, const cnk_meta_partition *p) {
    unsigned up = 0;
    for (unsigned r = 0; r < p->replica_count; r++) up += cnk_broker_node_up(broker, p->replicas[r]);
    return up * 2 > p->replica_count;
}

/* Nobody can see such a topic, so nobody could delete it. */
void cnk_admin_topics_give_up(cnk_broker *broker, uint64_t *whole_version) {
    cnk_publisher *pub = broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    if (cnk_publisher_epoch(pub) < 0 || *whole_version == broker->shards[0].image->version) return;
    *whole_version = broker->shards[0].image->version;
    for (size_t t = 0; t < head->held_count && cnk_publisher_epoch(pub) >= 0; t++) {
        const cnk_meta_topic *topic = head->by_id[t];
        cnk_meta_leaders *l = topic->leaders;
        if (!topic->online) *whole_version = 0;
        if (topic->online || l->led == topic->partition_total) continue;
        l->hopeless = has_majority(broker, &topic->partitions[l->led]) ? 0 : (uint8_t)(l->hopeless + 1);
        if (l->hopeless < HOPELESS_ROUNDS) continue;
        cnk_meta_command command;
        uint64_t index;
        cnk_meta_command_init(&command);
        cnk_admin_add_purge(broker, topic, &command);
        if (cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index) == 0)
            cnk_shard_notice(&broker->shards[0], CHRONIK_ETIMEDOUT,
                             "topic %s is not created: the nodes of its partition %d are down", topic->name,
                             (int)l->led);
        cnk_meta_command_free(&command);
    }
}

static void find_topic(cnk_admin_item *item) {
    cnk_broker *broker = item->admin->home->broker;
    const cnk_meta_topic *topic = named_by(item);
    if (topic == NULL) {
        item->error = item->name.p ? CHRONIK_EUNKNOWNTOPIC : CHRONIK_EUNKNOWNTOPICID;
        return;
    }
    if (cnk_meta_is_machine(topic) && !item->admin->machine) {
        item->error = CHRONIK_EINVALIDTOPIC;
        item->constant_text = CNK_MACHINE_REFUSAL;
        return;
    }
    if (cnk_admin_check_owner(item, topic) != 0) return;
    if (!broker->options.delete_topics) {
        item->error = CHRONIK_EINVALIDREQUEST;
        item->constant_text = "Topic deletion is disabled.";
        return;
    }
    for (cnk_admin_item *other = item->admin->items; other < item; other++)
        if (other->topic == topic) {
            item->error = other->error = CHRONIK_EINVALIDREQUEST;
            other->constant_text = item->constant_text = "Duplicate topic.";
        }
    item->topic = topic;
    item->id = topic->id;
    memcpy(item->name_found, topic->name, topic->name_len + 1u);
}

/* The greatest leader epoch that the topic can have had: what is made later starts above it (R7). An offline partition
 * does not say its epoch, but each start raises a partition's by one, as it does the metadata's. */
static uint32_t topic_epoch(const cnk_broker *broker, const cnk_meta_topic *topic) {
    const uint32_t floor = topic->name_floor > topic->epoch_floor ? topic->name_floor : topic->epoch_floor;
    const int64_t possible = (int64_t)floor + cnk_publisher_epoch(broker->publisher) + UNSEEN_STARTS;
    int32_t greatest = (int32_t)floor;
    for (int32_t i = 0; i < topic->partition_total; i++) {
        int32_t epoch = cnk_leader_of(topic->partitions[i].leader).epoch;
        if (epoch < 0) epoch = possible < INT32_MAX ? (int32_t)possible : INT32_MAX - 1;
        greatest = epoch > greatest ? epoch : greatest;
    }
    if (broker->options.nodes.count > 0)
        greatest = greatest < INT32_MAX - UNHEARD_TERMS ? greatest + UNHEARD_TERMS : INT32_MAX;

    /* Open transactions notice by the higher floor that the name has lost this topic (coord/txn_topics.c). */
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(broker->publisher));
    if (!topic->deleted && (uint32_t)greatest <= head->epoch_floor && head->epoch_floor < INT32_MAX &&
        cnk_meta_deleted_next(head, (cnk_text){topic->name, topic->name_len}, &(size_t){0}))
        return head->epoch_floor + 1;
    return (uint32_t)greatest;
}
