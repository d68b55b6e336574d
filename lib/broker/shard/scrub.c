/* Reads the packs of all partitions now and then, and reports damage to damage.c. Each shard reads its own partitions:
 *
 *     start ─► each place that was damaged before ─► wait ─► a pass: each partition, a piece at a time ─► wait ─► …
 *
 * Records in the object store are left out. The file `scrub` carries the damaged places and the end of the last pass across
 * restarts. Without it, the first pass comes at a random time within the interval.
 *
 * Owner: each shard's thread has its scrubber, which is the job's during a read. */
#include "broker/shard/scrub.h"

#include <pthread.h>

#include "broker/shard/damage.h"
#include "broker/shard/look.h"
#include "broker/shard/scrub_file.h"
#include "broker/shard/tiered.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/tier/losses.h"

#define MS UINT64_C(1000000)

enum { PIECE_BYTES = 1 << 20 }; /* one in each tick, for all shards together: 20 MiB/s at most */
enum { SETTLE_MS = 60000 };     /* an overdue pass leaves the disk to the start for so long */

typedef struct scrubber {
    cnk_shard *shard;
    cnk_deadline due;
    uint64_t pass_ns;           /* when the next pass begins */
    uint64_t passed_stream;     /* the last one that this pass has begun */
    int64_t ended_ms;           /* of its last pass; under the mutex */
    size_t slot;                /* the next one of the record to be read again */
    cnk_scrub_place rechecked;  /* the recorded place that is being read; stream 0: none */
    cnk_tier_range_check range; /* the entries that are left of the current partition */
    chronik_job job;
    int code;
    chronik_error error;
    bool has_failed; /* in the previous read */
} scrubber;

typedef struct cnk_scrub {
    _Atomic uint64_t bytes;
    pthread_mutex_t mutex; /* for the next three */
    cnk_scrub_record record;
    bool is_unsaved;
    cnk_shard *saver; /* whose job writes the file; NULL: none does */
    chronik_job job;
    chronik_error error;
    scrubber scrubbers[];
} cnk_scrub;

/* ---- the record ---- */

static void save(cnk_shard *shard);

static int64_t save_step(chronik_job *job) {
    cnk_scrub *scrub = CNK_CONTAINER(job, cnk_scrub, job);
    const cnk_broker *broker = scrub->saver->broker;

    pthread_mutex_lock(&scrub->mutex);
    const cnk_scrub_record record = scrub->record;
    scrub->is_unsaved = false;
    pthread_mutex_unlock(&scrub->mutex);

    scrub->error.code = cnk_shard_scrub_file_write(broker->io, broker->options.data_dir, &record, &scrub->error);
    return CHRONIK_JOB_DONE;
}

static void save_done(chronik_job *job) {
    cnk_scrub *scrub = CNK_CONTAINER(job, cnk_scrub, job);
    cnk_shard *shard = scrub->saver;
    if (scrub->error.code)
        cnk_shard_notice(shard, scrub->error.code, "a restart will forget the scrub's results: %s", scrub->error.text);

    pthread_mutex_lock(&scrub->mutex);
    scrub->saver = NULL;
    pthread_mutex_unlock(&scrub->mutex);

    save(shard);
    cnk_shard_release(shard);
}

static void save(cnk_shard *shard) {
    const cnk_broker *broker = shard->broker;
    cnk_scrub *scrub = broker->scrub;

    pthread_mutex_lock(&scrub->mutex);
    const bool begins = scrub->is_unsaved && !scrub->saver && broker->options.data_dir;
    if (begins) scrub->saver = shard;
    pthread_mutex_unlock(&scrub->mutex);
    if (!begins) return;

    scrub->error = (chronik_error)CHRONIK_ERROR_INIT;
    scrub->job = (chronik_job){.loop = shard->loop, .step = save_step, .done = save_done};
    cnk_shard_hold(shard);
    broker->io->jobs_ops->submit(broker->io->jobs, CHRONIK_LANE_BACKGROUND, &scrub->job);
}

static cnk_scrub_place *place_of(cnk_scrub *scrub, uint64_t stream) {
    for (size_t i = 0; i < CNK_SCRUB_PLACES_MAX; i++)
        if (scrub->record.damaged[i].stream == stream) return &scrub->record.damaged[i];
    return NULL;
}

void cnk_shard_scrub_remember(cnk_shard *shard, uint64_t stream, int64_t offset) {
    cnk_scrub *scrub = shard->broker->scrub;
    if (!scrub || shard->stopping) return;

    pthread_mutex_lock(&scrub->mutex);
    cnk_scrub_place *known = place_of(scrub, stream), *place = known ? known : place_of(scrub, 0);
    if (place && (!known || offset < known->offset)) {
        *place = (cnk_scrub_place){stream, offset};
        scrub->is_unsaved = true;
    }
    pthread_mutex_unlock(&scrub->mutex);
    save(shard);
}

