/* Fetch on the caller's shard: asks the owners, waits, cuts, reads cold data, answers. fetch.h draws the messages.
 *
 *    COLLECTING ──all replied──► enough? ──no──► WAITING ──wake──► COLLECTING (the subfetch that woke)
 *                                   │ yes, error, deadline, cancel
 *                                   ▼
 *                      cut to max_bytes ──cold──► READING ──► DONE ──_end──► RELEASING ──► freed
 *                               the log goes on elsewhere ├──► CONTINUING ──┤
 *                                     an unportable codec ├──► REWRITING ───┤ no room: COLLECTING
 *                                          sparse batches ├──► SHAPING ─────┤ no record is left: COLLECTING
 *                                              old format └──► CONVERTING ──┘
 *
 * Data read from files is capped for each shard. Fetches that find no room wait in order. At its deadline such a fetch
 * is answered without cold data.
 *
 * Owner: the caller's shard. */
#include "broker/request/fetch.h"
#include "broker/request/forward.h"
#include "broker/request/fetch_shape.h"
#include "broker/request/op_fetch.h"
#include "broker/request/rack_reads.h"
#include "broker/request/read_cache.h"
#include "broker/request/state.h"
#include "broker/shard/route.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"

static int state_new(cnk_shard *shard, cnk_fetch *op, cnk_fetch_state **ret_state);
static void state_free(cnk_fetch_state *state);
static void free_memory(cnk_fetch_state *state);
static void end_kept(cnk_fetch_state *state);
static int start(cnk_fetch_state *state);
static int assign(cnk_fetch_state *state);
static int make_wants(cnk_fetch_state *state);
static void collect(cnk_fetch_state *state, cnk_subfetch *g);
static void collect_all(cnk_fetch_state *state);
static void advance(cnk_fetch_state *state);
static bool enough(const cnk_fetch_state *state, uint32_t min_bytes);
static void finish(cnk_fetch_state *state);
static bool cold_begin(cnk_fetch_state *state);
static void complete(cnk_fetch_state *state);
static void rewrite(cnk_fetch_state *state);
static void shape(cnk_fetch_state *state);
static void respond(cnk_fetch_state *state);
static void end(cnk_fetch_state *state);
static void give_answers(cnk_fetch_state *state);
static void release(cnk_fetch_state *state);
static void cold_return(cnk_fetch_state *state);
static void share_return(cnk_fetch_state *state);
static void on_read(cnk_cold_want *want);
static void on_deadline(cnk_deadline *deadline);

int cnk_broker_fetch(cnk_shard *shard, cnk_fetch *op) {
    cnk_fetch_state *state = NULL;
    op->state = NULL;
    op->forwarded = NULL;
    op->bytes = 0;
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (op->part_count > CNK_FETCH_PARTS_MAX) return CHRONIK_ETOOLARGE;
    if (cnk_request_forwards(shard, op->context) && op->part_count == 1 && !op->any_replica && !op->local)
        return cnk_request_forward_fetch(shard, op);
    int rc = state_new(shard, op, &state);
    if (rc != 0) return rc;
    rc = assign(state);
    if (rc == 0) {
        uint64_t wait_ns = op->max_wait_ms > 0 ? (uint64_t)op->max_wait_ms * 1000000u : 0;
        state->expired = wait_ns == 0;
        uint64_t now = cnk_shard_now_ns(shard);
        state->begun_ns = op->context && op->context->begun_ns ? op->context->begun_ns : now;
        if (wait_ns > 0) rc = cnk_shard_deadline_set(shard, &state->deadline, now + wait_ns);
    }
    if (rc != 0) {
        state_free(state);
        return rc;
    }
    return start(state);
}

int cnk_fetch_begin_round(const cnk_fetch_state *before, cnk_fetch *op, cnk_fetch_want *const *wants) {
    cnk_fetch_state *state = NULL;
    if (state_new(before->home, op, &state) != 0) return CHRONIK_ENOMEM;
    state->round = before->round + 1;
    state->expired = true;

    for (size_t i = 0; i < op->part_count; i++)
        op->parts[i].slot = (uint32_t)state->subs[op->parts[i].sub].want_count++;
    if (make_wants(state) != 0) {
        state_free(state);
        return CHRONIK_ENOMEM;
    }

    for (size_t i = 0; i < op->part_count; i++) {
        const cnk_fetch_part *part = &op->parts[i];
        cnk_subfetch *g = &state->subs[part->sub];
        g->wants[part->slot].end = wants[i]->end;
        g->continues = g->barrier.passed = true;
    }
    return start(state);
}

