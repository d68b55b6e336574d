/* Receiving: bytes become frames (T5).
 *
 *                            whole frames, in place
 *     shared chunk ───────────────────────────────────────────► dispatch
 *         │ a frame that is cut off     reserve, then fill          ▲
 *         ├──────────────► frame (its own chunk) ───────────────────┤
 *         │ nothing can begin now                                   │
 *         └──────────────► backlog ─────────────────────────────────┘  later, when an answer is out
 *
 * A frame's size, key and version are read before memory for it is reserved; the body is not read before. */
#include "broker/kafka/receive.h"

#include <string.h>

#include "broker/kafka/loan.h"
#include "broker/kafka/login.h"
#include "broker/kafka/session.h"
#include "broker/kafka/share_request.h"
#include "broker/kafka/produce_skim.h"
#include "platform/io/reservation.h"

#define FRAME_HEAD 8u /* size, key, version */
#define FRAME_MIN 8u  /* key, version, correlation id */
#define STRANGERS 2u  /* the tenant of all who have not logged in yet; those of users are odd */
#define BACKLOG_STEP 4096u
#define SPARE_STEP 65536u /* capacities of large frames are multiples of it, so that they fit again */

/* ---- chunks ----------------------------------------------------------------------------------------------------- */

static cnk_kafka_chunk *chunk_new(cnk_kafka *k, size_t capacity) {
    cnk_kafka_chunk *chunk = cnk_malloc(sizeof *chunk + capacity);
    if (chunk) *chunk = (cnk_kafka_chunk){.refs = 1, .kafka = k, .capacity = capacity};
    return chunk;
}

static cnk_kafka_chunk *spare_at(cnk_kafka *k, size_t n) {
    cnk_kafka_chunk *chunk = k->spares[n];
    memmove(k->spares + n, k->spares + n + 1, (--k->spare_count - n) * sizeof *k->spares);
    k->spare_bytes -= chunk->capacity;
    return chunk;
}

/* A frame's own chunk. Large ones come back again and again in the same sizes: some are kept, for the allocator would
 * give their pages back to the kernel each time. The one that was used last is the first to be used again. */
static cnk_kafka_chunk *frame_chunk(cnk_kafka *k, size_t len) {
    const bool large = len > CNK_KAFKA_SMALL_FRAME_BYTES;
    cnk_kafka_chunk *chunk = NULL;
    for (size_t n = k->spare_count; large && !chunk && n-- > 0;)
        if (k->spares[n]->capacity >= len && k->spares[n]->capacity / 4 <= len) chunk = spare_at(k, n);
    if (chunk)
        chunk->refs = 1;
    else
        chunk = chunk_new(k, large ? (len + SPARE_STEP - 1) / SPARE_STEP * SPARE_STEP : len);
    if (chunk) chunk->frame = true;
    return chunk;
}

/* The ones that lay longest make room: those of sizes that no longer come. */
static bool spare_keep(cnk_kafka_chunk *chunk) {
    cnk_kafka *k = chunk->kafka;
    if (!chunk->frame || chunk->capacity < SPARE_STEP || chunk->capacity > CNK_KAFKA_SPARE_CAPACITY_MAX ||
        k->conn_count == 0)
        return false;
    chunk->budget = NULL;
    while (k->spare_count == CNK_KAFKA_SPARES_MAX ||
           (k->spare_bytes + chunk->capacity > k->options.spare_bytes_max && k->spare_count > 0))
        cnk_free(spare_at(k, 0));
    k->spares[k->spare_count++] = chunk;
    k->spare_bytes += chunk->capacity;
    return true;
}

void cnk_kafka_spares_free(cnk_kafka *k) {
    while (k->spare_count > 0) cnk_free(spare_at(k, 0));
}

