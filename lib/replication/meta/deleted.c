/* Deleted topics that can be restored. Two records of the metadata, little-endian; both need the feature `undo`:
 *
 *   HIDE     16 topic id · u32 epoch floor · i64 Unix time of the deletion · i64 Unix time until which it can be undone
 *            · u16 length · the deleter's principal, without NUL
 *   RESTORE  16 topic id · u32 name floor · i64 Unix time of the restore · in a snapshot, u32 restore floor, which may be missing
 *
 * HIDE takes a topic that is online and not deleted. RESTORE needs the topic's name to be free. DELETE purges.
 *
 * A snapshot has the deleted topics first, the oldest deletion first. Each topic's own records are followed by a RESTORE,
 * if it has such a time or floor, and then by its HIDE with the epoch floor 0. */
#include "replication/meta/deleted.h"

#include "platform/base/mem.h"
#include "replication/meta/internal.h"

const cnk_meta_topic *cnk_meta_deleted_by_id(const cnk_meta_image *image, const cnk_uuid *id) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(image, id);
    return topic && topic->deleted ? topic : NULL;
}

const cnk_meta_topic *cnk_meta_deleted_next(const cnk_meta_image *image, cnk_text name, size_t *it) {
    while (*it < image->deleted_count) {
        const cnk_meta_topic *topic = image->by_deletion[image->deleted_count - ++*it];
        if (cnk_text_equal(name, (cnk_text){topic->name, topic->name_len})) return topic;
    }
    return NULL;
}

bool cnk_meta_deleted_last(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    return topic->deleted->deleted_ms == image->by_deletion[image->deleted_count - 1]->deleted->deleted_ms;
}

cnk_final cnk_meta_deletion_final(const cnk_meta_topic *topic) {
    if (topic->internal) return CNK_FINAL_INTERNAL;
    if (topic->settings.view) return CNK_FINAL_VIEW;
    return topic->settings.undo_ms == 0 ? CNK_FINAL_OFF : CNK_FINAL_NO;
}

const char *cnk_meta_final_text(cnk_final final) {
    static const char *const texts[CNK_FINAL_COUNT] = {
        [CNK_FINAL_OFF] = "undo.ms is 0. Set it for the broker or the topic to make later deletions restorable.",
        [CNK_FINAL_PURGED] = "A purge was asked for.",
        [CNK_FINAL_INTERNAL] = "An internal topic cannot be restored.",
        [CNK_FINAL_VIEW] = "A view cannot be restored. Create it again from its source.",
        [CNK_FINAL_NO_ROOM] = "A disk is short of room, so the topic's room is freed at once.",
        [CNK_FINAL_LIMIT] = "The deletion has more than the 10,000 partitions that can be restored."};
    return (unsigned) final < CNK_FINAL_COUNT ? texts[final] : NULL;
}

/* ---- the records -------------------------------------------------------------------------------------------------- */

/* A principal that was cut short could be another user's. */
static bool is_recordable(cnk_text user) {
    return user.len == 0 || (user.len <= CNK_DELETER_BYTES_MAX && memchr(user.p, 0, user.len) == NULL);
}

void cnk_meta_hide_write(const cnk_uuid *id, uint32_t epoch_floor, int64_t deleted_ms, int64_t until_ms, cnk_text user,
                         cnk_writer *out) {
    if (user.len == 0 || !is_recordable(user)) user = (cnk_text){"", 0};
    cnk_write_uuid(out, id);
    cnk_write_le32(out, epoch_floor);
    cnk_write_le64(out, (uint64_t)deleted_ms);
    cnk_write_le64(out, (uint64_t)until_ms);
    cnk_write_le16(out, (uint16_t)user.len);
    cnk_write_bytes(out, user.p, user.len);
}

void cnk_meta_restore_write(const cnk_uuid *id, uint32_t name_floor, int64_t restored_ms, cnk_writer *out) {
    cnk_write_uuid(out, id);
    cnk_write_le32(out, name_floor);
    cnk_write_le64(out, (uint64_t)restored_ms);
}

