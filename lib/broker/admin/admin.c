/* The steps of an administrative operation, for topics.c and alter.c.
 *
 *   caller's shard: copy the request ──► shard 0: check each topic against the head; one command for all that pass
 *        ▲                                 │ new topics and partitions: wait until the topic is online on every shard
 *        │                                 │ other changes: wait for the commit, then until every shard has the image
 *        └────────── answers ◄─────────────┘
 *
 * The head is the metadata with all proposed changes. The request is copied, so a timeout or a cancel can end the
 * caller's operation at once. A change that has been proposed still happens. The copy is freed when it is back on the
 * caller's shard.
 *
 * Owner of a cnk_admin: shard 0, from the message to it until the answer; before and after that, the caller's shard. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/admin.h"
#include "broker/admin/op_topics.h"
#include "broker/admin/parts.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/roles.h"
#include "storage/backup/read_only.h"

struct cnk_admin_shard {
    cnk_list open;
    size_t count; /* of `open` */
};

static void run_at_first(chronik_post *post);
static void refusal_committed(cnk_wait *wait, int code);
static void run_at_home(chronik_post *post);
static void on_deadline(cnk_deadline *deadline);

static void topic_online(cnk_topic_wait *wait, int code);
static void change_committed(cnk_wait *wait, int code);
static void change_everywhere(cnk_wait *wait, int code);

/* ---- the caller's shard ----------------------------------------------------------------------------------------- */

void cnk_admin_stop(cnk_shard *shard) {
    for (bool again = true; again;) {
        again = false;
        CNK_LIST_EACH (node, &shard->admin->open) {
            cnk_admin *admin = CNK_CONTAINER(node, cnk_admin, node);
            if (admin->over) continue;
            cnk_admin_end(admin, CHRONIK_ESHUTDOWN);
            again = true; /* `done` may have changed the list */
            break;
        }
    }
}

static void destroy(cnk_admin *admin) {
    cnk_shard_deadline_clear(admin->home, &admin->deadline);
    cnk_list_remove(&admin->node);
    admin->home->admin->count--;
    cnk_arena_free(&admin->arena);
    cnk_free(admin->items);
    cnk_free(admin);
}

int cnk_admin_open(cnk_shard *shard) {
    shard->admin = cnk_calloc(1, sizeof *shard->admin);
    if (shard->admin == NULL) return CHRONIK_ENOMEM;

    cnk_list_init(&shard->admin->open);
    return 0;
}

/* The loops are at rest: what is still on its way home stays there. */
void cnk_admin_close(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->admin->open) destroy(CNK_CONTAINER(node, cnk_admin, node));
    CNK_ASSERT(shard->admin->count == 0);
}

int cnk_admin_new(cnk_shard *shard, size_t count, int32_t timeout_ms, void *op, cnk_admin **ret_admin) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (shard->admin->count >= CNK_ADMIN_MAX) return CHRONIK_EAGAIN;
    cnk_admin *admin = cnk_calloc(1, sizeof *admin);
    if (admin == NULL) return CHRONIK_ENOMEM;
    cnk_arena_init(&admin->arena, 4096, 0);
    admin->home = shard;
    admin->op = op;
    admin->item_count = count;
    admin->items = cnk_calloc(count ? count : 1, sizeof *admin->items);
    admin->deadline.fire = on_deadline;
    admin->no_time = timeout_ms <= 0;
    cnk_list_push_back(&shard->admin->open, &admin->node);
    shard->admin->count++;
    uint64_t wait_ns = (uint64_t)(timeout_ms > 0 ? timeout_ms : 0) * 1000000u;
    int rc = admin->items ? cnk_shard_deadline_set(shard, &admin->deadline, cnk_shard_now_ns(shard) + wait_ns)
                          : CHRONIK_ENOMEM;
    if (rc != 0) {
        destroy(admin);
        return rc;
    }
    for (size_t i = 0; i < count; i++) {
        admin->items[i].admin = admin;
        admin->items[i].wait.run = topic_online;
    }
    *ret_admin = admin;
    return 0;
}

