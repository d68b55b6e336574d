/* The steps that ShareFetch and ShareAcknowledge have in common. For the shard's thread. */
#ifndef CNK_KAFKA_SHARE_REQUEST_H
#define CNK_KAFKA_SHARE_REQUEST_H

#include "broker/delivery/op_share.h"
#include "broker/kafka/share_session.h"

#define CNK_KAFKA_SHARE_ACKS_MAX 1000000 /* runs of one type, in a request */

/* The request's r->op. */
typedef struct cnk_kafka_share {
    cnk_share_op op;
    cnk_kafka_request *request;
    cnk_kafka_share_session *session;
    /* set by the handler */
    cnk_kafka_string group, member;
    int32_t epoch;
    bool renews;
    int32_t max_wait_ms; /* of a fetch */
    /* share_request.c's */
    size_t part_capacity;
    cnk_share_ack *acks; /* of all parts, in the request's order */
    size_t ack_count, ack_capacity;
    int error; /* of adding parts and acknowledgements */
    int16_t refusal;
    chronik_timer *refusal_timer; /* while the refusal waits */
} cnk_kafka_share;

cnk_kafka_share *cnk_kafka_share_new(cnk_kafka_request *r); /* NULL: no memory */

/* Adds a part; then adds one AcknowledgementBatch to it. cnk_kafka_share_start reports their failures. */
void cnk_kafka_share_add(cnk_kafka_share *s, const cnk_uuid *topic_id, int32_t partition, bool fetch, bool fresh);
void cnk_kafka_share_add_acks(cnk_kafka_share *s, int64_t first, int64_t last, const int8_t *types, int32_t type_count);

/* Checks the names and the right to the group, and finds the session. `fault` is the handler's own finding, or NONE; it
 * counts before the session is used. Returns NONE, or the code that refuses the request. */
int16_t cnk_kafka_share_admit(cnk_kafka_share *s, int16_t fault);

/* Both return as a handler does. */
int cnk_kafka_share_refuse(cnk_kafka_share *s, int16_t error);
int cnk_kafka_share_start(cnk_kafka_share *s);

#endif