/* Takes the reference in any case. */
static int replace(cnk_meta_image *image, cnk_meta_topic *topic) {
    const int rc = cnk_meta_image_replace(image, topic);
    if (rc != 0) cnk_meta_topic_unref(topic);
    return rc == CHRONIK_EEXIST ? CHRONIK_ECORRUPT : rc;
}

/* A restore needs a free name. So by then every topic that has had the name in between has come through here. */
int cnk_meta_floors_raise(cnk_meta_image *image, const cnk_meta_topic *leaving, uint32_t epoch_floor) {
    if (epoch_floor > image->epoch_floor) image->epoch_floor = epoch_floor;
    if (!leaving->online || leaving->deleted || epoch_floor == 0) return 0;
    const cnk_meta_topic *old;
    int rc = 0;
    for (size_t it = 0;
         rc == 0 && (old = cnk_meta_deleted_next(image, (cnk_text){leaving->name, leaving->name_len}, &it));) {
        cnk_meta_topic *topic = NULL;
        if (old->name_floor >= epoch_floor || (rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic)) != 0) continue;
        topic->name_floor = epoch_floor;
        rc = replace(image, topic);
    }
    return rc;
}

int cnk_meta_hide_apply(cnk_meta_image *image, cnk_reader *body) {
    const cnk_uuid id = cnk_read_uuid(body);
    const uint32_t epoch_floor = cnk_read_le32(body);
    const int64_t deleted_ms = (int64_t)cnk_read_le64(body), until_ms = (int64_t)cnk_read_le64(body);
    const uint16_t len = cnk_read_le16(body);
    const cnk_text user = {(const char *)cnk_read_bytes(body, len), len};
    const cnk_meta_topic *old = cnk_meta_topic_by_id(image, &id);
    if (body->error != 0 || old == NULL || image->features[CNK_FEATURE_UNDO] == 0 || epoch_floor > INT32_MAX ||
        !is_recordable(user))
        return CHRONIK_ECORRUPT;
    cnk_meta_topic *topic = NULL;
    int rc = cnk_meta_floors_raise(image, old, epoch_floor);
    if (rc == 0) rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic);
    if (rc != 0) return rc;
    topic->deleted = cnk_meta_deletion_new(deleted_ms, until_ms, user);
    if (topic->deleted) return replace(image, topic);
    cnk_meta_topic_unref(topic);
    return CHRONIK_ENOMEM;
}

/* Every topic of the name remembers the restore, since the restored one may be purged first. */
static int note_restore(cnk_meta_image *image, const cnk_meta_topic *restored) {
    const cnk_text name = {restored->name, restored->name_len};
    const cnk_meta_topic *old;
    int rc = 0;
    for (size_t it = 0; rc == 0 && (old = cnk_meta_deleted_next(image, name, &it));) {
        cnk_meta_topic *topic = NULL;
        if (old->restore_floor >= restored->name_floor || (rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic)) != 0)
            continue;

        topic->restore_floor = restored->name_floor;
        rc = replace(image, topic);
    }
    return rc;
}

int cnk_meta_restore_apply(cnk_meta_image *image, cnk_reader *body) {
    const cnk_uuid id = cnk_read_uuid(body);
    const uint32_t name_floor = cnk_read_le32(body);
    const int64_t restored_ms = (int64_t)cnk_read_le64(body);
    const uint32_t restore_floor = cnk_reader_left(body) > 0 ? cnk_read_le32(body) : 0;
    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    if (body->error != 0 || old == NULL || image->features[CNK_FEATURE_UNDO] == 0 || name_floor > INT32_MAX)
        return CHRONIK_ECORRUPT;
    cnk_meta_topic *topic = NULL;
    const bool in_snapshot = old->deleted == NULL;
    int rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic);
    if (rc != 0) return rc;
    cnk_free(topic->deleted);
    topic->deleted = NULL;
    topic->restored_ms = restored_ms;
    if (name_floor > topic->name_floor) topic->name_floor = name_floor;
    topic->restore_floor = in_snapshot ? restore_floor : topic->name_floor;

    rc = replace(image, topic);
    return rc != 0 || in_snapshot ? rc : note_restore(image, topic);
}
