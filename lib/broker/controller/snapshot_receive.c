/* A partition that comes to this node: its replica begins as a copy of the leader's.
 *
 *     join ─► the leader's state, as of an entry ─► all entries up to there, a few at a time, into packs ─► the replica ─► Raft brings what has
 *     come since
 *
 * Each shard begins with its smallest partitions, so that most have all their replicas soon.
 *
 * Entries that the object store has are not copied: the state says what is there.
 *
 * If the leader changes, a joining node keeps its entries, and asks the new leader for the state and the rest. Each replica is compacted by
 * itself, so parts of two need not fit together: one may have a key's record, and the other may have dropped its tombstone. So the copy
 * begins anew unless all of this holds:
 *  - No entry and no record is missing, in the old part and in the new one.
 *  - The old part has no transactions. A leader that has compacted them away no longer knows which were aborted.
 *  - The new leader has the same entry where the old part ends, and wants none from before it begins.
 *
 * A copy that breaks off leaves packs that nobody wants, which are deleted.
 *
 * A member that lacks entries which are gone everywhere renews its replica in the same way, without joining. The old one votes until the copy is
 * whole, so that a leader and this node alone are enough. Then it retires: a new partition takes the copy, and drops the old stream once the copy
 * would outlive a crash.
 *
 * Owner: the shard's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/metadata_repair.h"
#include "broker/controller/snapshot_fetch.h"
#include "broker/controller/snapshot_receive.h"
#include "broker/controller/snapshot_send.h"
#include "broker/controller/state.h"
#include "broker/shard/peers.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/problem/list.h"
#include "replication/cluster/memory.h"
#include "storage/record/batch.h"

/* The copies of a node divide its memory in shares: one for each CNK_SNAPSHOT_SMALL_BYTES, and at most a quarter of all. */
enum { SHARES_MAX = 128, LARGE_COPIES_MAX = 4 };
enum { TAKE_ROWS = 16384, PACK_ROWS = 90000 };
#define TAKE_BYTES (((size_t)4 << 20) >> cnk_snapshot_shift)
#define PACK_BYTES ((UINT64_C(128) << 20) >> cnk_snapshot_shift)
#define QUICK_NS UINT64_C(1000000000) /* of a whole copy */
#define LEADERLESS_LOOKS_MAX 100u
#define STALLED_NS UINT64_C(60000000000) /* without an entry; then it is a problem */

typedef enum copy_stage {
    ASKING, /* `call` is under way, to join or for the state */
    FETCHING,
    LEADERLESS, /* it has entries, and waits for another leader */
    COMPARING,  /* it fetches its last entry again, from that leader */
    WHOLE,      /* it waits for the replica that it renews to retire */
    OVER        /* it waits for its taking to end */
} copy_stage;

typedef struct copy {
    cnk_list node; /* in nodes->controller->copies */
    cnk_nodes *nodes;
    cnk_partition *p; /* NULL: gone */
    uint64_t stream, name;
    copy_stage stage;
    size_t shares;
    cnk_cluster_call call;
    uint64_t begun_ns, asked_ns;
    uint64_t moved_ns; /* of the last entries */
    uint32_t leaderless_looks;
    cnk_snapshot_fetch source; /* has the leader and its term */
    cnk_wal_origin origin;
    uint8_t *state;
    size_t state_len;
    /* all entries so far */
    uint64_t begin, next; /* indexes: from the one, up to the other */
    cnk_wal_place last;
    bool thinned, transactional, resumed;
    /* those that the tier does not have yet */
    uint64_t first;
    int64_t first_offset;
    cnk_tier_entries got;
    /* those that it is writing */
    bool takes;
    cnk_tier_entries taken;
    cnk_tier_taking taking;
    uint64_t pack_bytes, pack_rows; /* of the unfinished pack */
} copy;

static void go_on(copy *c);

static void move_to(copy *c, copy_stage to) {
    static const unsigned from[] = {
        [ASKING] = 1u << ASKING | 1u << LEADERLESS,
        [FETCHING] = 1u << ASKING | 1u << COMPARING,
        [LEADERLESS] = ~(1u << OVER),
        [COMPARING] = 1u << ASKING,
        [WHOLE] = 1u << FETCHING | 1u << WHOLE,
        [OVER] = ~0u,
    };
    CNK_ASSERT(from[to] >> c->stage & 1);
    c->stage = to;
}

static copy *find(const cnk_nodes *n, uint64_t stream) { return cnk_map_get(&n->controller->copies_by_stream, stream); }

