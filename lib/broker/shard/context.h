/* Types that every operation of the broker needs: shards, the caller's context, results, routes, deadlines. broker/core/broker.h
 * has the rules of all operations. */
#ifndef CNK_SHARD_CONTEXT_H
#define CNK_SHARD_CONTEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include <chronik/error.h>
#include <chronik/io.h>

#include "broker/coord/coord.h"
#include "platform/base/list.h"
#include "platform/base/metric.h"
#include "platform/base/uuid.h"
#include "replication/meta/meta.h"
#include "replication/replica/replica.h"
#include "storage/log/log.h"
#include "storage/record/batch.h"
#include "storage/wal/wal.h"

typedef struct cnk_broker cnk_broker;
typedef struct cnk_shard cnk_shard;

enum { CNK_PENDING = 0, CNK_DONE = 1 };

/* Named limits (T8); those with an option say so. */
#define CNK_BROKER_SHARDS_MAX 64
#define CNK_FETCH_PARTS_MAX 100000 /* partitions in one request */
#define CNK_PRODUCE_PARTS_MAX 100000
#define CNK_FETCH_SLICES_MAX 65536      /* slices in one answer of one owning shard */
#define CNK_CREATE_TOPICS_MAX 10000     /* topics in one request */
#define CNK_CREATE_PARTITIONS_MAX 10000 /* and their partitions */

/* The broker's: something that happens at a time, unless it is taken back before. */
typedef struct cnk_deadline {
    uint64_t at_ns;
    size_t slot; /* in the shard's heap, from 1; 0: not in it */
    void (*fire)(struct cnk_deadline *deadline);
} cnk_deadline;

/* The broker's: a part waits until this node has synced the batches that it has acknowledged (shard/early_ack.h). */
typedef struct cnk_barrier { /* zeroed at first */
    cnk_list node;
    chronik_post *post;
    uint64_t rows;
    bool passed;
} cnk_barrier;

/* How a part of an operation finds its partition. */
typedef struct cnk_route {
    /* asked */
    cnk_text topic; /* by name; p NULL: by topic_id */
    cnk_uuid topic_id;
    int32_t partition;
    /* answered */
    cnk_leader leader; /* with ENOTLEADER, EFENCEDEPOCH and EUNKNOWNEPOCH */
    /* the broker's */
    uint64_t stream; /* 0: there is no such partition */
    cnk_shard *owner;
} cnk_route;

/* The broker's head of every operation on partitions. The operation is over when all its parts have come home. */
typedef struct cnk_op {
    cnk_shard *home;
    size_t open; /* parts under way, and the starting call */
    cnk_list node;
    void (*finish)(struct cnk_op *op); /* at the flush: never inside the starting call */
    cnk_list forwarded;                /* parts at other nodes; request/forward_partitions.c */
    bool canceled;
} cnk_op;

/* Whether an operation goes on to the node that leads (E1), and on whose behalf (E8). See request/op_forward.h. */
typedef enum cnk_anywhere {
    CNK_ANYWHERE_NO,      /* Kafka's clients find the leader themselves */
    CNK_ANYWHERE_USER,    /* the principal, at the asker's host or else the peer's; the leader checks its rights too */
    CNK_ANYWHERE_HOST,    /* the host program, or the admin key: everything is allowed */
    CNK_ANYWHERE_BROKER,  /* the broker itself: everything is allowed */
    CNK_ANYWHERE_MACHINE, /* a state machine: everything is allowed, and the leader's context gets `machine` */
    CNK_ANYWHERE_KINDS
} cnk_anywhere;

/* The caller of an operation (K12). Borrowed until the operation is done. */
typedef struct cnk_context {
    uint64_t connection; /* cnk_broker_connect; 0: in-process */
    cnk_text principal;  /* "User:ANONYMOUS" */
    cnk_text listener;
    cnk_text client_id;
    const chronik_address *peer, *local; /* NULL: in-process */
    uint64_t deadline_ns;                /* of the loop's clock; 0: none */
    uint64_t begun_ns;                   /* of the loop's clock, when the request had come; 0: nobody has looked */
    uint64_t tenant;                     /* rights.h; 0: none */
    struct cnk_asker *asker;             /* rights.h; NULL: everything is allowed */
    cnk_anywhere anywhere;
    bool machine;   /* it may change the topics of state machines */
    bool view;      /* it may define views, and write their rows */
    bool link;      /* it may set the marks of links, and add partitions to following topics */
    bool scheduler; /* it may write the scheduler's records, and trim a scheduling topic */
} cnk_context;

#endif