int cnk_admin_assignments(cnk_admin *admin, cnk_admin_item *item, const cnk_topic_assignment *from, size_t count) {
    item->assignment_count = count;
    item->assignments = cnk_arena_alloc(&admin->arena, (count + 1) * sizeof *item->assignments);
    if (item->assignments == NULL) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        int32_t *nodes = cnk_arena_alloc(&admin->arena, (from[i].node_count + 1) * sizeof *nodes);
        if (nodes == NULL) return CHRONIK_ENOMEM;
        if (from[i].node_count > 0) memcpy(nodes, from[i].nodes, from[i].node_count * sizeof *nodes);
        item->assignments[i] = (cnk_topic_assignment){from[i].partition, nodes, from[i].node_count};
    }
    return 0;
}

int cnk_admin_settings(cnk_admin *admin, cnk_admin_item *item, const cnk_topic_setting *from, size_t count) {
    int rc = 0;
    item->setting_count = count;
    item->settings = cnk_arena_alloc(&admin->arena, (count + 1) * sizeof *item->settings);
    if (item->settings == NULL) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count && rc == 0; i++) {
        rc = cnk_admin_text(admin, from[i].name, &item->settings[i].name);
        if (rc == 0) rc = cnk_admin_text(admin, from[i].value, &item->settings[i].value);
    }
    return rc;
}

int cnk_admin_inherit(cnk_admin *admin, cnk_admin_item *item, const cnk_topic_setting *from, size_t count) {
    const size_t total = count + item->setting_count;
    cnk_topic_setting *all = cnk_arena_alloc(&admin->arena, (total + 1) * sizeof *all);
    for (size_t i = 0; all && i < total; i++) all[i] = i < count ? from[i] : item->settings[i - count];

    if (all && cnk_admin_settings(admin, item, all, total) == 0) return 0;
    return cnk_admin_refuse(item, CHRONIK_ENOMEM, "Out of memory.");
}

int cnk_admin_text(cnk_admin *admin, cnk_text from, cnk_text *ret) {
    if (from.p == NULL) {
        *ret = (cnk_text){NULL, 0};
        return 0;
    }
    char *to = cnk_arena_alloc(&admin->arena, from.len + 1);
    if (to == NULL) return CHRONIK_ENOMEM;
    memcpy(to, from.p, from.len);
    to[from.len] = 0;
    *ret = (cnk_text){to, from.len};
    return 0;
}

/* Always by message, so that nothing is done inside the starting call. */
int cnk_admin_start(cnk_admin *admin, int rc, cnk_admin **ret_started) {
    if (rc != 0) {
        destroy(admin);
        return rc;
    }
    const chronik_loop *first = admin->home->broker->shards[0].loop;
    *ret_started = admin;
    admin->post.run = run_at_first;
    if (admin->home->index == 0)
        first->ops->defer(first->self, &admin->post);
    else
        first->ops->post(first->self, &admin->post);
    return CNK_PENDING;
}

void cnk_admin_home(cnk_admin *admin) {
    const chronik_loop *home = admin->home->loop;
    admin->post.run = run_at_home;
    if (admin->home->index == 0)
        home->ops->defer(home->self, &admin->post);
    else
        home->ops->post(home->self, &admin->post);
}

/* What was refused may have been so for the sake of something that is proposed and not committed, and never will be,
 * should the node die now: the answer waits for it. */
void cnk_admin_home_committed(cnk_admin *admin) {
    cnk_publisher *pub = admin->home->broker->publisher;
    uint64_t head = cnk_meta_image_head(cnk_publisher_meta(pub))->version;
    admin->wait.run = refusal_committed;
    if (head <= cnk_replica_commit_index(cnk_publisher_replica(pub)))
        cnk_admin_home(admin);
    else if (cnk_replica_is_unwritable(cnk_publisher_replica(pub)))
        refusal_committed(&admin->wait, CHRONIK_ESTORAGE);
    else
        cnk_publisher_when_committed(pub, &admin->wait, head);
}

