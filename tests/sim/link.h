/* What the files of sim_link share. Clients call the nodes as those of sim_undo do. */
#ifndef SIM_LINK_H
#define SIM_LINK_H

#include "broker/request/link_events.h"
#include "links/link/status.h"
#include "sim/link_net.h"
#include "sim/undo.h"

#define LINK_NAME "far"
#define LINK_PLAIN "followed" /* the first topic of a source */
#define LINK_KEYS "followed-keys"
#define LINK_READINGS "readings" /* the forwarded topic */

enum { LINK_STEP_MS = 10, LINK_SECOND = 1000 / LINK_STEP_MS, LINK_KEY_COUNT = 12, LINK_OPTIONS_MAX = 8 };

/* Runs steps until the condition holds. The run fails if that takes five minutes. */
#define UNTIL(t, condition, what)                                                                                      \
    for (const uint64_t began = (t)->step; !(t)->failed && !(condition) && undo_wait(t, began, what);) continue

extern struct link_world {
    void (*clients)(sim *t); /* runs in each step, for the clone too; may be NULL */
    sim *clone;              /* a second single node, or NULL */
    uint32_t restores;
    int64_t offsets_retention_ms; /* 0: the default */
} link_world;

extern struct link_totals { uint64_t followed, forwarded, doubts, promotions; } link_totals;

/* ---- link_world.c ---- */

sim *link_world_new(sim_run *run, int nodes);
/* Stops the nodes, and returns whether the run is clean. */
bool link_world_end(sim *t);
/* Begins the faults of the nodes, of Kafka, and of the line between them. */
void link_rough(sim *t);
/* Ends them, and waits until all nodes serve. */
void link_calm(sim *t);
void link_chaos(sim *t, uint64_t seconds);
void link_power_cut(sim *t);
/* A single node goes back to a copy of its disk, which this takes, as after a restore from a backup. */
void link_restore(sim *t, sim_disk *backup);
/* Starts a second node on a copy of the single node's disk. */
void link_clone(sim *t);
/* Returns the replica that leads in the newest term, or NULL. */
cnk_partition *link_leader(const sim *t, const char *topic, int32_t partition);
static inline node *link_node_of(sim *t, const cnk_partition *p) {
    return &t->nodes[p->shard->broker->options.node_id - 1];
}
/* Returns the leader's high watermark, or -1. */
int64_t link_end(const sim *t, const char *topic, int32_t partition);
/* Makes one call, to any node if `n` is NULL. Returns false if nobody heard the answer. `op` must be static. */
bool link_call(sim *t, node *n, int (*start)(cnk_shard *shard, undo_call *call), void *op);

/* ---- link_service.c: lib/links/link on the nodes, and its operator ---- */

void link_service_begin(void);
void link_service(node *n, node_event event);
void link_service_step(node *n);
/* Adds an option of the link, without its prefix, to those with which nodes start. */
void link_option(const char *name, const char *value);
/* Changes a dynamic option of the link. */
void link_set(sim *t, const char *name, const char *value);
/* Returns whether the status gives partition 0 the state of this name. */
bool link_is(sim *t, const char *topic, const char *state);
/* Returns the sum of a count of the status, over all partitions. */
int64_t link_count(sim *t, cnk_link_count count);
/* Types `skip` if partition 0 has this state. Returns whether it works afterwards. */
bool link_skip(sim *t, const char *topic, const char *state);
void link_remove(sim *t);
/* Types `promote` once, and returns whether it is done. */
bool link_promote(sim *t, bool force);
/* Returns whether the link's status has this text. */
bool link_status_has(sim *t, const char *text);

/* ---- link_records.c ---- */

typedef struct link_record {
    int64_t offset, timestamp;
    int32_t key,
        serial;     /* -1: the key, or the value, is null. A value is its serial number, and bytes made from that */
    uint32_t bytes; /* of the value; at least 4 */
    kafka_fate fate;
    int32_t origin_partition; /* as the header chronik.origin has them */
    int64_t origin_offset;
} link_record;