void cnk_kafka_chunk_unref(cnk_kafka_chunk *chunk) {
    if (!chunk) return;
    CNK_ASSERT(chunk->refs > 0);
    if (--chunk->refs > 0) return;
    if (chunk->shared) chunk->kafka->chunk_count--;
    if (chunk->backlog) chunk->kafka->backlog_bytes -= chunk->capacity;
    cnk_kafka_budget *budget = chunk->budget;
    const cnk_kafka_claim reserved = chunk->reserved;
    cnk_kafka_loan *loan = chunk->loan;
    if (!spare_keep(chunk)) cnk_free(chunk);
    if (loan) cnk_kafka_loan_end(loan);
    if (budget) cnk_kafka_budget_give(budget, reserved);
}

/* The chunk to receive into: the same as long as nobody has pinned it. NULL: no memory, or too many are pinned. */
static cnk_kafka_chunk *shared_chunk(cnk_kafka *k) {
    if (k->chunk && k->chunk->refs > 1) {
        cnk_kafka_chunk_unref(k->chunk);
        k->chunk = NULL;
    }
    if (!k->chunk && k->chunk_count < k->options.chunks_max) {
        k->chunk = chunk_new(k, k->options.chunk_bytes);
        if (k->chunk) {
            k->chunk->shared = true;
            k->chunk_count++;
        }
    }
    return k->chunk;
}

/* ---- time ------------------------------------------------------------------------------------------------------- */

static uint64_t body_due(const cnk_kafka *k, const cnk_kafka_conn *c) {
    return c->progress_ns + (uint64_t)k->options.body_timeout_ms * 1000000u;
}

/* One timer: the first body's time without progress, the next look at those who keep others waiting, and the end of the first one's that is muted. */
static void timer_arm(cnk_kafka *k) {
    uint64_t at = k->crowd_at_ns;
    CNK_LIST_EACH (l, &k->muted) {
        const cnk_kafka_conn *c = CNK_CONTAINER(l, cnk_kafka_conn, muted_node);
        if (c->muted_until_ns < at) at = c->muted_until_ns;
    }
    if (!cnk_list_empty(&k->bodies)) {
        const uint64_t due = body_due(k, CNK_CONTAINER(k->bodies.next, cnk_kafka_conn, body_node));
        if (due < at) at = due;
    }
    k->loop->ops->timer_set(k->loop->self, k->timer, at);
}

static void body_progress(cnk_kafka_conn *c) {
    cnk_kafka *k = c->kafka;
    const bool first = cnk_list_empty(&k->bodies);
    cnk_list_remove(&c->body_node);
    c->progress_ns = k->loop->ops->now_ns(k->loop->self);
    cnk_list_push_back(&k->bodies, &c->body_node);
    if (first) timer_arm(k);
}

static void body_over(cnk_kafka_conn *c) {
    cnk_kafka *k = c->kafka;
    if (!cnk_list_linked(&c->body_node)) return;
    cnk_list_remove(&c->body_node);
    if (cnk_list_empty(&k->bodies)) timer_arm(k);
}

static void give_up(cnk_kafka_conn *c) {
    cnk_kafka_conn_fail(c, CNK_KAFKA_SLOW);
    cnk_kafka_receive_drop(c);
    cnk_kafka_conn_wake(c);
}

/* Until its time is over, nothing of what it sends begins. */
void cnk_kafka_mute(cnk_kafka_conn *c, uint64_t ns) {
    cnk_kafka *k = c->kafka;
    const uint64_t until = k->loop->ops->now_ns(k->loop->self) + ns;
    if (c->muted && c->muted_until_ns >= until) return;
    c->muted_until_ns = until;
    if (!c->muted) cnk_list_push_back(&k->muted, &c->muted_node);
    c->muted = true;
    timer_arm(k);
}

static void unmute(cnk_kafka *k, uint64_t now) {
    cnk_list due;
    cnk_list_init(&due);
    for (cnk_list *node = k->muted.next, *after; node != &k->muted; node = after) {
        after = node->next;
        if (CNK_CONTAINER(node, cnk_kafka_conn, muted_node)->muted_until_ns > now) continue;
        cnk_list_remove(node);
        cnk_list_push_back(&due, node);
    }
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;) {
        cnk_kafka_conn *c = CNK_CONTAINER(node, cnk_kafka_conn, muted_node);
        c->muted = false;
        cnk_kafka_receive_pump(c);
        cnk_kafka_conn_wake(c);
    }
}

