/* Each node has a rack, and each partition has a reader in every rack, which behaves as Kafka's clients do (K13, K14). Checked:
 *  - while nodes fail, each gets the batches once, in order, and at the offsets that their producer is told;
 *  - none is told "out of range", unless records were deleted;
 *  - afterwards 99 % of the bytes come from the reader's own rack, if that has a replica;
 *  - the readers of a follower that is cut off go on elsewhere;
 *  - before `cluster upgrade`, a leader keeps its readers. */
#include "sim/cluster_world.h"
#include "storage/log/batch_reader.h"

enum { READERS = LANES * NODES, CUT_OFF_STEPS = 3000 };

typedef struct rack_reader {
    const lane *lane;
    int rack, at;
    bool busy;
    int64_t offset;
    int32_t sequence;          /* of the next batch; -1: any, after a deletion */
    int64_t ends[BATCHES_MAX]; /* 1 + the offset at which it has read each */
    cnk_fetch op;
    cnk_fetch_part part;
} rack_reader;

typedef struct cluster_racks {
    rack_reader all[READERS];
    uint64_t near_bytes, far_bytes;
    bool seeking; /* each fetch begins behind the acknowledged batches, and does not wait */
} cluster_racks;

static const char *const racks[] = {"east", "north", "west", "south"};

void cluster_racks_new(sim *t) {
    t->racks = calloc(1, sizeof *t->racks);
    for (int i = 0; i < READERS; i++) {
        t->racks->all[i].lane = &t->lanes[i % LANES];
        t->racks->all[i].rack = i / LANES;
    }
}

void cluster_racks_options(const node *n, cnk_broker_options *o) {
    snprintf(o->self.rack, sizeof o->self.rack, "%s", racks[n->index]);
}

static rack_reader *readers_end(const sim *t) { return t->racks->all + (size_t)t->count * LANES; }

static void take(sim *t, rack_reader *r) {
    const node *own = &t->nodes[r->rack];
    cnk_log_batch_reader batches = {0};
    cnk_log_batch_reader_set(&batches, r->part.slices, r->part.slice_count, r->offset, INT64_MAX);
    while (cnk_log_batch_reader_batch(&batches) == 1) {
        const cnk_batch *b = &batches.batch;
        if (!cnk_batch_crc_valid(b) || (r->sequence >= 0 && b->base_sequence != r->sequence)) {
            violation(t, "node %d serves batch %d, where %d belongs", r->at + 1, b->base_sequence, r->sequence);
            break;
        }
        r->sequence = b->base_sequence + 1;
        r->offset = r->ends[b->base_sequence] = b->base_offset + 1;
    }
    cnk_log_batch_reader_free(&batches);
    if (r->offset > r->part.high_watermark && r->part.bytes > 0)
        violation(t, "node %d serves an uncommitted batch", r->at + 1);
    if (r->at == r->rack)
        t->racks->near_bytes += r->part.bytes;
    else if (alive(own) && partition_on(own, r->part.route.stream))
        t->racks->far_bytes += r->part.bytes;
}

static void judge(sim *t, rack_reader *r) {
    if (r->part.error == CHRONIK_EOFFSETRANGE) {
        if (r->offset >= r->lane->acked[r->lane->cut]) violation(t, "node %d resets a reader", r->at + 1);
        r->offset = r->part.log_start_offset;
        r->sequence = -1;
    } else if (r->part.error != 0) {
        r->at = (int)any_node(t);
    } else if (r->part.redirected) {
        if (r->part.read_replica != r->rack + 1 || r->part.bytes > 0) violation(t, "a reader is sent to another rack");
        r->at = r->rack;
    } else {
        take(t, r);
    }
}

static void on_fetched(cnk_fetch *op) {
    rack_reader *r = op->arg;
    const node *n = &the_sim->nodes[r->at];
    if (alive(n) && !shard_of(n)->stopping) judge(the_sim, r);
    cnk_broker_fetch_end(op);
    r->busy = false;
}