/* A reader may have found damage at a lower offset meanwhile. */
static void forget_rechecked(scrubber *s) {
    cnk_scrub *scrub = s->shard->broker->scrub;

    pthread_mutex_lock(&scrub->mutex);
    cnk_scrub_place *place = place_of(scrub, s->rechecked.stream);
    if (place && place->offset == s->rechecked.offset) {
        *place = (cnk_scrub_place){0};
        scrub->is_unsaved = true;
    }
    pthread_mutex_unlock(&scrub->mutex);

    s->rechecked.stream = 0;
    save(s->shard);
}

/* The record has the earliest end of all shards. A node without packs needs no file. */
static void end_pass(scrubber *s) {
    const cnk_broker *broker = s->shard->broker;
    cnk_scrub *scrub = broker->scrub;
    int64_t ended_ms = cnk_shard_wall_ms(s->shard);
    s->pass_ns = cnk_shard_now_ns(s->shard) + (uint64_t)broker->options.scrub_ms * MS;
    s->passed_stream = 0;

    pthread_mutex_lock(&scrub->mutex);
    s->ended_ms = ended_ms;
    for (size_t i = 0; i < broker->shard_count; i++)
        if (scrub->scrubbers[i].ended_ms < ended_ms) ended_ms = scrub->scrubbers[i].ended_ms;
    if (ended_ms > 0 && atomic_load(&scrub->bytes) > 0) {
        scrub->record.ended_ms = ended_ms;
        scrub->is_unsaved = true;
    }
    pthread_mutex_unlock(&scrub->mutex);
    save(s->shard);
}

/* ---- choosing a partition ---- */

/* Returns the first entry from `index` on that only a pack has, or 0. */
static uint64_t packed_from(const cnk_partition *p, uint64_t index) {
    if (!cnk_partition_has_replica(p) || p->damaged) return 0;
    if (index < cnk_replica_first_index(p->replica)) index = cnk_replica_first_index(p->replica);
    if (index > cnk_replica_released_index(p->replica)) return 0;

    index = cnk_tier_unstored_index(p->shard->broker->options.tier, p->stream, index);
    return index <= cnk_replica_released_index(p->replica) ? index : 0;
}

/* Entries that reach the packs later wait for the next pass. */
static bool begin_range(scrubber *s, const cnk_partition *p, uint64_t index) {
    index = packed_from(p, index);
    if (index == 0) return false;

    s->range = (cnk_tier_range_check){.stream = p->stream,
                                      .next_index = index,
                                      .last_index = cnk_replica_released_index(p->replica),
                                      .next_offset = cnk_shard_tiered_local_start(p)};
    s->has_failed = false;
    return true;
}

static bool continue_range(scrubber *s) {
    cnk_tier_range_check *range = &s->range;
    range->next_index = packed_from(cnk_shard_partition(s->shard, range->stream), range->next_index);
    if (range->next_index > 0 && range->next_index <= range->last_index) return true;

    *range = (cnk_tier_range_check){0};
    if (s->rechecked.stream) forget_rechecked(s);
    return false;
}

static bool begin_recheck(scrubber *s) {
    const cnk_broker *broker = s->shard->broker;
    while (s->slot < CNK_SCRUB_PLACES_MAX) {
        pthread_mutex_lock(&broker->scrub->mutex);
        const cnk_scrub_place place = broker->scrub->record.damaged[s->slot++];
        pthread_mutex_unlock(&broker->scrub->mutex);
        if (place.stream == 0 || cnk_shard_owner(broker, place.stream) != s->shard) continue;

        s->rechecked = place;
        const uint64_t index = cnk_tier_index_before(broker->options.tier, place.stream, place.offset);
        if (begin_range(s, cnk_shard_partition(s->shard, place.stream), index)) return true;
        forget_rechecked(s);
    }
    return false;
}

static bool continue_pass(scrubber *s) {
    const cnk_partition *p, *next = NULL;
    if (s->shard->broker->options.scrub_ms <= 0 || cnk_shard_now_ns(s->shard) < s->pass_ns) return false;

    for (size_t it = 0; (p = cnk_map_next(&s->shard->partitions, &it)) != NULL;)
        if (p->stream > s->passed_stream && (!next || p->stream < next->stream) && packed_from(p, 1) > 0) next = p;

    if (next)
        s->passed_stream = next->stream;
    else
        end_pass(s);
    return begin_range(s, next, 1);
}

/* ---- reading ---- */

static int64_t read_step(chronik_job *job) {
    scrubber *s = CNK_CONTAINER(job, scrubber, job);
    const cnk_broker *broker = s->shard->broker;
    uint64_t bytes = 0;

    s->error = (chronik_error)CHRONIK_ERROR_INIT;
    s->code = cnk_tier_range_check_step(broker->options.tier, &s->range, PIECE_BYTES, &s->error, &bytes);
    atomic_fetch_add(&broker->scrub->bytes, bytes);
    return CHRONIK_JOB_DONE;
}

