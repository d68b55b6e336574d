/* What one node asks another: administrative operations, producer ids and features of the metadata's leader; claims of the coordinator of a
 * transaction; markers of a partition's leader.
 *
 * Each question is what the same operation is within a node, as bytes, and is carried out there by the same functions. Nothing is asked twice by
 * itself: where a connection breaks nobody knows what has become of it, and the caller hears a code after which clients ask again.
 *
 * Little-endian; a text is u32 length (0xffffffff: null) · bytes. The formats stand beside the functions that write them.
 *
 * Owner: the thread of the shard that is asked. Only shard 0 answers questions about the node or the metadata. */
#include <stdio.h>

#include "broker/admin/admin.h"
#include "broker/admin/op_topics.h"
#include "broker/controller/auto_balance.h"
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/disk_full.h"
#include "broker/controller/keys.h"
#include "broker/controller/leader_relay.h"
#include "broker/controller/membership.h"
#include "broker/controller/reassignment.h"
#include "broker/controller/room.h"
#include "broker/controller/snapshot_receive.h"
#include "broker/controller/snapshot_send.h"
#include "broker/controller/unclean.h"
#include "broker/controller/waiting.h"
#include "broker/core/remote.h"
#include "broker/housekeeping/op_compaction.h"
#include "broker/request/markers.h"
#include "broker/request/op_txns.h"
#include "broker/request/producer_ids.h"
#include "broker/testing/hooks.h"
#include "broker/shard/features.h"
#include "broker/shard/link_hooks.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"

#define REMOTE_MS 60000 /* an operation of another node's ends here at the latest */

/* ---- administrative operations ------------------------------------------------------------------------------------------ */

static void (*const operations[])(cnk_admin *admin) = {
    [CNK_ADMIN_CREATE] = cnk_admin_create_topics,   [CNK_ADMIN_DELETE] = cnk_admin_delete_topics,
    [CNK_ADMIN_GROW] = cnk_admin_create_partitions, [CNK_ADMIN_ALTER] = cnk_admin_alter_configs,
    [CNK_ADMIN_LEVELS] = cnk_admin_set_levels,      [CNK_ADMIN_REASSIGN] = cnk_admin_reassign,
    [CNK_ADMIN_USERS] = cnk_admin_alter_users,      [CNK_ADMIN_ACLS] = cnk_admin_alter_acls,
    [CNK_ADMIN_QUOTAS] = cnk_admin_alter_quotas,    [CNK_ADMIN_TOKENS] = cnk_admin_alter_token,
    [CNK_ADMIN_LOGOUT] = cnk_admin_log_out,         [CNK_ADMIN_RESTORE] = cnk_admin_restore_topic,
    [CNK_ADMIN_PURGE] = cnk_admin_purge_topics};
#define OPERATIONS (sizeof operations / sizeof operations[0])

/* u8 which · u8 flags (1 validate only, 2 automatic, 4 a coordinator's, 8 an index, 16 a machine's, 32 a view's) · u32 items, each: i32 error · text error text · text name · 16 id ·
 * i32 partitions · i16 replication · u8 flags (1 assigned, 2 a broker's, 4 a group's, 8 a subscription's) · u32 assignments, each: i32 partition · u32 nodes, each i32 · u32
 * settings, each: text name · text value · u8 changes or 0xff · u8 feature · i32 level · i32 newest · u8 change of the level
 * Behind the items, if anything: who asks. u64 tenant · u8 lenient · text user · text client id
 * Behind that, of deletions, restores and purges: u8 flags (1 purge, 2 replace, 4 of anybody) · text principal · text reason · each item: i64 time of
 * the deletion that is meant. Or, of a change of groups' options: text owner of dead letters
 * The upper four bits of an item's flags count its last settings that are CNK_CHANGE_DEFAULT. They travel as CNK_CHANGE_SET. */
