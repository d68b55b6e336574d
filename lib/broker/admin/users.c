/* Making, changing and deleting users that log in. admin.c shows the steps. A credential travels as its record's body does
 * (meta/users.c), in the value of one of the item's settings. Their name is STAYS if the user outlives its stored credentials.
 *
 * A user is deleted with its last credential. The same command deletes the delegation tokens that the user owns or has requested, so a
 * later user of that name inherits none.
 *
 * The command that stores a user's first credential also records that the user is restricted (shard/rights.h). It does so whatever the
 * node's options are, since those may change. */
#include "broker/admin/admin.h"
#include "broker/admin/op_logout.h"
#include "broker/admin/op_users.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "replication/meta/tokens.h"
#include "replication/meta/users.h"

#define STAYS "stays"

static void propose(cnk_admin *admin);
static void answer(cnk_admin *admin, int code);

static int add_credential(cnk_admin *admin, cnk_text name, const cnk_credential *c, cnk_text *ret) {
    cnk_meta_user user = {.name_len = (uint8_t)name.len, .credential = *c};
    uint8_t bytes[sizeof user + 16];
    cnk_writer w;
    memcpy(user.name, name.p, name.len);
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_user_write(&user, &w);
    return w.error ? w.error : cnk_admin_text(admin, (cnk_text){(const char *)bytes, w.len}, ret);
}