void cnk_kafka_receive_timeout(void *kafka) {
    cnk_kafka *k = kafka;
    const uint64_t now = k->loop->ops->now_ns(k->loop->self);
    while (!cnk_list_empty(&k->bodies)) {
        cnk_kafka_conn *c = CNK_CONTAINER(k->bodies.next, cnk_kafka_conn, body_node);
        if (body_due(k, c) > now) break;
        cnk_list_remove(&c->body_node);
        give_up(c);
    }
    if (k->crowd_at_ns <= now) cnk_kafka_crowd_look(k, now);
    if (!cnk_list_empty(&k->muted)) unmute(k, now);
    timer_arm(k);
}

/* ---- those who keep others waiting ------------------------------------------------------------------------------- */

static void crowd_begin(cnk_kafka *k) {
    if (k->crowd_at_ns != UINT64_MAX) return;
    k->crowd_at_ns = k->loop->ops->now_ns(k->loop->self) + CNK_KAFKA_CROWD_LOOK_MS * UINT64_C(1000000);
    timer_arm(k);
}

void cnk_kafka_crowded(cnk_kafka *kafka) {
    cnk_kafka *k = kafka;
    k->reads_wait = true;
    crowd_begin(k);
}

/* Memory is reserved for whole frames and answers, so a few peers that hardly move could keep all of it, for ever. While
 * others wait for it, a peer must move at the pace that takes its frame in, or its answer out, within body_timeout_ms,
 * measured after CNK_KAFKA_CROWD_LOOK_MS. Where nobody waits, it may be as slow as it likes. */
static bool too_slow(const cnk_kafka *k, uint64_t elapsed_ns, uint64_t moved, uint64_t whole) {
    const uint64_t elapsed_ms = elapsed_ns / 1000000u;
    return elapsed_ms >= CNK_KAFKA_CROWD_LOOK_MS && elapsed_ms * whole > moved * k->options.body_timeout_ms;
}

/* A frame that is whole and cannot begin, because its peer does not read its answers, holds memory as well; not so one
 * that waits for the WAL. */
static bool holds_up_frames(const cnk_kafka_conn *c, uint64_t now) {
    const cnk_kafka_chunk *f = c->frame;
    if (!f || !f->budget || c->pinned_bytes >= CNK_KAFKA_PINNED_BYTES_MAX) return false;

    const bool others_wait = !cnk_list_empty(&f->budget->waiters) || (f->loan && c->kafka->options.lender->waiting > 0);
    return others_wait && too_slow(c->kafka, now - c->frame_ns, c->frame_filled, c->frame_len);
}

/* The pace of the answer at the front, from the first look that finds it there. */
static bool holds_up_reads(cnk_kafka_conn *c, uint64_t now) {
    if (c->unsent < CNK_KAFKA_CROWD_ANSWER_BYTES) return false;
    if (c->look_ns == 0 || c->look_answers != c->answers_sent) {
        c->look_ns = now;
        c->look_answers = c->answers_sent;
        c->look_sent = c->bytes_sent;
        return false;
    }
    const uint64_t moved = c->bytes_sent - c->look_sent;
    return too_slow(c->kafka, now - c->look_ns, moved, moved + c->unsent);
}

void cnk_kafka_crowd_look(cnk_kafka *k, uint64_t now) {
    const bool reads = k->reads_wait || cnk_shard_reads_wait(k->shard);
    k->reads_wait = false;
    k->crowd_at_ns = UINT64_MAX;
    CNK_LIST_EACH (it, &k->conns) {
        cnk_kafka_conn *c = CNK_CONTAINER(it, cnk_kafka_conn, node);
        if (c->closed || c->must_close) continue;
        if (holds_up_frames(c, now)) give_up(c);
        if (!reads || !holds_up_reads(c, now)) continue;
        c->abandoned = true;
        give_up(c);
    }
    if (reads || k->loan_count > 0 || !cnk_list_empty(&k->produce.waiters) || !cnk_list_empty(&k->control.waiters))
        crowd_begin(k);
}