static inline int start(cnk_fetch_state *state) {
    state->op->shard = state->home;
    state->op->state = state;
    state->starting = true;
    collect_all(state);
    advance(state);
    state->starting = false;
    return state->done ? CNK_DONE : CNK_PENDING;
}

void cnk_broker_fetch_cancel(cnk_fetch *op) {
    cnk_fetch_state *state = op->state;
    if (state == NULL && op->forwarded) cnk_request_forward_fetch_cancel(op->forwarded);
    if (state == NULL || state->done) return;
    state->canceled = true;
    advance(state);
}

void cnk_broker_fetch_hurry(cnk_fetch *op) {
    cnk_fetch_state *state = op->state;
    if (state == NULL && op->forwarded) cnk_request_forward_fetch_hurry(op->forwarded);
    if (state == NULL || state->done) return;
    state->hurried = true; /* behind a gap it might wait again */
    if (state->finishing) return;
    state->expired = true;
    advance(state);
}

void cnk_broker_fetch_end(cnk_fetch *op) {
    cnk_fetch_state *state = op->state;
    if (state == NULL && op->forwarded) cnk_request_forward_fetch_end(op);
    if (state == NULL) return;
    CNK_ASSERT(state->done);
    op->state = NULL;
    state->op = NULL;

    cnk_fetch_continuation *continuation = state->continuation;
    if (state->home)
        release(state);
    else
        end_kept(state);
    if (continuation) cnk_fetch_continue_end(continuation);
}

/* The broker goes before the data that somebody still reads: that stays, with the fetch alone. */
void cnk_fetch_keep(cnk_shard *shard) {
    cnk_request_forward_fetches_keep(shard);
    CNK_LIST_EACH (node, &shard->request->fetch.open) {
        cnk_fetch_state *state = CNK_CONTAINER(node, cnk_fetch_state, node);
        if (!state->done || state->op == NULL) continue;
        share_return(state);
        for (size_t i = 0; i < state->sub_count; i++) {
            cnk_subfetch *g = &state->subs[i];
            cnk_fetch_owner_keep(g);
            cnk_list_remove(&g->woken_node);
            for (size_t n = 0; n < g->want_count; n++) cnk_cold_keep(&g->wants[n].read);
        }
        cnk_list_remove(&state->node);
        state->home = NULL;
    }
}

static void end_kept(cnk_fetch_state *state) {
    for (size_t i = 0; i < state->sub_count; i++) {
        cnk_subfetch *g = &state->subs[i];
        for (size_t n = 0; n < g->slab_count; n++) cnk_wal_slab_unref(g->slabs[n]);
        for (size_t n = 0; n < g->want_count; n++) cnk_cold_give_back(&g->wants[n].read);
    }
    free_memory(state);
}

/* Every fetch that waits is answered with what there is. */
void cnk_fetch_stop(cnk_shard *shard) {
    cnk_request_forward_fetches_stop(shard);
    for (cnk_list *node = shard->request->fetch.open.next, *next; node != &shard->request->fetch.open; node = next) {
        cnk_fetch_state *state = CNK_CONTAINER(node, cnk_fetch_state, node);
        next = node->next;
        state->expired = true;
        if (!state->done && !cnk_list_linked(&state->cold_node)) cnk_shard_deadline_clear(shard, &state->deadline);
    }
    /* `done` may start and end others: begin again from the start until none is left. */
    for (bool again = true; again;) {
        again = false;
        CNK_LIST_EACH (it, &shard->request->fetch.open) {
            cnk_fetch_state *state = CNK_CONTAINER(it, cnk_fetch_state, node);
            bool waits = state->waiting && state->collecting == 0; /* else it ends when it has collected */
            if (!state->done && (waits || cnk_list_linked(&state->cold_node))) {
                advance(state);
                again = true;
                break;
            }
        }
    }
}