static void write_item(cnk_writer *w, const cnk_admin_item *item) {
    size_t defaults = 0;
    for (size_t i = 0; item->changes && i < item->setting_count; i++)
        defaults += item->changes[i] == CNK_CHANGE_DEFAULT;

    cnk_write_le32(w, (uint32_t)item->error);
    cnk_write_text(w, (cnk_text){item->text, strlen(item->text)});
    cnk_write_text(w, item->name);
    cnk_write_uuid(w, &item->id);
    cnk_write_le32(w, (uint32_t)item->partitions);
    cnk_write_le16(w, (uint16_t)item->replication);
    cnk_write_u8(w, (uint8_t)((item->assigned ? 1 : 0) | (item->broker ? 2 : 0) | (item->group ? 4 : 0) |
                              (item->subscription ? 8 : 0) | (int)defaults << 4));
    cnk_write_le32(w, (uint32_t)item->assignment_count);
    for (size_t i = 0; i < item->assignment_count; i++) {
        cnk_write_le32(w, (uint32_t)item->assignments[i].partition);
        cnk_write_le32(w, (uint32_t)item->assignments[i].node_count);
        for (size_t n = 0; n < item->assignments[i].node_count; n++)
            cnk_write_le32(w, (uint32_t)item->assignments[i].nodes[n]);
    }
    cnk_write_le32(w, (uint32_t)item->setting_count);
    for (size_t i = 0; i < item->setting_count; i++) {
        cnk_write_text(w, item->settings[i].name);
        cnk_write_text(w, item->settings[i].value);
        const uint8_t change = item->changes ? item->changes[i] : UINT8_MAX;
        cnk_write_u8(w, change == CNK_CHANGE_DEFAULT ? CNK_CHANGE_SET : change);
    }
    cnk_write_u8(w, (uint8_t)item->level.feature);
    cnk_write_le32(w, (uint32_t)item->level.level);
    cnk_write_le32(w, (uint32_t)item->level.newest);
    cnk_write_u8(w, (uint8_t)item->level.change);
}

static int read_assignments(cnk_reader *r, cnk_admin *admin, cnk_admin_item *item) {
    const uint32_t count = cnk_read_le32(r);
    if (r->error != 0 || count > cnk_reader_left(r) / 8) return CHRONIK_EPROTO;
    item->assignment_count = count;
    item->assignments = cnk_arena_alloc(&admin->arena, (count + 1u) * sizeof *item->assignments);
    if (item->assignments == NULL) return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        const int32_t partition = (int32_t)cnk_read_le32(r);
        const uint32_t nodes = cnk_read_le32(r);
        if (r->error != 0 || nodes > cnk_reader_left(r) / 4) return CHRONIK_EPROTO;
        int32_t *ids = cnk_arena_alloc(&admin->arena, (nodes + 1u) * sizeof *ids);
        if (ids == NULL) return CHRONIK_ENOMEM;
        for (uint32_t n = 0; n < nodes; n++) ids[n] = (int32_t)cnk_read_le32(r);
        item->assignments[i] = (cnk_topic_assignment){partition, ids, nodes};
    }
    return 0;
}

static int read_settings(cnk_reader *r, cnk_admin *admin, cnk_admin_item *item, uint32_t defaults) {
    const uint32_t count = cnk_read_le32(r);
    if (r->error != 0 || count > cnk_reader_left(r) / 9) return CHRONIK_EPROTO;
    uint8_t *changes = cnk_arena_alloc(&admin->arena, count + 1u);
    item->settings = cnk_arena_alloc(&admin->arena, (count + 1u) * sizeof *item->settings);
    item->setting_count = count;
    if (changes == NULL || item->settings == NULL) return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        int rc = cnk_admin_text(admin, cnk_read_text(r), &item->settings[i].name);
        if (rc == 0) rc = cnk_admin_text(admin, cnk_read_text(r), &item->settings[i].value);
        if (rc != 0) return rc;
        changes[i] = cnk_read_u8(r);
        if (item->group && count - i <= defaults) changes[i] = CNK_CHANGE_DEFAULT;
        if (changes[i] != UINT8_MAX) item->changes = changes;
    }
    return 0;
}

