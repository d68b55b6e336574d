/* Asks each coordinator of transactions in turn, until it has nothing left to end (coord/txn_local.h).
 *
 * So the first read sees every commit that was decided before a crash, and no producer that died with the process holds
 * readers back. Then waits for the backlog of files, if there is one (tier/backlog.h).
 * A shared directory's server also waits until the groups are loaded, since its clients' consumers commit at once.
 *
 * The wait is bounded, since a node with a full disk must still start. */
#include "node/wiring/settle.h"

#include "broker/coord/txn_local.h"
#include "broker/core/broker.h"
#include "node/runtime/state.h"
#include "node/wiring/node.h"
#include "platform/base/mem.h"
#include "storage/tier/backlog.h"

enum { AGAIN_MS = 2, PATIENCE_MS = 10000 };
#define NS_OF_MS UINT64_C(1000000)

typedef struct node_settling {
    chronik_node *node;
    void (*done)(chronik_node *node);
    chronik_timer *timer;
    uint64_t until_ns;
    cnk_context context;
    cnk_txn_call op;
    cnk_group_call group_op;
    int32_t partition;
    int32_t groups_left; /* the coordinators of groups that may still be loading */
    bool asking, asks_group, has_backlog;
} node_settling;

static void go_on(void *arg);

static void release(chronik_node *node) {
    node->loops[0]->ops->timer_free(node->loops[0]->self, node->settling->timer);
    cnk_free(node->settling);
    node->settling = NULL;
}

static void give_up(chronik_node *node, const char *why) {
    cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                    "transactions of the last run may not have ended yet, since %s. Until they have, readers may miss "
                    "the newest records",
                    why);
}

static void answered(cnk_txn_call *op) {
    node_settling *s = op->arg;
    const chronik_loop *loop = s->node->loops[0];
    const int error = op->call.head.error;
    const bool again =
        error == CHRONIK_ECONCURRENTTXN || error == CHRONIK_ECOORDINATORLOADING || error == CHRONIK_ECANCELED;
    cnk_broker_txn_end(op);
    s->asking = false;
    s->partition += !again;
    if (again)
        loop->ops->timer_set(loop->self, s->timer, loop->ops->now_ns(loop->self) + AGAIN_MS * NS_OF_MS);
    else
        go_on(s);
}

static void ask(node_settling *s) {
    s->op = (cnk_txn_call){.context = &s->context,
                           .call = {.head = {.kind = CNK_TXN_LIST}, .client_version = CNK_TXN_LIST_SETTLE},
                           .partition = s->partition,
                           .done = answered,
                           .arg = s};
    s->asking = true;
    s->node->loops[0]->ops->timer_set(s->node->loops[0]->self, s->timer, s->until_ns);
    if (cnk_broker_txn(s->node->rt.shards[0].broker, &s->op) != CNK_PENDING) answered(&s->op);
}

static void group_answered(cnk_group_call *op) {
    node_settling *s = op->arg;
    const chronik_loop *loop = s->node->loops[0];
    const bool again = op->call.head.error == CHRONIK_ECOORDINATORLOADING;

    cnk_broker_group_end(op);
    s->asking = s->asks_group = false;
    s->groups_left -= !again;
    loop->ops->timer_set(loop->self, s->timer, loop->ops->now_ns(loop->self) + (again ? AGAIN_MS * NS_OF_MS : 0));
}

static void ask_group(node_settling *s) {
    s->group_op = (cnk_group_call){.context = &s->context,
                                   .call = {.head = {.kind = CNK_GROUP_LIST}},
                                   .partition = s->groups_left - 1,
                                   .done = group_answered,
                                   .arg = s};
    s->asking = s->asks_group = true;
    s->node->loops[0]->ops->timer_set(s->node->loops[0]->self, s->timer, s->until_ns);
    if (cnk_broker_group(s->node->rt.shards[0].broker, &s->group_op) != CNK_PENDING) group_answered(&s->group_op);
}

static void cancel(node_settling *s) {
    if (s->asks_group)
        cnk_broker_group_cancel(&s->group_op);
    else
        cnk_broker_txn_cancel(&s->op);
}

static void go_on(void *arg) {
    node_settling *s = arg;
    chronik_node *node = s->node;
    void (*done)(chronik_node * node) = s->done;
    if (node->stop_begun) return;
    const bool more = s->partition < cnk_broker_txn_partitions(node->rt.shards[0].broker);
    const uint64_t now_ns = node->loops[0]->ops->now_ns(node->loops[0]->self);
    if (s->asking) { /* the time is over */
        cancel(s);
    } else if (more && now_ns < s->until_ns) {
        ask(s);
    } else if (s->groups_left > 0 && now_ns < s->until_ns) {
        ask_group(s);
    } else if (s->has_backlog && now_ns < s->until_ns && cnk_tier_backlog_lasts(node->rt.tier)) {
        node->loops[0]->ops->timer_set(node->loops[0]->self, s->timer, now_ns + AGAIN_MS * NS_OF_MS);
    } else {
        if (more) give_up(node, "the disk is slow or full");
        release(node);
        done(node);
    }
}

void cnk_node_settle(chronik_node *node, void (*done)(chronik_node *node)) {
    const chronik_loop *loop = node->loops[0];
    if (node->stop_begun || cnk_runtime_ready_known(&node->rt)) return;

    const bool is_single = node->rt.peer_count == 0, has_backlog = is_single && cnk_tier_backlog_take(node->rt.tier);
    const int32_t groups = node->shared ? cnk_broker_group_partitions(node->rt.shards[0].broker) : 0;
    cnk_tier_start(node->rt.tier);
    if (!is_single || (!has_backlog && groups == 0 && cnk_broker_txn_partitions(node->rt.shards[0].broker) == 0)) {
        done(node);
        return;
    }
    node_settling *s = cnk_calloc(1, sizeof *s);
    if (!s || loop->ops->timer_new(loop->self, go_on, s, &s->timer)) {
        cnk_free(s);
        give_up(node, "memory is short");
        done(node);
        return;
    }
    s->node = node;
    s->done = done;
    s->has_backlog = has_backlog;
    s->groups_left = groups;
    s->until_ns = loop->ops->now_ns(loop->self) + PATIENCE_MS * NS_OF_MS;
    node->settling = s;
    go_on(s);
}

bool cnk_node_settle_stop(chronik_node *node) {
    if (node->settling && node->settling->asking)
        cancel(node->settling);
    else if (node->settling)
        release(node);
    return !node->settling;
}
