/* Checks a client's records for a scheduling topic (Y20 in schedule/README.md). A record that the target would refuse
 * when it is due is refused now, while its writer still listens. */
#ifndef CNK_REQUEST_PRODUCE_SCHEDULE_H
#define CNK_REQUEST_PRODUCE_SCHEDULE_H

#include "broker/shard/context.h"
#include "storage/record/batch.h"

typedef struct cnk_schedule_rules {
    int64_t now_ms;
    int64_t record_bytes_max; /* of a record's key, value and headers, so that its copy fits the target */
    bool needs_key;
    bool takes_copy_key; /* a record may name the key of its copy in a header (Y23) */
} cnk_schedule_rules;

/* Returns the rules of a scheduling topic, which come from its target. On the shard's thread. */
cnk_schedule_rules cnk_produce_schedule_rules(const cnk_shard *shard, const cnk_meta_topic *topic);
/* Checks each record of a valid batch. Returns EBOMB if it decompresses to more than `opened_bytes_max`. Any thread. */
int cnk_produce_schedule_check(const cnk_batch *batch, const cnk_schedule_rules *rules, uint64_t opened_bytes_max,
                               cnk_batch_fault *ret_fault);

#endif
