/* The entries that a link cannot send at once: they have left the WAL's cache, or the link is busy. APPENDs go in, and APPENDs with other
 * boundaries come out. Each stream keeps its order, and streams take turns.
 *
 * Threads: everything is for the thread of the loop. */
#ifndef CNK_CLUSTER_BACKLOG_H
#define CNK_CLUSTER_BACKLOG_H

#include "replication/cluster/cluster.h"

#define CNK_BACKLOG_JOBS 2u               /* that read for one link at a time */
#define CNK_BACKLOG_SPAN_BYTES (8u << 20) /* of the log that one job covers, at most */
#define CNK_BACKLOG_SPAN_BYTES_MIN (512u << 10)

typedef struct cnk_backlog cnk_backlog;

typedef struct cnk_backlog_options {
    const cnk_cluster_options *cluster; /* borrowed until the last job has ended */
    /* As cnk_replica_sent: fails if the entry is gone, or the APPEND's term is over. */
    int (*find)(void *arg, uint64_t stream, const chronik_raft_message *append, uint64_t index,
                cnk_wal_place *ret_place);
    void (*wake)(void *arg); /* a job has ended */
    void *arg;
} cnk_backlog_options;

typedef struct cnk_backlog_part {
    uint64_t stream;
    chronik_raft_message append;
    const uint8_t *payloads; /* one behind the other, valid until cnk_backlog_read. NULL: they are in the WAL's cache */
} cnk_backlog_part;

/* Returns NULL if there is no memory. */
cnk_backlog *cnk_backlog_new(const cnk_backlog_options *options);
/* Jobs may be under way; `find` and `wake` are not called again. NULL-safe. */
void cnk_backlog_free(cnk_backlog *backlog);

/* While this is true, all entries of the stream must go through the backlog. */
bool cnk_backlog_has(const cnk_backlog *backlog, uint64_t stream);
/* Takes an APPEND that has entries. Returns 0 or ENOMEM. */
int cnk_backlog_add(cnk_backlog *backlog, uint64_t stream, const chronik_raft_message *append);
/* Starts the jobs that are needed, or frees the buffers if the backlog is empty. The buffers take about `memory_bytes` at most, but one
 * job with the least span may always run. */
void cnk_backlog_read(cnk_backlog *backlog, uint64_t memory_bytes);
/* Returns 0 and the next APPEND; EAGAIN if none is ready; ENOTFOUND if a stream's entries were dropped, of which Raft must be told. */
int cnk_backlog_next(cnk_backlog *backlog, cnk_backlog_part *ret_part);

#endif
