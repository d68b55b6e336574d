/* Writes the markers that end a transaction into its partitions, for the coordinator.
 *
 *   coordinator's shard: mark ──one message for each partition──► owner: propose ─┬─ appended ──► waiting (by index) ──committed──┐
 *        ▲                                                                        └─ not now ───► retried with the next chance    │
 *        └─────────────────────────────────── the last one that comes home ends it ◄─────────────────────────────────────────────┘
 *
 * A marker is retried for as long as it takes: while it is missing, readers of committed records wait. Where the partition is gone, or has a
 * newer epoch of the producer and no open transaction of it, there is nothing to end. With an open one the refusal is ETXNSTATE: the
 * coordinator must not complete its transaction, and tries again. Markers may be repeated (log/transactions.c), so nothing is remembered here: after
 * a crash the coordinator sends them again.
 *
 * In a cluster only current metadata can say that a partition is gone (shard/read_index.c). A partition without a leader, or one that has left
 * this node, is still there. A node that is asked by another one writes the marker or refuses it, and never keeps it for later: by then
 * a repeated one may have been written, and the producer's next transaction be open.
 *
 * A transaction names its partitions. So the marker also goes to each deleted topic of that name that can be restored, unless the coordinator
 * rules that out (coord/txn_topics.c). It is written there if the transaction is open.
 * A mark stays with its stream while the metadata has that, whatever becomes of the name.
 *
 * Owner of the whole: the coordinator's shard. Of each marker: the partition's, until it comes home. */
#include "broker/request/coordinators.h"
#include "broker/request/link_events.h"
#include "broker/request/markers.h"
#include "broker/request/op_txns.h"
#include "broker/request/produce.h"
#include "broker/request/state.h"
#include "broker/request/txn_verify.h"
#include "broker/shard/read_index.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"
#include "replication/meta/deleted.h"
#include "replication/meta/machine_topic.h"

typedef struct mark {
    cnk_coord_marks *all;
    chronik_post post;
    cnk_list node; /* in p->request->markers.waiting, or in shard->request->markers.later */
    cnk_shard *owner;
    uint64_t stream, index;
    size_t which; /* of the partitions that were asked for */
    int code;
    cnk_text topic; /* where another node may lead it; else p is NULL */
    int32_t partition;
    uint64_t blocked_ns; /* since when it waits for a deleted topic; 0: it does not */
    uint64_t missing;    /* since when the metadata lacks it, for cnk_shard_metadata_current */
    cnk_cluster_call call;
    cnk_replica_confirm confirm;
} mark;

struct cnk_coord_marks {
    cnk_shard *home;
    cnk_marker marker;
    void (*done)(void *arg, int code); /* NULL: nobody waits for it any more */
    atomic_bool forgotten;             /* the same, for the partitions' shards */
    void *arg;
    int code;
    int *codes; /* NULL; or of each partition */
    size_t open, count;
    chronik_post post; /* of one without partitions */
    mark marks[];      /* then their topics' names */
};

static void run_at_owner(chronik_post *post);
static void run_at_home(chronik_post *post);

/* Never inside the starting call. */
static void send(cnk_shard *from, cnk_shard *to, chronik_post *post) {
    if (from == to)
        to->loop->ops->defer(to->loop->self, post);
    else
        to->loop->ops->post(to->loop->self, post);
}

static const cnk_meta_partition *partition_of(const cnk_meta_topic *topic, int32_t partition) {
    /* No transaction can write to these, not even its marker. */
    if (topic && (cnk_meta_is_machine(topic) || topic->settings.view)) return NULL;
    return topic && partition >= 0 && partition < topic->partition_count ? &topic->partitions[partition] : NULL;
}

static const cnk_meta_partition *find(const cnk_shard *shard, cnk_text name, int32_t partition) {
    return partition_of(cnk_meta_topic_by_name(shard->image, name.p, name.len), partition);
}

/* Returns the partitions of that name and number in deleted topics, one by one, and then NULL. *it is 0 at first. */
static const cnk_meta_partition *next_deleted(const cnk_shard *shard, const cnk_txn_partition *p, size_t *it) {
    const cnk_meta_partition *found = NULL;
    const cnk_meta_topic *topic;
    if (p->only_live) return NULL;
    while (!found && (topic = cnk_meta_deleted_next(shard->image, p->topic, it)) != NULL)
        found = partition_of(topic, p->partition);
    return found;
}

