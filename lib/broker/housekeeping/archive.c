/* Moves old records to the object store, and deletes objects there. replica/manifest.c keeps the list of a partition's objects.
 *
 *   packs have enough records behind the last segment ──► upload ──► the partition's log records the segment
 *   the list has a page's worth of new rows ──► put the page, read it back ──► the log folds the rows into one
 *   a page has become the first row ──► read it ──► the log unfolds it
 *   all records of a segment are deleted ──► the log drops it ──► an hour later: delete the object ──► the log forgets it
 *
 * - Only the leader uploads and deletes. If it has lost the lead when an upload ends, it deletes the object again. A crash may
 *   leave an object that no list has. A weekly sweep deletes it (orphans.c).
 * - Each replica opens a new segment, and looks for it again just before it deletes its own copy. If the object is lost, the replica
 *   uploads it again.
 * - Uploads are late: when a partition has a long segment's worth of records, or when the disk needs room. So objects are long
 *   and requests are few.
 * - Partitions take turns for the tasks, so that a few busy ones cannot keep the others out of the store.
 * - A reader that found a segment before it was dropped has an hour to finish.
 * - All this goes on for a deleted topic that can be restored.
 * - The metadata keeps the name of a purged topic until its leader has deleted the topic's objects, also after an hour.
 * - Kept backups lengthen both delays (backup_keep.c).
 * - A store that belongs to another cluster is not touched (backup/owner.c), nor is one without the recorded id (store_watch.c).
 *
 * Owner: the shard's thread. A task belongs to its job until `done`. */
#include <stdio.h>
#include <string.h>

#include "broker/housekeeping/archive.h"
#include "broker/housekeeping/backup_keep.h"
#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/op_backup.h"
#include "broker/housekeeping/orphans.h"
#include "broker/housekeeping/state.h"
#include "broker/housekeeping/store_watch.h"
#include "broker/shard/features.h"
#include "broker/shard/look.h"
#include "broker/shard/problems.h"
#include "broker/shard/publish.h"
#include "broker/shard/tiered.h"
#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/replica/erase.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"
#include "storage/tier/space.h"

#define LOOKS_MAX 1000u /* partitions in one go */
#define PAUSE_NS UINT64_C(1000000)
#define AGAIN_NS UINT64_C(5000000)
#define TASKS_MAX 4u  /* uploads and deletions */
#define CHECKS_MAX 3u /* beside them */
#define DELETES_MAX 32u
#define DROPPED_KEPT_MAX 100000u /* for kept backups; a list has to fit into a checkpoint */
#define PAUSE_MAX_S 256u         /* after failures; the first pause is a second */
#define SEGMENT_MIN (UINT64_C(1) << 20)
#define SEGMENT_MAX (UINT64_C(64) << 20)
#define OURS_NS UINT64_C(60000000000)
#define PAGE_PAUSE_ROUNDS 60u /* after a failure */
#define LEVEL_PAGES 2         /* of the feature */

typedef enum task_kind { UPLOAD, DELETE, CHECK, SWEEP, FOLD, UNFOLD, ORPHANS } task_kind;

typedef struct task {
    chronik_job job;
    cnk_shard *shard;
    task_kind kind;
    uint64_t stream;
    cnk_segment_name name;
    cnk_store_target target;
    cnk_tier_upload upload;
    uint64_t pending_bytes;  /* UPLOAD */
    bool in_vain;            /* UPLOAD: the entries have no record, or only those of an open transaction */
    bool orphan;             /* DELETE: of an upload that came to nothing */
    bool replaced;           /* CHECK: the object was lost, and is there again */
    cnk_meta_remain remain;  /* SWEEP */
    cnk_writer listed;       /* SWEEP: keys, each with its NUL */
    cnk_stored_segment page; /* UNFOLD, and DELETE of a page */
    cnk_segment *segments;   /* of the page */
    cnk_orphans *orphans;
    size_t count;
    char keys[DELETES_MAX][CNK_TIER_KEY_BYTES];
    uint64_t end_index;
    int code;
    chronik_error error;
} task;

struct cnk_archive {
    cnk_shard *shard;
    cnk_deadline deadline;
    size_t it; /* in shard->partitions */
    uint32_t running, checking;
    cnk_list unchecked; /* partitions that wait for their turn to check a segment */
    cnk_list waiting;   /* and for another task */
    bool sweeps, seeks_orphans;
    uint64_t sweep_ns;     /* not before */
    size_t remain_index;   /* the deleted topic that was looked at last */
    uint64_t seen, stored; /* partitions with records for the store: in this round so far, and in the last one */
    cnk_list again;        /* partitions that may have more, looked at before the round comes to them */
    cnk_deadline again_due;
};

