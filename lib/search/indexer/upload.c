/* Splits in the object store. No log records them: a listing finds them, and a key says all that coverage needs.
 *
 *     segments/TOPIC/PARTITION/index/FROM-TO.TOPIC_ID-LAST_OFFSET-LAST_CRC-TAIL-NEWEST_MS-MADE_MS-TEXT.4.index      all in hexadecimal
 *
 * - An object is a copy of a split's file. Like a file it may be missing or damaged at any time, and counts only once the log has its last batch.
 * - The 4 is the version of the split. Keys of version 3 lack it.
 * - Only the leader uploads and deletes. Two nodes that both think they lead can waste work, and do no other harm.
 * - A merged split is uploaded before the objects of its parts are deleted.
 * - The objects of a deleted topic go with its segments, whose keys have the same beginning and the same id (housekeeping/archive.c). */
#include "search/indexer/upload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/runtime/runtime.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "search/indexer/coverage.h"
#include "search/indexer/files.h"
#include "search/indexer/gaps.h"
#include "search/indexer/indexer.h"
#include "search/indexer/jobs.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"

enum { KEY_BYTES = CNK_TOPIC_NAME_MAX + 256, ID_TEXT = 2 * sizeof(cnk_uuid) + 1 };

static const cnk_store *store_of(const cnk_indexer *x) { return &x->rt->store_to_read; }

/* ---- keys --------------------------------------------------------------------------------------------------------------- */

static size_t put_prefix(const index_part *part, char key[KEY_BYTES]) {
    return (size_t)snprintf(key, KEY_BYTES, "segments/%s/%" PRId32 "/index/", part->topic, part->key.partition);
}

static void put_id(const cnk_uuid *id, char text[ID_TEXT]) {
    for (size_t i = 0; i < sizeof id->bytes; i++) snprintf(text + 2 * i, 3, "%02x", id->bytes[i]);
}

static char *key_of(const index_part *part, const index_split *s) {
    const cnk_split_place *p = &s->place;
    char key[KEY_BYTES], id[ID_TEXT];
    const size_t len = put_prefix(part, key);
    put_id(&part->key.topic, id);
    snprintf(key + len, sizeof key - len,
             "%016" PRIx64 "-%016" PRIx64 ".%s-%" PRIx64 "-%" PRIx32 "-%" PRIx32 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64
             ".4.index",
             (uint64_t)p->offsets.from, (uint64_t)p->offsets.to, id, (uint64_t)p->last_offset, p->last_crc, s->tail,
             (uint64_t)p->newest_ms, (uint64_t)p->made_ms, p->text);
    return cnk_memdup(key, strlen(key) + 1);
}

/* False: it is no split of this partition. */
static bool read_key(const index_part *part, const chronik_store_object *object, index_split *ret) {
    char prefix[KEY_BYTES], id[ID_TEXT], wanted[ID_TEXT];
    uint64_t from, to, last, newest, made;
    int end = 0;
    const char *name = object->key + put_prefix(part, prefix);
    put_id(&part->key.topic, wanted);
    if (sscanf(name,
               "%16" SCNx64 "-%16" SCNx64 ".%32[0-9a-f]-%16" SCNx64 "-%8" SCNx32 "-%8" SCNx32 "-%16" SCNx64
               "-%16" SCNx64 "-%16" SCNx64 "%n",
               &from, &to, id, &last, &ret->place.last_crc, &ret->tail, &newest, &made, &ret->place.text, &end) != 9 ||
        strcmp(id, wanted) != 0 || from >= to || to > INT64_MAX || last >= to)
        return false;
    ret->outdated = strcmp(name + end, ".index") == 0;
    if (!ret->outdated && strcmp(name + end, ".4.index") != 0) return false;
    ret->place.topic = part->key.topic;
    ret->place.partition = part->key.partition;
    ret->place.offsets = (cnk_offsets){(int64_t)from, (int64_t)to};
    ret->place.last_offset = (int64_t)last;
    ret->place.newest_ms = (int64_t)newest;
    ret->place.made_ms = (int64_t)made;
    ret->bytes = object->length;
    /* What cannot be a split is taken all the same, so that it is deleted. */
    ret->damaged = ret->tail < CNK_SPLIT_TRAILER_BYTES || ret->tail > ret->bytes || ret->tail > CNK_SPLIT_TAIL_MAX;
    return true;
}