/* ---- the coordinator's shard ------------------------------------------------------------------------------------ */

static void end_if_all(cnk_coord_marks *all) {
    cnk_shard *home = all->home;
    if (all->open > 0) return;
    for (const mark *m = all->marks; m < all->marks + all->count && all->codes; m++)
        all->codes[m->which] = m->code == CHRONIK_ETXNSTATE ? CHRONIK_EPRODUCEREPOCH : m->code; /* as Kafka answers */
    if (all->done) all->done(all->arg, all->code);
    cnk_free(all);
    cnk_shard_release(home);
}

static void run_none(chronik_post *post) { end_if_all(CNK_CONTAINER(post, cnk_coord_marks, post)); }

/* In a cluster the name must outlive the mark. */
static void add_mark(cnk_coord_marks *all, size_t which, const cnk_txn_partition *p, const cnk_meta_partition *found) {
    mark *m = &all->marks[all->open++];
    m->all = all;
    m->which = which;
    m->stream = found ? found->stream : 0;
    m->owner = cnk_shard_owner(all->home->broker, m->stream);
    m->post.run = run_at_owner;
    cnk_list_init(&m->node);
    if (all->home->broker->nodes == NULL) return;
    m->topic = p->topic;
    m->partition = p->partition;
}

static int send_all(cnk_shard *shard, const cnk_marker *marker, const cnk_txn_partition *partitions, size_t count,
                    bool with_deleted, void (*done)(void *arg, int code), void *arg, cnk_coord_marks **ret_marks) {
    const bool cluster = shard->broker->nodes != NULL;
    size_t name_bytes = 0, marks = count;
    with_deleted &= shard->image->deleted_count > 0;
    for (size_t i = 0; i < count && cluster; i++) name_bytes += partitions[i].topic.len;
    for (size_t i = 0; i < count && with_deleted; i++)
        for (size_t it = 0; next_deleted(shard, &partitions[i], &it);) marks++;
    cnk_coord_marks *all = cnk_calloc(1, sizeof *all + marks * sizeof(mark) + name_bytes);
    if (all == NULL) return CHRONIK_ENOMEM;
    char *names = (char *)&all->marks[marks];
    *all = (cnk_coord_marks){.home = shard, .marker = *marker, .done = done, .arg = arg, .post.run = run_none};
    cnk_shard_hold(shard);
    for (size_t i = 0; i < count; i++) {
        cnk_txn_partition p = partitions[i];
        const cnk_meta_partition *found;
        const size_t before = all->open;
        if (cluster && p.topic.len > 0) {
            p.topic.p = memcpy(names, p.topic.p, p.topic.len);
            names += p.topic.len;
        }
        for (size_t it = 0; with_deleted && (found = next_deleted(shard, &p, &it)) != NULL;)
            add_mark(all, i, &p, found);
        found = find(shard, p.topic, p.partition);
        const bool may_be_new = cluster && p.topic.len > 0 && all->open == before; /* else it is deleted */
        if (found || may_be_new) add_mark(all, i, &p, found);
    }
    const size_t open = all->count = all->open; /* `all` may end with the last of them, but not in here */
    for (size_t i = 0; i < open; i++) send(shard, all->marks[i].owner, &all->marks[i].post);
    if (open == 0) send(shard, shard, &all->post);
    *ret_marks = all;
    return 0;
}

int cnk_request_markers_send(cnk_shard *shard, const cnk_marker *marker, const cnk_txn_partition *partitions,
                             size_t count, void (*done)(void *arg, int code), void *arg, cnk_coord_marks **ret_marks) {
    return send_all(shard, marker, partitions, count, true, done, arg, ret_marks);
}

int cnk_request_marker_write_here(cnk_shard *shard, const cnk_marker *marker, uint64_t stream,
                                  void (*done)(void *arg, int code), void *arg) {
    const cnk_partition *p = cnk_shard_partition(shard, stream);
    if (p == NULL || p->replica == NULL || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER)
        return CHRONIK_ENOTLEADER;
    cnk_coord_marks *all = cnk_calloc(1, sizeof *all + sizeof(mark));
    if (all == NULL) return CHRONIK_ENOMEM;
    *all = (cnk_coord_marks){.home = shard, .marker = *marker, .done = done, .arg = arg, .open = 1, .count = 1};
    all->marks[0] = (mark){.all = all, .stream = stream, .owner = shard, .post.run = run_at_owner};
    cnk_list_init(&all->marks[0].node);
    cnk_shard_hold(shard);
    send(shard, shard, &all->marks[0].post);
    return 0;
}

