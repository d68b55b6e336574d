/* Notices a target that has lost acknowledged records (L18).
 *
 * A topic loses records only in a restart or an election, which ends a connection or fails a request. So the questions
 * come only then, and a steady round only compares the offsets in its acknowledgements. The topic's id is compared once a
 * minute (forward_topics.c).
 *
 * A tail that is found missing stays in the state. If the target has it again, as after `topic restore`, the loss is
 * revoked. Owner: the partition's shard. */
#include "links/link/forward.h"
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "storage/log/leap.h"

#define SHORT_NS UINT64_C(3000000000) /* a deposed leader may answer for a moment */

enum { FETCH_FAILURES_MAX = 3, OPENED_BYTES_MAX = 16 << 20 };

static uint32_t name_hash(const cnk_forward *f) { return cnk_crc32c(0, f->to, strlen(f->to)); }

static uint32_t id_hash(const cnk_kclient_topic *t) {
    return t && !cnk_uuid_is_zero(&t->id) ? cnk_crc32c(0, t->id.bytes, sizeof t->id.bytes) | 1 : 0;
}

uint32_t cnk_forward_topic_hash(const cnk_forward *f, const char *name) {
    return id_hash(cnk_kclient_topic_find(f->link->client, name));
}

static void take_witness(cnk_forward *f, const cnk_kclient_call *call) {
    f->witness.node = call->node;
    f->witness.lane = call->lane;
    f->witness.number = call->connection;
}

static bool has_lost_witness(const cnk_forward *f) {
    return cnk_kclient_connection(f->link->client, f->witness.node, f->witness.lane) != f->witness.number;
}

bool cnk_forward_tail_is_stale(const cnk_forward *f) { return f->state.annex.tail.end && has_lost_witness(f); }

/* Diverges because the tail itself is missing. Only its origin can prove later that it is back. */
static void lose_tail(cnk_forward *f, const char *evidence) {
    cnk_forward_annex *annex = &f->state.annex;
    const cnk_forward_tail tail = annex->tail;
    const uint64_t nonce = f->state.last.nonce;
    cnk_forward_diverge(f, evidence);
    if (!annex->diverged_end || !tail.end || !tail.origin) return;

    annex->tail = tail;
    annex->tail.lost_end = tail.end;
    annex->tail.end = 0;
    f->state.last.nonce = nonce;
    f->tail_failures = 0;
}

void cnk_forward_tail_move(cnk_forward *f, const cnk_kclient_call *call, const cnk_forward_batch *batch,
                           int64_t base_offset) {
    cnk_forward_tail *tail = &f->state.annex.tail;
    f->state.annex.written |= UINT64_C(1) << batch->partition % 64;
    if (f->state.annex.diverged_end || base_offset < 0 || base_offset > INT64_MAX - batch->count) return;
    if (base_offset < batch->least_base) {
        cnk_forward_diverge(f, "it has given out an offset twice");
        return;
    }

    if (!tail->end || !tail->topic) {
        tail->name = name_hash(f);
        tail->topic = cnk_forward_topic_hash(f, f->to);
    }
    tail->partition = batch->partition;
    tail->origin = batch->last_origin;
    f->tail_is_ahead = true;
    f->tail_failures = 0;
    tail->end = f->target_ends[batch->partition] = base_offset + batch->count;
    take_witness(f, call);
}

/* The last receipt keeps its key, for the tombstone. Without its nonce it is not checked. */
void cnk_forward_tail_forget(cnk_forward *f) {
    f->state.annex.tail = (cnk_forward_tail){0};
    f->state.last.nonce = 0;
    f->tail_unchecked = NULL;
    f->short_since_ns = 0;
    if (f->target_count) memset(f->target_ends, 0, (size_t)f->target_count * sizeof *f->target_ends);
}