static void on_due(cnk_deadline *deadline);
static void on_again(cnk_deadline *deadline);
static void give_turns(cnk_archive *a, cnk_list *queue, const uint32_t *running, uint32_t most);

int cnk_housekeeping_archive_new(cnk_shard *shard) {
    shard->housekeeping->archive = cnk_calloc(1, sizeof *shard->housekeeping->archive);
    if (shard->housekeeping->archive == NULL) return CHRONIK_ENOMEM;
    shard->housekeeping->archive->shard = shard;
    shard->housekeeping->archive->deadline.fire = on_due;
    shard->housekeeping->archive->again_due.fire = on_again;
    cnk_list_init(&shard->housekeeping->archive->again);
    cnk_list_init(&shard->housekeeping->archive->unchecked);
    cnk_list_init(&shard->housekeeping->archive->waiting);
    return 0;
}

void cnk_housekeeping_archive_free(cnk_shard *shard) {
    cnk_free(shard->housekeeping->archive);
    shard->housekeeping->archive = NULL;
}

static void due_in(cnk_archive *a, uint64_t ns) {
    cnk_shard *shard = a->shard;
    if (shard->stopping || shard->fenced || shard->broker->options.store == NULL || a->deadline.slot != 0) return;
    if (cnk_backup_is_read_only(shard->broker->options.store) || cnk_broker_only_looks(shard->broker)) return;
    if (cnk_shard_deadline_set(shard, &a->deadline, cnk_shard_now_ns(shard) + ns) != 0) cnk_shard_retry_later(shard);
}

static uint64_t round_ns(const cnk_shard *shard) {
    return (uint64_t)shard->broker->options.store_check_ms * UINT64_C(1000000);
}

void cnk_housekeeping_archive_start(cnk_shard *shard) {
    due_in(shard->housekeeping->archive, round_ns(shard));
    cnk_housekeeping_store_watch_start(shard);
}

/* The last task may not have been all. What it has proposed is committed by then, mostly. */
static void look_again(cnk_archive *a, cnk_partition *p) {
    if (!cnk_list_linked(&p->housekeeping->archive.again_node))
        cnk_list_push_back(&a->again, &p->housekeeping->archive.again_node);
    if (a->shard->stopping || a->again_due.slot != 0) return;
    cnk_shard_deadline_set_reserved(a->shard, &a->again_due,
                                    cnk_shard_now_ns(a->shard) + AGAIN_NS); /* else in its round */
}

/* ---- the store: jobs ------------------------------------------------------------------------------------------------- */

/* 0, or the store is not this cluster's, or does not answer, or this directory has been recovered elsewhere. Deletions ask once a minute.
 * Uploads always ask: a directory may have been unmounted. */
static int claim(const task *k, chronik_error *err) {
    cnk_broker *broker = k->shard->broker;
    const cnk_broker_options *o = &broker->options;
    const uint64_t now_ns = broker->io->jobs_ops->now_ns(broker->io->jobs);
    if ((k->kind == DELETE || k->kind == SWEEP) && now_ns < atomic_load(&broker->store_ours_ns)) return 0;
    int rc = cnk_broker_store_claim(broker, &k->target, err);
    if (rc == 0) rc = cnk_backup_superseded(o->store, o->store_self, &o->directory_id, o->recoveries, err);
    if (rc == 0) atomic_store(&broker->store_ours_ns, now_ns + OURS_NS);
    return rc;
}

static int delete_objects(task *k) {
    const cnk_broker_options *o = &k->shard->broker->options;
    int rc = 0;
    for (size_t i = 0; i < k->count && rc == 0; i++) rc = o->store->remove(o->store_self, k->keys[i], &k->error);
    return rc;
}

/* The page goes last. If it cannot be found, an earlier try has done it all, or its segments are orphans now. */
static int delete_page(task *k) {
    const cnk_broker_options *o = &k->shard->broker->options;
    const cnk_segment *page = &k->page.segment;
    char key[CNK_TIER_KEY_BYTES];
    int rc = cnk_tier_page_get(o->tier, k->stream, &k->name, page, &k->error, &k->segments);
    if (rc == CHRONIK_ECORRUPT) return delete_objects(k);
    for (uint32_t i = k->page.unfolded ? page->page.count - 1 : 0; rc == 0 && i < page->page.count; i++) {
        cnk_segment_key(&k->name, &k->segments[i], key);
        rc = o->store->remove(o->store_self, key, &k->error);
    }
    return rc ? rc : delete_objects(k);
}