int cnk_broker_alter_users(cnk_shard *shard, cnk_alter_users *op) {
    cnk_admin *admin = NULL;
    if (op->user_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->user_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_USERS;
    admin->at_first = cnk_admin_alter_users;
    admin->answer = answer;
    for (size_t i = 0; i < op->user_count && rc == 0; i++) {
        const cnk_alter_user *u = &op->users[i];
        cnk_admin_item *item = &admin->items[i];
        item->setting_count = u->credential_count;
        item->settings = cnk_arena_alloc(&admin->arena, (u->credential_count + 1) * sizeof *item->settings);
        if (item->settings == NULL) rc = CHRONIK_ENOMEM;
        for (size_t c = 0; c < u->credential_count && rc == 0; c++) {
            item->settings[c].name = u->stays ? cnk_text_of(STAYS) : (cnk_text){NULL, 0};
            rc = add_credential(admin, u->name, &u->credentials[c], &item->settings[c].value);
        }
    }
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_alter_users_cancel(cnk_alter_users *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static cnk_publisher *publisher(const cnk_admin *admin) { return admin->home->broker->publisher; }

/* What may come from another node is read with care. */
static int check(const cnk_admin *admin, const cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(publisher(admin)));
    for (size_t i = 0; i < item->setting_count; i++) {
        cnk_meta_user user;
        cnk_reader r = cnk_reader_of(item->settings[i].value.p, item->settings[i].value.len);
        if (cnk_meta_user_read(&r, &user) != 0) return CHRONIK_EINVALIDREQUEST;
        const cnk_text name = {user.name, user.name_len};
        if (user.credential.iterations == 0 && cnk_meta_user_find(head, name, user.credential.mechanism) == NULL)
            return CHRONIK_ENOTFOUND;
        if (user.credential.iterations > 0 && head->users && head->users->count >= CNK_USERS_MAX)
            return CHRONIK_EINVALIDREQUEST;
    }
    return 0;
}

void cnk_admin_alter_users(cnk_admin *admin) {
    size_t good = 0;
    for (size_t i = 0; i < admin->item_count; i++) {
        admin->items[i].error = check(admin, &admin->items[i]);
        good += admin->items[i].error == 0;
    }
    if (good == 0) {
        cnk_admin_home_committed(admin);
        return;
    }
    propose(admin);
}

/* The result of a checked item. */
typedef struct user_change {
    cnk_meta_user user;                 /* the name */
    bool has[CNK_SCRAM_SHA_512 + 1];    /* by mechanism: the user has such a credential afterwards */
    bool is_set[CNK_SCRAM_SHA_512 + 1]; /* the item has stored it */
    bool stays;
} user_change;

static user_change change_of(const cnk_meta_image *head, const cnk_admin_item *item) {
    user_change change = {0};
    for (size_t i = 0; i < item->setting_count; i++) {
        cnk_reader r = cnk_reader_of(item->settings[i].value.p, item->settings[i].value.len);
        const int rc = cnk_meta_user_read(&r, &change.user);
        CNK_ASSERT(rc == 0);

        const cnk_text name = {change.user.name, change.user.name_len};
        for (cnk_mechanism m = CNK_SCRAM_SHA_256; i == 0 && m <= CNK_SCRAM_SHA_512; m++)
            change.has[m] = cnk_meta_user_find(head, name, m) != NULL;
        change.has[change.user.credential.mechanism] = change.user.credential.iterations > 0;
        change.is_set[change.user.credential.mechanism] = change.user.credential.iterations > 0;
        change.stays = cnk_text_is(item->settings[i].name, STAYS);
    }
    return change;
}

static bool derives_from(const cnk_meta_token *token, const cnk_map *users) {
    for (size_t place = 0; place < CNK_TOKEN_RENEWERS; place++) {
        const cnk_text name = cnk_meta_token_user(token, place);
        if (cnk_map_get_bytes(users, name.p, name.len)) return true;
    }
    return false;
}

/* Returns 0 or ENOMEM. */
static int delete_tokens(cnk_admin *admin, const cnk_meta_image *head, cnk_meta_command *command) {
    cnk_map deleted = {0};
    int rc = 0;
    for (size_t i = 0; head->tokens && i < admin->item_count && rc == 0; i++) {
        cnk_admin_item *item = &admin->items[i];
        if (item->error != 0) continue;

        const user_change change = change_of(head, item);
        if (change.stays || change.has[CNK_SCRAM_SHA_256] || change.has[CNK_SCRAM_SHA_512]) continue;

        cnk_text name;
        rc = cnk_admin_text(admin, (cnk_text){change.user.name, change.user.name_len}, &name);
        if (rc == 0) rc = cnk_map_put_bytes(&deleted, name.p, name.len, item);
    }

    for (size_t i = deleted.count > 0 ? head->tokens->count : 0; i-- > 0;)
        if (derives_from(head->tokens->at[i], &deleted))
            cnk_meta_command_token(command, &(cnk_meta_token){.id = head->tokens->at[i]->id});
    cnk_map_free(&deleted);
    return rc;
}

/* Records each password for SCRAM-SHA-512 that is newer than the user's other one. Returns 0 or ENOMEM. */
static int supersede_passwords(cnk_admin *admin, const cnk_meta_image *head, cnk_meta_command *command) {
    cnk_meta_logout *superseded = cnk_arena_alloc(&admin->arena, admin->item_count * sizeof *superseded);
    size_t count = 0;
    if (superseded == NULL) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < admin->item_count; i++) {
        if (admin->items[i].error != 0) continue;

        const user_change change = change_of(head, &admin->items[i]);
        if (!change.is_set[CNK_SCRAM_SHA_512] || change.is_set[CNK_SCRAM_SHA_256] || !change.has[CNK_SCRAM_SHA_256])
            continue;

        const cnk_text name = {change.user.name, change.user.name_len};
        superseded[count] = cnk_meta_user_supersession(name, cnk_meta_user_find(head, name, CNK_SCRAM_SHA_256));
        count += !cnk_meta_is_logged_out(head, &superseded[count].id);
    }

    if (count > 0) cnk_meta_command_logouts(command, superseded, count, 0);
    return 0;
}

/* Restricts the new users. A deleted one stays so for a while, or its open requests would gain all rights. Returns 0 or ENOMEM. */
static int restrict_users(cnk_admin *admin, const cnk_meta_image *head, cnk_meta_command *command) {
    const int64_t now_ms = cnk_shard_wall_ms(&admin->home->broker->shards[0]);
    cnk_meta_logout *marks = cnk_arena_alloc(&admin->arena, admin->item_count * sizeof *marks);
    size_t count = 0;
    if (marks == NULL) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < admin->item_count; i++) {
        if (admin->items[i].error != 0) continue;

        const user_change change = change_of(head, &admin->items[i]);
        const cnk_text name = {change.user.name, change.user.name_len};
        const bool existed = cnk_meta_user_find(head, name, CNK_PLAIN) != NULL;
        const bool exists = change.has[CNK_SCRAM_SHA_256] || change.has[CNK_SCRAM_SHA_512];
        const bool was_restricted = cnk_meta_user_is_restricted(head, name);
        if (existed == exists || (existed && !was_restricted)) continue;

        cnk_meta_logout *mark = &marks[count++];
        *mark = cnk_meta_user_restriction(name);
        if (!exists) mark->expiry_ms = now_ms;
        if (was_restricted) cnk_meta_command_logout_gone(command, &mark->id);
    }

    if (count > 0) cnk_meta_command_logouts(command, marks, count, now_ms - CNK_LOGOUT_KEEP_MS);
    return 0;
}

/* The feature comes before the first record that needs it. */
static void propose(cnk_admin *admin) {
    cnk_meta *meta = cnk_publisher_meta(publisher(admin));
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    if (cnk_meta_image_head(meta)->features[CNK_FEATURE_SECURITY] == 0)
        cnk_meta_command_feature(&command, CNK_FEATURE_SECURITY, 1);
    for (size_t i = 0; i < admin->item_count; i++)
        for (size_t s = 0; admin->items[i].error == 0 && s < admin->items[i].setting_count; s++)
            cnk_meta_command_user(&command, admin->items[i].settings[s].value);

    int code = delete_tokens(admin, cnk_meta_image_head(meta), &command);
    if (code == 0) code = supersede_passwords(admin, cnk_meta_image_head(meta), &command);
    if (code == 0) code = restrict_users(admin, cnk_meta_image_head(meta), &command);
    if (code == 0) code = cnk_meta_propose(meta, cnk_publisher_replica(publisher(admin)), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, code);
}

static void answer(cnk_admin *admin, int code) {
    cnk_alter_users *op = admin->op;
    for (size_t i = 0; i < admin->item_count; i++) op->users[i].error = code != 0 ? code : admin->items[i].error;
    op->admin = NULL;
    op->done(op);
}