void cnk_forward_tail_adopt(cnk_forward *f, cnk_forward_tail found) {
    CNK_ASSERT(found.end > 0 && !f->state.annex.diverged_end);
    if (f->state.annex.tail.end || found.partition >= f->target_count) return;

    found.name = name_hash(f);
    found.topic = cnk_forward_topic_hash(f, f->to);

    f->state.annex.tail = found;
    f->target_ends[found.partition] = found.end;
    f->tail_failures = 0;
    f->check = CNK_FORWARD_CHECK_END;
}

void cnk_forward_tail_check_topic(cnk_forward *f) {
    const cnk_forward_tail *tail = &f->state.annex.tail;
    const uint32_t topic = cnk_forward_topic_hash(f, f->to);
    f->lacks_ids = topic == 0;
    if (!tail->end) return;

    if (tail->name != name_hash(f))
        cnk_forward_tail_forget(f);
    else if ((topic && tail->topic && topic != tail->topic) || tail->partition >= f->target_count)
        lose_tail(f, "its topic is another one with the same name");
}

static void pass(cnk_forward *f, const cnk_kclient_call *call, const char *unchecked) {
    f->tail_unchecked = unchecked;
    f->check = CNK_FORWARD_CHECK_RECEIPT;
    f->short_since_ns = 0;
    f->repeats = 0;
    take_witness(f, call);
    cnk_forward_wake(f);
}

static bool has_origin(const cnk_record *r, uint32_t hash) {
    cnk_record_header h;
    for (cnk_reader headers = cnk_record_headers(r); cnk_record_header_next(&headers, &h) == 1;)
        if (h.value && cnk_forward_origin_hash(&h) == hash) return true;
    return false;
}

/* Returns 0 if the record with this origin is at the offset before `end`, ECONFLICT if something else is, and otherwise ENOTFOUND. */
static int compare_record(int64_t end, uint32_t origin, cnk_kafka_bytes fetched) {
    cnk_batch batch;
    if (fetched.len <= 0 || cnk_batch_parse(fetched.data, (size_t)fetched.len, &batch) != 0) return CHRONIK_ENOTFOUND;
    if (!cnk_batch_crc_valid(&batch) || batch.base_offset < 0 || batch.base_offset >= end) return CHRONIK_ENOTFOUND;
    if (cnk_log_is_leap(batch.data)) return CHRONIK_ECONFLICT;

    cnk_records records;
    if (!origin || cnk_records_open(&batch, OPENED_BYTES_MAX, &records) != 0) return CHRONIK_ENOTFOUND;

    int rc = CHRONIK_ENOTFOUND;
    for (cnk_record r; cnk_records_next(&records, &r) == 1;)
        if (r.offset == end - 1) rc = has_origin(&r, origin) ? 0 : CHRONIK_ECONFLICT;
    cnk_records_close(&records);
    return rc;
}

static void on_tail_fetched(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_forward_tail *tail = &f->state.annex.tail;
    const cnk_fetch_response_partition_data *a = cnk_forward_take_fetched(call, f->to, tail->partition);
    const int rc = a ? compare_record(tail->end, tail->origin, a->records) : CHRONIK_ENOTFOUND;
    const int code = a ? a->error_code : 0;

    if (code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED)
        pass(f, call, "its user lacks READ on the topic");
    else if (code && code != CNK_KAFKA_OFFSET_OUT_OF_RANGE)
        cnk_forward_fail_code(f, "Fetch", f->to, a->error_code);
    else if (rc == CHRONIK_ECONFLICT)
        lose_tail(f, "a gap or another record has replaced the last acknowledged one");
    else if (a && (code || a->records.len > 0 || !cnk_forward_repeat(f)))
        pass(f, call, rc == 0 ? NULL : "the last record is deleted, compacted or unreadable there");

    f->tail_failures = rc == 0 ? 0 : f->tail_failures + f->failed;
}

static void note_short(cnk_forward *f) {
    if (!f->short_since_ns) f->short_since_ns = cnk_forward_now_ns(f);

    if (cnk_forward_now_ns(f) - f->short_since_ns < SHORT_NS)
        cnk_forward_fail(f, CNK_LINK_STARTING, "the target seems to lack records, and is asked again");
    else
        lose_tail(f, "its partition ends before the last acknowledged record");
}

