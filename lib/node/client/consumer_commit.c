/* Commits: the group remembers how far the program is. What it has taken is noted on the caller's thread, and goes to the coordinator from
 * the consumer's shard.
 *
 * In a cluster a commit may be repeated. So they go one at a time, or an old one could land behind a new one (E7). */
#include "node/client/consumer_parts.h"

#include <string.h>

#include "node/client/call.h"
#include "node/client/consumer.h"
#include "node/client/producer.h"
#include "node/client/proxy.h"
#include "node/client/worker.h"
#include "node/runtime/runtime.h"

static void start_waiting(chronik_consumer *c);

static void answer(client_call *call) {
    cnk_group_call *op = call->u.group;
    int error = op->call.head.error;
    for (size_t i = 0; i < op->call.topic_count; i++) {
        const int own = op->call.topics[i].offsets[0].error;
        call->rows[i].error = error ? error : own;
    }
    for (size_t i = 0; i < op->call.topic_count && !error; i++) error = call->rows[i].error;
    cnk_broker_group_end(op);
    cnk_list_remove(&call->commit_link);
    if (cnk_list_empty(&call->consumer->commits)) cnk_client_member_commits_done(call->consumer);
    cnk_call_answer(call, error, NULL);
}

static void committed(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    chronik_consumer *c = call->consumer;
    const bool has_next = cnk_list_linked(&call->commit_link) && call->commit_link.next != &c->commits;
    const bool goes_on = has_next && !call->canceled; /* a stop cancels them all */
    answer(call);
    if (goes_on) start_waiting(c);
}

static void start(client_call *call) {
    cnk_client_commit_drop_deleted(call, &call->u.group->call);
    if (call->row_count > 0)
        cnk_service_group(&call->task, call->u.group, committed);
    else
        committed(&call->task);
}

/* Thousands of commits may end at once, so a loop starts them, and their steps do not nest. */
static void start_waiting(chronik_consumer *c) {
    if (c->is_starting_commits) return;

    cnk_client_consumer_ref(c); /* the last commit may be the last that holds it */
    c->is_starting_commits = true;
    while (!cnk_list_empty(&c->commits)) {
        client_call *first = CNK_CONTAINER(c->commits.next, client_call, commit_link);
        if (cnk_service_task_is_busy(&first->task)) break;
        start(first);
    }
    c->is_starting_commits = false;
    cnk_client_consumer_unref(c);
}

static void cancel(client_call *call) {
    if (cnk_service_task_is_busy(&call->task)) {
        cnk_service_task_cancel(&call->task);
    } else { /* it waits for an earlier commit */
        call->u.group->call.head.error = CHRONIK_ECANCELED;
        answer(call);
    }
}

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (!cnk_call_begin(call)) return;
    if (call->u.group->call.topic_count == 0) {
        cnk_call_answer(call, 0, NULL);
        return;
    }
    chronik_consumer *c = call->consumer;
    const bool waits = !cnk_list_empty(&c->commits);
    call->task = cnk_service_task_inner(call->shard->broker);
    cnk_list_init(&call->commit_link);
    if (cnk_client_consumer_in_cluster(c)) {
        call->context.deadline_ns = cnk_client_consumer_now(c) + CALL_TIMEOUT_MS * UINT64_C(1000000);
        cnk_list_push_back(&c->commits, &call->commit_link);
    }
    if (!waits) start(call);
}

static void commit_free(client_call *call) { cnk_client_consumer_unref(call->consumer); }

static bool is_taken(const client_slot *slot) { return slot->owned && slot->taken >= 0; }

int cnk_client_commit_fill(chronik_consumer *c, client_call *call, cnk_group_request *to) {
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
        topics[n] = (cnk_coord_topic){.name = {slot->topic, strlen(slot->topic)},
                                      .id = slot->topic_id,
                                      .offsets = &offsets[n],
                                      .offset_count = 1};
        call->rows[n] = CLIENT_ROW(slot->topic, slot->partition);
        call->rows[n++].offset = slot->taken;
    }
    call->row_count = n;
    to->head.kind = CNK_GROUP_OFFSET_COMMIT;
    to->head.key = (cnk_text){c->group, strlen(c->group)};
    to->instance_id = c->instance ? (cnk_text){c->instance, strlen(c->instance)} : (cnk_text){NULL, 0};
    to->version = 7;
    to->retention_ms = -1;
    to->topics = topics;
    to->topic_count = n;
    to->member_id = (cnk_text){id, strlen(id)};
    to->generation = c->member.generation;
    return 0;
}

void cnk_client_commit_drop_deleted(client_call *call, cnk_group_request *request) {
    const cnk_meta_image *image = cnk_shard_image(call->shard->broker);
    size_t kept = 0;
    for (size_t i = 0; i < request->topic_count; i++) {
        const cnk_uuid *id = &request->topics[i].id;
        if (!cnk_uuid_is_zero(id) && !cnk_meta_topic_by_id(image, id)) continue;
        call->rows[kept] = call->rows[i];
        request->topics[kept++] = request->topics[i];
    }
    request->topic_count = kept;
    if (call->row_count > kept) call->row_count = kept;
}

int chronik_consumer_commit(chronik_consumer *c, chronik_queue *queue, void *opaque) {
    if (!c || !queue || !c->group) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(c, CONSUMER_COMMIT, {0});
    if (cnk_forked(c->rt->process)) return CHRONIK_EFORKED;
    if (c->worker) return cnk_client_worker_commit(c->worker, queue, opaque);
    pthread_mutex_lock(&c->mutex);
    const bool gone = c->gone, in_transaction = c->txn.producer && c->txn.producer->sent;
    pthread_mutex_unlock(&c->mutex);
    if (gone) return CHRONIK_ESHUTDOWN;
    client_call *call;
    int rc = cnk_call_new(cnk_runtime_node(c->rt), CHRONIK_EVENT_COMMITTED, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    if (in_transaction)
        return cnk_call_refuse(call, CHRONIK_ETXNSTATE,
                               "the consumer's producer has an open transaction, and an abort could not undo this "
                               "commit. Commit the producer instead: that stores the offsets");
    call->u.group = cnk_arena_alloc(&call->arena, sizeof *call->u.group);
    if (!call->u.group) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }

    cnk_client_consumer_ref(c);
    call->consumer = c;
    call->shard = c->shard;
    call->cancel = cancel;
    call->free = commit_free;
    *call->u.group = (cnk_group_call){.context = &call->context, .partition = -1};
    pthread_mutex_lock(&c->mutex);
    rc = cnk_client_commit_fill(c, call, &call->u.group->call);
    pthread_mutex_unlock(&c->mutex);
    if (!rc) return cnk_call_send(call, run);
    cnk_call_free(call);
    return rc;
}
