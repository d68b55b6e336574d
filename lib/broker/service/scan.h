/* One read of a range of a partition, such as the range that bounds.h has found (E16). The caller's shard.
 *
 *     cnk_service_scan_begin → `done` → any one thread takes batches from `batches` → cnk_service_scan_end */
#ifndef CNK_SERVICE_SCAN_H
#define CNK_SERVICE_SCAN_H

#include "broker/request/op_fetch.h"
#include "storage/log/batch_reader.h"

enum {
    CNK_SERVICE_SCAN_WAIT_MS = 100,      /* is enough for records that exist, and wait only for memory */
    CNK_SERVICE_SCAN_TIMEOUT_MS = 10000, /* of one read at another node */
    CNK_SERVICE_SCAN_IDLE_MAX = 20       /* fetches in a row that bring nothing */
};

typedef struct cnk_service_scan {
    /* asked; the rest is zeroed */
    cnk_context context;
    cnk_route route;
    int64_t offset;
    int64_t local_end;    /* an offset below it is read from this node's replica, any other from the leader */
    uint32_t bytes;       /* at most, but one batch at least */
    int32_t wait_ms;      /* the longest wait for records or for memory */
    uint64_t deadline_ns; /* replaces the context's. 0: CNK_SERVICE_SCAN_TIMEOUT_MS from now */
    bool uncommitted;     /* it also reads open and aborted transactions */
    bool uncounted;       /* the caller tracks its progress, so the shard walks no batches for `next` and `idle` */
    bool one_try;         /* without a leader it fails at once, instead of waiting for one */
    int idle;             /* as the fetch before has left it */
    cnk_wal *paced_by;    /* after a read from this node's disk, `done` waits for its pace; NULL: never */
    void (*done)(struct cnk_service_scan *scan);
    void *arg;
    /* answered */
    int error;
    bool deleted; /* retention was faster: there are no batches, and `next` is the log's start */
    int64_t next; /* the offset to go on with; it may be the same */
    cnk_log_batch_reader batches;
    cnk_fetch_part part; /* the broker's own answer, with the watermarks */
    /* scan.c's */
    cnk_fetch op;
    chronik_timer *pause; /* NULL unless `done` waits for the pace */
    bool open, cancelled;
} cnk_service_scan;

/* Reads from `offset` on, and calls `done` once, perhaps from inside. */
void cnk_service_scan_begin(cnk_shard *shard, cnk_service_scan *scan);
/* Cuts the read or its pause short. It may be called only before `done`, which still follows, perhaps from inside. */
void cnk_service_scan_cancel(cnk_service_scan *scan);
/* Gives the batches back. It is due after each `done`, also with an error, and accepts a zeroed scan. */
void cnk_service_scan_end(cnk_service_scan *scan);

#endif
