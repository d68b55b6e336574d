/* Drives an unclean recovery. After each survey it takes the first of these steps that is due, and surveys again:
 *
 *     dismiss the lost directories, in the metadata ─► all survivors know that ─► each stranded partition goes on from its best replica
 *     ─► all partitions have leaders ─► abort hanging transactions ─► tell the object store
 *
 * Invariants
 *  - A group gets one winner. A winner's log has the highest term, so every later survey finds that it can lead. Of two recoveries at
 *    a time, each claims all survivors before its survey, and a survivor obeys only the last claim.
 *  - Nothing is forced in a group whose survivors can elect a leader.
 *  - A voter on an older directory may lack its replica, and then never votes. Such a group goes on like a stranded one, also from a
 *    replica that a move has left behind.
 *  - The driver writes nothing down. After a crash the same command finds out what is left to do.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/op_unclean.h"
#include "broker/controller/unclean.h"
#include "broker/shard/peers.h"
#include "broker/shard/rpc_client.h"
#include "replication/meta/features.h"
#include "replication/meta/roles.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/mem.h"
#include "storage/backup/backup.h"

#define PAUSE_TICKS 4u
#define AGAIN "Run the command again: it goes on where it stopped"

typedef struct call {
    cnk_cluster_call call;
    struct cnk_unclean *of;
} call;

typedef struct cnk_unclean {
    cnk_nodes *nodes;
    cnk_unclean_options options;
    cnk_unclean_question question;
    cnk_unclean_report report;
    cnk_survey survey;
    cnk_hanging hanging;
    cnk_map deserted; /* stream → 1 + the last index of a group that an earlier survey has found deserted */
    call calls[CNK_CLUSTER_NODES_MAX];
    size_t open; /* calls */
    int code;
    bool checked; /* the list of lost nodes */
    cnk_deadline due;
    uint64_t end_ns;
    struct {
        chronik_job job;
        bool busy;
        cnk_meta_dismissed dismissed;
        chronik_error error;
    } store;
} recovery;

static void fail(recovery *x, int code, const char *format, ...) CHRONIK_PRINTF(3, 4);
static void fail(recovery *x, int code, const char *format, ...) {
    va_list args;
    if (x->code != 0) return;
    x->code = code;
    va_start(args, format);
    vsnprintf(x->report.why, sizeof x->report.why, format, args);
    va_end(args);
}

static void finish(recovery *x) {
    void *row;
    for (size_t i = 0; i < x->question.survivors.count; i++) cnk_list_remove(&x->calls[i].call.node);
    cnk_shard_deadline_clear(cnk_nodes_shard(x->nodes), &x->due);
    x->nodes->controller->unclean.driven = NULL;
    x->report.image = cnk_nodes_head(x->nodes);
    x->options.done(x->options.arg, x->code, &x->report);
    for (size_t it = 0; (row = cnk_map_next(&x->report.rows, &it)) != NULL;) cnk_free(row);
    cnk_map_free(&x->report.rows);
    cnk_map_free(&x->deserted);
    cnk_controller_survey_clear(&x->survey);
    cnk_controller_hanging_clear(&x->hanging);
    cnk_free(x);
}

/* ---- asking all survivors ------------------------------------------------------------------------------------------- */

static int take_answer(recovery *x, size_t survivor, cnk_reader r) {
    switch (x->question.step) {
    case CNK_UNCLEAN_CLAIM: x->question.survivors.voter[survivor].directory = cnk_read_uuid(&r); return r.error;
    case CNK_UNCLEAN_SURVEY: {
        const int rc = cnk_controller_survey_add(&x->survey, survivor, x->question.survivors.count, &r);
        return rc ? rc : cnk_controller_hanging_add(&x->hanging, r);
    }
    case CNK_UNCLEAN_KNOWN: return cnk_controller_hanging_remove(&x->hanging, r);
    case CNK_UNCLEAN_ABORT: x->report.aborted += cnk_read_le32(&r); return r.error;
    default: return 0;
    }
}