void cnk_request_markers_forget(cnk_coord_marks *all) {
    all->done = NULL;
    atomic_store(&all->forgotten, true);
    all->codes = NULL;
}

static void written(void *arg, int code) {
    cnk_write_marker *op = arg;
    (void)code;
    op->marks = NULL;
    op->done(op);
}

int cnk_broker_write_marker(cnk_shard *shard, cnk_write_marker *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    for (size_t i = 0; i < op->count; i++) op->errors[i] = CHRONIK_EUNKNOWNTOPIC;
    const int rc = send_all(shard, &op->marker, op->partitions, op->count, false, written, op, &op->marks);
    if (rc != 0) return rc;
    op->marks->codes = op->errors;
    return CNK_PENDING;
}

void cnk_broker_write_marker_cancel(cnk_write_marker *op) {
    if (op->marks == NULL) return;
    cnk_request_markers_forget(op->marks);
    for (size_t i = 0; i < op->count; i++) op->errors[i] = CHRONIK_ECANCELED;
    written(op, 0);
}

static void run_at_home(chronik_post *post) {
    cnk_coord_marks *all = CNK_CONTAINER(post, mark, post)->all;
    all->open--;
    end_if_all(all);
}

/* ---- the partition's shard -------------------------------------------------------------------------------------- */

static void go_home(mark *m, int code) {
    const bool for_peer = m->owner->broker->nodes && m->topic.p == NULL; /* that node judges the refusal itself */
    const bool nothing_to_end = code == CHRONIK_EUNKNOWNTOPIC || (code == CHRONIK_EPRODUCEREPOCH && !for_peer);
    cnk_list_remove(&m->node);
    cnk_list_remove(&m->confirm.node);
    m->code = code;
    if (code != 0 && !nothing_to_end) __atomic_store_n(&m->all->code, code, __ATOMIC_RELAXED); /* any of them will do */
    m->post.run = run_at_home;
    send(m->owner, m->all->home, &m->post);
}

/* By index; nearly always the last. */
static void wait_for_commit(cnk_partition *p, mark *m) {
    cnk_list *before = p->request->markers.waiting.prev;
    while (before != &p->request->markers.waiting && CNK_CONTAINER(before, mark, node)->index > m->index)
        before = before->prev;
    cnk_list_push_front(before, &m->node);
}

int cnk_request_marker_propose(cnk_partition *p, const cnk_marker *marker, cnk_replica_place *place) {
    cnk_request_verify_void(p, marker->producer_id);
    cnk_produce_unclaim(p, marker->producer_id);
    if (p->coordinator) return cnk_request_coordinator_marker(p, marker, place);
    return cnk_replica_propose_marker(p->replica, marker, cnk_shard_wall_ms(p->shard), place);
}

/* Not yet: the partition has no leader, or another one than was thought. */
static void later(mark *m) {
    cnk_list_remove(&m->node);
    cnk_list_remove(&m->confirm.node);
    if (m->owner->broker->nodes && m->topic.p == NULL) { /* the node that has asked tries again */
        go_home(m, CHRONIK_ENOTLEADER);
        return;
    }
    cnk_list_push_back(&m->owner->request->markers.later, &m->node);
    cnk_shard_retry_later(m->owner);
}

static void afar_written(cnk_cluster_call *call, int code, cnk_reader answer) {
    mark *m = CNK_CONTAINER(call, mark, call);
    (void)answer;
    if (m->owner->stopping)
        go_home(m, CHRONIK_ESHUTDOWN);
    else if (code == 0 || code == CHRONIK_EPRODUCEREPOCH || code == CHRONIK_ETXNSTATE ||
             code == CHRONIK_ETXNCOORDINATOR)
        go_home(m, code);
    else
        later(m);
}

