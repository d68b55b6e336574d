/* See op_tokens.h; admin.c shows the steps. The operation has one item. Its name is the caller's, and its one setting has the change as its
 * name, in one byte, and the token as its value, in the form of meta/tokens.c. */
#include "broker/admin/admin.h"
#include "broker/admin/op_tokens.h"
#include "broker/shard/publish.h"
#include "broker/shard/read_index.h"

enum { SWEPT_MAX = 1000 }; /* by one command */

static void answer(cnk_admin *admin, int code) {
    cnk_alter_token *op = admin->op;
    op->error = code ? code : admin->items[0].error;
    op->admin = NULL;
    op->done(op);
}

int cnk_broker_alter_token(cnk_shard *shard, cnk_alter_token *op) {
    const char change = (char)op->change;
    cnk_admin *admin = NULL;
    cnk_writer body;
    int rc = cnk_admin_new(shard, 1, op->timeout_ms, op, &admin);
    if (rc) return rc;
    admin->kind = CNK_ADMIN_TOKENS;
    admin->at_first = cnk_admin_alter_token;
    admin->answer = answer;
    cnk_writer_growing(&body, 0);
    cnk_meta_token_write(&op->token, &body);
    const cnk_topic_setting setting = {{&change, 1}, {(const char *)body.data, body.len}};
    rc = body.error ? body.error : cnk_admin_settings(admin, admin->items, &setting, 1);
    if (!rc) rc = cnk_admin_text(admin, op->caller, &admin->items[0].name);
    cnk_writer_free(&body);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_alter_token_cancel(cnk_alter_token *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

bool cnk_broker_tokens_current(cnk_shard *shard, uint64_t *since) {
    return !shard->nodes || cnk_shard_metadata_current(shard, since);
}

/* ---- on the metadata's leader --------------------------------------------------------------------------------------- */

typedef struct plan {
    const cnk_meta_image *head;
    int64_t now_ms;
    cnk_meta_command command;
} plan;

static bool has_room(const plan *p, const cnk_meta_token *token) {
    const cnk_meta_tokens *all = p->head->tokens;
    const cnk_text owner = cnk_meta_token_user(token, CNK_TOKEN_OWNER);
    size_t owned = 0;
    if (!all) return true;
    for (size_t i = 0; i < all->count; i++)
        owned += all->at[i]->expiry_ms > p->now_ms &&
                 cnk_text_equal(cnk_meta_token_user(all->at[i], CNK_TOKEN_OWNER), owner);
    return owned < CNK_TOKENS_OF_OWNER_MAX && all->count < CNK_TOKENS_MAX &&
           all->user_bytes + token->users.len <= CNK_TOKENS_USER_BYTES_MAX;
}

/* The deletion of a user may overtake its request for a token. */
static bool has_deleted_user(const plan *p, const cnk_meta_token *token) {
    for (size_t place = 0; place < CNK_TOKEN_RENEWERS; place++)
        if (token->sources[place] == CNK_PASSWORD_STORED &&
            !cnk_meta_user_find(p->head, cnk_meta_token_user(token, place), CNK_PLAIN))
            return true;
    return false;
}

static int plan_creation(plan *p, const cnk_meta_token *token) {
    if (token->users.len == 0 || cnk_meta_token_find(p->head, &token->id)) return CHRONIK_EINVALIDREQUEST;
    if (has_deleted_user(p, token)) return CHRONIK_EACCES;
    if (!has_room(p, token)) return CHRONIK_EPOLICY;
    if (p->head->features[CNK_FEATURE_SECURITY] < CNK_META_TOKENS_LEVEL)
        cnk_meta_command_feature(&p->command, CNK_FEATURE_SECURITY, CNK_META_TOKENS_LEVEL);
    cnk_meta_command_token(&p->command, token);
    return 0;
}

static int plan_expiry(plan *p, const cnk_meta_token *asked, cnk_text caller, bool deletes) {
    const cnk_meta_token *found = cnk_meta_token_by_fingerprint(p->head, asked->fingerprint);
    if (!found) return CHRONIK_ENOTFOUND;
    if (!cnk_meta_token_renews(found, caller)) return CHRONIK_EACCES;
    if (!deletes && found->expiry_ms <= p->now_ms) return CHRONIK_EFENCED;
    cnk_meta_token token = *found;
    token.expiry_ms = asked->expiry_ms < token.max_ms ? asked->expiry_ms : token.max_ms;
    if (deletes) token.users.len = 0;
    cnk_meta_command_token(&p->command, &token);
    return 0;
}

static int plan_sweep(plan *p, int64_t trusted_ms) {
    const cnk_meta_tokens *all = p->head->tokens;
    size_t swept = 0;
    for (size_t i = all ? all->count : 0; i-- > 0 && swept < SWEPT_MAX;) {
        if (all->at[i]->expiry_ms > trusted_ms) continue;
        cnk_meta_command_token(&p->command, &(cnk_meta_token){.id = all->at[i]->id});
        swept++;
    }
    return swept > 0 ? 0 : CHRONIK_ENOTFOUND;
}

/* The item may come from another node. */
static int plan_item(plan *p, const cnk_admin_item *item) {
    cnk_meta_token token;
    if (item->setting_count != 1 || item->settings[0].name.len != 1) return CHRONIK_EINVALIDREQUEST;
    cnk_reader body = cnk_reader_of(item->settings[0].value.p, item->settings[0].value.len);
    if (cnk_meta_token_read(&body, &token)) return CHRONIK_EINVALIDREQUEST;
    switch (item->settings[0].name.p[0]) {
    case CNK_TOKEN_CREATE: return plan_creation(p, &token);
    case CNK_TOKEN_SET_EXPIRY: return plan_expiry(p, &token, item->name, false);
    case CNK_TOKEN_DELETE: return plan_expiry(p, &token, item->name, true);
    case CNK_TOKEN_SWEEP: return plan_sweep(p, token.expiry_ms);
    default: return CHRONIK_EINVALIDREQUEST;
    }
}

void cnk_admin_alter_token(cnk_admin *admin) {
    cnk_publisher *publisher = admin->home->broker->publisher;
    const chronik_loop *loop = admin->home->broker->shards[0].loop;
    cnk_meta *meta = cnk_publisher_meta(publisher);
    plan p = {.head = cnk_meta_image_head(meta), .now_ms = loop->ops->wall_ms(loop->self)};
    cnk_meta_command_init(&p.command);
    int code = admin->items[0].error = plan_item(&p, admin->items);
    if (code == 0) code = cnk_meta_propose(meta, cnk_publisher_replica(publisher), &p.command, &admin->version);
    cnk_meta_command_free(&p.command);
    cnk_admin_home_everywhere(admin, code);
}
