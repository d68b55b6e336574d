/* Where new partitions go: to different racks, and there to the nodes that have the fewest replicas, and lead the fewest partitions. Nodes that
 * are down, or whose disk is crowded, get some only where there are not enough others. The partitions of one command are counted as they are placed. */
#include "broker/admin/placement.h"
#include "broker/shard/peers.h"

#define FILL_MARGIN 0.05 /* nodes that share a disk measure it at different moments */

cnk_place_disk cnk_admin_place_disk(const cnk_broker *broker, int32_t node) {
    const cnk_condition c = broker->nodes ? cnk_cluster_condition(broker->nodes->cluster, node) : (cnk_condition){0};
    if (c.disk_bytes == 0 || c.free_bytes < 0 || (uint64_t)c.free_bytes > c.disk_bytes) return (cnk_place_disk){0};
    return (cnk_place_disk){c.disk_bytes, 1 - (double)c.free_bytes / (double)c.disk_bytes};
}

double cnk_admin_place_least_fill(const cnk_broker *broker, const cnk_meta_image *image) {
    const cnk_node_set nodes = cnk_shard_peers_storing(broker, image);
    double least = 1;
    for (size_t i = 0; i < nodes.count; i++) {
        const cnk_place_disk disk = cnk_admin_place_disk(broker, nodes.voter[i].node);
        if (disk.bytes > 0 && disk.fill < least && cnk_broker_node_up(broker, nodes.voter[i].node)) least = disk.fill;
    }
    return least;
}

double cnk_admin_place_fill_limit(const cnk_broker *broker, const cnk_meta_image *image) {
    const double limit = cnk_admin_place_least_fill(broker, image) + FILL_MARGIN;
    return limit > CNK_PLACE_FILL_MAX ? limit : CNK_PLACE_FILL_MAX;
}

uint8_t cnk_admin_place_rack(const cnk_meta_image *image, int32_t id) {
    const cnk_meta_node *node = cnk_meta_node_find(image, id);
    uint8_t first = 0;
    if (node == NULL || node->rack[0] == 0) return 0;
    while (strcmp(image->nodes->at[first].rack, node->rack) != 0) first++;
    return first + 1;
}

/* The node's place, or p->count. The ids ascend. */
static size_t place_of(const cnk_placer *p, int32_t id) {
    size_t low = 0;
    for (size_t high = p->count; high - low > 1;) {
        const size_t middle = (low + high) / 2;
        if (p->node[middle].id <= id)
            low = middle;
        else
            high = middle;
    }
    return p->node[low].id == id ? low : p->count;
}

cnk_placer_node *cnk_admin_placer_find(cnk_placer *p, int32_t node) {
    const size_t at = place_of(p, node);
    return at < p->count ? &p->node[at] : NULL;
}

cnk_placer cnk_admin_placer_of(const cnk_broker *broker, const cnk_meta_image *image) {
    const cnk_node_set nodes = cnk_shard_peers_storing(broker, image);
    const double fill_limit = cnk_admin_place_fill_limit(broker, image);
    cnk_placer p = {.count = nodes.count ? nodes.count : 1};
    p.node[0].id = broker->options.node_id;
    p.node[0].up = true;
    for (size_t i = 0; i < nodes.count; i++) {
        p.node[i].id = nodes.voter[i].node;
        p.node[i].up = cnk_broker_node_up(broker, nodes.voter[i].node);
        p.node[i].rack = cnk_admin_place_rack(image, nodes.voter[i].node);
        p.node[i].last = p.node[i].id == broker->options.debug_follower;
        p.node[i].disk = cnk_admin_place_disk(broker, p.node[i].id);
        p.node[i].crowded = p.node[i].disk.fill > fill_limit;
        p.roomy += p.node[i].up && !p.node[i].crowded;
    }
    for (size_t t = 0; t < image->held_count && p.count > 1; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *mp = &image->by_id[t]->partitions[i];
            for (unsigned r = 0; r < mp->replica_count; r++) {
                const size_t n = place_of(&p, mp->replicas[r]);
                if (n == p.count) continue;
                p.node[n].replicas++;
                p.node[n].leaders += r == 0;
            }
        }
    return p;
}

/* in_rack: the partition's replicas so far. */
static bool is_better(const cnk_placer *p, size_t a, size_t b, const uint8_t *in_rack, bool leads, bool by_size) {
    if (p->node[a].last != p->node[b].last) return p->node[b].last;
    if (p->node[a].up != p->node[b].up) return p->node[a].up;
    if (in_rack[p->node[a].rack] != in_rack[p->node[b].rack])
        return in_rack[p->node[a].rack] < in_rack[p->node[b].rack];
    if (by_size && p->node[a].crowded != p->node[b].crowded) return p->node[b].crowded;
    if (leads && p->node[a].leaders != p->node[b].leaders) return p->node[a].leaders < p->node[b].leaders;
    return p->node[a].replicas < p->node[b].replicas;
}

void cnk_admin_place(cnk_placer *p, int replicas, int32_t *ret_nodes) {
    bool taken[CNK_META_NODES_MAX] = {false};
    uint8_t in_rack[CNK_META_NODES_MAX + 1] = {0};
    for (int r = 0; r < replicas; r++) {
        const bool by_size = r > 0 || p->roomy >= (size_t)replicas; /* a crowded node that is needed may lead, too */
        size_t best = p->count;
        for (size_t n = 0; n < p->count; n++)
            if (!taken[n] && (best == p->count || is_better(p, n, best, in_rack, r == 0, by_size))) best = n;
        taken[best] = true;
        if (p->node[best].rack != 0) in_rack[p->node[best].rack]++;
        p->node[best].replicas++;
        p->node[best].leaders += r == 0;
        ret_nodes[r] = p->node[best].id;
    }
}
