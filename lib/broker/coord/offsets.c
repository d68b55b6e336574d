/* Offsets that groups store: commit, fetch, deletion with a topic, expiry.
 *
 * Expiry is a walk over all groups, a bounded number of offsets at a time: every offsets.retention.check.interval.ms from
 * the first group to the last. An offset expires at its own time where its commit gave one; else offsets.retention.minutes
 * after its commit (a simple group), or after the group became empty. A group that is left with nothing goes with a
 * tombstone.
 *
 * Chronik's own positions last as long as their topic. Views and producers commit theirs with an unlimited retention.
 * Retries of dead letters commit as ordinary clients, so the expiry recognizes theirs.
 *
 * An offset is hidden while its topic is deleted and can be restored: no call shows or deletes it, and it does not expire.
 *
 * A record's key has the topic's name, so a commit on another topic of that name would destroy a hidden offset. The commit
 * therefore parks it first: it copies the offset to the key with the topic NAME/ID. A pending offset is copied within its own
 * transaction, so both records share their fate. A parked offset is an ordinary record for loads, snapshots and compaction.
 * It counts unless the plain key has an offset of its topic, which is never older.
 *
 * Owner: the instance's shard. */
#include <stdlib.h>

#include "broker/coord/copied.h"
#include "broker/coord/members.h"
#include "broker/coord/owners.h"
#include "broker/coord/readers.h"
#include "broker/coord/runtime.h"
#include "replication/meta/deleted.h"
#include "replication/meta/group_settings.h"
#include "replication/meta/position.h"
#include "replication/meta/promotion.h"

static uint64_t slot_of(int32_t partition) { return (uint64_t)(uint32_t)partition; }

static cnk_group_topic *topic_of(const cnk_group *g, cnk_text name) {
    return cnk_map_get_bytes(&g->topics, name.p, name.len);
}

static cnk_group_offset *offset_of(const cnk_group *g, cnk_text topic, int32_t partition) {
    const cnk_group_topic *t = topic_of(g, topic);
    return t ? cnk_map_get(&t->offsets, slot_of(partition)) : NULL;
}

static cnk_coord_key key_of(const cnk_group *g, const cnk_group_topic *t, int32_t partition) {
    return (cnk_coord_key){.group = cnk_group_id(g), .topic = {t->name, t->name_len}, .partition = partition};
}

static bool is_hidden(const cnk_groups *m, const cnk_uuid *topic) {
    const cnk_meta_image *image = cnk_coord_image(m->instance);
    return image->deleted_count > 0 && cnk_meta_deleted_by_id(image, topic) != NULL;
}

static bool seems_purged(const cnk_groups *m, const cnk_uuid *topic) {
    return !cnk_uuid_is_zero(topic) && cnk_meta_position_is_purged(cnk_coord_image(m->instance), topic);
}

/* A purge writes tombstones, but a crash or a full disk may leave offsets. Those wait for their expiry. */
static bool is_purged(const cnk_groups *m, const cnk_uuid *topic) {
    return seems_purged(m, topic) && cnk_coord_image_current(m->instance);
}

static bool is_deleted(const cnk_groups *m, const cnk_uuid *topic) {
    return is_hidden(m, topic) || is_purged(m, topic);
}

/* The caller names only a topic that it sees, and its shard may have heard of a restore first. */
static bool is_shown(const cnk_groups *m, const cnk_uuid *asked, const cnk_uuid *stored) {
    return cnk_uuid_is_zero(asked) ? !is_deleted(m, stored) : !cnk_coord_other_topic(asked, stored);
}

/* A NULL value makes a tombstone. */
static int write_record(cnk_coord_key key, const cnk_coord_offset_value *v, cnk_coord_out *out) {
    cnk_writer bytes, value;
    cnk_writer_growing(&bytes, 0);
    cnk_writer_growing(&value, 0);
    cnk_coord_offset_key_write(&bytes, key.group, key.topic, key.partition);
    if (v) cnk_coord_offset_value_write(&value, v);
    int rc = cnk_coord_out_record(out, &bytes, v ? &value : NULL);
    cnk_writer_free(&bytes);
    cnk_writer_free(&value);
    return rc;
}

/* ---- parked offsets --------------------------------------------------------------------------------------------- */

enum {
    PARKED_SUFFIX = CNK_UUID_TEXT_SIZE,
    PARKED_NAME_SIZE = 256 + PARKED_SUFFIX
}; /* the slash takes the NUL's place */

/* No topic's name has a slash. */
static bool is_parked(cnk_text name) { return name.len > PARKED_SUFFIX && name.p[name.len - PARKED_SUFFIX] == '/'; }

static cnk_text plain_name(const cnk_group_topic *t) {
    const cnk_text name = {t->name, t->name_len};
    return is_parked(name) ? (cnk_text){name.p, name.len - PARKED_SUFFIX} : name;
}

/* A name that is too long for a topic gives an empty one. */
static cnk_text parked_name(cnk_text name, const cnk_uuid *id, char buffer[PARKED_NAME_SIZE]) {
    if (name.len + PARKED_SUFFIX >= PARKED_NAME_SIZE) return (cnk_text){"", 0};
    if (name.len > 0) memcpy(buffer, name.p, name.len);
    buffer[name.len] = '/';
    cnk_uuid_format(id, buffer + name.len + 1);
    return (cnk_text){buffer, name.len + PARKED_SUFFIX};
}

static bool is_outdated(const cnk_group *g, const cnk_group_topic *t, const cnk_group_offset *o) {
    const cnk_text name = plain_name(t);
    const cnk_group_offset *plain = name.len < t->name_len ? offset_of(g, name, o->partition) : NULL;
    return plain && !cnk_coord_other_topic(&o->topic_id, &plain->topic_id);
}

/* Returns whether a commit on another topic must keep this topic's offsets. The image may not show its deletion yet, or
 * not even its creation. Views and producers keep one position, which belongs to their state. */
