/* Describes partitions and the metadata's quorum. The shard that owns a partition answers for it at once, from memory.
 *
 * Owner: each part's current shard, by message. */
#include "broker/request/forward_partitions.h"
#include "broker/request/op_partitions.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/route.h"
#include "platform/base/mem.h"

static void run_at_owner(chronik_post *post);
static void run_at_home(chronik_post *post);
static void finish(cnk_op *head);

int cnk_broker_describe(cnk_shard *shard, cnk_describe *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    cnk_op_begin(&op->head, shard, finish);
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_describe_part *part = &op->parts[i];
        const cnk_meta_topic *topic = NULL;
        part->op = op;
        part->barrier.passed = false;
        part->bytes = 0;
        part->producers = NULL;
        part->producer_count = 0;
        part->error = cnk_shard_route_find(shard, op->context, op->producers ? CNK_RIGHT_READ : CNK_RIGHT_DESCRIBE,
                                           &part->route, &topic);
        if (part->error != 0) {
            cnk_request_forward_describe(part);
            continue;
        }
        op->head.open++;
        part->post.run = run_at_owner;
        cnk_shard_post(shard, part->route.owner, &part->post);
    }
    return cnk_op_begun(&op->head);
}

void cnk_broker_describe_cancel(cnk_describe *op) { cnk_request_forward_parts_cancel(&op->head); }

void cnk_broker_describe_end(cnk_describe *op) {
    for (size_t i = 0; i < op->part_count; i++) cnk_free((void *)(uintptr_t)op->parts[i].producers);
}

void cnk_broker_quorum(cnk_shard *shard, cnk_quorum *ret_quorum) {
    const cnk_broker *broker = shard->broker;
    const cnk_broker_options *o = &broker->options;
    const int32_t epoch = cnk_publisher_epoch(broker->publisher);
    *ret_quorum =
        (cnk_quorum){.leader = epoch < 0 ? -1 : o->node_id, .epoch = epoch, .commit_index = shard->image->version};
    ret_quorum->voters = (cnk_voters){1, {{o->node_id, o->directory_id}}};
    ret_quorum->index[0] = ret_quorum->commit_index;
    if (broker->nodes == NULL) return;
    if (shard->index > 0) {
        *ret_quorum = *shard->nodes->quorum;
        return;
    }
    const cnk_replica *meta = cnk_publisher_replica(broker->publisher);
    ret_quorum->leader = cnk_broker_controller(broker);
    ret_quorum->epoch = (int32_t)cnk_replica_term(meta);
    const cnk_voters *voters = &ret_quorum->voters;
    ret_quorum->voters = cnk_replica_config_of(meta)->new_;
    for (size_t i = 0; i < voters->count; i++) {
        ret_quorum->index[i] = ret_quorum->commit_index;
        if (voters->voter[i].node != o->node_id)
            (void)cnk_replica_match(meta, cnk_replica_member(&voters->voter[i]), &ret_quorum->index[i]);
    }
    cnk_shard_peers_observers(broker->nodes, &ret_quorum->observers, ret_quorum->observer_index);
}

static void run_at_owner(chronik_post *post) {
    cnk_describe_part *part = CNK_CONTAINER(post, cnk_describe_part, post);
    cnk_partition *p;
    part->error = cnk_shard_route_partition(part->route.owner, part->route.stream, &p);
    if (part->error == 0 && cnk_request_forwards(p->shard, part->op->context))
        part->error = cnk_shard_route_leads(p, -1, &part->route.leader);
    if (part->error == 0 && cnk_shard_early_ack_hold(p, &part->barrier, post)) return;
    if (part->error == 0) {
        const cnk_log *log = cnk_replica_log(p->replica);
        part->bytes = cnk_log_bytes(log);
        if (part->op->producers)
            part->error =
                cnk_log_producers_list(log, (cnk_log_producer **)(uintptr_t)&part->producers, &part->producer_count);
    }
    part->post.run = run_at_home;
    cnk_shard_post(part->route.owner, part->op->head.home, &part->post);
}

static void run_at_home(chronik_post *post) {
    cnk_describe_part *part = CNK_CONTAINER(post, cnk_describe_part, post);
    if (part->error != 0) cnk_request_forward_describe(part);
    cnk_op_part_home(&part->op->head);
}

static void finish(cnk_op *head) {
    cnk_describe *op = CNK_CONTAINER(head, cnk_describe, head);
    op->done(op);
}