/* ---- jobs --------------------------------------------------------------------------------------------------------------- */

/* Nothing is changed in a store that is not this cluster's, or by a directory that has been recovered elsewhere. Asked once a minute. */
static int claim(cnk_indexer *x) {
    const cnk_runtime *rt = x->rt;
    const cnk_identity *id = &rt->identity;
    const cnk_store *store = store_of(x);
    const uint64_t now_ns = rt->io->jobs_ops->now_ns(rt->io->jobs);
    chronik_error err = CHRONIK_ERROR_INIT;
    if (cnk_broker_lacks_store(rt->broker)) return CHRONIK_EEXIST;
    if (now_ns < x->ours_ns) return 0;
    if (x->target.unsure) return CHRONIK_EAGAIN;
    int rc = cnk_backup_store_id_check(store->ops, store->self, &x->target.store_id, rt->tier, &err);
    if (!rc)
        rc = cnk_backup_claim(store->ops, store->self, &x->target.cluster_id, rt->peer_count ? NULL : &id->directory_id,
                              rt->tier, &err, NULL);
    if (!rc) rc = cnk_backup_superseded(store->ops, store->self, &id->directory_id, id->recoveries, &err);
    if (!rc) x->ours_ns = now_ns + UINT64_C(60000000000);
    return rc;
}

/* The store is left alone until the next look. */
static void store_failed(cnk_indexer *x) {
    x->store_down = true;
    x->now->looked = false;
    cnk_counter_add(&x->store_failures, 1);
}

/* ---- listing ------------------------------------------------------------------------------------------------------------ */

static int on_object(void *arg, const chronik_store_object *object) {
    cnk_indexer *x = arg;
    index_split found = {0};
    if (!read_key(x->now, object, &found)) return 0;
    index_split *split = cnk_indexer_object_of(&found, object->key);
    if (split) cnk_list_push_back(&x->handed, &split->link);
    return split ? 0 : CHRONIK_ENOMEM;
}

static int64_t list_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    chronik_error err = CHRONIK_ERROR_INIT;
    char prefix[KEY_BYTES];
    put_prefix(x->now, prefix);
    x->error = store_of(x)->ops->list(store_of(x)->self, prefix, NULL, on_object, x, &err);
    return CHRONIK_JOB_DONE;
}

/* Objects that cover already stay what they are; the others wait to be compared with the log. */
static void sort_out(cnk_indexer *x, index_part *part) {
    const unsigned listing = ++part->listings;
    for (cnk_list *l; (l = cnk_list_pop_front(&x->handed));) {
        index_split *object = CNK_CONTAINER(l, index_split, link);
        index_split *known = cnk_indexer_same(part, object);
        if (!known) {
            cnk_indexer_found(part, object);
            continue;
        }
        known->listing = listing;
        if (!known->key) {
            cnk_indexer_key_set(x, known, object->key);
            object->key = NULL;
        }
        cnk_indexer_split_free(object);
    }
    for (size_t i = 0; part->view && i < part->view->count; i++) { /* somebody has deleted these */
        index_split *s = part->view->at[i];
        if (!s->key || s->listing == listing) continue;
        if (s->local)
            cnk_indexer_key_set(x, s, NULL);
        else
            atomic_store(&s->damaged, true);
    }
    cnk_indexer_uncover(x, part, false);
}

static void listed(cnk_indexer *x) {
    if (x->error) {
        store_failed(x);
        cnk_indexer_splits_free(&x->handed);
    } else {
        sort_out(x, x->now);
        x->now->list_due = false;
    }
    cnk_indexer_go_on(x);
}

/* Objects outlive the last segment if the node stops between the two deletions. */
static bool may_have_objects(const cnk_indexer *x) {
    return x->stored_end >= 0 || x->now->listings > 0 || (store_of(x)->ops && x->start > 0 && !x->now->retired);
}

bool cnk_indexer_list_objects(cnk_indexer *x) {
    if (!x->now->list_due || x->store_down || !may_have_objects(x)) return false;
    cnk_indexer_job(x, CHRONIK_LANE_REMOTE, list_step, listed);
    return true;
}

/* ---- deleting ----------------------------------------------------------------------------------------------------------- */

static int64_t remove_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    chronik_error err = CHRONIK_ERROR_INIT;
    x->error = claim(x);
    if (!x->error) x->error = store_of(x)->ops->remove(store_of(x)->self, x->split->key, &err);
    return CHRONIK_JOB_DONE;
}