static bool may_return(const cnk_groups *m, cnk_text group, const cnk_uuid *id) {
    const cnk_meta_image *image = cnk_coord_image(m->instance);
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(image, id);
    if (cnk_coord_group_is_reserved(group)) return false;
    if (topic) return topic->deleted || topic->settings.undo_ms > 0;
    return image->features[CNK_FEATURE_UNDO] > 0 && !cnk_coord_image_current(m->instance);
}

/* ---- records to state ------------------------------------------------------------------------------------------- */

static int topic_make(cnk_group *g, cnk_text name, cnk_group_topic **ret_topic) {
    cnk_group_topic *t = topic_of(g, name);
    if (t == NULL) {
        t = cnk_calloc(1, sizeof *t + name.len);
        if (t == NULL) return CHRONIK_ENOMEM;
        t->name_len = (uint16_t)name.len;
        memcpy(t->name, name.p, name.len);
        if (cnk_map_put_bytes(&g->topics, t->name, t->name_len, t) != 0) {
            cnk_free(t);
            return CHRONIK_ENOMEM;
        }
    }
    *ret_topic = t;
    return 0;
}

static void offset_remove(cnk_group *g, cnk_text topic, int32_t partition) {
    cnk_group_topic *t = topic_of(g, topic);
    if (t == NULL) return;

    cnk_group_offset *o = cnk_map_remove(&t->offsets, slot_of(partition));
    g->groups->reader_count -= o && cnk_coord_reader_is_note(topic);
    cnk_free(o);
    if (t->offsets.count > 0) return;
    cnk_map_remove_bytes(&g->topics, t->name, t->name_len);
    cnk_group_topic_free(t);
}

static int offset_put(cnk_group *g, const cnk_coord_key *key, const cnk_coord_offset_value *v, int64_t log_offset) {
    cnk_group_topic *t;
    int rc = topic_make(g, key->topic, &t);
    if (rc != 0) return rc;
    cnk_group_offset *old = cnk_map_get(&t->offsets, slot_of(key->partition)), *o = old;
    if (o == NULL || o->metadata_len < v->metadata.len) {
        o = cnk_malloc(sizeof *o + v->metadata.len);
        if (o == NULL || cnk_map_put(&t->offsets, slot_of(key->partition), o) != 0) {
            cnk_free(o);
            return CHRONIK_ENOMEM;
        }
        g->groups->reader_count += !old && cnk_coord_reader_is_note(key->topic);
        cnk_free(old);
    }
    o->partition = key->partition;
    o->log_offset = log_offset;
    o->leader_epoch = v->leader_epoch;
    o->offset = v->offset;
    o->commit_ms = v->commit_ms;
    o->expire_ms = v->expire_ms;
    o->topic_id = v->topic_id;
    o->owner = v->owner;
    o->spared = o->missed = false;
    o->metadata_len = (uint32_t)v->metadata.len;
    if (v->metadata.len > 0) memcpy(o->metadata, v->metadata.p, v->metadata.len);
    return 0;
}

int cnk_offsets_apply(cnk_groups *m, const cnk_coord_key *key, const cnk_record *record, int64_t producer_id) {
    cnk_coord_offset_value v;
    cnk_group *g = cnk_groups_find(m, key->group);
    if (record->value == NULL) {
        if (g) offset_remove(g, key->topic, key->partition);
        cnk_pending_forget(m, record->key, (size_t)record->key_len);
        return 0;
    }
    if (producer_id >= 0) return cnk_pending_add(m, record, producer_id);
    int rc = cnk_coord_offset_value_read(record->value, (size_t)record->value_len, &v);
    if (rc == 0 && g == NULL) rc = cnk_groups_make(m, key->group, &g);
    if (rc == CHRONIK_EAGAIN) rc = CHRONIK_ENOMEM; /* more groups than are allowed were made before */
    if (rc == 0 && m->serving && !cnk_coord_reader_is_note(key->topic)) cnk_counter_add(&m->shard->offset_commits, 1);
    return rc != 0 ? rc : offset_put(g, key, &v, record->offset);
}

int cnk_offsets_settle(cnk_groups *m, const cnk_record *record) {
    cnk_coord_key key;
    int rc = cnk_coord_key_read(record->key, (size_t)record->key_len, &key);
    if (rc != 0) return rc;
    const cnk_group *g = cnk_groups_find(m, key.group);
    const cnk_group_offset *stands = g ? offset_of(g, key.topic, key.partition) : NULL;
    if (stands && stands->log_offset > record->offset) return 0;
    return cnk_offsets_apply(m, &key, record, -1);
}

static cnk_coord_offset_value value_of(const cnk_group_offset *o) {
    return (cnk_coord_offset_value){.offset = o->offset,
                                    .leader_epoch = o->leader_epoch,
                                    .metadata = {o->metadata, o->metadata_len},
                                    .commit_ms = o->commit_ms,
                                    .expire_ms = o->expire_ms,
                                    .topic_id = o->topic_id,
                                    .owner = o->owner};
}

int cnk_offsets_save(const cnk_group *g, cnk_coord_saver *saver) {
    const cnk_group_topic *t;
    const cnk_group_offset *o;
    cnk_writer key, value;
    cnk_writer_growing(&key, 0);
    cnk_writer_growing(&value, 0);
    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;)
        for (size_t at = 0; (o = cnk_map_next(&t->offsets, &at)) != NULL;) {
            const cnk_coord_offset_value v = value_of(o);
            key.len = value.len = 0;
            cnk_coord_offset_key_write(&key, cnk_group_id(g), (cnk_text){t->name, t->name_len}, o->partition);
            cnk_coord_offset_value_write(&value, &v);
            cnk_coord_save(saver, &key, value.data, value.len, o->log_offset, -1);
        }
    int rc = key.error ? key.error : value.error;
    cnk_writer_free(&key);
    cnk_writer_free(&value);
    return rc;
}

/* ---- late readers: see readers.c -------------------------------------------------------------------------------- */

#define NOTE_KEEP_MS (INT64_C(7) * 86400000)

static bool has_notes(const cnk_group_topic *t) { return cnk_coord_reader_is_note((cnk_text){t->name, t->name_len}); }

