/* Members that were away for longer than the log reaches back get from packs what they missed.
 *
 *     behind ─► a question: do you have all that has left the log? ─► no, up to here ─► read from packs ─► APPEND ─► read on …
 *
 * To Raft these are APPENDs like any other, and their answers count: once the member has all that has left the log, the leader's core goes on by
 * itself. Several are under way at a time. After a refusal the member is asked again where its log ends.
 * Silence makes nothing be sent twice: a question follows the entries on their link, and is refused if they were lost.
 *
 * Not so what compaction has been at: of what it has removed nobody knows any more whether the member still has it. So it leaves alone what
 * a member lacks, for a day. And not what retention has deleted. Whoever misses any of that is told to replace its replica by a copy (snapshot_receive.c).
 *
 * Under a memory budget, the partitions of a member take turns. Each member may always have one APPEND under way.
 *
 * Compaction never waits for a query replica, and query replicas get only half of the places here.
 *
 * Owner: the shard's thread; the job reads. */
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/state.h"
#include "broker/shard/damage.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/query_replica.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"
#include "replication/cluster/memory.h"

enum {
    REFILLS_MAX = 32,
    REFILL_BYTES = 256 << 10, /* in one APPEND */
    READ_BYTES = 1 << 20,     /* charged to a read until its size is known: a batch may exceed an APPEND */
    WINDOW_BYTES = 4 << 20,   /* under way for one partition */
    WINDOW_MESSAGES = WINDOW_BYTES / REFILL_BYTES,
    MEMBER_BYTES = 16 << 20 /* under way to one member; beyond that, each partition has one APPEND */
};
#define SILENCE_NS UINT64_C(2000000000) /* then the member is asked how far it has come */
#define UNWANTED_NS (4 * SILENCE_NS)    /* Raft names a member that is behind every second, if it is heard at all */
#define SPARE_FREE_PART 20              /* deleted entries stay only while one part in so many of the disk is free */

typedef struct unanswered {
    uint64_t index, last; /* the entry before those of the APPEND, and the last of them */
    size_t bytes;
} unanswered;

typedef struct refill {
    chronik_job job;
    cnk_list node;
    cnk_nodes *nodes;
    uint64_t stream, member;
    uint64_t index;    /* the entry before those that come next */
    uint32_t log_term; /* its term */
    bool known;        /* that term. Else the member is asked first, since entries may wait long for room */
    unanswered sent[WINDOW_MESSAGES]; /* the oldest first */
    size_t sent_count, sent_bytes;
    uint64_t active_ns; /* of the last message or answer */
    uint64_t wanted_ns; /* when the member was last said to be behind */
    bool asks;          /* a question is under way */
    bool reading;
    bool starved;        /* its next read waits for memory */
    bool stale, over;    /* an answer during the read has moved `index`; it has ended the refill */
    uint64_t read_index; /* the first entry that the job reads */
    int code;
    cnk_tier_entries entries;
} refill;

cnk_replica *cnk_controller_replica(const cnk_nodes *n, uint64_t stream) {
    if (stream == CNK_META_STREAM && cnk_nodes_is_first(n)) {
        cnk_replica *metadata = cnk_publisher_replica(n->broker->publisher);
        return cnk_replica_is_vacant(metadata) ? NULL : metadata;
    }
    const cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), stream);
    return cnk_partition_has_replica(p) ? p->replica : NULL;
}

static void refill_free(refill *f) {
    cnk_list_remove(&f->node);
    f->nodes->controller->refill_count--;
    cnk_tier_entries_free(&f->entries);
    cnk_free(f);
}

void cnk_controller_catch_up_free(cnk_nodes *n) {
    while (!cnk_list_empty(&n->controller->refills))
        refill_free(CNK_CONTAINER(n->controller->refills.next, refill, node));
}

static refill *find(const cnk_nodes *n, uint64_t stream, uint64_t member) {
    CNK_LIST_EACH (node, &n->controller->refills) {
        refill *f = CNK_CONTAINER(node, refill, node);
        if (f->stream == stream && f->member == member) return f;
    }
    return NULL;
}

