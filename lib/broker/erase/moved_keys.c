/* Lists the compacted topics with a record that its key's tombstone would miss, as after partitions were added.
 *
 * The tombstone may be gone, and the metadata does not tell whether a topic has grown. So the nodes of partition 0 read the
 * whole topic, and compare each key's place with the partitioners of common clients. Shard 0 reads, and a job judges. */
#include <inttypes.h>

#include "broker/erase/state.h"
#include "broker/service/scan.h"
#include "platform/base/mem.h"
#include "replication/meta/index_topic.h"
#include "storage/record/client_hashes.h"
#include "storage/record/key_hash.h"

enum { JAVA, INDEX, LIBRDKAFKA, SARAMA, PARTITIONERS };
enum { READ_BYTES = 1 << 20, KEYS_PER_EXCEPTION = 50 };

typedef struct placement { /* of the keys, as one partitioner sees it */
    uint64_t strays;       /* it puts them elsewhere */
    uint64_t foreign;      /* it would do so with any smaller number of partitions too */
    int32_t partition;     /* of the first stray */
    int64_t offset;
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
    struct {
        int64_t without_value; /* offsets, at each of which a tombstone may have been */
        uint8_t awaits;        /* a bit for each partitioner that puts a stray here */
    } partitions[];
} survey;

/* ---- in the job ---- */

static bool fits_fewer(uint32_t hash, uint32_t partition, uint32_t count) {
    for (uint32_t fewer = partition + 1; fewer < count; fewer++)
        if (hash % fewer == partition) return true;
    return false;
}

static void place_key(survey *s, const cnk_record *r) {
    const size_t len = (size_t)r->key_len;
    const uint32_t java = cnk_record_key_hash(r->key, len), here = (uint32_t)s->partition;
    const uint32_t hashes[] = {java, java, cnk_record_librdkafka_hash(r->key, len),
                               cnk_record_sarama_hash(r->key, len)};
    unsigned foreign = 0;

    for (unsigned i = 0; i < PARTITIONERS; i++) {
        const uint32_t count = (uint32_t)(i == INDEX ? s->index_partitions : s->topic->partition_count);
        placement *p = &s->by[i];
        if (hashes[i] % count == here) continue;

        if (p->strays == 0) *p = (placement){.partition = s->partition, .offset = r->offset};
        p->strays++;
        s->partitions[hashes[i] % count].awaits |= (uint8_t)(1 << i);
        if (fits_fewer(hashes[i], here, count)) continue;

        p->foreign++;
        foreign++;
    }

    s->keys++;
    s->foreign += foreign == PARTITIONERS;
    s->partitions[here].without_value--;
}

static int64_t place_keys(chronik_job *job) {
    survey *s = CNK_CONTAINER(job, survey, job);
    cnk_record r;
    int rc;
    if (s->error || s->scan.deleted) return CHRONIK_JOB_DONE;

    while ((rc = cnk_log_batch_reader_next(&s->scan.batches, &r)) == 1)
        if (r.key && r.value && r.offset < s->end) place_key(s, &r);
    s->error = rc;
    return CHRONIK_JOB_DONE;
}

/* ---- on shard 0 ---- */

static bool may_have_missed(const survey *s, unsigned partitioner) {
    for (int32_t i = 0; i < s->topic->partition_count; i++)
        if (s->partitions[i].awaits >> partitioner & 1 && s->partitions[i].without_value > 0) return true;
    return false;
}

/* Returns NULL if the keys are in place, or if their producers have a rule of their own. */
static const placement *find_strays(const survey *s) {
    const placement *best = &s->by[0];
    for (const placement *p = s->by; p < s->by + PARTITIONERS; p++)
        if (p->foreign < best->foreign || (p->foreign == best->foreign && p->strays < best->strays)) best = p;
    if (best->strays > 0) return s->foreign <= s->keys / KEYS_PER_EXCEPTION ? best : NULL;

    /* A few keys may fit another client's partitioner by chance. */
    for (unsigned i = 0; i < PARTITIONERS; i++)
        if (s->by[i].foreign == 0 && may_have_missed(s, i)) return &s->by[i];
    return NULL;
}

static void tell_unread(cnk_eraser *e, const cnk_meta_topic *topic, int error) {
    cnk_erase_remain(e, cnk_erase_node(e), "replica", "The keys of %s could not be read: %s. Erase again later.",
                     topic->name, chronik_strerror(error));
}

static void finish(survey *s) {
    cnk_eraser *e = s->eraser;
    const placement *p = find_strays(s);

    if (s->error)
        tell_unread(e, s->topic, s->error);
    else if (p)
        cnk_erase_remain(e, ERASE_ALL_NODES, "moved-keys",
                         "Records of %s seem to lie outside their key's partition, as after partitions were added, so "
                         "tombstones miss them. The first of %" PRIu64 " is in partition %d at offset %" PRId64 ". "
                         "Produce each wanted one again, and send a tombstone for each to its old partition. "
                         "Then run 'chronikd compact now', and erase again.",
                         s->topic->name, p->strays, (int)p->partition, p->offset);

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
    if (s->end < 0) s->end = s->partitions[s->partition].without_value = scan->part.high_watermark;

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
        if (log->number != 0 || topic->partition_count < 2) continue;
        if (!topic->settings.compact || topic->settings.view || topic->internal) continue;

        survey *s = cnk_calloc(1, sizeof *s + (size_t)topic->partition_count * sizeof *s->partitions);
        if (!s) {
            tell_unread(e, topic, CHRONIK_ENOMEM);
            continue;
        }

        *s = (survey){.eraser = e, .topic = topic, .index_partitions = cnk_meta_key_partitions(topic), .end = -1};
        (void)cnk_erase_wait(e, r->log_count - r->surveyed + 1, "the keys of %s", topic->name);
        e->busy = true;
        atomic_fetch_add(e->of.calls_open, 1); /* a stop waits for it */
        read_from(s, 0, 0);
        return false;
    }
    return true;
}
