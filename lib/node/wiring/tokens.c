/* See tokens.h. */
#include "node/wiring/tokens.h"

#include "broker/core/first_shard.h"
#include "broker/oauth/oauth.h"
#include "node/wiring/look.h"
#include "node/wiring/node.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { SWEEP_MS_MAX = 24 * 3600 * 1000, TIMEOUT_MS = 30000 };

struct node_sweep {
    chronik_timer *timer;
    cnk_alter_token op;
};

static void sweep_later(chronik_node *node, bool at_once) {
    const chronik_loop *loop = node->loops[0];
    const uint64_t ms = at_once ? 0 : (uint64_t)cnk_conf_int(node->rt.conf, CNK_CONF_DELEGATION_SWEEP);
    loop->ops->timer_set(loop->self, node->sweep->timer,
                         loop->ops->now_ns(loop->self) + (ms < SWEEP_MS_MAX ? ms : SWEEP_MS_MAX) * 1000000u);
}

/* One change deletes a limited number, so more may be left. */
static void on_swept(cnk_alter_token *op) { sweep_later(op->arg, op->error == 0); }

static void sweep(void *arg) {
    chronik_node *node = arg;
    cnk_shard *shard = node->rt.shards[0].broker;
    node->sweep->op = (cnk_alter_token){.change = CNK_TOKEN_SWEEP,
                                        .token.expiry_ms = cnk_broker_first_trusted_ms(shard),
                                        .timeout_ms = TIMEOUT_MS,
                                        .done = on_swept,
                                        .arg = node};
    if (atomic_load(&node->rt.state) != CNK_RUNTIME_READY || !cnk_shard_image(shard)->tokens ||
        cnk_broker_controller(node->rt.broker) != node->rt.identity.node_id ||
        cnk_broker_alter_token(shard, &node->sweep->op) != CNK_PENDING)
        sweep_later(node, false);
}

static int sweep_open(chronik_node *node) {
    const chronik_loop *loop = node->loops[0];
    node->sweep = cnk_calloc(1, sizeof *node->sweep);
    const int rc = node->sweep ? loop->ops->timer_new(loop->self, sweep, node, &node->sweep->timer) : CHRONIK_ENOMEM;
    if (!rc) sweep_later(node, false);
    return rc;
}

static void sweep_close(chronik_node *node) {
    if (!node->sweep) return;
    cnk_broker_alter_token_cancel(&node->sweep->op);
    node->loops[0]->ops->timer_free(node->loops[0]->self, node->sweep->timer);
    cnk_free(node->sweep);
    node->sweep = NULL;
}

int cnk_node_tokens_open(chronik_node *node, chronik_error *err) {
    if (cnk_node_only_looks(node)) return 0;

    int rc = cnk_conf_text(node->rt.conf, CNK_CONF_DELEGATION_SECRET)[0] ? sweep_open(node) : 0;
    for (size_t i = 0; !rc && i < node->transport.provider_count; i++)
        rc = cnk_oauth_watch(node->transport.providers[i], node->loops[0]);
    return rc ? cnk_error(err, rc, 0, "out of memory") : 0;
}

bool cnk_node_tokens_settle(chronik_node *node) {
    bool settled = true;
    sweep_close(node);
    for (size_t i = 0; i < node->transport.provider_count; i++)
        settled &= cnk_oauth_settle(node->transport.providers[i]);
    return settled;
}

void cnk_node_tokens_close(chronik_node *node) {
    sweep_close(node);
    for (size_t i = 0; i < node->transport.provider_count; i++) cnk_oauth_unwatch(node->transport.providers[i]);
}
