/* See key_scan.h.
 *
 *   read a block ──it is compressed──► a job copies it ──┐
 *        └───────────────────────────► the loop does ────┴─► the queue keeps the plain block */
#include "broker/delivery/key_scan.h"

#include <stdio.h>

#include "broker/delivery/acquire.h"
#include "broker/request/request.h"
#include "platform/base/mem.h"
#include "storage/record/client_hashes.h"

enum {
    SCAN_BYTES = 256 << 10,                       /* of a read of new records */
    HEAD_BYTES = 32 << 10,                        /* of a read among delivered ones, where few are wanted */
    SCAN_BLOCKS_MAX = CNK_DELIVERY_PLAINS_MAX / 2 /* of one scan, so that the blocks of the heads stay */
};

/* ---- reading ---------------------------------------------------------------------------------------------------- */

typedef struct copying {
    cnk_turn turn;
    cnk_block *block;
    cnk_plain *plain;
} copying;

static void end_read(cnk_block *b, cnk_plain *plain) {
    cnk_share_queue *q = b->arg;
    if (cnk_delivery_read_end(q, b) && plain && q->window.rules.ordered && b->read_committed == q->read_committed)
        cnk_delivery_keep_plain(q, plain);
    else
        cnk_delivery_plain_free(plain);
    cnk_delivery_block_unref(b->shard, b);
}

static int64_t copy_step(chronik_job *job) {
    copying *c = CNK_CONTAINER(job, copying, turn.job);
    c->block->error = cnk_delivery_plain_new(c->block, &c->plain);
    return CHRONIK_JOB_DONE;
}

static void copied(chronik_job *job) {
    copying *c = CNK_CONTAINER(job, copying, turn.job);
    cnk_turn_end(c->block->shard);
    end_read(c->block, c->plain);
    cnk_free(c);
}

static void on_read(cnk_block *b) {
    if (b->error != 0 || !cnk_delivery_plain_is_slow(b)) {
        cnk_plain *plain = NULL;
        if (b->error == 0) b->error = cnk_delivery_plain_new(b, &plain);
        end_read(b, plain);
        return;
    }

    copying *c = cnk_malloc(sizeof *c);
    if (c == NULL) {
        b->error = CHRONIK_ENOMEM;
        end_read(b, NULL);
        return;
    }

    *c = (copying){.turn.job = {.loop = b->shard->loop, .step = copy_step, .done = copied}, .block = b};
    cnk_turn_take(b->shard, &c->turn);
}

const cnk_plain *cnk_delivery_scan_block(cnk_share_queue *q, int64_t offset, uint64_t tenant) {
    const cnk_plain *kept = cnk_delivery_kept_plain(q, offset);
    if (kept || q->read.busy || q->window.now_ms < q->read.retry.at_ms) return kept;

    const uint32_t bytes = offset < q->read.careful_until ? 1 : offset < q->window.end ? HEAD_BYTES : SCAN_BYTES;
    const cnk_block asked = {.from = offset, .bytes_max = bytes, .tenant = tenant, .done = on_read};
    if (cnk_delivery_read_begin(q, asked) != 0) cnk_delivery_retry_later(q, &q->read.retry);
    return cnk_delivery_kept_plain(q, offset);
}

/* ---- indexing --------------------------------------------------------------------------------------------------- */

typedef struct scan {
    cnk_share_queue *queue;
    int64_t heads, until, runs_max;
    uint32_t partitions; /* of the topic */
} scan;

static bool wants_more(const scan *s) {
    const cnk_order *order = &s->queue->order;
    if (order->runs >= s->runs_max || cnk_delivery_scan_is_held_up(s->queue)) return false;
    return (int64_t)order->free.count < s->heads || order->end < s->until;
}