static void on_answer(cnk_cluster_call *answered, int code, cnk_reader r) {
    const call *c = CNK_CONTAINER(answered, call, call);
    recovery *x = c->of;
    const size_t survivor = (size_t)(c - x->calls);
    const int node = x->question.survivors.voter[survivor].node;
    x->open--;
    if (code != 0 && cnk_reader_left(&r) > 0) fail(x, code, "%.*s", (int)cnk_reader_left(&r), (const char *)r.p);
    if (code == 0) code = take_answer(x, survivor, r);
    if (code != 0) fail(x, code, "node %d has failed in the recovery: %s. " AGAIN, node, chronik_strerror(code));
}

/* This node is the first survivor. `body` may be NULL. */
static void ask(recovery *x, cnk_unclean_step step, const cnk_writer *body) {
    const cnk_node_set *all = &x->question.survivors;
    cnk_writer question;
    cnk_writer_growing(&question, 0);
    x->question.step = (uint8_t)step;
    cnk_controller_unclean_question_write(&question, &x->question);
    if (body) cnk_write_bytes(&question, body->data, body->len);
    if (body && body->error) question.error = body->error;
    x->open = all->count;
    int rc = question.error ? question.error
                            : cnk_controller_unclean_ask_self(x->nodes, cnk_reader_of(question.data, question.len),
                                                              &x->calls[0].call);
    if (rc != 0) on_answer(&x->calls[0].call, rc, cnk_reader_of(NULL, 0));
    for (size_t i = 1; i < all->count && x->code == 0; i++) {
        rc = cnk_cluster_ask(x->nodes->cluster, all->voter[i].node, CNK_ASK_UNCLEAN, &question, &x->calls[i].call);
        if (rc != 0) on_answer(&x->calls[i].call, rc, cnk_reader_of(NULL, 0));
    }
    cnk_writer_free(&question);
}

static void survey(recovery *x) {
    cnk_controller_survey_clear(&x->survey);
    cnk_controller_hanging_clear(&x->hanging);
    ask(x, CNK_UNCLEAN_SURVEY, NULL);
}

/* `metadata`: its group, if that is to be forced. */
static void dismiss(recovery *x, const cnk_surveyed_group *metadata, cnk_writer *body) {
    body->len = 0;
    cnk_controller_unclean_set_write(body, &x->survey.lost);
    if (metadata) cnk_controller_unclean_order_write(body, &metadata->order);
    x->report.changed = true;
    ask(x, CNK_UNCLEAN_DISMISS, body);
}

/* ---- the plan ------------------------------------------------------------------------------------------------------- */

/* A node that is up may be named if it has a new directory by now. */
static void check_lost(recovery *x) {
    const cnk_meta_dismissed *before = &cnk_nodes_head(x->nodes)->dismissed;
    x->checked = true;
    for (size_t i = 0; i < x->options.lost.count; i++) {
        const int32_t node = x->options.lost.node[i];
        bool found = false;
        for (size_t j = 0; j < x->survey.lost.count; j++) found |= x->survey.lost.voter[j].node == node;
        for (size_t j = 0; j < before->count; j++) found |= before->at[j].who.node == node;
        if (!found)
            fail(x, CHRONIK_EINVAL, "node %d %s. Take it out of --lost", (int)node,
                 cnk_broker_node_up(x->nodes->broker, node) ? "is up" : "is not in the cluster");
    }
}

static void note(recovery *x, uint64_t stream, cnk_unclean_fate fate, const cnk_surveyed_group *g) {
    const cnk_unclean_row row = {stream, fate, g ? g->order.node : -1, g ? g->end_offset : -1, g ? g->newest_ms : -1};
    if (cnk_map_get(&x->report.rows, stream)) return;
    void *kept = cnk_memdup(&row, sizeof row);
    if (kept && cnk_map_put(&x->report.rows, stream, kept) == 0) return;
    cnk_free(kept);
    fail(x, CHRONIK_ENOMEM, "there is no memory for the plan");
}

/* Takes turns among the survivors that store partitions, if there are any. */
static int32_t any_survivor(const recovery *x, uint64_t turn) {
    const cnk_node_set *all = &x->question.survivors;
    for (size_t i = 0; i < all->count; i++) {
        const cnk_meta_node *node =
            cnk_meta_node_find(cnk_nodes_head(x->nodes), all->voter[(turn + i) % all->count].node);
        if (node && cnk_meta_node_stores(cnk_nodes_head(x->nodes), node)) return node->who.node;
    }
    return all->voter[0].node;
}

