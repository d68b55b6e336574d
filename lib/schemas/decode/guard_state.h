/* The state that the files guard*.c share. */
#ifndef CNK_DECODE_GUARD_STATE_H
#define CNK_DECODE_GUARD_STATE_H

#include <pthread.h>

#include "broker/request/produce_guard.h"
#include "replication/meta/validation.h"
#include "schemas/decode/guard.h"
#include "schemas/schema/validate.h"

/* A question to the registry: may this topic's keys or values have this schema? It has no padding. */
typedef struct guard_question {
    cnk_uuid topic;
    uint8_t option[8]; /* a hash of value.schema, if the name is CNK_DECODE_BY_OPTION */
    uint8_t part, validation;
    cnk_decode_name name;
} guard_question;

typedef struct guard_answer {
    guard_question question;
    cnk_decode_problem problem;      /* FINE, UNKNOWN or INVALID. The cache has only the first */
    cnk_schema_validator *validator; /* a reference, if payloads are checked */
    uint64_t until_ns;               /* in the cache */
    bool is_current;                 /* in a check: the registry was read after the batch had come */
} guard_answer;

struct cnk_guard {
    cnk_produce_guard hooks;
    cnk_decode *decode;
    pthread_mutex_t mutex; /* of the next two; it is held for one lookup in the map */
    cnk_map answers;
    size_t bytes;
    _Atomic uint64_t refused_records, unchecked_batches;
};

/* It belongs to the partition's shard, its job, or shard 0, in turn. */
struct cnk_guard_check {
    cnk_guard *guard;
    const chronik_loop *home;
    uint64_t begun_ns;
    bool is_multi_tenant;
    /* the topic */
    cnk_uuid topic_id;
    uint8_t validation[CNK_DECODE_PARTS];
    char topic[CNK_TOPIC_NAME_MAX + 1];
    char option[CNK_DECODE_SUBJECT_BYTES]; /* the subject of value.schema; "": all values need an id */
    const char *message;                   /* its Protobuf type */
    /* guard_batch.c's */
    int32_t next;      /* the first record that has no verdict yet */
    uint64_t steps;    /* of the validators */
    cnk_arena arena;   /* the answers and the verdicts' texts */
    cnk_writer faults; /* of cnk_record_verdict */
    uint32_t faults_max;
    /* guard_lookup.c's */
    cnk_map answers;
    guard_answer *recent[CNK_DECODE_PARTS];
    unsigned misses; /* at an outside registry */
    guard_question asked;
    bool is_answered;
    char why[CNK_DECODE_WHY_BYTES]; /* the registry cannot be read; "": it can */
    cnk_registry_image *subjects;   /* _schemas, or an outside registry's subjects with the asked id */
    cnk_registry_image *download;   /* an outside registry's schema for the asked name */
    cnk_decode_session session;
    cnk_decode_lookup lookup;
    chronik_post post;
    void (*done)(void *arg);
    void *arg;
};

/* guard.c; any thread. `get` returns false if the cache has no fresh answer; `ret_validator` may be NULL. */
bool cnk_guard_cache_get(cnk_guard *guard, const guard_question *question, uint64_t now_ns,
                         cnk_schema_validator **ret_validator);
void cnk_guard_cache_put(cnk_guard *guard, const guard_answer *answer);

/* guard_lookup.c. In a job. With `current`, the cache does not count. Returns 0, ENOMEM, CNK_PRODUCE_UNCHECKED, or EAGAIN:
 * call it again after cnk_guard_wait. */
int cnk_guard_answer(cnk_guard_check *check, unsigned part, const cnk_decode_name *name, bool current,
                     const guard_answer **ret_answer);
void cnk_guard_wait(cnk_guard_check *check, void (*done)(void *arg), void *arg);
/* Writes the subject that a part's schema must have. With a strategy by records, it is only the subject's beginning. */
void cnk_guard_subject(const cnk_guard_check *check, unsigned part, char ret_subject[CNK_DECODE_SUBJECT_BYTES]);

/* guard_batch.c */
int cnk_guard_run(cnk_guard_check *check, const cnk_batch *batch, uint64_t decompressed_bytes_max,
                  cnk_batch_fault *ret_fault);

static inline bool cnk_guard_goes_by_record(unsigned validation) {
    return (validation & (CNK_VALIDATION_RECORD_NAME | CNK_VALIDATION_TOPIC_RECORD_NAME)) != 0;
}

#endif