/* ---- a frame of its own ----------------------------------------------------------------------------------------- */

static bool frame_is_whole(const cnk_kafka_conn *c) { return c->frame && c->frame_filled == c->frame_len; }

/* The prefix has its eight bytes and the memory is reserved: makes the frame. */
static void frame_make(cnk_kafka_conn *c, cnk_kafka_budget *budget) {
    c->frame = frame_chunk(c->kafka, c->frame_len);
    if (!c->frame) {
        if (budget) cnk_kafka_budget_give(budget, c->waiter.claim);
        cnk_kafka_conn_fail(c, CNK_KAFKA_MEMORY);
        return;
    }
    c->frame->budget = budget;
    c->frame->reserved = c->waiter.claim;
    c->frame->loan = c->loan;
    c->loan = NULL;
    memcpy(c->frame->data, c->prefix + 4, FRAME_HEAD - 4);
    c->frame_filled = FRAME_HEAD - 4;
    c->prefix_len = 0;
    body_progress(c);
    c->frame_ns = c->progress_ns;
}

static void frame_granted(cnk_kafka_waiter *w) {
    cnk_kafka_conn *c = CNK_CONTAINER(w, cnk_kafka_conn, waiter);
    c->frame_waiting = false;
    frame_make(c, c->waiting_for);
    cnk_kafka_receive_pump(c);
    cnk_kafka_conn_wake(c);
}

/* A loan comes before the shard's budget, so that a wait for it holds up no other producer. */
static void frame_reserve(cnk_kafka_conn *c, int loan_code) {
    c->frame_waiting = loan_code != 0 || !cnk_kafka_budget_take(c->waiting_for, &c->waiter);
    if (c->frame_waiting || c->loan) crowd_begin(c->kafka);

    if (loan_code != 0 && loan_code != CHRONIK_EAGAIN) cnk_kafka_conn_fail(c, CNK_KAFKA_MEMORY);
    if (!c->frame_waiting) frame_make(c, c->waiting_for);
}

static void frame_lent(cnk_kafka_conn *c, int error) {
    frame_reserve(c, error);
    cnk_kafka_receive_pump(c);
    cnk_kafka_conn_wake(c);
}

/* Under a small memory budget, a frame may decode to as much as the largest batch takes with its copy in the WAL. */
static bool can_never_fit(const cnk_kafka_options *o, uint64_t bytes) {
    return o->frame_bytes_own > 0 && bytes / 2 > o->frame_bytes_own;
}

/* Small frames are free; a Produce frame reserves its size; any other also what it may decode to. For that a tenant reserves a
 * quarter of the budget at most: a frame that waits for all of it would hold up everybody. */
static void frame_begin(cnk_kafka_conn *c) {
    cnk_kafka *k = c->kafka;
    c->frame_len = cnk_load_be32(c->prefix);
    const int16_t key = (int16_t)cnk_load_be16(c->prefix + 4);
    c->bulk = c->frame_len > k->options.chunk_bytes / 2;
    if (c->frame_len <= CNK_KAFKA_SMALL_FRAME_BYTES) {
        frame_make(c, NULL);
        return;
    }
    const bool produce = key == CNK_KAFKA_API_PRODUCE;
    c->waiting_for = produce ? &k->produce : &k->control;
    uint64_t want = produce ? c->frame_len : (uint64_t)c->frame_len * (1 + CNK_KAFKA_ARENA_FACTOR);
    const uint64_t tenant = c->locked && !c->principal.p ? STRANGERS : c->tenant;
    const uint64_t most = c->waiting_for->limit / (tenant ? 4 : 1);
    if (want > most) {
        if (!produce && can_never_fit(&k->options, want)) {
            cnk_kafka_conn_fail(c, CNK_KAFKA_NO_FIT);
            return;
        }

        want = most > c->frame_len ? most : c->frame_len;
        if (want > c->waiting_for->limit) want = c->waiting_for->limit;
    }
    c->waiter.claim = (cnk_kafka_claim){.bytes = want, .tenant = tenant};
    c->waiter.granted = frame_granted;

    const bool borrows = produce && k->options.frame_bytes_own > 0 && c->frame_len > k->options.frame_bytes_own;
    frame_reserve(c, borrows ? cnk_kafka_loan_begin(c, frame_lent) : 0);
}

