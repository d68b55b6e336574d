/* A partition that comes to this node: its replica begins as a copy of the leader's.
 *
 *     join ─► the leader's state, as of an entry ─► all entries up to there, a few at a time, into packs ─► the replica ─► Raft brings what has
 *     come since
 *
 * Entries that the object store has are not copied: the state says what is there.
 *
 * All of it is of one leader in one term, or it begins anew: others may have compacted other things. What breaks off leaves packs that nobody
 * wants, which are deleted.
 *
 * A member that lacks entries which are gone everywhere renews its replica in the same way, without joining. The old one votes until the copy is
 * whole, so that a leader and this node alone are enough. Then it retires: a new partition takes the copy, and drops the old stream once the copy
 * would outlive a crash.
 *
 * Owner: the shard's thread. */
#include "base/mem.h"
#include "cluster/frame.h"
#include "controller/controller.h"
#include "controller/metadata_repair.h"
#include "controller/snapshot_receive.h"
#include "controller/snapshot_send.h"
#include "shard/peers.h"
#include "shard/rpc_client.h"

enum { COPIES_MAX = 4, TAKE_BYTES = 8 << 20, TAKE_ROWS = 100000 };
#define FAILURES_MAX 100u
#define SILENCE_NS UINT64_C(5000000000) /* data may be lost with their connection, though the node is up */

typedef struct copy {
    cnk_list node; /* in nodes->controller->copies */
    cnk_nodes *nodes;
    cnk_partition *p; /* NULL: gone */
    uint64_t stream, name;
    int32_t from; /* the leader, */
    uint32_t term;
    cnk_cluster_call call;
    bool busy;         /* a call, or a pack, is under way */
    bool whole;        /* it waits for the replica that it renews to retire */
    uint64_t asked_ns; /* 0: no call is */
    uint32_t failures; /* since the last entries; not 0: they are asked for again with the next look */
    cnk_wal_origin origin;
    uint8_t *state;
    size_t state_len;
    /* got, and not in a pack yet */
    uint64_t first, next; /* indexes: from the one, up to the other */
    int64_t first_offset;
    cnk_wal_place *rows;
    size_t count, capacity;
    cnk_writer bytes;
    cnk_tier_taking taking;
} copy;

static void ask_entries(copy *c);

static copy *find(const cnk_nodes *n, uint64_t stream) {
    CNK_LIST_EACH (node, &n->controller->copies)
        if (CNK_CONTAINER(node, copy, node)->stream == stream) return CNK_CONTAINER(node, copy, node);
    return NULL;
}

/* Whoever wants the partition asks again. */
static void end(copy *c, bool whole) {
    if (c->name != 0 && !whole) cnk_replica_copy_dropped(cnk_nodes_shard(c->nodes)->replicas, c->name);
    cnk_list_remove(&c->node);
    atomic_fetch_sub(&cnk_controller_shared(c->nodes)->copies, 1);
    cnk_free(c->state);
    cnk_free(c->rows);
    cnk_writer_free(&c->bytes);
    cnk_free(c);
}

void cnk_controller_snapshots_free(cnk_nodes *n) {
    while (!cnk_list_empty(&n->controller->copies)) {
        copy *c = CNK_CONTAINER(n->controller->copies.next, copy, node);
        c->name = 0;
        end(c, false);
    }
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
    c->stream = 0;
    if (!c->busy) end(c, false);
    return 0;
}

/* Is there anything to go on for? */
static bool goes_on(copy *c, int code) {
    c->busy = false;
    c->asked_ns = 0;
    if (code == 0 && c->p && !cnk_nodes_shard(c->nodes)->stopping) return true;
    end(c, false);
    return false;
}

static void asks(copy *c, void (*done)(cnk_cluster_call *call, int code, cnk_reader answer)) {
    c->call.done = done;
    c->busy = true;
    c->asked_ns = cnk_shard_now_ns(cnk_nodes_shard(c->nodes));
}

/* ---- the replica ---------------------------------------------------------------------------------------------------------- */

static void create(copy *c) {
    cnk_partition *p = c->p;
    const cnk_wal_stream *retired = cnk_map_get(&c->nodes->controller->retired, p->stream);
    chronik_error why = CHRONIK_ERROR_INIT;
    c->whole = true;
    if (p->replica) return;
    if (retired && !cnk_replica_origin_replaces(&c->origin, retired)) {
        end(c, false);
        return;
    }
    const int rc =
        cnk_replica_create_copy(cnk_nodes_shard(c->nodes)->replicas, c->name, &c->origin, c->state, c->state_len,
                                p->shard->broker->hooks->partition_events, p, &why, &p->replica);
    if (rc == 0) p->fresh = false;
    if (rc != 0 && rc != CHRONIK_EAGAIN && rc != CHRONIK_ENOSPC && rc != CHRONIK_ESHUTDOWN)
        cnk_shard_notice(p->shard, rc, "a snapshot of stream %llu cannot be used: %s", (unsigned long long)p->stream,
                         why.text[0] ? why.text : chronik_strerror(rc));
    /* The retired replica does not vote, so there may be no leader to give another copy. */
    if (retired && (rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC || rc == CHRONIK_ENOMEM)) return;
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
    const cnk_wal_entry *last = c->count > 0 ? &c->rows[c->count - 1].entry : NULL;
    if (last) c->first_offset = last->base_offset + last->count;
    c->first = c->next;
    c->count = 0;
    cnk_writer_free(&c->bytes);
    cnk_writer_growing(&c->bytes, 0);
    if (goes_on(c, taking->code)) {
        if (c->next > c->origin.last_index)
            create(c);
        else
            ask_entries(c);
    }
    cnk_shard_release(shard);
}

