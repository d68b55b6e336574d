/* Commands as bytes, and what they do to an image. A snapshot is a command that makes the whole image.
 *
 * Little-endian:
 *   0 u8 version of the frame (1) · then records, each:
 *     u16 kind; bit 15: a reader that does not know the kind may skip it · u16 version (1) · u32 length of the body ·
 * body
 *   CLUSTER         16 cluster id · 16 salt of the console's cookies, which may be missing
 *   STORE           may be skipped · 16 id of the object store (backup/store_id.c); 0: not known yet · u8 1, only if it is for backups alone
 *   BACKUP_KEEP     may be skipped · i64 ms for which older backups are kept (housekeeping/backup_keep.c)
 *   COUNTERS        u64 next stream · i64 next producer id · u32 epoch floor (none goes back) · u32 feature level
 *   TOPIC           16 id · u8 flags (1 internal, 2 online, 4 grows although it has founders, 8 made since records expire, 16 refounded)
 *                   · u32 epoch floor · u16 name length · name
 *                   · u32 partitions, each: u64 stream · u8 replicas · i32 node for each
 *                   · u32 configurations, each: u16 name length · name · u32 value length · value
 *                   · in a cluster, the partitions' founders, each once: u8 count · each: i32 node · 16 directory
 *   ONLINE          16 topic id; the topic, or the partitions added to it
 *   DELETE          16 topic id · u32 epoch floor · i64 Unix time, which may be missing
 *   HIDE, RESTORE   deleted.c
 *   PRODUCER_BLOCK  i64 next producer id
 *   PARTITIONS      16 topic id · u32 partitions, each as in TOPIC: they are added to a topic that is online, and not
 *                   visible before an ONLINE. In a snapshot it follows the topic's own record. Founders as in TOPIC.
 *   CONFIGS         16 topic id · u32 configurations, each as in TOPIC: all that the topic has from now on
 *                   · u8 flags (8: the topic gets that flag), which may be missing
 *   FEATURES        features.c; in a snapshot behind COUNTERS, whose feature level stays 1
 *   BROKER_CONFIGS  may be skipped · i32 node (-1: all) · u32 configurations, each as in TOPIC: all that are set for it
 *   DEFAULTS        may be skipped · as BROKER_CONFIGS, with the node -2: the directory's own defaults
 *   GROUP_CONFIGS   u32 id length · the group's id · u32 configurations, each as in TOPIC: all that are set for it
 *   SUBSCRIPTION    may be skipped · as GROUP_CONFIGS, with the name of a subscription to clients' metrics
 *   RULES, CHANGE, HOLDS   may be skipped · rules.c
 *   NODE            nodes.c
 *   TARGET          targets.c
 *   REMAINS         remains.c
 *   DISMISSED       dismissed.c
 *   SCRAM           users.c
 *   TOKEN           tokens.c
 *   LOGOUTS         may be skipped · logouts.c
 *   LOGOUT_GONE     may be skipped · 16 id of a logout
 *   ACL             acls.c
 *   QUOTA, RATE     quotas.c
 *   MAKER           may be skipped · 16 topic id · u32 first partition · u32 partitions · u64 the tenant that has made them
 *   GROWTH          may be skipped · 16 topic id · u32 partitions before the last were added; 0: none were · i64 Unix time of that
 * A body may be longer than its version's fields: later fields go at the end.
 *
 * Crash rule: a command is one entry, so it is there whole or not at all. Applying is a pure function of image and
 * command (R10); the resolved settings, the holds that follow from them, and the leaders are not part of the state. */
#include <stdio.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/deleted.h"
#include "replication/meta/features.h"
#include "replication/meta/internal.h"
#include "replication/meta/keeps.h"
#include "replication/meta/producer_floor.h"
#include "replication/meta/logouts.h"
#include "replication/meta/subscriptions.h"
#include "replication/meta/tokens.h"
#include "replication/meta/tiering.h"

#define FRAME_VERSION 1
#define RECORD_VERSION 1
#define MAY_SKIP 0x8000u
#define TOPIC_INTERNAL 1u
#define TOPIC_ONLINE 2u
#define TOPIC_GROWS 4u
#define TOPIC_EXPIRES 8u
#define TOPIC_REFOUNDED 16u
#define FEATURE_LEVEL 1u
#define PARTITION_BYTES_MIN 9u
#define CONFIG_BYTES_MIN 6u
#define RAISE_BYTES (256u << 10) /* a command takes the pins of no further topic */

static int newer(char *ret_newer, const char *what, unsigned number);
static int apply_record(cnk_meta_image *image, const cnk_meta_options *options, uint16_t kind, cnk_reader *body,
                        char *ret_newer);
static int apply_counters(cnk_meta_image *image, cnk_reader *body, char *ret_newer);
static int apply_topic(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body);
static int apply_online(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body);
static int apply_delete(cnk_meta_image *image, cnk_reader *body);
static int apply_restore(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body);
static int apply_partitions(cnk_meta_image *image, cnk_reader *body);
static int apply_configs(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body);
static int apply_target(cnk_meta_image *image, cnk_reader *body);
static int apply_maker(cnk_meta_image *image, cnk_reader *body);
static int apply_growth(cnk_meta_image *image, cnk_reader *body);
static int read_partitions(cnk_reader *body, cnk_meta_topic *topic, int32_t from, uint64_t *next_stream);
static void write_partitions(cnk_writer *w, const cnk_meta_partition *partitions, int32_t count);
static void write_configs(cnk_writer *w, const cnk_meta_config *configs, size_t count);
static int apply_broker_configs(cnk_meta_image *image, const cnk_meta_options *options, uint16_t kind,
                                cnk_reader *body);
static int apply_group_configs(cnk_meta_image *image, cnk_reader *body);
static int apply_subscription(cnk_meta_image *image, cnk_reader *body);
static int resolve_topics(cnk_meta_image *image, const cnk_meta_options *options, const cnk_meta_image *before);
static int read_configs(cnk_reader *body, cnk_meta_config *configs, size_t count);
static bool next_record(cnk_reader *r, uint16_t *ret_kind, uint16_t *ret_version, cnk_reader *ret_body);
static size_t record_open(cnk_writer *w, uint16_t kind);
static void record_close(cnk_writer *w, size_t at);
static void write_topic(cnk_writer *w, const cnk_meta_topic_spec *spec, unsigned flags, uint32_t epoch_floor,
                        const cnk_meta_partition *partitions, uint64_t first_stream, const cnk_voter *founders,
                        uint8_t founder_count);

void cnk_meta_command_init(cnk_meta_command *command) {
    cnk_writer_growing(&command->bytes, CNK_META_COMMAND_BYTES_MAX);
    cnk_write_u8(&command->bytes, FRAME_VERSION);
}

void cnk_meta_command_free(cnk_meta_command *command) { cnk_writer_free(&command->bytes); }

static void write_cluster(cnk_writer *w, const cnk_uuid *cluster_id, const cnk_uuid *salt) {
    size_t at = record_open(w, RECORD_CLUSTER);
    cnk_write_uuid(w, cluster_id);
    if (!cnk_uuid_is_zero(salt)) cnk_write_uuid(w, salt);
    record_close(w, at);
}

