/* Lets a test's controls fail, delay or lose requests. The hook `decide` of testing/hooks.h chooses, and
 * faults.c carries its decision out. The shard's thread. */
#ifndef CNK_KAFKA_FAULTS_H
#define CNK_KAFKA_FAULTS_H

#include "broker/protocol/message.h"
#include "broker/core/broker.h"

#define CNK_KAFKA_FAULT_TEXT "The test's controls have injected this error."

typedef struct cnk_kafka_effect {
    int16_t error; /* Kafka's code; 0: none */
    uint32_t delay_ms;
    bool drop;  /* the connection closes in place of the response */
    bool after; /* the request takes effect first */
} cnk_kafka_effect;

/* A request whose handler has not run yet. */
typedef struct cnk_kafka_intercepted {
    /* given; borrowed until the decision */
    cnk_shard *shard;
    const cnk_context *context;
    const cnk_kafka_message *api;
    int version;
    const void *message; /* decoded. A Fetch also lists the partitions that its session implies */
    cnk_arena *arena;    /* lives as long as the request */
    /* decided; pointers lead into the arena */
    cnk_kafka_effect effect;
    cnk_route only;       /* the partitions of a Produce or Fetch that get the error. No topic, or partition -1: all */
    int32_t wait_ms_max;  /* shortens the wait of a Fetch; 0: its client's stands */
    const void *response; /* the error response of any other API */
    cnk_list node;        /* may be put into a list, which it leaves when the request has finished */
    /* Gets the outcome of a Produce, and may then replace `effect` by one that comes after. May be NULL. */
    void (*produced)(struct cnk_kafka_intercepted *request, const cnk_produce_part *parts, size_t count);
    /* while the decision is pending */
    void (*cancel)(struct cnk_kafka_intercepted *request); /* the connection has closed: decide soon */
    void *arg;
} cnk_kafka_intercepted;

/* Lets a request go on whose decision was pending. It may be called from inside `decide` and `cancel`. */
void cnk_kafka_decided(cnk_kafka_intercepted *request);
/* Cuts the delay of a decided request short, also one that has not begun. */
void cnk_kafka_end_delay(cnk_kafka_intercepted *request);
/* Returns the request message of the offered API with this name, such as "Produce", or NULL. */
const cnk_kafka_message *cnk_kafka_api_by_name(cnk_text name);

#endif