/* It waits for ever, as a quiet partition of a fetch session does. */
static void run_fetch(void *arg) {
    rack_reader *r = arg;
    const bool seeks = the_sim->racks->seeking && r->sequence < r->lane->sequence;
    if (seeks) r->sequence = r->lane->sequence;
    if (seeks) r->offset = r->lane->acked[r->sequence - 1] + 1;
    r->part = (cnk_fetch_part){
        .route = {.topic = cnk_text_of(cluster_topics[r->lane->topic]), .partition = r->lane->partition},
        .leader_epoch = -1,
        .offset = r->offset,
        .bytes_max = 1 << 20};
    r->op = (cnk_fetch){.rack = racks[r->rack],
                        .max_wait_ms = the_sim->racks->seeking ? 0 : INT32_MAX,
                        .min_bytes = 1,
                        .bytes_max = 1 << 20,
                        .parts = &r->part,
                        .part_count = 1,
                        .done = on_fetched,
                        .arg = r};
    r->busy = true;
    const int rc = cnk_broker_fetch(shard_of(&the_sim->nodes[r->at]), &r->op);
    if (rc < 0) r->part.error = rc;
    if (rc != CNK_PENDING) on_fetched(&r->op);
}

void cluster_racks_step(sim *t) {
    for (rack_reader *r = t->racks->all; r < readers_end(t); r++) {
        if (r->busy) continue;
        const bool strays = !t->calm && chance(t, 1, 5); /* as with old metadata */
        if (strays || !alive(&t->nodes[r->at])) r->at = (int)any_node(t);
        if (awake(t, &t->nodes[r->at]) && t->nodes[r->at].ready)
            sim_world_on(t->nodes[r->at].world, t->nodes[r->at].home, run_fetch, r);
    }
}

static void until_read(sim *t, uint64_t steps, const char *what) {
    const uint64_t until = t->step + steps;
    for (const rack_reader *r = t->racks->all; r < readers_end(t); r++) {
        for (const int32_t acked = r->lane->sequence; r->sequence < acked && !t->failed; cluster_step(t))
            if (t->step > until) violation(t, "%s: the reader in rack %s stays behind", what, racks[r->rack]);
        for (int32_t i = 0; i < r->lane->sequence; i++)
            if (r->ends[i] != 0 && r->ends[i] != r->lane->acked[i] + 1)
                violation(t, "batch %d was read at another offset", i);
    }
}

/* Moves and repairs may go on for a while. */
static void count_bytes(sim *t) {
    cluster_racks *c = t->racks;
    for (int tries = 0; !t->failed; tries++) {
        c->near_bytes = c->far_bytes = 0;
        cluster_steps(t, 1000);
        trace(t, "%d bytes stay in their racks, %d do not", (int)c->near_bytes, (int)c->far_bytes);
        if (c->near_bytes > 99 * c->far_bytes) return;
        if (tries == 5) violation(t, "readers do not stay in their racks");
    }
}

/* Too briefly for the followers to notice. */
static void seek_beyond_followers(sim *t) {
    t->racks->seeking = true;
    for (int n = 0; n < t->count; n++) {
        cluster_steps(t, 50);
        for (int i = 0; i < t->count; i++) t->cut[i][n] = true;
        cluster_steps(t, 30);
        memset(t->cut, 0, sizeof t->cut);
    }
    t->racks->seeking = false;
}

static void cut_off(sim *t, int n) {
    for (int i = 0; i < t->count; i++) t->cut[n][i] = t->cut[i][n] = true;
    cluster_until_well(t, n, "with a node that is cut off");
    until_read(t, CUT_OFF_STEPS, "with a node that is cut off");
    memset(t->cut, 0, sizeof t->cut);
    cluster_until_well(t, -1, "after a node was cut off");
}

void cluster_racks_end(sim *t) {
    until_read(t, HEALING_STEPS, "at the end");
    seek_beyond_followers(t);
    count_bytes(t);
    cut_off(t, 0); /* only this node's disk may rot */
}