static int note_key(void *arg, const chronik_store_object *object) {
    task *k = arg;
    char id[2 * sizeof k->remain.id.bytes + 3];
    cnk_segment_key_id(&k->remain.id, id);
    const char *name = strrchr(object->key, '/');
    if (!name || !strstr(name, id)) return 0;
    cnk_write_bytes(&k->listed, object->key, strlen(object->key) + 1);
    return k->listed.error ? k->listed.error : ++k->count == CNK_SWEEP_KEYS;
}

static int sweep(task *k) {
    const cnk_broker_options *o = &k->shard->broker->options;
    char prefix[CNK_TOPIC_NAME_MAX + 16];
    int rc = 1;
    snprintf(prefix, sizeof prefix, "segments/%s/", k->remain.name);
    while (rc > 0) {
        k->count = 0;
        cnk_writer_growing(&k->listed, 0);
        rc = o->store->list(o->store_self, prefix, NULL, note_key, k, &k->error);
        for (const char *key = (const char *)k->listed.data; rc >= 0 && k->count-- > 0; key += strlen(key) + 1) {
            const int deleted = o->store->remove(o->store_self, key, &k->error);
            if (deleted) rc = deleted;
        }
        cnk_writer_free(&k->listed);
    }
    return rc;
}

static int check(task *k) {
    const cnk_broker_options *o = &k->shard->broker->options;
    int rc = cnk_tier_segment_check(o->tier, k->stream, &k->error);
    if (rc == CHRONIK_ECORRUPT && !k->target.unsure) {
        chronik_error why = CHRONIK_ERROR_INIT;
        rc = claim(k, &why);
        if (rc == 0) rc = cnk_tier_segment_replace(o->tier, k->stream, o->store, o->store_self, &why);
        if (rc != 0) k->error = why;
        k->replaced = rc == 0;
    }
    if (rc != 0 && rc != CHRONIK_ENOTFOUND) cnk_tier_upload_failed(o->tier);
    return rc;
}

static int carry_out(task *k) {
    const cnk_broker_options *o = &k->shard->broker->options;
    switch (k->kind) {
    case UPLOAD: return cnk_tier_upload_run(o->tier, &k->upload, &k->error);
    case DELETE: return cnk_is_page(&k->page.segment) ? delete_page(k) : delete_objects(k);
    case CHECK: return check(k);
    case SWEEP: return sweep(k);
    case FOLD: return cnk_tier_page_put(o->tier, &k->upload, &k->name, k->segments, (uint32_t)k->count, &k->error);
    case UNFOLD: return cnk_tier_page_get(o->tier, k->stream, &k->name, &k->page.segment, &k->error, &k->segments);
    case ORPHANS: return cnk_housekeeping_orphans_step(k->orphans, o->store, o->store_self, &k->error);
    }
    return CHRONIK_EINVAL;
}

static int64_t step(chronik_job *job) {
    task *k = CNK_CONTAINER(job, task, job);
    cnk_tier *tier = k->shard->broker->options.tier;
    k->code = k->kind == CHECK || k->kind == UNFOLD ? 0 : claim(k, &k->error);
    if (k->code != 0 && k->kind == UPLOAD) cnk_tier_upload_failed(tier);
    if (k->code == 0) {
        k->code = carry_out(k);
        k->in_vain = k->kind == UPLOAD && k->code == CHRONIK_ENOTFOUND && k->upload.segment.bytes == 0;
    }
    if (k->code != 0 && k->kind == FOLD) cnk_tier_upload_failed(tier);
    return CHRONIK_JOB_DONE;
}

static void make_key(void *arg, const cnk_segment *segment, char *ret_key) {
    cnk_segment_key(&((const task *)arg)->name, segment, ret_key);
}

/* ---- tasks ------------------------------------------------------------------------------------------------------------ */

static void done(chronik_job *job);
static void swept(chronik_job *job);
static void orphans_swept(chronik_job *job);

static void submit(task *k) {
    const chronik_io *io = k->shard->broker->io;
    k->job = (chronik_job){.loop = k->shard->loop, .step = step};
    k->job.done = k->kind == SWEEP ? swept : k->kind == ORPHANS ? orphans_swept : done;
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &k->job);
}

static task *task_new(cnk_shard *shard, task_kind kind) {
    task *k = cnk_calloc(1, sizeof *k);
    if (k == NULL) return NULL;
    k->shard = shard;
    k->kind = kind;
    k->target = cnk_shard_store_target(shard);
    cnk_shard_hold(shard);
    return k;
}

static void task_free(task *k) {
    cnk_shard *shard = k->shard;
    cnk_housekeeping_orphans_free(k->orphans);
    cnk_free(k->segments);
    cnk_free(k);
    cnk_shard_release(shard);
}

