/* A survivor's part in an unclean recovery. It checks each question against its own view of the nodes, and carries out the orders that
 * name it. An order that does not fit the replica any more is passed over: the next survey shows that.
 *
 * Shard 0 checks, and does its part. Then the step tours the other shards. Tours keep their order, so a survey sees all that
 * an earlier claim has done. */
#include <stdio.h>

#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/snapshot_receive.h"
#include "broker/controller/unclean.h"
#include "broker/request/link_events.h"
#include "broker/shard/messages.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "platform/base/mem.h"
#include "replication/cluster/level.h"
#include "replication/meta/machine_topic.h"

void cnk_controller_unclean_question_write(cnk_writer *w, const cnk_unclean_question *q) {
    cnk_write_u8(w, q->step);
    cnk_write_le64(w, q->id);
    cnk_write_u8(w, q->lost.count);
    for (size_t i = 0; i < q->lost.count; i++) cnk_write_le32(w, (uint32_t)q->lost.node[i]);
    cnk_controller_unclean_set_write(w, &q->survivors);
}

static cnk_unclean_question read_question(cnk_reader *r) {
    cnk_unclean_question q = {.step = cnk_read_u8(r)};
    q.id = cnk_read_le64(r);
    q.lost.count = cnk_read_u8(r);
    if (q.lost.count > CNK_META_NODES_MAX) cnk_reader_fail(r);
    for (size_t i = 0; i < q.lost.count && r->error == 0; i++) q.lost.node[i] = (int32_t)cnk_read_le32(r);
    q.survivors = cnk_controller_unclean_set_read(r);
    return q;
}

void cnk_controller_unclean_order_write(cnk_writer *w, const cnk_unclean_order *o) {
    cnk_write_le64(w, o->stream);
    cnk_write_le32(w, (uint32_t)o->node);
    cnk_write_le32(w, o->term);
    cnk_write_le64(w, o->last_index);
}

static bool read_order(cnk_reader *r, cnk_unclean_order *ret) {
    if (cnk_reader_left(r) == 0) return false;
    ret->stream = cnk_read_le64(r);
    ret->node = (int32_t)cnk_read_le32(r);
    ret->term = cnk_read_le32(r);
    ret->last_index = cnk_read_le64(r);
    return r->error == 0;
}

/* ---- checks --------------------------------------------------------------------------------------------------------- */

static int refuse(cnk_writer *answer, int code, int32_t node, const char *why) {
    char text[300];
    snprintf(text, sizeof text, "node %d %s", (int)node, why);
    cnk_write_bytes(answer, text, strlen(text));
    return code;
}

static bool is_named_lost(const cnk_unclean_question *q, int32_t node) {
    for (size_t i = 0; i < q->lost.count; i++)
        if (q->lost.node[i] == node) return true;
    return false;
}

/* Each node that this one knows must take part, or be named as lost and be down. */
static int check_nodes(const cnk_nodes *n, const cnk_unclean_question *q, cnk_writer *answer) {
    const cnk_node_set all = cnk_shard_peers_of(n->broker, cnk_nodes_head(n));
    int32_t others[CNK_CLUSTER_NODES_MAX];
    for (size_t i = cnk_cluster_others(n->cluster, others); i-- > 0;)
        if (cnk_cluster_up(n->cluster, others[i]) && !cnk_node_set_has(&q->survivors, others[i]))
            return refuse(answer, CHRONIK_EINVAL, others[i],
                          "is up, but not all survivors reach it. Repair the network, or stop that node");
    for (const cnk_voter *v = all.voter; v < all.voter + all.count; v++)
        if (cnk_cluster_is_outdated(n->cluster, v->node))
            return refuse(answer, CHRONIK_EINVAL, v->node, CNK_CLUSTER_OUTDATED_TEXT);
    for (const cnk_voter *v = all.voter; v < all.voter + all.count; v++)
        if (cnk_cluster_answers(n->cluster, v->node) && !cnk_node_set_has(&q->survivors, v->node))
            return refuse(answer, CHRONIK_EINVAL, v->node,
                          "runs with its data, and refuses this node. If this node was removed or replaced, stop it. "
                          "Else compare cluster.secret");
    for (const cnk_voter *v = all.voter; v < all.voter + all.count; v++)
        if (!cnk_node_set_has(&q->survivors, v->node) && !is_named_lost(q, v->node) &&
            !cnk_meta_is_dismissed(cnk_nodes_head(n), v))
            return refuse(answer, CHRONIK_EINVAL, v->node,
                          "is down. Start it, or name it in --lost if its data is gone for good");
    return 0;
}

