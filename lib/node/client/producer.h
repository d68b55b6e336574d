/* A transactional producer in the process. Each transaction has an epoch of its own (KIP-890), so the coordinator knows a
 * repeated commit, and a late batch cannot enter the next transaction.
 *
 *   NEW ── start ──► READY ── send ──► OPEN ── commit ──► COMMITTING ──► READY
 *                      ▲                 │ failure             │ it had timed out
 *                      └───── abort ── ABORTABLE ◄─────────────┘
 *
 * A start is allowed in each state. A fenced producer is NEW again.
 *
 * Threads. Calls begin on any thread, and run one after the other on the producer's shard, which is also its consumer's.
 * Lifetime. The owner has a reference, and so has each call until it is answered. */
#ifndef CNK_CLIENT_PRODUCER_H
#define CNK_CLIENT_PRODUCER_H

#include <chronik/producer.h>

#include "broker/service/task.h"
#include "node/client/call.h"
#include "platform/base/map.h"

enum { PRODUCER_NEW, PRODUCER_READY, PRODUCER_OPEN, PRODUCER_ABORTABLE, PRODUCER_COMMITTING };

typedef void producer_step(chronik_producer *p);

struct chronik_producer {
    cnk_runtime *rt;
    cnk_runtime_shard *shard;
    chronik_consumer *consumer; /* NULL: none */
    int32_t timeout_ms;
    char group[sizeof CNK_COORD_PRODUCER_GROUP + CHRONIK_PRODUCER_ID_MAX]; /* of its position */
    cnk_text id;                                                           /* the end of `group` */
    _Atomic uint32_t refs;
    atomic_bool busy;   /* a start, commit or abort is under way */
    atomic_bool sent;   /* since the last start, commit or abort that has succeeded */
    atomic_int refused; /* the error of a send that has not reached the shard */
    atomic_int state;   /* only the shard writes it */
    /* the shard's */
    int64_t producer_id;
    int16_t epoch;
    chronik_error cause; /* of ABORTABLE; of NEW, if the producer has lost its id */
    struct {             /* producer_queue.c's */
        cnk_list calls;
        cnk_service_task task;
        producer_step *next; /* NULL: the first call has not begun */
        chronik_post post;
        chronik_timer *timer; /* NULL while there is no call */
        producer_step *on_time;
        uint32_t pause_ms;
        bool stopping;
    } queue;
    struct {                /* producer_send.c's */
        cnk_map partitions; /* of the transaction */
        cnk_list batches;   /* the partitions of the round */
        size_t calls;       /* the round has so many, from the first */
        cnk_produce op;
    } sends;
    cnk_ensure_topic create;
    cnk_txn_call txn;
    cnk_group_call offsets;
    cnk_coord_topic position_topic;
    cnk_coord_offset position;
};

/* Gives a reference back; the last one frees the producer. */
void cnk_client_producer_unref(chronik_producer *p);

#endif