void cnk_meta_command_cluster(cnk_meta_command *command, const cnk_uuid *cluster_id) {
    write_cluster(&command->bytes, cluster_id, &(cnk_uuid){{0}});
}

void cnk_meta_command_salt(cnk_meta_command *command, const cnk_uuid *cluster_id, const cnk_uuid *salt) {
    write_cluster(&command->bytes, cluster_id, salt);
}

static void write_store(cnk_writer *w, const cnk_uuid *store_id, bool tiers) {
    size_t at = record_open(w, RECORD_STORE);
    cnk_write_uuid(w, store_id);
    if (!tiers) cnk_write_u8(w, 1);
    record_close(w, at);
}

void cnk_meta_command_store(cnk_meta_command *command, const cnk_uuid *store_id, bool tiers) {
    write_store(&command->bytes, store_id, tiers);
}

static void write_backup_keep(cnk_writer *w, int64_t keep_ms) {
    size_t at = record_open(w, RECORD_BACKUP_KEEP);
    cnk_write_le64(w, (uint64_t)keep_ms);
    record_close(w, at);
}

void cnk_meta_command_backup_keep(cnk_meta_command *command, int64_t keep_ms) {
    write_backup_keep(&command->bytes, keep_ms);
}

static void write_rules(cnk_writer *w, const cnk_rules *rules, int64_t now_ms, bool holds_all) {
    size_t at = record_open(w, RECORD_RULES);
    cnk_meta_rules_write(rules, now_ms, holds_all, w);
    record_close(w, at);
}

static void write_holds(cnk_writer *w, const cnk_uuid *topic_id, const cnk_holds *holds) {
    size_t at = record_open(w, RECORD_HOLDS);
    cnk_meta_holds_write(topic_id, holds, w);
    record_close(w, at);
}

void cnk_meta_command_rules(cnk_meta_command *command, const cnk_rules *rules, int64_t now_ms, bool holds_all) {
    write_rules(&command->bytes, rules, now_ms > 0 ? now_ms : 1, holds_all);
}

void cnk_meta_command_change(cnk_meta_command *command, int64_t now_ms, unsigned confirmed) {
    size_t at = record_open(&command->bytes, RECORD_CHANGE);
    cnk_write_le64(&command->bytes, (uint64_t)(now_ms > 0 ? now_ms : 1));
    cnk_write_le16(&command->bytes, (uint16_t)confirmed);
    record_close(&command->bytes, at);
}

/* Of these nodes, each once. None where there is no cluster, or one that still grows: such partitions get more replicas later. */
static cnk_node_set founders_of(const cnk_meta_image *head, const int32_t *replicas, const uint8_t *counts,
                                int32_t partitions) {
    cnk_node_set founders = {0};
    bool single = head->nodes && head->nodes->count < 3;
    for (int32_t i = 0; i < partitions; i++) single = single && counts[i] == 1;
    if (single) return founders;
    for (int32_t i = 0; i < partitions && head->nodes; i++)
        for (unsigned n = 0; n < counts[i]; n++, replicas++) {
            unsigned at = 0;
            while (at < founders.count && founders.voter[at].node != *replicas) at++;
            const cnk_meta_node *node = at == founders.count ? cnk_meta_node_find(head, *replicas) : NULL;
            if (node) founders.voter[founders.count++] = node->who;
        }
    return founders;
}

/* A dismissed directory would never vote. Its node joins the new partitions once it is replaced. */
static void leave_out_dismissed(cnk_writer *w, const cnk_meta_image *head, const cnk_node_set *founders,
                                const cnk_meta_topic_spec *spec, int32_t first) {
    bool any = false;
    for (size_t i = 0; i < founders->count; i++) any |= cnk_meta_is_dismissed(head, &founders->voter[i]);
    if (!any) return;
    size_t at = record_open(w, RECORD_TARGET);
    cnk_meta_founding_write(w, head, spec, first, false);
    record_close(w, at);
}

void cnk_meta_command_pin(cnk_meta_command *command, const cnk_meta_image *head, const cnk_meta_topic_spec *spec,
                          int32_t first) {
    size_t at = record_open(&command->bytes, RECORD_TARGET);
    cnk_meta_founding_write(&command->bytes, head, spec, first, true);
    record_close(&command->bytes, at);
}

void cnk_meta_command_raise(cnk_meta_command *command, const cnk_meta_image *head) {
    CNK_ASSERT(cnk_meta_level_is_below(head, CNK_META_BASE_LEVEL));
    const bool lacks_pins = cnk_meta_level_is_below(head, CNK_META_PINS_LEVEL);
    if (lacks_pins) cnk_meta_command_feature(command, CNK_FEATURE_MEMBERS, 1);

    for (size_t t = 0; lacks_pins && t < head->held_count; t++) {
        if (cnk_meta_topic_is_pinned(head->by_id[t])) continue;
        if (command->bytes.len > RAISE_BYTES) return;

        const size_t at = record_open(&command->bytes, RECORD_TARGET);
        cnk_meta_pins_write(head->by_id[t], &command->bytes);
        record_close(&command->bytes, at);
    }
    cnk_meta_command_feature(command, CNK_FEATURE_CLUSTER, CNK_META_BASE_LEVEL);
}

void cnk_meta_command_topic(cnk_meta_command *command, const cnk_meta_image *head, uint64_t *next_stream,
                            const cnk_meta_topic_spec *spec) {
    const cnk_node_set founders = founders_of(head, spec->replicas, spec->replica_counts, spec->partition_count);
    if (*next_stream == 0) *next_stream = head->next_stream;
    write_topic(&command->bytes, spec, TOPIC_EXPIRES | (spec->internal ? TOPIC_INTERNAL : 0), head->epoch_floor, NULL,
                *next_stream, founders.count > 0 ? founders.voter : NULL, founders.count);
    leave_out_dismissed(&command->bytes, head, &founders, spec, 0);
    *next_stream += (uint64_t)spec->partition_count;
}

void cnk_meta_command_partitions(cnk_meta_command *command, const cnk_meta_image *head, uint64_t *next_stream,
                                 const cnk_uuid *topic_id, int32_t count, const int32_t *replicas,
                                 const uint8_t *replica_counts) {
    const cnk_node_set founders = founders_of(head, replicas, replica_counts, count);
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(head, topic_id);
    const cnk_meta_topic_spec added = {
        .id = *topic_id, .partition_count = count, .replicas = replicas, .replica_counts = replica_counts};
    if (*next_stream == 0) *next_stream = head->next_stream;
    size_t at = record_open(&command->bytes, RECORD_PARTITIONS);
    cnk_write_uuid(&command->bytes, topic_id);
    cnk_write_le32(&command->bytes, (uint32_t)count);
    for (int32_t i = 0; i < count; i++) {
        cnk_meta_partition p = {.stream = (*next_stream)++, .replica_count = replica_counts[i]};
        memcpy(p.replicas, replicas, p.replica_count * sizeof *replicas);
        write_partitions(&command->bytes, &p, 1);
        replicas += p.replica_count;
    }
    if (founders.count > 0) cnk_meta_founders_write(founders.voter, founders.count, &command->bytes);
    record_close(&command->bytes, at);
    if (topic) leave_out_dismissed(&command->bytes, head, &founders, &added, topic->partition_total);
}

