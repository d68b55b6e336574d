/* What a single node's repair does beyond the log's own. In a cluster none of it is done, since the replicas would differ.
 * There, marks make the next start act as after any loss of synced data (controller/halt.c).
 *
 *     what is lost                          what is done
 *     a command of the metadata             later commands that need it are given up, and all expiry gets a grace period
 *     the command that made a partition     its records become the topic `recovered-N`; a start would drop them
 *     a partition's first entries, or all   it gets this node as its only member again
 *     perhaps a partition's last entries    offsets are left out, as after a restore (review_gaps.c)
 *     that, or any command of the metadata  producer ids are left out, too, which fences the open transactions */
#include "node/datadir/review.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "platform/base/error.h"
#include "platform/base/offset_gap.h"
#include "replication/meta/producer_floor.h"
#include "replication/meta/rules.h"
#include "replication/replica/fsck.h"
#include "storage/backup/backup.h"
#include "storage/log/link.h"

static bool is_alone(const cnk_review *r) { return r->identity->founding.stage != CNK_FOUND_BEGUN; }

/* ---- the metadata ---- */

/* Of several copies, the longest. */
static bool find_metadata(const cnk_fsck *k, cnk_fsck_view *ret_view) {
    cnk_fsck_view v;
    bool is_found = false;
    for (size_t it = 0; cnk_fsck_view_next(k, &it, &v);) {
        if (CNK_STREAM_GROUP(v.state.id) != CNK_META_STREAM) continue;
        if (!is_found || v.state.last_index > ret_view->state.last_index) *ret_view = v;
        is_found = true;
    }
    return is_found;
}

static int refuse(const cnk_review *r, chronik_error *err) {
    r->say(r->arg, "remedy: restore the missing files and checkpoints from a copy, or recover the node from its backup "
                   "(chronik-recovery(7)). `chronikd fsck cut` cannot help, and changes nothing");
    return cnk_error(err, CHRONIK_ECORRUPT, 0, "the metadata is missing, with the names of all topics");
}

/* ECORRUPT: the entry is lost. */
static int apply_entry(const cnk_review *r, cnk_fsck *k, uint64_t stream, uint64_t index) {
    cnk_wal_entry entry;
    const uint8_t *command;
    int rc = cnk_fsck_entry_read(k, stream, index, &entry, &command);
    if (rc || entry.kind != CNK_ENTRY_COMMAND || cnk_log_own_command(&entry)) return rc;

    rc = cnk_meta_apply(r->meta, NULL, index, command, entry.len);
    if (rc != CHRONIK_ECORRUPT || !is_alone(r)) return rc;

    rc = cnk_fsck_entry_give_up(k, stream, index);
    return rc ? rc : CHRONIK_ECORRUPT;
}

static int read_metadata(cnk_review *r, cnk_fsck *k, const cnk_fsck_view *v, bool *ret_has_losses) {
    const uint8_t *state = NULL;
    size_t len = 0;
    int rc = cnk_meta_new(&(cnk_meta_options){.node_id = r->identity->node_id}, &r->meta);
    if (rc == 0 && v->blob_len > 0) rc = cnk_replica_state_machine(v->blob, v->blob_len, &state, &len);
    if (rc == 0 && len > 0) rc = cnk_meta_restore(r->meta, state, len, v->applied_index);

    *ret_has_losses = v->has_unknown_end && is_alone(r); /* in a cluster, the leader sends the end again */
    for (uint64_t index = v->applied_index + 1; rc == 0 && index <= v->state.last_index; index++) {
        rc = apply_entry(r, k, v->state.id, index);
        *ret_has_losses |= rc == CHRONIK_ECORRUPT;
        if (rc == CHRONIK_ECORRUPT) rc = 0;
    }
    return rc;
}

/* Appends the command to the metadata's stream, and frees it. */
static int put_command(const cnk_review *r, cnk_fsck *k, uint64_t metadata, cnk_meta_command *command) {
    cnk_fsck_view v;
    (void)cnk_fsck_view_get(k, metadata, &v);
    const cnk_wal_entry entry = {.index = v.state.last_index + 1,
                                 .kind = CNK_ENTRY_COMMAND,
                                 .max_timestamp = -1,
                                 .len = (uint32_t)command->bytes.len};

    int rc = command->bytes.error;
    if (rc == 0) rc = cnk_meta_apply(r->meta, NULL, entry.index, command->bytes.data, entry.len);
    if (rc == 0) rc = cnk_fsck_entry_put(k, metadata, &entry, command->bytes.data);
    cnk_meta_command_free(command);
    return rc;
}

