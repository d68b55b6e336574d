/* Asks the coordinator whether a producer's transaction includes a partition, before the first batch of it is appended there.
 *
 *   a batch that would begin a transaction ──► claim ──call──► coordinator: verify, or add the partition ──► the batch is appended
 *                                                ▲ later batches of the producer wait behind it, in order
 *
 * A batch that is late must not begin a transaction that nobody ends: readers of committed records would wait for ever. So the answer counts
 * only if no marker of the producer has come meanwhile (cnk_request_verify_void); else it is asked for again. Between the answer and the append there is no
 * gap: batches that then wait for room lose what they have claimed with the next marker, too.
 * The answer is about one epoch. Batches of another epoch only keep their place, and then ask for themselves.
 *
 * A transaction names its partitions, and a deleted topic that can be restored still takes markers. So a coordinator that has not heard of
 * a newer topic of the name would end the transaction in the old one alone. Therefore it must know the claiming partition.
 *
 * Owner: the partition's shard. */
#include "broker/request/op_txns.h"
#include "broker/request/state.h"
#include "broker/request/txn_verify.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"

typedef struct claim {
    cnk_list node; /* in p->request->claims.open, while the partition is there */
    cnk_shard *shard;
    int64_t producer_id;
    int16_t epoch;
    bool stale;      /* a marker has come */
    uint64_t stream; /* which the coordinator must know; 0: the name is enough */
    cnk_list claimants;
    cnk_txn_call op;
    cnk_txn_partition partition;
    cnk_cluster_call call; /* where another node coordinates the transaction */
    char text[];           /* the transactional id, then the topic's name */
} claim;

static void ask(claim *c);
static void answered(cnk_txn_call *op);

static claim *find(const cnk_partition *p, int64_t producer_id) {
    CNK_LIST_EACH (node, &p->request->claims.open) {
        claim *c = CNK_CONTAINER(node, claim, node);
        if (c->producer_id == producer_id) return c;
    }
    return NULL;
}

static void end(claim *c, int code) {
    cnk_shard *shard = c->shard;
    cnk_list_remove(&c->node);
    while (!cnk_list_empty(&c->claimants)) {
        cnk_claimant *claimant = CNK_CONTAINER(cnk_list_pop_front(&c->claimants), cnk_claimant, node);
        claimant->run(claimant, claimant->epoch == c->epoch ? code : CNK_CLAIM_ANEW);
    }
    cnk_free(c);
    cnk_shard_release(shard);
}

static void told(claim *c, int error) {
    if (error == 0 && c->stale && cnk_list_linked(&c->node))
        ask(c);
    else
        end(c, error);
}

static void afar_answered(cnk_cluster_call *call, int code, cnk_reader answer) {
    (void)answer;
    told(CNK_CONTAINER(call, claim, call), code == CHRONIK_ECLOSED ? CHRONIK_ENOTCOORDINATOR : code);
}

static void ask(claim *c) {
    c->stale = false;
    c->partition.error = 0;
    c->call.done = afar_answered;
    if (cnk_shard_rpc_verify(c->shard, &c->op.call, c->stream, &c->call)) return;
    c->op.done = answered;
    const int rc = cnk_broker_txn(c->shard, &c->op);
    if (rc == CNK_PENDING) return;
    if (rc < 0) c->op.call.head.error = rc;
    answered(&c->op);
}

static void answered(cnk_txn_call *op) {
    claim *c = CNK_CONTAINER(op, claim, op);
    const int error = op->call.head.error ? op->call.head.error : c->partition.error;
    cnk_broker_txn_end(op);
    told(c, error);
}

bool cnk_request_verify_join(cnk_partition *p, int64_t producer_id, int16_t epoch, cnk_claimant *claimant) {
    claimant->epoch = epoch;
    claim *c = cnk_list_empty(&p->request->claims.open) ? NULL : find(p, producer_id);
    if (c) cnk_list_push_back(&c->claimants, &claimant->node);
    return c != NULL;
}

int cnk_request_verify_begin(cnk_partition *p, const cnk_claim *what, cnk_claimant *claimant) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(p->shard->image, &p->topic_id);
    if (topic == NULL) return CHRONIK_EUNKNOWNTOPIC;
    claim *c = cnk_calloc(1, sizeof *c + what->transactional_id.len + topic->name_len + 1);
    if (c == NULL) return CHRONIK_ENOMEM;
    c->shard = p->shard;
    if (topic->settings.undo_ms > 0 || p->shard->image->features[CNK_FEATURE_UNDO] > 0) c->stream = p->stream;
    c->producer_id = what->producer_id;
    c->epoch = claimant->epoch = what->producer_epoch;
    cnk_list_init(&c->claimants);
    memcpy(c->text, what->transactional_id.p, what->transactional_id.len);
    memcpy(c->text + what->transactional_id.len, topic->name, topic->name_len);
    c->partition =
        (cnk_txn_partition){.topic = {c->text + what->transactional_id.len, topic->name_len}, .partition = p->number};
    c->op = (cnk_txn_call){.partition = -1,
                           .call = {.head = {.kind = what->add ? CNK_TXN_ADD : CNK_TXN_VERIFY,
                                             .key = {c->text, what->transactional_id.len}},
                                    .client_version = what->add ? CNK_TXN_VERSION_2 : 0,
                                    .producer_id = what->producer_id,
                                    .producer_epoch = what->producer_epoch,
                                    .stream = c->stream,
                                    .partitions = &c->partition,
                                    .partition_count = 1}};
    cnk_list_push_back(&p->request->claims.open, &c->node);
    cnk_list_push_back(&c->claimants, &claimant->node);
    cnk_shard_hold(p->shard);
    ask(c);
    return 0;
}

void cnk_request_verify_void(cnk_partition *p, int64_t producer_id) {
    claim *c = cnk_list_empty(&p->request->claims.open) ? NULL : find(p, producer_id);
    if (c) c->stale = true;
}

/* The partition is gone, or leads no more: the answers find nobody. */
void cnk_request_verify_gone(cnk_partition *p, int code) {
    for (cnk_list *node; (node = cnk_list_pop_front(&p->request->claims.open)) != NULL;) {
        claim *c = CNK_CONTAINER(node, claim, node);
        while (!cnk_list_empty(&c->claimants)) {
            cnk_claimant *claimant = CNK_CONTAINER(cnk_list_pop_front(&c->claimants), cnk_claimant, node);
            claimant->run(claimant, code);
        }
    }
}