bool cnk_meta_command_is_node(const cnk_meta_command *command, int32_t node, cnk_meta_node *ret) {
    cnk_reader r = cnk_reader_of(command->bytes.data, command->bytes.len), body;
    uint16_t kind, version;
    if (cnk_read_u8(&r) != FRAME_VERSION || !next_record(&r, &kind, &version, &body) || kind != RECORD_NODE)
        return false;
    bool gone;
    return version == RECORD_VERSION && cnk_meta_node_read(&body, ret, &gone) == 0 && !gone && ret->who.node == node &&
           cnk_reader_left(&r) == 0;
}

void cnk_meta_command_node_gone(cnk_meta_command *command, int32_t node) {
    const cnk_meta_node none = {.who.node = node, .flags = 128};
    cnk_meta_command_node(command, &none);
}

void cnk_meta_command_target(cnk_meta_command *command, const cnk_uuid *topic_id, const cnk_meta_list *replicas,
                             const cnk_meta_move *move) {
    size_t at = record_open(&command->bytes, RECORD_TARGET);
    cnk_meta_move_write(&command->bytes, topic_id, replicas, move);
    record_close(&command->bytes, at);
}

void cnk_meta_command_node(cnk_meta_command *command, const cnk_meta_node *node) {
    size_t at = record_open(&command->bytes, RECORD_NODE);
    cnk_meta_node_write(node, &command->bytes);
    record_close(&command->bytes, at);
}

void cnk_meta_command_configs(cnk_meta_command *command, const cnk_uuid *topic_id, const cnk_meta_config *configs,
                              size_t config_count, bool retention_set) {
    size_t at = record_open(&command->bytes, RECORD_CONFIGS);
    cnk_write_uuid(&command->bytes, topic_id);
    write_configs(&command->bytes, configs, config_count);
    cnk_write_u8(&command->bytes, retention_set ? TOPIC_EXPIRES : 0);
    record_close(&command->bytes, at);
}

void cnk_meta_command_feature(cnk_meta_command *command, cnk_feature feature, uint16_t level) {
    uint16_t levels[CNK_FEATURE_COUNT] = {0};
    CNK_ASSERT(level > 0);
    levels[feature] = level;
    size_t at = record_open(&command->bytes, RECORD_FEATURES);
    cnk_meta_features_write(levels, &command->bytes);
    record_close(&command->bytes, at);
}

static void write_broker_configs(cnk_writer *w, int32_t node, const cnk_meta_config *configs, size_t count) {
    size_t at = record_open(w, node == CNK_META_FOUNDED ? RECORD_DEFAULTS : RECORD_BROKER_CONFIGS);
    cnk_write_le32(w, (uint32_t)node);
    write_configs(w, configs, count);
    record_close(w, at);
}

void cnk_meta_command_broker_configs(cnk_meta_command *command, int32_t node, const cnk_meta_config *configs,
                                     size_t config_count) {
    write_broker_configs(&command->bytes, node, configs, config_count);
}

void cnk_meta_command_undo_default(cnk_meta_command *command, int64_t undo_ms) {
    char name[] = "undo.ms", value[24];
    snprintf(value, sizeof value, "%lld", (long long)undo_ms);
    write_broker_configs(&command->bytes, CNK_META_FOUNDED, &(cnk_meta_config){name, value}, 1);
}

static void write_named_configs(cnk_writer *w, uint16_t kind, cnk_text id, const cnk_meta_config *configs,
                                size_t count) {
    size_t at = record_open(w, kind);
    cnk_write_le32(w, (uint32_t)id.len);
    cnk_write_bytes(w, id.p, id.len);
    write_configs(w, configs, count);
    record_close(w, at);
}

void cnk_meta_command_group_configs(cnk_meta_command *command, cnk_text id, const cnk_meta_config *configs,
                                    size_t count) {
    write_named_configs(&command->bytes, RECORD_GROUP_CONFIGS, id, configs, count);
}

void cnk_meta_command_subscription(cnk_meta_command *command, cnk_text name, const cnk_meta_config *configs,
                                   size_t count) {
    write_named_configs(&command->bytes, RECORD_SUBSCRIPTION, name, configs, count);
}

static void write_token(cnk_writer *w, const cnk_meta_token *token) {
    size_t at = record_open(w, RECORD_TOKEN);
    cnk_meta_token_write(token, w);
    record_close(w, at);
}

void cnk_meta_command_token(cnk_meta_command *command, const cnk_meta_token *token) {
    write_token(&command->bytes, token);
}

static void write_logouts(cnk_writer *w, const cnk_meta_logout *logouts, size_t count, int64_t forget_ms) {
    size_t at = record_open(w, RECORD_LOGOUTS);
    cnk_meta_logouts_write(logouts, count, forget_ms, w);
    record_close(w, at);
}

void cnk_meta_command_logouts(cnk_meta_command *command, const cnk_meta_logout *logouts, size_t count,
                              int64_t forget_ms) {
    write_logouts(&command->bytes, logouts, count, forget_ms);
}

void cnk_meta_command_logout_gone(cnk_meta_command *command, const cnk_uuid *id) {
    size_t at = record_open(&command->bytes, RECORD_LOGOUT_GONE);
    cnk_write_uuid(&command->bytes, id);
    record_close(&command->bytes, at);
}

void cnk_meta_command_user(cnk_meta_command *command, cnk_text body) {
    size_t at = record_open(&command->bytes, RECORD_SCRAM);
    cnk_write_bytes(&command->bytes, body.p, body.len);
    record_close(&command->bytes, at);
}

void cnk_meta_command_remains_gone(cnk_meta_command *command, const cnk_meta_remain *remain) {
    size_t at = record_open(&command->bytes, RECORD_REMAINS);
    cnk_meta_remain_write(remain, true, &command->bytes);
    record_close(&command->bytes, at);
}

void cnk_meta_command_acl(cnk_meta_command *command, cnk_text body) {
    size_t at = record_open(&command->bytes, RECORD_ACL);
    cnk_write_bytes(&command->bytes, body.p, body.len);
    record_close(&command->bytes, at);
}

/* A record for the kinds that all releases know, and one for the others. `changes` NULL: all values. */
static void write_quota(cnk_writer *w, const cnk_meta_quota *q, const bool *changes) {
    for (int later = 0; later < 2; later++) {
        bool these[CNK_QUOTA_KINDS], any = false;
        for (int k = 0; k < CNK_QUOTA_KINDS; k++) {
            these[k] = (k >= CNK_QUOTA_MUTATIONS) == later && (changes ? changes[k] : q->value[k] > 0);
            any |= these[k];
        }
        if (!any) continue;
        size_t at = record_open(w, later ? RECORD_RATE : RECORD_QUOTA);
        cnk_meta_quota_write(q, these, w);
        record_close(w, at);
    }
}