/* False: this node leads the partition. */
static bool send_afar(mark *m) {
    int32_t number;
    const cnk_meta_topic *topic = m->stream ? cnk_meta_topic_any_by_stream(m->owner->image, m->stream, &number) : NULL;
    const cnk_meta_partition *found = topic ? &topic->partitions[number] : find(m->owner, m->topic, m->partition);
    if (found == NULL) {
        if (cnk_shard_metadata_current(m->owner, &m->missing))
            go_home(m, CHRONIK_EUNKNOWNTOPIC);
        else
            later(m);
        return true;
    }
    m->stream = found->stream;
    cnk_shard *here = m->owner;
    m->owner = cnk_shard_owner(here->broker, m->stream);
    if (m->owner != here) { /* the coordinator's image lacked the topic, or had an older one */
        send(here, m->owner, &m->post);
        return true;
    }
    const cnk_partition *p = cnk_shard_partition(m->owner, m->stream);
    const cnk_replica_role role = p && p->replica ? cnk_replica_role_of(p->replica) : CNK_ROLE_FOLLOWER;
    if (role == CNK_ROLE_LEADER || role == CNK_ROLE_ELECTED) return false;
    const int32_t leader = cnk_leader_of(found->leader).id;
    m->call.done = afar_written;
    if (!cnk_shard_rpc_marker(m->owner, m->stream, &m->all->marker, leader, &m->call)) later(m);
    return true;
}

/* Once for each producer in a row, since the coordinator repeats the marker. */
static void tell_refusal(cnk_partition *p, const cnk_marker *marker) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    if (topic == NULL || p->request->markers.refused == (uint64_t)marker->producer_id + 1) return;
    p->request->markers.refused = (uint64_t)marker->producer_id + 1;
    cnk_shard_notice(p->shard, CHRONIK_ETXNSTATE,
                     "partition %d of topic %s refuses a marker of producer %lld in epoch %d, because a later "
                     "transaction is open; if that stays open, see kafka-transactions.sh find-hanging",
                     (int)p->number, topic->name, (long long)marker->producer_id, (int)marker->producer_epoch);
}

static void on_confirmed(cnk_replica_confirm *confirm, int code) {
    mark *m = CNK_CONTAINER(confirm, mark, confirm);
    if (code == 0)
        go_home(m, 0);
    else if (m->owner->stopping)
        go_home(m, CHRONIK_ESHUTDOWN);
    else
        later(m);
}

static void leave_out(cnk_partition *p, mark *m) {
    m->confirm.run = on_confirmed; /* a newer leader might have records of the transaction */
    m->index = UINT64_MAX;         /* no commit ends its wait, but the end of the partition does */
    wait_for_commit(p, m);
    cnk_replica_confirm_leader(p->replica, &m->confirm);
}

/* A deleted topic would otherwise grow with each transaction on the new topic of its name. Returns true if the marker is left out. */
static bool spares_deleted(cnk_partition *p, mark *m) {
    if (p->shard->image->deleted_count == 0 || !cnk_meta_deleted_by_id(p->shard->image, &p->topic_id)) return false;
    const cnk_log *log = cnk_replica_log(p->replica);
    if (cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER || cnk_log_high_watermark(log) < cnk_log_end(log) ||
        cnk_log_in_transaction(log, m->all->marker.producer_id))
        return false;
    cnk_request_verify_void(p, m->all->marker.producer_id);
    cnk_produce_unclaim(p, m->all->marker.producer_id);
    leave_out(p, m);
    return true;
}

/* A marker would take an offset of the source (L3). No local transaction has records in a copy, so a coordinator's marker
 * is left out, and an operator's is refused. */
static bool spares_copy(cnk_partition *p, mark *m) {
    if (!cnk_replica_leads(p->replica) || !cnk_request_link_is_copy(p)) return false;
    if (m->all->codes)
        go_home(m, CHRONIK_EPOLICY);
    else
        leave_out(p, m);
    return true;
}