static cnk_segment_name name_of(const cnk_partition *p, const cnk_meta_topic *topic) {
    cnk_segment_name name = {.topic_id = topic->id};
    snprintf(name.place, sizeof name.place, "segments/%s/%d/", topic->name, (int)p->number);
    return name;
}

static task *begin(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic, task_kind kind) {
    const cnk_broker_options *o = &a->shard->broker->options;
    if (kind == CHECK ? a->checking >= CHECKS_MAX : a->running >= TASKS_MAX) {
        if (kind != CHECK && !cnk_list_linked(&p->housekeeping->archive.again_node))
            cnk_list_push_back(&a->waiting, &p->housekeeping->archive.again_node);
        return NULL;
    }
    task *k = task_new(a->shard, kind);
    if (k == NULL) return NULL;
    k->stream = p->stream;
    k->name = name_of(p, topic);
    k->upload = (cnk_tier_upload){.store = o->store,
                                  .store_self = o->store_self,
                                  .group = p->stream,
                                  .term = cnk_replica_term(p->replica),
                                  .key = make_key,
                                  .arg = k};
    p->housekeeping->archive.busy = true;
    if (kind != CHECK) p->housekeeping->archive.uploads_next = kind != UPLOAD;
    ++*(kind == CHECK ? &a->checking : &a->running);
    return k;
}

static const char *reason(const task *k) { return k->error.text[0] ? k->error.text : chronik_strerror(k->code); }

static void recorded(task *k, cnk_partition *p) {
    const bool leads = cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER &&
                       cnk_replica_term(p->replica) == k->upload.term;
    if (!leads)
        k->code = CHRONIK_ENOTLEADER;
    else if (k->kind == FOLD)
        k->code = cnk_replica_manifest_fold(p->manifest, p->replica, &k->upload.segment);
    else if (k->kind == UNFOLD) /* or it is read again */
        (void)cnk_replica_manifest_unfold(p->manifest, p->replica, &k->page.segment, k->segments);
    else
        k->code = cnk_replica_manifest_record(&p->manifest, k->shard->broker->options.tier, p->replica, &k->name,
                                              &k->upload.segment);
}

/* The upload is nobody's: the same task deletes it. */
static void undo(task *k) {
    cnk_segment_key(&k->name, &k->upload.segment, k->keys[0]);
    k->count = 1;
    k->kind = DELETE;
    k->orphan = true;
    k->error = (chronik_error)CHRONIK_ERROR_INIT;
    submit(k);
}

static const char *topic_name_of(const cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    return topic ? topic->name : "";
}

static void succeeded(cnk_partition *p) {
    if (p->housekeeping->archive.failures > 0)
        cnk_shard_problem_clear(p->shard, CNK_PROBLEM_UPLOAD_FAILING, topic_name_of(p));
    p->housekeeping->archive.failures = 0;
}

static void failed(const task *k, cnk_partition *p) {
    const uint64_t pause_ns = cnk_backoff(1, p->housekeeping->archive.failures, PAUSE_MAX_S) * UINT64_C(1000000000);
    p->housekeeping->archive.failures++;
    if (k->kind == UPLOAD && k->code == CHRONIK_ECORRUPT)
        cnk_shard_problem(k->shard, CNK_PROBLEM_UPLOAD_FAILING, topic_name_of(p),
                          "%s: an upload was damaged, on this disk or on its way, and will be tried again. "
                          "`chronikd fsck` checks the disk: %s",
                          k->name.place, reason(k));
    else
        cnk_shard_problem(k->shard, CNK_PROBLEM_UPLOAD_FAILING, topic_name_of(p),
                          "%s: the object store could not be used, and will be tried again: %s", k->name.place,
                          reason(k));
    if (k->kind == FOLD || k->kind == UNFOLD) /* uploads do not wait for pages */
        p->housekeeping->archive.page_ns = cnk_shard_now_ns(k->shard) + PAGE_PAUSE_ROUNDS * round_ns(k->shard);
    else
        p->housekeeping->archive.from_ns = cnk_shard_now_ns(k->shard) + pause_ns;
}