/* Returns the offset of exactly this topic, which may be parked. */
static const cnk_group_offset *offset_by_id(const cnk_group *g, cnk_text name, const cnk_uuid *id, int32_t partition) {
    char buffer[PARKED_NAME_SIZE];
    const cnk_group_offset *o = offset_of(g, name, partition);
    return o && cnk_uuid_equal(&o->topic_id, id) ? o : offset_of(g, parked_name(name, id, buffer), partition);
}

static bool is_unstable(const cnk_groups *m, cnk_coord_key key, const cnk_uuid *id) {
    char buffer[PARKED_NAME_SIZE];
    return m->pending_by_key.count > 0 &&
           (cnk_pending_has_such(m, &key, is_shown, id) ||
            cnk_pending_has(m, key.group, parked_name(key.topic, id, buffer), key.partition));
}

/* Adds or removes a note. A fetch must work on a full disk, so there the change is only in memory. */
static int set_late(cnk_group *g, const cnk_group_request *call, const cnk_uuid *topic, int32_t partition, bool late,
                    cnk_coord_out *out) {
    const cnk_coord *c = g->groups->instance;
    cnk_reader_note note;
    cnk_coord_reader_note(call, topic, partition, &note);
    note.value.commit_ms = out->now_ms;

    const bool was_late = offset_of(g, note.key.topic, partition) != NULL;
    if (late == was_late || (late && !cnk_coord_reader_fits(g, out))) return 0;
    if (!cnk_replica_is_nearly_full(c->replica) && write_record(note.key, late ? &note.value : NULL, out) == 0)
        return 0;

    if (late) return offset_put(g, &note.key, &note.value, -1);
    offset_remove(g, note.key.topic, partition);
    return 0;
}

/* The caller's position now belongs to the topic `told`, and to no deleted topic of that name. */
static int note_fetch(cnk_group *g, const cnk_group_request *call, cnk_coord_key key, const cnk_uuid *told,
                      cnk_coord_out *out) {
    const cnk_groups *m = g->groups;
    const cnk_meta_topic *hidden;
    if (call->client_hash == 0) return 0;

    int rc = m->reader_count > 0 ? set_late(g, call, told, key.partition, false, out) : 0;
    for (size_t it = 0; rc == 0 && (hidden = cnk_meta_deleted_next(cnk_coord_image(m->instance), key.topic, &it));) {
        const cnk_uuid *id = &hidden->id;
        if (!cnk_uuid_equal(id, told) && (offset_by_id(g, key.topic, id, key.partition) || is_unstable(m, key, id)))
            rc = set_late(g, call, id, key.partition, true, out);
    }
    return rc;
}

/* Returns whether the commit would replace a restored offset with a position that did not start from it. */
static bool overwrites_restored(const cnk_group *g, const cnk_group_request *call, const cnk_coord_topic *topic,
                                int32_t partition) {
    cnk_reader_note note;
    if (g == NULL || g->groups->reader_count == 0) return false;

    cnk_coord_reader_note(call, &topic->id, partition, &note);
    return offset_of(g, note.key.topic, partition) && offset_by_id(g, topic->name, &topic->id, partition);
}

/* A note whose offset is gone would refuse its reader's second commit. */
static int drop_idle_notes(cnk_group *g, const cnk_group_request *call, cnk_coord_out *out) {
    int rc = 0;
    for (size_t t = 0; g && g->groups->reader_count > 0 && t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count && rc == 0; i++) {
            const cnk_coord_topic *topic = &call->topics[t];
            const int32_t partition = topic->offsets[i].partition;
            if (!offset_by_id(g, topic->name, &topic->id, partition))
                rc = set_late(g, call, &topic->id, partition, false, out);
        }
    return rc;
}

/* A note goes with the offset that it protects, or once another reader commits a week after the restore. */
static bool is_note_over(const cnk_group *g, const cnk_group_offset *note) {
    const cnk_groups *m = g->groups;
    const cnk_uuid id = cnk_coord_reader_topic(note);
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_coord_image(m->instance), &id);
    if (!cnk_coord_image_current(m->instance)) return false;
    if (topic == NULL) return true;

    const cnk_coord_key key = {
        .group = cnk_group_id(g), .topic = {topic->name, topic->name_len}, .partition = note->partition};
    const cnk_group_offset *o = offset_by_id(g, key.topic, &id, key.partition);
    if (o == NULL) return !is_unstable(m, key, &id);
    return !topic->deleted && o->commit_ms > NOTE_KEEP_MS && o->commit_ms - NOTE_KEEP_MS > topic->restored_ms;
}

/* ---- commit ----------------------------------------------------------------------------------------------------- */

/* May the call store offsets for the group (NULL: there is none)? ClassicGroup.validateOffsetCommit. Old producers say nothing of
 * members. */
static int check_commit(const cnk_group *g, const cnk_group_request *call) {
    const bool knows_missing = call->version >= (call->transactional ? 6 : 9);
    if (call->by_test) return g ? 0 : CHRONIK_EGROUPNOTFOUND;
    if (g == NULL) return call->generation < 0 ? 0 : knows_missing ? CHRONIK_EGROUPNOTFOUND : CHRONIK_EGENERATION;
    if (g->part) return cnk_members_check_commit(g->part, call);
    if (call->generation < 0 && g->state == CNK_COORD_EMPTY) return 0;
    if (call->generation >= 0 || call->member_id.len > 0 || call->instance_id.p) {
        int rc = cnk_group_check_member(g, call->member_id, call->instance_id);
        if (rc != 0) return rc;
        if (call->generation != g->generation) return CHRONIK_EGENERATION;
    } else if (g->state != CNK_COORD_EMPTY && !call->transactional) {
        return CHRONIK_EUNKNOWNMEMBER;
    }
    return g->state == CNK_COORD_COMPLETING_REBALANCE && !call->transactional ? CHRONIK_EREBALANCE : 0;
}

/* -1: the broker's retention applies. */
static int64_t expiry_of(int64_t retention_ms, int64_t now_ms) {
    if (retention_ms < 0) return -1;
    if (retention_ms == CNK_COORD_COPIED) return CNK_COORD_COPIED;
    return now_ms > INT64_MAX - retention_ms ? INT64_MAX : now_ms + retention_ms;
}

