/* Measures a partition, also one of a deleted topic, and walks its log as retention would (log/keep.c).
 *
 * A job walks the cold tier, and the owner goes on through the WAL. Without a limit, neither is walked.
 *
 * Owner: each part's current shard, by message. */
#include "broker/request/measure.h"

#include "broker/request/forward_partitions.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/peers.h"
#include "broker/shard/route.h"
#include "platform/base/mem.h"

typedef struct walk { /* through one part's cold tier */
    chronik_job job;
    cnk_measure_part *part;
    cnk_log_keeper keeper;
    int64_t end;
    int error;
} walk;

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
    if (p == NULL || p->gone) return CHRONIK_EUNKNOWNTOPIC;
    if (p->replica == NULL || cnk_shard_peers_halted(p)) return CHRONIK_ESTORAGE;
    if (p->shard->broker->nodes && cnk_replica_role_of(p->replica) == CNK_ROLE_ELECTED) /* R7 */
        return CHRONIK_EOFFSETUNAVAILABLE;
    return cnk_shard_route_leads(p, -1, &part->route.leader);
}

/* Walks the batches in the WAL, unless an older batch stays. */
static void conclude(cnk_measure_part *part, const cnk_log *log, cnk_log_keeper *k) {
    const int64_t start = cnk_log_start(log), end = cnk_log_high_watermark(log);
    for (int64_t from = -1; k->oldest_ms < 0 && from < k->start && k->start < end;) {
        from = k->start;
        cnk_log_find_kept(log, end, k);
    }
    part->offsets = end - start;
    part->bytes = cnk_log_bytes(log);
    part->expiring_offsets = k->start > start ? k->start - start : 0;
    part->expiring_bytes = k->freed < part->bytes ? k->freed : part->bytes;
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
