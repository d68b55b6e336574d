/* Producer ids. Each shard hands them out from a durable block, and gets the next block through shard 0.
 *
 * A block is committed before its first id is used, so no id is given out twice. Ids that a shard has not used when it
 * stops are lost, which does no harm.
 *
 * In a cluster a shard asks for the next block ahead of need. So at least half a block of new producers can begin while the
 * metadata has no majority.
 *
 * Owner: the shard's thread. */
#include "broker/coord/txn_request.h"
#include "broker/request/op_producer_ids.h"
#include "broker/request/producer_ids.h"
#include "broker/request/state.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"
#include "replication/meta/producer_floor.h"

typedef struct remote_block {
    cnk_cluster_call call;
    cnk_shard *shard;
} remote_block;

static bool give(cnk_init_producer *op);
static void ask(cnk_shard *shard);
static void run_on_first(chronik_post *post);
static void run_answer(chronik_post *post);
static void committed(cnk_wait *wait, int code);

int cnk_broker_init_producer(cnk_shard *shard, cnk_init_producer *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    op->shard = shard;
    op->error = 0;
    op->ret_producer_id = -1;
    op->ret_producer_epoch = -1;
    cnk_list_init(&op->node);
    if (op->transactional_id.p) {
        op->error = CHRONIK_ETXNIDAUTH;
        return CNK_DONE;
    }
    if (give(op)) return CNK_DONE;
    cnk_list_push_back(&shard->request->producer_ids.waiting, &op->node); /* bounded: one for each connection */
    ask(shard);
    return CNK_PENDING;
}

void cnk_broker_init_producer_cancel(cnk_init_producer *op) {
    if (!cnk_list_linked(&op->node)) return;
    cnk_list_remove(&op->node);
    op->error = CHRONIK_ECANCELED;
    op->done(op);
}

void cnk_producers_stop(cnk_shard *shard) {
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->request->producer_ids.waiting)) != NULL;) {
        cnk_init_producer *op = CNK_CONTAINER(node, cnk_init_producer, node);
        op->error = CHRONIK_ESHUTDOWN;
        op->done(op);
    }
}

void cnk_producer_ids_discard(cnk_shard *shard) {
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    ids->next = ids->end;
    ids->spare_end = 0;
}

void cnk_producer_ids_round(cnk_shard *shard) {
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    const bool runs_low = ids->end - ids->next < CNK_META_PRODUCER_BLOCK / 2;
    if (runs_low && ids->spare_end == 0 && !shard->fenced && cnk_shard_controller(shard) >= 0) ask(shard);
}

static bool give(cnk_init_producer *op) {
    cnk_shard *shard = op->shard;
    const int64_t floor = cnk_meta_producer_floor(shard->image->next_producer_id); /* older blocks are fenced */
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    if (ids->next < floor) ids->next = ids->end;
    if (ids->spare_end - CNK_META_PRODUCER_BLOCK < floor) ids->spare_end = 0;
    if (ids->next >= ids->end) {
        if (ids->spare_end == 0) return false;
        ids->end = ids->spare_end;
        ids->next = ids->end - CNK_META_PRODUCER_BLOCK;
        ids->spare_end = 0;
    }
    op->ret_producer_id = ids->next++;
    op->ret_producer_epoch = 0;
    return true;
}

static void ask(cnk_shard *shard) {
    cnk_shard *first = &shard->broker->shards[0];
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    if (ids->asked) return;
    ids->asked = true;
    ids->post.run = run_on_first;
    cnk_shard_post(shard, first, &ids->post);
}

int cnk_producer_block(cnk_broker *broker, cnk_block_purpose purpose, cnk_wait *wait, int64_t *ret_from,
                       uint32_t *ret_epoch_floor) {
    cnk_publisher *pub = broker->publisher;
    cnk_meta_command command;
    uint64_t index = 0;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    *ret_epoch_floor = purpose == CNK_BLOCK_PLAIN ? 0 : cnk_shard_recovery_term(broker, head);
    *ret_from = cnk_meta_producer_next(head->next_producer_id, cnk_shard_producer_floor(broker));
    if (purpose == CNK_BLOCK_FENCES) *ret_from = cnk_meta_producer_leap(*ret_from);
    if (*ret_from < 0 || *ret_from > INT64_MAX - CNK_META_PRODUCER_BLOCK) {
        cnk_shard_notice(&broker->shards[0], CHRONIK_EPOLICY,
                         "the producer ids are used up; mirror the topics to a new cluster");
        return CHRONIK_EPOLICY;
    }

    cnk_meta_command_init(&command);
    if (*ret_epoch_floor > 0) cnk_meta_command_epoch_floor(&command, head, *ret_epoch_floor);
    cnk_meta_command_producer_block(&command, *ret_from + CNK_META_PRODUCER_BLOCK);
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);
    if (rc == 0) cnk_publisher_when_committed(pub, wait, index);
    return rc;
}