static void done(chronik_job *job) {
    task *k = CNK_CONTAINER(job, task, job);
    cnk_shard *shard = k->shard;
    cnk_archive *a = shard->housekeeping->archive;
    cnk_partition *p = cnk_shard_partition(shard, k->stream);
    if (p && !cnk_uuid_equal(&p->topic_id, &k->name.topic_id)) p = NULL;
    const bool uploaded = k->code == 0 && (k->kind == UPLOAD || k->kind == FOLD);
    if (uploaded || (k->code == 0 && k->kind == UNFOLD)) recorded(k, p);
    if (uploaded && k->code != 0 && !shard->stopping) {
        undo(k);
        return;
    }
    if (k->code == 0 && k->kind == DELETE && !k->orphan && p && p->manifest && p->replica)
        (void)cnk_replica_manifest_forget(p->manifest, p->replica, k->end_index); /* else they are deleted again */
    if (p) p->housekeeping->archive.busy = false;
    if (p && k->in_vain) {
        p->housekeeping->archive.in_vain.first_index = k->upload.first_index;
        p->housekeeping->archive.in_vain.bytes = k->pending_bytes;
        p->housekeeping->archive.in_vain.end = k->upload.end;
    }
    if (p && (k->code == 0 || k->code == CHRONIK_ENOTFOUND || k->code == CHRONIK_ENOTLEADER))
        succeeded(p);
    else if (p && !shard->stopping)
        failed(k, p);
    if (p && k->code == 0 && p->life != CNK_LIFE_DROPPING) look_again(a, p);
    if (k->replaced)
        cnk_shard_notice(shard, CHRONIK_EIO, "the object store had lost an object, which has been uploaded again: %s",
                         k->error.text);
    --*(k->kind == CHECK ? &a->checking : &a->running);
    give_turns(a, &a->unchecked, &a->checking, CHECKS_MAX);
    if (k->code == 0 || k->in_vain) give_turns(a, &a->waiting, &a->running, TASKS_MAX); /* else in the next round */
    task_free(k);
}

static void swept(chronik_job *job) {
    task *k = CNK_CONTAINER(job, task, job);
    cnk_shard *shard = k->shard;
    cnk_archive *a = shard->housekeeping->archive;
    cnk_publisher *pub = shard->broker->publisher;
    cnk_meta_command command;
    uint64_t index;
    if (k->code == 0 && !shard->stopping) {
        cnk_meta_command_init(&command);
        cnk_meta_command_remains_gone(&command, &k->remain);
        /* Where it cannot be noted, somebody looks again. */
        (void)cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
        cnk_meta_command_free(&command);
    }
    a->sweep_ns = cnk_shard_now_ns(shard) + (k->code ? UINT64_C(60000000000) : 0);
    a->sweeps = false;
    task_free(k);
}

/* Objects that were dropped by then are needed by no reader and no kept backup. */
static int64_t deletable_until_ms(cnk_shard *shard, size_t dropped_count) {
    const int64_t keep_ms = dropped_count > DROPPED_KEPT_MAX ? 0 : cnk_housekeeping_backup_keep_ms(shard);
    const cnk_limit_verdict delay = cnk_housekeeping_grace_waived(shard, shard->broker->options.store_delete_ms);

    CNK_ASSERT(delay.limit >= 0 && keep_ms >= 0);
    return delay.now_ms - delay.limit - keep_ms;
}

/* The list has no order. The search goes on behind the last find, so a topic whose objects cannot be deleted holds up no other. */
static const cnk_meta_remain *take_due_remain(cnk_archive *a, const cnk_meta_remains *remains) {
    const int64_t due_ms = deletable_until_ms(a->shard, 0);
    for (size_t looked = 0; looked < remains->count; looked++) {
        a->remain_index = (a->remain_index + 1) % remains->count;
        if (remains->at[a->remain_index].deleted_ms <= due_ms) return &remains->at[a->remain_index];
    }
    return NULL;
}

/* On shard 0 of the node that leads the metadata. */
static void sweep_due(cnk_archive *a) {
    cnk_shard *shard = a->shard;
    const cnk_meta_remains *remains = shard->index == 0 ? shard->image->remains : NULL;
    if (!remains || remains->count == 0 || a->sweeps || cnk_shard_now_ns(shard) < a->sweep_ns) return;
    if (cnk_replica_role_of(cnk_publisher_replica(shard->broker->publisher)) != CNK_ROLE_LEADER) return;
    const cnk_meta_remain *due = take_due_remain(a, remains);
    task *k = due ? task_new(shard, SWEEP) : NULL;
    if (k == NULL) return;

    CNK_ASSERT(cnk_meta_topic_any_by_id(shard->image, &due->id) == NULL);
    k->remain = *due;
    a->sweeps = true;
    submit(k);
}

static void orphans_swept(chronik_job *job) {
    task *k = CNK_CONTAINER(job, task, job);
    cnk_shard *shard = k->shard;
    if (k->code > 0 && !shard->stopping && !shard->fenced) {
        submit(k);
        return;
    }
    if (cnk_housekeeping_orphans_deleted(k->orphans) > 0)
        cnk_shard_notice(shard, 0, "%s: deleted %zu objects that were uploaded and never recorded", k->name.place,
                         cnk_housekeeping_orphans_deleted(k->orphans));
    if (k->code < 0 && !shard->stopping)
        cnk_shard_notice(shard, CHRONIK_EIO,
                         "%s: the search for unused objects has ended early, and is repeated in a week: %s",
                         k->name.place, reason(k));
    shard->housekeeping->archive->seeks_orphans = false;
    task_free(k);
}

