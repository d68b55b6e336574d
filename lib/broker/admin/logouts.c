/* Commits logouts; admin.c shows the steps. The operation has one item, whose name is the logout in the form of meta/logouts.c. */
#include "broker/admin/admin.h"
#include "broker/admin/op_logout.h"
#include "broker/shard/publish.h"

static void answer(cnk_admin *admin, int code) {
    cnk_log_out *op = admin->op;
    op->error = code ? code : admin->items[0].error;
    op->admin = NULL;
    op->done(op);
}

int cnk_broker_log_out(cnk_shard *shard, cnk_log_out *op) {
    cnk_admin *admin = NULL;
    cnk_writer bytes;
    int rc = cnk_admin_new(shard, 1, op->timeout_ms, op, &admin);
    if (rc) return rc;
    admin->kind = CNK_ADMIN_LOGOUT;
    admin->at_first = cnk_admin_log_out;
    admin->answer = answer;
    cnk_writer_growing(&bytes, 0);
    cnk_meta_logout_write(&op->logout, &bytes);
    rc = bytes.error;
    if (!rc) rc = cnk_admin_text(admin, (cnk_text){(const char *)bytes.data, bytes.len}, &admin->items[0].name);
    cnk_writer_free(&bytes);
    return cnk_admin_start(admin, rc, &op->admin);
}

/* ---- on the metadata's leader --------------------------------------------------------------------------------------- */

/* One user cannot take all the room, and so keep others from logging out. */
static bool has_room(const cnk_meta_logouts *all, uint64_t owner, int64_t forget_ms) {
    size_t kept = 0, owned = 0;
    for (size_t i = 0; all && i < all->count; i++) {
        if (all->at[i].expiry_ms < forget_ms || all->at[i].expiry_ms == CNK_META_LOGOUT_FOREVER) continue;
        kept++;
        owned += all->at[i].owner == owner;
    }
    return kept < CNK_LOGOUTS_MAX && owned < CNK_LOGOUTS_OF_OWNER_MAX;
}

/* The item may come from another node. */
static int plan(const cnk_admin *admin, const cnk_meta_image *head, cnk_meta_command *command) {
    const chronik_loop *loop = admin->home->broker->shards[0].loop;
    const int64_t forget_ms = loop->ops->wall_ms(loop->self) - CNK_LOGOUT_KEEP_MS;
    if (admin->item_count != 1 || !admin->items[0].name.p) return CHRONIK_EINVALIDREQUEST;
    cnk_reader bytes = cnk_reader_of(admin->items[0].name.p, admin->items[0].name.len);
    const cnk_meta_logout logout = cnk_meta_logout_read(&bytes);
    if (bytes.error) return admin->items[0].error = CHRONIK_EINVALIDREQUEST;
    if (!has_room(head->logouts, logout.owner, forget_ms)) return admin->items[0].error = CHRONIK_EPOLICY;
    cnk_meta_command_logouts(command, &logout, 1, forget_ms);
    return 0;
}

void cnk_admin_log_out(cnk_admin *admin) {
    cnk_publisher *publisher = admin->home->broker->publisher;
    cnk_meta *meta = cnk_publisher_meta(publisher);
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    int rc = plan(admin, cnk_meta_image_head(meta), &command);
    if (!rc) rc = cnk_meta_propose(meta, cnk_publisher_replica(publisher), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, rc);
}
