/* What the files of sim_cluster share: its nodes, their connections, and its clients. */
#ifndef SIM_CLUSTER_WORLD_H
#define SIM_CLUSTER_WORLD_H

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/rng.h"
#include "broker/controller/controller.h"
#include "broker/controller/snapshot_fetch.h"
#include "broker/core/broker.h"
#include "replication/cluster/internal.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"
#include "replication/replica/internal.h"
#include "sim/consumers.h"
#include "sim/io_sim.h"
#include "sim/paced.h"
#include "sim/program.h"
#include "sim/queue_model.h"
#include "sim/store_sim.h"
#include "storage/tier/tier.h"

enum {
    NODES = 4, /* or one fewer */
    REPLICAS = 3,
    SHARDS_MAX = 6, /* loops of a node */
    TOPICS = 2,
    KEYS = TOPICS + 2, /* in cluster_topics, behind the two of transactions */
    SENDERS = KEYS + 1,
    PARTITIONS = 2,
    LANES = TOPICS * PARTITIONS, /* a producer for each partition */
    BATCHES_MAX = 4000,
    STEP_US = 1000,
    TICK_MS = 5,
    CHAOS_STEPS = 4000,
    HEALING_STEPS = 60000, /* longer than files of the log wait that could not be emptied: lib/storage/tier/convert.c */
    ANSWER_MS = 300,
    CHUNK_MAX = 30000,
    PIPE_MAX = 200000,
    ADMISSION_SEEDS_FROM = 1900000, /* up to the next range, nodes are let in without a command */
    RACK_SEEDS_FROM = 6000000,
    PAUSE_SEEDS_FROM = 6500000,
    SLOW_SEEDS_FROM = 6700000,
    LINE_SEEDS_FROM = 6800000,
    CROWD_SEEDS_FROM = 6900000,
    QUEUE_SEEDS_FROM = 7000000,
    QUEUE_SEEDS_END = 8000000,
    FORWARDING_SEEDS_FROM = 2000000,
    SENDER_SEEDS_FROM = 2250000,      /* up to the next range, batches are forwarded */
    KEYED_SEEDS_FROM = 2400000,       /* the part of that range whose batches have idempotency keys */
    COORDINATOR_SEEDS_FROM = 2500000, /* calls to coordinators are forwarded, too */
    FORWARDING_SEEDS_END = 3000000
};

#define CUT_TOPIC "one"
#define TXN_TOPIC "txn"
#define KEYS_TOPIC "keys"
#define SENDERS_TOPIC "senders"
#define CHURN_TOPIC "comes-and-goes"

typedef struct chunk {
    struct chunk *next;
    uint64_t at;
    size_t len, taken;
    uint8_t bytes[];
} chunk;

typedef struct pipe_end { /* what is on its way, one way */
    chunk *first, **end;
    size_t bytes;
    uint64_t sent;                /* bytes, ever */
    bool has_line;                /* cluster_lines.c says when its chunks arrive */
    chunk *unsent;                /* the first that the line has not carried whole, */
    size_t carried, unsent_bytes; /* how much of it, and all bytes from there on */
} pipe_end;

typedef struct connection {
    int from, to;
    cnk_peer_link_class class_;
    cnk_peer_link *out, *in; /* out: at `from` */
    pipe_end there, back;
    uint64_t next;
} connection;

typedef struct node_line { /* between a node and all others */
    size_t rate;           /* bytes in a step, each way; 0: there is no such line */
    uint64_t delay;        /* steps, each way */
    uint64_t carried;      /* bytes to the node */
} node_line;

typedef struct node {
    int index;
    node_line line;
    sim_disk *disk;
    struct { /* sealed files of which the tier hears later: cluster_full.c */
        bool so;
        uint32_t files[64];
        size_t count;
    } late;
    sim_world *world; /* NULL: it is down */
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_broker *broker;
    const chronik_loop *loops[SHARDS_MAX];
    unsigned shards, home; /* home: the shard that its clients ask */
    sim_store_door door;
    cnk_objects *objects;
    bool ready, drained, stopped;
    uint8_t disks; /* that it has lost */
    bool knows;    /* the secret */
    bool proofs;   /* has written down that all prove who they are */
    uint64_t back_at, still_until, hung_until;
    uint64_t copies
        [LANES]; /* streams of replicas that began as copies and took part when it stopped, or were being replaced */
    bool doomed; /* it is going to die at one of its next calls */
    bool dismissed, fenced; /* it is lost, and a recovery goes on without it; it has heard so */
    bool rots;              /* bits of records flip on its disk */
} node;

typedef struct lister { /* asks where a partition ends */
    bool busy;
    int at;
    int64_t acked_end; /* when it asked */
    cnk_list_offsets op;
    cnk_list_offsets_part part;
} lister;

