/* An ordinary trim reads no pack, so it passes only whole sections, and the deleted front of the next one counts as live. Here a
 * job finds the first entry that is still wanted, once for each start of a log. The tier can then reclaim the front.
 *
 * Owner: the shard's thread. A pass holds the shard, and its search belongs to the job until `done`. */
#include "broker/housekeeping/exact_trim.h"

#include "broker/shard/tiered.h"
#include "platform/base/assert.h"
#include "replication/replica/erase.h"

static void go_on(cnk_exact_trim *t);

/* Returns NULL if the partition has no log to trim here. */
static const cnk_wal_state *state_of(const cnk_partition *p) {
    if (!cnk_partition_has_replica(p) || p->damaged || cnk_replica_is_vacant(p->replica)) return NULL;
    return cnk_wal_stream_state(cnk_replica_stream(p->replica));
}

/* Without memory, the next pass searches again. */
static void note_passed(cnk_exact_trim *t) { (void)cnk_map_put(&t->passed, t->stream, (void *)(intptr_t)t->start); }

static int64_t search(chronik_job *job) {
    cnk_exact_trim *t = CNK_CONTAINER(job, cnk_exact_trim, job);
    t->code = cnk_tier_erase_border(t->shard->broker->options.tier, t->stream, t->start, NULL, &t->border);
    return CHRONIK_JOB_DONE;
}

static void done(chronik_job *job) {
    cnk_exact_trim *t = CNK_CONTAINER(job, cnk_exact_trim, job);
    const cnk_partition *p = t->shard->stopping || t->shard->fenced ? NULL : cnk_shard_partition(t->shard, t->stream);
    const cnk_wal_state *state = state_of(p);
    const bool is_same_log = state && state->id == t->wal_stream && state->start_offset >= t->start;

    if (t->code == CHRONIK_ENOTFOUND ||
        (t->code == 0 && is_same_log && cnk_replica_erase_deleted(p->replica, t->border.first_index) &&
         cnk_replica_erase_packed(p->replica)))
        note_passed(t);
    go_on(t);
}

/* Returns whether a search has begun. */
static bool begin_search(cnk_exact_trim *t, const cnk_partition *p) {
    const cnk_wal_state *state = state_of(p);
    if (state == NULL || state->start_offset == 0 || state->start_offset >= state->released_offset) return false;
    if (cnk_shard_tiered_local_start(p) > state->start_offset) return false;

    t->stream = p->stream;
    t->wal_stream = state->id;
    t->start = state->start_offset;
    if ((intptr_t)cnk_map_get(&t->known, t->stream) == t->start) {
        note_passed(t);
        return false;
    }

    const chronik_io *io = t->shard->broker->io;
    t->job = (chronik_job){.loop = t->shard->loop, .step = search, .done = done};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &t->job);
    return true;
}

static void go_on(cnk_exact_trim *t) {
    cnk_shard *shard = t->shard;
    CNK_ASSERT(t->is_running);
    for (const cnk_partition *p; !shard->stopping && (p = cnk_map_next(&shard->partitions, &t->it)) != NULL;)
        if (begin_search(t, p)) return;

    cnk_map_free(&t->known);
    t->known = t->passed;
    t->passed = (cnk_map){0};
    t->it = 0;

    atomic_store(&t->is_running, false);
    cnk_shard_release(shard);
}

static void on_post(chronik_post *post) { go_on(CNK_CONTAINER(post, cnk_exact_trim, post)); }

void cnk_housekeeping_exact_trim_start(cnk_exact_trim *t, cnk_shard *shard) {
    if (atomic_exchange(&t->is_running, true)) return;

    t->shard = shard;
    t->post.run = on_post;
    cnk_shard_hold(shard);
    shard->loop->ops->post(shard->loop->self, &t->post);
}

void cnk_housekeeping_exact_trim_free(cnk_exact_trim *t) {
    cnk_map_free(&t->known);
    cnk_map_free(&t->passed);
}
