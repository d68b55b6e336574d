/* See request.h. Memory that conversions and cold reads have used goes back to the system when the shard is idle. */
#include "broker/request/state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"

const size_t cnk_request_partition_bytes = sizeof(cnk_request_partition);

int cnk_request_open(cnk_shard *shard) {
    cnk_request_shard *r = shard->request = cnk_calloc(1, sizeof *r);
    if (r == NULL) return CHRONIK_ENOMEM;

    cnk_list *const lists[] = {&r->produce.open,        &r->produce.taken,        &r->produce.done,
                               &r->produce.blocked,     &r->fetch.open,           &r->fetch.woken,
                               &r->fetch.waiting,       &r->fetch.forwarded.open, &r->fetch.forwarded.queue,
                               &r->watch.due,           &r->cold.extents,         &r->cold.streams,
                               &r->cold.waiting,        &r->lookups.waiting,      &r->delete_records.cutting,
                               &r->conversions.waiting, &r->producer_ids.waiting, &r->markers.later,
                               &r->coordinators.begun,  &r->coordinators.calls,   &r->forward.calls,
                               &r->forward.pauses};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) cnk_list_init(lists[i]);

    r->shard = shard;
    r->read_pool = cnk_rope_pool_new(shard->broker->options.fetch_cold_bytes_max);
    return r->read_pool ? 0 : CHRONIK_ENOMEM;
}

void cnk_request_close(cnk_shard *shard) {
    if (shard->request == NULL) return;

    cnk_codec_contexts_free(shard->request->produce.codecs);
    cnk_rope_pool_free(shard->request->read_pool);
}

void cnk_request_stats(const cnk_shard *shard, cnk_shard_stats *ret) {
    cnk_request_shard *r = shard->request;
    const cnk_broker_options *o = &shard->broker->options;
    ret->produce_parts = cnk_counter_get(&r->stats.produce_parts);
    ret->produce_bytes = cnk_counter_get(&r->stats.produce_bytes);
    ret->produce_records = cnk_counter_get(&r->stats.produce_records);
    ret->key_duplicates = cnk_counter_get(&r->stats.key_duplicates);
    ret->waiting_parts = cnk_counter_get(&r->stats.waiting_parts);
    ret->waiting =
        (cnk_shard_budget){o->waiting_parts_max, ret->waiting_parts, cnk_counter_get(&r->stats.parts_refused)};
    cnk_latency_read(&r->stats.produce_latency, &ret->produce_latency);

    ret->fetch_parts = cnk_counter_get(&r->stats.fetch_parts);
    ret->fetch_bytes = cnk_counter_get(&r->stats.fetch_bytes);
    ret->fetch_cold_bytes = cnk_counter_get(&r->stats.fetch_cold_bytes);
    ret->fetch_ahead_bytes = cnk_counter_get(&r->stats.fetch_ahead_bytes);
    ret->fetch_follower_bytes = cnk_counter_get(&r->stats.fetch_follower_bytes);
    ret->waiting_fetches = cnk_counter_get(&r->stats.waiting_fetches);
    ret->pinned_bytes = cnk_counter_get(&r->stats.pinned_bytes);
    ret->cold_bytes = cnk_counter_get(&r->stats.cold_bytes);
    ret->pinned =
        (cnk_shard_budget){o->fetch_pinned_bytes_max, ret->pinned_bytes, cnk_counter_get(&r->stats.pinned_refused)};
    ret->cold = (cnk_shard_budget){o->fetch_cold_bytes_max, ret->cold_bytes, cnk_counter_get(&r->stats.cold_refused)};
    cnk_latency_read(&r->stats.fetch_latency, &ret->fetch_latency);

    ret->forward_calls = cnk_counter_get(&r->stats.forward_calls);
    ret->forward_retries = cnk_counter_get(&r->stats.forward_retries);
    ret->forward_failures = cnk_counter_get(&r->stats.forward_failures);
    ret->forward_served = cnk_counter_get(&r->stats.forward_served);
}