/* One of its own nodes if there is one. Nobody knows its last term, but clients may. */
static cnk_unclean_order order_empty(const recovery *x, const cnk_meta_partition *mp) {
    const int32_t heard = cnk_leader_of(mp->leader).epoch;
    const uint32_t floor = cnk_nodes_head(x->nodes)->epoch_floor;
    cnk_unclean_order o = {.stream = mp->stream,
                           .node = any_survivor(x, mp->stream),
                           .term = (heard > (int32_t)floor ? (uint32_t)heard : floor) + CNK_LOG_RECOVERY_TERMS};
    for (unsigned i = mp->replica_count; i-- > 0;)
        if (cnk_broker_node_up(x->nodes->broker, mp->replicas[i])) o.node = mp->replicas[i];
    return o;
}

/* Returns true if a survivor is still going to make its replica. `g` may be NULL. */
static bool has_founder(const recovery *x, const cnk_meta_topic *topic, const cnk_meta_partition *mp,
                        const cnk_surveyed_group *g) {
    for (size_t i = 0; i < x->question.survivors.count; i++)
        if (!(g && cnk_controller_survey_holds(g, i)) &&
            cnk_meta_may_found(topic, (int32_t)(mp - topic->partitions), &x->question.survivors.voter[i]))
            return true;
    return false;
}

/* A survey is not of one moment: a move's target may have answered before the move, and its source after it. So two must agree. */
static bool confirm_deserted(recovery *x, const cnk_surveyed_group *g) {
    void *const mark = (void *)(uintptr_t)(g->order.last_index + 1);
    if (cnk_map_get(&x->deserted, g->order.stream) == mark) return true;
    if (cnk_map_put(&x->deserted, g->order.stream, mark) != 0)
        fail(x, CHRONIK_ENOMEM, "there is no memory for the plan");
    return false;
}

/* Notes the partition in the report, and adds its order. Returns false if the driver has to wait for it. */
static bool plan_partition(recovery *x, const cnk_meta_topic *topic, const cnk_meta_partition *mp, cnk_writer *orders) {
    const cnk_surveyed_group *g = cnk_controller_survey_find(&x->survey, mp->stream);
    const bool online = mp->state == CNK_PARTITION_ONLINE;
    const bool blank = g == NULL || g->order.last_index <= 1; /* any founder writes the first entry by itself */
    if (g && g->verdict == CNK_GROUP_LED) return true;
    const bool deserted = g && g->verdict == CNK_GROUP_DESERTED;
    if ((g && g->verdict == CNK_GROUP_ELECTS) || (deserted && (!online || has_founder(x, topic, mp, g))))
        return !online || !x->options.carry_out;
    if (deserted && !confirm_deserted(x, g)) return false;
    if (g && g->verdict == CNK_GROUP_CHANGES) return !online;
    if (g == NULL && !online && has_founder(x, topic, mp, NULL)) return true; /* it is being made */
    const cnk_unclean_fate fate = g && g->verdict == CNK_GROUP_BROKEN ? CNK_UNCLEAN_BROKEN
                                  : blank      ? (x->options.empty || !online ? CNK_UNCLEAN_EMPTY : CNK_UNCLEAN_OFFLINE)
                                  : g->damaged ? CNK_UNCLEAN_DAMAGED
                                               : CNK_UNCLEAN_GOES_ON;
    note(x, mp->stream, fate, blank && fate != CNK_UNCLEAN_BROKEN ? NULL : g);
    if (fate == CNK_UNCLEAN_BROKEN || fate == CNK_UNCLEAN_OFFLINE) {
        x->report.unchecked |= strcmp(topic->name, CNK_COORD_TXN_TOPIC) == 0;
        return true;
    }

    cnk_unclean_order order = g ? g->order : order_empty(x, mp);
    const uint32_t numbered = cnk_nodes_head(x->nodes)->epoch_floor; /* the dismissal has raised it */
    if (order.term < numbered) order.term = numbered;
    cnk_controller_unclean_order_write(orders, &order);
    return true;
}