static int read_item(cnk_reader *r, cnk_admin *admin, cnk_admin_item *item) {
    item->error = (int)cnk_read_le32(r);
    const cnk_text text = cnk_read_text(r);
    snprintf(item->text, sizeof item->text, "%.*s", (int)text.len, text.p ? text.p : "");
    int rc = cnk_admin_text(admin, cnk_read_text(r), &item->name);
    item->id = cnk_read_uuid(r);
    item->partitions = (int32_t)cnk_read_le32(r);
    item->replication = (int16_t)cnk_read_le16(r);
    const uint8_t flags = cnk_read_u8(r);
    item->assigned = flags & 1;
    item->broker = flags & 2;
    item->group = !item->broker && (flags & 4);
    item->subscription = !item->broker && !item->group && (flags & 8);
    if (rc == 0) rc = read_assignments(r, admin, item);
    if (rc == 0) rc = read_settings(r, admin, item, flags >> 4);
    item->level.feature = cnk_read_u8(r);
    item->level.level = (int)cnk_read_le32(r);
    item->level.newest = (int)cnk_read_le32(r);
    item->level.change = cnk_read_u8(r);
    return rc ? rc : r->error || item->level.feature >= CNK_FEATURE_COUNT ? CHRONIK_EPROTO : 0;
}

static void write_asker(cnk_writer *w, const cnk_admin_asker *a) {
    cnk_write_le64(w, a->tenant);
    cnk_write_u8(w, a->lenient);
    cnk_write_text(w, a->user);
    cnk_write_text(w, a->client.p ? a->client : (cnk_text){"", 0});
}

static int read_asker(cnk_reader *r, cnk_admin *admin) {
    cnk_admin_asker *a = &admin->asker;
    a->tenant = cnk_read_le64(r);
    a->lenient = cnk_read_u8(r) != 0;
    int rc = cnk_admin_text(admin, cnk_read_text(r), &a->user);
    if (rc == 0) rc = cnk_admin_text(admin, cnk_read_text(r), &a->client);
    return rc ? rc : r->error || !a->client.p ? CHRONIK_EPROTO : 0;
}

static bool has_undo(const cnk_admin *admin) {
    return admin->kind == CNK_ADMIN_DELETE || admin->kind == CNK_ADMIN_RESTORE || admin->kind == CNK_ADMIN_PURGE;
}

static void write_undo(cnk_writer *w, const cnk_admin *admin) {
    const cnk_admin_undo *u = &admin->undo;
    cnk_write_u8(w, (uint8_t)((u->purge ? 1 : 0) | (u->replace ? 2 : 0) | (u->of_anybody ? 4 : 0)));
    cnk_write_text(w, u->principal);
    cnk_write_text(w, u->reason);
    for (size_t i = 0; i < admin->item_count; i++) cnk_write_le64(w, (uint64_t)admin->items[i].deleted_ms);
}

static int read_undo(cnk_reader *r, cnk_admin *admin) {
    cnk_admin_undo *u = &admin->undo;
    const uint8_t flags = cnk_read_u8(r);
    u->purge = flags & 1;
    u->replace = flags & 2;
    u->of_anybody = flags & 4;
    int rc = cnk_admin_text(admin, cnk_read_text(r), &u->principal);
    if (rc == 0) rc = cnk_admin_text(admin, cnk_read_text(r), &u->reason);
    for (size_t i = 0; i < admin->item_count; i++) admin->items[i].deleted_ms = (int64_t)cnk_read_le64(r);
    return rc ? rc : r->error ? CHRONIK_EPROTO : 0;
}

/* u64 version of the metadata · each item: i32 error · text error text · text constant text · text name found · 16 id · i32 partitions made ·
 * i16 replication made · behind the items, if anything: u64 nanoseconds that the client has to wait
 * Behind that, of deletions, restores and purges, each item: i64 time until which it can be restored · u8 why not · 16 id of the other topic */
static void write_answer(cnk_writer *w, const cnk_admin *admin, uint64_t version) {
    cnk_write_le64(w, version);
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_admin_item *item = &admin->items[i];
        cnk_write_le32(w, (uint32_t)item->error);
        cnk_write_text(w, (cnk_text){item->text, strlen(item->text)});
        cnk_write_text(w, (cnk_text){item->constant_text, item->constant_text ? strlen(item->constant_text) : 0});
        cnk_write_text(w, (cnk_text){item->name_found, strlen(item->name_found)});
        cnk_write_uuid(w, &item->id);
        cnk_write_le32(w, (uint32_t)item->partitions_made);
        cnk_write_le16(w, (uint16_t)item->replication_made);
    }
    if (admin->asker.throttle_ns > 0 || has_undo(admin)) cnk_write_le64(w, admin->asker.throttle_ns);
    for (size_t i = 0; has_undo(admin) && i < admin->item_count; i++) {
        cnk_write_le64(w, (uint64_t)admin->items[i].until_ms);
        cnk_write_u8(w, (uint8_t)admin->items[i].final);
        cnk_write_uuid(w, &admin->items[i].other_id);
    }
}