/* Returns -1 if the metadata does not name the member. */
static int32_t node_of(const refill *f) {
    const cnk_node_set all = cnk_shard_peers_of(f->nodes->broker, cnk_nodes_shard(f->nodes)->image);
    for (size_t i = 0; i < all.count; i++)
        if (cnk_replica_member(&all.voter[i]) == f->member) return all.voter[i].node;
    return -1;
}

/* Comes again and again while the member is behind. It is logged at most once a minute, whichever it is. */
static void give_up(refill *f) {
    cnk_nodes *n = f->nodes;
    const uint64_t now = cnk_shard_now_ns(cnk_nodes_shard(n));
    const int32_t node = node_of(f);
    int32_t partition = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(cnk_nodes_shard(n)->image, f->stream, &partition);
    if (node >= 0) cnk_shard_rpc_renew(n, node, f->stream, f->index);
    if (topic && (n->controller->told_behind_ns == 0 || now - n->controller->told_behind_ns > UINT64_C(60000000000))) {
        n->controller->told_behind_ns = now;
        cnk_shard_notice(cnk_nodes_shard(n),
                         f->code ? CHRONIK_ENOTFOUND : 0, /* it is no damage if a segment has gone during the read */
                         "node %d was away too long: its replica of partition %d of %s lacks records that have been "
                         "compacted or deleted, so it gets a snapshot",
                         (int)node, (int)partition, topic->name);
    }
    refill_free(f);
}

static int say(refill *f, chronik_raft_message *m) {
    const cnk_wal_place *rows = f->entries.rows;
    const size_t bytes = m->count > 0 ? f->entries.bytes.len : 0;
    const int rc =
        cnk_cluster_fill(f->nodes->cluster, f->stream, m, rows, m->count > 0 ? f->entries.bytes.data : NULL, bytes);
    if (rc != 0) return rc;
    f->index = m->index + m->count;
    f->log_term = m->count > 0 ? rows[m->count - 1].entry.term : m->log_term;
    f->known = true;
    f->asks = m->count == 0;
    f->sent[f->sent_count++] = (unanswered){m->index, f->index, bytes};
    f->sent_bytes += bytes;
    f->active_ns = cnk_shard_now_ns(cnk_nodes_shard(f->nodes));
    f->nodes->refilled += bytes;
    return 0;
}

static int64_t read_step(chronik_job *job) {
    refill *f = CNK_CONTAINER(job, refill, job);
    const uint32_t most = cnk_replica_message_bytes(cnk_nodes_shard(f->nodes)->replicas);
    f->code = cnk_tier_entries_read(f->nodes->broker->options.tier, f->stream, f->read_index,
                                    most < REFILL_BYTES ? most : REFILL_BYTES, &f->entries, NULL);
    return CHRONIK_JOB_DONE;
}

static void read_done(chronik_job *job);

static bool has_room(const refill *f) {
    size_t bytes = 0;
    CNK_LIST_EACH (node, &f->nodes->controller->refills) {
        const refill *other = CNK_CONTAINER(node, refill, node);
        if (other->member == f->member) bytes += other->sent_bytes;
    }
    return f->sent_count < WINDOW_MESSAGES && f->sent_bytes < WINDOW_BYTES && bytes < MEMBER_BYTES;
}

/* The link's backlog has the other half of the member's memory. */
static bool has_memory(const refill *f) {
    uint64_t bytes = 0;
    CNK_LIST_EACH (node, &f->nodes->controller->refills) {
        const refill *other = CNK_CONTAINER(node, refill, node);
        if (other->member == f->member) bytes += other->sent_bytes + (other->reading ? READ_BYTES : 0);
    }
    return bytes <= cnk_cluster_catch_up_peer_bytes(f->nodes->cluster) / 2;
}

