/* The node's memory budget, and its shares. budget.c has their table. It is constant once planned, except for its atomic
 * members and pools. Any thread. A zeroed budget reduces nothing. */
#ifndef CNK_RUNTIME_BUDGET_H
#define CNK_RUNTIME_BUDGET_H

#include "platform/conf/conf.h"
#include "platform/io/reservation.h"

#define CNK_BUDGET_REMEDY "raise memory.bytes or the node's memory limit"
#define CNK_BUDGET_BUSY "other requests hold the node's memory; try again, or " CNK_BUDGET_REMEDY

enum {
    CNK_BUDGET_SHARD_BYTES_MIN = 16 << 20,      /* of a limit that shards=auto divides */
    CNK_BUDGET_SHARD_COLD_BYTES_MIN = 40 << 20, /* one full response, and the next */
    CNK_BUDGET_RESPONSE_BYTES = 15 << 20,       /* of an SQL statement */
    CNK_BUDGET_INDEXER_BYTES = 64 << 20,        /* that a thread touches for a full run */
    CNK_BUDGET_WARNING_BYTES = 800
};

typedef enum cnk_budget_share {
    CNK_BUDGET_RECEIVE_PRODUCE,
    CNK_BUDGET_RECEIVE_OTHER,
    CNK_BUDGET_RECEIVE_BUFFERS,
    CNK_BUDGET_FETCH_SESSIONS,
    CNK_BUDGET_FETCH_MEMORY,
    CNK_BUDGET_FETCH_FILES,
    CNK_BUDGET_WAL_CACHE,
    CNK_BUDGET_WAL_UNSYNCED,
    CNK_BUDGET_READ_AHEAD, /* the windows of unsorted packs, or of the object store */
    CNK_BUDGET_PACK_WRITERS,
    CNK_BUDGET_PACK_CACHES,
    CNK_BUDGET_COMPACTION,
    CNK_BUDGET_INDEXER,
    CNK_BUDGET_INDEX_CACHE,
    CNK_BUDGET_LINKS,
    CNK_BUDGET_HOST_RECORDS,
    CNK_BUDGET_HTTP,
    CNK_BUDGET_REQUESTS,
    CNK_BUDGET_SQL,
    CNK_BUDGET_SHARES
} cnk_budget_share;

typedef struct cnk_budget_machine {
    uint64_t memory_bytes; /* that the process may use; 0: unknown */
    uint64_t cgroup_bytes; /* 0: no limit */
    size_t shards;
    size_t dividing_shards; /* so many divide a limit among them; 1: each has all of it */
    unsigned query_threads, index_threads;
} cnk_budget_machine;

typedef struct cnk_budget {
    uint64_t bytes; /* 0: there is no budget */
    uint64_t cgroup_bytes;
    struct {
        uint64_t full_bytes; /* without a budget */
        uint64_t fair_bytes; /* by the table */
        uint64_t bytes;      /* in force: the full size if its option is set, otherwise the fair one */
    } shares[CNK_BUDGET_SHARES];
    uint64_t statement_bytes;  /* above this, a statement spills to disk or borrows from `requests` */
    uint64_t frame_bytes;      /* socket.request.max.bytes in force */
    uint64_t frame_own_bytes;  /* above this, a Produce borrows from `requests` */
    uint64_t frame_loan_bytes; /* so much */
    cnk_memory_pool requests;  /* for the work and the responses of HTTP requests */
    cnk_memory_pool sql;       /* apart from these, since a statement may run for hours */
    _Atomic uint64_t frames_refused;
} cnk_budget;

/* Divides the budget that the options or the cgroup give. It reads nothing but its arguments. */
void cnk_budget_plan(cnk_budget *budget, const cnk_conf *conf, const cnk_budget_machine *machine);
/* Returns whether the share is smaller than without a budget. */
bool cnk_budget_reduces(const cnk_budget *budget, cnk_budget_share share);
/* Returns a limit that belongs to the share, reduced in the same proportion as that. */
uint64_t cnk_budget_scale(const cnk_budget *budget, cnk_budget_share share, uint64_t full);
/* Returns a cluster node's memory for replicas that catch up, or 0 without a budget. */
uint64_t cnk_budget_catch_up_bytes(const cnk_budget *budget);
/* Returns the value in force of a numeric option. */
int64_t cnk_budget_option(const cnk_budget *budget, const cnk_conf *conf, cnk_conf_id option);
/* Returns true, with cause and remedy, if the options let the node exceed its budget or its cgroup's limit. */
bool cnk_budget_is_exceeded(const cnk_budget *budget, const cnk_conf *conf, char ret_why[CNK_BUDGET_WARNING_BYTES]);
/* Returns the sentence for a reservation's EBUSY. */
const char *cnk_budget_why_busy(const cnk_reservation *reservation);
/* Returns how many requests have failed for want of memory. Those that only waited do not count. */
uint64_t cnk_budget_refusals(const cnk_budget *budget);

#endif