/* Each partition's week ends at a moment of its own. That goes by the wall clock, so restarts and elections do not put it off. One
 * sweep runs at a time, beside the partition's other tasks. A partition without a list may have an orphan of its first upload. */
static void orphans_due(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    const int64_t day_ms = a->shard->broker->options.store_orphan_ms, now_ms = cnk_shard_wall_ms(a->shard);
    const int64_t shift_ms = (int64_t)((p->stream & UINT32_MAX) * UINT64_C(2654435761) % (uint64_t)(7 * day_ms));
    const int64_t week = 1 + (now_ms + shift_ms) / (7 * day_ms);
    const int64_t start = cnk_log_start(cnk_replica_log(p->replica));
    const bool has_list = p->manifest && p->manifest->end_index > 0;
    const bool may_have_orphans = has_list || (topic->settings.stored && start > 0);

    if (p->housekeeping->archive.week == 0 || !may_have_orphans || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER)
        p->housekeeping->archive.week = week;
    if (p->housekeeping->archive.week == week || a->seeks_orphans || cnk_replica_manifest_busy(p->manifest)) return;

    const cnk_manifest empty = {.name = name_of(p, topic)}, *list = has_list ? p->manifest : &empty;
    const int64_t old_ms = cnk_housekeeping_grace_waived(a->shard, day_ms).now_ms - day_ms;
    cnk_orphans *orphans = cnk_housekeeping_orphans_new(list, cnk_replica_term(p->replica), start, old_ms);
    task *k = orphans ? task_new(a->shard, ORPHANS) : NULL;
    if (k == NULL) {
        cnk_housekeeping_orphans_free(orphans);
        return;
    }
    k->name = list->name;
    k->orphans = orphans;
    if (!topic->settings.searchable) cnk_housekeeping_orphans_add_splits(orphans);
    p->housekeeping->archive.week = week;
    a->seeks_orphans = true;
    submit(k);
}

/* ---- what there is to do --------------------------------------------------------------------------------------------- */

/* So long that what is here only takes a quarter of the disk's share at most. */
static uint64_t segment_bytes(const cnk_archive *a) {
    const cnk_broker_options *o = &a->shard->broker->options;
    const uint64_t partitions = (a->seen > a->stored ? a->seen : a->stored) * a->shard->broker->shard_count;
    if (o->store_segment_bytes > 0) return o->store_segment_bytes;
    const uint64_t bytes = o->store_local_bytes / 4 / (partitions ? partitions : 1);
    return bytes < SEGMENT_MIN ? SEGMENT_MIN : bytes > SEGMENT_MAX ? SEGMENT_MAX : bytes;
}

/* A full list would ignore the segment, and the same records would be uploaded again and again. A damaged replica may lack records that the
 * others have. Its segments would pass them over, and a new replica copies only what is behind the last segment. */
static bool may_upload(const cnk_archive *a, const cnk_partition *p) {
    if (p->manifest && p->manifest->count >= CNK_MANIFEST_ROWS_MAX) return false;
    return cnk_replica_config_of(p->replica)->new_.count == 1 ||
           !(p->damaged || cnk_tier_stream_damaged(a->shard->broker->options.tier, p->stream));
}

static void upload(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_broker_options *o = &a->shard->broker->options;
    const uint64_t next = cnk_replica_manifest_next(p->manifest), enough = segment_bytes(a);
    const cnk_tier_pending pending = cnk_tier_pending_of(o->tier, p->stream, next);
    a->seen += pending.bytes > 0;
    const bool is_rest = topic->deleted && pending.bytes >= SEGMENT_MIN; /* no more records will come */
    if (pending.bytes == 0 || (pending.bytes < enough && !pending.presses && !is_rest)) return;
    const int64_t end = cnk_log_last_stable(cnk_replica_log(p->replica));
    if (p->housekeeping->archive.in_vain.first_index == next &&
        p->housekeeping->archive.in_vain.bytes == pending.bytes && p->housekeeping->archive.in_vain.end == end)
        return;
    if (cnk_tier_space_is_being_made(o->tier)) return;
    if (!may_upload(a, p) || !cnk_shard_feature_ready(a->shard, CNK_FEATURE_SEGMENTS)) return;
    if (!cnk_housekeeping_store_chosen(a->shard) || cnk_shard_store_target(a->shard).unsure) return;
    task *k = begin(a, p, topic, UPLOAD);
    if (k == NULL) return;
    k->upload.first_index = next;
    k->upload.end = end;
    k->pending_bytes = pending.bytes;
    k->upload.bytes_max = enough;
    submit(k);
}

