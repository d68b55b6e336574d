/* What a joining node gets of a partition that this one leads: the state, and the entries that it stands on, out of packs and out of the log.
 * snapshot_receive.c has the other side. Before a damaged replica is deleted, the same entries are read once without being sent: a check.
 *
 * Owner: the shard's thread; the job reads. */
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/snapshot_fetch.h"
#include "broker/controller/snapshot_send.h"
#include "broker/controller/state.h"
#include "broker/shard/configs.h"
#include "broker/shard/damage.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/peers.h"
#include "broker/shard/query_replica.h"
#include "broker/shard/tiered.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/cluster/frame.h"
#include "replication/cluster/gather.h"
#include "storage/segment/pack.h"
#include "storage/wal/pace.h"

enum { GIVE_ROWS = 16384, CHECK_READS_MAX = 4 };
#define SECOND_NS UINT64_C(1000000000)
#define BURST_NS (SECOND_NS / 4) /* copies may be so far ahead of their rate: they ask again after CNK_RETRY_MS */
#define RATE_BYTES_MIN 10000     /* a lower throttle counts as this */
#define CHECK_ROUNDS 3u          /* a check ends if nobody asks for it for so long */

void cnk_controller_snapshot_overtake(cnk_partition *p) {
    const cnk_voter *query = cnk_shard_query_learner(p);
    if (query) p->controller->overtaken = cnk_replica_member(query);
}

static bool is_overtaken(const cnk_partition *p, int32_t node) {
    return p && p->controller->overtaken != 0 &&
           p->controller->overtaken == cnk_shard_peers_member(p->shard->nodes, node);
}

/* Not while compaction is at it: tombstones might go between two questions, and older records of their keys stay. Afterwards it leaves alone
 * what a member lacks. */
int cnk_controller_snapshot_send_state(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const uint64_t stream = cnk_read_le64(&question);
    cnk_replica *r = question.error ? NULL : cnk_controller_replica(n, stream);
    cnk_wal_origin origin;
    cnk_writer w, state;
    if (r == NULL) return CHRONIK_ENOTLEADER;
    if (cnk_nodes_shard(n)->compacting == stream) return CHRONIK_EAGAIN;
    if (stream == CNK_META_STREAM && n->renewal.gaps != CNK_GAPS_NONE) return CHRONIK_EAGAIN;
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), stream);
    if (p && p->replica && cnk_shard_tiered_pass_gap(p) != 0) return CHRONIK_EAGAIN;
    /* A copy ends a replica's doubts about its lost entries, so it must have those that were acknowledged. */
    if (p && p->replica && cnk_shard_early_ack_overdue(p)) return CHRONIK_EAGAIN;
    if (p) cnk_replica_copy_begins(r, cnk_shard_peers_member(n, asked->from));
    cnk_writer_growing(&state, CNK_WAL_BLOB_MAX);
    int rc = cnk_replica_origin_get(r, &origin, &state);
    if (rc == 0 && is_overtaken(p, asked->from)) p->controller->overtaken = 0; /* its next copy begins */
    if (rc == 0) {
        cnk_writer_growing(&w, 0);
        cnk_write_le32(&w, cnk_replica_term(r));
        cnk_write_le64(&w, origin.last_index);
        cnk_write_le32(&w, origin.last_term);
        cnk_write_le64(&w, (uint64_t)origin.next_offset);
        cnk_write_le64(&w, origin.first_index);
        cnk_write_le64(&w, (uint64_t)origin.start_offset);
        cnk_write_bytes(&w, state.data, state.len);
        cnk_asked large = *asked;
        large.data = true;
        cnk_cluster_answer(n->cluster, &large, 0, &w);
        cnk_writer_free(&w);
    }
    cnk_writer_free(&state);
    return rc;
}

/* u32 term of the leader · u64 index · u32 its term · i64 next offset · u64 first index · i64 start offset · the state */
int cnk_controller_snapshot_origin_read(cnk_reader *r, uint32_t *ret_term, cnk_wal_origin *ret) {
    *ret_term = cnk_read_le32(r);
    *ret = (cnk_wal_origin){.last_index = cnk_read_le64(r)};
    ret->last_term = cnk_read_le32(r);
    ret->next_offset = (int64_t)cnk_read_le64(r);
    ret->first_index = cnk_read_le64(r);
    ret->start_offset = (int64_t)cnk_read_le64(r);
    const bool possible = ret->first_index > 0 && ret->last_index <= INT64_MAX &&
                          ret->last_term <= CHRONIK_RAFT_TERM_MAX && ret->start_offset >= 0 && ret->next_offset >= 0;
    return r->error != 0 || !possible ? CHRONIK_EPROTO : 0;
}