/* A whole frame of its own begins as soon as it may; false: not yet. */
static bool frame_dispatch(cnk_kafka_conn *c) {
    cnk_kafka_chunk *frame = c->frame;
    if (!cnk_kafka_can_begin(c, (int16_t)cnk_load_be16(frame->data))) return false;
    c->frame = NULL;
    cnk_kafka_dispatch(c, frame, frame->data, c->frame_len);
    cnk_kafka_chunk_unref(frame);
    return true;
}

/* ---- bytes ------------------------------------------------------------------------------------------------------ */

static bool size_is_legal(const cnk_kafka_conn *c, const uint8_t *size) {
    const uint32_t len = cnk_load_be32(size);
    return len >= FRAME_MIN && len <= c->frame_bytes_max;
}

static size_t take(void *to, size_t room, const uint8_t *data, size_t len) {
    const size_t n = len < room ? len : room;
    memcpy(to, data, n);
    return n;
}

static void skim_begin(cnk_kafka_conn *c) {
    const cnk_kafka_options *o = &c->kafka->options;
    const uint32_t len = cnk_load_be32(c->prefix);
    if (c->locked || len <= o->frame_bytes_max || len > o->frame_bytes_legal) {
        cnk_kafka_conn_fail(c, CNK_KAFKA_PROTOCOL);
        return;
    }

    c->skim = cnk_calloc(1, sizeof *c->skim);
    if (c->skim) c->skim->left = len;
    if (!c->skim || !cnk_kafka_skim_take(c->skim, c->prefix + 4, c->prefix_len - 4)) {
        cnk_kafka_conn_fail(c, CNK_KAFKA_NO_FIT);
        return;
    }

    c->prefix_len = FRAME_HEAD; /* it takes no more, and its size sends all further bytes to the skim */
    body_progress(c);
}

static void skim_end(cnk_kafka_conn *c) {
    c->frame = chunk_new(c->kafka, c->skim->len);
    if (!c->frame) {
        cnk_kafka_conn_fail(c, CNK_KAFKA_MEMORY);
        return;
    }

    c->frame->skimmed = true;
    c->frame_len = c->frame_filled = c->skim->len;
    memcpy(c->frame->data, c->skim->kept, c->skim->len);
    if (c->kafka->options.frames_refused) ++*c->kafka->options.frames_refused;

    cnk_free(c->skim);
    c->skim = NULL;
    c->prefix_len = 0;
    body_over(c);
}

/* For a frame with an illegal size. Returns the bytes consumed. */
static __attribute__((cold, noinline)) size_t skim(cnk_kafka_conn *c, const uint8_t *data, size_t len) {
    if (!c->skim) {
        const size_t n = take(c->prefix + c->prefix_len, FRAME_HEAD - c->prefix_len, data, len);
        c->prefix_len += (uint32_t)n;
        skim_begin(c);
        return n;
    }

    const size_t n = len < c->skim->left ? len : c->skim->left;
    if (!cnk_kafka_skim_take(c->skim, data, n))
        cnk_kafka_conn_fail(c, CNK_KAFKA_NO_FIT);
    else if (c->skim->left == 0)
        skim_end(c);
    else
        body_progress(c);
    return n;
}