/* Whoever wants the partition asks again. */
static void end(copy *c, bool whole) {
    if (c->name != 0 && !whole) cnk_replica_copy_dropped(cnk_nodes_shard(c->nodes)->replicas, c->name);
    cnk_list_remove(&c->node);
    cnk_map_remove(&c->nodes->controller->copies_by_stream, c->stream);
    atomic_fetch_sub(&cnk_controller_shared(c->nodes)->copies, c->shares);
    cnk_free(c->state);
    cnk_controller_fetch_free(&c->source);
    cnk_tier_entries_free(&c->got);
    cnk_tier_entries_free(&c->taken);
    cnk_free(c);
}

/* Ends the copy without a replica. */
static void give_up(copy *c) {
    if (c->asked_ns != 0) cnk_list_remove(&c->call.node);
    c->asked_ns = 0;
    cnk_controller_fetch_begin(&c->source, 1, 0);
    move_to(c, OVER);
    if (!c->takes) end(c, false);
}

void cnk_controller_snapshots_free(cnk_nodes *n) {
    while (!cnk_list_empty(&n->controller->copies)) {
        copy *c = CNK_CONTAINER(n->controller->copies.next, copy, node);
        c->name = 0;
        end(c, false);
    }
    cnk_map_free(&n->controller->copies_by_stream);
    cnk_map_free(&n->controller->retired);
}

bool cnk_controller_snapshot_renews(const cnk_broker *broker, uint64_t stream) {
    return broker->nodes && cnk_map_get(&cnk_nodes_of(broker, stream)->controller->retired, stream) != NULL;
}

int cnk_controller_snapshot_forget(const cnk_partition *p) {
    cnk_nodes *n = p->shard->nodes;
    if (n == NULL) return 0;
    cnk_wal_stream *retired = cnk_map_get(&n->controller->retired, p->stream);
    const int rc = retired ? cnk_replica_drop_left(p->shard->replicas, retired) : 0;
    if (rc != 0) return rc;
    cnk_map_remove(&n->controller->retired, p->stream);
    copy *c = find(n, p->stream);
    if (c == NULL) return 0;
    c->p = NULL;
    cnk_map_remove(&n->controller->copies_by_stream, c->stream);
    c->stream = 0;
    give_up(c);
    return 0;
}

static bool is_wanted(const copy *c) { return c->p && c->stage != OVER && !cnk_nodes_shard(c->nodes)->stopping; }

/* Returns true if the copy goes on, and stops it otherwise. If only the leader is gone, the copy may wait for the next one. */
static bool continue_or_stop(copy *c, int code) {
    if (code == 0 && is_wanted(c)) return true;
    const bool leaderless = code == CHRONIK_ENOTLEADER || code == CHRONIK_ECLOSED || code == CHRONIK_EAGAIN;
    const bool may_resume = c->next > c->begin && !c->thinned && !c->transactional;
    if (leaderless && may_resume && is_wanted(c) && c->p->replica == NULL) {
        cnk_controller_fetch_begin(&c->source, 1, 0);
        move_to(c, LEADERLESS);
    } else {
        give_up(c);
    }
    return false;
}

static void asks(copy *c, void (*done)(cnk_cluster_call *call, int code, cnk_reader answer)) {
    c->call.done = done;
    move_to(c, ASKING);
    c->asked_ns = cnk_shard_now_ns(cnk_nodes_shard(c->nodes));
}

static void call_failed(copy *c) {
    c->asked_ns = 0;
    (void)continue_or_stop(c, CHRONIK_ECLOSED);
}

/* ---- the replica ---------------------------------------------------------------------------------------------------------- */

/* A quick copy allows one more at a time, and a slow one halves these. So a slow link or a throttled leader gets no long queue. */
static void adapt(const copy *c) {
    size_t *extra = &c->nodes->controller->extra_copies;
    if (cnk_shard_now_ns(cnk_nodes_shard(c->nodes)) - c->begun_ns > QUICK_NS)
        *extra /= 2;
    else if (*extra < SHARES_MAX)
        ++*extra;
}

