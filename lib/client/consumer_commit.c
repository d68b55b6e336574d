/* Commits: the group remembers how far the program is. What it has taken is noted on the caller's thread, and goes to the coordinator from
 * the consumer's shard. */
#include <string.h>

#include "client/call.h"
#include "client/consumer.h"
#include "runtime/runtime.h"

static void committed(cnk_group_call *op) {
    client_call *call = op->arg;
    int error = op->call.head.error;
    for (size_t i = 0; i < op->call.topic_count; i++) {
        const int own = op->call.topics[i].offsets[0].error;
        call->rows[i].error = error ? error : own;
    }
    for (size_t i = 0; i < op->call.topic_count && !error; i++) error = call->rows[i].error;
    cnk_broker_group_end(op);
    cnk_call_answer(call, error, NULL);
}

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    cnk_group_call *op = &call->u.commit;
    if (!cnk_call_begin(call)) return;
    if (op->call.topic_count == 0) {
        cnk_call_answer(call, 0, NULL);
        return;
    }
    const int rc = cnk_broker_group(call->shard->broker, op);
    if (rc < 0) op->call.head.error = rc;
    if (rc != CNK_PENDING) committed(op);
}

static void cancel(client_call *call) { cnk_broker_group_cancel(&call->u.commit); }

static void commit_free(client_call *call) { cnk_client_consumer_unref(call->consumer); }

static bool is_taken(const client_slot *slot) { return slot->owned && slot->taken >= 0; }

/* With the mutex. */
static int take(chronik_consumer *c, client_call *call) {
    cnk_group_request *to = &call->u.commit.call;
    size_t count = 0, n = 0;
    CNK_LIST_EACH (l, &c->slots) count += is_taken(CNK_CONTAINER(l, client_slot, node));
    cnk_coord_topic *topics = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *topics);
    cnk_coord_offset *offsets = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *offsets);
    call->rows = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *call->rows);
    const char *id = c->member.id ? cnk_call_text(call, c->member.id, strlen(c->member.id)) : "";
    if (!topics || !offsets || !call->rows || !id) return CHRONIK_ENOMEM;
    CNK_LIST_EACH (l, &c->slots) {
        const client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (!is_taken(slot)) continue;
        offsets[n] = (cnk_coord_offset){.partition = slot->partition,
                                        .offset = slot->taken,
                                        .leader_epoch = -1,
                                        .timestamp_ms = -1,
                                        .metadata = {"", 0}};
        topics[n] =
            (cnk_coord_topic){.name = {slot->topic, strlen(slot->topic)}, .offsets = &offsets[n], .offset_count = 1};
        call->rows[n] = CLIENT_ROW(slot->topic, slot->partition);
        call->rows[n++].offset = slot->taken;
    }
    call->row_count = n;
    to->topics = topics;
    to->topic_count = n;
    to->member_id = (cnk_text){id, strlen(id)};
    to->generation = c->member.generation;
    return 0;
}

int chronik_consumer_commit(chronik_consumer *c, chronik_queue *queue, void *opaque) {
    if (!c || !queue || !c->group) return CHRONIK_EINVAL;
    if (cnk_forked(c->rt->process)) return CHRONIK_EFORKED;
    pthread_mutex_lock(&c->mutex);
    const bool gone = c->gone;
    pthread_mutex_unlock(&c->mutex);
    if (gone) return CHRONIK_ESHUTDOWN;
    client_call *call;
    int rc = cnk_call_new(cnk_runtime_node(c->rt), CHRONIK_EVENT_COMMITTED, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    cnk_client_consumer_ref(c);
    call->consumer = c;
    call->shard = c->shard;
    call->cancel = cancel;
    call->free = commit_free;
    call->u.commit = (cnk_group_call){.context = &call->context, .partition = -1, .done = committed, .arg = call};
    call->u.commit.call.head.kind = CNK_GROUP_OFFSET_COMMIT;
    call->u.commit.call.head.key = (cnk_text){c->group, strlen(c->group)};
    call->u.commit.call.instance_id = c->instance ? (cnk_text){c->instance, strlen(c->instance)} : (cnk_text){NULL, 0};
    call->u.commit.call.version = 7;
    call->u.commit.call.retention_ms = -1;
    pthread_mutex_lock(&c->mutex);
    rc = take(c, call);
    pthread_mutex_unlock(&c->mutex);
    if (!rc) return cnk_call_send(call, run);
    cnk_call_free(call);
    return rc;
}