/* A token without a header gets one, and goes on as a request. */
static size_t token_begin(cnk_kafka_conn *c, const uint8_t *data, size_t len) {
    const size_t n = take(c->prefix + c->prefix_len, 4 - c->prefix_len, data, len);
    c->prefix_len += (uint32_t)n;
    if (c->prefix_len < 4) return n;
    const uint32_t token_len = cnk_load_be32(c->prefix);
    if (token_len > (c->login->sasl.mechanism == CNK_OAUTHBEARER ? (uint32_t)CNK_BEARER_BYTES_MAX
                                                                 : (uint32_t)CNK_SASL_TOKEN_BYTES_MAX)) {
        cnk_kafka_conn_fail(c, CNK_KAFKA_PROTOCOL);
        return n;
    }
    c->frame_len = CNK_KAFKA_TOKEN_HEAD + token_len;
    cnk_store_be32(c->prefix + 4, (uint32_t)CNK_KAFKA_API_SASL_AUTHENTICATE << 16); /* version 0 */
    frame_make(c, NULL);
    if (!c->frame) return n;
    cnk_store_be32(c->frame->data + 4, 0);
    cnk_store_be16(c->frame->data + 8, UINT16_MAX);
    cnk_store_be32(c->frame->data + 10, token_len);
    c->frame_filled = CNK_KAFKA_TOKEN_HEAD;
    if (frame_is_whole(c)) body_over(c);
    return n;
}

/* One step; the bytes it consumed, 0: nothing can go on. */
static size_t process_some(cnk_kafka_conn *c, cnk_kafka_chunk *home, const uint8_t *data, size_t len) {
    size_t n = 0;
    if (c->frame) {
        n = take(c->frame->data + c->frame_filled, c->frame_len - c->frame_filled, data, len);
        c->frame_filled += n;
        if (frame_is_whole(c))
            body_over(c);
        else
            body_progress(c);
        return n;
    }
    if (c->frame_waiting) return 0;
    if (c->bare) return token_begin(c, data, len);
    if (c->prefix_len == 0 && len >= 4 && !size_is_legal(c, data)) return skim(c, data, len);
    if (c->prefix_len == 0 && len >= 4 && len - 4 >= cnk_load_be32(data)) {
        const uint32_t frame_len = cnk_load_be32(data);
        if (!cnk_kafka_can_begin(c, (int16_t)cnk_load_be16(data + 4))) return 0;
        c->bulk = false;
        cnk_kafka_dispatch(c, home, data + 4, frame_len);
        return 4 + (size_t)frame_len;
    }
    n = take(c->prefix + c->prefix_len, FRAME_HEAD - c->prefix_len, data, len);
    c->prefix_len += (uint32_t)n;
    if (c->prefix_len >= 4 && !size_is_legal(c, c->prefix))
        n += skim(c, data + n, len - n);
    else if (c->prefix_len == FRAME_HEAD)
        frame_begin(c);
    return n;
}

static size_t process(cnk_kafka_conn *c, cnk_kafka_chunk *home, const uint8_t *data, size_t len) {
    size_t done = 0;
    while (!c->must_close && done < len) {
        if (frame_is_whole(c)) {
            if (!frame_dispatch(c)) break;
            continue;
        }
        const size_t n = process_some(c, home, data + done, len - done);
        if (n == 0) break;
        done += n;
    }
    if (!c->must_close && frame_is_whole(c)) (void)frame_dispatch(c);
    return done;
}

static void backlog_free(cnk_kafka_conn *c) {
    cnk_kafka_chunk_unref(c->backlog);
    c->backlog = NULL;
    c->backlog_start = c->backlog_len = 0;
}

