/* Lists the store's segments and splits, deletes those that have only deleted records, and tells of the rest.
 *
 *     object                                                        fate
 *     of a topic that was purged before the erasure                 deleted, if no backup from before is left
 *     a segment before the first one of its partition's list        likewise; so is an orphan there
 *     a split from before the log's start, or of a compacted topic  deleted: the index can do without any object
 *     a segment that the log's start lies in                        stays
 *     of a topic that the metadata does not know                    stays: a recovery may have lost that topic
 *
 * The lists and the metadata still name the deleted objects. housekeeping/archive.c deletes them again after its delay, and forgets them.
 * Each node judges the partitions that it has, so several may delete the same object. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/erase/state.h"
#include "broker/housekeeping/orphans.h"
#include "storage/backup/backup.h"
#include "storage/segment/key.h"

enum { LIST, LISTED };

#define PREFIX "segments/"

/* The topic's id follows the first dot of an object's name, in hexadecimal. */
static bool read_topic_id(const char *key, cnk_uuid *ret_id) {
    static const char digits[] = "0123456789abcdef";
    const char *dot = strchr(strrchr(key, '/'), '.');
    if (!dot || strspn(dot + 1, digits) != 2 * sizeof ret_id->bytes) return false;
    for (size_t i = 0; i < sizeof ret_id->bytes; i++)
        ret_id->bytes[i] =
            (uint8_t)((strchr(digits, dot[1 + 2 * i]) - digits) * 16 + (strchr(digits, dot[2 + 2 * i]) - digits));
    return true;
}

static bool is_purged(const cnk_meta_image *image, const cnk_uuid *id) {
    for (size_t i = 0; image->remains && i < image->remains->count; i++)
        if (cnk_uuid_equal(&image->remains->at[i].id, id)) return true;
    return false;
}

static bool is_known(const cnk_meta_image *image, const cnk_uuid *id) {
    return cnk_meta_topic_any_by_id(image, id) || is_purged(image, id);
}

/* ---- the job ---- */

typedef enum fate { STAYS, GOES, GOES_WITH_BACKUPS, HELD } fate;

static fate judge_of_topic(erase_run *r, const cnk_meta_topic *topic, const char *key) {
    cnk_segment_name name = {.topic_id = topic->id};
    cnk_segment segment;

    /* Azure drops the dots at the end of the topic's name. The id in the key has found the topic. */
    const int name_len = (int)strnlen(topic->name, strcspn(key + strlen(PREFIX), "/"));
    const size_t len = (size_t)snprintf(name.place, sizeof name.place, PREFIX "%.*s/", name_len, topic->name);
    const long number = strncmp(key, name.place, len) == 0 ? strtol(key + len, NULL, 10) : -1;
    erase_log *log = number >= 0 && number < topic->partition_count
                         ? cnk_map_get(&r->log_of, topic->partitions[number].stream)
                         : NULL;
    if (!log) return STAYS;
    snprintf(name.place + len, sizeof name.place - len, "%d/", (int)number);
    if (strncmp(key, name.place, strlen(name.place)) != 0) return STAYS;
    const char *rest = key + strlen(name.place);
    if (strncmp(rest, "index/", 6) == 0)
        return log->compacted || strtoll(rest + 6, NULL, 16) < log->start ? GOES : STAYS;
    if (!cnk_segment_key_parse(&name, key, &segment) || cnk_is_page(&segment)) return STAYS; /* a page has no records */
    if (segment.section.end_offset <= log->dropped_to) return GOES_WITH_BACKUPS;
    if (segment.section.end_offset <= log->start) return HELD;
    log->splits_segment |= segment.section.first_offset < log->start;
    log->has_segments = true;
    return STAYS;
}

static fate judge(erase_run *r, const char *key) {
    cnk_uuid id;
    if (!read_topic_id(key, &id)) return STAYS;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(r->image, &id);
    if (topic) return judge_of_topic(r, topic, key);
    if (is_purged(r->image, &id)) return GOES_WITH_BACKUPS;
    if (!is_known(r->objects.image, &id) && r->objects.orphans++ == 0)
        snprintf(r->objects.orphan, sizeof r->objects.orphan, "%s", key);
    return STAYS;
}

static int note_key(void *arg, const chronik_store_object *object) {
    cnk_eraser *e = arg;
    erase_run *r = &e->run;
    if (cnk_erase_stops(e)) return CHRONIK_ESHUTDOWN;
    const fate f = strlen(object->key) < sizeof r->objects.after ? judge(r, object->key) : STAYS;
    const bool goes = f == GOES || (f == GOES_WITH_BACKUPS && r->all_backed_up);
    r->objects.held += f != STAYS && !goes;
    if (!goes) return 0;
    cnk_write_bytes(&r->objects.dead, object->key, strlen(object->key) + 1);
    return r->objects.dead.error ? r->objects.dead.error : ++r->objects.dead_count == CNK_SWEEP_KEYS;
}

