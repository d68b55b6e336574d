/* What a node tells of its storage while it serves: that the disk is full, and when that is over; what is damaged.
 *
 * A full disk. The log says `full` when it finds no space for its next file; producers are refused once there is no room left
 * in those that it has. Whoever was refused is woken from time to time, and that is when we look: nothing runs for it on a
 * node that has room. While it is full a timer looks for the end.
 * In a cluster, leaders stop sending data before the log has to refuse any. So a node is full there as soon as it tells the others
 * so (broker/disk.c), and the timer always runs.
 *
 * Damage is noticed on any thread, also while the node opens. Lines are written on shard 0's thread, which knows the topics'
 * names: at once, or when the node is open.
 *
 * Owner: shard 0's thread, but for cnk_node_damaged and cnk_node_room_wanted. */
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "node/internal.h"

enum { FULL_LOOK_MS = 100 /* at most so often */, FULL_TICK_MS = 1000 };

/* ---- a full disk -------------------------------------------------------------------------------------------------- */

static void tell_full(chronik_node *node, uint64_t file_bytes) {
    const char *dir = cnk_conf_text(node->conf, CNK_CONF_DATA_DIR);
    chronik_disk_space space = {0};
    (void)node->io->disk_ops->space(node->io->disk, dir, NULL, &space);
    cnk_node_log(node, CHRONIK_LOG_ERROR,
                 "the disk is full: the log in %s needs %" PRIu64
                 " bytes for its next file (wal.rotation.size), and %" PRIu64 " are free; %s",
                 node->wal_dir, file_bytes, space.usable_bytes,
                 node->peer_count > 0
                     ? "this node takes no records until there is room. Free some space, or delete records"
                     : "producers are refused until there is room, consumers are served");
}

static bool is_reported_full(const chronik_node *node) {
    return node->peer_count > 0 && strcmp(cnk_broker_node_state(node->broker, node->identity.node_id), "full") == 0;
}

bool cnk_node_is_full(chronik_node *node) {
    const chronik_loop *loop = node->shards[0].loop;
    cnk_wal_stats wal;
    cnk_wal_stats_get(node->wal, &wal);
    const bool refuses = wal.full && (node->full || wal.room_bytes == 0 || wal.room_refused > node->room_refused);
    const bool full = !wal.fenced && (refuses || is_reported_full(node));
    if (full && !node->full) tell_full(node, wal.file_bytes);
    if (!full && node->full && !wal.fenced)
        cnk_node_log(node, CHRONIK_LOG_INFO, "the disk has room again: producers are served");
    node->full = full;
    if (!wal.full || wal.fenced) node->room_refused = wal.room_refused;
    if ((wal.full || node->peer_count > 0) && !wal.fenced && atomic_load(&node->state) == NODE_READY)
        loop->ops->timer_set(loop->self, node->full_timer,
                             loop->ops->now_ns(loop->self) + (uint64_t)FULL_TICK_MS * 1000000u);
    return full;
}

static void on_tick(void *arg) { (void)cnk_node_is_full(arg); }

static void look(chronik_post *post) {
    chronik_node *node = CNK_CONTAINER(post, chronik_node, full_post);
    atomic_store(&node->full_posted, false);
    if (atomic_load(&node->state) == NODE_READY) (void)cnk_node_is_full(node);
}

void cnk_node_room_wanted(chronik_node *node, const chronik_loop *from) {
    const chronik_loop *home = node->shards[0].loop;
    const uint64_t now = from->ops->now_ns(from->self);
    if (atomic_load(&node->state) != NODE_READY) return;
    if (now - atomic_load(&node->full_looked_ns) < (uint64_t)FULL_LOOK_MS * 1000000u) return;
    if (atomic_exchange(&node->full_posted, true)) return;
    atomic_store(&node->full_looked_ns, now);
    home->ops->post(home->self, &node->full_post);
}

/* ---- damage ------------------------------------------------------------------------------------------------------- */

typedef struct damage {
    cnk_list link;
    uint64_t stream; /* 0: a whole pack */
    chronik_error what;
} damage;

static const cnk_meta_topic *topic_of(const chronik_node *node, uint64_t stream, int32_t *ret_partition) {
    const cnk_meta_image *image = node->broker ? cnk_shard_image(cnk_broker_shard(node->broker, 0)) : NULL;
    for (size_t t = 0; image && t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++)
            if (image->by_id[t]->partitions[i].stream == stream) {
                *ret_partition = i;
                return image->by_id[t];
            }
    return NULL;
}

static void tell_damage(chronik_node *node, uint64_t stream, const chronik_error *what) {
    int32_t partition = 0;
    const cnk_meta_topic *topic = stream ? topic_of(node, stream, &partition) : NULL;
    if (topic)
        cnk_node_log(node, CHRONIK_LOG_ERROR, "partition %" PRId32 " of topic %s is damaged: %s", partition,
                     topic->name, what->text);
    else
        cnk_node_log(node, CHRONIK_LOG_ERROR, "%s", what->text);
}

static damage *next_damage(chronik_node *node) {
    pthread_mutex_lock(&node->mutex);
    cnk_list *l = cnk_list_pop_front(&node->damages);
    if (!l) node->damage_posted = false;
    pthread_mutex_unlock(&node->mutex);
    return l ? CNK_CONTAINER(l, damage, link) : NULL;
}

void cnk_node_damages_tell(chronik_node *node) {
    for (damage *d; (d = next_damage(node)) != NULL; cnk_free(d)) tell_damage(node, d->stream, &d->what);
}

static void tell_damages(chronik_post *post) { cnk_node_damages_tell(CNK_CONTAINER(post, chronik_node, damage_post)); }

void cnk_node_damaged(chronik_node *node, uint64_t stream, const chronik_error *what) {
    const chronik_loop *home = node->shards[0].loop;
    damage *d = cnk_malloc(sizeof *d);
    atomic_fetch_add(&node->damaged, 1);
    if (!d) {
        cnk_node_log(node, CHRONIK_LOG_ERROR, "%s", what->text);
        return;
    }
    *d = (damage){.stream = stream, .what = *what};
    pthread_mutex_lock(&node->mutex);
    cnk_list_push_back(&node->damages, &d->link);
    const bool post = atomic_load(&node->state) == NODE_READY && !node->damage_posted;
    node->damage_posted |= post;
    pthread_mutex_unlock(&node->mutex);
    if (post) home->ops->post(home->self, &node->damage_post);
}

uint64_t cnk_node_damage_count(const chronik_node *node) {
    uint64_t n = atomic_load(&node->damaged);
    for (size_t i = 0; i < node->shard_count; i++) {
        cnk_shard_stats one;
        cnk_shard_stats_get(node->shards[i].broker, &one);
        n += one.damaged_places;
    }
    return n;
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

int cnk_node_storage_watch(chronik_node *node) {
    const chronik_loop *loop = node->shards[0].loop;
    node->full_post.run = look;
    node->damage_post.run = tell_damages;
    node->full = false;
    node->room_refused = 0;
    atomic_store(&node->full_posted, false);
    return loop->ops->timer_new(loop->self, on_tick, node, &node->full_timer);
}

void cnk_node_storage_unwatch(chronik_node *node) {
    const chronik_loop *loop = node->shards[0].loop;
    if (node->full_timer) loop->ops->timer_free(loop->self, node->full_timer);
    node->full_timer = NULL;
    cnk_node_damages_tell(node);
}