static void take(copy *c) {
    c->taking = (cnk_tier_taking){.stream = c->name,
                                  .rows = c->rows,
                                  .count = c->count,
                                  .bytes = c->bytes.data,
                                  .first_index = c->first,
                                  .last_index = c->next - 1,
                                  .first_offset = c->first_offset,
                                  .throttled = cnk_controller_snapshot_throttle(c->nodes) != INT64_MAX,
                                  .done = on_taken};
    c->busy = true;
    cnk_shard_hold(cnk_nodes_shard(c->nodes));
    cnk_replica_copy_take(cnk_nodes_shard(c->nodes)->replicas, &c->taking);
}

/* ---- entries -------------------------------------------------------------------------------------------------------------- */

/* u64 the index behind them · u32 entries, each: u64 index, and as in a message of Raft's · payloads */
static int add_entries(copy *c, cnk_reader r) {
    const uint64_t next = cnk_read_le64(&r);
    const uint32_t count = cnk_read_le32(&r);
    const size_t head = (size_t)count * (8 + CNK_FRAME_ROW_BYTES);
    if (r.error != 0 || head > cnk_reader_left(&r) || next <= c->next || next > c->origin.last_index + 1)
        return CHRONIK_EPROTO;
    cnk_reader payload = cnk_reader_of(r.p + head, cnk_reader_left(&r) - head);
    const uint8_t *bytes = payload.p;
    if (cnk_array_reserve((void **)&c->rows, &c->capacity, c->count + count + 1, sizeof *c->rows) != 0)
        return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        cnk_replica_entry e;
        const uint64_t index = cnk_read_le64(&r);
        if (cnk_frame_row_read(&r, &payload, index, &e) != 0 || index < c->next || index >= next) return CHRONIK_EPROTO;
        c->rows[c->count++] = (cnk_wal_place){.entry = e.entry, .crc = e.payload.crc};
    }
    cnk_write_bytes(&c->bytes, bytes, (size_t)(payload.p - bytes));
    c->next = next;
    return c->bytes.error;
}

static void on_entries(cnk_cluster_call *call, int code, cnk_reader answer) {
    copy *c = CNK_CONTAINER(call, copy, call);
    /* What is here already stays. EAGAIN: the leader keeps to its rate, or the entries went from the log to a pack meanwhile. */
    const bool missed = code == CHRONIK_EAGAIN || (code == CHRONIK_ECLOSED && c->failures < FAILURES_MAX);
    c->failures = code == CHRONIK_ECLOSED ? c->failures + 1 : missed;
    if (code == 0) code = add_entries(c, answer);
    if (!goes_on(c, missed ? 0 : code) || missed) return;
    if (c->bytes.len >= TAKE_BYTES || c->count >= TAKE_ROWS || c->next > c->origin.last_index)
        take(c);
    else
        ask_entries(c);
}

/* u64 stream · u32 term · u64 the first one wanted · u64 the last one */
static void ask_entries(copy *c) {
    uint8_t bytes[28];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le64(&w, c->stream);
    cnk_write_le32(&w, c->term);
    cnk_write_le64(&w, c->next);
    cnk_write_le64(&w, c->origin.last_index);
    asks(c, on_entries);
    if (cnk_cluster_ask_about(c->nodes->cluster, c->from, c->stream, CNK_ASK_ENTRIES, &w, &c->call) != 0)
        on_entries(&c->call, CHRONIK_ECLOSED, cnk_reader_of(NULL, 0));
}

/* ---- the beginning -------------------------------------------------------------------------------------------------------- */

/* What the object store has need not come from the leader. */
static int pass_stored(copy *c) {
    const uint8_t *machine;
    size_t len;
    cnk_segment last;
    if (c->nodes->broker->options.store == NULL) return 0;
    int rc = cnk_replica_state_machine(c->state, c->state_len, &machine, &len);
    if (rc == 0) rc = cnk_replica_manifest_last(machine, len, &last);
    if (rc != 0 || last.section.last_index < c->next || last.section.last_index > c->origin.last_index)
        return rc == CHRONIK_ENOTFOUND ? 0 : rc;
    c->first = c->next = last.section.last_index + 1;
    c->first_offset = last.section.end_offset;
    return 0;
}