static int void_rules(const cnk_review *r, cnk_fsck *k, uint64_t metadata) {
    cnk_meta_command command;
    r->say(r->arg, "changes of options, users or ACLs may be undone, so check them after a repair. Nothing expires "
                   "during the grace period of the next start");

    cnk_meta_command_init(&command);
    cnk_meta_command_void_rules(&command, cnk_meta_image_now(r->meta));
    return put_command(r, k, metadata, &command);
}

/* ---- streams without a topic ---- */

/* Its retention is lost with its name, so nothing expires. */
static void write_topic(const cnk_review *r, uint64_t stream, const char *name, cnk_meta_command *command) {
    char option[] = "retention.ms", never[] = "-1";
    uint8_t entropy[16];
    cnk_meta_topic_spec spec = {.name = name,
                                .name_len = strlen(name),
                                .partition_count = 1,
                                .replicas = &r->identity->node_id,
                                .replica_counts = &(uint8_t){1},
                                .configs = &(cnk_meta_config){option, never},
                                .config_count = 1};
    r->io->entropy(r->io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &spec.id);

    cnk_meta_command_topic(command, cnk_meta_image_now(r->meta), &stream, &spec);
    cnk_meta_command_online(command, &spec.id);
}

static int adopt(const cnk_review *r, cnk_fsck *k, uint64_t metadata, const cnk_wal_state *orphan) {
    char name[40], text[200];
    cnk_meta_command command;
    snprintf(name, sizeof name, "recovered-%llu", (unsigned long long)CNK_STREAM_GROUP(orphan->id));
    snprintf(text, sizeof text,
             "lost: the name of a partition with offsets %lld to %lld; after a repair it is the topic %s",
             (long long)orphan->start_offset, (long long)(orphan->next_offset - 1), name);
    r->say(r->arg, text);

    cnk_meta_command_init(&command);
    write_topic(r, CNK_STREAM_GROUP(orphan->id), name, &command);
    return put_command(r, k, metadata, &command);
}

static int adopt_orphans(const cnk_review *r, cnk_fsck *k, uint64_t metadata) {
    cnk_fsck_view v;
    int32_t partition;
    int rc = 0;
    for (size_t it = 0; rc == 0 && cnk_fsck_view_next(k, &it, &v);) {
        const uint64_t group = CNK_STREAM_GROUP(v.state.id);
        const bool has_records = v.state.next_offset > v.state.start_offset;
        if (has_records && !cnk_meta_topic_any_by_stream(cnk_meta_image_now(r->meta), group, &partition))
            rc = adopt(r, k, metadata, &v.state);
    }
    return rc;
}

/* ---- members ---- */

static int restore_members(const cnk_review *r, cnk_fsck *k, uint64_t stream) {
    cnk_fsck_view v;
    cnk_wal_entry entry;
    const uint8_t *payload;
    const bool has_begun = cnk_fsck_view_get(k, stream, &v) && v.state.last_index > 0;
    if (has_begun && cnk_fsck_entry_read(k, stream, 1, &entry, &payload) != CHRONIK_ECORRUPT) return 0;

    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_replica_sole_config_write(&w, &(cnk_voter){r->identity->node_id, r->identity->directory_id});
    entry = (cnk_wal_entry){.index = 1, .kind = CNK_ENTRY_CONFIG, .max_timestamp = -1, .len = (uint32_t)w.len};

    const int rc = w.error ? w.error : cnk_fsck_entry_put(k, stream, &entry, w.data);
    cnk_writer_free(&w);
    return rc;
}

