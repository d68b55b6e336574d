/* A flight: one batch on its way to the leader, made of one or more parts. It keeps its bytes for all tries (E10).
 * For the thread of the caller's shard. */
#ifndef CNK_REQUEST_PRODUCE_FLIGHT_H
#define CNK_REQUEST_PRODUCE_FLIGHT_H

#include "broker/request/forward_produce.h"
#include "broker/request/op_produce.h"

#define CNK_PRODUCE_JOINED_BYTES_MAX (512u << 10) /* five such batches fit a partition's share of the link (E5) */

typedef struct cnk_flight {
    cnk_list node;  /* in its queue */
    cnk_list parts; /* by queue_node, in order */
    struct cnk_produce_queue *queue;
    void (*landed)(struct cnk_flight *flight); /* a try has ended; never from inside */
    bool busy;                                 /* a try is under way */
    bool uncertain;                            /* a failed try may have appended the batch */
    int error;                                 /* of the last try */
    int cause;                                 /* the leader's own word for it; 0: none */
    cnk_batch_fault fault;                     /* of the last try; `records` is the flight's, or NULL */
    cnk_route route;
    cnk_batch batch;
    cnk_writer joined; /* the batch, if it has several parts */
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    struct iovec payload[2];
    cnk_produce_args args;
    cnk_forward call;
} cnk_flight;

static inline cnk_produce_part *cnk_produce_first(const cnk_list *parts) {
    return cnk_list_empty(parts) ? NULL : CNK_CONTAINER(parts->next, cnk_produce_part, queue_node);
}

/* Takes the first waiting part, and those behind it that may join it (E11). Returns NULL without memory. */
cnk_flight *cnk_produce_flight_new(cnk_list *waiting);
void cnk_produce_flight_sequence(cnk_flight *flight, int64_t producer_id, int16_t epoch, int32_t sequence);
/* Starts a try. Afterwards the flight is busy, or has an error. */
void cnk_produce_flight_send(cnk_shard *shard, cnk_flight *flight);
/* Gives each part its offset, or the details of the refusal. */
void cnk_produce_flight_report(cnk_flight *flight);
void cnk_produce_flight_free(cnk_flight *flight); /* it is not busy, and its parts have left */

#endif