static void create(copy *c) {
    cnk_partition *p = c->p;
    const cnk_wal_stream *retired = cnk_map_get(&c->nodes->controller->retired, p->stream);
    chronik_error why = CHRONIK_ERROR_INIT;
    move_to(c, WHOLE);
    if (p->replica) return;
    if (retired && !cnk_replica_origin_prepare(&c->origin, retired)) {
        end(c, false);
        return;
    }
    const int rc =
        cnk_replica_create_copy(cnk_nodes_shard(c->nodes)->replicas, c->name, &c->origin, c->state, c->state_len,
                                p->shard->broker->hooks->partition_events, p, &why, &p->replica);
    if (rc == 0) p->shard->broker->hooks->partition_made(p);
    if (rc != 0 && rc != CHRONIK_EAGAIN && rc != CHRONIK_ENOSPC && rc != CHRONIK_ESHUTDOWN)
        cnk_shard_notice(p->shard, rc, "a snapshot of stream %llu cannot be used: %s", (unsigned long long)p->stream,
                         why.text[0] ? why.text : chronik_strerror(rc));
    /* The retired replica does not vote, so there may be no leader to give another copy. */
    if (retired && (rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC || rc == CHRONIK_ENOMEM)) return;
    adapt(c);
    end(c, rc == 0);
}

int cnk_controller_snapshot_succeed(const cnk_partition *p) {
    cnk_nodes *n = p->shard->nodes;
    cnk_wal_stream *retired = n ? cnk_map_get(&n->controller->retired, p->stream) : NULL;
    const int rc = retired ? cnk_replica_succeed(p->replica, retired) : 0;
    if (retired && rc == 0) cnk_map_remove(&n->controller->retired, p->stream);
    return rc;
}

/* ---- packs ---------------------------------------------------------------------------------------------------------------- */

static void on_taken(cnk_tier_taking *taking) {
    copy *c = CNK_CONTAINER(taking, copy, taking);
    cnk_shard *shard = cnk_nodes_shard(c->nodes);
    c->takes = false;
    if (taking->code != 0 || !is_wanted(c))
        give_up(c);
    else
        go_on(c);
    cnk_shard_release(shard);
}

static bool has_all(const copy *c) { return c->next > c->origin.last_index; }

/* The two buffers together get as much memory as the responses. */
static bool has_enough(const copy *c) {
    return c->got.bytes.len >= TAKE_BYTES || c->got.bytes.len > c->source.memory_bytes / 2 || c->got.count >= TAKE_ROWS;
}

/* The next entries are fetched into the other buffer meanwhile. */
static void take(copy *c) {
    const cnk_tier_entries e = c->got;
    CNK_ASSERT(!c->takes); /* the tier would still read the other buffer */
    c->got = c->taken;
    c->got.count = c->got.bytes.len = 0;
    c->taken = e;
    c->pack_bytes += e.bytes.len;
    c->pack_rows += e.count;
    if (e.count > 0 && e.rows[0].entry.base_offset < c->first_offset) /* deleted entries may precede the start */
        c->first_offset = e.rows[0].entry.base_offset;
    c->taking = (cnk_tier_taking){.stream = c->name,
                                  .rows = e.rows,
                                  .count = e.count,
                                  .bytes = e.bytes.data,
                                  .first_index = c->first,
                                  .last_index = c->next - 1,
                                  .first_offset = c->first_offset,
                                  .throttled = cnk_controller_snapshot_throttle(c->nodes) != INT64_MAX,
                                  .more = !has_all(c) && c->pack_bytes < PACK_BYTES && c->pack_rows < PACK_ROWS,
                                  .done = on_taken};
    if (!c->taking.more) c->pack_bytes = c->pack_rows = 0;
    if (e.count > 0) c->first_offset = c->last.entry.base_offset + c->last.entry.count;
    c->first = c->next;
    c->takes = true;
    cnk_shard_hold(cnk_nodes_shard(c->nodes));
    cnk_replica_copy_take(cnk_nodes_shard(c->nodes)->replicas, &c->taking);
}

/* ---- entries -------------------------------------------------------------------------------------------------------------- */

/* `at` is the place of its payload. */
static void note_entry(copy *c, const cnk_wal_place *row, size_t at) {
    const cnk_wal_entry *e = &row->entry;
    cnk_batch batch;
    c->last = *row;
    c->thinned |= e->kind == CNK_PACK_KIND_LOST;
    if (e->kind != CNK_ENTRY_DATA) return;
    if (e->len == 0 || cnk_batch_parse(c->got.bytes.data + at, e->len, &batch) != 0 || batch.count != (int64_t)e->count)
        c->thinned = true;
    else
        c->transactional |= cnk_batch_transactional(&batch);
}