/* Reads the next entries, unless an answer has to come first. */
static void read_on(refill *f, const cnk_replica *r) {
    const chronik_io *io = f->nodes->broker->io;
    f->starved = false;
    if (f->reading) return;
    if (f->sent_count > 0 && (f->asks || f->index >= cnk_replica_released_index(r) || !has_room(f))) return;
    f->starved = !has_memory(f);
    if (f->starved) return;

    f->reading = true;
    f->stale = false;
    f->read_index = f->known ? f->index + 1 : f->index;
    f->job = (chronik_job){.loop = cnk_nodes_shard(f->nodes)->loop, .step = read_step, .done = read_done};
    cnk_shard_hold(cnk_nodes_shard(f->nodes));
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &f->job);
}

/* A refill that gets memory goes to the end of the list, so the others come first next time. */
static void resume_starved(cnk_nodes *n) {
    cnk_list *all = &n->controller->refills, *node = all->next;
    for (size_t left = n->controller->refill_count; left > 0 && !n->shard->stopping; left--) {
        refill *f = CNK_CONTAINER(node, refill, node);
        node = node->next;

        const cnk_replica *r = f->starved ? cnk_controller_replica(n, f->stream) : NULL;
        if (r == NULL) continue;

        read_on(f, r);
        if (!f->reading) continue;

        cnk_list_remove(&f->node);
        cnk_list_push_back(all, &f->node);
    }
}

/* What compaction has been at lies before this offset. */
static bool compacted(const refill *f, const cnk_wal_place *row) {
    return cnk_tier_dirt_of(f->nodes->broker->options.tier, f->stream, INT64_MAX).clean_to > row->entry.base_offset;
}

/* Where the fault is here, the member keeps its replica, and another voter takes over. Without one, a snapshot passes over the damage
 * or lists it. The metadata's state is whole without its entries. */
static bool waits_for_repair(const refill *f, const cnk_replica *r) {
    const bool is_damage = cnk_shard_damage_of_entries(f->nodes->shard, r, f->index + 1, f->code);
    return is_damage && f->stream != CNK_META_STREAM && cnk_replica_config_of(r)->new_.count > 1;
}

static void read_done(chronik_job *job) {
    refill *f = CNK_CONTAINER(job, refill, job);
    cnk_shard *shard = cnk_nodes_shard(f->nodes);
    const cnk_replica *r = cnk_controller_replica(f->nodes, f->stream);
    chronik_raft_message m;
    f->reading = false;
    if (shard->stopping || f->over || r == NULL || cnk_replica_append_of(r, f->member, &m) != 0 ||
        (!f->stale && waits_for_repair(f, r))) {
        refill_free(f);
    } else if (f->stale) {
        read_on(f, r);
    } else if (f->code != 0 || (f->known && compacted(f, f->entries.rows))) {
        if (f->sent_count == 0) give_up(f); /* else the next answer brings another try */
    } else {
        m.index = f->index;
        m.log_term = f->known ? f->log_term : f->entries.rows[0].entry.term;
        m.count = f->known ? (uint32_t)f->entries.count : 0;
        const int rc = say(f, &m);
        cnk_writer_free(&f->entries.bytes);
        if (rc == 0)
            read_on(f, r);
        else
            refill_free(f); /* the connection is gone, or the member is full */
    }
    resume_starved(shard->nodes);
    cnk_shard_release(shard);
}

/* Forgets the APPENDs under way, and goes on behind this entry. */
static void restart(refill *f, const cnk_replica *r, uint64_t index) {
    f->index = index;
    f->log_term = 0;
    f->known = index == 0 || cnk_replica_copy_ends_at(r, f->member, index, &f->log_term);
    f->sent_count = f->sent_bytes = 0;
    f->stale = true;
}

/* Returns false if the refusal is for none of the APPENDs under way, nor for a question behind them. */
static bool take_refusal(refill *f, const cnk_replica *r, const chronik_raft_message *reply) {
    size_t i = 0;
    while (i < f->sent_count && f->sent[i].index != reply->index) i++;
    if (i == f->sent_count && (i == 0 || reply->index != f->sent[i - 1].last)) return false;
    restart(f, r, reply->hint < reply->index ? reply->hint : reply->index > 0 ? reply->index - 1 : 0);
    return true;
}