/* The loops are at rest: runs that were given back and whose owners' answers are still on the way. */
void cnk_fetch_close(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->request->fetch.open) {
        cnk_fetch_state *state = CNK_CONTAINER(node, cnk_fetch_state, node);
        if (state->op == NULL) state_free(state);
    }
}

bool cnk_shard_reads_wait(const cnk_shard *shard) { return !cnk_list_empty(&shard->request->fetch.waiting); }

void cnk_fetch_flush(cnk_shard *shard) {
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->request->fetch.woken)) != NULL;)
        cnk_fetch_wake(&CNK_CONTAINER(node, cnk_subfetch, woken_node)->wake_post);
}

/* ---- life of a fetch ---------------------------------------------------------------------------------------------- */

static int state_new(cnk_shard *shard, cnk_fetch *op, cnk_fetch_state **ret_state) {
    cnk_fetch_state *state = cnk_calloc(1, sizeof *state);
    if (state) state->subs = cnk_calloc(shard->broker->shard_count, sizeof *state->subs);
    if (state == NULL || state->subs == NULL) {
        cnk_free(state);
        return CHRONIK_ENOMEM;
    }
    state->home = shard;
    state->op = op;
    state->tenant = op->context ? op->context->tenant : 0;
    state->rights_version = shard->image->version;
    state->sub_count = shard->broker->shard_count;
    state->deadline.fire = on_deadline;
    for (size_t i = 0; i < state->sub_count; i++) {
        cnk_subfetch *g = &state->subs[i];
        g->state = state;
        g->home = shard;
        g->owner = &shard->broker->shards[i];
        g->tenant = state->tenant;
        g->bytes_max = op->bytes_max;
        g->read_committed = op->read_committed;
        g->lists_keys = op->lists_keys;
        g->shape = op->shape;
        g->any_replica = op->any_replica;
        g->portable = op->portable;
        g->rack = op->rack;
        if (op->context) g->listener = op->context->listener;
        cnk_list_init(&g->woken_node);
    }
    cnk_list_init(&state->cold_node);
    cnk_list_push_back(&shard->request->fetch.open, &state->node);
    *ret_state = state;
    return 0;
}

static void state_free(cnk_fetch_state *state) {
    cnk_shard_deadline_clear(state->home, &state->deadline);
    for (size_t i = 0; i < state->sub_count; i++) cnk_list_remove(&state->subs[i].woken_node);
    cnk_list_remove(&state->cold_node);
    cnk_list_remove(&state->node);
    free_memory(state);
}

static void free_memory(cnk_fetch_state *state) {
    if (state->shaping) cnk_fetch_shape_free(state);
    if (state->rewriting) cnk_fetch_rewrite_free(state);
    for (size_t i = 0; i < state->sub_count; i++) {
        cnk_subfetch *g = &state->subs[i];
        cnk_free(g->wants);
        cnk_free(g->slices);
        cnk_free(g->slabs);
        if (g->pieces) cnk_free(g->pieces);
        if (g->aborted) cnk_free(g->aborted);
        if (g->endings) cnk_free(g->endings);
    }
    if (state->conversion) cnk_fetch_convert_free(state);
    cnk_free(state->subs);
    cnk_free(state);
}

static int assign(cnk_fetch_state *state) {
    cnk_fetch *op = state->op;
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_part *part = &op->parts[i];
        const cnk_meta_topic *topic = NULL;
        part->high_watermark = part->last_stable_offset = part->log_start_offset = -1;
        part->slices = NULL;
        part->slice_count = part->aborted_count = 0;
        part->aborted = NULL;
        part->bytes = 0;
        part->put_off = part->redirected = false;
        part->sub = NO_SUBFETCH;
        part->error = op->any_replica
                          ? cnk_shard_route_find_any(state->home, op->context, CNK_RIGHT_READ, &part->route, &topic)
                          : cnk_shard_route_find(state->home, op->context, CNK_RIGHT_READ, &part->route, &topic);
        if (part->error == 0 && op->no_zstd && topic->settings.codec == CNK_CODEC_ZSTD)
            part->error = CHRONIK_EUNSUPPORTEDCODEC;
        if (part->error != 0) {
            state->part_error = true;
            continue;
        }
        part->sub = (uint32_t)part->route.owner->index;
        part->slot = (uint32_t)state->subs[part->sub].want_count++;
    }
    return make_wants(state);
}

