/* Lists the compacted topics with a record that its key's tombstone would miss, as after partitions were added.
 *
 * The tombstone may be gone. So the nodes of partition 0 read the whole topic, and compare each key's place with the
 * partitioners of common clients. The metadata tells whether and when the topic has grown. The first row that holds decides:
 *
 *   many keys, and one partitioner fits all                                       passes
 *   these partitioners have placed the keys, but no single one fits all now       a remain, unless they are few and it never grew
 *   a record is older than the topic's growth                                     a remain
 *   no partitioner fits, or a growth that is not recorded could explain the keys  a remain, unless keys were named, and it has none of them
 *
 * Shard 0 reads, and a job judges. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/erase/state.h"
#include "broker/schedule/format.h"
#include "broker/service/scan.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"
#include "replication/meta/index_topic.h"
#include "storage/record/client_hashes.h"
#include "storage/record/key_hash.h"

enum { JAVA, INDEX, LIBRDKAFKA, SARAMA, PARTITIONERS };
enum { READ_BYTES = 1 << 20, KEYS_PER_EXCEPTION = 50 };
enum { MANY_KEYS = 20 }; /* so many fit a partitioner by chance once in a million times at most */

typedef struct suspects { /* records that tombstones may miss */
    uint64_t count;
    int32_t partition; /* of the first */
    int64_t offset;
} suspects;

typedef struct placement { /* of the keys, as one partitioner sees it */
    suspects strays;       /* it puts them elsewhere */
    uint64_t foreign;      /* it would do so with any smaller number of partitions too */
} placement;

typedef struct survey {
    cnk_eraser *eraser;
    const cnk_meta_topic *topic;
    int32_t partition, index_partitions;
    int64_t end; /* of the partition; -1: not known yet */
    int error;
    cnk_service_scan scan;
    chronik_job job;
    uint64_t keys, foreign; /* foreign to all partitioners */
    placement by[PARTITIONERS];
    suspects older;         /* than the topic's growth */
    cnk_erase_keys deleted; /* a copy, since the next erasure may begin during the job */
    suspects named;         /* have one of those keys */
    bool has_binary;
} survey;

static uint64_t hash_of(const void *key, size_t len) {
    return (uint64_t)cnk_record_key_hash(key, len) << 32 | cnk_crc32c(0, key, len);
}

static bool is_binary(const uint8_t *key, size_t len) {
    for (const uint8_t *end = key + len; key < end;)
        if (cnk_utf8_next(&key, end) < ' ') return true;
    return false;
}

bool cnk_erase_keys_add(cnk_erase_keys *keys, const void *key, size_t len) {
    if (keys->count == CNK_ERASE_KEYS_MAX) return false;

    keys->hashes[keys->count++] = hash_of(key, len);
    keys->has_binary |= is_binary(key, len);
    return true;
}

/* ---- in the job ---- */

static void add_suspect(suspects *to, int32_t partition, int64_t offset) {
    if (to->count == 0) *to = (suspects){.partition = partition, .offset = offset};
    to->count++;
}

static bool fits_fewer(uint32_t hash, uint32_t partition, uint32_t count) {
    for (uint32_t fewer = partition + 1; fewer < count; fewer++)
        if (hash % fewer == partition) return true;
    return false;
}

static void place_key(survey *s, const cnk_record *r) {
    const cnk_meta_growth *growth = &s->topic->growth;
    const size_t len = (size_t)r->key_len;
    const uint32_t java = cnk_record_key_hash(r->key, len), here = (uint32_t)s->partition;
    const uint32_t hashes[] = {java, java, cnk_record_librdkafka_hash(r->key, len),
                               cnk_record_sarama_hash(r->key, len)};
    unsigned foreign = 0;

    for (unsigned i = 0; i < PARTITIONERS; i++) {
        const uint32_t count = (uint32_t)(i == INDEX ? s->index_partitions : s->topic->partition_count);
        placement *p = &s->by[i];
        if (hashes[i] % count == here) continue;

        add_suspect(&p->strays, s->partition, r->offset);
        if (fits_fewer(hashes[i], here, count)) continue;

        p->foreign++;
        foreign++;
    }

    s->keys++;
    s->foreign += foreign == PARTITIONERS;
    if (s->partition < growth->from && r->timestamp <= growth->at_ms) add_suspect(&s->older, s->partition, r->offset);
}

