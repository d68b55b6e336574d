/* Reports how far a share group has come. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_SHARE_OFFSETS_H
#define CNK_REQUEST_OP_SHARE_OFFSETS_H

#include "broker/coord/share_state_request.h"
#include "broker/shard/context.h"

typedef struct cnk_share_offset {
    /* asked; a part that has an error, or no id, is left out */
    cnk_text topic;
    cnk_uuid topic_id;
    int32_t partition;
    int error;
    /* answered */
    cnk_share_stored stored; /* start -1: the group has not begun here */
    int64_t end, lag;        /* -1: unknown. The lag is end - start - finished offsets, capped by the log's length */
} cnk_share_offset;

typedef struct cnk_share_offsets cnk_share_offsets;
struct cnk_share_offsets {
    /* asked */
    const cnk_context *context; /* without `anywhere`, this node must coordinate the group */
    cnk_text group;
    bool all;                /* the parts are answered: all of the group's whose topics the asker may describe */
    cnk_share_offset *parts; /* those of one topic stand together */
    size_t part_count;
    void (*done)(cnk_share_offsets *op);
    void *arg;
    /* answered */
    int error; /* EGROUPNOTFOUND: there is no such share group */
    /* the broker's */
    struct cnk_share_offsets_state *state;
};

/* Reads a share group's progress and lag in each partition. The caller checks the right to describe the group, and the
 * topics that it names. */
int cnk_broker_share_offsets(cnk_shard *shard, cnk_share_offsets *op);
/* Cancels the step that is under way. It is harmless for a zeroed operation. */
void cnk_broker_share_offsets_cancel(cnk_share_offsets *op);
/* Gives the answer's memory back, after CNK_DONE or `done`. Harmless for a zeroed operation. */
void cnk_broker_share_offsets_end(cnk_share_offsets *op);

#endif
