/* See tokens.h.
 *
 * The metadata's leader deletes two kinds of delegation tokens: the expired ones, and orphans. An orphan's owner or requester had a password,
 * and has none now, as after its removal from sasl.users. It goes at once, so that a later user of that name does not inherit it. */
#include "assembly/wiring/tokens.h"

#include "broker/core/first_shard.h"
#include "broker/oauth/oauth.h"
#include "node/runtime/guards.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/node.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { SWEEP_MS_MAX = 24 * 3600 * 1000, TIMEOUT_MS = 30000, TICK_MS = 1000 };

struct node_sweep {
    chronik_timer *timer;
    cnk_alter_token op;
    uint64_t expiry_due_ns;
    uint64_t clean_version, clean_names; /* of the last search that found no orphan */
};

static uint64_t now_ns(const chronik_node *node) { return node->loops[0]->ops->now_ns(node->loops[0]->self); }

static uint64_t interval_ms(const chronik_node *node) {
    const uint64_t ms = (uint64_t)cnk_conf_int(node->rt.conf, CNK_CONF_DELEGATION_SWEEP);
    return ms < SWEEP_MS_MAX ? ms : SWEEP_MS_MAX;
}

static void sweep_later(chronik_node *node, bool at_once) {
    const chronik_loop *loop = node->loops[0];
    const uint64_t ms = at_once ? 0 : interval_ms(node) < TICK_MS ? interval_ms(node) : TICK_MS;
    loop->ops->timer_set(loop->self, node->sweep->timer, now_ns(node) + ms * 1000000u);
}

/* One change deletes a limited number, so more may be left. */
static void on_swept(cnk_alter_token *op) {
    chronik_node *node = op->arg;
    if (op->change == CNK_TOKEN_SWEEP && op->error == 0) node->sweep->expiry_due_ns = 0;
    sweep_later(node, op->error == 0);
}

static bool is_orphan(const chronik_node *node, const cnk_meta_image *image, const cnk_meta_token *token) {
    for (size_t place = 0; place < CNK_TOKEN_RENEWERS; place++) {
        const cnk_text user = cnk_meta_token_user(token, place);
        if (token->sources[place] != CNK_PASSWORD_NONE && !cnk_meta_user_find(image, user, CNK_PLAIN) &&
            cnk_runtime_guards_none_names(&node->rt, node->transport.users, user))
            return true;
    }
    return false;
}

static const cnk_meta_token *find_orphan(chronik_node *node, const cnk_meta_image *image) {
    struct node_sweep *s = node->sweep;
    const uint64_t names = cnk_runtime_guards_names_sum(&node->rt);
    if (image->version == s->clean_version && names == s->clean_names) return NULL;

    for (size_t i = 0; i < image->tokens->count; i++)
        if (is_orphan(node, image, image->tokens->at[i])) return image->tokens->at[i];

    s->clean_version = image->version;
    s->clean_names = names;
    return NULL;
}

/* Sets the next operation. Returns false if none is due. */
static bool plan_sweep(chronik_node *node, cnk_shard *shard) {
    struct node_sweep *s = node->sweep;
    s->op = (cnk_alter_token){.timeout_ms = TIMEOUT_MS, .done = on_swept, .arg = node};

    const cnk_meta_token *orphan = find_orphan(node, cnk_shard_image(shard));
    if (orphan) {
        s->op.change = CNK_TOKEN_DELETE;
        s->op.token = *orphan;
        s->op.caller = cnk_meta_token_user(orphan, CNK_TOKEN_OWNER);
        return true;
    }

    if (now_ns(node) < s->expiry_due_ns) return false;
    s->expiry_due_ns = now_ns(node) + interval_ms(node) * 1000000u;
    s->op.change = CNK_TOKEN_SWEEP;
    s->op.token.expiry_ms = cnk_broker_first_trusted_ms(shard);
    return true;
}

static void sweep(void *arg) {
    chronik_node *node = arg;
    cnk_shard *shard = node->rt.shards[0].broker;
    if (atomic_load(&node->rt.state) != CNK_RUNTIME_READY || !cnk_shard_image(shard)->tokens ||
        cnk_broker_controller(node->rt.broker) != node->rt.identity.node_id || !plan_sweep(node, shard) ||
        cnk_broker_alter_token(shard, &node->sweep->op) != CNK_PENDING)
        sweep_later(node, false);
}

static int sweep_open(chronik_node *node) {
    const chronik_loop *loop = node->loops[0];
    node->sweep = cnk_calloc(1, sizeof *node->sweep);
    const int rc = node->sweep ? loop->ops->timer_new(loop->self, sweep, node, &node->sweep->timer) : CHRONIK_ENOMEM;
    if (!rc) node->sweep->expiry_due_ns = now_ns(node) + interval_ms(node) * 1000000u;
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