static int read_answer(cnk_reader *r, cnk_admin *admin) {
    admin->version = cnk_read_le64(r);
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_admin_item *item = &admin->items[i];
        cnk_text constant;
        item->error = (int)cnk_read_le32(r);
        const cnk_text text = cnk_read_text(r);
        snprintf(item->text, sizeof item->text, "%.*s", (int)text.len, text.p ? text.p : "");
        if (cnk_admin_text(admin, cnk_read_text(r), &constant) != 0) return CHRONIK_ENOMEM;
        item->constant_text = constant.p;
        const cnk_text name = cnk_read_text(r);
        snprintf(item->name_found, sizeof item->name_found, "%.*s", (int)name.len, name.p ? name.p : "");
        item->id = cnk_read_uuid(r);
        item->partitions_made = (int32_t)cnk_read_le32(r);
        item->replication_made = (int16_t)cnk_read_le16(r);
    }
    if (cnk_reader_left(r) > 0) admin->asker.throttle_ns = cnk_read_le64(r);
    for (cnk_admin_item *item = admin->items; has_undo(admin) && item < admin->items + admin->item_count; item++) {
        item->until_ms = (int64_t)cnk_read_le64(r);
        item->final = (cnk_final)cnk_read_u8(r);
        item->other_id = cnk_read_uuid(r);
    }
    return r->error;
}

static void admin_answered(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_admin *admin = CNK_CONTAINER(call, cnk_admin, call);
    if (code == 0) code = read_answer(&answer, admin);
    if (code == CHRONIK_ECLOSED) code = CHRONIK_ENOTCONTROLLER;
    for (size_t i = 0; i < admin->item_count && code != 0; i++) admin->items[i].error = code;
    if (code == 0 && admin->version > 0)
        cnk_admin_home_version(admin);
    else
        cnk_admin_home(admin);
}

bool cnk_remote_forward_admin(cnk_admin *admin) {
    cnk_nodes *n = admin->home->broker->nodes;
    const int32_t leader = n ? cnk_broker_controller(n->broker) : -1;
    if (n == NULL || leader == n->broker->options.node_id || admin->from_afar) return false;
    cnk_writer w;
    cnk_writer_growing(&w, CNK_META_COMMAND_BYTES_MAX);
    cnk_write_u8(&w, (uint8_t)admin->kind);
    cnk_write_u8(&w, (uint8_t)((admin->validate_only ? 1 : 0) | (admin->automatic ? 2 : 0) |
                               (admin->coordinator ? 4 : 0) | (admin->index ? 8 : 0) | (admin->machine ? 16 : 0) |
                               (admin->view ? 32 : 0) | (admin->link ? 64 : 0)));
    cnk_write_le32(&w, (uint32_t)admin->item_count);
    for (size_t i = 0; i < admin->item_count; i++) write_item(&w, &admin->items[i]);
    if (admin->asker.user.p || has_undo(admin) || admin->letter_owner.p) write_asker(&w, &admin->asker);
    if (has_undo(admin)) write_undo(&w, admin);
    if (admin->letter_owner.p) cnk_write_text(&w, admin->letter_owner);
    admin->call.done = admin_answered;
    const int rc = cnk_cluster_ask(n->cluster, leader, CNK_ASK_ADMIN, &w, &admin->call);
    cnk_writer_free(&w);
    if (rc != 0) admin_answered(&admin->call, rc, cnk_reader_of(NULL, 0));
    return true;
}

typedef struct foreign_admin {
    cnk_nodes *nodes;
    cnk_asked asked;
    cnk_admin *admin;
} foreign_admin;