/* EAGAIN: the next answer has not come. ECANCELED: it does not fit the entries of the earlier leader. */
static int add_entries(copy *c) {
    const uint64_t from = c->next;
    size_t i = c->got.count, at = c->got.bytes.len;
    const int rc = cnk_controller_fetch_next(&c->source, &c->got, &c->next);
    if (rc != 0) return rc;
    c->moved_ns = cnk_shard_now_ns(cnk_nodes_shard(c->nodes));
    c->thinned |= c->got.count - i != c->next - from;
    for (; i < c->got.count; at += c->got.rows[i++].entry.len) note_entry(c, &c->got.rows[i], at);
    return c->resumed && c->thinned ? CHRONIK_ECANCELED : 0;
}

/* Committed entries are the same everywhere, except after a recovery without a majority. Errors as of add_entries. */
static int compare_last(copy *c) {
    cnk_tier_entries e = {0};
    uint64_t next;
    cnk_writer_growing(&e.bytes, 0);
    const int rc = cnk_controller_fetch_next(&c->source, &e, &next);
    const bool same = rc == 0 && e.count == 1 && e.rows[0].entry.term == c->last.entry.term &&
                      e.rows[0].entry.base_offset == c->last.entry.base_offset &&
                      (c->last.entry.len == 0 || e.rows[0].crc == c->last.crc);
    cnk_tier_entries_free(&e);
    if (rc != 0) return rc;
    if (!same) return CHRONIK_ECANCELED;
    move_to(c, FETCHING);
    c->resumed = true;
    c->leaderless_looks = 0;
    cnk_controller_fetch_begin(&c->source, c->next, c->origin.last_index);
    return 0;
}

static void go_on(copy *c) {
    if ((c->stage != FETCHING && c->stage != COMPARING) || !continue_or_stop(c, c->source.code)) return;
    int rc = c->stage == COMPARING ? compare_last(c) : 0;
    while (rc == 0) {
        const bool unwritten = c->first < c->next || c->taking.more;
        if (!c->takes && unwritten && (has_enough(c) || has_all(c))) take(c);
        rc = has_enough(c) ? CHRONIK_EAGAIN : add_entries(c);
    }
    if (rc != CHRONIK_EAGAIN)
        give_up(c);
    else if (c->stage == FETCHING && has_all(c) && !c->takes)
        create(c);
    else
        cnk_controller_fetch_ask(&c->source);
}

static void on_answered(cnk_snapshot_fetch *fetch) { go_on(CNK_CONTAINER(fetch, copy, source)); }

/* ---- the beginning -------------------------------------------------------------------------------------------------------- */

/* Moves the index and its offset past the entries that the object store has: these need not come from the leader. */
static int pass_stored(const copy *c, uint64_t *index, int64_t *offset) {
    const uint8_t *machine;
    size_t len;
    cnk_segment last;
    if (c->nodes->broker->options.store == NULL) return 0;
    int rc = cnk_replica_state_machine(c->state, c->state_len, &machine, &len);
    if (rc == 0) rc = cnk_replica_manifest_last(machine, len, &last);
    if (rc != 0 || last.section.last_index < *index || last.section.last_index > c->origin.last_index)
        return rc == CHRONIK_ENOTFOUND ? 0 : rc;
    *index = last.section.last_index + 1;
    *offset = last.section.end_offset;
    return 0;
}

static int read_state(copy *c, cnk_reader r) {
    if (cnk_controller_snapshot_origin_read(&r, &c->source.term, &c->origin) != 0) return CHRONIK_EPROTO;
    cnk_free(c->state);
    c->state_len = cnk_reader_left(&r);
    c->state = cnk_memdup(r.p, c->state_len);
    return c->state ? 0 : CHRONIK_ENOMEM;
}

/* ECANCELED: the entries of the earlier leader are of no use. */
static int fetch_begin(copy *c) {
    uint64_t index = c->origin.first_index;
    int64_t offset = c->origin.start_offset;
    const int rc = pass_stored(c, &index, &offset);
    if (rc != 0) return rc;
    if (c->name != 0) {
        move_to(c, COMPARING);
        cnk_controller_fetch_begin(&c->source, c->next - 1, c->next - 1);
        return index >= c->begin && index < c->next && c->next - 1 <= c->origin.last_index ? 0 : CHRONIK_ECANCELED;
    }
    c->name = cnk_replica_new_name(cnk_nodes_shard(c->nodes)->replicas, c->stream);
    c->begin = c->first = c->next = index;
    c->first_offset = offset;
    move_to(c, FETCHING);
    cnk_controller_fetch_begin(&c->source, index, c->origin.last_index);
    return 0;
}

