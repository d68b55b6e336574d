/* Deletes records, and describes partitions. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_PARTITIONS_H
#define CNK_REQUEST_OP_PARTITIONS_H

#include "broker/shard/context.h"

/* ---- deleting records ------------------------------------------------------------------------------------------- */

#define CNK_DELETE_TO_HIGH_WATERMARK INT64_C(-1)

typedef struct cnk_delete_records cnk_delete_records;

typedef struct cnk_delete_records_part {
    /* asked */
    cnk_route route;
    int64_t offset; /* the first one that stays */
    /* answered */
    int error;
    int64_t low_watermark; /* the log's start now; -1: none */
    /* the broker's */
    chronik_post post;
    cnk_list node;
    cnk_barrier barrier;
    cnk_delete_records *op;
    uint64_t rows;
} cnk_delete_records_part;

struct cnk_delete_records {
    const cnk_context *context;
    cnk_delete_records_part *parts;
    size_t part_count;
    bool by_test; /* it also trims compacted topics. Only lib/testkit sets it, and it is not forwarded */
    void (*done)(cnk_delete_records *op);
    void *arg;
    cnk_op head;
};

/* Deletes the records before each part's offset. A part is done when the log's start is durable. EOFFSETRANGE
 * (negative, or above the high watermark), EPOLICY (the topic's cleanup.policy has no delete), EINVALIDTOPIC (an
 * internal one). Only forwarded parts have a deadline, and can be cancelled. Others end with the next sync, or when the
 * storage has failed. */
int cnk_broker_delete_records(cnk_shard *shard, cnk_delete_records *op);
/* Writes the answered parts of one topic to the audit log. */
void cnk_broker_delete_records_audit(const cnk_shard *shard, const cnk_context *context, cnk_text topic,
                                     const cnk_delete_records_part *parts, size_t count);
/* Cancels the parts that are at other nodes; `done` still follows. */
void cnk_broker_delete_records_cancel(cnk_delete_records *op);

/* ---- describing partitions -------------------------------------------------------------------------------------- */

typedef struct cnk_describe cnk_describe;

typedef struct cnk_describe_part {
    /* asked */
    cnk_route route;
    /* answered */
    int error;
    uint64_t bytes;                           /* of its batches, in the WAL and in packs */
    const struct cnk_log_producer *producers; /* where asked for; until `_end` */
    size_t producer_count;
    /* the broker's */
    chronik_post post;
    cnk_barrier barrier;
    cnk_describe *op;
} cnk_describe_part;

struct cnk_describe {
    const cnk_context *context;
    bool producers; /* asked for */
    cnk_describe_part *parts;
    size_t part_count;
    void (*done)(cnk_describe *op);
    void *arg;
    cnk_op head;
};

/* Describes partitions. Each part is answered by the shard that owns it, at once. With `anywhere` the leader answers;
 * only such parts can be cancelled. `_end` once, after CNK_DONE or `done`. */
int cnk_broker_describe(cnk_shard *shard, cnk_describe *op);
/* Cancels the parts that are at other nodes; `done` still follows. */
void cnk_broker_describe_cancel(cnk_describe *op);
/* Frees the answer's lists of producers. */
void cnk_broker_describe_end(cnk_describe *op);

/* The group of the metadata, as this node sees it; a little stale. */
typedef struct cnk_quorum {
    int32_t leader, epoch; /* -1: unknown */
    uint64_t commit_index;
    cnk_voters voters;
    uint64_t index[CNK_REPLICA_VOTERS_MAX];      /* that each has; the leader knows, others take what is committed */
    cnk_node_set observers;                      /* all other nodes */
    uint64_t observer_index[CNK_META_NODES_MAX]; /* as their beats say */
} cnk_quorum;
/* Describes the metadata's group. A shard other than 0 goes by its last bulletin. */
void cnk_broker_quorum(cnk_shard *shard, cnk_quorum *ret_quorum);

#endif