static void answer_admin(cnk_admin *admin, int code) {
    foreign_admin *f = admin->op;
    cnk_writer w;
    cnk_writer_growing(&w, CNK_META_COMMAND_BYTES_MAX);
    if (code == 0) write_answer(&w, admin, cnk_nodes_shard(f->nodes)->image->version);
    cnk_cluster_answer(f->nodes->cluster, &f->asked, code, &w);
    cnk_writer_free(&w);
    cnk_free(f);
}

static int on_admin(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    const uint8_t kind = cnk_read_u8(&r), flags = cnk_read_u8(&r);
    const uint32_t count = cnk_read_le32(&r);
    if (r.error != 0 || kind >= OPERATIONS || count > CNK_CREATE_TOPICS_MAX) return CHRONIK_EPROTO;
    foreign_admin *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    *f = (foreign_admin){n, *asked, NULL};
    cnk_admin *admin;
    int rc = cnk_admin_new(cnk_nodes_shard(n), count, REMOTE_MS, f, &admin);
    if (rc != 0) {
        cnk_free(f);
        return rc;
    }
    admin->kind = kind;
    admin->at_first = operations[kind];
    admin->answer = answer_admin;
    admin->from_afar = true;
    admin->validate_only = flags & 1;
    admin->automatic = flags & 2;
    admin->coordinator = flags & 4;
    admin->index = flags & 8;
    admin->machine = flags & 16;
    admin->view = flags & 32;
    admin->link = flags & 64;
    for (uint32_t i = 0; i < count && rc == 0; i++) rc = read_item(&r, admin, &admin->items[i]);
    if (rc == 0 && cnk_reader_left(&r) > 0) rc = read_asker(&r, admin);
    if (rc == 0 && cnk_reader_left(&r) > 0 && has_undo(admin)) rc = read_undo(&r, admin);
    if (rc == 0 && cnk_reader_left(&r) > 0 && (kind == CNK_ADMIN_ALTER || kind == CNK_ADMIN_CREATE))
        rc = cnk_admin_text(admin, cnk_read_text(&r), &admin->letter_owner);
    rc = cnk_admin_start(admin, rc, &f->admin);
    if (rc != CNK_PENDING) cnk_free(f);
    return rc;
}

/* ---- producer ids --------------------------------------------------------------------------------------------------------- */

typedef struct foreign_wait { /* for a commit */
    cnk_wait wait;
    cnk_nodes *nodes;
    cnk_asked asked;
    int64_t from;
    uint32_t epoch_floor;
} foreign_wait;

static void ids_committed(cnk_wait *wait, int code) {
    foreign_wait *f = CNK_CONTAINER(wait, foreign_wait, wait);
    uint8_t bytes[12];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le64(&w, (uint64_t)f->from);
    if (f->epoch_floor > 0) cnk_write_le32(&w, f->epoch_floor);
    cnk_cluster_answer(f->nodes->cluster, &f->asked, code, &w);
    cnk_free(f);
}

static int on_producer_ids(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    foreign_wait *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    *f = (foreign_wait){.wait.run = ids_committed, .nodes = n, .asked = *asked};

    const uint8_t byte = cnk_reader_left(&r) > 0 ? cnk_read_u8(&r) : 0;
    const cnk_block_purpose purpose = byte <= CNK_BLOCK_NUMBERS ? (cnk_block_purpose)byte : CNK_BLOCK_PLAIN;
    const int rc = cnk_producer_block(n->broker, purpose, &f->wait, &f->from, &f->epoch_floor);
    if (rc != 0) cnk_free(f);
    return rc;
}

/* ---- features: who needs one asks again later anyway ------------------------------------------------------------------------ */

