/* Reads committed records within the offsets that bounds.h has found (E16). It knows nothing of searches. The caller's shard.
 *
 *     cnk_query_fetch_begin → `done` → any one thread takes batches from `batches` → cnk_query_fetch_end */
#ifndef CNK_QUERY_FETCH_H
#define CNK_QUERY_FETCH_H

#include "broker/broker.h"
#include "log/batch_reader.h"

enum {
    CNK_QUERY_FETCH_TIMEOUT_MS = 10000, /* of one read at another node */
    CNK_QUERY_FETCH_IDLE_MAX = 20       /* fetches in a row that bring nothing */
};

typedef struct cnk_query_fetch {
    /* asked; the rest is zeroed */
    cnk_context context;
    cnk_route route;
    int64_t offset;
    int64_t local_end; /* of the partition's cnk_query_bound */
    uint32_t bytes;    /* at most, but one batch at least */
    int idle;          /* as the fetch before has left it */
    cnk_wal *paced_by; /* after a read from this node's disk, `done` waits for its pace; NULL: never */
    void (*done)(struct cnk_query_fetch *fetch);
    void *arg;
    /* answered */
    int error;
    bool deleted; /* retention was faster: there are no batches, and `next` is the log's start */
    int64_t next; /* the offset to go on with; it may be the same */
    cnk_log_batch_reader batches;
    /* fetch.c's */
    cnk_fetch op;
    cnk_fetch_part part;
    chronik_timer *pause; /* while it does */
    bool open, cancelled;
} cnk_query_fetch;

void cnk_query_fetch_begin(cnk_shard *shard, cnk_query_fetch *fetch); /* calls `done` once, perhaps from inside */
void cnk_query_fetch_cancel(cnk_query_fetch *fetch);                  /* before `done`, which still follows */
void cnk_query_fetch_end(cnk_query_fetch *fetch);                     /* also after an error */

#endif
