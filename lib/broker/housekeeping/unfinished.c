/* See unfinished.h. Only the group's committed start proves that records are finished, and that their dead letters are
 * written (J6). A reset moves it back, so each deletion reads it again. The rounds of retention wait for no call: a
 * coordinator that is down must not keep other topics from freeing the disk. */
#include "broker/housekeeping/unfinished.h"

#include "broker/request/op_share_state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/retention_group.h"

typedef struct start_call {
    cnk_share_state_call op;
    cnk_unfinished *owner;
    cnk_shard *shard;
    uint64_t stream;
    cnk_log_keeper deletion;
    char group[];
} start_call;

static void limit_deletion(start_call *c, cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_share_state_request *read = &c->op.call;
    const int64_t log_start = cnk_log_start(cnk_replica_log(p->replica));
    cnk_log_keeper *k = &c->deletion;

    int64_t finished_end = log_start;
    if (read->head.error == 0 && read->ret.start > log_start) finished_end = read->ret.start;

    const bool is_blocked = finished_end < k->start;
    if (is_blocked) {
        const double part = (double)(finished_end - log_start) / (double)(k->start - log_start);
        k->freed = (uint64_t)((double)k->freed * part); /* an estimate, for the metrics */
        k->start = finished_end;
    }

    CNK_ASSERT(k->start <= finished_end);
    c->owner->allowed(p, topic, k, is_blocked);
}

static void call_free(start_call *c) {
    cnk_map_remove(&c->owner->calls, c->stream);
    cnk_shard_release(c->shard);
    cnk_free(c);
}

static void on_read(cnk_share_state_call *op) {
    start_call *c = CNK_CONTAINER(op, start_call, op);
    cnk_partition *p = cnk_shard_partition(c->shard, c->stream);
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(c->shard->image, &op->call.topic_id);

    const bool runs = !c->shard->stopping && !c->shard->fenced;
    const bool leads = cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER;
    if (runs && leads && topic && cnk_meta_retention_group_is(topic, c->group)) limit_deletion(c, p, topic);

    cnk_broker_share_state_end(op);
    call_free(c);
}

void cnk_housekeeping_unfinished_check(cnk_unfinished *u, cnk_partition *p, const char *group,
                                       const cnk_log_keeper *deletion) {
    if (cnk_map_get(&u->calls, p->stream)) return;

    const size_t size = strlen(group) + 1;
    start_call *c = cnk_malloc(sizeof *c + size);
    if (c == NULL || cnk_map_put(&u->calls, p->stream, c) != 0) {
        cnk_free(c);
        return;
    }

    *c = (start_call){.op.done = on_read, .owner = u, .shard = p->shard, .stream = p->stream, .deletion = *deletion};
    memcpy(c->group, group, size);
    c->op.call = (cnk_share_state_request){.head = {.kind = CNK_SHARE_STATE_READ, .key = cnk_text_of(c->group)},
                                           .topic_id = p->topic_id,
                                           .partition = p->number};

    cnk_shard_hold(p->shard);
    const int rc = cnk_broker_share_state(p->shard, &c->op);
    if (rc == CNK_DONE)
        on_read(&c->op);
    else if (rc < 0)
        call_free(c);
}