/* Each part has its subfetch and its slot there. */
static int make_wants(cnk_fetch_state *state) {
    for (cnk_subfetch *g = state->subs; g < state->subs + state->sub_count; g++)
        if (g->want_count > 0 && !(g->wants = cnk_malloc(g->want_count * sizeof *g->wants))) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < state->op->part_count; i++) {
        const cnk_fetch_part *part = &state->op->parts[i];
        if (part->sub == NO_SUBFETCH) continue;

        cnk_subfetch *g = &state->subs[part->sub];
        cnk_fetch_want *w = &g->wants[part->slot];
        *w = (cnk_fetch_want){.read.stream = part->route.stream,
                              .read.offset = part->offset,
                              .asked_offset = part->offset,
                              .bytes_max = part->bytes_max,
                              .leader_epoch = part->leader_epoch < 0 ? -1 : part->leader_epoch,
                              .sub = g};
        cnk_list_init(&w->armed);
        cnk_list_init(&w->read.node);
    }
    return 0;
}

/* ---- collecting and waiting ------------------------------------------------------------------------------------- */

static void collect(cnk_fetch_state *state, cnk_subfetch *g) {
    state->collecting++;
    g->busy = true;
    g->again = false;
    g->collect_post.run = cnk_fetch_collect;
    cnk_shard_post(state->home, g->owner, &g->collect_post);
}

static void collect_all(cnk_fetch_state *state) {
    state->collecting++; /* nobody advances before the last one is asked */
    for (size_t i = 0; i < state->sub_count; i++)
        if (state->subs[i].want_count > 0) collect(state, &state->subs[i]);
    state->collecting--;
}

void cnk_fetch_collected(chronik_post *post) {
    cnk_subfetch *g = CNK_CONTAINER(post, cnk_subfetch, collect_post);
    cnk_fetch_state *state = g->state;
    state->collecting--;
    g->busy = false;
    if (state->collecting == 0 && !state->starting) advance(state);
}

static bool has_lost_rights(const cnk_fetch_state *state) {
    const cnk_fetch *op = state->op;
    if (state->rights_version == state->home->image->version) return false;
    for (size_t i = 0; i < op->part_count; i++)
        if (cnk_shard_route_is_denied(state->home, op->context, CNK_RIGHT_READ, &op->parts[i].route)) return true;
    return false;
}

/* A WAKE may come when the fetch has gone on: then it says nothing new. One that comes while the fetch is not waiting yet, since
 * others have not answered, or before the subfetch's own answer, is kept: nobody sends it again. */
void cnk_fetch_wake(chronik_post *post) {
    cnk_subfetch *g = CNK_CONTAINER(post, cnk_subfetch, wake_post);
    atomic_fetch_add_explicit(&g->wakes_seen, 1, memory_order_relaxed);
    g->again = true;
    if (!g->state->waiting || g->state->done || g->busy) return;
    if (has_lost_rights(g->state))
        on_deadline(&g->state->deadline); /* it is answered without the new records, and the next fetch is refused */
    else
        collect(g->state, g);
}

/* false: nobody was woken while all were asked. */
static bool collect_woken(cnk_fetch_state *state) {
    bool any = false;
    state->collecting++; /* as above */
    for (size_t i = 0; i < state->sub_count; i++) {
        if (!state->subs[i].again) continue;
        any = true;
        collect(state, &state->subs[i]);
    }
    state->collecting--;
    return any;
}

static void on_deadline(cnk_deadline *deadline) {
    cnk_fetch_state *state = CNK_CONTAINER(deadline, cnk_fetch_state, deadline);
    state->expired = true;
    advance(state);
}

/* The next fetch would ask anew, so the client would never hear that it is beyond the end. The answer takes a round trip, or
 * an election's timeout. A stop does not wait for it, and the client gets no records. */
static bool awaits_leadership(const cnk_fetch_state *state) {
    for (size_t i = 0; i < state->sub_count; i++)
        if (state->subs[i].any_doubt) return !state->home->stopping;
    return false;
}