static bool fold_if_due(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    size_t first = 0;
    const uint32_t count =
        cnk_replica_manifest_foldable(p->manifest, a->shard->broker->options.store_page_segments, &first);
    if (count == 0 || !cnk_shard_feature_level_ready(a->shard, CNK_FEATURE_SEGMENTS, LEVEL_PAGES)) return false;
    cnk_segment *segments = cnk_malloc(count * sizeof *segments);
    task *k = segments ? begin(a, p, topic, FOLD) : NULL;
    if (k == NULL) {
        cnk_free(segments);
        return false;
    }
    for (k->segments = segments; k->count < count; k->count++)
        segments[k->count] = p->manifest->segments[first + k->count].segment;
    submit(k);
    return true;
}

static bool page_if_due(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_manifest *m = p->manifest;
    if (m == NULL || m->count == 0 || cnk_shard_now_ns(a->shard) < p->housekeeping->archive.page_ns) return false;
    if (fold_if_due(a, p, topic)) return true;
    task *k = cnk_is_page(&m->segments->segment) ? begin(a, p, topic, UNFOLD) : NULL;
    if (k == NULL) return false;
    k->page = m->segments[0];
    submit(k);
    return true;
}

/* A trim passes only whole sections. So a later upload can make segments of deleted records alone, and no further trim may come. */
static void pass_deleted_segments(const cnk_partition *p) {
    const cnk_manifest *m = p->manifest;
    if (m == NULL || m->count == 0 || m->segments[0].entry != 0) return;

    const cnk_pack_section *first = &m->segments[0].segment.section;
    const bool is_deleted = first->end_offset <= cnk_log_start(cnk_replica_log(p->replica));
    if (is_deleted && first->last_index >= cnk_replica_first_index(p->replica))
        (void)cnk_replica_erase_deleted(p->replica, first->last_index + 1); /* else with the next round */
}

/* Segments of which no entry is wanted any more. */
static bool drop_if_due(cnk_archive *a, cnk_partition *p) {
    cnk_manifest *m = p->manifest;
    const uint64_t first = cnk_replica_first_index(p->replica);
    size_t n = 0;
    while (m && n < m->count && m->segments[n].entry == 0 && m->segments[n].segment.section.last_index < first) n++;
    if (n == 0) return false;
    (void)cnk_replica_manifest_drop(m, p->replica, m->segments[n - 1].segment.section.last_index + 1,
                                    cnk_shard_wall_ms(a->shard)); /* else with the next round */
    return true;
}

static bool delete_if_due(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_manifest *m = p->manifest;
    const int64_t since_ms = deletable_until_ms(a->shard, m ? m->dropped_count : 0);
    if (m == NULL || m->dropped_count == 0 || m->dropped[0].dropped_ms > since_ms) return false;
    task *k = begin(a, p, topic, DELETE);
    if (k == NULL) return true;
    for (; k->count < DELETES_MAX && k->count < m->dropped_count; k->count++) {
        const cnk_stored_segment *s = &m->dropped[k->count];
        if (s->dropped_ms > since_ms || cnk_is_page(&k->page.segment)) break;
        CNK_ASSERT(m->count == 0 || s->segment.section.last_index < m->segments[0].segment.section.last_index);
        if (cnk_is_page(&s->segment)) k->page = *s; /* one for a task */
        cnk_segment_key(&m->name, &s->segment, k->keys[k->count]);
        k->end_index = s->segment.section.last_index + 1;
    }
    submit(k);
    return true;
}

/* What the topic wants to have here, where the store has the rest. */
static void let_go(const cnk_archive *a, const cnk_partition *p, const cnk_topic_settings *s) {
    const int64_t ms = s->local_retention_ms, bytes = s->local_retention_bytes;
    if (p->manifest == NULL || (ms < 0 && bytes < 0)) return;

    const int64_t now_ms =
        cnk_housekeeping_clock_judge(a->shard, 0, &(cnk_clock_doubt){0}); /* an eviction needs no grace */
    cnk_tier_let_go(a->shard->broker->options.tier, p->stream, ms < 0 ? INT64_MIN : now_ms - ms,
                    bytes < 0 ? UINT64_MAX : (uint64_t)bytes);
}

/* False: no check is due. Evictions wait for checks, so these take turns, and do not wait for the next round. */
static bool check_if_due(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    if (p->manifest == NULL || !cnk_tier_segment_unchecked(a->shard->broker->options.tier, p->stream)) return false;
    task *k = begin(a, p, topic, CHECK);
    if (k)
        submit(k);
    else if (a->checking > 0 && !cnk_list_linked(&p->housekeeping->archive.again_node))
        cnk_list_push_back(&a->unchecked, &p->housekeeping->archive.again_node);
    return true;
}