/* A stream that came as a snapshot has another id than its group, and its members in the checkpoint. */
static int restore_all_members(const cnk_review *r, cnk_fsck *k) {
    const cnk_meta_image *image = cnk_meta_image_now(r->meta);
    cnk_map copied = {0};
    cnk_fsck_view v;
    int rc = 0;
    for (size_t it = 0; rc == 0 && cnk_fsck_view_next(k, &it, &v);)
        if (CNK_STREAM_GROUP(v.state.id) != v.state.id) rc = cnk_map_put(&copied, CNK_STREAM_GROUP(v.state.id), k);

    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; rc == 0 && i < image->by_id[t]->partition_total; i++) {
            const uint64_t stream = image->by_id[t]->partitions[i].stream;
            if (!cnk_map_get(&copied, stream)) rc = restore_members(r, k, stream);
        }

    cnk_map_free(&copied);
    return rc;
}

/* ---- offsets ---- */

static int leap_offsets(const cnk_review *r, cnk_fsck *k, uint64_t metadata, chronik_error *err) {
    cnk_meta_command command;
    cnk_meta_command_init(&command);

    const int rc = cnk_review_gaps(r, k, &command, err);
    if (rc == 0 && (command.bytes.len > 0 || command.bytes.error)) return put_command(r, k, metadata, &command);

    cnk_meta_command_free(&command);
    return rc;
}

/* A second producer with a lost id would have its batches dropped as duplicates. */
static int leap_producers(const cnk_review *r, cnk_fsck *k, uint64_t metadata, bool has_losses) {
    cnk_fsck_view v;
    for (size_t it = 0; !has_losses && cnk_fsck_view_next(k, &it, &v);) has_losses = v.has_unknown_end;
    if (!has_losses) return 0;

    const int64_t restored = (int64_t)r->identity->recoveries << CNK_BACKUP_PRODUCER_BITS;
    const int64_t next = cnk_meta_producer_next(cnk_meta_image_now(r->meta)->next_producer_id, restored);
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    cnk_meta_command_producer_block(&command, cnk_meta_producer_leap(next));
    return put_command(r, k, metadata, &command);
}

/* The marks come first: the repaired log shows no loss, neither to this node nor to the others. */
static int mark_loss(const cnk_review *r, cnk_fsck *k, chronik_error *err) {
    if (!cnk_fsck_has_lost_blocks(k) && !cnk_review_went_back(r)) return 0;

    r->say(r->arg,
           "after a repair, partitions whose only replica is here get an offset gap at the next start. The others "
           "catch up; if no replica has their lost end, they reuse its offsets, so reset their consumers");
    r->say(r->arg, CNK_OFFSET_GAP_ADVICE);
    if (!r->repaired_dir) return 0;

    const int rc = cnk_fsck_mark_torn(k);
    return rc ? rc : cnk_broker_mark_loss(r->io, r->repaired_dir, err);
}

int cnk_directory_review(cnk_review *r, cnk_fsck *k, chronik_error *err) {
    cnk_fsck_view metadata = {0};
    bool has_losses = false;
    size_t it = 0;
    cnk_meta_free(r->meta);
    r->meta = NULL;

    int rc = is_alone(r) ? 0 : mark_loss(r, k, err);
    if (rc) return rc;
    if (!find_metadata(k, &metadata)) return is_alone(r) && cnk_fsck_view_next(k, &it, &metadata) ? refuse(r, err) : 0;

    rc = read_metadata(r, k, &metadata, &has_losses);
    if (!is_alone(r) && has_losses)
        r->say(r->arg,
               "warning: after a repair, start the other nodes too, so that this one can copy their metadata. If "
               "none has the lost entries, it deletes the partitions of topics that it lacks");
    if (!is_alone(r)) return rc == CHRONIK_ENOMEM ? rc : 0;
    if (rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECORRUPT) return refuse(r, err);
    if (rc || cnk_uuid_is_zero(&r->identity->directory_id)) return rc;
    if (!cnk_fsck_has_damage(k) && !cnk_review_went_back(r)) return 0;

    rc = restore_members(r, k, metadata.state.id);
    if (rc == 0 && has_losses) rc = adopt_orphans(r, k, metadata.state.id);
    if (rc == 0 && (has_losses || cnk_review_went_back(r))) rc = void_rules(r, k, metadata.state.id);
    if (rc == 0) rc = restore_all_members(r, k);
    if (rc == 0) rc = leap_producers(r, k, metadata.state.id, has_losses || cnk_review_went_back(r));
    return rc ? rc : leap_offsets(r, k, metadata.state.id, err);
}