/* ---- orders --------------------------------------------------------------------------------------------------------- */

/* The other surviving members stay as learners, so they keep their replicas. */
static int force(const cnk_nodes *n, const cnk_unclean_question *q, const cnk_unclean_order *o, cnk_replica_forced f) {
    cnk_replica *r = cnk_controller_replica(n, o->stream);
    if (!r || cnk_replica_is_vacant(r) || cnk_wal_stream_state(cnk_replica_stream(r))->last_index != o->last_index)
        return CHRONIK_EAGAIN;
    for (const cnk_voter *v = q->survivors.voter; v < q->survivors.voter + q->survivors.count; v++)
        if (v->node != o->node && cnk_replica_has_member(r, cnk_replica_member(v)) &&
            f.learners.count < CNK_REPLICA_VOTERS_MAX)
            f.learners.voter[f.learners.count++] = *v;
    f.recovery = (cnk_log_recovery){o->term, n->broker->options.recoveries};
    return cnk_replica_force(r, &f);
}

/* Only the metadata's leader does it. */
static int propose(const cnk_nodes *n, const cnk_meta_command *command) {
    const cnk_publisher *pub = n->broker->publisher;
    uint64_t index;
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), command, &index);
    return rc == CHRONIK_ENOTCONTROLLER ? CHRONIK_EAGAIN : rc;
}

static int dismiss(const cnk_nodes *n, const cnk_unclean_question *q, cnk_reader r) {
    const cnk_node_set lost = cnk_controller_unclean_set_read(&r);
    cnk_unclean_order o = {0};
    cnk_meta_command command;
    const bool forced = read_order(&r, &o);
    if (r.error != 0 || (forced && o.stream != CNK_META_STREAM)) return CHRONIK_EPROTO;
    if (forced ? o.node != n->broker->options.node_id : cnk_nodes_head(n)->dismissed.id == q->id) return 0;
    cnk_meta_command_init(&command);
    cnk_meta_command_dismiss(&command, cnk_nodes_head(n), q->id, &lost,
                             cnk_shard_recovery_term(n->broker, cnk_nodes_head(n)));
    const int rc = forced ? force(n, q, &o, (cnk_replica_forced){.command = &command.bytes}) : propose(n, &command);
    cnk_meta_command_free(&command);
    if (rc == 0 && forced)
        cnk_shard_notice(cnk_nodes_shard(n), CHRONIK_ENOTENOUGHREPLICAS,
                         "recovery: the metadata goes on from this node's replica");
    return rc;
}

/* An empty partition needs a survivor among its nodes. That one takes the first one's place. False: it has one. */
static bool place(const cnk_nodes *n, const cnk_unclean_order *o, cnk_meta_command *command) {
    int32_t number = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(cnk_nodes_head(n), o->stream, &number);
    if (topic == NULL) return false;
    cnk_meta_list to = cnk_meta_replicas_of(&topic->partitions[number]);
    if (cnk_meta_list_has(&to, o->node)) return false;
    cnk_meta_move move = cnk_meta_move_begin(topic, number);
    to.node[0] = o->node;
    move.previous.count = move.stayed.count = 0;
    cnk_meta_command_target(command, &topic->id, &to, &move);
    const cnk_meta_node *known = cnk_meta_node_find(cnk_nodes_head(n), o->node);
    if (known && known->drained) { /* only such nodes have survived */
        cnk_meta_node node = *known;
        node.drained = false;
        cnk_meta_command_node(command, &node);
    }
    return true;
}