static void removed(cnk_indexer *x) {
    if (x->error) store_failed(x);
    if (x->error)
        cnk_list_push_back(&x->now->unwanted, &x->split->link);
    else
        cnk_indexer_split_free(x->split);
    x->split = NULL;
    cnk_indexer_go_on(x);
}

bool cnk_indexer_remove_object(cnk_indexer *x) {
    if (cnk_backup_is_read_only(store_of(x)->ops)) return false;
    if (!x->now->leads) cnk_indexer_splits_free(&x->now->unwanted);
    if (x->store_down || cnk_list_empty(&x->now->unwanted)) return false;
    x->split = CNK_CONTAINER(cnk_list_pop_front(&x->now->unwanted), index_split, link);
    cnk_indexer_job(x, CHRONIK_LANE_REMOTE, remove_step, removed);
    return true;
}

/* ---- uploading ---------------------------------------------------------------------------------------------------------- */

typedef struct summing {
    index_reader reader;
    uint64_t bytes;
    uint32_t crc;
} summing;

static int read_and_sum(void *arg, uint64_t pos, void *to, size_t len) {
    summing *s = arg;
    const int rc = pos == s->bytes ? cnk_indexer_read(&s->reader, pos, to, len) : CHRONIK_ECORRUPT;
    if (!rc) s->crc = cnk_crc32c(s->crc, to, len);
    s->bytes += len;
    return rc;
}

/* A file is never synced, so all of it is checked first. */
static int64_t upload_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    index_split *split = x->uploading;
    chronik_error err = CHRONIK_ERROR_INIT;
    summing s = {0};
    int rc = cnk_indexer_reader_open(x, split, &s.reader);
    if (!rc) rc = cnk_split_check(&s.reader.directory, read_and_sum, &s);
    rc = rc ? cnk_indexer_blame(split, rc) : claim(x);
    if (!rc) {
        const chronik_store_body body = {sizeof body, split->bytes, cnk_crc32c(s.crc, s.reader.tail, split->tail),
                                         cnk_indexer_read, &s.reader};
        rc = store_of(x)->ops->put(store_of(x)->self, x->upload_key, &body, 1, &err);
    }
    x->error = rc == CHRONIK_EEXIST ? 0 : rc;
    cnk_indexer_reader_close(&s.reader);
    return CHRONIK_JOB_DONE;
}

static void uploaded(cnk_indexer *x) {
    if (atomic_load(&x->uploading->damaged))
        cnk_counter_add(&x->damaged, 1);
    else if (x->error)
        store_failed(x);
    if (x->error)
        cnk_free(x->upload_key);
    else
        cnk_indexer_key_set(x, x->uploading, x->upload_key);
    x->now->list_due = true; /* it may replace objects; after an error it may be there all the same */
    x->upload_key = NULL;
    x->uploading = NULL;
    cnk_indexer_part_end(x, true);
}

/* A split is worth an object if it is large, or replaces other objects. So is one between two objects, since no merge will
 * come to it soon. */
static bool is_ripe(const index_view *v, size_t i) {
    const index_split *s = v->at[i];
    if (!s->local || s->key || s->outdated || atomic_load(&s->damaged)) return false;
    if (s->place.text >= cnk_indexer_ripe_bytes() || s->hides_objects) return true;
    size_t newer = i + 1, older = i;
    while (newer < v->count && v->at[newer]->bytes == 0) newer++;
    while (older > 0 && !v->at[older - 1]->key) older--;
    return older > 0 && newer < v->count && v->at[newer]->key;
}

bool cnk_indexer_upload(cnk_indexer *x) {
    const index_view *v = x->now->view;
    if (cnk_backup_is_read_only(store_of(x)->ops)) return false;
    if (x->store_down || x->now->listings == 0) return false;
    for (size_t i = v ? v->count : 0; i-- > 0;) {
        if (v->at[i]->place.offsets.from >= x->stored_end || !is_ripe(v, i)) continue;
        if (cnk_indexer_is_claimed(x->now, v->at[i]->place.offsets)) continue; /* it is being merged */
        x->upload_key = key_of(x->now, v->at[i]);
        if (!x->upload_key) return false;
        x->uploading = v->at[i]; /* no view changes until the turn goes on */
        cnk_indexer_job(x, CHRONIK_LANE_REMOTE, upload_step, uploaded);
        return true;
    }
    return false;
}