typedef struct parking { /* one batch of parked offsets */
    const cnk_groups *groups;
    const cnk_group *group; /* may be NULL */
    cnk_coord_out *out;
    int64_t producer_id; /* whose transaction the batch belongs to; -1: nobody's */
    cnk_writer key, parked_key;
} parking;

/* The copy has the same fate as the offset, and is newer. */
static bool has_copy(parking *p, cnk_coord_key to, const cnk_pending_offset *offset) {
    if (offset->producer_id < 0) {
        const cnk_group_offset *copy = offset_of(p->group, to.topic, to.partition);
        return copy && copy->log_offset > offset->log_offset;
    }

    p->parked_key.len = 0;
    cnk_coord_offset_key_write(&p->parked_key, to.group, to.topic, to.partition);
    for (cnk_pending_offset copy = {.at = NULL}; cnk_pending_offset_next(p->groups, &p->parked_key, &copy);)
        if (copy.producer_id == offset->producer_id && copy.log_offset > offset->log_offset) return true;
    return false;
}

/* Returns 1 if the offset has to wait for a later batch. EAGAIN, which clients retry: the image lacks the deletion. */
static int park_one(parking *p, cnk_coord_key key, const cnk_uuid *live, const cnk_pending_offset *offset) {
    char buffer[PARKED_NAME_SIZE];
    const cnk_uuid *id = &offset->value.topic_id;
    if (!cnk_coord_other_topic(live, id) || !may_return(p->groups, key.group, id)) return 0;
    if (cnk_meta_topic_by_id(cnk_coord_image(p->groups->instance), id)) return CHRONIK_EAGAIN;

    key.topic = parked_name(key.topic, id, buffer);
    if (has_copy(p, key, offset)) return 0;

    if (p->out->records.count == 0) {
        p->producer_id = offset->producer_id;
        const int rc = p->producer_id < 0 ? 0 : cnk_coord_out_join(p->groups->instance, p->out, p->producer_id);
        if (rc != 0) return rc;
    }
    return p->producer_id == offset->producer_id ? write_record(key, &offset->value, p->out) : 1;
}

/* The copies keep the order of the log, which decides between transactions. */
static int park_key(parking *p, cnk_coord_key key, const cnk_uuid *live) {
    const cnk_group_offset *o = p->group ? offset_of(p->group, key.topic, key.partition) : NULL;
    int rc = 0;
    if (o && cnk_coord_other_topic(live, &o->topic_id)) {
        const cnk_pending_offset stored = {.producer_id = -1, .log_offset = o->log_offset, .value = value_of(o)};
        rc = park_one(p, key, live, &stored);
    }

    p->key.len = 0;
    if (p->groups->pending_by_key.count > 0) cnk_coord_offset_key_write(&p->key, key.group, key.topic, key.partition);
    for (cnk_pending_offset pending = {.at = NULL}; rc == 0 && cnk_pending_offset_next(p->groups, &p->key, &pending);)
        if (o == NULL || pending.log_offset > o->log_offset) rc = park_one(p, key, live, &pending);
    return rc < 0 ? rc : 0;
}

/* Parks the offsets of other topics that the commit would replace, or as many as fit into one producer's batch. */
static int park(const cnk_groups *m, const cnk_group *g, const cnk_group_request *call, cnk_coord_out *out) {
    parking p = {.groups = m, .group = g, .out = out};
    int rc = 0;
    cnk_writer_growing(&p.key, 0);
    cnk_writer_growing(&p.parked_key, 0);

    for (size_t t = 0; t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count && rc == 0; i++) {
            const cnk_coord_topic *topic = &call->topics[t];
            const cnk_coord_key key = {
                .group = call->head.key, .topic = topic->name, .partition = topic->offsets[i].partition};
            rc = park_key(&p, key, &topic->id);
        }

    if (p.key.error || p.parked_key.error) rc = CHRONIK_ENOMEM;
    cnk_writer_free(&p.key);
    cnk_writer_free(&p.parked_key);
    return rc;
}

static int write_offset(const cnk_group *g, const cnk_group_request *call, const cnk_coord_topic *topic,
                        const cnk_coord_offset *o, cnk_coord_out *out, cnk_writer *key, cnk_writer *value) {
    cnk_coord_offset_value v = {.offset = o->offset,
                                .leader_epoch = o->leader_epoch,
                                .metadata = o->metadata,
                                .commit_ms = o->timestamp_ms >= 0 ? o->timestamp_ms : out->now_ms,
                                .expire_ms = expiry_of(call->retention_ms, out->now_ms),
                                .topic_id = topic->id,
                                .owner = cnk_owners_after_commit(g, call, topic, o->partition)};
    key->len = value->len = 0;
    cnk_coord_offset_key_write(key, call->head.key, topic->name, o->partition);
    cnk_coord_offset_value_write(value, &v);
    return cnk_coord_out_record(out, key, value);
}

/* Returns whether the group has committed an offset here that the copy must not replace, or is doing so in a transaction. */
static bool has_own(const cnk_groups *m, const cnk_group *g, cnk_text group, const cnk_coord_topic *topic,
                    const cnk_coord_offset *copy) {
    const cnk_group_offset *o = g ? offset_of(g, topic->name, copy->partition) : NULL;
    const bool is_overtaken = o && copy->timestamp_ms > o->commit_ms && copy->offset > o->offset;
    return (o && o->expire_ms != CNK_COORD_COPIED && !cnk_coord_other_topic(&topic->id, &o->topic_id) &&
            !is_overtaken) ||
           cnk_pending_has(m, group, topic->name, copy->partition);
}