static void fence_ended(cnk_producer_fence *fence, int code) {
    fence->busy = false;
    atomic_store(&fence->done, code == 0);
}

static void fence_committed(cnk_wait *wait, int code) {
    fence_ended(CNK_CONTAINER(wait, cnk_producer_fence, wait), code);
}

static void fence_answered(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_producer_fence *fence = CNK_CONTAINER(call, cnk_producer_fence, call);
    (void)cnk_read_le64(&answer);
    fence->epoch_floor = cnk_read_le32(&answer);

    fence_ended(fence, code);
}

/* The question for a block has one byte then, its purpose. The answer has le64 first id · le32 epoch floor. */
void cnk_producer_fence_try(cnk_broker *broker, cnk_producer_fence *fence) {
    const int32_t leader = cnk_broker_controller(broker);
    uint8_t byte;
    cnk_writer question;
    int64_t from;
    if (fence->busy || atomic_load(&fence->done) || leader < 0) return;

    const bool has_transactions =
        cnk_meta_topic_by_name(broker->shards[0].image, CNK_COORD_TXN_TOPIC, sizeof CNK_COORD_TXN_TOPIC - 1) != NULL;
    const cnk_block_purpose purpose = has_transactions ? CNK_BLOCK_FENCES : CNK_BLOCK_NUMBERS;
    cnk_writer_fixed(&question, &byte, sizeof byte);
    cnk_write_u8(&question, (uint8_t)purpose);
    fence->call.done = fence_answered;
    fence->wait.run = fence_committed;
    fence->busy = true;
    const int rc = leader == broker->options.node_id
                       ? cnk_producer_block(broker, purpose, &fence->wait, &from, &fence->epoch_floor)
                       : cnk_cluster_ask(broker->nodes->cluster, leader, CNK_ASK_PRODUCER_IDS, &question, &fence->call);
    if (rc != 0) fence->busy = false;
}

/* Kafka's word for a block that has not come yet: clients ask again. */
static int later(int code) {
    return code == CHRONIK_ENOTCONTROLLER || code == CHRONIK_ECLOSED ? CHRONIK_ECOORDINATORLOADING : code;
}

static void given(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_shard *shard = CNK_CONTAINER(call, remote_block, call)->shard;
    shard->request->producer_ids.from = (int64_t)cnk_read_le64(&answer);
    cnk_free(CNK_CONTAINER(call, remote_block, call));
    committed(&shard->request->producer_ids.wait, later(code ? code : answer.error));
}

/* On shard 0: the block is taken in the metadata, here or at their leader. */
static void run_on_first(chronik_post *post) {
    cnk_shard *shard = CNK_CONTAINER(post, cnk_request_shard, producer_ids.post)->shard;
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    ids->wait.run = committed;
    if (shard->broker->nodes) {
        remote_block *b = cnk_calloc(1, sizeof *b);
        if (b == NULL) {
            committed(&ids->wait, CHRONIK_ENOMEM);
            return;
        }
        b->call.done = given;
        b->shard = shard;
        if (cnk_shard_rpc_producer_ids(shard->broker, &b->call)) return;
        cnk_free(b);
    }
    const int rc = cnk_producer_block(shard->broker, CNK_BLOCK_PLAIN, &ids->wait, &ids->from, &(uint32_t){0});
    if (rc != 0) committed(&ids->wait, later(rc));
}

static void committed(cnk_wait *wait, int code) {
    cnk_shard *shard = CNK_CONTAINER(wait, cnk_request_shard, producer_ids.wait)->shard;
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    ids->code = code;
    ids->post.run = run_answer;
    if (shard->index == 0) /* never inside the asking call */
        shard->loop->ops->defer(shard->loop->self, &ids->post);
    else
        shard->loop->ops->post(shard->loop->self, &ids->post);
}

static void run_answer(chronik_post *post) {
    cnk_shard *shard = CNK_CONTAINER(post, cnk_request_shard, producer_ids.post)->shard;
    struct cnk_producer_ids *ids = &shard->request->producer_ids;
    int code = ids->code;
    ids->asked = false;
    if (code == 0) ids->spare_end = ids->from + CNK_META_PRODUCER_BLOCK;
    while (!cnk_list_empty(&ids->waiting)) {
        cnk_init_producer *op = CNK_CONTAINER(ids->waiting.next, cnk_init_producer, node);
        if (code == 0 && !give(op)) {
            ask(shard);
            return;
        }
        cnk_list_remove(&op->node);
        op->error = code;
        op->done(op);
    }
}
