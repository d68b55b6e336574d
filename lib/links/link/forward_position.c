/* Moves and stores the confirmed position. It passes a record only if the target has it, or with a report (L2).
 * Owner: the partition's shard. */
#include <inttypes.h>

#include "links/link/forward.h"
#include "platform/base/assert.h"

#define STORE_DELAY_NS UINT64_C(100000000) /* the next transaction's LINK entry may confirm a range instead */
#define ROUND_GAP_NS UINT64_C(20000000)    /* between the starts of two rounds without a backlog */
#define LOG_GAP_NS UINT64_C(60000000000)   /* between two lines about deleted records */
enum { WIDEN_ROUNDS = 64 };                /* then batches may be larger again */

void cnk_forward_store(cnk_forward *f) {
    if (f->store_by_ns > cnk_forward_now_ns(f)) {
        cnk_forward_wake_at(f, f->store_by_ns);
        return;
    }
    uint8_t bytes[CNK_LOG_LINK_BYTES_MAX];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_forward_state_write(&f->state, &w);
    CNK_ASSERT(!w.error);
    const int rc = cnk_link_partition_store(f->worker->partition, f->state.confirmed, bytes, w.len, &f->stored_index);
    if (rc == 0) f->store_by_ns = UINT64_MAX;
    if (rc == CHRONIK_ENOSPC)
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING,
                            "the position cannot be stored. Free space on this node's disk");
}

bool cnk_forward_is_stored(const cnk_forward *f) {
    return f->store_by_ns == UINT64_MAX && cnk_log_commit_index(cnk_forward_log(f)) >= f->stored_index;
}

static size_t refused_below(const cnk_forward *f, int64_t end) {
    size_t count = 0;
    while (count < f->refused_count && f->refused[count] < end) count++;
    return count;
}

cnk_forward_range cnk_forward_range_to(const cnk_forward *f, int64_t end) {
    return (cnk_forward_range){.end = end,
                               .records = (int64_t)f->round.records,
                               .left_out = f->skips ? (int64_t)refused_below(f, end) : 0,
                               .receipt = f->round.receipt};
}

static void advance(cnk_forward *f, int64_t end, int64_t lost) {
    CNK_ASSERT(end > f->state.confirmed);
    const size_t passed = refused_below(f, end);
    f->refused_count -= passed;
    if (passed) memmove(f->refused, f->refused + passed, f->refused_count * sizeof *f->refused);
    f->state.confirmed = end;
    f->state.lost += lost;
    f->state.unreported += lost;
    if (f->next < end) f->next = end;
    cnk_link_worker_count(f->worker, CNK_LINK_LOST, (uint64_t)lost);
}

/* After a restart, only their number and their range are known. */
static void report_left_out(const cnk_forward *f, const cnk_forward_range *range) {
    const bool known = refused_below(f, range->end) == (size_t)range->left_out;
    cnk_link_log(f->link, true,
                 "partition %d of topic %s: errors=skip has left out %" PRId64 " of the records at offsets %" PRId64
                 " to %" PRId64 ": %s",
                 (int)f->worker->number, f->worker->topic, range->left_out, known ? f->refused[0] : f->state.confirmed,
                 known ? f->refused[range->left_out - 1] : range->end - 1,
                 known ? f->refusal : "the target has refused them");
}

static void end_round(cnk_forward *f) {
    const uint32_t timeout_ms = f->pace.timeout_ms;
    const uint64_t took_ms = (cnk_forward_now_ns(f) - f->round.began_ns) / 1000000;
    cnk_forward_pace_succeeded(&f->pace, f->round.plain_bytes, took_ms);
    cnk_forward_line_succeeded(&f->link->line, took_ms, f->round.end < f->goal);
    cnk_forward_line_give(&f->link->line, &f->slot);
    if (f->pace.timeout_ms != timeout_ms) f->producer.valid = false;
    if (f->round.end >= f->goal) f->next_round_ns = f->round.began_ns + ROUND_GAP_NS;
    if (f->round_number % WIDEN_ROUNDS == 0 && f->batch_bytes < CNK_FORWARD_CHUNK_BYTES) f->batch_bytes *= 2;
    f->round = (cnk_forward_round){0};
}