int cnk_offsets_commit(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_writer key, value;
    cnk_group *g = cnk_groups_find(m, call->head.key);
    out->clean = true;
    int rc = check_commit(g, call);
    if (rc == 0 || (g && g->part == NULL)) call->head.current = false;
    if (rc != 0) {
        cnk_coord_out_answer(out, &call->head, rc);
        return 0;
    }

    rc = park(m, g, call, out);
    if (rc == 0 && out->records.count == 0) rc = drop_idle_notes(g, call, out);
    if (rc != 0 || out->records.count > 0) {
        cnk_coord_out_continue(out, &call->head);
        return rc;
    }

    cnk_coord_out_answer(out, &call->head, 0);
    if (g == NULL && m->groups.count >= CNK_GROUPS_MAX) return CHRONIK_EAGAIN;
    if (call->transactional) cnk_coord_out_transaction(out, call->producer_id, call->producer_epoch);
    cnk_writer_growing(&key, 0);
    cnk_writer_growing(&value, 0);
    for (size_t t = 0; t < call->topic_count && rc == 0; t++)
        for (size_t i = 0; i < call->topics[t].offset_count && rc == 0; i++) {
            cnk_coord_offset *o = &call->topics[t].offsets[i];
            o->error = o->metadata.len > (size_t)m->shard->settings.offset_metadata_max ? CHRONIK_EMETADATATOOLARGE : 0;
            if (call->retention_ms == CNK_COORD_COPIED && has_own(m, g, call->head.key, &call->topics[t], o))
                o->error = CHRONIK_ECONFLICT;
            if (o->error == 0 && overwrites_restored(g, call, &call->topics[t], o->partition))
                o->error = cnk_coord_reader_refuse(g, call->topics[t].name, out->now_ns);
            if (o->error == 0) rc = write_offset(g, call, &call->topics[t], o, out, &key, &value);
        }
    cnk_writer_free(&key);
    cnk_writer_free(&value);
    cnk_member *member = g ? cnk_group_member(g, call->member_id) : NULL; /* who commits is alive */
    if (member && (g->state == CNK_COORD_STABLE || g->state == CNK_COORD_PREPARING_REBALANCE))
        cnk_classic_session(member, member->session_timeout_ms, out->now_ns);
    return rc;
}

/* ---- fetch ------------------------------------------------------------------------------------------------------ */

static int fill(cnk_group_request *call, const cnk_group_offset *from, cnk_coord_offset *to) {
    to->error = 0;
    to->offset = to->timestamp_ms = -1;
    to->leader_epoch = -1;
    to->metadata = (cnk_text){"", 0};
    if (from == NULL) return 0;

    char *copy = cnk_arena_alloc(&call->head.arena, from->metadata_len + 1);
    if (copy == NULL) return CHRONIK_ENOMEM;
    memcpy(copy, from->metadata, from->metadata_len);
    to->partition = from->partition;
    to->offset = from->offset;
    to->timestamp_ms = from->commit_ms;
    to->leader_epoch = from->leader_epoch;
    to->metadata = (cnk_text){copy, from->metadata_len};
    to->topic_id = from->topic_id;

    if (call->all_topics && call->retention_ms == CNK_COORD_COPIED && from->expire_ms != CNK_COORD_COPIED)
        to->offset = -1;
    return 0;
}

bool cnk_coord_other_topic(const cnk_uuid *asked, const cnk_uuid *stored) {
    return !cnk_uuid_is_zero(asked) && !cnk_uuid_is_zero(stored) && !cnk_uuid_equal(asked, stored);
}

/* Returns the offset that a client is told, or NULL. A restore names the groups that have missed a hidden one. */
static const cnk_group_offset *look_up(const cnk_groups *m, const cnk_group *g, const cnk_coord_topic *topic,
                                       int32_t partition) {
    char buffer[PARKED_NAME_SIZE];
    cnk_group_offset *o = is_parked(topic->name) ? NULL : offset_of(g, topic->name, partition);
    if (o && is_shown(m, &topic->id, &o->topic_id)) return o;
    if (o) o->missed = true;
    return offset_of(g, parked_name(topic->name, &topic->id, buffer), partition);
}

static int fetch_asked(const cnk_groups *m, cnk_group *g, cnk_group_request *call, cnk_coord_out *out) {
    int rc = 0;
    for (size_t t = 0; t < call->topic_count && rc == 0; t++)
        for (size_t i = 0; i < call->topics[t].offset_count && rc == 0; i++) {
            const cnk_coord_topic *topic = &call->topics[t];
            cnk_coord_offset *o = &topic->offsets[i];
            const cnk_coord_key key = {.group = call->head.key, .topic = topic->name, .partition = o->partition};
            const cnk_group_offset *found = g ? look_up(m, g, topic, o->partition) : NULL;
            const cnk_uuid *id = found && cnk_uuid_is_zero(&topic->id) ? &found->topic_id : &topic->id;

            rc = fill(call, found, o);
            if (call->stable && is_unstable(m, key, &topic->id)) o->error = CHRONIK_EUNSTABLEOFFSET;
            if (rc == 0 && g && o->error == 0) rc = note_fetch(g, call, key, id, out);
        }
    return rc;
}

static int by_partition(const void *a, const void *b) {
    const cnk_coord_offset *x = a, *y = b;
    return x->partition < y->partition ? -1 : x->partition > y->partition;
}

/* Adds the offsets to those that `to` has already. */
static int fetch_topic(const cnk_groups *m, const cnk_group *g, cnk_group_request *call, const cnk_group_topic *from,
                       cnk_coord_topic *to) {
    const cnk_group_offset *o;
    const cnk_text plain = plain_name(from);
    char *name = cnk_arena_alloc(&call->head.arena, plain.len + 1);
    cnk_coord_offset *all =
        cnk_arena_alloc(&call->head.arena, (to->offset_count + from->offsets.count + 1) * sizeof *all);
    if (name == NULL || all == NULL) return CHRONIK_ENOMEM;
    memcpy(name, plain.p, plain.len);
    if (to->offset_count > 0) memcpy(all, to->offsets, to->offset_count * sizeof *all);
    to->name = (cnk_text){name, plain.len};
    to->offsets = all;
    for (size_t it = 0; (o = cnk_map_next(&from->offsets, &it)) != NULL;) {
        if (is_deleted(m, &o->topic_id) || is_outdated(g, from, o)) continue;
        if (plain.len < from->name_len && !cnk_meta_topic_by_id(cnk_coord_image(m->instance), &o->topic_id)) continue;
        if (seems_purged(m, &o->topic_id)) return CHRONIK_ECOORDINATORLOADING; /* only a current image can tell */

        cnk_coord_offset *at = &to->offsets[to->offset_count++];
        const cnk_coord_key key = {.group = call->head.key, .topic = to->name, .partition = o->partition};
        int rc = fill(call, o, at);
        if (rc != 0) return rc;
        if (call->stable && cnk_pending_has_such(m, &key, is_shown, &to->id)) at->error = CHRONIK_EUNSTABLEOFFSET;
    }
    qsort(to->offsets, to->offset_count, sizeof *to->offsets, by_partition);
    return 0;
}

