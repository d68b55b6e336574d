/* The responses of ShareFetch and ShareAcknowledge, by hand: record data goes by reference. For the shard's thread. */
#ifndef CNK_KAFKA_SHARE_ENCODE_H
#define CNK_KAFKA_SHARE_ENCODE_H

#include "broker/delivery/op_share.h"
#include "broker/kafka/internal.h"

/* Answers the request with the parts that are `shown`. They are sorted by topic. Returns as cnk_kafka_answer. */
int cnk_kafka_share_encode(cnk_kafka_request *r, int16_t error, const cnk_share_op *op, const bool *shown);

#endif