static bool plan(recovery *x, cnk_writer *orders) {
    const cnk_meta_image *head = cnk_nodes_head(x->nodes);
    bool settled = true;
    for (size_t t = 0; t < head->held_count; t++)
        for (int32_t i = 0; i < head->by_id[t]->partition_total; i++)
            settled &= plan_partition(x, head->by_id[t], &head->by_id[t]->partitions[i], orders);
    for (const cnk_surveyed_group *g = x->survey.groups; g < x->survey.groups + x->survey.group_count; g++) {
        const bool beyond = g->order.stream >= head->next_stream && !x->options.carry_out && x->report.newer_node < 0;
        if (beyond || cnk_meta_stream_left_out(head, g->order.stream)) note(x, g->order.stream, CNK_UNCLEAN_UNNAMED, g);
    }
    return settled;
}

/* ---- the object store ----------------------------------------------------------------------------------------------- */

/* Lost nodes that come back may reach the store and no survivor. They must not delete there. */
static int64_t mark_in_store(chronik_job *job) {
    recovery *x = CNK_CONTAINER(job, recovery, store.job);
    const cnk_broker_options *o = &x->nodes->broker->options;
    cnk_backup_copies copies = {0};
    int rc = cnk_backup_find(o->store, o->store_self, &copies, &x->store.error);
    if (rc == CHRONIK_ENOTFOUND) rc = 0;
    for (size_t i = 0; rc == 0 && i < x->store.dismissed.count; i++)
        rc = cnk_backup_dismiss(o->store, o->store_self, &copies, &x->store.dismissed.at[i].who.directory,
                                &x->store.error);
    cnk_free(copies.at);
    x->store.error.code = rc;
    return CHRONIK_JOB_DONE;
}

static void on_marked(chronik_job *job) {
    recovery *x = CNK_CONTAINER(job, recovery, store.job);
    cnk_shard *shard = cnk_nodes_shard(x->nodes);
    if (x->store.error.code != 0)
        fail(x, CHRONIK_EIO, "the partitions go on, but the object store still admits the lost nodes: %s. " AGAIN,
             x->store.error.text);
    finish(x);
    cnk_shard_release(shard);
}

static void end(recovery *x) {
    const cnk_broker *broker = x->nodes->broker;
    cnk_shard *shard = cnk_nodes_shard(x->nodes);
    if (x->code != 0 || !x->options.carry_out || !broker->options.store || shard->image->dismissed.count == 0) {
        finish(x);
        return;
    }
    x->store.busy = true;
    x->store.dismissed = shard->image->dismissed;
    x->store.error = (chronik_error)CHRONIK_ERROR_INIT;
    x->store.job = (chronik_job){.loop = shard->loop, .step = mark_in_store, .done = on_marked};
    cnk_shard_hold(shard);
    broker->io->jobs_ops->submit(broker->io->jobs, CHRONIK_LANE_REMOTE, &x->store.job);
}

/* ---- steps: each returns true if the recovery is over --------------------------------------------------------------- */

static bool recover_partitions(recovery *x, cnk_writer *body) {
    const bool settled = plan(x, body);
    const bool informed = x->survey.informed == x->question.survivors.count;
    if (x->code != 0 || (settled && !x->options.carry_out)) return true;
    if (!x->options.carry_out || (body->len == 0 && !settled))
        survey(x);
    else if (!informed && (body->len > 0 || x->report.changed))
        dismiss(x, NULL, body);
    else if (body->len > 0)
        ask(x, CNK_UNCLEAN_FORCE, body);
    else if (x->hanging.count > 0 && !x->report.unchecked && cnk_nodes_head(x->nodes)->dismissed.recoveries > 0)
        ask(x, CNK_UNCLEAN_KNOWN, NULL);
    else
        return true;
    return false;
}

