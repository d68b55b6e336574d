/* The request that a connection is receiving. The shard's thread only. */
#ifndef CNK_KAFKA_RECEIVE_H
#define CNK_KAFKA_RECEIVE_H

#include "broker/kafka/conn.h"

/* Returns the bytes that a begun request still lacks; 0 if that is not known. */
size_t cnk_kafka_conn_missing_bytes(const cnk_kafka_conn *conn);

#endif