static void on_state(cnk_cluster_call *call, int code, cnk_reader answer) {
    copy *c = CNK_CONTAINER(call, copy, call);
    c->source.fastest_ns = cnk_shard_now_ns(cnk_nodes_shard(c->nodes)) - c->asked_ns;
    c->asked_ns = 0;
    if (code == 0) code = read_state(c, answer);
    if (code == 0) code = fetch_begin(c);
    if (continue_or_stop(c, code)) go_on(c);
}

static void ask_state(copy *c) {
    asks(c, on_state);
    if (cnk_shard_rpc_state(c->nodes, c->source.from, c->stream, &c->call) != 0) call_failed(c);
}

/* Partitions try for a copy in the order of shard->starting. Those of unknown size stay in front, and so learn it first. */
static void queue_by_size(cnk_partition *p, uint64_t bytes) {
    cnk_list *const all = &p->shard->starting;
    cnk_list_remove(&p->starting_node);
    p->controller->copy_bytes = bytes;
    cnk_list *before = all->prev;
    while (before != all && CNK_CONTAINER(before, cnk_partition, starting_node)->controller->copy_bytes > bytes)
        before = before->prev;
    cnk_list_push_front(before, &p->starting_node);
}

static void on_joined(cnk_cluster_call *call, int code, cnk_reader answer) {
    copy *c = CNK_CONTAINER(call, copy, call);
    const uint8_t member = cnk_read_u8(&answer);
    c->asked_ns = 0;
    const bool is_new =
        is_wanted(c) && c->name == 0 && c->p->controller->copy_bytes == 0 && cnk_list_linked(&c->p->starting_node);
    if (code == 0 && is_new && cnk_reader_left(&answer) >= sizeof(uint64_t)) {
        queue_by_size(c->p, cnk_read_le64(&answer));
        code = CHRONIK_EAGAIN; /* a smaller one may want its place */
    }
    if (code == 0 && (answer.error != 0 || member == 0)) code = CHRONIK_EAGAIN; /* not yet */
    if (continue_or_stop(c, code)) ask_state(c);
}

static void join(copy *c, int32_t leader) {
    c->source.from = leader;
    asks(c, on_joined);
    if (cnk_shard_rpc_member(c->nodes, c->p, CNK_ASK_JOIN, true, &c->call) != 0) call_failed(c);
}

static void tell_if_stalled(copy *c) {
    cnk_shard *shard = cnk_nodes_shard(c->nodes);
    const uint64_t now = cnk_shard_now_ns(shard);
    if (now - c->moved_ns < STALLED_NS || c->p == NULL) return;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(shard->image, &c->p->topic_id);
    if (topic)
        cnk_problem_raise(shard->broker->options.problems, CNK_PROBLEM_SNAPSHOT_STALLED, topic->name,
                          "the snapshot of partition %d of %s from node %d has made no progress for a minute",
                          (int)c->p->number, topic->name, (int)c->source.from);
}

static void look_at(copy *c) {
    const int32_t leader = c->p ? cnk_leader_of(c->p->leader).id : -1;
    tell_if_stalled(c);
    if (c->stage == ASKING && cnk_cluster_answer_is_lost(&c->call)) {
        cnk_list_remove(&c->call.node);
        call_failed(c);
    } else if (c->stage == LEADERLESS && ++c->leaderless_looks > LEADERLESS_LOOKS_MAX) {
        give_up(c);
    } else if (c->stage == LEADERLESS && leader >= 0) {
        join(c, leader);
    } else if (c->source.broken && leader >= 0 && leader != c->source.from) {
        (void)continue_or_stop(c, CHRONIK_ENOTLEADER);
    } else {
        cnk_controller_fetch_look(&c->source);
        go_on(c);
    }
}

/* A share must hold two small partitions, so a memory budget may allow fewer. */
static size_t shares_of_node(const cnk_nodes *n) {
    const uint64_t fit = cnk_cluster_catch_up_bytes(n->cluster) / 2 / CNK_SNAPSHOT_SMALL_BYTES;
    return fit > SHARES_MAX ? SHARES_MAX : fit < LARGE_COPIES_MAX ? LARGE_COPIES_MAX : (size_t)fit;
}