typedef struct lane {
    int topic, partition, at; /* at: the node that is asked */
    int32_t sequence;
    bool busy, lost; /* lost: its node has died meanwhile */
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
    int64_t acked[BATCHES_MAX];
    lister lister;
    int32_t cut, cut_acked; /* batches whose deletion was asked for, and acknowledged */
    int64_t used_to;        /* offsets before it were given out before a recovery */
} lane;

typedef struct maker { /* of a topic */
    bool busy, lost, there;
    int at;
    cnk_create_topics op;
    cnk_create_topic topic;
} maker;

typedef struct churn { /* a topic that comes and goes */
    bool busy, there;
    int at;
    cnk_create_topics make;
    cnk_create_topic made;
    cnk_delete_topics drop;
    cnk_delete_topic dropped;
} churn;

typedef struct reader {
    cnk_fetch op;
    cnk_fetch_part part;
    bool busy, any_replica;
    int at;
    const lane *lane; /* NULL: nothing was asked */
} reader;

/* For a service above the broker: that has opened, has died and is about to stop, or is about to be freed. */
typedef enum node_event { NODE_OPENED, NODE_STOPS, NODE_ENDS } node_event;

typedef struct sim {
    sim_run *run;
    /* Another program than sim_cluster brings its own clients, and may change each starting node's options. */
    void (*own_clients)(struct sim *t);
    void (*own_options)(cnk_broker_options *o);
    void (*own_service)(node *n, node_event event);
    uint64_t step_us; /* 0: STEP_US */
    int64_t wall_ms;  /* of a starting node; 0: its disk says */
    cnk_rng rng;
    node nodes[NODES];
    connection connections[NODES * (NODES - 1) * CNK_PEER_LINK_CLASSES];
    size_t connection_count;
    bool cut[NODES][NODES], calm, failed;
    uint64_t calls_cut_until[NODES][NODES]; /* the step until which the link `calls` alone passes nothing */
    const node *withholds;                  /* its entries stay in its queues, while its other messages pass */
    struct sim_consumers *consumers;        /* NULL: no group has members */
    enum {
        OPEN,
        SECRET,
        CHANGES
    } secrets; /* CHANGES: each node gets it at one of its starts, and proofs are wanted once all have it */
    bool fills,
        filling;  /* disks are to be full once, and are now. The log's reserve then has to last for some dozen syncs */
    bool unclean; /* a majority is lost, so only the lanes go on */
    bool renews;  /* the metadata is damaged, too */
    bool small;   /* the log: whoever was away needs what is in packs */
    uint64_t step, quiet_until; /* quiet: clients do nothing, and partitions fall asleep */
    uint16_t sleep_ticks;
    bool real_ticks;             /* as long as chronikd's */
    size_t starved_bytes;        /* that a node takes from one connection in a step; 0: all */
    struct cluster_racks *racks; /* NULL: nodes have none */
    int64_t scrub_ms;
    bool naps;        /* there are such times while nodes fail */
    sim_store *store; /* of all nodes; NULL: there is none */
    uint64_t local_bytes, segment_bytes;
    lane lanes[LANES];
    maker makers[TOPICS];
    struct cluster_senders *senders; /* NULL: no batches are forwarded */
    struct cluster_shards *shards;   /* NULL: each node has one */
    churn churn;
    struct cluster_txns *txns;     /* NULL: there are no transactions */
    struct cluster_groups *groups; /* NULL: no calls to coordinators are forwarded */
    bool forwards;                 /* some clients ask any node, which forwards their calls */
    struct cluster_keys *keys;     /* NULL: no keys are deleted */
    int count;                     /* of nodes */
    struct {
        bool busy, lost;
        int at;
        int32_t nodes[NODES];
        cnk_reassign op;
        cnk_reassign_part part;
    } move;
    struct { /* a node whose disk is gone waits until it is let in */
        int node, at;
        bool waits, busy, done;
    } replaced;
    bool admits; /* cluster.admit=auto */
    struct {     /* node 1 is alone at first, and lets the others in as `replaced` ones */
        bool so, begun;
        uint64_t at; /* the step from which on it may begin */
        int nodes;   /* that have been let in, with itself */
    } grows;
    struct {
        bool so, busy;
        int at;
        lane *lane;
        int32_t batches;
        cnk_delete_records op;
        cnk_delete_records_part part;
    } cutting;                       /* old records of the first topic are deleted */
    struct cluster_readers *readers; /* NULL: no fetches are forwarded */
    queue_model *queues;             /* NULL: there is no share group */
    reader reader;
    reader tail,
        woken
            [LANES]; /* ask for what comes behind the last batch that was acknowledged: any node, and one that has stood still */
} sim;

extern sim *the_sim;
extern struct cluster_totals {
    uint64_t acked, repeated, kills, resets, refused, refilled, moves, disks, woken, repaired, transactions, filled,
        recovered;
} cluster_totals;