static int begin_empty(cnk_partition *p, const cnk_meta_topic *topic, const cnk_unclean_order *o) {
    const int64_t offset = cnk_request_link_refetches(p, topic)
                               ? 0
                               : (int64_t)p->shard->image->dismissed.recoveries << CNK_META_EMPTY_OFFSET_BITS;
    if (p->life != CNK_LIFE_CREATING || cnk_shard_bootstraps(p)) return CHRONIK_EAGAIN;
    int rc = cnk_controller_snapshot_forget(p);
    if (rc == 0)
        rc = cnk_replica_create_empty(p->shard->replicas, p->stream, o->term, offset,
                                      p->shard->broker->hooks->partition_events, p, &p->replica);
    if (rc != 0) return rc;
    p->shard->broker->hooks->partition_made(p);
    cnk_shard_notice(p->shard, CHRONIK_ENOTENOUGHREPLICAS,
                     "recovery: partition %d of topic %s begins empty, at offset %lld", (int)p->number, topic->name,
                     (long long)offset);
    return 0;
}

static int recover_partition(const cnk_nodes *n, const cnk_unclean_question *q, const cnk_unclean_order *o) {
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), o->stream);
    const cnk_meta_topic *topic =
        p && p->life != CNK_LIFE_DROPPING ? cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id) : NULL;
    if (topic == NULL) return CHRONIK_EAGAIN;
    if (o->last_index == 0) return begin_empty(p, topic, o);

    const int64_t end = p->replica ? cnk_log_end(cnk_replica_log(p->replica)) : 0;
    const bool leaves_gaps = cnk_meta_offsets_are_public(topic, p->number) && !cnk_request_link_refetches(p, topic);
    const int rc = force(n, q, o, (cnk_replica_forced){.leaves_gaps = leaves_gaps});
    if (rc == 0)
        cnk_shard_notice(
            p->shard, CHRONIK_ENOTENOUGHREPLICAS,
            "recovery: partition %d of topic %s goes on from this node's replica, which ends at offset %lld",
            (int)p->number, topic->name, (long long)end);
    return rc;
}

static int recover_partitions(const cnk_nodes *n, const cnk_unclean_question *q, cnk_reader r) {
    const int32_t self = n->broker->options.node_id;
    cnk_meta_command command;
    bool placed = false;
    int rc = 0;
    cnk_meta_command_init(&command);
    for (cnk_unclean_order o; rc == 0 && read_order(&r, &o);) {
        if (o.last_index == 0 && cnk_nodes_is_first(n) && cnk_broker_controller(n->broker) == self)
            placed |= place(n, &o, &command);
        if (o.node == self) rc = recover_partition(n, q, &o);
        if (rc == CHRONIK_EAGAIN) rc = 0;
    }
    if (rc == 0 && placed) rc = propose(n, &command);
    cnk_meta_command_free(&command);
    return r.error ? CHRONIK_EPROTO : rc;
}

/* ---- questions ------------------------------------------------------------------------------------------------------ */

typedef struct task {
    cnk_tour tour;
    cnk_nodes *nodes;
    cnk_asked asked; /* from -1: this node */
    cnk_list calls;  /* this node's call, unless the driver has ended */
    cnk_unclean_question question;
    cnk_reader body;
    int code;
    cnk_writer answer, open_txns;
    cnk_node_set lost;
    uint32_t aborted;
    uint8_t bytes[]; /* of the question */
} task;

static int carry_out(cnk_nodes *n, task *t) {
    const cnk_unclean_question *q = &t->question;
    switch (q->step) {
    case CNK_UNCLEAN_CLAIM:
        if (cnk_nodes_is_first(n)) cnk_write_uuid(&t->answer, &n->broker->options.directory_id);
        return 0;
    case CNK_UNCLEAN_SURVEY:
        cnk_controller_survey_write(n, q, &t->lost, &t->answer);
        return cnk_controller_hanging_write_open(n, &t->open_txns);
    case CNK_UNCLEAN_DISMISS: return cnk_nodes_is_first(n) ? dismiss(n, q, t->body) : 0;
    case CNK_UNCLEAN_FORCE: return recover_partitions(n, q, t->body);
    case CNK_UNCLEAN_KNOWN: cnk_controller_hanging_write_known(n, &t->answer); return 0;
    case CNK_UNCLEAN_ABORT: return cnk_controller_hanging_abort(n, t->body, &t->aborted);
    default: return CHRONIK_EUNSUPPORTED;
    }
}

