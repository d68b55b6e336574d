/* Finds the offsets of a scan (E16): first the leaders', then those of this node's replicas.
 *
 * A replica serves the committed records that it has. It serves none if it has deleted more than its leader, or if the
 * topic is compacted, since each replica compacts in its own time.
 *
 * All searches of a partition go to its query replica, so that one serves a compacted topic too, if it has every record.
 * It usually lacks the newest ones only for a moment. A search waits for them, which spares the leader a read.
 *
 * Owner: the caller's shard. */
#include "broker/service/bounds.h"

#include "broker/shard/op_peers.h"
#include "broker/shard/op_shard.h"
#include "broker/shard/query_replica.h"
#include "platform/base/mem.h"

enum { LEADER_START, LEADER_END, REPLICA_START, REPLICA_END, STEPS };
enum { WAIT_NS = 2000000, WAITS_MAX = 25 };

static void ask(cnk_service_bounds *op);

static const cnk_meta_topic *topic_of(const cnk_service_bounds *op, const cnk_route *route) {
    const cnk_meta_image *image = cnk_shard_image(op->shard);
    return route->topic.p ? cnk_meta_topic_by_name(image, route->topic.p, route->topic.len)
                          : cnk_meta_topic_by_id(image, &route->topic_id);
}

static bool is_compacted(const cnk_service_bounds *op, const cnk_route *route) {
    const cnk_meta_topic *topic = topic_of(op, route);
    return topic && topic->settings.compact;
}

static bool is_searcher(const cnk_service_bounds *op, const cnk_route *route) {
    const cnk_meta_topic *topic = op->patient ? topic_of(op, route) : NULL;
    return topic && route->partition < topic->partition_count &&
           cnk_shard_query_searcher(op->shard, topic, route->partition) == op->shard->broker->options.node_id;
}

static bool may_serve(const cnk_service_bounds *op, const cnk_service_bound *b, int64_t start) {
    return start <= b->start && (!is_compacted(op, &b->route) || is_searcher(op, &b->route));
}

static bool is_unanswered(int error) {
    return error == CHRONIK_ELEADERUNAVAILABLE || error == CHRONIK_ETIMEDOUT || error == CHRONIK_ENOTLEADER ||
           error == CHRONIK_EAGAIN;
}

static bool in_cluster(const cnk_service_bounds *op) { return cnk_broker_cluster(cnk_shard_broker(op->shard)) != NULL; }

static bool is_asked(const cnk_service_bounds *op, const cnk_service_bound *b) {
    return b->error == 0 && (op->step <= LEADER_END ? b->unconfirmed == 0 : b->local_end > 0);
}

static void take_offsets(cnk_service_bound *b, const cnk_list_offsets_part *p) {
    b->end = p->offset;
    if (p->timestamp != CNK_OFFSET_BOUNDS) return;
    b->start = p->start;
    b->high_watermark = p->offset;
    b->newest_ms = p->record_timestamp;
    b->behind_ms = p->behind_ms;
}

static void take(const cnk_service_bounds *op, cnk_service_bound *b, const cnk_list_offsets_part *p) {
    if (op->step <= LEADER_END) {
        if (in_cluster(op) && is_unanswered(p->error))
            b->unconfirmed = p->error;
        else
            b->error = p->error;
        take_offsets(b, p);
    } else if (b->unconfirmed) {
        b->error = p->error;
        take_offsets(b, p);
    } else if (p->error || (op->step == REPLICA_START && !may_serve(op, b, p->start))) {
        b->local_end = 0;
    } else {
        b->local_end = p->offset;
    }
}

static bool lags(const cnk_service_bounds *op, const cnk_service_bound *b) {
    return is_asked(op, b) && !b->unconfirmed && b->local_end < b->end;
}

static void on_waited(void *arg) {
    cnk_service_bounds *op = arg;
    const chronik_loop *loop = cnk_shard_loop(op->shard);
    loop->ops->timer_free(loop->self, op->timer);
    ask(op);
}

/* True: the replicas' ends are asked again. */
static bool wait_for_replicas(cnk_service_bounds *op) {
    const chronik_loop *loop = cnk_shard_loop(op->shard);
    bool any = false;
    for (const cnk_service_bound *b = op->parts; b < op->parts + op->part_count; b++)
        any |= lags(op, b) && is_searcher(op, &b->route);
    if (any && op->waits++ < WAITS_MAX && loop->ops->timer_new(loop->self, on_waited, op, &op->timer) == 0) {
        loop->ops->timer_set(loop->self, op->timer, loop->ops->now_ns(loop->self) + WAIT_NS);
        return true;
    }
    for (cnk_service_bound *b = op->parts; b < op->parts + op->part_count; b++)
        if (lags(op, b) && is_compacted(op, &b->route)) b->local_end = 0; /* the leader may have dropped tombstones */
    return false;
}

static void answered(cnk_list_offsets *list) {
    cnk_service_bounds *op = CNK_CONTAINER(list, cnk_service_bounds, list);
    for (size_t i = 0, n = 0; i < op->part_count; i++)
        if (is_asked(op, &op->parts[i])) take(op, &op->parts[i], &list->parts[n++]);
    if (op->patient && op->step == REPLICA_END && wait_for_replicas(op)) return;
    if (++op->step < (in_cluster(op) ? STEPS : REPLICA_START)) {
        ask(op);
        return;
    }
    cnk_free(list->parts);
    op->done(op);
}

static void ask(cnk_service_bounds *op) {
    const chronik_loop *loop = cnk_shard_loop(op->shard);
    const bool leaders = op->step <= LEADER_END && in_cluster(op);
    const bool ends = op->step == LEADER_END || op->step == REPLICA_END;
    cnk_list_offsets_part *parts = op->list.parts;
    size_t count = 0;
    for (size_t i = 0; i < op->part_count; i++)
        if (is_asked(op, &op->parts[i]))
            parts[count++] = (cnk_list_offsets_part){.route = op->parts[i].route,
                                                     .leader_epoch = -1,
                                                     .timestamp = ends ? CNK_OFFSET_LATEST : CNK_OFFSET_BOUNDS};
    op->asking = *op->context;
    op->asking.deadline_ns = loop->ops->now_ns(loop->self) + CNK_SERVICE_LEADER_WAIT_MS * UINT64_C(1000000);
    if (!leaders) op->asking.anywhere = CNK_ANYWHERE_NO;
    op->list = (cnk_list_offsets){.context = &op->asking,
                                  .read_committed = true,
                                  .any_replica = !leaders,
                                  .current = leaders && ends,
                                  .parts = parts,
                                  .part_count = count,
                                  .done = answered};
    const int rc = count > 0 ? cnk_broker_list_offsets(op->shard, &op->list) : CNK_DONE;
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < count; i++) parts[i].error = rc;
    answered(&op->list);
}

void cnk_service_bounds_find(cnk_shard *shard, cnk_service_bounds *op) {
    op->shard = shard;
    op->step = LEADER_START;
    op->waits = 0;
    op->list.parts = cnk_calloc(op->part_count + 1, sizeof *op->list.parts);
    for (size_t i = 0; i < op->part_count; i++)
        op->parts[i] = (cnk_service_bound){
            .route = op->parts[i].route, .error = op->list.parts ? 0 : CHRONIK_ENOMEM, .local_end = INT64_MAX};
    if (op->list.parts)
        ask(op);
    else
        op->done(op);
}

void cnk_service_bounds_cancel(cnk_service_bounds *op) { cnk_broker_list_offsets_cancel(&op->list); }
