/* The work at the end of a shard's turn, in a fixed order.
 *
 * A deferred message that defers another one costs a poll of all sockets in between. A record would pay that twice: before it
 * is sent to the followers, and before its answer is sent. So the stages share one deferred message.
 *
 * A stage that an earlier stage asks for runs in the same turn. A stage that asks for itself, or for an earlier one, waits for
 * the next turn. So each stage runs at most once between two polls, and starves no socket.
 *
 * Owner: the loop's thread. */
#ifndef CNK_REPLICA_STAGES_H
#define CNK_REPLICA_STAGES_H

#include <stdbool.h>

#include <chronik/io.h>

#include "replication/replica/replica.h"

typedef enum cnk_stage {
    CNK_STAGE_WRITE,   /* Raft makes its messages, and the log's writer starts */
    CNK_STAGE_FINISH,  /* operations get their results */
    CNK_STAGE_NODES,   /* bytes go to other nodes */
    CNK_STAGE_CLIENTS, /* bytes go to Kafka's clients */
    CNK_STAGE_COUNT
} cnk_stage;

typedef struct cnk_stages {
    chronik_post post;
    const chronik_loop *loop;
    chronik_post *due[CNK_STAGE_COUNT];
    unsigned next; /* the first stage that the running pass has not begun; CNK_STAGE_COUNT outside of a pass */
    bool deferred; /* `post` waits in the loop */
} cnk_stages;

/* Initializes the stages of a loop, with none due. */
void cnk_stages_init(cnk_stages *stages, const chronik_loop *loop);

/* Returns the stages of this shard. They live as long as it does. */
cnk_stages *cnk_replica_shard_stages(cnk_replica_shard *shard);

/* Runs the message after the events at hand, as the loop's `defer` does. A stage holds one message at a time. */
void cnk_stages_defer(cnk_stages *stages, cnk_stage stage, chronik_post *post);

#endif
