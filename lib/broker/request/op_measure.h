/* Measuring partitions: what they hold, and what a retention would delete. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_MEASURE_H
#define CNK_REQUEST_OP_MEASURE_H

#include "broker/shard/context.h"

typedef struct cnk_measure cnk_measure;

typedef struct cnk_measure_part {
    /* asked */
    cnk_route route;                       /* by id; the topic may be a deleted one */
    int64_t retention_ms, retention_bytes; /* negative: no limit */
    /* answered */
    int error;
    int64_t offsets, expiring_offsets; /* up to the high watermark */
    int64_t start;                     /* of the log. A leader of 0.1.6 leaves it 0 */
    uint64_t bytes, expiring_bytes;
    /* the broker's */
    chronik_post post;
    cnk_barrier barrier;
    cnk_measure *op;
} cnk_measure_part;

struct cnk_measure {
    const cnk_context *context;
    cnk_measure_part *parts;
    size_t part_count;
    void (*done)(cnk_measure *op);
    void *arg;
    cnk_op head;
};

/* Measures partitions. Each partition's leader answers, by the rule that retention follows. It changes nothing, and
 * needs DESCRIBE. Only forwarded parts can be cancelled; the others end soon. */
int cnk_broker_measure(cnk_shard *shard, cnk_measure *op);
/* Cancels the parts that are at other nodes; `done` still follows. */
void cnk_broker_measure_cancel(cnk_measure *op);

#endif