/* The key of a failed job was only in its record, so the index can no longer hold that key's later jobs back. */
static int add_lost(cnk_share_queue *q, const cnk_window_span *s) {
    char text[160];
    snprintf(text, sizeof text,
             "the failed job at offset %lld has been deleted. Its key is unknown, so the later jobs of that key go on",
             (long long)q->order.end);
    if (q->order.end == s->first) cnk_delivery_notice(q, CHRONIK_ENOTFOUND, text);

    return cnk_delivery_order_add(&q->order, &q->window, CNK_ORDER_LOST, (cnk_text){0}) < 0 ? CHRONIK_ENOMEM : 0;
}

/* Passes offsets from the index's end on that have no record, as far as they are in one state. */
static int pass_gap(cnk_share_queue *q, int64_t end) {
    cnk_delivery_window *w = &q->window;
    const cnk_window_span *s = cnk_delivery_window_span_at(w, q->order.end);

    if (s && s->state == CNK_SHARE_ACQUIRED) {
        q->scan.lost_lock_end = q->order.end + 1;
        cnk_delivery_work_soon(q); /* reports it */
        return 0;
    }
    if (s && (s->state == CNK_SHARE_ARCHIVING || s->due_ms != 0)) return add_lost(q, s);

    const int rc = cnk_delivery_window_skip(w, q->order.end, s && s->last < end ? s->last : end - 1);
    cnk_delivery_order_advance(&q->order, w);
    return rc;
}

/* If one partitioner explains the place of every key, no key has a second place (J25). */
static void check_place(const scan *s, cnk_text key) {
    cnk_share_queue *q = s->queue;
    if (s->partitions < 2 || q->scan.ruled_out == CNK_PARTITIONERS_CLIENTS) return;

    q->scan.ruled_out = cnk_record_partitioners_rule_out(q->scan.ruled_out, (const uint8_t *)key.p, key.len,
                                                         (uint32_t)q->p->number, s->partitions);
    if (q->scan.ruled_out == CNK_PARTITIONERS_CLIENTS)
        cnk_delivery_notice(q, CHRONIK_EINVALIDPARTITIONS, CNK_DELIVERY_KEYS_STRAY);
}

static int add_record(const scan *s, cnk_text key) {
    cnk_share_queue *q = s->queue;
    const int rc = cnk_delivery_order_add(&q->order, &q->window, key.p ? CNK_ORDER_KEYED : CNK_ORDER_KEYLESS, key);
    if (rc == 1 && key.p) check_place(s, key);
    return rc < 0 ? rc : 0;
}

static int index_block(const scan *s, const cnk_plain *plain) {
    const cnk_order *order = &s->queue->order;
    int rc = 0;

    for (size_t i = cnk_delivery_plain_find(plain, order->end); rc == 0 && order->end < plain->end && wants_more(s);) {
        const int64_t offset = i < plain->count ? plain->records[i].offset : plain->end;
        if (offset > order->end)
            rc = pass_gap(s->queue, offset);
        else if (offset == order->end)
            rc = add_record(s, cnk_delivery_plain_key(plain, &plain->records[i]));
        else
            i++;
    }
    return rc;
}

int cnk_delivery_scan(cnk_share_queue *q, int64_t heads, int64_t until, uint64_t tenant) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(q->shard->image, &q->p->topic_id);
    const int64_t began = q->order.end, log_start = cnk_log_start(cnk_delivery_log(q));
    const scan s = {.queue = q,
                    .heads = heads,
                    .until = until > q->window.totals.locked_end ? until : q->window.totals.locked_end,
                    .runs_max = q->order.runs + cnk_delivery_new_room(q),
                    .partitions = topic ? (uint32_t)topic->partition_count : 0};

    int rc = 0;
    while (rc == 0 && q->order.end < log_start && wants_more(&s)) rc = pass_gap(q, log_start);

    for (int i = 0; i < SCAN_BLOCKS_MAX && rc == 0 && cnk_delivery_may_scan(q) && wants_more(&s); i++) {
        const cnk_plain *plain = cnk_delivery_scan_block(q, q->order.end, tenant);
        if (plain == NULL) break;
        rc = index_block(&s, plain);
    }

    if (q->order.end != began) cnk_delivery_changed(q);
    return rc;
}