/* One that is no fetch, among what has been received and cannot begin yet. A frame of its own comes before the backlog. */
static bool other_than_fetch_waits(const cnk_kafka_conn *c) {
    if (c->frame && !cnk_kafka_is_fetch(cnk_load_be16(c->frame->data))) return true;
    if (c->frame_waiting) return !cnk_kafka_is_fetch(cnk_load_be16(c->prefix + 4));
    if (c->backlog_len == 0 || (c->frame && !frame_is_whole(c))) return false;
    const uint8_t *p = c->backlog->data + c->backlog_start;
    size_t left = c->backlog_len;
    while (left >= FRAME_HEAD) {
        if (!cnk_kafka_is_fetch(cnk_load_be16(p + 4))) return true;
        const size_t len = 4 + (size_t)cnk_load_be32(p);
        if (len > left) return false;
        p += len;
        left -= len;
    }
    return false;
}

/* A long poll ends early where it holds up another request; not for further fetches: a client that sends them ahead would never
 * wait for data again. */
static void hurry_fetch(cnk_kafka_conn *c) {
    if (c->running != 1 || c->must_close || (c->backlog_len == 0 && !c->frame && !c->frame_waiting)) return;
    cnk_kafka_request *last = CNK_CONTAINER(c->requests.prev, cnk_kafka_request, node);
    if (!cnk_kafka_is_fetch(last->api->key) || last->answered || !other_than_fetch_waits(c)) return;
    if (last->fault && cnk_kafka_fault_waits(last)) return;
    if (last->api->key == CNK_KAFKA_API_FETCH)
        cnk_kafka_fetch_hurry(last);
    else
        cnk_broker_share_hurry(&((cnk_kafka_share *)last->op)->op);
}

/* The frame comes before the backlog. */
static void pump_once(cnk_kafka_conn *c) {
    if (!c->must_close && frame_is_whole(c)) (void)frame_dispatch(c);
    if (c->must_close || c->backlog_len == 0) return;
    cnk_kafka_chunk *home = c->backlog;
    home->refs++;
    const size_t n = process(c, home, home->data + c->backlog_start, c->backlog_len);
    c->backlog_start += n;
    c->backlog_len -= n;
    if (c->backlog_len == 0) backlog_free(c);
    cnk_kafka_chunk_unref(home);
}

void cnk_kafka_receive_pump(cnk_kafka_conn *c) {
    if (c->closed) return;
    c->pump_again = true;
    if (c->pumping) return;
    c->pumping = true;
    while (c->pump_again) {
        c->pump_again = false;
        pump_once(c);
        hurry_fetch(c);
    }
    c->pumping = false;
    if (c->must_close) cnk_kafka_receive_drop(c);
}

void cnk_kafka_receive_drop(cnk_kafka_conn *c) {
    if (c->frame_waiting) cnk_kafka_budget_cancel(c->waiting_for, &c->waiter);
    c->frame_waiting = false;
    cnk_kafka_loan_end(c->loan);
    c->loan = NULL;
    body_over(c);
    cnk_kafka_chunk *frame = c->frame;
    c->frame = NULL;
    cnk_free(c->skim);
    c->skim = NULL;
    c->prefix_len = 0;
    backlog_free(c);
    cnk_kafka_chunk_unref(frame);
}

/* ---- the owner's calls ------------------------------------------------------------------------------------------ */

/* NULL: no memory, or the large backlogs have all that they may have together. */
static cnk_kafka_chunk *backlog_chunk(cnk_kafka *k, size_t capacity) {
    const bool large = capacity > CNK_KAFKA_BACKLOG_MAX + BACKLOG_STEP;
    if (large && k->backlog_bytes + capacity > CNK_KAFKA_BACKLOGS_BYTES_MAX) return NULL;
    cnk_kafka_chunk *chunk = chunk_new(k, capacity);
    if (!chunk || !large) return chunk;
    chunk->backlog = true;
    k->backlog_bytes += capacity;
    return chunk;
}

/* Room for `want` more bytes behind the backlog. What a request has pinned stays where it is. */
static bool backlog_reserve(cnk_kafka_conn *c, size_t want) {
    if (c->backlog && c->backlog->capacity - c->backlog_start - c->backlog_len >= want) return true;
    cnk_kafka_chunk *grown = backlog_chunk(c->kafka, c->backlog_len + want);
    if (!grown) return false;
    if (c->backlog_len) memcpy(grown->data, c->backlog->data + c->backlog_start, c->backlog_len);
    cnk_kafka_chunk_unref(c->backlog);
    c->backlog = grown;
    c->backlog_start = 0;
    return true;
}