static void write_marker(mark *m) {
    cnk_shard *shard = m->owner;
    cnk_replica_place place = {0, -1, -1};
    if (shard->stopping || (m->topic.p && atomic_load(&m->all->forgotten))) { /* the next coordinator sends its own */
        go_home(m, CHRONIK_ESHUTDOWN);
        return;
    }
    if (m->topic.p && send_afar(m)) return;
    cnk_partition *p = cnk_shard_partition(shard, m->stream);
    if (p == NULL || p->life == CNK_LIFE_DROPPING) {
        go_home(m, shard->broker->nodes ? CHRONIK_ENOTLEADER : CHRONIK_EUNKNOWNTOPIC);
        return;
    }
    /* It cannot be read now. Once it can, the transaction that is open there must not become part of the producer's next one. */
    if (p->replica == NULL) {
        later(m);
        return;
    }
    if ((p->link && spares_copy(p, m)) || spares_deleted(p, m)) return;
    const int rc = cnk_request_marker_propose(p, &m->all->marker, &place);
    m->index = place.index;
    if (rc == CHRONIK_EPRODUCEREPOCH &&
        cnk_log_in_transaction(cnk_replica_log(p->replica), m->all->marker.producer_id)) {
        tell_refusal(p, &m->all->marker);
        go_home(m, CHRONIK_ETXNSTATE);
    } else if (rc == CHRONIK_EPRODUCEREPOCH || rc == CHRONIK_ETXNCOORDINATOR || rc == CHRONIK_ESHUTDOWN ||
               rc == CHRONIK_EFENCED) {
        go_home(m, rc);
    } else if (rc != 0 && rc != CHRONIK_EDUPLICATE) {
        later(m);
    } else if (m->index <= cnk_replica_commit_index(p->replica)) {
        go_home(m, 0);
    } else {
        wait_for_commit(p, m);
    }
}

static void run_at_owner(chronik_post *post) { write_marker(CNK_CONTAINER(post, mark, post)); }

bool cnk_request_markers_retry(cnk_shard *shard) {
    cnk_list due; /* each once, also those that go back */
    cnk_list_init(&due);
    while (!cnk_list_empty(&shard->request->markers.later))
        cnk_list_push_back(&due, cnk_list_pop_front(&shard->request->markers.later));
    while (!cnk_list_empty(&due)) write_marker(CNK_CONTAINER(cnk_list_pop_front(&due), mark, node));
    return !cnk_list_empty(&shard->request->markers.later);
}

static const cnk_meta_topic *blocker_of(const cnk_shard *shard, cnk_list *marks, uint64_t patience_ns) {
    const uint64_t now_ns = cnk_shard_now_ns(shard) + 1;
    CNK_LIST_EACH (node, marks) {
        mark *m = CNK_CONTAINER(node, mark, node);
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_stream(shard->image, m->stream, &(int32_t){0});
        m->blocked_ns = !topic || !topic->deleted ? 0 : m->blocked_ns ? m->blocked_ns : now_ns;
        if (m->blocked_ns == 0 || now_ns - m->blocked_ns < patience_ns) continue;
        m->blocked_ns = now_ns;
        return topic;
    }
    return NULL;
}

const cnk_meta_topic *cnk_request_markers_blocker(cnk_shard *shard, uint64_t patience_ns) {
    const cnk_meta_topic *found = blocker_of(shard, &shard->request->markers.later, patience_ns);
    for (size_t t = 0; t < shard->image->deleted_count; t++)
        for (int32_t i = 0; !found && i < shard->image->by_deletion[t]->partition_total; i++) {
            cnk_partition *p = cnk_shard_partition(shard, shard->image->by_deletion[t]->partitions[i].stream);
            if (p) found = blocker_of(shard, &p->request->markers.waiting, patience_ns);
        }
    return found;
}

void cnk_request_markers_committed(cnk_partition *p, uint64_t commit_index) {
    while (!cnk_list_empty(&p->request->markers.waiting)) {
        mark *m = CNK_CONTAINER(p->request->markers.waiting.next, mark, node);
        if (m->index > commit_index) break;
        go_home(m, 0);
    }
}

void cnk_request_markers_truncated(cnk_partition *p, uint64_t last_index_kept) {
    while (!cnk_list_empty(&p->request->markers.waiting)) {
        mark *m = CNK_CONTAINER(p->request->markers.waiting.prev, mark, node);
        if (m->index <= last_index_kept) break;
        later(m);
    }
}

void cnk_request_markers_gone(cnk_partition *p, int code) {
    while (!cnk_list_empty(&p->request->markers.waiting))
        go_home(CNK_CONTAINER(p->request->markers.waiting.next, mark, node), code);
}

void cnk_request_markers_stop(cnk_shard *shard) {
    while (!cnk_list_empty(&shard->request->markers.later))
        go_home(CNK_CONTAINER(shard->request->markers.later.next, mark, node), CHRONIK_ESHUTDOWN);
}
