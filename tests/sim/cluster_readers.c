/* Readers that ask any node, and leave it to that node to reach the leader (E14, E15). Checked:
 *  - each gets the batches of its partition once and in order, and no record of an aborted transaction;
 *  - none hears that another node leads, or that the leader stops;
 *  - a long poll ends when there are records, whatever has happened to its link;
 *  - idle long polls hold no memory. */
#include "broker/request/state.h"
#include "sim/cluster_world.h"
#include "storage/log/batch_reader.h"

enum { READERS = LANES + PARTITIONS, FOR_EVER_MS = INT32_MAX };

typedef struct tailer {
    lane *lane; /* NULL: it reads TXN_TOPIC */
    int partition;
    const node *at; /* NULL: no fetch is under way */
    bool canceled;
    int64_t offset;
    int32_t sequence; /* of the next batch; -1: any, after a deletion */
    cnk_fetch op;
    cnk_fetch_part part;
} tailer;

typedef struct cluster_readers {
    tailer all[READERS];
    bool ended;
} cluster_readers;

static const cnk_context context = {.anywhere = CNK_ANYWHERE_HOST};

void cluster_readers_new(sim *t) {
    t->readers = calloc(1, sizeof *t->readers);
    for (int i = 0; i < READERS; i++)
        t->readers->all[i] = (tailer){.lane = i < LANES ? &t->lanes[i] : NULL, .partition = i % PARTITIONS};
}

static void check_batch(sim *t, tailer *r, const cnk_batch *b) {
    if (!cnk_batch_crc_valid(b)) violation(t, "node %d forwards a damaged batch", r->at->index + 1);
    if (!r->lane && cluster_txns_aborted(t, b)) violation(t, "node %d forwards an aborted record", r->at->index + 1);
    if (r->lane && r->sequence >= 0 && b->base_sequence != r->sequence)
        violation(t, "node %d forwards batch %d, where %d belongs", r->at->index + 1, b->base_sequence, r->sequence);
    r->sequence = b->base_sequence + 1;
}

static void take(sim *t, tailer *r) {
    cnk_log_batch_reader batches = {0};
    cnk_log_batch_reader_set(&batches, r->part.slices, r->part.slice_count, r->offset, INT64_MAX);
    cnk_log_batch_reader_set_aborted(&batches, r->part.aborted, r->part.aborted_count);
    while (cnk_log_batch_reader_batch(&batches) == 1) check_batch(t, r, &batches.batch);
    r->offset = cnk_log_batch_reader_next_offset(&batches);
    cnk_log_batch_reader_free(&batches);
}

static bool is_expected(const sim *t, const tailer *r) {
    switch (r->part.error) {
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_ESTORAGE: return true;
    case CHRONIK_ECORRUPTMESSAGE: return t->nodes[0].rots;
    case CHRONIK_EUNKNOWNTOPIC: return !r->lane && r->offset == 0;
    case CHRONIK_ECANCELED: return r->canceled;
    default: return false;
    }
}

static void judge(sim *t, tailer *r) {
    if (r->part.error == 0) {
        take(t, r);
    } else if (r->part.error == CHRONIK_EOFFSETRANGE && t->cutting.so && r->part.log_start_offset > r->offset) {
        r->offset = r->part.log_start_offset;
        r->sequence = -1;
    } else if (!is_expected(t, r)) {
        violation(t, "a reader at node %d hears %s", r->at->index + 1, chronik_error_name(r->part.error));
    }
}

static void on_fetched(cnk_fetch *op) {
    tailer *r = op->arg;
    if (alive(r->at) && !shard_of(r->at)->stopping) judge(the_sim, r);
    cnk_broker_fetch_end(op);
    r->at = NULL;
}

static void run_fetch(void *arg) {
    tailer *r = arg;
    sim *t = the_sim;
    const bool brief = !t->calm && chance(t, 1, 4);
    r->canceled = false;
    r->part = (cnk_fetch_part){.route.topic = cnk_text_of(r->lane ? cluster_topics[r->lane->topic] : TXN_TOPIC),
                               .route.partition = r->partition,
                               .offset = r->offset,
                               .bytes_max = chance(t, 1, 4) ? 1 : 1 << 20};
    r->op = (cnk_fetch){.context = &context,
                        .max_wait_ms = brief ? (int32_t)below(t, 50) : FOR_EVER_MS,
                        .min_bytes = brief ? (uint32_t)below(t, 2000) : 1,
                        .bytes_max = 1 << 20,
                        .read_committed = true,
                        .parts = &r->part,
                        .part_count = 1,
                        .done = on_fetched,
                        .arg = r};
    const int rc = cnk_broker_fetch(shard_of(r->at), &r->op);
    if (rc < 0) r->part.error = rc;
    if (rc != CNK_PENDING) on_fetched(&r->op);
}

static void run_cancel(void *arg) {
    tailer *r = arg;
    r->canceled = true;
    cnk_broker_fetch_cancel(&r->op);
}

static void go_on(sim *t, tailer *r) {
    if (r->at) {
        if (awake(t, r->at) && (t->readers->ended || (!t->calm && chance(t, 1, 500))))
            sim_world_on(r->at->world, r->at->home, run_cancel, r);
        return;
    }
    const node *n = &t->nodes[any_node(t)];
    const bool exists = r->lane ? r->lane->sequence > 0 : t->txns != NULL;
    if (t->readers->ended || !exists || !awake(t, n) || !n->ready || !cnk_broker_cluster(n->broker)) return;
    r->at = n;
    sim_world_on(n->world, n->home, run_fetch, r);
}

void cluster_readers_step(sim *t) {
    for (int i = 0; i < READERS; i++) go_on(t, &t->readers->all[i]);
}

/* NULL: all wait at the ends of their partitions, without memory. */
static const char *unrest(const sim *t) {
    for (const tailer *r = t->readers->all; r < t->readers->all + LANES; r++)
        if (!r->at || r->offset <= r->lane->acked[r->lane->sequence - 1]) return "a long poll misses records";
    for (int i = 0; i < t->count; i++)
        if (alive(&t->nodes[i]) && shard_of(&t->nodes[i])->request->fetch.forwarded.bytes > 0)
            return "idle long polls hold memory";
    return NULL;
}

void cluster_readers_end(sim *t) {
    const uint64_t until = t->quiet_until = t->step + HEALING_STEPS;
    while (!t->failed && unrest(t)) {
        if (t->step >= until) violation(t, "%s", unrest(t));
        cluster_step(t);
    }
    t->quiet_until = 0;
    t->readers->ended = true;
}
