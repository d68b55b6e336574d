/* Asks each coordinator of transactions in turn, until it has nothing left to end (coord/txn_local.h).
 *
 * So the first read sees every commit that was decided before a crash, and no producer that died with the process holds
 * readers back. Then waits for the backlog of files, if there is one (tier/backlog.h).
 * A shared directory's server also waits until the groups are loaded, since its clients' consumers commit at once.
 *
 * The wait is bounded, since a node with a full disk must still start. */
#include "assembly/wiring/settle.h"

#include "broker/coord/txn_local.h"
#include "broker/service/task.h"
#include "node/runtime/state.h"
#include "assembly/wiring/node.h"
#include "platform/base/mem.h"
#include "storage/tier/backlog.h"

enum { AGAIN_MS = 2, PATIENCE_MS = 10000 };
#define NS_OF_MS INT64_C(1000000)

typedef struct node_settling {
    chronik_node *node;
    void (*done)(chronik_node *node);
    cnk_service_task task;
    uint64_t until_ns;
    cnk_context context;
    cnk_txn_call op;
    cnk_group_call group_op;
    int32_t partition;
    int32_t groups_left; /* the coordinators of groups that may still be loading */
    bool has_backlog;
} node_settling;

static void go_on(cnk_service_task *task);

static node_settling *settling_of(cnk_service_task *task) { return CNK_CONTAINER(task, node_settling, task); }

static void give_up(chronik_node *node, const char *why) {
    cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                    "transactions of the last run may not have ended yet, since %s. Until they have, readers may miss "
                    "the newest records",
                    why);
}

static void answered(cnk_service_task *task) {
    node_settling *s = settling_of(task);
    const int error = task->error;
    const bool again =
        error == CHRONIK_ECONCURRENTTXN || error == CHRONIK_ECOORDINATORLOADING || error == CHRONIK_ECANCELED;
    cnk_broker_txn_end(&s->op);
    s->partition += !again;
    if (again)
        cnk_service_sleep(task, AGAIN_MS, go_on);
    else
        go_on(task);
}

static void ask(node_settling *s, int64_t left_ms) {
    s->op = (cnk_txn_call){.context = &s->context,
                           .call = {.head = {.kind = CNK_TXN_LIST}, .client_version = CNK_TXN_LIST_SETTLE},
                           .partition = s->partition};
    cnk_service_task_limit(&s->task, left_ms);
    cnk_service_txn(&s->task, &s->op, answered);
}

static void group_answered(cnk_service_task *task) {
    node_settling *s = settling_of(task);
    const bool again = task->error == CHRONIK_ECOORDINATORLOADING;

    cnk_broker_group_end(&s->group_op);
    s->groups_left -= !again;
    cnk_service_sleep(task, again ? AGAIN_MS : 0, go_on);
}

static void ask_group(node_settling *s, int64_t left_ms) {
    s->group_op = (cnk_group_call){
        .context = &s->context, .call = {.head = {.kind = CNK_GROUP_LIST}}, .partition = s->groups_left - 1};
    cnk_service_task_limit(&s->task, left_ms);
    cnk_service_group(&s->task, &s->group_op, group_answered);
}

static void finish(node_settling *s, bool is_early) {
    chronik_node *node = s->node;
    void (*done)(chronik_node * node) = s->done;

    cnk_service_task_close(&s->task);
    cnk_free(s);
    node->settling = NULL;
    if (node->stop_begun) return;

    if (is_early) give_up(node, "the disk is slow or full");
    done(node);
}

static void go_on(cnk_service_task *task) {
    node_settling *s = settling_of(task);
    chronik_node *node = s->node;
    const bool more = s->partition < cnk_broker_txn_partitions(task->shard);
    const int64_t left_ns = (int64_t)(s->until_ns - node->loops[0]->ops->now_ns(node->loops[0]->self));
    const int64_t left_ms = node->stop_begun ? 0 : (left_ns + NS_OF_MS - 1) / NS_OF_MS;

    if (left_ms > 0 && more)
        ask(s, left_ms);
    else if (left_ms > 0 && s->groups_left > 0)
        ask_group(s, left_ms);
    else if (left_ms > 0 && s->has_backlog && cnk_tier_backlog_lasts(node->rt.tier))
        cnk_service_sleep(task, AGAIN_MS, go_on);
    else
        finish(s, more);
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
    if (!s || cnk_service_task_open(&s->task, node->rt.shards[0].broker, &node->rt.calls_open)) {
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
    go_on(&s->task);
}

bool cnk_node_settle_stop(chronik_node *node) {
    if (node->settling) cnk_service_task_cancel(&node->settling->task);
    return !node->settling;
}
