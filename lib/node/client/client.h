/* The state of a node's calls and consumers in the process. */
#ifndef CNK_CLIENT_CLIENT_H
#define CNK_CLIENT_CLIENT_H

#include "node/client/room.h"
#include "node/runtime/runtime.h"

typedef struct cnk_client_shard { /* its thread's */
    cnk_list calls;               /* client_call.link: begun, and not answered yet */
    cnk_list consumers;           /* chronik_consumer.link */
    cnk_list departing;           /* chronik_consumer.link: detached, with calls to their groups under way */
    cnk_list workers;             /* client_worker.link */
} cnk_client_shard;

/* Where the data goes that events have lent: to its shard; to a list, while the shards stop; nowhere, once the broker is gone. */
enum { CLIENT_LENT_SHARDS, CLIENT_LENT_RETURNS, CLIENT_LENT_STAYS };

typedef struct cnk_client {
    _Atomic uint32_t keyless; /* calls that chose a partition for records without a key */
    _Atomic uint32_t workers; /* that have started, and not ended */
    atomic_bool running;      /* the broker is open, and shard 0's loop takes calls */
    int lent;                 /* CLIENT_LENT_…; under the runtime's mutex, as is the next */
    cnk_list returned;        /* calls whose events are freed */
    cnk_room room;
    cnk_client_shard shards[CNK_BROKER_SHARDS_MAX];
} cnk_client;

/* Returns the client's state for this shard. */
static inline cnk_client_shard *cnk_client_shard_of(const cnk_runtime_shard *s) {
    return &s->rt->client->shards[s->index];
}

#endif