static bool must_wait(const cnk_fetch_state *state) {
    if (state->finishing || state->canceled) return false;
    return (!state->expired && !enough(state, state->op->min_bytes) && !state->hurried) || awaits_leadership(state);
}

static void advance(cnk_fetch_state *state) {
    if (state->collecting > 0 || state->jobs > 0 || state->done) return;
    if (cnk_list_linked(&state->cold_node)) { /* waits for room for its cold reads */
        if (!state->canceled && !state->expired) return;
        complete(state);
        return;
    }
    while (must_wait(state)) {
        if (!state->waiting) cnk_counter_add(&state->home->request->stats.waiting_fetches, 1);
        state->waiting = true;
        if (!collect_woken(state) || state->collecting > 0) return;
    }
    finish(state);
}

static inline bool enough(const cnk_fetch_state *state, uint32_t min_bytes) {
    uint64_t bytes = 0;
    if (state->part_error || (state->op->part_count == 0 && !state->op->watching)) return true;
    for (size_t i = 0; i < state->sub_count; i++) {
        if (state->subs[i].any_error || state->subs[i].any_redirect || state->subs[i].any_short) return true;
        bytes += state->subs[i].bytes;
    }
    return bytes >= min_bytes;
}

bool cnk_fetch_has_enough(const cnk_fetch *op, uint32_t min_bytes) { return enough(op->state, min_bytes); }

static void finish(cnk_fetch_state *state) {
    if (state->waiting) cnk_counter_sub(&state->home->request->stats.waiting_fetches, 1);
    state->waiting = false;
    state->finishing = true;
    if (!state->canceled) {
        if (!cold_begin(state)) return;
        if (state->jobs > 0) return;
    }
    complete(state);
}

/* ---- cold reads ------------------------------------------------------------------------------------------------- */

bool cnk_broker_fetch_was_cold(const cnk_fetch *op) { return !op->forwarded && op->state && op->state->cold; }

static const cnk_cold_client cold_client = {.read = on_read, .room = cnk_fetch_admit};

/* What is to be read for the answer; its bytes that nobody has read yet. */
static uint64_t cold_ask(cnk_fetch_state *state) {
    uint64_t bytes = 0;
    for (size_t n = 0; n < state->sub_count; n++) {
        cnk_subfetch *g = &state->subs[n];
        for (size_t i = 0; i < g->want_count; i++) {
            cnk_fetch_want *w = &g->wants[i];
            w->read.client = &cold_client;
            w->read.home = state->home;
            w->read.pieces = w->from_tier ? NULL : &g->pieces[w->piece_first];
            w->read.ahead_max = w->bytes_max < g->bytes_max ? w->bytes_max : g->bytes_max;
            w->read.ahead_left = &state->ahead_left;
            if (w->read.allotted > 0 && !cnk_cold_known(&w->read)) bytes += w->read.allotted;
        }
    }
    return bytes;
}

/* Partitions for which this answer has no room come first in the next one. */
static void read_skipped(cnk_fetch_state *state) {
    const cnk_fetch *op = state->op;
    for (size_t n = 0; n < op->part_count && state->ahead_left > 0; n++) {
        const cnk_fetch_part *part = &op->parts[(op->next + n) % op->part_count];
        if (part->sub == NO_SUBFETCH) continue;
        const cnk_fetch_want *w = &state->subs[part->sub].wants[part->slot];
        if (w->read.allotted > 0 || w->error != 0 || w->hot_bytes > 0 || w->cold_bytes == 0) continue;
        cnk_cold_ahead(&w->read, w->cold_bytes);
    }
}

/* What is waited for is asked for first; what that leaves, and what the skipped ones need, is read ahead. */
static void cold_start(cnk_fetch_state *state) {
    const uint32_t most = state->home->broker->options.fetch_cold_answer_max;
    const uint32_t kept = state->skipped_bytes < most ? (uint32_t)state->skipped_bytes : most;
    state->ahead_left = most - kept;
    for (size_t g = 0; g < state->sub_count; g++)
        for (size_t i = 0; i < state->subs[g].want_count; i++)
            if (state->subs[g].wants[i].read.allotted > 0)
                state->jobs += !cnk_cold_begin(&state->subs[g].wants[i].read);
    const uint32_t left = state->ahead_left;
    state->ahead_left = kept;
    read_skipped(state);
    state->ahead_left += left;
}