void cnk_forward_count_resent(cnk_forward *f, int64_t records) {
    f->state.resent += records;
    cnk_link_worker_count(f->worker, CNK_LINK_RESENT, (uint64_t)records);
}

void cnk_forward_confirm(cnk_forward *f, cnk_forward_range range) {
    const bool in_doubt = f->state.doubt.end != 0, has_more = range.end < cnk_log_last_stable(cnk_forward_log(f));
    const uint64_t store_by_ns = in_doubt && has_more ? cnk_forward_now_ns(f) + STORE_DELAY_NS : 0;
    if (range.left_out) report_left_out(f, &range);
    f->worker->has_dropped |= range.left_out > 0;
    advance(f, range.end, range.left_out);
    f->tail_is_ahead = false;
    if (in_doubt) {
        cnk_link_worker_count(f->worker, CNK_LINK_RECORDS, (uint64_t)range.records);
        if (range.end <= f->state.recovered_end) cnk_forward_count_resent(f, range.records);
        f->state.last = range.receipt;
        f->state.annex.tail.receipts = cnk_forward_topic_hash(f, CNK_LINK_RECEIPTS);
        f->state.doubt = (cnk_forward_range){0};
    }
    if (store_by_ns < f->store_by_ns) f->store_by_ns = store_by_ns;
    if (f->round.open) end_round(f);
    f->failures = f->repeats = 0;
    cnk_link_worker_set(f->worker, CNK_LINK_FORWARDING);
    cnk_forward_wake(f);
}

static void log_loss(const cnk_forward *f, int64_t from, int64_t end, const char *why) {
    cnk_link_log(f->link, true, "partition %d of topic %s: offsets %" PRId64 " to %" PRId64 " are not forwarded: %s",
                 (int)f->worker->number, f->worker->topic, from, end - 1, why);
}

static void pass_lost(cnk_forward *f, int64_t end, int64_t count) {
    CNK_ASSERT(!f->state.doubt.end && !f->round.open && cnk_list_empty(&f->ready));
    advance(f, end, count);
    f->store_by_ns = 0;
}

void cnk_forward_lose(cnk_forward *f, int64_t end, const char *why) {
    log_loss(f, f->state.confirmed, end, why);
    pass_lost(f, end, end - f->state.confirmed);
}

void cnk_forward_pass_leap(cnk_forward *f, int64_t end) {
    log_loss(f, f->state.confirmed, end,
             "this log may have lost an unknown number of records there, which count as one");
    f->worker->has_dropped = true;
    pass_lost(f, end, 1);
}

int64_t cnk_forward_first_kept(const cnk_forward *f) {
    const cnk_log *log = cnk_forward_log(f);
    return cnk_log_trim_to(log) > cnk_log_start(log) ? cnk_log_trim_to(log) : cnk_log_start(log);
}

void cnk_forward_pass_deleted(cnk_forward *f, int64_t end) {
    if (f->deleted_end != f->state.confirmed) {
        cnk_forward_log_deleted(f, true);
        f->deleted_from = f->state.confirmed;
    }
    f->deleted_end = end;
    f->worker->has_dropped = true;
    pass_lost(f, end, end - f->state.confirmed);
}

void cnk_forward_log_deleted(cnk_forward *f, bool at_once) {
    if (f->deleted_from == f->deleted_end) return;
    if (!at_once && cnk_forward_now_ns(f) < f->deleted_log_ns) {
        cnk_forward_wake_at(f, f->deleted_log_ns);
        return;
    }
    log_loss(f, f->deleted_from, f->deleted_end,
             "they were deleted first, by backlog.full=drop or while the topic had no link");
    f->deleted_from = f->deleted_end;
    f->deleted_log_ns = cnk_forward_now_ns(f) + LOG_GAP_NS;
}