typedef struct giving {
    chronik_job job;
    cnk_nodes *nodes;
    cnk_asked asked;
    struct cnk_check *check; /* NULL: the entries are sent */
    uint32_t term, bytes_max;
    uint64_t stream, index, last, next;
    bool packed; /* they are in packs; else in the log, whose places stand in the rows */
    bool is_paced, is_read;
    int code;
    chronik_error why;
    cnk_tier_entries entries;
} giving;

/* Reads the payloads from row *at on that lie in the same file of the log. */
static int read_file(giving *g, cnk_gather *gather, size_t *at) {
    cnk_tier_entries *e = &g->entries;
    const cnk_wal_place *row = &e->rows[*at];
    int rc = 0;
    cnk_gather_begin(gather, row->file_seq);
    for (; rc == 0 && *at < e->count && e->rows[*at].file_seq == gather->file_seq; ++*at)
        rc = cnk_gather_add(gather, g->stream, &e->rows[*at]);
    if (rc != 0 || gather->len == 0) return rc;
    cnk_gather_run(gather, g->nodes->broker->wal);

    for (size_t i = 0; i < gather->count; i++, row++) {
        rc = gather->items[i].code;
        if (rc == 0) continue;
        if (rc == CHRONIK_ENOTFOUND) return CHRONIK_EAGAIN; /* by now they are in a pack */

        e->unread = (cnk_tier_stretch){.first_offset = row->entry.base_offset};
        return cnk_error(&g->why, rc, 0, "entry %llu in the write-ahead log is unreadable",
                         (unsigned long long)row->entry.index);
    }

    cnk_write_bytes(&e->bytes, gather->bytes, gather->len);
    return e->bytes.error;
}

/* The answer waits for the pace, and with it the next question. A throttle takes the place of the pace. */
static int64_t read_step(chronik_job *job) {
    giving *g = CNK_CONTAINER(job, giving, job);
    const cnk_broker *broker = g->nodes->broker;
    cnk_gather gather = {0};
    if (g->is_read) return CHRONIK_JOB_DONE;
    g->is_read = true;
    if (g->packed)
        g->code = cnk_tier_entries_left(broker->options.tier, g->stream, g->index, g->last, g->bytes_max, &g->entries,
                                        &g->next, &g->why);
    for (size_t at = 0; !g->packed && at < g->entries.count && g->code == 0;) g->code = read_file(g, &gather, &at);
    cnk_gather_free(&gather);
    if (!g->is_paced) cnk_wal_pace_bypass(broker->wal);
    const uint64_t wait_ns = g->is_paced ? cnk_wal_pace_pay(broker->wal, CNK_WORK_SEND, g->entries.bytes.len) : 0;
    return wait_ns > 0 ? (int64_t)wait_ns : CHRONIK_JOB_DONE;
}

int64_t cnk_controller_snapshot_throttle(const cnk_nodes *n) {
    return cnk_shard_option(cnk_nodes_shard(n), "leader.replication.throttled.rate", INT64_MAX);
}

/* Returns the throttle. If it has risen, the bytes that are still owed are paid at the new rate. */
static int64_t take_rate(cnk_nodes *n) {
    const int64_t throttle = cnk_controller_snapshot_throttle(n);
    const int64_t rate = throttle < RATE_BYTES_MIN ? RATE_BYTES_MIN : throttle;
    const int64_t former = atomic_exchange(&cnk_controller_shared(n)->copies_rate, rate);

    _Atomic uint64_t *free_ns = &cnk_controller_shared(n)->copies_free_ns;
    const uint64_t now = cnk_shard_now_ns(cnk_nodes_shard(n)), was = atomic_load(free_ns);
    if (former > 0 && former < rate && was > now)
        atomic_store(free_ns, now + (uint64_t)((double)(was - now) * (double)former / (double)rate));
    return rate;
}