static bool after_survey(recovery *x, cnk_writer *body) {
    const bool real = x->options.carry_out;
    if (cnk_controller_survey_judge(&x->survey, &x->question.survivors) != 0)
        fail(x, CHRONIK_ENOMEM, "there is no memory for the plan");
    if (!x->checked) check_lost(x);
    const cnk_surveyed_group *meta = x->code == 0 ? cnk_controller_survey_find(&x->survey, CNK_META_STREAM) : NULL;
    if (meta == NULL || meta->order.last_index <= 1) {
        fail(x, CHRONIK_EINVAL, "no survivor has intact metadata. See chronikd fsck, and chronik-recovery(7)");
        return true;
    }
    const bool stranded = meta->verdict == CNK_GROUP_STRANDED;
    if (stranded) x->report.metadata_node = meta->order.node;
    if (stranded && !real) x->report.newer_node = meta->behind ? meta->order.node : -1;
    if (stranded && real)
        dismiss(x, meta, body);
    else if (stranded || (meta->verdict == CNK_GROUP_LED && x->survey.current == x->question.survivors.count))
        return recover_partitions(x, body);
    else
        survey(x);
    return false;
}

static bool after_known(recovery *x, cnk_writer *body) {
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(cnk_nodes_shard(x->nodes)->image, CNK_COORD_TXN_TOPIC, sizeof CNK_COORD_TXN_TOPIC - 1);
    if (x->hanging.count == 0) return true;
    cnk_controller_hanging_write(&x->hanging, body);
    if (topic && x->hanging.coordinators.count < (size_t)topic->partition_count)
        survey(x); /* a coordinator is loading */
    else
        ask(x, CNK_UNCLEAN_ABORT, body);
    return false;
}

static void on_due(cnk_deadline *deadline) {
    recovery *x = CNK_CONTAINER(deadline, recovery, due);
    bool over = false;
    cnk_writer body;
    cnk_writer_growing(&body, 0);
    if (cnk_shard_now_ns(cnk_nodes_shard(x->nodes)) > x->end_ns)
        fail(x, CHRONIK_ETIMEDOUT,
             "some partitions still have no leader; 'chronikd cluster status' lists them. " AGAIN);
    if (x->code == 0 && x->open == 0) {
        switch (x->question.step) {
        case CNK_UNCLEAN_SURVEY: over = after_survey(x, &body); break;
        case CNK_UNCLEAN_KNOWN: over = after_known(x, &body); break;
        default: survey(x);
        }
    }
    cnk_writer_free(&body);
    if (over || x->code != 0)
        end(x);
    else
        cnk_shard_peers_after(x->nodes, &x->due, PAUSE_TICKS);
}

int cnk_broker_unclean(cnk_broker *broker, const cnk_unclean_options *options) {
    cnk_nodes *n = broker->nodes;
    int32_t others[CNK_CLUSTER_NODES_MAX];
    if (n == NULL) return CHRONIK_EUNSUPPORTED;
    if (cnk_nodes_shard(n)->stopping) return CHRONIK_ESHUTDOWN;
    if (n->controller->unclean.driven) return CHRONIK_EBUSY;
    recovery *x = n->controller->unclean.driven = cnk_calloc(1, sizeof *x);
    if (x == NULL) return CHRONIK_ENOMEM;
    x->nodes = n;
    x->options = *options;
    x->report.metadata_node = x->report.newer_node = -1;
    x->question.lost = options->lost;
    while (options->carry_out && x->question.id == 0)
        broker->io->entropy(broker->io->entropy_self, &x->question.id, sizeof x->question.id);
    cnk_node_set *all = &x->question.survivors;
    all->voter[all->count++].node = broker->options.node_id;
    for (size_t i = 0, count = cnk_cluster_others(n->cluster, others); i < count; i++)
        if (cnk_cluster_up(n->cluster, others[i])) all->voter[all->count++].node = others[i];
    for (size_t i = 0; i < all->count; i++) x->calls[i] = (call){.call.done = on_answer, .of = x};
    x->due.fire = on_due;
    x->end_ns = cnk_shard_now_ns(cnk_nodes_shard(n)) + CNK_UNCLEAN_TIMEOUT_MS * UINT64_C(1000000);
    ask(x, CNK_UNCLEAN_CLAIM, NULL);
    cnk_shard_peers_after(n, &x->due, 1);
    return 0;
}

void cnk_controller_unclean_stop(cnk_broker *broker) {
    recovery *x = broker->nodes ? broker->nodes->controller->unclean.driven : NULL;
    if (x == NULL || x->store.busy) return;
    fail(x, CHRONIK_ESHUTDOWN, "the node is stopping. " AGAIN);
    finish(x);
}