/* One finding is enough for a partition: a repair replaces all of it, and fsck lists the rest. */
static void report(scrubber *s) {
    const cnk_partition *p = cnk_shard_partition(s->shard, s->range.stream);
    const bool is_damage =
        cnk_partition_has_replica(p) && cnk_shard_damage_of_entries(s->shard, p->replica, s->range.next_index, s->code);

    s->error.code = s->code;
    if (is_damage && !p->damaged) (void)cnk_shard_damaged(s->shard, p->stream, s->range.next_offset, &s->error);
    s->range = (cnk_tier_range_check){0};
    s->rechecked.stream = 0;
}

/* The entries may have been deleted during a read. So a failure counts when the next read fails, too. */
static void read_done(chronik_job *job) {
    scrubber *s = CNK_CONTAINER(job, scrubber, job);
    cnk_shard *shard = s->shard;
    const cnk_broker *broker = shard->broker;
    const uint64_t tick_ms = broker->options.tick_ms ? broker->options.tick_ms : CNK_REPLICA_TICK_MS;

    if (!shard->stopping) {
        if (s->code && s->has_failed) report(s);
        s->has_failed = s->code != 0;
        cnk_shard_deadline_set_reserved(shard, &s->due, cnk_shard_now_ns(shard) + broker->shard_count * tick_ms * MS);
    }
    cnk_shard_release(shard);
}

static void on_due(cnk_deadline *deadline) {
    scrubber *s = CNK_CONTAINER(deadline, scrubber, due);
    cnk_shard *shard = s->shard;
    const chronik_io *io = shard->broker->io;
    if (shard->stopping) return;

    if (continue_range(s) || begin_recheck(s) || continue_pass(s)) {
        CNK_ASSERT(s->range.next_index > 0 && s->range.next_index <= s->range.last_index);
        s->job = (chronik_job){.loop = shard->loop, .step = read_step, .done = read_done};
        cnk_shard_hold(shard);
        io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &s->job);
    } else if (shard->broker->options.scrub_ms > 0) {
        cnk_shard_deadline_set_reserved(shard, &s->due, s->pass_ns);
    }
}

/* ---- opening ---- */

static int64_t first_pass_ms(const cnk_broker *broker) {
    const int64_t interval_ms = broker->options.scrub_ms, ended_ms = broker->scrub->record.ended_ms;
    const int64_t now_ms = cnk_shard_wall_ms(broker->shards);
    if (interval_ms <= 0) return 0;

    if (ended_ms <= 0 || ended_ms > now_ms) {
        uint64_t any;
        broker->io->entropy(broker->io->entropy_self, &any, sizeof any);
        return (int64_t)(any % (uint64_t)interval_ms);
    }

    const int64_t left_ms = interval_ms - (now_ms - ended_ms);
    const int64_t least_ms = interval_ms < SETTLE_MS ? interval_ms : SETTLE_MS;
    return left_ms > least_ms ? left_ms : least_ms;
}

int cnk_shard_scrub_open(cnk_broker *broker) {
    const cnk_broker_options *o = &broker->options;
    if (o->tier == NULL || cnk_broker_only_looks(broker)) return 0;

    cnk_scrub *scrub = broker->scrub = cnk_calloc(1, sizeof *scrub + broker->shard_count * sizeof(scrubber));
    if (scrub == NULL) return CHRONIK_ENOMEM;
    CNK_ASSERT(pthread_mutex_init(&scrub->mutex, NULL) == 0);
    if (o->data_dir) cnk_shard_scrub_file_read(broker->io, o->data_dir, &scrub->record);

    bool has_damage = false;
    for (size_t i = 0; i < CNK_SCRUB_PLACES_MAX; i++) has_damage |= scrub->record.damaged[i].stream != 0;

    const uint64_t wait_ns = (uint64_t)first_pass_ms(broker) * MS;
    for (size_t i = 0; i < broker->shard_count && (has_damage || o->scrub_ms > 0); i++) {
        scrubber *s = &scrub->scrubbers[i];
        const uint64_t now_ns = cnk_shard_now_ns(&broker->shards[i]);
        *s = (scrubber){.shard = &broker->shards[i], .due.fire = on_due, .pass_ns = now_ns + wait_ns};
        cnk_shard_deadline_set_reserved(s->shard, &s->due, has_damage ? now_ns : s->pass_ns);
    }
    return 0;
}

void cnk_shard_scrub_free(cnk_broker *broker) {
    if (broker->scrub) pthread_mutex_destroy(&broker->scrub->mutex);
    cnk_free(broker->scrub);
}

uint64_t cnk_shard_scrub_bytes(const cnk_broker *broker) {
    return broker->scrub ? atomic_load(&broker->scrub->bytes) : 0;
}
