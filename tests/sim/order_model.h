/* What queue_model.c adds in a group with share.order=key: keys, an operator, and these checks:
 *  - at each delivery, every earlier job of the key is accepted or skipped, and none of those comes again;
 *  - a member runs its job for a lock's time, even without its leader or connection, and no run of that key overlaps it;
 *  - on a single node, each overlap by a slower member has a doubt;
 *  - a job with a key gets a dead letter only if it is skipped;
 *  - a leader's index equals one that is built from its window.
 * The operator lists, retries and skips keys. On a single node it also turns the order off and on. */
#ifndef SIM_ORDER_MODEL_H
#define SIM_ORDER_MODEL_H

#include "broker/delivery/op_share.h"
#include "sim/queue_model.h"

#define QUEUE_GROUP "workers"
#define QUEUE_TOPIC "jobs"
enum { QUEUE_PARTITIONS = 2, QUEUE_OFFSETS = 3000, QUEUE_LOCK_MS = 1000, ORDER_KEY_BYTES = 4, ORDER_PLACES_MAX = 8 };

typedef struct order_model order_model;

/* What the model knew when a request began. */
typedef struct order_moment {
    uint64_t tick, doubts;
    int64_t ms[ORDER_PLACES_MAX];
    unsigned period; /* of the option and the node's life */
    bool is_ordered;
} order_moment;

order_model *order_model_new(const queue_host *host, uint64_t seed);
void order_model_free(order_model *m); /* NULL-safe */

/* Writes the key of the job with this id, and returns its length. -1: it has none. */
int order_model_key(const order_model *m, uint32_t id, uint8_t ret_key[ORDER_KEY_BYTES]);
order_moment order_model_moment(order_model *m);

void order_model_produced(order_model *m, int partition, int64_t offset, uint32_t id);
/* `first` is the group's lowest offset. The job's id is known by now. */
void order_model_delivered(order_model *m, const cnk_share_op *op, order_moment begun, int partition, int64_t offset,
                           int64_t first);
void order_model_acknowledges(order_model *m, uint64_t holder, int partition, const cnk_share_ack *ack);
void order_model_closes(order_model *m, uint64_t holder); /* in order, so its runs are over */
void order_model_lettered(order_model *m, int partition, int64_t offset);
void order_model_reset(order_model *m);

/* The operator's turn. calm: it frees all stopped keys. rests: it begins nothing. */
void order_model_step(order_model *m, bool calm, bool rests);
bool order_model_is_quiet(const order_model *m);
void order_model_lost(order_model *m, int place);

#endif