/* Parked offsets come in a second pass, and join the others of their name. */
static int fetch_all(const cnk_groups *m, const cnk_group *g, cnk_group_request *call) {
    const cnk_group_topic *t;
    int rc = 0;
    call->topic_count = 0;
    if (g == NULL) return 0;
    call->topics = cnk_arena_alloc(&call->head.arena, (g->topics.count + 1) * sizeof *call->topics);
    if (call->topics == NULL) return CHRONIK_ENOMEM;
    for (int parked = 0; parked <= 1; parked++)
        for (size_t it = 0; rc == 0 && (t = cnk_map_next(&g->topics, &it)) != NULL;) {
            if (has_notes(t) || is_parked((cnk_text){t->name, t->name_len}) != (parked == 1)) continue;
            size_t at = parked ? 0 : call->topic_count;
            while (at < call->topic_count && !cnk_text_equal(call->topics[at].name, plain_name(t))) at++;
            if (at == call->topic_count) call->topics[call->topic_count++] = (cnk_coord_topic){.offset_count = 0};
            rc = fetch_topic(m, g, call, t, &call->topics[at]);
        }

    if (rc != 0) call->topic_count = 0;
    return rc;
}

int cnk_offsets_fetch(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_group *g = cnk_groups_find(m, call->head.key);
    out->clean = true;
    int rc = g && g->part ? cnk_members_check_fetch(g->part, call) : 0;
    if (rc == 0) rc = call->all_topics ? fetch_all(m, g, call) : fetch_asked(m, g, call, out);
    cnk_coord_out_answer(out, &call->head, rc);
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

/* ---- deletion and expiry ---------------------------------------------------------------------------------------- */

static int tombstone(const cnk_group *g, const cnk_group_topic *t, int32_t partition, cnk_coord_out *out) {
    return write_record(key_of(g, t, partition), NULL, out);
}

/* Removes a topic's parked offset, also a pending one. It would count again once the plain key has lost its offset. */
static int unpark(const cnk_group *g, cnk_text name, const cnk_uuid *id, int32_t partition, cnk_coord_out *out) {
    char buffer[PARKED_NAME_SIZE];
    const cnk_coord_key key = {
        .group = cnk_group_id(g), .topic = parked_name(name, id, buffer), .partition = partition};
    const bool exists =
        offset_of(g, key.topic, partition) || cnk_pending_has(g->groups, key.group, key.topic, partition);
    return exists ? write_record(key, NULL, out) : 0;
}

int cnk_offsets_tombstones(const cnk_group *g, cnk_coord_out *out) {
    const cnk_group_topic *t;
    const cnk_group_offset *o;
    cnk_coord_key key;
    int rc = 0;
    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;)
        for (size_t at = 0; rc == 0 && (o = cnk_map_next(&t->offsets, &at)) != NULL;)
            rc = tombstone(g, t, o->partition, out);
    for (size_t it = 0; rc == 0 && cnk_pending_next(g->groups, &it, &key);)
        if (cnk_text_equal(key.group, cnk_group_id(g))) rc = write_record(key, NULL, out);
    return rc;
}

/* OffsetMetadataManager.deleteOffsets: consumers keep what they are subscribed to; others must have gone. */
int cnk_offsets_delete(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_group *g = cnk_groups_find(m, call->head.key);
    out->clean = true;
    int rc = call->head.key.len == 0 ? CHRONIK_EINVALIDGROUP : g == NULL ? CHRONIK_EGROUPNOTFOUND : 0;
    if (rc == 0 && g->parts[CNK_GROUP_SHARE]) rc = CHRONIK_EGROUPNOTFOUND;
    if (rc == 0 && !g->part && g->state != CNK_COORD_EMPTY &&
        (!g->protocol_type || strcmp(g->protocol_type, "consumer") != 0))
        rc = CHRONIK_ENONEMPTYGROUP;
    cnk_coord_out_answer(out, &call->head, rc);
    if (rc != 0) return 0;
    for (size_t t = 0; t < call->topic_count; t++) {
        const cnk_group_topic *topic = topic_of(g, call->topics[t].name);
        const cnk_text name = call->topics[t].name;
        const cnk_meta_topic *meta = cnk_meta_topic_by_name(cnk_coord_image(m->instance), name.p, name.len);
        bool subscribed = cnk_group_subscribed(g, name);
        for (size_t i = 0; i < call->topics[t].offset_count && rc == 0; i++) {
            cnk_coord_offset *o = &call->topics[t].offsets[i];
            o->error = subscribed ? CHRONIK_ESUBSCRIBED : 0;
            const cnk_group_offset *stored = offset_of(g, name, o->partition);
            if (!subscribed && stored && !is_hidden(m, &stored->topic_id)) rc = tombstone(g, topic, o->partition, out);
            if (!subscribed && meta && rc == 0) rc = unpark(g, name, &meta->id, o->partition, out);
        }
    }
    return rc;
}

bool cnk_offsets_hide_group(const cnk_group *g) {
    const cnk_group_topic *t;
    const cnk_group_offset *o;
    if (g->awaits_expiry || g->state != CNK_COORD_EMPTY || g->topics.count == 0 || g->parts[CNK_GROUP_SHARE])
        return false;

    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;)
        for (size_t at = 0; (o = cnk_map_next(&t->offsets, &at)) != NULL;)
            if (!is_deleted(g->groups, &o->topic_id)) return false;
    return !cnk_pending_of_group(g->groups, cnk_group_id(g));
}