/* Room for a conversion or a rewrite of the found data. */
static uint64_t conversion_room(const cnk_fetch_state *state) {
    if (state->op->format == CNK_FETCH_AS_STORED && !state->waits_to_rewrite) return 0;

    uint64_t bytes = 0;
    for (size_t i = 0; i < state->sub_count; i++) bytes += state->subs[i].bytes;
    return bytes > 0 ? CNK_FETCH_CONVERTED_BYTES : 0;
}

static bool has_its_share(const cnk_fetch_state *state) {
    const cnk_shard *shard = state->home;
    return cnk_share_is_full(&shard->request->fetch.cold_shares, state->tenant, 0,
                             shard->broker->options.fetch_cold_bytes_max);
}

/* What others have read counts too: the answer keeps it in memory. */
static void share_take(cnk_fetch_state *state) {
    uint64_t bytes = state->reserved;
    for (size_t g = 0; g < state->sub_count && state->tenant; g++)
        for (size_t i = 0; i < state->subs[g].want_count; i++) bytes += state->subs[g].wants[i].read.allotted;
    state->counted = cnk_share_add(&state->home->request->fetch.cold_shares, state->tenant, bytes);
}

static void share_return(cnk_fetch_state *state) {
    cnk_share_sub(&state->home->request->fetch.cold_shares, state->tenant, state->counted);
    state->counted = 0;
}

/* Cuts, and begins to read what is cold of that. False: waits for room. */
static bool cold_begin(cnk_fetch_state *state) {
    cnk_shard *shard = state->home;
    bool cold = cnk_request_fetch_cut(state);
    uint64_t conversion = conversion_room(state);
    if (!cold && conversion == 0) return true;
    if (has_its_share(state) || !cnk_cold_room(shard, conversion + cold_ask(state))) {
        if (shard->broker->options.crowded && state->round == 0)
            shard->broker->options.crowded(shard->broker->options.hook_arg, shard);
        if (!state->expired) {
            cnk_counter_add(&shard->request->stats.cold_refused, 1);
            cnk_list_push_back(&shard->request->fetch.waiting, &state->cold_node);
            return false;
        }
        for (size_t g = 0; g < state->sub_count; g++) /* what is hot goes out, the rest is asked for again */
            for (size_t i = 0; i < state->subs[g].want_count; i++) state->subs[g].wants[i].read.allotted = 0;
        return true;
    }
    state->cold = true;
    state->reserved = conversion;
    cnk_cold_reserve(shard, conversion);
    share_take(state);
    cold_start(state);
    return true;
}

/* Nothing is left where the reader stands, of a batch that a repair has taken out, say: he goes on behind it. */
static bool pass_over(cnk_fetch_want *w) {
    if (w->read.code != 0 || w->read.len > 0 || w->read.next <= w->read.offset) return false;
    w->read.offset = w->read.next;
    return true;
}

/* Drops the data that has replaced the found one. */
static void unmake(cnk_fetch_state *state) {
    for (size_t g = 0; g < state->sub_count; g++)
        for (size_t i = 0; i < state->subs[g].want_count; i++) state->subs[g].wants[i].made = NULL;
    if (state->rewriting) cnk_fetch_rewrite_free(state);
    if (state->continuation == NULL) return;

    state->jobs++; /* its buffers let other fetches complete, and their callers may cancel this one */
    cnk_fetch_continue_end(state->continuation);
    state->continuation = NULL;
    state->jobs--;
}

static void collect_anew(cnk_fetch_state *state) {
    unmake(state);
    cold_return(state);
    collect_all(state);
    advance(state);
}

static void on_read(cnk_cold_want *want) {
    cnk_fetch_state *state = CNK_CONTAINER(want, cnk_fetch_want, read)->sub->state;
    if (--state->jobs > 0) return;
    bool moved = false, passed = false;
    for (size_t g = 0; g < state->sub_count; g++)
        for (size_t i = 0; i < state->subs[g].want_count; i++) {
            cnk_fetch_want *w = &state->subs[g].wants[i];
            if (w->read.allotted == 0) continue;
            moved |= w->read.code == CHRONIK_ENOTFOUND;
            passed |= pass_over(w);
        }
    if (((moved && !state->retried) || passed) && !state->canceled) {
        state->retried |= moved;
        if (passed) state->finishing = false; /* there may be nothing yet behind it */
        collect_anew(state);
        return;
    }
    complete(state);
}