static int list_more(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_writer_free(&r->objects.dead);
    cnk_writer_growing(&r->objects.dead, 0);
    r->objects.dead_at = r->objects.dead_count = 0;
    const char *after = r->objects.after[0] ? r->objects.after : NULL;
    const int rc = e->broker->options.store->list(e->broker->options.store_self, PREFIX, after, note_key, e, &r->error);
    r->objects.listed = rc == 0;
    r->objects.claimed = false;
    return rc > 0 ? 0 : rc;
}

/* Nothing is deleted in a store of another cluster, or by a directory that has been recovered elsewhere. */
static int delete_next(cnk_eraser *e) {
    erase_run *r = &e->run;
    const char *key = (const char *)r->objects.dead.data + r->objects.dead_at;
    int rc = r->objects.claimed ? 0 : cnk_broker_store_claim(e->broker, &r->objects.target, &r->error);
    if (!rc && !r->objects.claimed)
        rc = cnk_backup_superseded(e->broker->options.store, e->broker->options.store_self,
                                   &e->broker->options.directory_id, e->broker->options.recoveries, &r->error);
    r->objects.claimed = rc == 0;
    r->objects.dead_at += strlen(key) + 1;
    snprintf(r->objects.after, sizeof r->objects.after, "%s", key);
    return rc ? rc : e->broker->options.store->remove(e->broker->options.store_self, key, &r->error);
}

static int64_t sweep_step(chronik_job *job) {
    cnk_eraser *e = CNK_CONTAINER(job, cnk_eraser, job);
    erase_run *r = &e->run;
    const bool deletes = r->objects.dead_at < r->objects.dead.len;
    if (!deletes && r->objects.listed) return CHRONIK_JOB_DONE;
    r->code = cnk_erase_stops(e) ? CHRONIK_ESHUTDOWN : deletes ? delete_next(e) : list_more(e);
    return r->code ? CHRONIK_JOB_DONE : 0;
}

/* ---- the step ---- */

static bool sweep_begin(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_shard *shard = cnk_erase_shard(e);
    cnk_meta_image_unref(r->objects.image);
    cnk_writer_free(&r->objects.dead);
    memset(&r->objects, 0, sizeof r->objects);
    r->objects.image = cnk_meta_image_ref(shard->image);
    r->objects.target = cnk_shard_store_target(shard);
    (void)cnk_erase_wait(e, 1, "objects to be deleted");
    return cnk_erase_job(e, CHRONIK_LANE_REMOTE, sweep_step, LISTED);
}

static void tell(cnk_eraser *e) {
    const erase_run *r = &e->run;
    if (r->objects.held > 0)
        cnk_erase_remain(e, ERASE_ALL_NODES, "segment",
                         "Segments of deleted records stay while an older backup or an absent node may need them. "
                         "They go after their usual delay.");
    if (r->objects.orphans > 0)
        cnk_erase_remain(
            e, ERASE_ALL_NODES, "orphan",
            "Objects of topics that the cluster does not know stay (%zu), such as %s. Delete them in the object store.",
            r->objects.orphans, r->objects.orphan);
    for (const erase_log *log = r->logs; log && log < r->logs + r->log_count; log++) {
        if (log->splits_segment)
            cnk_erase_remain(e, ERASE_ALL_NODES, "segment",
                             "Partition %d of %s starts at offset %" PRId64
                             ", inside a segment. Its deleted records stay until all of the segment is deleted.",
                             (int)log->number, log->topic->name, log->start);
        if (log->has_segments && log->compacted)
            cnk_erase_remain(
                e, ERASE_ALL_NODES, "uncompacted",
                "Topic %s has records in the object store, which compaction does not reach. Trim it to delete them.",
                log->topic->name);
    }
}

bool cnk_erase_store_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    const int32_t node = cnk_erase_node(e);
    cnk_uuid id;
    if (cnk_broker_lacks_store(e->broker) || (!e->broker->options.store && !cnk_uuid_is_zero(&r->image->store_id))) {
        cnk_erase_remain(e, node, "store",
                         "The node does not have the cluster's object store. Give it that, and erase again.");
        return true;
    }
    if (!e->broker->options.store) return true;
    if (r->stage == LIST) return sweep_begin(e);
    if (r->code) {
        cnk_erase_remain(e, node, "store", "The object store could not be cleaned; erase again: %s",
                         cnk_erase_job_failure(e));
        return true;
    }
    if (r->objects.orphans > 0 && read_topic_id(r->objects.orphan, &id) && is_known(cnk_erase_shard(e)->image, &id))
        return sweep_begin(e); /* the topic was made during the listing */
    tell(e);
    return true;
}
