/* Keeps several questions for entries under way; see snapshot_fetch.h.
 *
 * A question names a range of indexes, and its answer has as many of them as fit. The last answer shows how long a range should be. The rest
 * of a range that did not fit is asked for again.
 *
 * The window begins with one small question. Each quick answer doubles the size until that is at its most, and then adds a question. A slow
 * or refused one halves the window, and a very slow one the size, too. So a slow link or a throttled leader gets no long queue, in front of
 * Raft's own messages. Answers are measured against the fastest one, since distance is no queue. An answer is taken however late it is. */
#include "broker/controller/snapshot_fetch.h"

#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/frame.h"

#define QUICK_NS UINT64_C(250000000)
#define SLOW_NS (2 * QUICK_NS) /* later than a quick answer; then less is asked for */
#define WINDOW_MIN 2u          /* on a slow line: one answer comes while the next is asked for */
#define ANSWER_BYTES_MIN (CNK_SNAPSHOT_ANSWER_BYTES / 16)
#define BROKEN_LOOKS_MAX 100u
#define WINDOW_BYTES_MAX ((size_t)16 << 20) /* for entries that are longer than an answer */
#define REST_SPANS_MAX 2u                   /* a longer rest of a range shows that all ranges are too long */

#ifdef CNK_TEST_HOOKS
unsigned cnk_snapshot_shift;
#endif

static cnk_snapshot_question *nth(cnk_snapshot_fetch *f, unsigned n) {
    return &f->questions[(f->head + n) % CNK_SNAPSHOT_QUESTIONS_MAX];
}

static uint64_t now_ns(const cnk_snapshot_fetch *f) { return cnk_shard_now_ns(cnk_nodes_shard(f->nodes)); }

static void restart_at(cnk_snapshot_fetch *f, uint64_t index) {
    for (unsigned n = 0; n < f->count; n++)
        if (nth(f, n)->state == CNK_QUESTION_ASKED) cnk_list_remove(&nth(f, n)->call.node);
    f->count = 0;
    f->next = index;
}

void cnk_controller_fetch_begin(cnk_snapshot_fetch *f, uint64_t first, uint64_t last) {
    restart_at(f, first);
    f->last = last;
    f->span = 0;
    f->window = 1;
    f->answer_bytes = 2 * ANSWER_BYTES_MIN;
    f->code = 0;
    f->broken = f->waits = false;
    f->broken_looks = 0;
}

void cnk_controller_fetch_free(cnk_snapshot_fetch *f) {
    for (unsigned n = 0; n < CNK_SNAPSHOT_QUESTIONS_MAX; n++) cnk_writer_free(&f->questions[n].answer);
}

/* EAGAIN: the leader keeps to its rate, or the entries went from the log to a pack meanwhile. */
static void missed(cnk_snapshot_question *q, int code) {
    cnk_snapshot_fetch *f = q->fetch;
    q->state = CNK_QUESTION_WANTED;
    f->window = (f->window + 1) / 2;
    f->waits = true;
    f->broken = code == CHRONIK_ECLOSED;
    if (!f->broken) f->broken_looks = 0;
    if (!f->broken && code != CHRONIK_EAGAIN) f->code = code;
}

static void adapt(cnk_snapshot_fetch *f, const cnk_snapshot_question *q) {
    const uint64_t took_ns = now_ns(f) - q->asked_ns;
    if (took_ns < f->fastest_ns) f->fastest_ns = took_ns;
    const uint64_t quick_ns = QUICK_NS + 2 * f->fastest_ns;
    if (q->answer.len > WINDOW_BYTES_MAX / f->window || q->answer.len > f->memory_bytes / f->window)
        f->window = (f->window + 1) / 2;
    else if (took_ns > quick_ns + SLOW_NS && f->window <= WINDOW_MIN && f->answer_bytes > ANSWER_BYTES_MIN)
        f->answer_bytes /= 2;
    else if (took_ns > quick_ns)
        f->window = f->window > 2 * WINDOW_MIN ? (f->window + 1) / 2 : WINDOW_MIN;
    else if ((f->window + UINT64_C(1)) * f->answer_bytes > f->memory_bytes)
        return;
    else if (f->answer_bytes < CNK_SNAPSHOT_ANSWER_BYTES)
        f->answer_bytes *= 2;
    else if (f->window < CNK_SNAPSHOT_QUESTIONS_MAX)
        f->window++;
}

static int keep(cnk_snapshot_question *q, cnk_reader answer) {
    cnk_snapshot_fetch *f = q->fetch;
    if (!q->answer.data) cnk_writer_growing(&q->answer, 0);
    q->answer.len = 0;
    cnk_write_bytes(&q->answer, answer.p, cnk_reader_left(&answer));
    q->state = CNK_QUESTION_ANSWERED;
    f->broken = false;
    f->broken_looks = 0;
    adapt(f, q);
    return q->answer.error;
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_snapshot_question *q = CNK_CONTAINER(call, cnk_snapshot_question, call);
    CNK_ASSERT(q->state == CNK_QUESTION_ASKED);
    if (code == 0) code = keep(q, answer);
    if (code != 0) missed(q, code);
    q->fetch->answered(q->fetch);
}