static void lead(cnk_archive *a, cnk_partition *p, const cnk_meta_topic *topic) {
    if (cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER || cnk_replica_manifest_busy(p->manifest)) return;
    if (drop_if_due(a, p)) return;
    const bool uploads_first = p->housekeeping->archive.uploads_next;
    if (topic->settings.stored && uploads_first) upload(a, p, topic);
    if (p->housekeeping->archive.busy || page_if_due(a, p, topic) || delete_if_due(a, p, topic)) return;
    if (topic->settings.stored && !uploads_first) upload(a, p, topic);
}

/* After a failure the check comes last: a segment that stays lost must not keep newer records out of the store. */
static void look(cnk_archive *a, cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(a->shard->image, &p->topic_id);
    if (!cnk_partition_has_replica(p) || p->housekeeping->archive.busy || topic == NULL || !topic->online ||
        topic->internal)
        return;
    if (cnk_shard_now_ns(a->shard) < p->housekeeping->archive.from_ns) return;
    (void)cnk_shard_tiered_pass_gap(p); /* else with the next round */
    pass_deleted_segments(p);
    let_go(a, p, &topic->settings);
    orphans_due(a, p, topic);
    if (p->housekeeping->archive.failures == 0 && check_if_due(a, p, topic)) {
        a->seen += cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER;
        return;
    }
    lead(a, p, topic);
    if (p->housekeeping->archive.failures > 0 && !p->housekeeping->archive.busy) (void)check_if_due(a, p, topic);
}

/* Without memory for a task, a partition would come back into the list at once. So each one has one turn. */
static void give_turns(cnk_archive *a, cnk_list *queue, const uint32_t *running, uint32_t most) {
    const uint64_t seen = a->seen;
    const cnk_list *last = queue->prev;
    while (*running < most && !cnk_list_empty(queue)) {
        cnk_list *l = cnk_list_pop_front(queue);
        if (!a->shard->stopping && !a->shard->fenced)
            look(a, CNK_CONTAINER(l, cnk_housekeeping_partition, archive.again_node)->partition);
        if (l == last) break;
    }
    a->seen = seen;
}

static void on_due(cnk_deadline *deadline) {
    cnk_archive *a = CNK_CONTAINER(deadline, cnk_archive, deadline);
    cnk_partition *p = NULL;
    if (a->shard->stopping || a->shard->fenced) return;
    give_turns(a, &a->waiting, &a->running, TASKS_MAX);
    for (uint32_t looks = 0; looks < LOOKS_MAX && (p = cnk_map_next(&a->shard->partitions, &a->it)) != NULL; looks++)
        look(a, p);
    if (p == NULL) {
        sweep_due(a);
        a->it = 0;
        a->stored = a->seen;
        a->seen = 0;
    }
    due_in(a, p ? PAUSE_NS : round_ns(a->shard));
}

static void on_again(cnk_deadline *deadline) {
    cnk_archive *a = CNK_CONTAINER(deadline, cnk_archive, again_due);
    const uint64_t seen = a->seen;
    cnk_list due;
    cnk_list_init(&due);
    while (!cnk_list_empty(&a->again)) cnk_list_push_back(&due, cnk_list_pop_front(&a->again));
    while (!cnk_list_empty(&due)) {
        cnk_partition *p =
            CNK_CONTAINER(cnk_list_pop_front(&due), cnk_housekeeping_partition, archive.again_node)->partition;
        if (a->shard->stopping || a->shard->fenced) continue;
        if (cnk_replica_manifest_busy(p->manifest))
            look_again(a, p);
        else
            look(a, p);
    }
    a->seen = seen;
}

/* ---- the partition's machine ------------------------------------------------------------------------------------------ */

static cnk_tier *tier_of(const cnk_partition *p) { return p->shard->broker->options.tier; }

int cnk_housekeeping_archive_apply(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command,
                                   size_t len) {
    cnk_partition *p = arg;
    (void)replica;
    return cnk_replica_manifest_apply(&p->manifest, tier_of(p), p->stream, index, command, len);
}

int cnk_housekeeping_archive_received(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command,
                                      size_t len) {
    cnk_partition *p = arg;
    (void)replica;
    return cnk_replica_manifest_received(&p->manifest, tier_of(p), p->stream, index, command, len);
}

void cnk_housekeeping_archive_taken_back(void *arg, cnk_replica *replica, uint64_t last_index_kept) {
    (void)replica;
    cnk_replica_manifest_taken_back(((const cnk_partition *)arg)->manifest, last_index_kept);
}