/* Returns false if the acknowledgement is an old one. It may stand for several APPENDs. It may also end within one, since a member takes only
 * one configuration from each. */
static bool take_acknowledgement(refill *f, const cnk_replica *r, uint64_t index) {
    size_t whole = 0;
    if (f->sent_count == 0 || (index < f->sent[0].last && index <= f->sent[0].index)) return false;
    while (whole < f->sent_count && f->sent[whole].last <= index) f->sent_bytes -= f->sent[whole++].bytes;
    if (whole > 0 && f->sent[whole - 1].last == index) {
        f->sent_count -= whole;
        memmove(f->sent, f->sent + whole, f->sent_count * sizeof f->sent[0]);
    } else {
        restart(f, r, index);
    }
    return true;
}

void cnk_controller_catch_up_answered(cnk_broker *broker, const cnk_replica *r, const chronik_raft_message *reply) {
    refill *f = find(cnk_nodes_of(broker, cnk_replica_stream_id(r)), cnk_replica_stream_id(r), reply->from);
    const bool refused = reply->flags & CHRONIK_RAFT_REFUSED;
    if (f == NULL || f->over || cnk_nodes_shard(f->nodes)->stopping) return;
    if (!(refused ? take_refusal(f, r, reply) : take_acknowledgement(f, r, reply->index))) return;
    f->active_ns = cnk_shard_now_ns(cnk_nodes_shard(f->nodes));
    f->over = !cnk_replica_leads(r) || (!refused && reply->index >= cnk_replica_released_index(r));
    if (f->over) f->starved = false;
    resume_starved(f->nodes);
    if (!f->over)
        read_on(f, r);
    else if (!f->reading)
        refill_free(f); /* Raft goes on */
}

/* Makes room. A member that is only slow keeps its place. */
static void forget_silent(cnk_nodes *n, uint64_t now) {
    CNK_LIST_EACH (node, &n->controller->refills) {
        refill *f = CNK_CONTAINER(node, refill, node);
        if (f->reading || now - f->active_ns <= SILENCE_NS) continue;
        if (f->sent_count == 0 || now - f->wanted_ns > UNWANTED_NS || !cnk_shard_peers_well(n, node_of(f)))
            refill_free(f);
    }
}

/* More entries may have left the log since the last answer. `m` is an empty APPEND of the present term.
 * The question comes before the read: a read that finds compacted entries only waits for an answer, which may be lost. */
static void go_on(refill *f, const cnk_replica *r, chronik_raft_message *m, uint64_t now) {
    f->wanted_ns = now;
    if (!f->reading && now - f->active_ns > SILENCE_NS) {
        m->index = f->index;
        m->log_term = f->log_term;
        f->active_ns = now;
        if (cnk_cluster_fill(f->nodes->cluster, f->stream, m, NULL, NULL, 0) != 0) {
            refill_free(f);
            return;
        }
    }
    if (f->sent_count > 0) read_on(f, r);
}

static bool is_query_replica(const cnk_nodes *n, const cnk_replica *r, uint64_t member) {
    const cnk_voter *query = cnk_shard_query_learner(cnk_shard_partition(n->shard, cnk_replica_stream_id(r)));
    return query && cnk_replica_member(query) == member;
}

void cnk_controller_catch_up_begin(cnk_broker *broker, const cnk_replica *r, uint64_t member) {
    cnk_nodes *n = cnk_nodes_of(broker, cnk_replica_stream_id(r));
    const uint64_t now = cnk_shard_now_ns(cnk_nodes_shard(n));
    chronik_raft_message m;
    if (broker->options.tier == NULL || cnk_nodes_shard(n)->stopping || cnk_replica_append_of(r, member, &m) != 0)
        return;
    forget_silent(n, now);
    resume_starved(n);
    refill *f = find(n, cnk_replica_stream_id(r), member);
    if (f) {
        go_on(f, r, &m, now);
        return;
    }
    if (n->controller->refill_count >= REFILLS_MAX) return;
    if (n->controller->refill_count >= REFILLS_MAX / 2 && is_query_replica(n, r, member)) return;
    f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return;
    f->nodes = n;
    f->stream = cnk_replica_stream_id(r);
    f->member = member;
    f->wanted_ns = now;
    cnk_list_push_back(&n->controller->refills, &f->node);
    n->controller->refill_count++;
    if (say(f, &m) != 0) refill_free(f);
}