static void cold_return(cnk_fetch_state *state) {
    if (!state->cold) return;
    state->cold = false;
    cnk_cold_unreserve(state->home, state->reserved);
    state->reserved = 0;
    share_return(state);
    for (size_t g = 0; g < state->sub_count; g++)
        for (size_t i = 0; i < state->subs[g].want_count; i++) cnk_cold_give_back(&state->subs[g].wants[i].read);
}

/* ---- answering -------------------------------------------------------------------------------------------------- */

static void complete(cnk_fetch_state *state) {
    cnk_list_remove(&state->cold_node);
    if (!state->may_need_steps || state->canceled)
        respond(state);
    else if (!cnk_fetch_continue_begin(state))
        rewrite(state);
}

void cnk_fetch_continue_done(cnk_fetch_state *state) {
    state->jobs--;
    CNK_ASSERT(state->jobs == 0 && state->collecting == 0);
    rewrite(state);
}

/* Sets the room that the fetch holds beside its extents. */
static void set_reserved(cnk_fetch_state *state, uint64_t bytes) {
    cnk_cold_unreserve(state->home, state->reserved);
    cnk_cold_reserve(state->home, bytes);
    state->reserved = bytes;
    state->cold = true;

    share_return(state);
    share_take(state);
}

static void rewrite(cnk_fetch_state *state) {
    if (state->canceled || !cnk_fetch_rewrite_is_due(state)) {
        shape(state);
        return;
    }

    if (state->reserved == 0 && !has_its_share(state) && cnk_cold_room(state->home, CNK_FETCH_CONVERTED_BYTES))
        set_reserved(state, CNK_FETCH_CONVERTED_BYTES);
    if (!cnk_fetch_rewrite_begin(state)) shape(state);
}

/* A fetch that waits for memory must hold none. So without room it gives its data back, and joins the line. If its
 * time is over by then, it gets the batches before the first that needs the room. */
void cnk_fetch_rewrite_done(cnk_fetch_state *state, uint64_t bytes, bool lacks_room) {
    cnk_shard *home = state->home;
    state->jobs--;
    CNK_ASSERT(state->jobs == 0 && state->collecting == 0);

    if (lacks_room && !state->waits_to_rewrite && !state->canceled) {
        state->waits_to_rewrite = true;
        collect_anew(state);
    } else {
        set_reserved(state, bytes);
        shape(state);
    }
    cnk_fetch_admit(home);
}

static void shape(cnk_fetch_state *state) {
    const bool shapes = state->op->shape != CNK_SHAPE_STORED && !state->canceled;
    if (!shapes || !cnk_fetch_shape_begin(state)) respond(state);
}

void cnk_fetch_shape_done(cnk_fetch_state *state, bool has_passed) {
    cnk_shard *home = state->home;
    state->jobs--;
    CNK_ASSERT(state->jobs == 0 && state->collecting == 0);
    if (!has_passed || state->canceled) {
        respond(state);
        return;
    }

    cnk_fetch_shape_free(state);
    state->finishing = false; /* there may be nothing yet behind the gap */
    collect_anew(state);
    cnk_fetch_admit(home); /* its buffers are free */
}

static void respond(cnk_fetch_state *state) {
    if (state->round > 0) { /* the fetch before it takes the data from its wants, and counts it */
        state->done = true;
        if (!state->starting) state->op->done(state->op);
        return;
    }

    cnk_shard_deadline_clear(state->home, &state->deadline);
    give_answers(state);
    if (state->op->format == CNK_FETCH_AS_STORED || !cnk_fetch_convert_begin(state)) end(state);
}

void cnk_fetch_converted(cnk_fetch_state *state) {
    state->jobs--;
    end(state);
}