static bool is_named(survey *s, cnk_text key) {
    if (!key.p) return false;

    const uint64_t hash = hash_of((const uint8_t *)key.p, key.len);
    s->has_binary = s->has_binary || is_binary((const uint8_t *)key.p, key.len);

    uint32_t i = 0;
    while (i < s->deleted.count && s->deleted.hashes[i] != hash) i++;
    return i < s->deleted.count;
}

/* A scheduled record may have its copy's key in a header (Y23). */
static void seek_key(survey *s, const cnk_record *r) {
    const cnk_text own = {(const char *)r->key, r->key ? (size_t)r->key_len : 0};
    if (is_named(s, own) || (s->topic->settings.schedules && is_named(s, cnk_schedule_copy_key(r))))
        add_suspect(&s->named, s->partition, r->offset);
}

static int64_t place_keys(chronik_job *job) {
    survey *s = CNK_CONTAINER(job, survey, job);
    cnk_record r;
    int rc;
    if (s->error || s->scan.deleted) return CHRONIK_JOB_DONE;

    while ((rc = cnk_log_batch_reader_next(&s->scan.batches, &r)) == 1) {
        if (!r.value || r.offset >= s->end) continue;

        if (r.key && !s->topic->settings.schedules) place_key(s, &r);
        if (s->deleted.count > 0) seek_key(s, &r);
    }
    s->error = rc;
    return CHRONIK_JOB_DONE;
}

/* ---- on shard 0 ---- */

static void verify_by_name(const survey *s, const char *why) {
    const char *name = s->topic->name;

    if (s->named.count > 0)
        cnk_erase_remain(s->eraser, ERASE_ALL_NODES, "live-key",
                         "Topic %s still has records with a named key. The first of %" PRIu64
                         " is in partition %d at offset %" PRId64 ". Send a tombstone to each such partition. "
                         "Then run 'chronikd compact now', and erase again.",
                         name, s->named.count, (int)s->named.partition, s->named.offset);
    else if (s->deleted.count == 0 || (s->has_binary && !s->deleted.has_binary))
        cnk_erase_remain(s->eraser, ERASE_ALL_NODES, "unverified-keys",
                         "A tombstone may have missed its key in %s, since the keys cannot be verified: %s. "
                         "Name the deleted keys, byte for byte: %s",
                         name, why,
                         s->has_binary ? "this topic has binary ones, so send them as keys_base64 to POST /admin/erase."
                                       : "chronik-ctl erase KEY...");
}

static void tell_moved(const survey *s, const suspects *found, const char *what) {
    cnk_erase_remain(s->eraser, ERASE_ALL_NODES, "moved-keys",
                     "Records of %s %s. The first of %" PRIu64 " is in partition %d at offset %" PRId64 ". "
                     "Save the wanted ones, send a tombstone for each record to its partition, and produce the saved "
                     "ones with new timestamps. Then run 'chronikd compact now', and erase again.",
                     s->topic->name, what, found->count, (int)found->partition, found->offset);
}

/* A mirror keeps the placement of its source, which may have grown before the link began. */
static bool knows_growth(const cnk_meta_topic *topic) {
    return topic->growth.known && topic->settings.link != CNK_TOPIC_FOLLOWING &&
           topic->settings.link != CNK_TOPIC_PROMOTED;
}

static void judge(const survey *s) {
    const placement *best = &s->by[0];
    bool fits_growth = false;
    for (const placement *p = s->by; p < s->by + PARTITIONERS; p++) {
        if (p->foreign < best->foreign || (p->foreign == best->foreign && p->strays.count < best->strays.count))
            best = p;
        fits_growth |= p->foreign == 0 && p->strays.count > 0;
    }

    const bool fits = best->strays.count == 0, has_many = s->keys >= MANY_KEYS;
    const bool never_grew = knows_growth(s->topic) && s->topic->growth.from == 0;
    if (fits && has_many) return;

    if (!fits && s->foreign <= s->keys / KEYS_PER_EXCEPTION && (has_many || !never_grew))
        tell_moved(
            s, &best->strays,
            "seem to lie outside their key's partition, as after partitions were added, so tombstones miss them");
    else if (s->older.count > 0)
        tell_moved(s, &s->older, "are older than its added partitions, so tombstones may miss them");
    else if (!fits)
        verify_by_name(s, "they fit no common partitioner");
    else if (fits_growth && !knows_growth(s->topic))
        verify_by_name(s, "they are few, and it is not recorded whether partitions were added");
}