void cnk_meta_command_quota(cnk_meta_command *command, cnk_text body) {
    cnk_meta_quota q;
    bool changes[CNK_QUOTA_KINDS];
    cnk_reader r = cnk_reader_of(body.p, body.len);
    const int rc = cnk_meta_quota_read(&r, &q, changes);
    if (rc == 0) write_quota(&command->bytes, &q, changes);
    if (rc != 0 && command->bytes.error == 0) command->bytes.error = rc;
}

static void write_maker(cnk_writer *w, const cnk_uuid *topic_id, int32_t first, int32_t count, uint64_t maker) {
    if (maker == 0) return;
    size_t at = record_open(w, RECORD_MAKER);
    cnk_write_uuid(w, topic_id);
    cnk_write_le32(w, (uint32_t)first);
    cnk_write_le32(w, (uint32_t)count);
    cnk_write_le64(w, maker);
    record_close(w, at);
}

void cnk_meta_command_maker(cnk_meta_command *command, const cnk_uuid *topic_id, int32_t first, int32_t count,
                            uint64_t maker) {
    write_maker(&command->bytes, topic_id, first, count, maker);
}

static void write_makers(cnk_writer *w, const cnk_meta_topic *t) {
    for (int32_t first = 0, end = 0; first < t->partition_total; first = end) {
        while (end < t->partition_total && t->partitions[end].maker == t->partitions[first].maker) end++;
        write_maker(w, &t->id, first, end - first, t->partitions[first].maker);
    }
}

void cnk_meta_command_online(cnk_meta_command *command, const cnk_uuid *topic_id) {
    size_t at = record_open(&command->bytes, RECORD_ONLINE);
    cnk_write_uuid(&command->bytes, topic_id);
    record_close(&command->bytes, at);
}

static void write_growth(cnk_writer *w, const cnk_uuid *topic_id, const cnk_meta_growth *growth) {
    size_t at = record_open(w, RECORD_GROWTH);
    cnk_write_uuid(w, topic_id);
    cnk_write_le32(w, (uint32_t)growth->from);
    cnk_write_le64(w, (uint64_t)growth->at_ms);
    if (growth->earlier_ms > 0) cnk_write_le64(w, (uint64_t)growth->earlier_ms);
    record_close(w, at);
}

void cnk_meta_command_growth(cnk_meta_command *command, const cnk_meta_topic *topic, int64_t now_ms) {
    const cnk_meta_growth growth = {.from = topic->partition_count,
                                    .at_ms = now_ms,
                                    .earlier_ms = topic->growth.from > 0 ? topic->growth.at_ms : 0};
    write_growth(&command->bytes, &topic->id, &growth);
}

void cnk_meta_command_delete(cnk_meta_command *command, const cnk_uuid *topic_id, uint32_t epoch_floor,
                             int64_t now_ms) {
    size_t at = record_open(&command->bytes, RECORD_DELETE);
    cnk_write_uuid(&command->bytes, topic_id);
    cnk_write_le32(&command->bytes, epoch_floor);
    cnk_write_le64(&command->bytes, (uint64_t)now_ms);
    record_close(&command->bytes, at);
}

void cnk_meta_command_hide(cnk_meta_command *command, const cnk_uuid *topic_id, uint32_t epoch_floor, int64_t now_ms,
                           int64_t until_ms, cnk_text user) {
    size_t at = record_open(&command->bytes, RECORD_HIDE);
    cnk_meta_hide_write(topic_id, epoch_floor, now_ms, until_ms, user, &command->bytes);
    record_close(&command->bytes, at);
}

void cnk_meta_command_restore(cnk_meta_command *command, const cnk_uuid *topic_id, uint32_t epoch_floor,
                              int64_t now_ms) {
    size_t at = record_open(&command->bytes, RECORD_RESTORE);
    cnk_meta_restore_write(topic_id, epoch_floor, now_ms, &command->bytes);
    record_close(&command->bytes, at);
}

void cnk_meta_command_producer_block(cnk_meta_command *command, int64_t next_producer_id) {
    size_t at = record_open(&command->bytes, RECORD_PRODUCER_BLOCK);
    cnk_write_le64(&command->bytes, (uint64_t)next_producer_id);
    record_close(&command->bytes, at);
}

static void write_counters(cnk_writer *out, const cnk_meta_image *image, bool leap, uint32_t epoch_floor) {
    size_t at = record_open(out, RECORD_COUNTERS);
    cnk_write_le64(out, image->next_stream + (leap ? CNK_META_STREAM_LEAP : 0));
    cnk_write_le64(out, (uint64_t)(leap ? cnk_meta_producer_leap(image->next_producer_id) : image->next_producer_id));
    cnk_write_le32(out, epoch_floor);
    cnk_write_le32(out, image->feature_level);
    record_close(out, at);
}

void cnk_meta_command_epoch_floor(cnk_meta_command *command, const cnk_meta_image *head, uint32_t epoch_floor) {
    CNK_ASSERT(epoch_floor >= head->epoch_floor && epoch_floor <= INT32_MAX);
    write_counters(&command->bytes, head, false, epoch_floor);
}

static void write_dismissed(cnk_writer *out, const cnk_meta_dismissed *dismissed) {
    size_t at = record_open(out, RECORD_DISMISSED);
    cnk_meta_dismissed_write(dismissed, out);
    record_close(out, at);
}

void cnk_meta_command_dismiss(cnk_meta_command *command, const cnk_meta_image *head, uint64_t id,
                              const cnk_node_set *lost, uint32_t epoch_floor) {
    const cnk_meta_dismissed dismissed = cnk_meta_dismissed_with(head, id, lost);
    cnk_meta_command_feature(command, CNK_FEATURE_MEMBERS, 1);
    write_counters(&command->bytes, head, true, epoch_floor);
    write_dismissed(&command->bytes, &dismissed);
}

static void write_whole_topic(cnk_writer *out, const cnk_meta_topic *t) {
    cnk_meta_topic_spec spec = {.name = t->name,
                                .name_len = t->name_len,
                                .id = t->id,
                                .partition_count = t->partition_count,
                                .configs = t->configs,
                                .config_count = t->config_count};
    unsigned flags = (t->internal ? TOPIC_INTERNAL : 0) | (t->online ? TOPIC_ONLINE : 0) |
                     (t->grows && t->founders ? TOPIC_GROWS : 0) | (t->expires ? TOPIC_EXPIRES : 0) |
                     (t->refounded ? TOPIC_REFOUNDED : 0);
    write_topic(out, &spec, flags, t->epoch_floor, t->partitions, 0, t->founders ? t->founders->voter : NULL,
                t->founders ? t->founders->count : 0);
    if (t->partition_total > t->partition_count) {
        size_t at = record_open(out, RECORD_PARTITIONS);
        cnk_write_uuid(out, &t->id);
        cnk_write_le32(out, (uint32_t)(t->partition_total - t->partition_count));
        write_partitions(out, t->partitions + t->partition_count, t->partition_total - t->partition_count);
        record_close(out, at);
    }
    write_makers(out, t);
    if (t->growth.known) write_growth(out, &t->id, &t->growth);
    if (t->holds) write_holds(out, &t->id, t->holds);
    if (t->move_count > 0) {
        size_t at = record_open(out, RECORD_TARGET);
        cnk_meta_moves_write(t, out);
        record_close(out, at);
    }
    if (t->restored_ms != 0 || t->name_floor != 0 || t->restore_floor != 0) {
        size_t at = record_open(out, RECORD_RESTORE);
        cnk_meta_restore_write(&t->id, t->name_floor, t->restored_ms, out);
        cnk_write_le32(out, t->restore_floor);
        record_close(out, at);
    }
    if (t->deleted) {
        size_t at = record_open(out, RECORD_HIDE);
        cnk_meta_hide_write(&t->id, 0, t->deleted->deleted_ms, t->deleted->until_ms, cnk_text_of(t->deleted->user),
                            out);
        record_close(out, at);
    }
}

