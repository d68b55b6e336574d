/* A reassignment by hand has the same limit as the balancer's moves. The items of one request share the room in their order, after the
 * moves that are under way. Room that a partition will free counts only once it has left.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/manual_moves.h"

#include "broker/controller/controller.h"

typedef struct disks {
    const cnk_meta_image *head;
    const cnk_partition_sizes *sizes;
    uint64_t room[CNK_META_NODES_MAX]; /* in the order of the image's nodes */
} disks;

/* Returns the room of a node that gets a new replica. NULL: the node has one already, or is unknown. */
static uint64_t *room_for(disks *d, const cnk_meta_topic *topic, int32_t partition, int32_t id) {
    const cnk_meta_node *node = cnk_meta_node_find(d->head, id);
    const cnk_meta_list now = cnk_meta_replicas_of(&topic->partitions[partition]);
    const cnk_meta_list previous = cnk_meta_move_begin(topic, partition).previous;
    if (node == NULL || cnk_meta_list_has(&now, id) || cnk_meta_list_has(&previous, id)) return NULL;
    return &d->room[node - d->head->nodes->at];
}

static void take_room(disks *d, cnk_admin_item *item) {
    const cnk_topic_assignment *a = &item->assignments[0];
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(d->head, item->name.p, item->name.len);
    if (!item->assigned || topic == NULL || a->partition < 0 || a->partition >= topic->partition_count) return;
    const uint64_t bytes = cnk_shard_sizes_get(d->sizes, topic->partitions[a->partition].stream);
    for (size_t i = 0; i < a->node_count; i++) {
        const uint64_t *room = room_for(d, topic, a->partition, a->nodes[i]);
        if (room == NULL || *room >= bytes) continue;
        cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT,
                         "Node %d has no room for this partition (%" PRIu64 " MB), since a move fills no disk beyond "
                         "%d %%. Choose another node, or free space there first.",
                         (int)a->nodes[i], bytes / 1000000 + 1, CNK_ROOM_FILL_PERCENT);
        return;
    }
    for (size_t i = 0; i < a->node_count; i++) {
        uint64_t *room = room_for(d, topic, a->partition, a->nodes[i]);
        if (room) *room -= *room < bytes ? *room : bytes;
    }
}

static void on_surveyed(void *arg, cnk_partition_sizes *sizes) {
    cnk_admin *admin = arg;
    const cnk_nodes *n = admin->home->broker->nodes;
    if (sizes == NULL) {
        cnk_admin_home_everywhere(admin, n->shard->stopping ? CHRONIK_ESHUTDOWN : CHRONIK_ENOMEM);
        return;
    }
    disks d = {.head = cnk_nodes_head(n), .sizes = sizes};
    for (size_t i = 0; d.head->nodes && i < d.head->nodes->count; i++)
        d.room[i] = cnk_controller_room_left(n, d.head, sizes, d.head->nodes->at[i].who.node);
    for (size_t i = 0; i < admin->item_count; i++) take_room(&d, &admin->items[i]);
    cnk_map_free(&sizes->kib_by_stream);
    cnk_admin_reassign_propose(admin);
}

void cnk_controller_manual_moves_check(cnk_admin *admin) {
    cnk_nodes *n = admin->home->broker->nodes;
    int rc = 0;
    if (!cnk_controller_room_is_measured(n))
        cnk_admin_reassign_propose(admin);
    else if ((rc = cnk_shard_sizes_survey(n->broker, NULL, on_surveyed, admin)) != 0)
        cnk_admin_home_everywhere(admin, rc);
}
