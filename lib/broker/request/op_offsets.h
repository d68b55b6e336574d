/* Finds offsets by kind or by timestamp. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_OFFSETS_H
#define CNK_REQUEST_OP_OFFSETS_H

#include "broker/shard/context.h"

/* ---- list offsets ----------------------------------------------------------------------------------------------- */

enum { /* KIP-79, KIP-734, KIP-405, KIP-1005, KIP-1023 */
       CNK_OFFSET_LATEST = -1,
       CNK_OFFSET_EARLIEST = -2,
       CNK_OFFSET_MAX_TIMESTAMP = -3,
       CNK_OFFSET_EARLIEST_LOCAL = -4,
       CNK_OFFSET_LATEST_TIERED = -5,
       CNK_OFFSET_EARLIEST_PENDING_UPLOAD = -6,
       CNK_OFFSET_EPOCH_END = -100, /* of our own: KIP-320's end of an epoch */
       CNK_OFFSET_BOUNDS = -101     /* of our own: both ends of the log, for ListOffsets 0 */
};

typedef struct cnk_list_offsets cnk_list_offsets;

typedef struct cnk_list_offsets_part {
    /* asked */
    cnk_route route;
    int32_t leader_epoch; /* -1: none */
    int64_t timestamp;    /* ms, or CNK_OFFSET_* */
    int32_t asked_epoch;  /* EPOCH_END: the epoch; `offset` is its end, or that of the newest one before it */
    /* answered */
    int error;
    int64_t offset, record_timestamp; /* -1: none; BOUNDS: the end, and the newest record's */
    int64_t start;                    /* BOUNDS: the first offset */
    int32_t offset_epoch;             /* the leader epoch of that offset; -1: none */
    /* answered by the leader of a linked partition; otherwise 0 */
    int64_t behind_ms; /* since a copy last had all of its source: at least 1, and INT32_MAX if it never had */
    int64_t link_lag; /* offsets that a copy lacks, as last heard (-1: unknown), or that the target has not confirmed */
    /* the broker's */
    chronik_post post;
    cnk_list node;
    cnk_barrier barrier;
    cnk_list_offsets *op;
    int64_t from;   /* a timestamp is looked up from here on */
    uint32_t doubt; /* cnk_shard_route_raise_doubt's */
    unsigned looks; /* that found what had moved when it was read */
} cnk_list_offsets_part;

struct cnk_list_offsets {
    const cnk_context *context;
    bool read_committed;
    bool any_replica; /* as in a fetch */
    bool current;     /* the leader names no end before a majority has said that it still leads */
    cnk_list_offsets_part *parts;
    size_t part_count;
    void (*done)(cnk_list_offsets *op);
    void *arg;
    cnk_op head;
};

/* Looks up an offset in each part's partition. Returns CNK_DONE, CNK_PENDING or ESHUTDOWN; each part has its own
 * error. */
int cnk_broker_list_offsets(cnk_shard *shard, cnk_list_offsets *op);
/* Cancels the parts that are at other nodes. `done` comes when the lookups under way have ended: soon, for each reads a
 * batch at most, or waits for an election timeout. */
void cnk_broker_list_offsets_cancel(cnk_list_offsets *op);

#endif