void cnk_meta_image_write(const cnk_meta_image *image, cnk_writer *out) {
    cnk_write_u8(out, FRAME_VERSION);
    write_cluster(out, &image->cluster_id, &image->salt);
    write_counters(out, image, false, image->epoch_floor);
    size_t at;
    bool featured = false;
    for (int i = 0; i < CNK_FEATURE_COUNT; i++) featured |= image->features[i] > 0;
    if (featured) {
        at = record_open(out, RECORD_FEATURES);
        cnk_meta_features_write(image->features, out);
        record_close(out, at);
    }
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++) {
        at = record_open(out, RECORD_NODE);
        cnk_meta_node_write(&image->nodes->at[i], out);
        record_close(out, at);
    }
    if (cnk_meta_knows_store(image)) write_store(out, &image->store_id, image->store_tiers);
    if (image->backup_keep_ms > 0) write_backup_keep(out, image->backup_keep_ms);
    if (image->rules) write_rules(out, &image->rules->now, 0, false);
    if (image->rules) write_holds(out, &(cnk_uuid){{0}}, &image->rules->holds);
    if (image->dismissed.recoveries > 0) write_dismissed(out, &image->dismissed);
    for (size_t i = 0; image->users && i < image->users->count; i++) {
        at = record_open(out, RECORD_SCRAM);
        cnk_meta_user_write(&image->users->at[i], out);
        record_close(out, at);
    }
    for (size_t i = 0; image->remains && i < image->remains->count; i++) {
        at = record_open(out, RECORD_REMAINS);
        cnk_meta_remain_write(&image->remains->at[i], false, out);
        record_close(out, at);
    }
    for (size_t i = 0; image->acls && i < image->acls->count; i++) {
        at = record_open(out, RECORD_ACL);
        cnk_meta_acl_write(&image->acls->at[i]->acl, false, out);
        record_close(out, at);
    }
    for (size_t i = 0; i < cnk_meta_subscription_count(image); i++) {
        const cnk_meta_subscription *s = image->subscriptions->at[i];
        write_named_configs(out, RECORD_SUBSCRIPTION, s->name, s->configs, s->config_count);
    }
    for (size_t i = 0; image->tokens && i < image->tokens->count; i++) write_token(out, image->tokens->at[i]);
    if (image->logouts) write_logouts(out, image->logouts->at, image->logouts->count, 0);
    for (size_t i = 0; image->quotas && i < image->quotas->count; i++) write_quota(out, &image->quotas->at[i], NULL);
    for (size_t i = 0; image->groups && i < image->groups->count; i++) {
        const cnk_meta_group *group = image->groups->at[i];
        write_named_configs(out, RECORD_GROUP_CONFIGS, group->id, group->configs, group->config_count);
    }
    for (size_t i = 0; i < image->broker_count; i++) /* before the topics, which go by them */
        write_broker_configs(out, image->brokers[i]->node, image->brokers[i]->configs, image->brokers[i]->config_count);
    /* Each deleted topic frees its name before the next topic takes it. */
    for (size_t i = 0; i < image->deleted_count; i++) write_whole_topic(out, image->by_deletion[i]);
    for (size_t i = 0; i < image->topic_count; i++) write_whole_topic(out, image->by_name[i]);
}

int cnk_meta_image_apply(cnk_meta_image *image, const cnk_meta_options *options, const uint8_t *command, size_t len,
                         char *ret_newer) {
    cnk_reader r = cnk_reader_of(command, len), body;
    uint16_t kind, version;
    if (cnk_read_u8(&r) != FRAME_VERSION) return CHRONIK_ECORRUPT;
    while (next_record(&r, &kind, &version, &body)) {
        if (version == 0 || version > RECORD_VERSION) return newer(ret_newer, "records in version", version);
        int rc = apply_record(image, options, kind, &body, ret_newer);
        if (rc != 0) return rc;
        if (kind != RECORD_CHANGE) memset(&image->change, 0, sizeof image->change);
    }
    return r.error != 0 ? CHRONIK_ECORRUPT : 0;
}

size_t cnk_meta_count_topics(const uint8_t *command, size_t len) {
    cnk_reader r = cnk_reader_of(command, len), body;
    uint16_t kind, version;
    size_t count = 0;
    cnk_read_u8(&r);
    while (next_record(&r, &kind, &version, &body)) count += kind == RECORD_TOPIC;
    return count;
}

static int newer(char *ret_newer, const char *what, unsigned number) {
    snprintf(ret_newer, CNK_META_NEWER_TEXT, "%s %u", what, number);
    return CHRONIK_EUNSUPPORTED;
}

/* Tiering never goes back, since the default retention would then delete records. */
static int apply_store(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body) {
    const cnk_uuid id = cnk_read_uuid(body);
    if (!cnk_uuid_is_zero(&id)) image->store_id = id;
    if (cnk_reader_left(body) == 0 || cnk_read_u8(body) != 1) image->store_tiers = true;

    return !options->stores || options->tiering_unset ? resolve_topics(image, options, NULL) : 0;
}