typedef LIST_OF(link_record) link_records;

typedef struct link_producer {
    undo_call call;
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
} link_producer;

/* Makes a batch, with any codec, in place of the writer's bytes. `producer` has the fields of one, or is NULL. */
void link_batch(const link_record *records, int32_t count, const cnk_batch *producer, cnk_writer *out);
/* Sends the producer's bytes to the partition's leader. Returns false if none serves. */
bool link_produce(sim *t, link_producer *p, const char *topic, int32_t partition, const char *transactional_id);
/* Repeats that until the batch is acknowledged, and returns its offset. */
int64_t link_produce_surely(sim *t, link_producer *p, const char *topic, int32_t partition,
                            const char *transactional_id);
/* Returns all records that were written to a log of Kafka. The caller frees the items. */
link_records link_records_written(const kafka_log *log);
/* Likewise of a local partition, as a reader of committed records judges them. It waits until no transaction is open. */
link_records link_records_read(sim *t, const char *topic, int32_t partition);

/* ---- link_source.c: the producers of a source, and the check of its copy ---- */

typedef struct link_range {
    int64_t from, to;
} link_range;

extern struct link_source {
    bool writes, trims, intrudes; /* intrudes: a client tries to produce to the copy */
    bool archive;
    link_range left_out[KAFKA_TOPICS_MAX][KAFKA_PARTITIONS_MAX]; /* the copy may lack these offsets */
    int32_t serial;
    link_producer local;
} link_source;

enum { LINK_FIRST_TRANSACTIONAL = 2, LINK_PRODUCERS = 4 }; /* ids. Those from LINK_PRODUCERS on are for scenes */

/* Makes the two topics with some old records, and the link's options. */
void link_source_begin(sim *t);
void link_source_step(sim *t);
/* Appends a batch of this producer, or of none for -1. */
void link_source_write(kafka_log *log, int64_t producer, int32_t count);
/* Stops the producers, and ends their transactions. */
void link_source_stop(sim *t);
/* Does that, and waits until the copy has caught up. */
void link_source_settle(sim *t);
/* Compares all copies with the source. */
void link_source_check(sim *t);

/* ---- link_edge.c: the producers of the forwarded topic, and the check of the target ---- */

typedef struct link_reading {
    link_record record; /* its offset is -1 unless it is acknowledged */
    int32_t partition;
    int32_t life; /* offsets begin again with each */
    int32_t arrivals;
    bool may_lack, may_double;
} link_reading;

extern struct link_edge {
    bool writes, keyed, by_edge, may_double, loses_receipts;
    bool keeps; /* the topic has no retention */
    uint32_t value_bytes_max;
    int32_t life;
    LIST_OF(link_reading) readings; /* by serial number */
    link_producer producers[2];     /* the second is the clone's */
    int32_t first[2], count[2];     /* the readings that these have under way */
} link_edge;

/* Sets the link's options, and makes the topic. */
void link_edge_begin(sim *t);
void link_edge_remake_topic(sim *t);
/* Writes a record to partition 0, between two ordinary ones. Returns its serial number. */
int32_t link_edge_write(sim *t, link_record record);
void link_edge_transaction(sim *t, bool commits);
/* Lets the records arrive twice that are not confirmed yet. */
void link_edge_allow_doubles(const sim *t);
/* Stops the producers, and waits until all is confirmed. */
void link_edge_settle(sim *t);
/* Returns whether the target has no open transaction. */
bool link_edge_is_stable(void);
/* Settles, and compares the target with the readings. */
void link_edge_check(sim *t);

/* ---- the scenes ---- */

typedef struct link_scene {
    const char *name; /* NULL: the table's end */
    void (*play)(sim *t);
    bool single; /* it needs a single node */
} link_scene;

extern const link_scene link_follow_scenes[], link_forward_scenes[], link_moving_scenes[];

#endif
