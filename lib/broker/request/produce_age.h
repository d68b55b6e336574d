/* Finds the records of a produce that are past their topic's retention when they arrive. The shard of the operation. */
#ifndef CNK_REQUEST_PRODUCE_AGE_H
#define CNK_REQUEST_PRODUCE_AGE_H

#include "broker/request/op_produce.h"
#include "replication/meta/meta.h"

/* Returns EINVALIDTIMESTAMP if the part's operation refuses such a record. For a Kafka client, it raises a problem instead. */
int cnk_produce_check_age(cnk_shard *shard, const cnk_meta_topic *topic, cnk_produce_part *part, int64_t now_ms);

#endif