static void tell_unread(cnk_eraser *e, const cnk_meta_topic *topic, int error) {
    cnk_erase_remain(e, cnk_erase_node(e), "replica", "The keys of %s could not be read: %s. Erase again later.",
                     topic->name, chronik_strerror(error));
}

/* A waiting record would bring the key back. After a trim, the log has only those. */
static void tell_scheduled(const survey *s) {
    if (s->named.count > 0)
        cnk_erase_remain(s->eraser, ERASE_ALL_NODES, "live-key",
                         "Topic %s has scheduled records with a named key. Cancel them with 'chronik-ctl schedule "
                         "cancel', send POST /admin/topics/%s/schedule/trim, and erase again.",
                         s->topic->name, s->topic->name);
}

static void finish(survey *s) {
    cnk_eraser *e = s->eraser;

    if (s->error)
        tell_unread(e, s->topic, s->error);
    else if (s->topic->settings.schedules)
        tell_scheduled(s);
    else
        judge(s);

    cnk_free(s);
    e->busy = false;
    atomic_fetch_sub(e->of.calls_open, 1);
}

static void read_from(survey *s, int64_t offset, int idle);

static void keys_placed(chronik_job *job) {
    survey *s = CNK_CONTAINER(job, survey, job);
    const int64_t next = s->scan.next;
    const int idle = s->scan.idle;

    cnk_service_scan_end(&s->scan);
    if (cnk_erase_stops(s->eraser) || s->eraser->begins) s->error = CHRONIK_ESHUTDOWN;

    if (!s->error && (s->end < 0 || next < s->end)) {
        read_from(s, next, idle);
    } else if (!s->error && ++s->partition < s->topic->partition_count) {
        s->end = -1;
        read_from(s, 0, 0);
    } else {
        finish(s);
    }
}

static void scanned(cnk_service_scan *scan) {
    survey *s = scan->arg;
    const chronik_io *io = s->eraser->broker->io;

    s->error = scan->error;
    if (s->end < 0) s->end = scan->part.high_watermark;

    s->job = (chronik_job){.loop = cnk_erase_shard(s->eraser)->loop, .step = place_keys, .done = keys_placed};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
}

static void read_from(survey *s, int64_t offset, int idle) {
    s->scan = (cnk_service_scan){.context = cnk_erase_context(),
                                 .route = {.topic_id = s->topic->id, .partition = s->partition},
                                 .offset = offset,
                                 .bytes = READ_BYTES,
                                 .wait_ms = idle ? CNK_SERVICE_SCAN_WAIT_MS : 0,
                                 .uncommitted = true,
                                 .idle = idle,
                                 .paced_by = s->eraser->broker->wal,
                                 .done = scanned,
                                 .arg = s};
    cnk_service_scan_begin(cnk_erase_shard(s->eraser), &s->scan);
}

bool cnk_erase_find_moved_keys(cnk_eraser *e) {
    erase_run *r = &e->run;

    while (r->surveyed < r->log_count) {
        const erase_log *log = &r->logs[r->surveyed++];
        const cnk_meta_topic *topic = log->topic;
        const bool may_have_moved =
            topic->partition_count > 1 && topic->settings.compact && !topic->settings.view && !topic->internal;
        if (log->number != 0 || !(may_have_moved || (topic->settings.schedules && e->keys.count > 0))) continue;

        survey *s = cnk_calloc(1, sizeof *s);
        if (!s) {
            tell_unread(e, topic, CHRONIK_ENOMEM);
            continue;
        }

        *s = (survey){.eraser = e, .topic = topic, .index_partitions = cnk_meta_key_partitions(topic), .end = -1};
        s->deleted = e->keys;
        (void)cnk_erase_wait(e, r->log_count - r->surveyed + 1, "the keys of %s", topic->name);
        e->busy = true;
        atomic_fetch_add(e->of.calls_open, 1); /* a stop waits for it */
        read_from(s, 0, 0);
        return false;
    }
    return true;
}
