/* Measures a partition, also one of a deleted topic, and walks its log as retention would (log/keep.c).
 *
 * A job walks the cold tier, and the owner goes on through the WAL. Without a limit, neither is walked.
 *
 * Owner: each part's current shard, by message. */
#include "broker/request/measure.h"

#include "broker/request/forward_partitions.h"
#include "broker/request/op_share_state.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/peers.h"
#include "broker/shard/route.h"
#include "platform/base/mem.h"
#include "replication/meta/retention_group.h"

typedef struct walk { /* through one part's cold tier */
    chronik_job job;
    cnk_measure_part *part;
    cnk_log_keeper keeper;
    int64_t end;
    int error;
} walk;

typedef struct start_call { /* for the start offset of the topic's retention.group */
    cnk_share_state_call op;
    cnk_measure_part *part;
    int64_t log_start;
    char group[];
} start_call;

static void run_at_owner(chronik_post *post);

static void finish(cnk_op *head) {
    cnk_measure *op = CNK_CONTAINER(head, cnk_measure, head);
    op->done(op);
}

int cnk_request_measure_find(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                             const cnk_meta_topic **ret_topic) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(home->image, &route->topic_id);
    if (topic == NULL || !topic->deleted) return cnk_shard_route_find(home, context, right, route, ret_topic);
    const cnk_text name = {topic->name, topic->name_len};
    const int rc = cnk_request_forward_needs(context, right, CNK_RESOURCE_TOPIC, name);
    if (rc != 0) return rc;
    if (route->partition < 0 || route->partition >= topic->partition_count) return CHRONIK_EUNKNOWNTOPIC;
    const cnk_meta_partition *p = &topic->partitions[route->partition];
    route->stream = p->stream;
    route->owner = cnk_shard_owner(home->broker, p->stream);
    route->leader = cnk_leader_of(p->leader);
    *ret_topic = topic;
    return cnk_shard_has(home, p) || route->leader.id == home->broker->options.node_id ? 0 : CHRONIK_ENOTLEADER;
}

int cnk_broker_measure(cnk_shard *shard, cnk_measure *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    cnk_op_begin(&op->head, shard, finish);
    for (cnk_measure_part *part = op->parts; part < op->parts + op->part_count; part++) {
        const cnk_meta_topic *topic = NULL;
        part->op = op;
        part->barrier.passed = false;
        part->error = cnk_request_measure_find(shard, op->context, CNK_RIGHT_DESCRIBE, &part->route, &topic);
        if (part->error != 0) {
            cnk_request_forward_measure(part);
            continue;
        }
        op->head.open++;
        part->post.run = run_at_owner;
        cnk_shard_post(shard, part->route.owner, &part->post);
    }
    return cnk_op_begun(&op->head);
}

void cnk_broker_measure_cancel(cnk_measure *op) { cnk_request_forward_parts_cancel(&op->head); }

static void run_at_home(chronik_post *post) {
    cnk_measure_part *part = CNK_CONTAINER(post, cnk_measure_part, post);
    if (part->error != 0) cnk_request_forward_measure(part);
    cnk_op_part_home(&part->op->head);
}

static void answer(cnk_measure_part *part, int error) {
    part->error = error;
    part->post.run = run_at_home;
    cnk_shard_post(part->route.owner, part->op->head.home, &part->post);
}

/* ---- at the owner ----------------------------------------------------------------------------------------------- */

static int find_leader(cnk_measure_part *part, cnk_partition **ret_partition) {
    cnk_partition *p = *ret_partition = cnk_shard_partition(part->route.owner, part->route.stream);
    if (p == NULL || p->life == CNK_LIFE_DROPPING) return CHRONIK_EUNKNOWNTOPIC;
    if (p->replica == NULL || cnk_shard_peers_halted(p)) return CHRONIK_ESTORAGE;
    if (p->shard->broker->nodes && cnk_replica_role_of(p->replica) == CNK_ROLE_ELECTED) /* R7 */
        return CHRONIK_EOFFSETUNAVAILABLE;
    return cnk_shard_route_leads(p, -1, &part->route.leader);
}

/* The bytes are an estimate. */
static void limit_expiry(cnk_measure_part *part, int64_t finished) {
    if (finished >= part->expiring_offsets) return;

    part->expiring_bytes = (uint64_t)((double)part->expiring_bytes * (double)finished / (double)part->expiring_offsets);
    part->expiring_offsets = finished;
}

/* Without the coordinator's response, all jobs may be finished: a preview must not understate a deletion. */
static void on_group_start(cnk_share_state_call *op) {
    start_call *c = CNK_CONTAINER(op, start_call, op);
    cnk_shard *owner = c->part->route.owner;
    const bool has_states = cnk_meta_topic_by_name(owner->image, CNK_COORD_SHARE_TOPIC, strlen(CNK_COORD_SHARE_TOPIC));

    if (op->call.head.error == 0)
        limit_expiry(c->part, op->call.ret.start > c->log_start ? op->call.ret.start - c->log_start : 0);
    else if (op->call.head.error == CHRONIK_ENOTFOUND || !has_states)
        limit_expiry(c->part, 0);

    answer(c->part, 0);
    cnk_broker_share_state_end(op);
    cnk_free(c);
    cnk_shard_release(owner);
}