bool cnk_offsets_bypassed(const cnk_group *g, const cnk_coord_topic *topic) {
    const cnk_group_topic *t = topic_of(g, topic->name);
    const cnk_group_offset *o;
    for (size_t it = 0; t && (o = cnk_map_next(&t->offsets, &it)) != NULL;)
        if (o->missed || cnk_coord_other_topic(&topic->id, &o->topic_id)) return true;

    for (size_t it = 0; g->groups->reader_count > 0 && (t = cnk_map_next(&g->topics, &it)) != NULL;) {
        if (!has_notes(t) || (o = cnk_map_next(&t->offsets, &(size_t){0})) == NULL) continue;
        const cnk_uuid missed = cnk_coord_reader_topic(o);
        if (cnk_uuid_equal(&missed, &topic->id)) return true;
    }
    return false;
}

/* An offset without a topic's id would pass to the next topic of the name, so it gets the id. That record would outdate a
 * pending offset, so it is left out where there is one. */
static int hide(const cnk_groups *m, cnk_coord_key key, cnk_group_offset *o, const cnk_uuid *id, cnk_coord_out *out) {
    o->missed = false;
    o->spared |= !cnk_coord_other_topic(id, &o->topic_id);
    if (!cnk_uuid_is_zero(&o->topic_id) || cnk_pending_has(m, key.group, key.topic, key.partition)) return 0;
    cnk_coord_offset_value v = value_of(o);
    v.topic_id = *id;
    return write_record(key, &v, out);
}

static bool is_other(const cnk_groups *m, const cnk_uuid *asked, const cnk_uuid *stored) {
    (void)m;
    return cnk_coord_other_topic(asked, stored);
}

/* A tombstone takes the key's stored offset and its pending ones. So it is left out if one of them is another topic's.
 * A purge may come a day after the deletion: by then an offset without an id belongs to the topic that has the name. */
static int forget(const cnk_groups *m, cnk_coord_key key, const cnk_uuid *id, cnk_coord_out *out) {
    const cnk_meta_image *image = cnk_coord_image(m->instance);
    const cnk_group *g = cnk_groups_find(m, key.group);
    const cnk_group_offset *o = g ? offset_of(g, key.topic, key.partition) : NULL;
    const bool succeeded =
        image->features[CNK_FEATURE_UNDO] > 0 && cnk_meta_topic_by_name(image, key.topic.p, key.topic.len);
    const bool others = (o && (cnk_uuid_is_zero(&o->topic_id) ? succeeded : is_other(m, id, &o->topic_id))) ||
                        cnk_pending_has_such(m, &key, is_other, id);
    return others ? 0 : write_record(key, NULL, out);
}

static int hide_or_forget(cnk_groups *m, cnk_text name, const cnk_uuid *id, cnk_coord_out *out) {
    const bool hidden = is_hidden(m, id);
    cnk_coord_key key;
    int rc = 0;
    CNK_LIST_EACH (node, &m->order) {
        cnk_group *g = CNK_CONTAINER(node, cnk_group, node);
        const cnk_group_topic *t = topic_of(g, name);
        cnk_group_offset *o;
        for (size_t it = 0; t && rc == 0 && (o = cnk_map_next(&t->offsets, &it)) != NULL;) {
            key = key_of(g, t, o->partition);
            g->awaits_expiry |= hidden && !cnk_coord_other_topic(id, &o->topic_id);
            rc = hidden ? hide(m, key, o, id, out) : forget(m, key, id, out);
        }
    }
    for (size_t it = 0; !hidden && rc == 0 && cnk_pending_next(m, &it, &key);)
        if (cnk_text_equal(key.topic, name)) rc = forget(m, key, id, out);
    return rc;
}

int cnk_offsets_topic_deleted(cnk_groups *m, cnk_text name, const cnk_uuid *id, cnk_coord_out *out) {
    char buffer[PARKED_NAME_SIZE];
    out->clean = true;
    int rc = hide_or_forget(m, parked_name(name, id, buffer), id, out);
    if (rc == 0) rc = hide_or_forget(m, name, id, out);
    return rc == CHRONIK_ETOOLARGE ? 0 : rc; /* the rest expires */
}

/* Members drop a deleted topic from their subscriptions. So its offsets stay for one more round after the restore. */
static bool spare(const cnk_groups *m, cnk_group_offset *o) {
    const bool was_hidden = o->spared;
    o->spared = is_hidden(m, &o->topic_id);
    return was_hidden || o->spared;
}

/* A parked offset is needed as soon as a transaction replaces the plain one. */
static bool is_undecided(const cnk_group *g, const cnk_group_topic *t, const cnk_group_offset *o) {
    return cnk_pending_has(g->groups, cnk_group_id(g), (cnk_text){t->name, t->name_len}, o->partition) ||
           cnk_pending_has(g->groups, cnk_group_id(g), plain_name(t), o->partition);
}

/* Returns the time from which a copied offset ages. */
static int64_t copied_until_ms(const cnk_groups *m, const cnk_group_offset *o, int64_t now_ms) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_coord_image(m->instance), &o->topic_id);
    if (topic == NULL) return 0;
    return topic->settings.link == CNK_TOPIC_FOLLOWING ? now_ms : cnk_meta_promotion_of(topic).time_ms;
}

/* ClassicGroup.offsetExpirationCondition. */
static bool is_beyond(const cnk_groups *m, const cnk_group *g, const cnk_group_offset *o, int64_t limit_ms,
                      int64_t now_ms) {
    if (limit_ms < 0) limit_ms = INT64_MAX;
    bool simple = g->protocol_type == NULL, empty = g->state == CNK_COORD_EMPTY;
    if (!simple && !empty && (g->state != CNK_COORD_STABLE || strcmp(g->protocol_type, "consumer") != 0)) return false;
    const bool copied = o->expire_ms == CNK_COORD_COPIED;
    if (copied && now_ms - copied_until_ms(m, o, now_ms) <= limit_ms) return false;
    if (o->expire_ms >= 0 && !copied) return now_ms >= o->expire_ms;
    int64_t from = !simple && empty && g->state_ms >= 0 ? g->state_ms : o->commit_ms;
    if (g->part && empty && g->part->epoch_ms > from) from = g->part->epoch_ms;
    return now_ms - from >= limit_ms;
}