/* u64 stream · u32 term · u64 the first one wanted · u64 the last one · u32 bytes at most */
static void ask(cnk_snapshot_fetch *f, cnk_snapshot_question *q) {
    uint8_t bytes[32];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le64(&w, f->stream);
    cnk_write_le32(&w, f->term);
    cnk_write_le64(&w, q->first);
    cnk_write_le64(&w, q->last);
    cnk_write_le32(&w, f->answer_bytes);
    q->call.done = on_answer;
    q->state = CNK_QUESTION_ASKED;
    q->asked_ns = now_ns(f);
    if (cnk_cluster_ask_about(f->nodes->cluster, f->from, f->stream, CNK_ASK_ENTRIES, &w, &q->call) != 0)
        missed(q, CHRONIK_ECLOSED);
}

void cnk_controller_fetch_ask(cnk_snapshot_fetch *f) {
    CNK_ASSERT(f->window <= CNK_SNAPSHOT_QUESTIONS_MAX); /* or the ring would overrun a question */
    while (f->count < f->window && f->next <= f->last) {
        cnk_snapshot_question *q = nth(f, f->count++);
        q->fetch = f;
        q->state = CNK_QUESTION_WANTED;
        q->first = f->next;
        q->last = f->span > 0 && f->span <= f->last - f->next ? f->next + f->span - 1 : f->last;
        f->next = q->last + 1;
    }
    for (unsigned n = 0; n < f->count && n < f->window && !f->waits; n++)
        if (nth(f, n)->state == CNK_QUESTION_WANTED) ask(f, nth(f, n));
}

void cnk_controller_fetch_look(cnk_snapshot_fetch *f) {
    if (f->broken && f->waits && ++f->broken_looks > BROKEN_LOOKS_MAX) f->code = CHRONIK_ECLOSED;
    f->waits = false;
    for (unsigned n = 0; n < f->count; n++) {
        cnk_snapshot_question *q = nth(f, n);
        if (q->state != CNK_QUESTION_ASKED || !cnk_cluster_answer_is_lost(&q->call)) continue;
        cnk_list_remove(&q->call.node);
        missed(q, CHRONIK_ECLOSED);
    }
}

/* u64 the index behind them · u32 entries, each: u64 index, and as in a message of Raft's · payloads */
static int parse(const cnk_snapshot_question *q, cnk_tier_entries *to, uint64_t *ret_next) {
    cnk_reader r = cnk_reader_of(q->answer.data, q->answer.len);
    const uint64_t next = cnk_read_le64(&r);
    const uint32_t count = cnk_read_le32(&r);
    const size_t head = (size_t)count * (8 + CNK_FRAME_ROW_BYTES);
    if (r.error != 0 || head > cnk_reader_left(&r) || next <= q->first || next > q->last + 1) return CHRONIK_EPROTO;
    cnk_reader payload = cnk_reader_of(r.p + head, cnk_reader_left(&r) - head);
    const uint8_t *bytes = payload.p;
    if (cnk_array_reserve((void **)&to->rows, &to->capacity, to->count + count + 1, sizeof *to->rows) != 0)
        return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        cnk_replica_entry e;
        const uint64_t index = cnk_read_le64(&r);
        if (cnk_frame_row_read(&r, &payload, index, &e) != 0 || index < q->first || index >= next)
            return CHRONIK_EPROTO;
        to->rows[to->count++] = (cnk_wal_place){.entry = e.entry, .crc = e.payload.crc};
    }
    cnk_write_bytes(&to->bytes, bytes, (size_t)(payload.p - bytes));
    *ret_next = next;
    return to->bytes.error;
}

/* Aims at seven eighths of an answer, so that most ranges fit. */
static uint64_t span_of(const cnk_snapshot_fetch *f, uint64_t indexes, size_t bytes) {
    const uint64_t span = (indexes < UINT32_MAX ? indexes : UINT32_MAX) * (f->answer_bytes / 8) * 7 / (bytes + 1);
    return span > 0 ? span : 1;
}

int cnk_controller_fetch_next(cnk_snapshot_fetch *f, cnk_tier_entries *entries, uint64_t *ret_next) {
    cnk_snapshot_question *q = nth(f, 0);
    if (f->count == 0 || q->state != CNK_QUESTION_ANSWERED) return CHRONIK_EAGAIN;
    const int rc = parse(q, entries, ret_next);
    if (rc != 0) return rc;
    f->span = span_of(f, *ret_next - q->first, q->answer.len);
    if (q->answer.len > f->memory_bytes / CNK_SNAPSHOT_QUESTIONS_MAX) cnk_writer_free(&q->answer);
    q->first = *ret_next;
    q->state = CNK_QUESTION_WANTED;
    if (q->first > q->last) {
        f->head = (f->head + 1) % CNK_SNAPSHOT_QUESTIONS_MAX;
        f->count--;
    } else if (q->last - q->first >= REST_SPANS_MAX * f->span) {
        restart_at(f, q->first);
    }
    return 0;
}
