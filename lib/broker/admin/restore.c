/* Restoring and purging deleted topics. admin.c shows the steps, and README.md has the rules.
 *
 * The caller's shard checks the rights, since it knows the client's address. The leader of the metadata finds the topic
 * in its head. So a restore and a purge of one topic exclude each other, and neither can hit a newer topic of the name. */
#include <stdio.h>

#include "broker/admin/deletion.h"
#include "broker/admin/disk_room.h"
#include "broker/admin/mutation_quota.h"
#include "broker/admin/named_resources.h"
#include "broker/admin/owners.h"
#include "broker/shard/undo_state.h"
#include "broker/shard/publish.h"

#define ASKED_FOR "a user asked for it"

static const cnk_meta_image *head_of(const cnk_admin *admin) {
    return cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
}

static cnk_text name_of(const cnk_meta_topic *topic) { return (cnk_text){topic->name, topic->name_len}; }

static int propose(cnk_admin *admin, const cnk_meta_command *command) {
    cnk_publisher *pub = admin->home->broker->publisher;
    return cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), command, &admin->version);
}

static bool may(const cnk_context *context, cnk_right right, cnk_text topic) {
    if (cnk_shard_may_use(context, right, CNK_RESOURCE_TOPIC, topic)) return true;
    cnk_shard_audit_refusal(context, right, CNK_RESOURCE_TOPIC, topic);
    return false;
}

/* ---- restoring: the caller's shard -------------------------------------------------------------------------------- */

static int refuse_unknown(cnk_admin_item *item) {
    if (cnk_uuid_is_zero(&item->id))
        return cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPIC, "There is no deleted topic '%.150s'.", item->name.p);
    return cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPICID, "No deleted topic '%.150s' has this id.", item->name.p);
}

static int refuse_stranger(cnk_admin_item *item) {
    return cnk_admin_refuse(item, CHRONIK_ETOPICAUTH,
                            "Restoring needs ALTER on the cluster, or CREATE for the user who deleted the topic. "
                            "The users of super.users have both.");
}

static int check_rights(cnk_admin *admin, const cnk_restore_topic *op) {
    const cnk_text cluster = cnk_text_of(CNK_CLUSTER_NAME);
    cnk_admin_item *item = admin->items;
    admin->undo.of_anybody = cnk_shard_may_use(op->context, CNK_RIGHT_ALTER, CNK_RESOURCE_CLUSTER, cluster);
    if (!admin->undo.of_anybody && !cnk_shard_may_create_topic(op->context, item->name)) {
        cnk_shard_audit_refusal(op->context, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, item->name);
        return refuse_stranger(item);
    }
    if (op->replace && !may(op->context, CNK_RIGHT_DELETE, item->name))
        return cnk_admin_refuse(item, CHRONIK_ETOPICAUTH, "%s",
                                cnk_shard_why_refused(op->context, "Replacing a topic needs DELETE on it."));
    if (op->setting_count > 0 && !may(op->context, CNK_RIGHT_ALTER_CONFIGS, item->name))
        return cnk_admin_refuse(
            item, CHRONIK_ETOPICAUTH, "%s",
            cnk_shard_why_refused(op->context, "Changing a topic's options needs ALTER_CONFIGS on it."));
    return 0;
}

static void answer_restore(cnk_admin *admin, int code) {
    cnk_restore_topic *op = admin->op;
    const cnk_admin_item *item = admin->items;
    op->error = code != 0 ? code : item->error;
    snprintf(op->error_text, sizeof op->error_text, "%s", code != 0 ? "" : item->text);
    if (code == 0) op->topic_id = item->id;
    op->partitions = code == 0 ? item->partitions_made : 0;
    op->other_id = code == 0 ? item->other_id : (cnk_uuid){{0}};
    if (op->error == CHRONIK_ETOPICAUTH && !admin->refused)
        cnk_shard_audit_refusal(op->context, CNK_RIGHT_ALTER, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME));
    if (op->error == 0 && !admin->validate_only)
        atomic_fetch_add(&cnk_publisher_undo_state(admin->home->broker->publisher)->restores, 1);
    op->admin = NULL;
    op->done(op);
}