/* An offset with an expiry of its own waits, too, while a grace period keeps all. */
static bool expired(const cnk_groups *m, const cnk_group *g, const cnk_group_offset *o, const cnk_limit_verdict *v,
                    int64_t now_ms) {
    if (!is_beyond(m, g, o, v->rule, now_ms)) return false;

    const bool keeps_all = v->cause != CNK_HOLD_NONE && v->limit < 0;
    if (!keeps_all && is_beyond(m, g, o, v->limit, v->now_ms)) return true;

    cnk_coord_report(m->shard, CNK_LIMIT_OFFSETS, cnk_group_id(g), v);
    return false;
}

cnk_text cnk_coord_retried_queue(cnk_text group) {
    const cnk_text suffix = cnk_text_of(".retry");
    const bool fits = group.len > suffix.len && memcmp(group.p + group.len - suffix.len, suffix.p, suffix.len) == 0;
    return (cnk_text){group.p, fits ? group.len - suffix.len : 0};
}

/* The group QUEUE.retry marks the dead letters that were sent again. Without its offset, finished jobs would run again. */
static bool is_retry_position(const cnk_group *g, const cnk_group_topic *t, const cnk_group_offset *o) {
    const cnk_text name = cnk_coord_retried_queue(cnk_group_id(g));
    if (name.len == 0) return false;

    const cnk_meta_image *image = cnk_coord_image(g->groups->instance);
    const cnk_position position = {plain_name(t), o->topic_id, o->partition, o->offset};
    const cnk_position_verdict v = cnk_meta_position_judge(image, &position);
    if (v.state == CNK_POSITION_CURRENT) {
        const cnk_group_settings queue = cnk_meta_group_settings(image, name);
        if (v.topic->settings.dead_letters || strcmp(queue.dead_letter_topic, v.topic->name) == 0) return true;
    }
    return !cnk_coord_image_current(g->groups->instance);
}

static int expire_group(cnk_groups *m, cnk_group *g, const cnk_limit_verdict *verdict, cnk_coord_out *out,
                        size_t *looks) {
    const cnk_group_topic *t;
    cnk_group_offset *o;
    size_t left = 0;
    if (g->parts[CNK_GROUP_SHARE]) return 0;
    if (g->part && g->part->matching) return 0; /* its topics are not known yet */
    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;) {
        bool subscribed = cnk_group_subscribed(g, plain_name(t));
        for (size_t at = 0; (o = cnk_map_next(&t->offsets, &at)) != NULL; ++*looks) {
            const bool is_expired = !has_notes(t) && !spare(m, o) && !subscribed && !is_retry_position(g, t, o) &&
                                    expired(m, g, o, verdict, out->now_ms);
            const bool is_useless = has_notes(t) ? is_note_over(g, o) : is_outdated(g, t, o);
            if ((!is_expired && !is_useless) || is_undecided(g, t, o)) {
                left++;
                continue;
            }
            int rc = unpark(g, (cnk_text){t->name, t->name_len}, &o->topic_id, o->partition, out);
            if (rc == 0) rc = tombstone(g, t, o->partition, out);
            if (rc == CHRONIK_ETOOLARGE) return 0; /* the rest in the next round */
            if (rc != 0) return rc;
            if (is_expired) cnk_coord_report(m->shard, CNK_LIMIT_OFFSETS, cnk_group_id(g), NULL);
        }
    }
    if (left > 0 || g->state != CNK_COORD_EMPTY || cnk_pending_of_group(m, cnk_group_id(g))) return 0;
    int rc = cnk_groups_tombstone(g, out);
    return rc == CHRONIK_ETOOLARGE ? 0 : rc;
}

static int step_expire(void *machine, void *arg, cnk_coord_out *out) {
    cnk_groups *m = machine;
    size_t looks = 0;
    int rc = 0;
    (void)arg;
    out->clean = true;
    const cnk_limit_verdict verdict =
        cnk_coord_judge(m->shard, CNK_LIMIT_OFFSETS, m->shard->settings.offsets_retention_ms, out->now_ms);
    if (m->expiry_left == 0) m->expiry_left = m->groups.count;
    for (; m->expiry_left > 0 && looks < CNK_GROUPS_EXPIRE_MAX && rc == 0 && !cnk_list_empty(&m->order);
         m->expiry_left--, looks++) {
        cnk_group *g = CNK_CONTAINER(cnk_list_pop_front(&m->order), cnk_group, node);
        cnk_list_push_back(&m->order, &g->node);
        g->awaits_expiry = g->state != CNK_COORD_EMPTY;
        rc = expire_group(m, g, &verdict, out, &looks);
    }
    int64_t pause_ms = m->expiry_left > 0 ? CNK_GROUPS_PAUSE_MS : m->shard->settings.offsets_check_ms;
    cnk_coord_timer_set(m->shard, &m->expiry, out->now_ns + (uint64_t)pause_ms * UINT64_C(1000000));
    return rc;
}

static void on_expiry(cnk_coord_timer *timer) {
    cnk_groups *m = timer->arg;
    cnk_coord_event(m->instance, timer, step_expire, NULL);
}

void cnk_offsets_loaded(const cnk_group *g) {
    const cnk_group_topic *t;
    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;) {
        const cnk_group_offset *o = cnk_map_next(&t->offsets, &(size_t){0});
        if (o) (void)is_purged(g->groups, &o->topic_id);
    }
}

void cnk_offsets_expiry_start(cnk_groups *m) {
    uint64_t now = cnk_coord_now_ns(m->shard);
    m->expiry.fire = on_expiry;
    m->expiry.arg = m;
    cnk_coord_timer_set(m->shard, &m->expiry, now + (uint64_t)m->shard->settings.offsets_check_ms * UINT64_C(1000000));
}