static void refusal_committed(cnk_wait *wait, int code) {
    cnk_admin *admin = CNK_CONTAINER(wait, cnk_admin, wait);
    for (size_t i = 0; i < admin->item_count && code != 0; i++) admin->items[i].error = code;
    cnk_admin_home(admin);
}

static void run_at_home(chronik_post *post) {
    cnk_admin *admin = CNK_CONTAINER(post, cnk_admin, post);
    cnk_admin_audit(admin);
    cnk_admin_end(admin,
                  admin->no_time ? CHRONIK_ETIMEDOUT : 0); /* whichever comes first, the answer or the deadline */
    destroy(admin);
}

static void on_deadline(cnk_deadline *deadline) {
    cnk_admin_end(CNK_CONTAINER(deadline, cnk_admin, deadline), CHRONIK_ETIMEDOUT);
}

/* The caller's operation is over; with a code: before the answer has come home. */
void cnk_admin_end(cnk_admin *admin, int code) {
    if (admin->over) return;
    admin->over = true;
    cnk_shard_deadline_clear(admin->home, &admin->deadline);
    admin->answer(admin, code);
}

/* ---- shard 0 ---------------------------------------------------------------------------------------------------- */

/* A caller who has mistaken a read-only node for the live one must not believe that a change is made. Groups need
 * their topics, and a topic that the backup has as deleted has to be restored to be read. */
static bool refuse_read_only(cnk_admin *admin) {
    if (!cnk_backup_is_read_only(admin->home->broker->options.store)) return false;
    if (admin->coordinator || admin->kind == CNK_ADMIN_LOGOUT) return false;
    if (admin->kind == CNK_ADMIN_RESTORE && !admin->undo.replace) return false;
    for (size_t i = 0; i < admin->item_count; i++)
        cnk_admin_refuse(&admin->items[i], CHRONIK_EPOLICY, CNK_READ_ONLY_REFUSAL ".");
    return true;
}

static void run_at_first(chronik_post *post) {
    cnk_admin *admin = CNK_CONTAINER(post, cnk_admin, post);
    const cnk_broker *broker = admin->home->broker;
    if (admin->refused || refuse_read_only(admin) || cnk_admin_refuse_missing_parts(admin, broker->shards[0].image))
        cnk_admin_home(admin);
    else if (broker->nodes == NULL || !broker->hooks->forward_admin(admin))
        admin->at_first(admin);
}

void cnk_admin_home_version(cnk_admin *admin) {
    admin->wait.run = change_everywhere;
    cnk_publisher_when_everywhere(admin->home->broker->publisher, &admin->wait, admin->version);
}

void cnk_admin_home_everywhere(cnk_admin *admin, int rc) {
    for (size_t i = 0; i < admin->item_count && rc != 0; i++)
        if (admin->items[i].error == 0) admin->items[i].error = cnk_shard_route_error(rc);
    if (admin->version == 0 || rc != 0) {
        cnk_admin_home_committed(admin);
        return;
    }
    admin->wait.run = change_committed;
    cnk_publisher_when_committed(admin->home->broker->publisher, &admin->wait, admin->version);
}

/* An automatic creation accepts any topic of that name, and a restore may have replaced the new one. Returns false if
 * no topic has the name. */
static bool await_replacement(cnk_admin_item *item) {
    cnk_publisher *pub = item->admin->home->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    const cnk_meta_topic *other = cnk_meta_topic_any(head, item->name.p, item->name.len);
    if (other == NULL) return false;

    item->id = other->id;
    item->partitions_made = item->replication_made = 0;
    cnk_publisher_when_online(pub, &item->wait, &item->id, head->version);
    return true;
}

