#include "placement.h"

#include <inttypes.h>
#include <string.h>

#include "config.h"
#include "print.h"

typedef struct node {
    int32_t id;
    const char *rack;
    int replicas; /* of all topics */
    bool only_queries;
} node;

typedef struct nodes {
    node *up;
    int count;
} nodes;

static bool has(const int32_t *ids, int count, int32_t id) {
    while (count > 0 && ids[count - 1] != id) count--;
    return count > 0;
}

static void count_replicas(const nodes *all, const ctl_partition *p, int step) {
    for (node *n = all->up; n < all->up + all->count; n++)
        if (has(p->replicas, p->replica_count, n->id)) n->replicas += step;
}

static nodes survey(void) {
    const ctl_topics cluster = ctl_topics_all();
    const nodes all = {ctl_alloc((size_t)cluster.node_count, sizeof(node)), cluster.node_count};
    for (int i = 0; i < all.count; i++) {
        const char *role = ctl_config_try(CTL_RESOURCE_BROKER, ctl_text("%" PRId32, cluster.nodes[i]), "node.role");
        all.up[i] = (node){cluster.nodes[i], cluster.racks[i], 0, strcmp(role, "query") == 0};
    }
    for (int t = 0; t < cluster.count; t++)
        for (int p = 0; p < cluster.topics[t].count; p++) count_replicas(&all, &cluster.topics[t].partitions[p], 1);
    return all;
}

/* The lowest cost wins. Each drawback outweighs all that follow it, and the number of replicas. */
static int64_t cost_of(const nodes *all, const node *n, const ctl_partition *from, const ctl_partition *to) {
    bool rack_taken = false;
    for (const node *other = all->up; other < all->up + all->count; other++)
        rack_taken |= strcmp(other->rack, n->rack) == 0 && has(to->replicas, to->replica_count, other->id);
    const bool drawbacks[] = {n->id != from->leader, !has(from->in_sync, from->in_sync_count, n->id),
                              !has(from->replicas, from->replica_count, n->id), n->only_queries, rack_taken};
    int64_t cost = 0;
    for (size_t i = 0; i < sizeof drawbacks / sizeof *drawbacks; i++) cost = 2 * cost + drawbacks[i];
    return (cost << 32) + n->replicas;
}

static ctl_partition place(const nodes *all, const ctl_partition *from, int count) {
    ctl_partition to = {.id = from->id, .replicas = ctl_alloc((size_t)count, sizeof(int32_t))};
    for (int i = 0; i < from->replica_count && from->replica_count <= count; i++)
        to.replicas[to.replica_count++] = from->replicas[i];
    for (; to.replica_count < count; to.replica_count++) {
        int64_t least = INT64_MAX;
        for (const node *n = all->up; n < all->up + all->count; n++) {
            const int64_t cost = cost_of(all, n, from, &to);
            if (cost >= least || has(to.replicas, to.replica_count, n->id)) continue;
            least = cost;
            to.replicas[to.replica_count] = n->id;
        }
        if (least == INT64_MAX) ctl_die(CTL_FAILED, "-r takes at most the number of nodes that are up: %d", all->count);
    }
    return to;
}

ctl_partition *ctl_placement_of(const ctl_topic *topic, int count) {
    const nodes all = survey();
    ctl_partition *to = ctl_alloc((size_t)topic->count, sizeof *to);
    for (int i = 0; i < topic->count; i++) {
        to[i] = place(&all, &topic->partitions[i], count);
        count_replicas(&all, &topic->partitions[i], -1);
        count_replicas(&all, &to[i], 1);
    }
    return to;
}
