/* The check of records by their schema. Schemas are found above the broker, so the node gives it these functions. */
#ifndef CNK_REQUEST_PRODUCE_GUARD_H
#define CNK_REQUEST_PRODUCE_GUARD_H

#include "broker/shard/context.h"
#include "storage/record/batch.h"

typedef struct cnk_produce_guard cnk_produce_guard;
typedef struct cnk_guard_check cnk_guard_check; /* of one batch */

/* For a shard's thread, except for `run`. */
struct cnk_produce_guard {
    /* Returns whether all these ids are known to be right for the topic. If not, the batch needs a check. */
    bool (*knows)(cnk_produce_guard *guard, cnk_shard *shard, const cnk_meta_topic *topic, const cnk_batch_ids *ids);
    /* Copies the topic's options. It lists `faults_max` records at most. Returns NULL without memory. */
    cnk_guard_check *(*begin)(cnk_produce_guard *guard, cnk_shard *owner, const cnk_meta_topic *topic,
                              uint32_t faults_max);
    /* In a job. Returns 0, or EAGAIN: run it again after `wait`. Any other result refuses the batch, and fills the fault.
     * EINVALIDRECORD is final; ENOTENOUGHREPLICAS means that the registry cannot be read. */
    int (*run)(cnk_guard_check *check, const cnk_batch *batch, uint64_t decompressed_bytes_max,
               cnk_batch_fault *ret_fault);
    /* Asks the registry. `done` follows on the same shard within seconds, never from inside. */
    void (*wait)(cnk_guard_check *check, void (*done)(void *arg), void *arg);
    void (*end)(cnk_guard_check *check);
};

/* Installs the guard, before the loops run. The guard is borrowed. Without one, a topic with validation takes no
 * records. */
void cnk_produce_guard_set(cnk_broker *broker, cnk_produce_guard *guard);

/* The error of a batch that cannot be checked now. Kafka's clients send it again, and know that it is not stored. */
#define CNK_PRODUCE_UNCHECKED CHRONIK_ENOTENOUGHREPLICAS

#endif