static inline uint64_t below(sim *t, uint64_t n) { return cnk_rng_below(&t->rng, n); }
static inline uint64_t any_node(sim *t) { return below(t, (uint64_t)t->count); }
static inline bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }

static inline void violation(sim *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
static inline void violation(sim *t, const char *format, ...) {
    va_list args;
    if (t->failed) return;
    t->failed = true;
    va_start(args, format);
    int used = snprintf(t->run->what, sizeof t->run->what, "step %llu: ", (unsigned long long)t->step);
    vsnprintf(t->run->what + used, sizeof t->run->what - (size_t)used, format, args);
    va_end(args);
}

static inline void trace(const sim *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
static inline void trace(const sim *t, const char *format, ...) {
    va_list args;
    if (!t->run->trace) return;
    printf("%llu ", (unsigned long long)t->step);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    puts("");
}

static inline bool alive(const node *n) { return n->world && !sim_world_dead(n->world); }
static inline bool awake(const sim *t, const node *n) { return alive(n) && n->still_until <= t->step; }
static inline cnk_shard *shard_of(const node *n) { return cnk_broker_shard(n->broker, n->home); }

static inline cnk_partition *partition_in(const cnk_broker *broker, uint64_t stream) {
    return cnk_shard_partition(cnk_shard_owner(broker, stream), stream);
}
static inline cnk_partition *partition_on(const node *n, uint64_t stream) { return partition_in(n->broker, stream); }

typedef struct partition_walk { /* over all shards of a node */
    size_t shard, it;
} partition_walk;

static inline cnk_partition *partition_next(const node *n, partition_walk *w) {
    for (; w->shard < n->shards; w->shard++, w->it = 0) {
        cnk_partition *p = cnk_map_next(&n->broker->shards[w->shard].partitions, &w->it);
        if (p) return p;
    }
    return NULL;
}

static inline int64_t lane_producer(const lane *l) { return 1000 + l->topic * PARTITIONS + l->partition; }

static inline void run_fetch_end(void *arg) { cnk_broker_fetch_end(&((reader *)arg)->op); }

static inline cnk_voter voter(int i, uint8_t disks) {
    cnk_voter v = {.node = i + 1};
    memset(v.directory.bytes, i + 1 + disks * 16, sizeof v.directory.bytes);
    return v;
}

/* cluster_faults.c */
void cluster_step(sim *t);
void cluster_steps(sim *t, uint64_t count);
void cluster_calm(sim *t);          /* the faults end */
void cluster_run_reassign(void *t); /* as t->move says */
void cluster_lose_disk(sim *t, node *n);
void cluster_replace_disk(sim *t, node *n); /* likewise, even if others have lost theirs */

/* cluster_healing.c */
void cluster_heal(sim *t);
int cluster_leader_of(const sim *t, const lane *l);                                 /* -1: none */
void cluster_take_batches(sim *t, const reader *r, int64_t *offset, int32_t *next); /* next: the sequence of a lane's */
void cluster_until_well(sim *t, int without, const char *what);                     /* without: a node, or -1 */
void cluster_until_asleep(sim *t, const char *what);
void cluster_read_all(sim *t, lane *l);
void cluster_tell_state(const sim *t, const int32_t *before);

/* cluster_clients.c */
extern const char *const cluster_topics[];
void cluster_clients(sim *t);                /* one step of all */
void cluster_clients_woken(sim *t, node *n); /* it has stood still */
void cluster_cut(sim *t);                    /* asks for the deletion of some records of CUT_TOPIC */
void cluster_ask(sim *t, reader *r, const lane *l, int at, int64_t offset);

/* cluster_consumers.c */
void cluster_consumers_begin(sim *t); /* the time of faults */
void cluster_consumers_end(sim *t);

/* cluster_damage.c */
void cluster_flip_a_bit(sim *t, node *n, bool of_metadata);
void cluster_false_tear(sim *t); /* the first node's last block is damaged, and only one other node has it */
void cluster_flip_back(node *n); /* in the log */
void cluster_doubt_metadata(sim *t, node *n); /* the node is told that it is damaged */
bool cluster_metadata_is_alike(const sim *t);

/* cluster_forward.c */
void cluster_forward_scenes(sim *t);

/* cluster_groups.c */
void cluster_groups_new(sim *t);
void cluster_groups_step(sim *t);
void cluster_groups_until_served(sim *t);
cnk_group_request cluster_group_request(int kind, const char *group, cnk_coord_topic *topic); /* topic: or NULL */

/* cluster_full.c */
void cluster_fill(sim *t);

/* cluster_resume.c */
void cluster_resume_scenes(sim *t);

/* cluster_pair.c */
void cluster_pair(sim *t);
void cluster_until_moved(sim *t, const lane *l, size_t count); /* to the first `count` of t->move.nodes */

/* cluster_admission.c */
bool cluster_admission_needs_command(const sim *t);
void cluster_admission_ask(sim *t); /* for t->replaced.node, in place of a command */
void cluster_admission_scenes(sim *t);

/* cluster_queues.c */
void cluster_queues_new(sim *t);
void cluster_queues_end(sim *t);

/* cluster_racks.c */
void cluster_racks_new(sim *t);
void cluster_racks_options(const node *n, cnk_broker_options *o);
void cluster_racks_step(sim *t);
void cluster_racks_end(sim *t);

/* cluster_lines.c */
void cluster_lines_step(sim *t);

/* cluster_pauses.c, cluster_distance.c, cluster_crowd.c, cluster_slow.c: each is a whole run */
void cluster_distance(sim *t);
void cluster_pauses(sim *t);
void cluster_crowd(sim *t);
void cluster_slow(sim *t);
void cluster_begin_calm(sim *t); /* with real ticks, no faults and no other clients */
void cluster_create(sim *t, node *n, cnk_create_topic *topics, size_t count);

/* cluster_readers.c */
void cluster_readers_new(sim *t);
void cluster_readers_step(sim *t);
void cluster_readers_end(sim *t);

/* cluster_shards.c */
uint64_t cluster_shards_choose(sim *t, uint64_t seed); /* sets t->shards for its seeds; returns the seed that plays */
void cluster_shards_draw(sim *t, node *n);             /* at each start */
void cluster_shards_opened(node *n);                   /* it is part of a cluster */
void cluster_shards_dropped(void *n, uint64_t stream);
void cluster_shards_disconnect(sim *t, int index, bool only_own_calls);
bool cluster_shards_hold(const sim *t, const connection *c); /* a scene stops this link between two nodes */
void cluster_shards_step(sim *t);
uint64_t cluster_shards_bulk_bytes(const sim *t);
bool cluster_shards_scene(sim *t); /* false: the seed has none */

/* cluster_unclean.c */
void cluster_unclean(sim *t);
void cluster_lose_majority(sim *t); /* only the loss, the recovery, and the new nodes */

/* cluster_world.c */
void cluster_nodes_new(sim *t); /* t->count of them, with empty disks, and their connections */
void cluster_boot(sim *t, node *n);
void cluster_begin(sim *t, node *n); /* a single node becomes the first */
void cluster_shut(sim *t, node *n, sim_crash how);
void cluster_calls_break(sim *t, int from); /* the node's links `calls` end, with the bytes under way */
void cluster_pipe_clear(pipe_end *p);
bool cluster_pipe_send(sim *t, cnk_peer_link *l, pipe_end *p); /* false: the link has nothing more */
void cluster_pipe_take(const sim *t, cnk_peer_link *l, pipe_end *p);
void cluster_check_votes(sim *t, node *n);
void cluster_connections(sim *t); /* one step of all */
void cluster_batch_finish(cnk_batch_builder *b, const cnk_record_spec *record,
                          cnk_writer *bytes); /* frees the builder */

/* cluster_keys.c */
void cluster_keys_new(sim *t);
void cluster_keys_free(sim *t);
void cluster_keys_step(sim *t);
void cluster_keys_end(sim *t);
void cluster_keys_read(sim *t, const cnk_batch *batch); /* meanwhile: each batch of one replica, in order */

/* cluster_senders.c */
void cluster_senders_new(sim *t, bool keyed);
void cluster_senders_free(sim *t);
void cluster_senders_step(sim *t);
void cluster_senders_stopped(sim *t, const node *n); /* before its broker is freed */
void cluster_senders_storm(sim *t);                  /* a whole run, in which only links, leaders and rights change */
void cluster_senders_end(sim *t);
void cluster_senders_read(sim *t, const cnk_batch *batch); /* meanwhile: each batch of SENDERS_TOPIC, in order */

/* cluster_txn.c */
void cluster_txns_new(sim *t);
void cluster_txns_free(sim *t);
void cluster_txns_step(sim *t);
void cluster_txns_woken(sim *t, node *n); /* it has stood still, and has heard nothing since */
bool cluster_txns_end(sim *t);            /* none begins any more. True: all have ended */
void cluster_txns_lose_decision(sim *t);
node *cluster_txns_go_on(sim *t); /* they begin again. Gives the node that was a coordinator last */
void cluster_txns_read(sim *t, int partition, const cnk_batch *batch); /* then: each batch of TXN_TOPIC, in order */
void cluster_txns_restart(sim *t); /* the producers start anew, and begin no transaction */
bool cluster_txns_aborted(const sim *t, const cnk_batch *batch); /* its producer has not asked to commit it */
void cluster_txns_judge(sim *t);

#endif