static void spare_unfinished(cnk_measure_part *part, const char *group, int64_t log_start) {
    const size_t size = strlen(group) + 1;
    start_call *c = cnk_malloc(sizeof *c + size);
    if (c == NULL) {
        answer(part, CHRONIK_ENOMEM);
        return;
    }

    *c = (start_call){.op.done = on_group_start, .part = part, .log_start = log_start};
    memcpy(c->group, group, size);
    c->op.call = (cnk_share_state_request){.head = {.kind = CNK_SHARE_STATE_READ, .key = cnk_text_of(c->group)},
                                           .topic_id = part->route.topic_id,
                                           .partition = part->route.partition};

    const int rc = cnk_broker_share_state(part->route.owner, &c->op);
    if (rc < 0) {
        cnk_free(c);
        answer(part, rc);
        return;
    }

    cnk_shard_hold(part->route.owner);
    if (rc == CNK_DONE) on_group_start(&c->op);
}

/* Walks the batches in the WAL, unless an older batch stays. */
static void conclude(cnk_measure_part *part, const cnk_log *log, cnk_log_keeper *k) {
    const int64_t start = cnk_log_start(log), end = cnk_log_high_watermark(log);
    for (int64_t from = -1; k->oldest_ms < 0 && from < k->start && k->start < end;) {
        from = k->start;
        cnk_log_find_kept(log, end, k);
    }
    part->start = start;
    part->offsets = end - start;
    part->bytes = cnk_log_bytes(log);
    part->expiring_offsets = k->start > start ? k->start - start : 0;
    part->expiring_bytes = k->freed < part->bytes ? k->freed : part->bytes;

    const cnk_meta_topic *topic = cnk_meta_topic_by_id(part->route.owner->image, &part->route.topic_id);
    const char *group = topic ? cnk_meta_retention_group(topic) : NULL;
    if (group && part->expiring_offsets > 0)
        spare_unfinished(part, group, start);
    else
        answer(part, 0);
}

static int64_t walk_step(chronik_job *job) {
    walk *w = CNK_CONTAINER(job, walk, job);
    const cnk_log_cold *cold = w->part->route.owner->broker->options.cold;
    w->error = cold->find_kept(cold->self, w->part->route.stream, w->end, &w->keeper, NULL);
    return CHRONIK_JOB_DONE;
}

static void walk_done(chronik_job *job) {
    walk *w = CNK_CONTAINER(job, walk, job);
    cnk_shard *owner = w->part->route.owner;
    cnk_partition *p = NULL;
    const int error = w->error != 0 ? CHRONIK_ESTORAGE : find_leader(w->part, &p);
    if (error != 0)
        answer(w->part, error);
    else
        conclude(w->part, cnk_replica_log(p->replica), &w->keeper);
    cnk_free(w);
    cnk_shard_release(owner);
}

static void measure(cnk_measure_part *part, const cnk_log *log) {
    cnk_shard *owner = part->route.owner;
    const int64_t now_ms = cnk_shard_wall_ms(owner), start = cnk_log_start(log);
    const int64_t end = cnk_log_high_watermark(log), cold_end = cnk_log_cold_end(log);
    const bool by_age = part->retention_ms >= 0 && now_ms > part->retention_ms;
    const bool by_size = part->retention_bytes >= 0 && cnk_log_bytes(log) > (uint64_t)part->retention_bytes;
    const cnk_log_keep keep = {by_age ? now_ms - part->retention_ms : 0,
                               by_size ? (uint64_t)part->retention_bytes : UINT64_MAX};
    cnk_log_keeper keeper = cnk_log_keeper_of(&keep, start, cnk_log_wal_bytes(log, start));
    if ((!by_age && !by_size) || owner->broker->options.cold == NULL || start >= cold_end) {
        conclude(part, log, &keeper);
        return;
    }
    walk *w = cnk_malloc(sizeof *w);
    if (w == NULL) {
        answer(part, CHRONIK_ENOMEM);
        return;
    }
    *w = (walk){.job = {.loop = owner->loop, .step = walk_step, .done = walk_done},
                .part = part,
                .keeper = keeper,
                .end = cold_end < end ? cold_end : end};
    cnk_shard_hold(owner);
    owner->broker->io->jobs_ops->submit(owner->broker->io->jobs, CHRONIK_LANE_READ, &w->job);
}

static void run_at_owner(chronik_post *post) {
    cnk_measure_part *part = CNK_CONTAINER(post, cnk_measure_part, post);
    cnk_partition *p = NULL;
    const int error = part->route.owner->stopping ? CHRONIK_ESHUTDOWN : find_leader(part, &p);
    if (error != 0)
        answer(part, error);
    else if (!cnk_shard_early_ack_hold(p, &part->barrier, post))
        measure(part, cnk_replica_log(p->replica));
}