static void visit(cnk_tour *tour, cnk_shard *shard) {
    task *t = CNK_CONTAINER(tour, task, tour);
    if (t->code != 0) return;
    const int rc = shard->stopping ? CHRONIK_ESHUTDOWN : carry_out(shard->nodes, t);
    if (rc == 0 || rc == CHRONIK_EAGAIN) return;
    t->code = rc;
    t->answer.len = 0;
    if (rc == CHRONIK_ENOSPC)
        (void)refuse(&t->answer, rc, shard->broker->options.node_id,
                     "has a full disk. Free some space there, and run the command again");
}

static void finish(cnk_tour *tour) {
    task *t = CNK_CONTAINER(tour, task, tour);
    cnk_writer *w = &t->answer;
    if (t->code == 0 && t->question.step == CNK_UNCLEAN_SURVEY) {
        cnk_write_le64(w, 0);
        cnk_controller_unclean_set_write(w, &t->lost);
        cnk_write_bytes(w, t->open_txns.data, t->open_txns.len);
        if (t->open_txns.error != 0) w->error = t->open_txns.error;
    }
    if (t->code == 0 && t->question.step == CNK_UNCLEAN_ABORT) cnk_write_le32(w, t->aborted);
    if (t->asked.from >= 0) cnk_cluster_answer(t->nodes->cluster, &t->asked, t->code, w);
    if (!cnk_list_empty(&t->calls)) {
        cnk_cluster_call *call = CNK_CONTAINER(cnk_list_pop_front(&t->calls), cnk_cluster_call, node);
        call->done(call, t->code ? t->code : w->error, cnk_reader_of(w->data, w->error ? 0 : w->len));
    }
    cnk_writer_free(w);
    cnk_writer_free(&t->open_txns);
    cnk_free(t);
}

static int check(cnk_nodes *n, const cnk_unclean_question *q, cnk_writer *answer) {
    const int32_t self = n->broker->options.node_id;
    if (q->id == 0 && q->step > CNK_UNCLEAN_SURVEY) return CHRONIK_EPROTO;
    if (cnk_nodes_shard(n)->fenced) return refuse(answer, CHRONIK_EINVAL, self, "is fenced. Its log says why");
    const int rc = check_nodes(n, q, answer);
    if (rc != 0) return rc;
    if (q->id != 0 && q->step == CNK_UNCLEAN_CLAIM) n->controller->unclean.claim = q->id;
    if (q->id == 0 || q->id == n->controller->unclean.claim) return 0;
    return refuse(answer, CHRONIK_EBUSY, self,
                  "has restarted, or takes part in another recovery. Run the command again");
}

static int begin(cnk_nodes *n, const cnk_asked *asked, cnk_reader question, cnk_cluster_call *call) {
    const size_t len = cnk_reader_left(&question);
    task *t = cnk_malloc(sizeof *t + len);
    if (t == NULL) return CHRONIK_ENOMEM;
    *t = (task){.tour = {.visit = visit, .done = finish}, .nodes = n, .asked = *asked};
    if (len > 0) memcpy(t->bytes, question.p, len);
    cnk_list_init(&t->calls);
    if (call) cnk_list_push_back(&t->calls, &call->node);
    cnk_writer_growing(&t->answer, 0);
    cnk_writer_growing(&t->open_txns, 0);
    t->body = cnk_reader_of(t->bytes, len);
    t->question = read_question(&t->body);
    t->code = t->body.error ? CHRONIK_EPROTO : check(n, &t->question, &t->answer);
    visit(&t->tour, n->shard);
    if (t->code == 0 && n->broker->shard_count > 1)
        cnk_shard_tour(n->shard, &t->tour, 1, n->broker->shard_count);
    else
        finish(&t->tour);
    return 0;
}

int cnk_controller_unclean_ask_self(cnk_nodes *n, cnk_reader question, cnk_cluster_call *call) {
    return begin(n, &(cnk_asked){.from = -1}, question, call);
}

int cnk_controller_unclean_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    return begin(n, asked, question, NULL);
}