/* Other producers may have refilled the lost offsets, and a recovered Chronik leaps over them. So the end proves nothing.
 * A bad network may never carry the tail's batch again, and only the suspicion of a leap is worth a stall. */
static void on_end(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_forward_tail *tail = &f->state.annex.tail;
    f->lacks_ends = call->status == CHRONIK_EUNSUPPORTEDVERSION;
    const int64_t end = f->lacks_ends ? tail->end : cnk_forward_take_end(call);
    if (end < 0) return;

    if (end < tail->end)
        note_short(f);
    else if (end - tail->end > CNK_OFFSET_GAP / 2 || (tail->origin && f->tail_failures < FETCH_FAILURES_MAX))
        cnk_forward_fetch(f, f->to, tail->partition, tail->end - 1, 1, false, on_tail_fetched);
    else
        pass(f, call,
             tail->origin ? "the last record cannot be fetched" : "an earlier release has sent the last record");
}

void cnk_forward_tail_check_end(cnk_forward *f) { cnk_forward_ask_end(f, f->state.annex.tail.partition, on_end); }

/* ---- a lost tail ---------------------------------------------------------------------------------------------------- */

bool cnk_forward_tail_has_lost_topic(const cnk_forward *f) {
    const cnk_forward_tail *tail = &f->state.annex.tail;
    return tail->lost_end && tail->topic && tail->topic != cnk_forward_topic_hash(f, f->to);
}

/* A repair brings the topic's id back, or restarts the target. */
bool cnk_forward_tail_may_be_back(const cnk_forward *f) {
    const cnk_forward_tail *tail = &f->state.annex.tail;
    const cnk_kclient_topic *t = cnk_kclient_topic_find(f->link->client, f->to);
    if (!tail->lost_end || tail->name != name_hash(f) || f->tail_failures >= FETCH_FAILURES_MAX) return false;
    if (!t || t->error || id_hash(t) != tail->topic || tail->partition >= t->partition_count) return false;

    return !f->has_sought_lost || has_lost_witness(f);
}

static void on_lost_fetched(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_forward_tail *tail = &f->state.annex.tail;
    const cnk_fetch_response_partition_data *a = cnk_forward_take_fetched(call, f->to, tail->partition);
    const int code = a ? a->error_code : 0;

    if (code && code != CNK_KAFKA_OFFSET_OUT_OF_RANGE && code != CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED)
        cnk_forward_fail_code(f, "Fetch", f->to, a->error_code);
    f->tail_failures += f->failed;
    if (!a || f->failed) return;

    f->has_sought_lost = true;
    take_witness(f, call);
    if (compare_record(tail->lost_end, tail->origin, a->records) == 0) cnk_forward_revoke_loss(f);
}

void cnk_forward_tail_seek_lost(cnk_forward *f) {
    const cnk_forward_tail *tail = &f->state.annex.tail;
    cnk_forward_fetch(f, f->to, tail->partition, tail->lost_end - 1, 1, false, on_lost_fetched);
}

/* One worker refreshes the topic for all on its shard. */
void cnk_forward_tail_watch_lost(cnk_forward *f) {
    if (!f->state.annex.tail.lost_end || !f->found_until_ns || cnk_kclient_busy(&f->call)) return;

    if (cnk_forward_now_ns(f) > f->found_until_ns) {
        const bool refreshes = !cnk_kclient_topic_find(f->link->client, f->to) ||
                               cnk_kclient_claim_refresh(f->link->client, f->to, CNK_FORWARD_FOUND_NS);
        f->found_until_ns = refreshes ? 0 : cnk_forward_now_ns(f) + CNK_FORWARD_FOUND_NS;
        f->tail_failures = 0;
    }
    if (!f->found_until_ns || cnk_forward_tail_may_be_back(f)) cnk_forward_wake(f);
}