/* ---- what deletion and compaction have to leave alone ---- */

bool cnk_controller_catch_up_may_spare(void *shard, int32_t node) {
    const cnk_nodes *n = ((const cnk_shard *)shard)->nodes;
    if (n == NULL || !cnk_shard_peers_well(n, node)) return false;
    const cnk_condition disk = cnk_cluster_condition(n->cluster, node);
    return node != n->broker->options.node_id || disk.free_bytes < 0 ||
           (uint64_t)disk.free_bytes >= disk.disk_bytes / SPARE_FREE_PART;
}

/* On the leader: all members have the entries up to here, but for the query replica and those that have been away for too long. */
static uint64_t shared_index(const cnk_nodes *n, const cnk_replica *r) {
    uint64_t shared = cnk_replica_commit_index(r), has;
    for (size_t i = 0; i < n->known_count; i++) {
        const uint64_t since = n->known[i].down_ns;
        if (since != 0 && cnk_shard_run_ns(n->shard) - since > CNK_NODES_AWAY_MS * UINT64_C(1000000)) continue;
        const uint64_t member = cnk_shard_peers_member(n, n->known[i].id);
        if (cnk_replica_match(r, member, &has) != 0 || has >= shared) continue;
        if (!is_query_replica(n, r, member)) shared = has;
    }
    return shared;
}

/* u64 stream. The answer: u64 index */
int cnk_controller_catch_up_shared(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const cnk_replica *r = cnk_controller_replica(n, cnk_read_le64(&question));
    uint8_t bytes[8];
    if (r == NULL || cnk_replica_role_of(r) != CNK_ROLE_LEADER) return CHRONIK_ENOTLEADER;
    cnk_store_le64(bytes, shared_index(n, r));
    cnk_cluster_answer(n->cluster, asked, 0, &(cnk_writer){.data = bytes, .len = sizeof bytes});
    return 0;
}

typedef struct shared_call {
    cnk_cluster_call call;
    cnk_shard *shard;
    uint64_t stream;
} shared_call;

static void on_shared(cnk_cluster_call *call, int code, cnk_reader answer) {
    shared_call *s = CNK_CONTAINER(call, shared_call, call);
    cnk_partition *p = code == 0 ? cnk_shard_partition(s->shard, s->stream) : NULL;
    if (p) p->controller->refill.shared = cnk_read_le64(&answer);
    cnk_free(s);
}

static void ask_shared(const cnk_nodes *n, const cnk_partition *p) {
    uint8_t bytes[8];
    shared_call *s = cnk_malloc(sizeof *s);
    if (s == NULL) return;
    *s = (shared_call){.call.done = on_shared, .shard = p->shard, .stream = p->stream};
    cnk_store_le64(bytes, p->stream);
    if (cnk_cluster_ask_about(n->cluster, cnk_replica_leader(p->replica), p->stream, CNK_ASK_SHARED,
                              &(cnk_writer){.data = bytes, .len = sizeof bytes}, &s->call) != 0)
        cnk_free(s);
}

/* A follower may lead tomorrow, so it spares the same entries. It goes by the leader's last answer, and asks for the next look. */
bool cnk_controller_catch_up_check_need(cnk_partition *p) {
    const cnk_nodes *n = p->shard->nodes;
    if (n == NULL) return false;
    const uint64_t released = cnk_replica_released_index(p->replica);
    if (cnk_replica_leads(p->replica)) return shared_index(n, p->replica) < released;
    if (p->controller->refill.shared >= released) return false;
    if (p->controller->refill.round != n->round) ask_shared(n, p);
    p->controller->refill.round = n->round;
    return true;
}