static void topic_online(cnk_topic_wait *wait, int code) {
    cnk_admin_item *item = CNK_CONTAINER(wait, cnk_admin_item, wait);
    if (code == CHRONIK_ENOTFOUND && item->admin->automatic && await_replacement(item)) return;

    if (code != 0)
        cnk_admin_refuse(item, code == CHRONIK_ENOTFOUND ? CHRONIK_EUNKNOWNTOPIC : code,
                         "The topic is not available: %s", chronik_strerror(code));
    if (--item->admin->open == 0) cnk_admin_home(item->admin);
}

static void change_committed(cnk_wait *wait, int code) {
    cnk_admin *admin = CNK_CONTAINER(wait, cnk_admin, wait);
    if (code != 0) {
        change_everywhere(wait, code);
        return;
    }
    wait->run = change_everywhere;
    cnk_publisher_when_everywhere(admin->home->broker->publisher, wait, admin->version);
}

static void change_everywhere(cnk_wait *wait, int code) {
    cnk_admin *admin = CNK_CONTAINER(wait, cnk_admin, wait);
    for (size_t i = 0; i < admin->item_count && code != 0; i++)
        if (admin->items[i].error == 0) admin->items[i].error = code;
    cnk_admin_home(admin);
}

int cnk_admin_refuse(cnk_admin_item *item, int code, const char *format, ...) {
    va_list args;
    item->error = code;
    va_start(args, format);
    vsnprintf(item->text, sizeof item->text, format, args);
    va_end(args);
    return code;
}

int cnk_admin_check_replication(const cnk_admin *admin, cnk_admin_item *item, int replicas) {
    const cnk_broker *broker = admin->home->broker;
    const int storing =
        cnk_shard_peers_storing(broker, cnk_meta_image_head(cnk_publisher_meta(broker->publisher))).count;
    const int nodes = broker->nodes ? storing : 1;
    if (replicas > nodes)
        return cnk_admin_refuse(
            item, CHRONIK_EINVALIDREPLICATION,
            "Unable to replicate the partition %d time(s): The target replication factor of %d cannot be "
            "reached because only %d broker(s) are registered.",
            replicas, replicas, nodes);
    if (replicas > CNK_META_REPLICAS_MAX)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDREPLICATION, "A partition has at most %d replicas.",
                                CNK_META_REPLICAS_MAX);
    return 0;
}

int cnk_admin_check_nodes(const cnk_admin *admin, cnk_admin_item *item, const cnk_topic_assignment *a) {
    const cnk_broker *broker = admin->home->broker;
    const cnk_node_set all = cnk_shard_peers_of(broker, broker->shards[0].image);
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(broker->publisher));
    if (a->node_count == 0)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT,
                                "The manual partition assignment includes an empty replica list.");
    for (size_t n = 0; n < a->node_count; n++) {
        size_t same = 0, known = 0;
        while (a->nodes[same] != a->nodes[n]) same++;
        while (known < all.count && all.voter[known].node != a->nodes[n]) known++;
        if (all.count > 0 ? known == all.count : a->nodes[n] != broker->options.node_id)
            return cnk_admin_refuse(
                item, CHRONIK_EINVALIDASSIGNMENT,
                "The manual partition assignment includes broker %d, but no such broker is registered.",
                (int)a->nodes[n]);
        if (same < n)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT,
                                    "The manual partition assignment includes the broker %d more than once.",
                                    (int)a->nodes[n]);
        const cnk_meta_node *node = cnk_meta_node_find(head, a->nodes[n]);
        if (node ? node->flags & CNK_NODE_LEAVES : head->nodes != NULL)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT,
                                    "The manual partition assignment includes node %d, which is being removed.",
                                    (int)a->nodes[n]);
        if (node && !cnk_meta_node_stores(head, node))
            return cnk_admin_refuse(
                item, CHRONIK_EINVALIDASSIGNMENT,
                "The manual partition assignment includes node %d, whose role %s has no partitions.", (int)a->nodes[n],
                cnk_meta_role_name(node->role));
    }
    if (a->node_count > CNK_META_REPLICAS_MAX)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT, "A partition has at most %d replicas.",
                                CNK_META_REPLICAS_MAX);
    return 0;
}