/* Kafka's throttle counts at all times. */
static void pay(cnk_nodes *n, uint64_t bytes) {
    const uint64_t now = cnk_shard_now_ns(cnk_nodes_shard(n));
    const int64_t rate = take_rate(n);
    _Atomic uint64_t *free_ns = &cnk_controller_shared(n)->copies_free_ns;
    uint64_t was = atomic_load(free_ns);
    if (was < now) atomic_compare_exchange_strong(free_ns, &was, now); /* else another shard has just done so */
    atomic_fetch_add(free_ns, bytes * SECOND_NS / (uint64_t)rate);
}

static void send_entries(giving *g) {
    const cnk_tier_entries *e = &g->entries;
    cnk_writer w;
    pay(g->nodes, e->bytes.len);
    cnk_writer_growing(&w, 0);
    cnk_write_le64(&w, g->next);
    cnk_write_le32(&w, (uint32_t)e->count);
    for (size_t i = 0; i < e->count; i++) {
        cnk_write_le64(&w, e->rows[i].entry.index);
        cnk_frame_row_write(&w, &e->rows[i]);
    }
    cnk_write_bytes(&w, e->bytes.data, e->bytes.len);
    g->asked.data = true;
    cnk_cluster_answer(g->nodes->cluster, &g->asked, g->code, g->code ? NULL : &w);
    cnk_writer_free(&w);
}

static void check_on(cnk_nodes *n, struct cnk_check *c, const cnk_replica *r);

/* fsck has given up records here, which the replica that is to go may still have. */
static bool has_gap(const cnk_tier_entries *e) {
    for (size_t i = 0; i < e->count; i++)
        if (e->rows[i].entry.kind == CNK_PACK_KIND_LOST) return true;
    return false;
}

/* No other replica can supply the damaged entries. The state stands for those without wanted records, so the copy goes on behind
 * them, as it does after compaction. Other damage stops the copy, and is listed. */
static void pass_or_list(giving *g, const cnk_partition *p) {
    const cnk_tier_stretch *x = &g->entries.unread;
    const int64_t start = cnk_log_start(cnk_replica_log(p->replica));
    const int64_t first_wanted = x->first_offset > start ? x->first_offset : start;

    if (x->last_index < g->next || x->end_offset > first_wanted) {
        g->why.code = g->code;
        (void)cnk_shard_damaged(p->shard, p->stream, first_wanted, &g->why);
        return;
    }

    CNK_ASSERT(g->packed);
    g->next = (x->last_index < g->last ? x->last_index : g->last) + 1;
    g->code = 0;
}

static void read_done(chronik_job *job) {
    giving *g = CNK_CONTAINER(job, giving, job);
    cnk_shard *shard = cnk_nodes_shard(g->nodes);
    const cnk_replica *r = shard->stopping ? NULL : cnk_controller_replica(g->nodes, g->stream);
    const bool same = r && cnk_replica_term(r) == g->term;
    if (g->check && g->code == 0 && has_gap(&g->entries)) {
        g->code = CHRONIK_ECORRUPT;
        g->next = g->index;
    }

    const bool is_damage = same && cnk_shard_damage_of_entries(shard, r, g->packed ? g->next : g->index, g->code);
    if (g->check == NULL) {
        const cnk_partition *p = cnk_shard_partition(shard, g->stream);
        if (is_damage && p && cnk_replica_config_of(r)->new_.count == 1) pass_or_list(g, p);
        if (is_overtaken(p, g->asked.from)) g->code = CHRONIK_ECANCELED;
        send_entries(g);
    } else {
        g->check->reading = false;
        if (g->code == 0) g->check->next = g->next;
        if (g->code == 0 && same) check_on(g->nodes, g->check, r);
    }
    cnk_tier_entries_free(&g->entries);
    cnk_free(g);
    cnk_shard_release(shard);
}

/* Where the log's own entries are, which the job reads. */
static int find_in_log(giving *g, const cnk_replica *r, uint32_t term) {
    const chronik_raft_message m = {.term = term};
    cnk_tier_entries *e = &g->entries;
    uint64_t bytes = 0;
    cnk_writer_growing(&e->bytes, 0);
    for (g->next = g->index; g->next <= g->last && e->count < GIVE_ROWS; g->next++) {
        cnk_wal_place place;
        int rc = cnk_replica_sent(r, &m, g->next, &place);
        if (rc == 0 && e->count > 0 && bytes + place.entry.len > g->bytes_max) break;
        if (rc == 0) rc = cnk_array_reserve((void **)&e->rows, &e->capacity, e->count + 1, sizeof *e->rows);
        if (rc != 0) return rc;
        bytes += place.entry.len;
        e->rows[e->count++] = place;
    }
    return 0;
}