static int apply_record(cnk_meta_image *image, const cnk_meta_options *options, uint16_t kind, cnk_reader *body,
                        char *ret_newer) {
    int rc = 0;
    switch (kind) {
    case RECORD_CLUSTER:
        image->cluster_id = cnk_read_uuid(body);
        if (cnk_reader_left(body) >= sizeof image->salt) image->salt = cnk_read_uuid(body);
        break;
    case RECORD_STORE: rc = apply_store(image, options, body); break;
    case RECORD_BACKUP_KEEP:
        image->backup_keep_ms = (int64_t)cnk_read_le64(body);
        if (image->backup_keep_ms < 0 || image->backup_keep_ms > CNK_KEEP_BACKUP_MS_MAX) rc = CHRONIK_ECORRUPT;
        break;
    case RECORD_COUNTERS: rc = apply_counters(image, body, ret_newer); break;
    case RECORD_TOPIC: rc = apply_topic(image, options, body); break;
    case RECORD_ONLINE: rc = apply_online(image, options, body); break;
    case RECORD_GROWTH: rc = apply_growth(image, body); break;
    case RECORD_DELETE: rc = apply_delete(image, body); break;
    case RECORD_HIDE: rc = cnk_meta_hide_apply(image, body); break;
    case RECORD_RESTORE: rc = apply_restore(image, options, body); break;
    case RECORD_RULES: rc = cnk_meta_rules_apply(image, options, body); break;
    case RECORD_CHANGE: rc = cnk_meta_change_apply(image, body); break;
    case RECORD_HOLDS: rc = cnk_meta_holds_apply(image, body); break;
    case RECORD_PARTITIONS: rc = apply_partitions(image, body); break;
    case RECORD_CONFIGS: rc = apply_configs(image, options, body); break;
    case RECORD_SUBSCRIPTION: rc = apply_subscription(image, body); break;
    case RECORD_TOKEN: rc = cnk_meta_token_apply(image, body); break;
    case RECORD_LOGOUTS: rc = cnk_meta_logouts_apply(image, body); break;
    case RECORD_LOGOUT_GONE: {
        const cnk_uuid id = cnk_read_uuid(body);
        rc = cnk_meta_logouts_drop(image, &id);
        break;
    }
    case RECORD_SCRAM: rc = cnk_meta_user_apply(image, body); break;
    case RECORD_REMAINS: rc = cnk_meta_remains_apply(image, body); break;
    case RECORD_ACL: rc = cnk_meta_acl_apply(image, body); break;
    case RECORD_MAKER: rc = apply_maker(image, body); break;
    case RECORD_RATE:
    case RECORD_QUOTA: rc = cnk_meta_quota_apply(image, body); break;
    case RECORD_DEFAULTS:
    case RECORD_BROKER_CONFIGS: rc = apply_broker_configs(image, options, kind, body); break;
    case RECORD_GROUP_CONFIGS: rc = apply_group_configs(image, body); break;
    case RECORD_NODE: rc = cnk_meta_node_apply(image, body); break;
    case RECORD_DISMISSED: rc = cnk_meta_dismissed_apply(image, body); break;
    case RECORD_TARGET: rc = apply_target(image, body); break;
    case RECORD_FEATURES: {
        const bool had_segments = image->features[CNK_FEATURE_SEGMENTS] > 0;
        const bool had_undo = image->features[CNK_FEATURE_UNDO] > 0; /* snapshots of restored topics need it too */
        rc = cnk_meta_features_apply(image->features, body, ret_newer);
        if (rc == 0 && had_undo && image->features[CNK_FEATURE_UNDO] == 0) rc = CHRONIK_ECORRUPT;
        if (rc == 0 && (!options->stores || options->tiering_unset) && !had_segments &&
            image->features[CNK_FEATURE_SEGMENTS] > 0)
            rc = resolve_topics(image, options, NULL);
        break;
    }
    case RECORD_PRODUCER_BLOCK: {
        int64_t next = (int64_t)cnk_read_le64(body);
        if (next < image->next_producer_id) return CHRONIK_ECORRUPT;
        image->next_producer_id = next;
        break;
    }
    default: return kind & MAY_SKIP ? 0 : newer(ret_newer, "records of kind", kind);
    }
    return rc != 0 ? rc : body->error != 0 ? CHRONIK_ECORRUPT : 0;
}

/* None of them goes back: what was numbered by them may be there. */
static int apply_counters(cnk_meta_image *image, cnk_reader *body, char *ret_newer) {
    uint64_t next_stream = cnk_read_le64(body);
    int64_t next_producer_id = (int64_t)cnk_read_le64(body);
    uint32_t epoch_floor = cnk_read_le32(body);
    if (next_stream <= CNK_META_STREAM || next_stream < image->next_stream ||
        next_producer_id < image->next_producer_id || epoch_floor < image->epoch_floor || epoch_floor > INT32_MAX)
        return CHRONIK_ECORRUPT;
    image->next_stream = next_stream;
    image->next_producer_id = next_producer_id;
    image->epoch_floor = epoch_floor;
    image->feature_level = cnk_read_le32(body);
    return body->error == 0 && image->feature_level != FEATURE_LEVEL
               ? newer(ret_newer, "feature level", image->feature_level)
               : 0;
}

static int apply_topic(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body) {
    cnk_meta_topic *topic = NULL;
    cnk_uuid id = cnk_read_uuid(body);
    unsigned flags = cnk_read_u8(body);
    uint32_t epoch_floor = cnk_read_le32(body);
    uint16_t name_len = cnk_read_le16(body);
    const char *name = (const char *)cnk_read_bytes(body, name_len);
    uint32_t partitions = cnk_read_le32(body);
    if (body->error != 0 || cnk_topic_name_check(name, name_len, NULL) != 0 || partitions == 0 ||
        partitions > CNK_TOPIC_PARTITIONS_MAX || partitions > cnk_reader_left(body) / PARTITION_BYTES_MIN)
        return CHRONIK_ECORRUPT;
    /* The configurations come after the partitions; their number is known then. */
    cnk_reader ahead = *body;
    for (uint32_t i = 0; i < partitions; i++) {
        cnk_read_le64(&ahead);
        cnk_read_bytes(&ahead, 4u * cnk_read_u8(&ahead));
    }
    uint32_t configs = cnk_read_le32(&ahead);
    if (ahead.error != 0 || configs > cnk_reader_left(&ahead) / CONFIG_BYTES_MIN) return CHRONIK_ECORRUPT;
    int rc = cnk_meta_topic_new(name, name_len, &id, (int32_t)partitions, configs, &topic);
    if (rc != 0) return rc;
    topic->internal = (flags & TOPIC_INTERNAL) != 0;
    topic->online = (flags & TOPIC_ONLINE) != 0;
    topic->expires = (flags & TOPIC_EXPIRES) != 0;
    topic->refounded = (flags & TOPIC_REFOUNDED) != 0;
    topic->epoch_floor = epoch_floor;
    rc = read_partitions(body, topic, 0, &image->next_stream);
    cnk_read_le32(body); /* the count of configurations, which is known */
    if (rc == 0) rc = read_configs(body, topic->configs, topic->config_count);
    if (rc == 0 && cnk_reader_left(body) > 0) rc = cnk_meta_founders_read(topic, body);
    topic->grows = (flags & TOPIC_GROWS) || topic->founders == NULL;
    if (rc == 0) cnk_meta_topic_resolve(topic, image, options);
    if (rc == 0) rc = cnk_meta_image_add(image, topic) == 0 ? 0 : CHRONIK_ECORRUPT;
    if (rc != 0) cnk_meta_topic_unref(topic);
    return rc;
}

static int read_partitions(cnk_reader *body, cnk_meta_topic *topic, int32_t from, uint64_t *next_stream) {
    for (int32_t i = from; i < topic->partition_total; i++) {
        cnk_meta_partition *p = &topic->partitions[i];
        p->stream = cnk_read_le64(body);
        p->state = topic->online && i < topic->partition_count ? CNK_PARTITION_ONLINE : CNK_PARTITION_CREATING;
        p->replica_count = cnk_read_u8(body);
        if (p->replica_count == 0 || p->replica_count > CNK_META_REPLICAS_MAX || p->stream <= CNK_META_STREAM ||
            p->stream == UINT64_MAX)
            return CHRONIK_ECORRUPT;
        for (unsigned n = 0; n < p->replica_count; n++) p->replicas[n] = (int32_t)cnk_read_le32(body);
        if (p->stream >= *next_stream) *next_stream = p->stream + 1;
    }
    return body->error != 0 ? CHRONIK_ECORRUPT : 0;
}