static int copy_settings(cnk_admin *admin, const cnk_restore_topic *op) {
    uint8_t *changes = cnk_arena_alloc(&admin->arena, op->setting_count + 1);
    if (changes == NULL) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < op->setting_count; i++)
        changes[i] = op->settings[i].value.p ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    admin->items->changes = changes;
    return cnk_admin_settings(admin, admin->items, op->settings, op->setting_count);
}

int cnk_broker_restore_topic(cnk_shard *shard, cnk_restore_topic *op) {
    cnk_admin *admin = NULL;
    int rc = cnk_admin_new(shard, 1, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_RESTORE;
    admin->at_first = cnk_admin_restore_topic;
    admin->answer = answer_restore;
    admin->validate_only = op->validate_only;
    admin->undo.replace = op->replace;
    admin->items->id = op->topic_id;
    rc = cnk_admin_text(admin, op->name.p ? op->name : (cnk_text){"", 0}, &admin->items->name);
    if (rc == 0) rc = cnk_admin_asked_by(admin, op->context, true);
    if (rc == 0) rc = cnk_admin_undo_asked_by(admin, op->context);
    if (rc == 0) rc = copy_settings(admin, op);
    if (rc == 0) (void)check_rights(admin, op);
    if (rc == 0 && admin->items->error == 0) rc = cnk_admin_check_named_resources(admin, op->context);
    admin->refused = admin->items->error != 0;
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_restore_topic_cancel(cnk_restore_topic *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

/* ---- restoring: shard 0 of the leader ----------------------------------------------------------------------------- */

/* The rights were checked for the name, so an id counts only together with it. */
static int find_deleted(const cnk_admin *admin, cnk_admin_item *item) {
    size_t it = 0;
    const cnk_meta_topic *topic = cnk_uuid_is_zero(&item->id) ? cnk_meta_deleted_next(head_of(admin), item->name, &it)
                                                              : cnk_meta_deleted_by_id(head_of(admin), &item->id);
    if (topic == NULL || !cnk_text_equal(name_of(topic), item->name)) return refuse_unknown(item);
    const bool is_deleter = topic->deleted->user[0] && cnk_text_is(admin->undo.principal, topic->deleted->user);
    if (!admin->undo.of_anybody && !is_deleter) return refuse_stranger(item);
    if (item->setting_count > 0 && cnk_admin_check_owner(item, topic) != 0) return item->error;
    item->topic = topic;
    item->id = topic->id;
    item->partitions_made = topic->partition_count;
    return 0;
}

static int check_other(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_topic *other) {
    if (!cnk_text_equal(name_of(other), item->name))
        return cnk_admin_refuse(item, CHRONIK_ETOPICEXISTS, "The name collides with topic '%.150s'. Delete that first.",
                                other->name);
    item->other_id = other->id;
    if (!admin->undo.replace)
        return cnk_admin_refuse(item, CHRONIK_ETOPICEXISTS, "Another topic has the name '%.150s' now.", other->name);
    if (cnk_admin_check_owner(item, other) != 0) return item->error;
    if (other->internal || other->settings.view)
        return cnk_admin_refuse(
            item, CHRONIK_EPOLICY,
            "A view or an internal topic has the name now, and could not be restored. Delete it first.");
    if (other->settings.link == CNK_TOPIC_FORWARDED)
        return cnk_admin_refuse(item, CHRONIK_EPOLICY,
                                "A forwarded topic has the name now, and may have a backlog. Delete it first.");
    if (!admin->home->broker->options.delete_topics)
        return cnk_admin_refuse(item, CHRONIK_EPOLICY, "No topic can be replaced, since delete.topic.enable is off.");
    return 0;
}

/* A replacement promises that the other topic can be restored in turn. One that is not online has no records. */
static int check_kept(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_topic *other,
                      const cnk_partition_sizes *sizes) {
    if (!other->online) return 0;
    if (cnk_admin_deletion_exceeds_limit(other, 0))
        return cnk_admin_refuse(
            item, CHRONIK_EPOLICY,
            "The replaced topic would be lost, since it has more than 10,000 partitions. First delete it for good.");
    if (sizes && cnk_admin_disk_room_lacks(admin->home->broker, other, sizes))
        return cnk_admin_refuse(item, CHRONIK_EPOLICY,
                                "The replaced topic would be lost, since a disk is short of room. Make room, or first "
                                "delete the present topic for good.");
    return 0;
}

static int32_t made_by(const cnk_meta_topic *topic, uint64_t maker) {
    int32_t count = 0;
    for (int32_t i = 0; topic && maker != 0 && i < topic->partition_total; i++)
        count += topic->partitions[i].maker == maker;
    return count;
}

/* Deleted partitions count for no limit, so deleting and restoring would be a way round it. */
static int check_limit(cnk_admin *admin, cnk_admin_item *item, const cnk_meta_topic *other) {
    const int32_t more = made_by(item->topic, cnk_admin_maker(admin)) - made_by(other, cnk_admin_maker(admin));
    return more > 0 ? cnk_admin_make(admin, item, more) : 0;
}

/* A topic that was created automatically may have no undo.ms. It is kept as long as the restored one was. */
static void add_replaced(const cnk_admin *admin, const cnk_meta_topic *topic, const cnk_meta_topic *other,
                         cnk_meta_command *command) {
    const int64_t undo_ms =
        other->settings.undo_ms > 0 ? other->settings.undo_ms : topic->deleted->until_ms - topic->deleted->deleted_ms;
    if (other->online)
        (void)cnk_admin_add_hide(admin, other, cnk_shard_wall_ms(admin->home->broker->shards), undo_ms, command);
    else
        cnk_admin_add_purge(admin->home->broker, other, command);
}

static int add_restore(cnk_admin *admin, cnk_admin_item *item, const cnk_partition_sizes *sizes,
                       cnk_meta_command *command) {
    const cnk_meta_topic *other = cnk_meta_topic_collision(head_of(admin), item->name.p, item->name.len);
    if (find_deleted(admin, item) != 0 ||
        (other && (check_other(admin, item, other) != 0 || check_kept(admin, item, other, sizes) != 0)) ||
        (item->setting_count > 0 && cnk_admin_add_topic_configs(admin, item, command) != 0) ||
        check_limit(admin, item, other) != 0)
        return item->error;
    const int64_t now_ms = cnk_shard_wall_ms(&admin->home->broker->shards[0]), before_ms = item->topic->restored_ms;
    if (other) add_replaced(admin, item->topic, other, command);
    cnk_admin_date_change(admin, item, command);
    cnk_meta_command_restore(command, &item->id, 0, now_ms > before_ms ? now_ms : before_ms + 1);
    return 0;
}

/* `sizes` is NULL unless a disk is short of room. */
static void propose_restore(cnk_admin *admin, const cnk_partition_sizes *sizes) {
    cnk_admin_item *item = admin->items;
    cnk_meta_command command;
    int rc = admin->item_count == 1 && item->name.p ? 0 : CHRONIK_EPROTO;
    cnk_meta_command_init(&command);
    const bool restores = rc == 0 && add_restore(admin, item, sizes, &command) == 0 && !admin->validate_only;
    if (restores) rc = propose(admin, &command);
    if (restores && rc == 0)
        cnk_shard_notice(admin->home, 0, "topic %s is restored%s", item->name.p,
                         cnk_uuid_is_zero(&item->other_id) ? "" : ", and the topic that had its name is deleted");
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, rc);
}

static void on_surveyed(void *arg, cnk_partition_sizes *sizes) {
    cnk_admin *admin = arg;
    if (sizes)
        propose_restore(admin, sizes);
    else
        cnk_admin_home_everywhere(admin, admin->home->broker->shards[0].stopping ? CHRONIK_ESHUTDOWN : CHRONIK_ENOMEM);
    if (sizes) cnk_map_free(&sizes->kib_by_stream);
}

void cnk_admin_restore_topic(cnk_admin *admin) {
    cnk_broker *broker = admin->home->broker;
    if (!admin->undo.replace || !cnk_admin_disk_room_is_short(broker)) {
        propose_restore(admin, NULL);
        return;
    }
    const int rc = cnk_shard_sizes_survey_unstored(broker, on_surveyed, admin);
    if (rc != 0) cnk_admin_home_everywhere(admin, rc);
}

/* ---- purging ------------------------------------------------------------------------------------------------------ */

const char *cnk_admin_purge_reason(const cnk_admin *admin) {
    return admin->undo.reason.p ? admin->undo.reason.p : ASKED_FOR;
}

static void answer_purge(cnk_admin *admin, int code) {
    cnk_purge_topics *op = admin->op;
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_admin_item *item = &admin->items[i];
        op->topics[i].error = code != 0 ? code : item->error;
        if (op->topics[i].error != 0) continue;
        if (op->reason == NULL) /* own_purge.c counts the others */
            atomic_fetch_add(&cnk_publisher_undo_state(admin->home->broker->publisher)->purges[CNK_PURGE_ASKED], 1);
    }
    op->admin = NULL;
    op->done(op);
}

int cnk_broker_purge_topics(cnk_shard *shard, cnk_purge_topics *op) {
    cnk_admin *admin = NULL;
    if (op->topic_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->topic_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_PURGE;
    admin->at_first = cnk_admin_purge_topics;
    admin->answer = answer_purge;
    admin->refused = true;
    rc = cnk_admin_undo_asked_by(admin, op->context);
    if (rc == 0 && op->reason) rc = cnk_admin_text(admin, cnk_text_of(op->reason), &admin->undo.reason);
    for (size_t i = 0; i < op->topic_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        /* This shard may not have heard of the deletion yet. The id's name never changes. */
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(shard->image, &op->topics[i].topic_id);
        item->id = op->topics[i].topic_id;
        item->deleted_ms = op->topics[i].deleted_ms;
        if (topic == NULL)
            item->error = CHRONIK_EUNKNOWNTOPICID;
        else if (cnk_shard_may(op->context, CNK_RIGHT_DELETE, topic) == CHRONIK_ETOPICAUTH)
            item->error = CHRONIK_ETOPICAUTH;
        if (item->error == CHRONIK_ETOPICAUTH)
            cnk_shard_audit_refusal(op->context, CNK_RIGHT_DELETE, CNK_RESOURCE_TOPIC, name_of(topic));
        admin->refused &= item->error != 0;
    }
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_purge_topics_cancel(cnk_purge_topics *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

/* Returns NULL if the deletion that the item means has been undone or purged. */
static const cnk_meta_topic *to_purge(const cnk_admin *admin, const cnk_admin_item *item) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(head_of(admin), &item->id);
    if (topic == NULL) return topic;
    if (!topic->deleted || (item->deleted_ms != 0 && item->deleted_ms != topic->deleted->deleted_ms)) return NULL;
    return topic;
}

static bool is_repeated(const cnk_admin *admin, const cnk_admin_item *item) {
    for (const cnk_admin_item *other = admin->items; other < item; other++)
        if (other->topic == item->topic) return true;
    return false;
}

void cnk_admin_purge_topics(cnk_admin *admin) {
    cnk_admin_item *const end = admin->items + admin->item_count;
    cnk_meta_command command;
    size_t count = 0;
    cnk_meta_command_init(&command);
    for (cnk_admin_item *item = admin->items; item < end; item++) {
        if (item->error != 0) continue;
        item->topic = to_purge(admin, item);
        if (item->topic == NULL || is_repeated(admin, item)) {
            item->error = CHRONIK_EUNKNOWNTOPICID;
            continue;
        }
        memcpy(item->name_found, item->topic->name, item->topic->name_len + 1u);
        cnk_admin_add_purge(admin->home->broker, item->topic, &command);
        count++;
    }
    const int rc = count > 0 ? propose(admin, &command) : 0;
    for (const cnk_admin_item *item = admin->items; item < end && rc == 0; item++)
        if (item->error == 0)
            cnk_shard_notice(admin->home, 0, "topic %s is purged: %s", item->name_found, cnk_admin_purge_reason(admin));
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, rc);
}