/* Reads the first of the entries that `wanted` names. */
static int read_begin(const cnk_replica *r, const giving *wanted) {
    cnk_nodes *n = wanted->nodes;
    chronik_raft_message m;
    if (r == NULL || cnk_replica_term(r) != wanted->term || cnk_replica_append_of(r, 0, &m) != 0)
        return CHRONIK_ENOTLEADER;
    if (wanted->index == 0 || wanted->last < wanted->index || wanted->last > cnk_replica_commit_index(r))
        return CHRONIK_EPROTO;
    giving *g = cnk_memdup(wanted, sizeof *g);
    if (g == NULL) return CHRONIK_ENOMEM;
    if (g->bytes_max == 0 || g->bytes_max > CNK_SNAPSHOT_ANSWER_BYTES) g->bytes_max = CNK_SNAPSHOT_ANSWER_BYTES;
    g->packed = g->index <= m.index;
    if (g->packed && g->last > m.index) g->last = m.index; /* what has left the log */
    const int rc = g->packed ? 0 : find_in_log(g, r, g->term);
    if (rc != 0) {
        cnk_tier_entries_free(&g->entries);
        cnk_free(g);
        return rc;
    }
    const chronik_io *io = n->broker->io;
    g->job = (chronik_job){.loop = cnk_nodes_shard(n)->loop, .step = read_step, .done = read_done};
    cnk_shard_hold(cnk_nodes_shard(n));
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &g->job);
    return 0;
}

int cnk_controller_snapshot_send_entries(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    giving g = {.nodes = n, .asked = *asked, .stream = cnk_read_le64(&question)};
    g.term = cnk_read_le32(&question);
    g.index = cnk_read_le64(&question);
    g.last = cnk_read_le64(&question);
    g.bytes_max = cnk_read_le32(&question);
    cnk_replica *r = question.error ? NULL : cnk_controller_replica(n, g.stream);
    if (r) cnk_replica_copy_goes_on(r, cnk_shard_peers_member(n, asked->from));
    g.is_paced = cnk_controller_snapshot_throttle(n) == INT64_MAX;
    (void)take_rate(n);
    if (cnk_controller_shared(n)->copies_free_ns > cnk_shard_now_ns(cnk_nodes_shard(n)) + BURST_NS)
        return CHRONIK_EAGAIN;
    return read_begin(r, &g);
}

/* ---- checks ---- */

static bool is_wanted(const cnk_nodes *n, const struct cnk_check *c) {
    return c->stream != 0 && n->round - c->round <= CHECK_ROUNDS;
}

/* Passes over entries that were deleted, and over those in the object store: a copy needs neither. */
static void check_on(cnk_nodes *n, struct cnk_check *c, const cnk_replica *r) {
    cnk_tier *tier = n->broker->options.tier;
    unsigned reading = 0;
    for (size_t i = 0; i < CNK_NODES_CHECKS_MAX; i++) reading += n->controller->checks[i].reading;
    if (c->next < cnk_replica_first_index(r)) c->next = cnk_replica_first_index(r);
    if (tier) c->next = cnk_tier_unstored_index(tier, c->stream, c->next);
    const giving g = {.nodes = n, .check = c, .stream = c->stream, .term = c->term, .index = c->next, .last = c->last};
    if (c->next <= c->last && is_wanted(n, c) && reading < CHECK_READS_MAX) c->reading = read_begin(r, &g) == 0;
}

bool cnk_controller_snapshot_check(cnk_nodes *n, const cnk_replica *r) {
    const uint64_t stream = cnk_replica_stream_id(r);
    struct cnk_check *c = NULL, *unused = NULL;
    for (struct cnk_check *at = n->controller->checks; at < n->controller->checks + CNK_NODES_CHECKS_MAX; at++) {
        if (!at->reading && !is_wanted(n, at))
            unused = at;
        else if (at->stream == stream && at->term == cnk_replica_term(r))
            c = at;
    }
    if (c == NULL && unused == NULL) return false;
    if (c == NULL) {
        c = unused;
        *c = (struct cnk_check){.stream = stream, .term = cnk_replica_term(r), .last = cnk_replica_commit_index(r)};
    }
    c->round = n->round;
    if (!c->reading) check_on(n, c, r);
    return c->next > c->last;
}