static int read_configs(cnk_reader *body, cnk_meta_config *configs, size_t count) {
    for (size_t i = 0; i < count; i++) {
        uint16_t name_len = cnk_read_le16(body);
        const uint8_t *name = cnk_read_bytes(body, name_len);
        uint32_t value_len = cnk_read_le32(body);
        const uint8_t *value = cnk_read_bytes(body, value_len);
        if (body->error != 0) return CHRONIK_ECORRUPT;
        cnk_meta_config *c = &configs[i];
        c->name = cnk_calloc(1, name_len + 1u);
        c->value = cnk_calloc(1, (size_t)value_len + 1u);
        if (c->name == NULL || c->value == NULL) return CHRONIK_ENOMEM;
        memcpy(c->name, name, name_len);
        memcpy(c->value, value, value_len);
    }
    return 0;
}

/* A stored ONLINE may lack its GROWTH. Then this node's clock dates the change. */
static int apply_online(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body) {
    cnk_meta_topic *topic = NULL;
    cnk_uuid id = cnk_read_uuid(body);
    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    if (body->error != 0 || old == NULL) return CHRONIK_ECORRUPT;
    if (cnk_meta_topic_whole(old)) return 0; /* stored logs may have one for each partition */
    int rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic);
    if (rc != 0) return rc;

    topic->growth = (cnk_meta_growth){.known = true, .from = old->online ? old->partition_count : 0};
    if (old->online && options->wall_ms) topic->growth.at_ms = options->wall_ms(options->arg);

    topic->online = true;
    topic->partition_count = topic->partition_total;
    for (int32_t i = 0; i < topic->partition_count; i++) topic->partitions[i].state = CNK_PARTITION_ONLINE;
    rc = cnk_meta_image_replace(image, topic);
    CNK_ASSERT(rc == 0);
    return 0;
}

static int apply_growth(cnk_meta_image *image, cnk_reader *body) {
    const cnk_uuid id = cnk_read_uuid(body);
    const uint32_t from = cnk_read_le32(body);
    const int64_t at_ms = (int64_t)cnk_read_le64(body);
    const int64_t earlier_ms = cnk_reader_left(body) > 0 ? (int64_t)cnk_read_le64(body) : 0;
    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    if (body->error != 0 || old == NULL || from >= (uint32_t)old->partition_count) return CHRONIK_ECORRUPT;

    cnk_meta_topic *topic = NULL;
    int rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic);
    if (rc != 0) return rc;

    topic->growth = (cnk_meta_growth){.known = true, .from = (int32_t)from, .at_ms = at_ms, .earlier_ms = earlier_ms};
    rc = cnk_meta_image_replace(image, topic);
    CNK_ASSERT(rc == 0);
    return 0;
}

/* In a snapshot the record follows a topic that is not deleted. */
static int apply_restore(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body) {
    cnk_reader ahead = *body;
    const cnk_uuid id = cnk_read_uuid(&ahead);
    const size_t deleted_count = image->deleted_count;

    const int rc = cnk_meta_restore_apply(image, body);
    if (rc != 0 || image->deleted_count == deleted_count) return rc;
    return cnk_meta_holds_restored(image, cnk_meta_topic_any_by_id(image, &id), options);
}

static int apply_partitions(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_topic *topic = NULL;
    cnk_uuid id = cnk_read_uuid(body);
    uint32_t count = cnk_read_le32(body);
    const cnk_meta_topic *old = cnk_meta_topic_by_id(image, &id);
    if (body->error != 0 || old == NULL || count == 0 || count > cnk_reader_left(body) / PARTITION_BYTES_MIN ||
        count > (uint32_t)(CNK_TOPIC_PARTITIONS_MAX - old->partition_total))
        return CHRONIK_ECORRUPT;
    int rc = cnk_meta_topic_clone(old, (int32_t)count, SIZE_MAX, &topic);
    if (rc == 0) rc = read_partitions(body, topic, old->partition_total, &image->next_stream);
    if (rc == 0 && cnk_reader_left(body) > 0) rc = cnk_meta_founders_read(topic, body);
    if (rc != 0) {
        cnk_meta_topic_unref(topic);
        return rc;
    }
    rc = cnk_meta_image_replace(image, topic);
    CNK_ASSERT(rc == 0);
    return 0;
}

static int apply_target(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_topic *topic = NULL;
    cnk_uuid id = cnk_read_uuid(body);
    uint32_t count = cnk_read_le32(body);
    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    if (body->error != 0 || old == NULL || count > cnk_reader_left(body) / PARTITION_BYTES_MIN) return CHRONIK_ECORRUPT;
    const int rc = cnk_meta_image_edit(image, &id, &topic);
    return rc != 0 ? rc : cnk_meta_target_apply(topic, count, body);
}

static int apply_maker(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_topic *topic = NULL;
    cnk_uuid id = cnk_read_uuid(body);
    const uint64_t first = cnk_read_le32(body), end = first + cnk_read_le32(body);
    const uint64_t maker = cnk_read_le64(body);
    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    if (body->error != 0 || old == NULL || end > (uint64_t)old->partition_total) return CHRONIK_ECORRUPT;
    int rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic);
    if (rc != 0) return rc;
    for (uint64_t i = first; i < end; i++) topic->partitions[i].maker = maker;
    rc = cnk_meta_image_replace(image, topic);
    CNK_ASSERT(rc == 0);
    return 0;
}

/* Takes the reference to the topic. `before` is the image before a change of options, or NULL if limits get no holds. */
static int replace_resolved(cnk_meta_image *image, const cnk_meta_options *options, const cnk_meta_image *before,
                            cnk_meta_topic *topic) {
    int rc = 0;
    cnk_meta_topic_resolve(topic, image, options);
    if (before)
        rc = cnk_meta_holds_changed(before, cnk_meta_topic_any_by_id(before, &topic->id), image, topic, options);
    if (rc != 0) {
        cnk_meta_topic_unref(topic);
        return rc;
    }

    rc = cnk_meta_image_replace(image, topic);
    CNK_ASSERT(rc == 0);
    return 0;
}

static int apply_configs(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body) {
    cnk_meta_topic *topic = NULL;
    cnk_uuid id = cnk_read_uuid(body);
    uint32_t count = cnk_read_le32(body);
    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    if (body->error != 0 || old == NULL || count > cnk_reader_left(body) / CONFIG_BYTES_MIN) return CHRONIK_ECORRUPT;
    int rc = cnk_meta_topic_clone(old, 0, count, &topic);
    if (rc == 0) rc = read_configs(body, topic->configs, topic->config_count);
    if (rc != 0) {
        cnk_meta_topic_unref(topic);
        return rc;
    }
    topic->expires |= cnk_reader_left(body) > 0 && (cnk_read_u8(body) & TOPIC_EXPIRES);
    return replace_resolved(image, options, image, topic);
}