static int on_features(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    cnk_shard_features_asked(cnk_nodes_shard(n), cnk_reader_left(&r) >= 8 ? cnk_read_le64(&r) : cnk_read_le32(&r));
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

/* ---- where nodes are reached, and how far the metadata has come -------------------------------------------------------------- */

typedef struct foreign_confirm {
    cnk_replica_confirm confirm;
    cnk_nodes *nodes;
    cnk_asked asked;
} foreign_confirm;

static void on_confirmed(cnk_replica_confirm *c, int code) {
    foreign_confirm *f = CNK_CONTAINER(c, foreign_confirm, confirm);
    uint8_t bytes[8];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le64(&w, c->index);
    cnk_cluster_answer(f->nodes->cluster, &f->asked, code, &w);
    cnk_free(f);
}

static int on_confirm(cnk_nodes *n, const cnk_asked *asked) {
    foreign_confirm *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    *f = (foreign_confirm){.confirm.run = on_confirmed, .nodes = n, .asked = *asked};
    cnk_replica_confirm_leader(cnk_publisher_replica(n->broker->publisher), &f->confirm);
    return 0;
}

/* The command is the other node's; it may say nothing but where that is reached. */
static int on_node(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    const cnk_meta_command command = {.bytes = {.data = (uint8_t *)(uintptr_t)r.p, .len = cnk_reader_left(&r)}};
    uint64_t index;
    cnk_meta_node says;
    if (!cnk_meta_command_is_node(&command, asked->from, &says)) return CHRONIK_EPROTO;
    const int rc = cnk_controller_enroll(n, &says, &index);
    if (rc == 0) cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return rc;
}

/* ---- claims ------------------------------------------------------------------------------------------------------------------- */

typedef struct foreign_claim {
    cnk_txn_call op;
    cnk_txn_partition partition;
    cnk_nodes *nodes;
    cnk_asked asked;
    char text[];
} foreign_claim;

static void claim_done(cnk_txn_call *op) {
    foreign_claim *f = CNK_CONTAINER(op, foreign_claim, op);
    const int error = op->call.head.error ? op->call.head.error : f->partition.error;
    cnk_broker_txn_end(op);
    cnk_cluster_answer(f->nodes->cluster, &f->asked, error, NULL);
    cnk_free(f);
}

static int on_claim(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    const cnk_text id = cnk_read_text(&r);
    const bool adds = cnk_read_u8(&r) != 0;
    const int64_t producer = (int64_t)cnk_read_le64(&r);
    const int16_t epoch = (int16_t)cnk_read_le16(&r);
    const cnk_text topic = cnk_read_text(&r);
    const int32_t partition = (int32_t)cnk_read_le32(&r);
    const uint64_t stream = cnk_reader_left(&r) > 0 ? cnk_read_le64(&r) : 0;
    if (r.error != 0 || id.p == NULL || topic.p == NULL) return CHRONIK_EPROTO;
    foreign_claim *f = cnk_calloc(1, sizeof *f + id.len + topic.len);
    if (f == NULL) return CHRONIK_ENOMEM;
    memcpy(f->text, id.p, id.len);
    memcpy(f->text + id.len, topic.p, topic.len);
    f->nodes = n;
    f->asked = *asked;
    f->partition = (cnk_txn_partition){.topic = {f->text + id.len, topic.len}, .partition = partition};
    f->op = (cnk_txn_call){.partition = -1,
                           .call = {.head = {.kind = adds ? CNK_TXN_ADD : CNK_TXN_VERIFY, .key = {f->text, id.len}},
                                    .client_version = adds ? CNK_TXN_VERSION_2 : 0,
                                    .producer_id = producer,
                                    .producer_epoch = epoch,
                                    .stream = stream,
                                    .partitions = &f->partition,
                                    .partition_count = 1},
                           .done = claim_done};
    const int rc = cnk_broker_txn(cnk_nodes_shard(n), &f->op);
    if (rc == CNK_PENDING) return 0;
    if (rc < 0) f->op.call.head.error = rc;
    claim_done(&f->op);
    return 0;
}

/* ---- markers -------------------------------------------------------------------------------------------------------------------- */

typedef struct foreign_marker {
    cnk_nodes *nodes;
    cnk_asked asked;
} foreign_marker;

static void marker_written(void *arg, int code) {
    foreign_marker *f = arg;
    cnk_cluster_answer(f->nodes->cluster, &f->asked, code, NULL);
    cnk_free(f);
}

static int on_marker(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    cnk_marker marker = {.producer_id = (int64_t)cnk_read_le64(&r)};
    marker.producer_epoch = (int16_t)cnk_read_le16(&r);
    marker.coordinator_epoch = (int32_t)cnk_read_le32(&r);
    const uint8_t flags = cnk_read_u8(&r);
    marker.commit = flags & 1;
    marker.bumped = flags & 2;
    const uint64_t stream = cnk_read_le64(&r);
    if (r.error != 0) return CHRONIK_EPROTO;
    foreign_marker *f = cnk_malloc(sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    *f = (foreign_marker){n, *asked};
    const int rc = cnk_request_marker_write_here(cnk_nodes_shard(n), &marker, stream, marker_written, f);
    if (rc != 0) cnk_free(f);
    return rc;
}

static int on_compact(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    const bool start = cnk_read_u8(&r) != 0;
    if (r.error != 0) return CHRONIK_EPROTO;
    uint8_t running = cnk_housekeeping_compaction_of_node(n->broker, start);
    cnk_cluster_answer(n->cluster, asked, 0, &(cnk_writer){.data = &running, .len = 1});
    return 0;
}

/* ---- the door --------------------------------------------------------------------------------------------------------------------- */

static int carry_out_for_node(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    const cnk_broker_options *o = &n->broker->options;
    const cnk_link_hooks *links = n->broker->links;
    const cnk_test_hooks *test = n->broker->test;
    switch (asked->kind) {
    case CNK_ASK_ADMIN: return on_admin(n, asked, r);
    case CNK_ASK_PRODUCER_IDS: return on_producer_ids(n, asked, r);
    case CNK_ASK_FEATURES: return on_features(n, asked, r);
    case CNK_ASK_CONFIRM: return on_confirm(n, asked);
    case CNK_ASK_NODE: return on_node(n, asked, r);
    case CNK_ASK_UNCLEAN: return cnk_controller_unclean_asked(n, asked, r);
    case CNK_ASK_MOVED: return cnk_controller_reassign_moved(n, asked, r);
    case CNK_ASK_CHANGE: return cnk_controller_membership_change(n, asked, r);
    case CNK_ASK_WAITING: return cnk_controller_waiting_asked(n, asked, r);
    case CNK_ASK_KEYS: return cnk_controller_keys_asked(n, asked, r);
    case CNK_ASK_OFFER: return cnk_controller_auto_balance_asked(n, asked, r);
    case CNK_ASK_SIZES: return cnk_controller_room_sizes_asked(n, asked, r);
    case CNK_ASK_COMPACT: return on_compact(n, asked, r);
    case CNK_ASK_LINKS: return links && links->serve ? links->serve(links->arg, asked, r) : CHRONIK_EUNSUPPORTED;
    case CNK_ASK_TEST: return test ? test->serve(test->kit, asked, r) : CHRONIK_EUNSUPPORTED;
    case CNK_ASK_FINDINGS: /* services answer these four */
    case CNK_ASK_CONNECTIONS:
    case CNK_ASK_ERASE:
    case CNK_ASK_SEARCH: return o->search ? o->search(o->hook_arg, asked, r) : CHRONIK_EUNSUPPORTED;
    default: return CHRONIK_EUNSUPPORTED;
    }
}

static int carry_out(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    switch (asked->kind) {
    case CNK_ASK_CLAIM: return on_claim(n, asked, r);
    case CNK_ASK_MARKER: return on_marker(n, asked, r);
    case CNK_ASK_JOIN: return cnk_controller_reassign_join(n, asked, r);
    case CNK_ASK_DISMISS: return cnk_controller_reassign_dismiss(n, asked, r);
    case CNK_ASK_RENEW: return cnk_controller_snapshot_renew_asked(n, asked, r);
    case CNK_ASK_CUT: return cnk_controller_disk_full_cut_asked(n, asked, r);
    case CNK_ASK_SHARED: return cnk_controller_catch_up_shared(n, asked, r);
    case CNK_ASK_LEADERS: return cnk_controller_leader_relay_asked(n, asked, r);
    case CNK_ASK_STATE: return cnk_controller_snapshot_send_state(n, asked, r);
    case CNK_ASK_ENTRIES: return cnk_controller_snapshot_send_entries(n, asked, r);
    default: return cnk_nodes_is_first(n) ? carry_out_for_node(n, asked, r) : CHRONIK_EUNSUPPORTED;
    }
}

void cnk_remote_serve(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const int rc = cnk_nodes_shard(n)->stopping ? CHRONIK_ESHUTDOWN : carry_out(n, asked, question);
    if (rc != 0) cnk_cluster_answer(n->cluster, asked, rc, NULL);
}