void cnk_request_partition_init(cnk_partition *p) {
    cnk_list_init(&p->produce.fifo);
    cnk_list_init(&p->produce.waiting);
    cnk_list_init(&p->produce.cut);
    cnk_list_init(&p->fetch.waiting);
    cnk_list_init(&p->watch.armed);
    cnk_list_init(&p->request->claims.open);
    cnk_list_init(&p->request->markers.waiting);
    cnk_list_init(&p->request->delete_records.waiting);
    cnk_list_init(&p->request->list_offsets);
}

void cnk_request_check_no_waiters(const cnk_partition *p) {
    const cnk_request_partition *r = p->request;
    CNK_ASSERT(cnk_list_empty(&p->produce.fifo) && cnk_list_empty(&p->produce.waiting) &&
               cnk_list_empty(&p->produce.cut));
    CNK_ASSERT(cnk_list_empty(&p->fetch.waiting) && cnk_list_empty(&p->watch.armed) &&
               cnk_list_empty(&r->list_offsets));
    CNK_ASSERT(cnk_list_empty(&r->markers.waiting) && cnk_list_empty(&r->delete_records.waiting));
}

/* ---- turns of conversions ---------------------------------------------------------------------------------------- */

static void submit(cnk_shard *shard, cnk_turn *turn) {
    const chronik_io *io = shard->broker->io;
    shard->request->conversions.running++;
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_COMPUTE, &turn->job);
}

void cnk_turn_take(cnk_shard *shard, cnk_turn *turn) {
    cnk_list_init(&turn->node);
    if (shard->request->conversions.running < CNK_CONVERSIONS_MAX)
        submit(shard, turn);
    else
        cnk_list_push_back(&shard->request->conversions.waiting, &turn->node);
}

void cnk_turn_end(cnk_shard *shard) {
    CNK_ASSERT(shard->request->conversions.running > 0);
    shard->request->conversions.running--;
    cnk_shard_memory_freed(shard);
    cnk_list *next = cnk_list_pop_front(&shard->request->conversions.waiting);
    if (next) submit(shard, CNK_CONTAINER(next, cnk_turn, node));
}

/* ---- memory that is given back ---------------------------------------------------------------------------------- */

static int64_t trim_step(chronik_job *job) {
    (void)job;
    cnk_mem_trim();
    return CHRONIK_JOB_DONE;
}

static void trim_done(chronik_job *job) {
    cnk_shard *shard = CNK_CONTAINER(job, cnk_request_shard, memory.job)->shard;
    shard->request->memory.trimming = false;
    cnk_shard_release(shard);
}

/* One that still reads, or has just done so, will want the memory again. The allocator is left alone while there is any
 * traffic, for it is held up: tens of milliseconds. */
static void on_memory_idle(cnk_deadline *deadline) {
    cnk_shard *shard = CNK_CONTAINER(deadline, cnk_request_shard, memory.trim)->shard;
    const chronik_io *io = shard->broker->io;
    bool reads = cnk_counter_get(&shard->request->stats.cold_bytes) > 0 || shard->request->conversions.running > 0;
    uint64_t bytes =
        cnk_counter_get(&shard->request->stats.produce_bytes) + cnk_counter_get(&shard->request->stats.fetch_bytes);
    bool traffic = bytes != shard->request->memory.traffic;
    shard->request->memory.traffic = bytes;
    if (!reads) cnk_rope_pool_trim(shard->request->read_pool);
    if (reads || traffic) {
        cnk_shard_memory_freed(shard);
        return;
    }
    if (shard->request->memory.trimming || shard->stopping) return;
    shard->request->memory.trimming = true;
    cnk_shard_hold(shard);
    shard->request->memory.job = (chronik_job){.loop = shard->loop, .step = trim_step, .done = trim_done};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_BACKGROUND, &shard->request->memory.job);
}

void cnk_shard_memory_freed(cnk_shard *shard) {
    if (shard->request->memory.trim.slot != 0 || shard->stopping) return;
    shard->request->memory.trim.fire = on_memory_idle;
    uint64_t at = cnk_shard_now_ns(shard) + CNK_MEMORY_IDLE_MS * UINT64_C(1000000);
    if (cnk_shard_deadline_set(shard, &shard->request->memory.trim, at) != 0)
        cnk_rope_pool_trim(shard->request->read_pool);
}
