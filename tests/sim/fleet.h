/* The world of sim_fleet: up to 128 whole brokers, their connections, and their clients. Unlike sim_cluster's, it looks at a connection
 * only when that has work, so its cost follows the traffic. */
#ifndef SIM_FLEET_H
#define SIM_FLEET_H

#include "replication/cluster/cluster.h"
#include "replication/meta/roles.h"
#include "sim/node_sim.h"

enum {
    FLEET_NODES_MAX = CNK_CLUSTER_NODES_MAX,
    FLEET_LINKS = CNK_PEER_LINK_CALLS,
    FLEET_LANES_MAX = 40,
    FLEET_TOPICS_MAX = 200,
    FLEET_PATIENCE_STEPS = 10000,
    FLEET_TOMBSTONE_LAG = 11, /* a record with an even sequence sets a key, and the one so far behind deletes it */
    FLEET_BALANCE_MS = 700
};
#define FLEET_TOPIC "kept"

typedef struct fleet fleet;
typedef struct fleet_node fleet_node;

typedef struct fleet_end { /* of a connection */
    cnk_list due;          /* in its node's list */
    fleet_node *node;
    struct fleet_end *other;
    cnk_peer_link *link; /* NULL: closed, or not accepted yet */
    cnk_writer inbox;
    bool open;
} fleet_end;

struct fleet_node {
    sim_node sim; /* first: its hooks get this address */
    fleet *fleet;
    int32_t id;
    enum { FLEET_WAITS, FLEET_MEMBER, FLEET_GONE } state;
    uint8_t role, disks;             /* role: at its next start. disks: that it has had */
    uint64_t back_at;                /* the step at which it starts again */
    bool cut_off;                    /* it reaches only nodes that are cut off too */
    char rack;                       /* at its next start; 0: as the fleet has them */
    uint64_t disk_bytes, used_bytes; /* as it is told */
    cnk_list due;
    fleet_end out[FLEET_NODES_MAX][FLEET_LINKS], in[FLEET_NODES_MAX][FLEET_LINKS];
};

typedef struct fleet_lane { /* an idempotent producer of one partition of FLEET_TOPIC */
    fleet_node *at;
    bool busy;
    int32_t sequence;
    int64_t end; /* behind the last acknowledged record */
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
} fleet_lane;

struct fleet {
    sim_run *run;
    cnk_rng rng;
    uint64_t step;             /* milliseconds */
    bool failed, quiet;        /* quiet: producers pause */
    bool searchable, compacts; /* FLEET_TOPIC */
    bool sized;                /* its partitions differ in size, and nodes measure their disks */
    bool halts;                /* its partitions have one replica, and a node may start on an older disk */
    int32_t batches_max;       /* of each lane; 0: no limit */
    int count, founders, racks, lane_count;
    fleet_node *nodes[FLEET_NODES_MAX];
    cnk_meta_node addresses[CNK_REPLICA_VOTERS_MAX];
    fleet_lane lanes[FLEET_LANES_MAX];
    struct {
        fleet_node *at;
        bool busy;
        int count; /* topic 0 is FLEET_TOPIC */
        bool acknowledged[FLEET_TOPICS_MAX];
        char name[16];
        cnk_topic_assignment assignment;
        cnk_create_topic topic;
        cnk_create_topics op;
    } maker;
};

static inline int fleet_below(fleet *f, int n) { return (int)cnk_rng_below(&f->rng, (uint64_t)n); }
static inline bool fleet_runs(const fleet_node *n) { return n->sim.broker && !sim_node_dead(&n->sim); }
static inline bool fleet_serves(const fleet_node *n) { return fleet_runs(n) && n->sim.ready; }
static inline cnk_shard *fleet_shard(const fleet_node *n) { return cnk_broker_shard(n->sim.broker, 0); }
static inline const cnk_meta_image *fleet_image(const fleet_node *n) { return cnk_shard_image(fleet_shard(n)); }

/* fleet_world.c */
fleet_node *fleet_add(fleet *f, uint8_t role); /* the founders come first; later nodes wait to be let in */
void fleet_kill(fleet_node *n, uint64_t back_at);
void fleet_lose_disk(fleet_node *n); /* it then waits to be let in */
void fleet_steps(fleet *f, int count);
void fleet_free(fleet *f);
/* Fails the run, unless it has failed already. */
#define FLEET_WRONG(f, ...)                                                                                            \
    ((f)->failed ? (void)0 : (sim_node_wrong(&(f)->nodes[0]->sim, __VA_ARGS__), (void)((f)->failed = true)))
/* Steps until the condition holds. */
#define FLEET_UNTIL(f, condition, why)                                                                                 \
    do {                                                                                                               \
        for (int steps_ = 0; !(f)->failed && !(condition); steps_++) {                                                 \
            if (steps_ == FLEET_PATIENCE_STEPS) FLEET_WRONG(f, why);                                                   \
            fleet_steps(f, 1);                                                                                         \
        }                                                                                                              \
    } while (0)

/* fleet_clients.c */
void fleet_produce(fleet *f); /* one step of all lanes */
/* Asks for the next topic, unless the last one is under way. `only`: the id of its one replica's node, or NULL for any three. */
void fleet_make_topic(fleet_node *at, const int32_t *only);
const cnk_meta_topic *fleet_topic(const fleet_node *n, int number); /* NULL: the node knows none */

/* fleet_query.c. The check names a fault, or returns NULL and the number of query replicas that the node is to have. */
const char *fleet_check_query_replicas(const fleet_node *n, size_t *ret_held);
void fleet_slow_query_node(fleet *f);
void fleet_slow_query_copy(fleet *f);

/* fleet_sizes.c */
void fleet_uneven_disks(fleet *f);

/* fleet_halt.c */
void fleet_older_disk(fleet *f);

/* fleet_removal.c */
void fleet_removal(fleet *f);

#endif
