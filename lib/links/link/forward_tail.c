/* Notices a target that has lost acknowledged records (L18).
 *
 * A topic loses records only in a restart or an election, which ends a connection or fails a request. So the questions
 * come only then, and a steady round only compares the offsets in its acknowledgements. The topic's id is compared once a
 * minute (forward_topics.c). Owner: the partition's shard. */
#include "links/link/forward.h"
#include "platform/base/crc32c.h"
#include "storage/log/leap.h"

#define SHORT_NS UINT64_C(3000000000) /* a deposed leader may answer for a moment */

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

bool cnk_forward_tail_is_stale(const cnk_forward *f) {
    return f->state.annex.tail.end &&
           cnk_kclient_connection(f->link->client, f->witness.node, f->witness.lane) != f->witness.number;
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
    tail->end = f->target_ends[batch->partition] = base_offset + batch->count;
    take_witness(f, call);
}

/* The last receipt keeps its key, for the tombstone. Without its nonce it is not checked. */
void cnk_forward_tail_forget(cnk_forward *f) {
    f->state.annex.tail = (cnk_forward_tail){0};
    f->state.last.nonce = 0;
    f->short_since_ns = 0;
    if (f->target_count) memset(f->target_ends, 0, (size_t)f->target_count * sizeof *f->target_ends);
}

void cnk_forward_tail_check_topic(cnk_forward *f) {
    const cnk_forward_tail *tail = &f->state.annex.tail;
    const uint32_t topic = cnk_forward_topic_hash(f, f->to);
    f->lacks_ids = topic == 0;
    if (!tail->end) return;

    if (tail->name != name_hash(f))
        cnk_forward_tail_forget(f);
    else if ((topic && tail->topic && topic != tail->topic) || tail->partition >= f->target_count)
        cnk_forward_diverge(f, "its topic is another one with the same name");
}

static void pass(cnk_forward *f, const cnk_kclient_call *call) {
    f->check = CNK_FORWARD_CHECK_RECEIPT;
    f->short_since_ns = 0;
    f->repeats = 0;
    take_witness(f, call);
    cnk_forward_wake(f);
}

static void on_tail_fetched(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_forward_tail *tail = &f->state.annex.tail;
    const cnk_fetch_response_partition_data *a = cnk_forward_take_fetched(call, f->to, tail->partition);
    if (!a) return;

    f->lacks_read = a->error_code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (a->error_code && a->error_code != CNK_KAFKA_OFFSET_OUT_OF_RANGE && !f->lacks_read)
        cnk_forward_fail_code(f, "Fetch", f->to, a->error_code);
    else if (a->records.len >= (int32_t)CNK_BATCH_HEADER_BYTES && cnk_log_is_leap(a->records.data) &&
             (int64_t)cnk_load_be64(a->records.data) < tail->end)
        cnk_forward_diverge(f, "it was recovered without the last acknowledged record");
    else if (a->error_code || a->records.len > 0 || !cnk_forward_repeat(f))
        pass(f, call);
}

static void note_short(cnk_forward *f) {
    if (!f->short_since_ns) f->short_since_ns = cnk_forward_now_ns(f);

    if (cnk_forward_now_ns(f) - f->short_since_ns < SHORT_NS)
        cnk_forward_fail(f, CNK_LINK_STARTING, "the target seems to lack records, and is asked again");
    else
        cnk_forward_diverge(f, "its partition ends before the last acknowledged record");
}

/* A recovered Chronik leaps over the offsets that it may have lost, so an end far ahead proves nothing. */
static void on_end(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_forward_tail *tail = &f->state.annex.tail;
    f->lacks_ends = call->status == CHRONIK_EUNSUPPORTEDVERSION;
    const int64_t end = f->lacks_ends ? tail->end : cnk_forward_take_end(call);
    if (end < 0) return;

    if (end < tail->end)
        note_short(f);
    else if (end - tail->end > CNK_LOG_LEAP / 2)
        cnk_forward_fetch(f, f->to, tail->partition, tail->end - 1, 1, false, on_tail_fetched);
    else
        pass(f, call);
}

void cnk_forward_tail_check_end(cnk_forward *f) { cnk_forward_ask_end(f, f->state.annex.tail.partition, on_end); }