static int read_state(copy *c, cnk_reader r) {
    if (cnk_controller_snapshot_origin_read(&r, &c->term, &c->origin) != 0) return CHRONIK_EPROTO;
    c->state_len = cnk_reader_left(&r);
    c->state = cnk_memdup(r.p, c->state_len);
    if (c->state == NULL) return CHRONIK_ENOMEM;
    c->name = cnk_replica_new_name(cnk_nodes_shard(c->nodes)->replicas, c->stream);
    c->first = c->next = c->origin.first_index;
    c->first_offset = c->origin.start_offset;
    return pass_stored(c);
}

static void on_state(cnk_cluster_call *call, int code, cnk_reader answer) {
    copy *c = CNK_CONTAINER(call, copy, call);
    if (code == 0 && c->p) code = read_state(c, answer);
    if (!goes_on(c, code)) return;
    if (c->next > c->origin.last_index) /* there is nothing but the state */
        create(c);
    else
        ask_entries(c);
}

static void ask_state(copy *c) {
    asks(c, on_state);
    if (cnk_shard_rpc_state(c->nodes, c->from, c->stream, &c->call) != 0) (void)goes_on(c, CHRONIK_ECLOSED);
}

static void on_joined(cnk_cluster_call *call, int code, cnk_reader answer) {
    copy *c = CNK_CONTAINER(call, copy, call);
    const uint8_t member = cnk_read_u8(&answer);
    if (code == 0 && (answer.error != 0 || member == 0)) code = CHRONIK_EAGAIN; /* not yet */
    if (goes_on(c, code)) ask_state(c);
}

static void look_at(copy *c) {
    const uint64_t now = cnk_shard_now_ns(cnk_nodes_shard(c->nodes));
    if (!c->busy && c->failures > 0) {
        ask_entries(c);
    } else if (c->asked_ns != 0 && now - c->asked_ns > SILENCE_NS) {
        cnk_list_remove(&c->call.node);
        c->call.done(&c->call, CHRONIK_ECLOSED, cnk_reader_of(NULL, 0));
    }
}

/* NULL: not now. */
static copy *copy_new(cnk_partition *p, int32_t from) {
    cnk_nodes *n = p->shard->nodes;
    atomic_size_t *copies = &cnk_controller_shared(n)->copies;
    copy *c = atomic_fetch_add(copies, 1) < COPIES_MAX ? cnk_calloc(1, sizeof *c) : NULL;
    if (c == NULL) {
        atomic_fetch_sub(copies, 1);
        return NULL;
    }
    c->nodes = n;
    c->p = p;
    c->stream = p->stream;
    c->from = from;
    cnk_writer_growing(&c->bytes, 0);
    cnk_list_push_back(&n->controller->copies, &c->node);
    return c;
}

int cnk_controller_snapshot_install(cnk_partition *p) {
    cnk_nodes *n = p->shard->nodes;
    copy *c = find(n, p->stream);
    if (c && c->whole) {
        c->p = p;
        create(c);
        return p->replica ? 0 : CHRONIK_EAGAIN;
    }
    if (c) look_at(c);
    const int32_t leader = cnk_leader_of(p->leader).id;
    if (find(n, p->stream) || leader < 0 || !cnk_cluster_up(n->cluster, leader)) return CHRONIK_EAGAIN;
    c = copy_new(p, leader);
    if (c == NULL) return CHRONIK_EAGAIN;
    asks(c, on_joined);
    if (cnk_shard_rpc_member(n, p, CNK_ASK_JOIN, true, &c->call) != 0) (void)goes_on(c, CHRONIK_ECLOSED);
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
    if (p && !p->gone && p->replica && !full && !cnk_list_linked(&p->starting_node) &&
        cnk_replica_commit_index(p->replica) <= has) {
        p->renew.so = true;
        p->renew.from = asked->from;
        cnk_list_push_back(&shard->starting, &p->starting_node);
        cnk_shard_retry_later(shard);
    }
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

/* The replica may have got the entries from another leader meanwhile. */
static int retire(copy *c) {
    cnk_partition *p = c->p;
    cnk_wal_stream *stream = cnk_replica_stream(p->replica);
    if (cnk_replica_role_of(p->replica) != CNK_ROLE_FOLLOWER || !cnk_replica_origin_replaces(&c->origin, stream) ||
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
    if (c && c->whole) return retire(c);
    if (c == NULL && p->renew.from < 0) return CHRONIK_ECANCELED;
    if (c) {
        look_at(c);
    } else if ((c = copy_new(p, p->renew.from)) != NULL) {
        p->renew.from = -1;
        ask_state(c);
    }
    return CHRONIK_EAGAIN;
}