static int apply_broker_configs(cnk_meta_image *image, const cnk_meta_options *options, uint16_t kind,
                                cnk_reader *body) {
    cnk_meta_broker *broker = NULL;
    int32_t node = (int32_t)cnk_read_le32(body);
    uint32_t count = cnk_read_le32(body);
    if (body->error != 0 || (kind == RECORD_DEFAULTS ? node != CNK_META_FOUNDED : node < CNK_META_ALL_BROKERS) ||
        count > cnk_reader_left(body) / CONFIG_BYTES_MIN ||
        (image->broker_count >= CNK_META_BROKERS_MAX && cnk_meta_broker_find(image, node) == NULL))
        return CHRONIK_ECORRUPT;

    cnk_meta_image *before = NULL;
    int rc = cnk_meta_broker_new(node, count, &broker);
    if (rc == 0) rc = read_configs(body, broker->configs, count);
    if (rc == 0 && kind != RECORD_DEFAULTS && options->wall_ms) rc = cnk_meta_image_copy(image, &before);
    if (rc == 0) rc = cnk_meta_image_broker_set(image, broker);
    if (rc != 0) cnk_meta_broker_unref(broker);

    if (rc == 0) cnk_meta_group_defaults_resolve(image, options);
    if (rc == 0 && (node < 0 || node == options->node_id)) rc = resolve_topics(image, options, before);
    cnk_meta_image_unref(before);
    return rc;
}

static int apply_group_configs(cnk_meta_image *image, cnk_reader *body) {
    const uint32_t len = cnk_read_le32(body);
    const cnk_text id = {(const char *)cnk_read_bytes(body, len), len};
    const uint32_t count = cnk_read_le32(body);
    if (body->error != 0 || len == 0 || count > cnk_reader_left(body) / CONFIG_BYTES_MIN) return CHRONIK_ECORRUPT;
    cnk_meta_group *group = cnk_meta_group_new(id, count);
    int rc = group ? read_configs(body, group->configs, count) : CHRONIK_ENOMEM;
    if (rc == 0) rc = cnk_meta_image_group_set(image, group);
    cnk_meta_group_unref(group);
    return rc;
}

static int apply_subscription(cnk_meta_image *image, cnk_reader *body) {
    const cnk_text name = cnk_read_text(body);
    const uint32_t count = cnk_read_le32(body);
    if (body->error != 0 || name.len == 0 || count > CNK_SUBSCRIPTION_OPTIONS) return CHRONIK_ECORRUPT;
    cnk_meta_subscription *s = cnk_meta_subscription_new(name, count);
    int rc = s ? read_configs(body, s->configs, count) : CHRONIK_ENOMEM;
    if (rc == 0) rc = cnk_meta_image_subscription_set(image, s);
    cnk_meta_subscription_unref(s);
    return rc;
}

/* Options of this node have changed: what topics take from them follows. */
static int resolve_topics(cnk_meta_image *image, const cnk_meta_options *options, const cnk_meta_image *before) {
    for (size_t i = 0; i < image->held_count; i++) {
        cnk_meta_topic *topic = NULL;
        int rc = cnk_meta_topic_clone(image->by_id[i], 0, SIZE_MAX, &topic);
        if (rc == 0) rc = replace_resolved(image, options, before, topic);
        if (rc != 0) return rc;
    }
    return 0;
}

static int apply_delete(cnk_meta_image *image, cnk_reader *body) {
    cnk_uuid id = cnk_read_uuid(body);
    uint32_t floor = cnk_read_le32(body);
    const int64_t now_ms = cnk_reader_left(body) > 0 ? (int64_t)cnk_read_le64(body) : 0;
    const cnk_meta_topic *topic = body->error ? NULL : cnk_meta_topic_any_by_id(image, &id);
    if (topic == NULL || floor > INT32_MAX) return CHRONIK_ECORRUPT;
    int rc = cnk_meta_floors_raise(image, topic, floor);
    if (rc == 0 && !topic->internal && image->features[CNK_FEATURE_SEGMENTS] > 0)
        rc = cnk_meta_remains_add(image, &id, now_ms, topic->name, topic->name_len);
    return rc != 0 ? rc : cnk_meta_image_remove(image, &id);
}

static bool next_record(cnk_reader *r, uint16_t *ret_kind, uint16_t *ret_version, cnk_reader *ret_body) {
    if (r->error != 0 || cnk_reader_left(r) == 0) return false;
    *ret_kind = cnk_read_le16(r);
    *ret_version = cnk_read_le16(r);
    uint32_t len = cnk_read_le32(r);
    const uint8_t *p = cnk_read_bytes(r, len);
    if (r->error != 0) return false;
    *ret_body = cnk_reader_of(p, len);
    return true;
}

static size_t record_open(cnk_writer *w, uint16_t kind) {
    cnk_write_le16(w, kind);
    cnk_write_le16(w, RECORD_VERSION);
    size_t at = w->len;
    cnk_write_le32(w, 0);
    return at;
}

static void record_close(cnk_writer *w, size_t at) {
    if (w->error == 0) cnk_store_le32(w->data + at, (uint32_t)(w->len - at - 4));
}

/* partitions NULL: those of the spec, with streams from first_stream on. */
static void write_topic(cnk_writer *w, const cnk_meta_topic_spec *spec, unsigned flags, uint32_t epoch_floor,
                        const cnk_meta_partition *partitions, uint64_t first_stream, const cnk_voter *founders,
                        uint8_t founder_count) {
    size_t at = record_open(w, RECORD_TOPIC);
    const int32_t *nodes = spec->replicas;
    cnk_write_uuid(w, &spec->id);
    cnk_write_u8(w, (uint8_t)flags);
    cnk_write_le32(w, epoch_floor);
    cnk_write_le16(w, (uint16_t)spec->name_len);
    cnk_write_bytes(w, spec->name, spec->name_len);
    cnk_write_le32(w, (uint32_t)spec->partition_count);
    if (partitions) write_partitions(w, partitions, spec->partition_count);
    for (int32_t i = 0; !partitions && i < spec->partition_count; i++) {
        cnk_meta_partition p = {.stream = first_stream + (uint64_t)i, .replica_count = spec->replica_counts[i]};
        memcpy(p.replicas, nodes, p.replica_count * sizeof *nodes);
        write_partitions(w, &p, 1);
        nodes += p.replica_count;
    }
    write_configs(w, spec->configs, spec->config_count);
    if (founders) cnk_meta_founders_write(founders, founder_count, w);
    record_close(w, at);
}

static void write_partitions(cnk_writer *w, const cnk_meta_partition *partitions, int32_t count) {
    for (int32_t i = 0; i < count; i++) {
        cnk_write_le64(w, partitions[i].stream);
        cnk_write_u8(w, partitions[i].replica_count);
        for (unsigned n = 0; n < partitions[i].replica_count; n++)
            cnk_write_le32(w, (uint32_t)partitions[i].replicas[n]);
    }
}

static void write_configs(cnk_writer *w, const cnk_meta_config *configs, size_t count) {
    cnk_write_le32(w, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        size_t name_len = strlen(configs[i].name), value_len = strlen(configs[i].value);
        cnk_write_le16(w, (uint16_t)name_len);
        cnk_write_bytes(w, configs[i].name, name_len);
        cnk_write_le32(w, (uint32_t)value_len);
        cnk_write_bytes(w, configs[i].value, value_len);
    }
}