static bool backlog_space(cnk_kafka_conn *c, void **ret_space, size_t *ret_len) {
    if (c->backlog_len >= CNK_KAFKA_BACKLOG_MAX || !backlog_reserve(c, BACKLOG_STEP)) return false;
    const size_t end = c->backlog_start + c->backlog_len;
    c->to = RECEIVE_BACKLOG;
    *ret_space = c->backlog->data + end;
    *ret_len = c->backlog->capacity - end;
    return true;
}

size_t cnk_kafka_conn_missing_bytes(const cnk_kafka_conn *conn) {
    return conn->frame && conn->backlog_len == 0 ? conn->frame_len - conn->frame_filled : 0;
}

bool cnk_kafka_conn_recv_space(cnk_kafka_conn *conn, void **ret_space, size_t *ret_len) {
    cnk_kafka_conn *c = conn;
    c->to = RECEIVE_NOWHERE;
    if (c->must_close) return false;
    if (c->frame && !frame_is_whole(c) && c->backlog_len == 0) {
        c->to = RECEIVE_FRAME;
        *ret_space = c->frame->data + c->frame_filled;
        *ret_len = c->frame_len - c->frame_filled;
        return true;
    }
    if (c->frame || c->frame_waiting || c->backlog_len > 0) return backlog_space(c, ret_space, ret_len);
    cnk_kafka_chunk *chunk = shared_chunk(c->kafka);
    if (!chunk) return backlog_space(c, ret_space, ret_len);
    c->to = RECEIVE_CHUNK;
    *ret_space = chunk->data;
    *ret_len = (c->bulk || c->many) && chunk->capacity > CNK_KAFKA_BULK_READ_BYTES ? CNK_KAFKA_BULK_READ_BYTES
                                                                                   : chunk->capacity;
    return true;
}

/* What could not begin goes to the backlog: it is at most a chunk. */
static void receive_chunk(cnk_kafka_conn *c, size_t len) {
    cnk_kafka_chunk *chunk = c->kafka->chunk;
    chunk->refs++; /* a request that begins may make the shard drop its own reference */
    c->pumping = true;
    const size_t done = process(c, chunk, chunk->data, len);
    if (done < len && !c->must_close) {
        if (backlog_reserve(c, len - done)) {
            memcpy(c->backlog->data, chunk->data + done, len - done);
            c->backlog_len = len - done;
        } else {
            cnk_kafka_conn_fail(c, CNK_KAFKA_MEMORY);
        }
    }
    hurry_fetch(c);
    c->pumping = false;
    cnk_kafka_chunk_unref(chunk);
    if (c->pump_again) cnk_kafka_receive_pump(c);
}

void cnk_kafka_conn_recv_added(cnk_kafka_conn *conn, size_t len) {
    cnk_kafka_conn *c = conn;
    const receive_to to = c->to;
    CNK_ASSERT(to != RECEIVE_NOWHERE || len == 0);
    c->to = RECEIVE_NOWHERE;
    if (len == 0 || c->must_close) return;
    c->calls++;
    if (to == RECEIVE_CHUNK) {
        receive_chunk(c, len);
    } else if (to == RECEIVE_FRAME) {
        CNK_ASSERT(c->frame && len <= c->frame_len - c->frame_filled);
        c->frame_filled += len;
        if (frame_is_whole(c))
            body_over(c);
        else
            body_progress(c);
        cnk_kafka_receive_pump(c);
    } else {
        CNK_ASSERT(c->backlog && len <= c->backlog->capacity - c->backlog_start - c->backlog_len);
        c->backlog_len += len;
        cnk_kafka_receive_pump(c);
    }
    if (c->must_close) cnk_kafka_receive_drop(c);
    c->calls--;
}