static void end(cnk_fetch_state *state) {
    state->op->ended_ns = cnk_shard_now_ns(state->home);
    cnk_latency_add(&state->home->request->stats.fetch_latency, state->op->ended_ns - state->begun_ns);
    state->done = true;
    if (!state->starting) state->op->done(state->op);
}

static void give_answers(cnk_fetch_state *state) {
    cnk_fetch *op = state->op;
    cnk_counter_add(&state->home->request->stats.fetch_parts, op->part_count);
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_part *part = &op->parts[i];
        if (part->sub == NO_SUBFETCH) continue;
        cnk_subfetch *g = &state->subs[part->sub];
        cnk_fetch_want *w = &g->wants[part->slot];
        w->given = 0;
        part->error = state->canceled ? CHRONIK_ECANCELED : w->error;
        part->route.leader = w->leader;
        if (part->error == 0 && w->read.allotted > 0 && w->read.code != 0 && w->read.code != CHRONIK_ENOTFOUND)
            part->error = w->from_follower ? CHRONIK_ENOTLEADER : w->read.code; /* K14 */
        const bool unread = part->error != 0 && w->read.allotted > 0 && part->error == w->read.code;
        part->damage_end = unread && w->read.next > w->read.offset ? w->read.next : 0;
        part->high_watermark = w->high_watermark;
        part->last_stable_offset = w->last_stable;
        part->log_start_offset = w->log_start;
        if (part->error != 0) continue;
        part->redirected = w->read_replica >= 0;
        part->read_replica = w->read_replica;
        if (w->shaped) {
            part->slices = w->shaped->slices;
            part->slice_count = w->shaped->slice_count;
            part->bytes = w->shaped->bytes;
        } else {
            const cnk_fetch_data data = cnk_fetch_data_of(w);
            part->slices = data.slices;
            part->slice_count = data.slice_count;
            part->bytes = data.bytes;
        }
        part->put_off = part->bytes == 0 && (w->cold_bytes > 0 || w->made);
        if (part->bytes > 0 && w->aborted_count > 0) {
            part->aborted = g->aborted + w->aborted_first;
            part->aborted_count = w->aborted_count;
        }
        w->given = part->bytes;
        if (w->from_follower) cnk_counter_add(&state->home->request->stats.fetch_follower_bytes, part->bytes);
        op->bytes += part->bytes;
    }
    for (size_t i = 0; op->rack && i < op->part_count; i++) cnk_request_rack_send_back(state->home, &op->parts[i]);
    cnk_counter_add(&state->home->request->stats.fetch_bytes, op->bytes);
}

static void release(cnk_fetch_state *state) {
    cnk_shard *shard = state->home;
    if (state->conversion) cnk_fetch_convert_free(state);
    cold_return(state);
    state->releasing = 1;
    for (size_t i = 0; i < state->sub_count; i++) {
        cnk_subfetch *g = &state->subs[i];
        if (g->want_count == 0) continue;
        state->releasing++;
        g->release_post.run = cnk_fetch_release;
        cnk_shard_post(shard, g->owner, &g->release_post);
    }
    bool empty = --state->releasing == 0;
    if (empty) state_free(state);
    cnk_fetch_admit(shard);
}

/* NULL: none waits, but for tenants that hold their share. */
static cnk_fetch_state *next_waiting(const cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->request->fetch.waiting) {
        cnk_fetch_state *state = CNK_CONTAINER(node, cnk_fetch_state, cold_node);
        if (!has_its_share(state)) return state;
    }
    return NULL;
}

void cnk_fetch_admit(cnk_shard *shard) {
    if (cnk_list_empty(&shard->request->fetch.waiting)) return;

    for (cnk_fetch_state *next; (next = next_waiting(shard)) != NULL;) {
        cnk_list_remove(&next->cold_node);
        if (!cold_begin(next)) { /* at the end of the list again: it was the first */
            cnk_list_remove(&next->cold_node);
            cnk_list_push_front(&shard->request->fetch.waiting, &next->cold_node);
            return;
        }
        if (next->jobs == 0) complete(next); /* `done` may end it, and come here again */
    }
}

void cnk_fetch_released(chronik_post *post) {
    cnk_fetch_state *state = CNK_CONTAINER(post, cnk_subfetch, release_post)->state;
    if (--state->releasing == 0) state_free(state);
}