/* `bytes`: the partition's size; 0: small, or not asked for yet. NULL: not now. */
static copy *copy_new(cnk_partition *p, int32_t from, uint64_t bytes) {
    cnk_nodes *n = p->shard->nodes;
    if (n->controller->copies_by_stream.count >= LARGE_COPIES_MAX + n->controller->extra_copies) return NULL;

    const size_t all = shares_of_node(n), most = all / LARGE_COPIES_MAX;
    const size_t shares =
        bytes / CNK_SNAPSHOT_SMALL_BYTES < most ? (size_t)(bytes / CNK_SNAPSHOT_SMALL_BYTES) + 1 : most;

    atomic_size_t *taken = &cnk_controller_shared(n)->copies;
    copy *c = atomic_fetch_add(taken, shares) + shares <= all ? cnk_calloc(1, sizeof *c) : NULL;
    if (c && cnk_map_put(&n->controller->copies_by_stream, p->stream, c) != 0) {
        cnk_free(c);
        c = NULL;
    }
    if (c == NULL) {
        atomic_fetch_sub(taken, shares);
        return NULL;
    }

    c->shares = shares;
    c->nodes = n;
    c->p = p;
    c->stream = p->stream;
    c->begun_ns = c->moved_ns = cnk_shard_now_ns(p->shard);
    c->source = (cnk_snapshot_fetch){.nodes = n, .stream = p->stream, .from = from, .answered = on_answered};
    c->source.memory_bytes = cnk_cluster_catch_up_bytes(n->cluster) / all / 2 * shares;
    cnk_writer_growing(&c->got.bytes, 0);
    cnk_writer_growing(&c->taken.bytes, 0);
    cnk_list_push_back(&n->controller->copies, &c->node);
    return c;
}

int cnk_controller_snapshot_install(cnk_partition *p) {
    cnk_nodes *n = p->shard->nodes;
    copy *c = find(n, p->stream);
    if (c && c->stage == WHOLE) {
        c->p = p;
        create(c);
        return p->replica ? 0 : CHRONIK_EAGAIN;
    }
    if (c) look_at(c);
    const int32_t leader = cnk_leader_of(p->leader).id;
    if (find(n, p->stream) || leader < 0 || !cnk_cluster_up(n->cluster, leader)) return CHRONIK_EAGAIN;
    c = copy_new(p, leader, p->controller->copy_bytes);
    if (c) join(c, leader);
    return CHRONIK_EAGAIN;
}

/* ---- renewing ------------------------------------------------------------------------------------------------------------- */

/* The question is catch_up.c's. It may be an old one, from before a copy. It comes again when a full disk has room for one. */
int cnk_controller_snapshot_renew_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    cnk_shard *shard = cnk_nodes_shard(n);
    const uint64_t stream = cnk_read_le64(&question), has = cnk_read_le64(&question);
    cnk_partition *p = cnk_shard_partition(shard, stream);
    if (question.error != 0) return CHRONIK_EPROTO;
    if (stream == CNK_META_STREAM && cnk_nodes_is_first(n)) cnk_controller_meta_repair_asked(n, asked->from, has);
    const bool full = cnk_cluster_full(n->cluster, n->broker->options.node_id);
    if (cnk_partition_has_replica(p) && !full && cnk_replica_commit_index(p->replica) <= has &&
        n->broker->hooks->partition_renew(p))
        p->controller->renew_from = asked->from;
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

/* The replica may have got the entries from another leader meanwhile. */
static int retire(copy *c) {
    cnk_partition *p = c->p;
    cnk_wal_stream *stream = cnk_replica_stream(p->replica);
    if (cnk_replica_role_of(p->replica) != CNK_ROLE_FOLLOWER || !cnk_replica_origin_prepare(&c->origin, stream) ||
        cnk_replica_state_keep(p->replica) != 0 ||
        cnk_map_put(&c->nodes->controller->retired, p->stream, stream) != 0) {
        end(c, false);
        return CHRONIK_ECANCELED;
    }
    c->p = NULL;
    return 0;
}

int cnk_controller_snapshot_renew(cnk_partition *p) {
    copy *c = find(p->shard->nodes, p->stream);
    if (c && c->stage == WHOLE) return retire(c);
    if (c == NULL && p->controller->renew_from < 0) return CHRONIK_ECANCELED;
    if (c) {
        look_at(c);
    } else if ((c = copy_new(p, p->controller->renew_from, UINT64_MAX)) != NULL) {
        p->controller->renew_from = -1;
        ask_state(c);
    }
    return CHRONIK_EAGAIN;
}
