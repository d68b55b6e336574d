/* executor: runs SQL in a node. An execution is a function on a thread of the lane QUERY, where it may block.
 *
 *     shard 0's thread   cnk_executor_begin ─────── serves its calls ───────► `done`
 *     the query thread          `work`: cnk_executor_prepare (host.h), cnk_sql_step, cnk_sql_free, as often as it likes
 *
 * All statements of one execution see the same topics and offsets. The functions here are for shard 0's thread. */
#ifndef CNK_EXECUTOR_EXECUTOR_H
#define CNK_EXECUTOR_EXECUTOR_H

#include "node/runtime/caller.h"
#include "sql/engine/sql.h"
#include "storage/wal/pace.h"

enum { CNK_EXECUTOR_WAITING_MAX = 16, CNK_EXECUTOR_WAITING_PER_USER_MAX = 4 }; /* one-shot queries */

typedef struct cnk_execution cnk_execution;

/* Records that an execution has at hand. A scan reads them in place of the log. The query thread. */
typedef struct cnk_executor_stock {
    /* Leaves `*ret_reader` NULL if the table is to be read from the log. ENOMEM. */
    int (*open)(cnk_execution *x, const cnk_sql_table *table, void **ret_reader);
    /* 1: a record, which lives until the next call; 0: the end. */
    int (*next)(void *reader, chronik_error *err, int32_t *ret_partition, cnk_record *ret_record);
    void (*close)(void *reader);
} cnk_executor_stock;

struct cnk_execution {                      /* borrowed until `done` */
    const cnk_runtime_caller *caller;       /* its rights are checked */
    bool for_view;                          /* these take turns in two slots of their own (Q62) */
    bool is_slow;                           /* it waits for the slow slot. Answered: it has run for over a second */
    bool may_yield;                         /* it may be canceled if it turns out slow, and holds up quick views */
    bool is_budgeted;                       /* it has a query's memory, although it is a view's */
    bool exceeds_budget;                    /* answered, on the query thread: it has taken more than a query could */
    bool has_met_holes;                     /* likewise: compaction has removed records among those that it has read */
    bool is_pinned;                         /* it runs a pinned view, and decodes as 0.1.6 did */
    bool decodes_plainly;                   /* records have the plain JSON, as stored views without a dialect need */
    bool describes_topics;                  /* its statements have a session, as sql/engine/session.h has it */
    struct cnk_executor_snapshot *snapshot; /* borrowed; NULL: it reads the newest records */
    int64_t timeout_ms;                     /* a view's counts neither the wait for its turn nor rests */
    int (*work)(cnk_execution *x, chronik_error *err);
    void (*done)(
        cnk_execution *x); /* once, never inside a function of this header; it may free `x` or begin it again */

    /* Optional, on the query thread. `range` gets a partition's start and end, and may narrow them. For a view, offsets that the log
     * lacks are EOFFSETRANGE. `skips` hides single records. Samples use neither. `field` is as in cnk_sql_host. */
    void (*range)(cnk_execution *x, const cnk_sql_table *table, int32_t partition, int64_t *from, int64_t *to);
    bool (*skips)(cnk_execution *x, const cnk_sql_table *table, int32_t partition, int64_t offset);
    const char *(*field)(cnk_execution *x, const char *topic, size_t n);
    bool (*resolves)(cnk_execution *x, const char *topic); /* in the place of the topic's sql.reader.schema */
    const cnk_executor_stock *stock;
    /* Optional, for a door that keeps rows after `done`: a growing writer for the names of the topics that were read. */
    cnk_writer *sources;

    /* Answered, with a sentence: an error of `work` or of sql/engine/sql.h; ETIMEDOUT; ECANCELED, also at a stop; ETOPICAUTH;
     * EBUSY: other statements hold the memory; ENOSPC: scratch files; ELEADERUNAVAILABLE: another node has not answered; EOFFSETRANGE; other errors of a fetch. */
    int error;
    chronik_error err;

    struct executor_run *run; /* the executor's */
};

typedef enum cnk_executor_outcome {
    CNK_EXECUTOR_WHOLE,
    CNK_EXECUTOR_INVALID,
    CNK_EXECUTOR_TIMEOUT,
    CNK_EXECUTOR_LIMIT,
    CNK_EXECUTOR_ABANDONED,
    CNK_EXECUTOR_FAILED,
    CNK_EXECUTOR_OUTCOMES
} cnk_executor_outcome;

typedef struct cnk_executor_queue {
    cnk_list waiting, running;
    size_t waiting_count, running_count;
} cnk_executor_queue;

enum { CNK_EXECUTOR_VIEW_NOTES_MAX = 12 };

/* Asks why a view may differ from its query. `done` may be called at once. */
typedef struct cnk_executor_view_notes {
    const cnk_meta_topic *view;
    void (*done)(struct cnk_executor_view_notes *question);
    const char *texts[CNK_EXECUTOR_VIEW_NOTES_MAX]; /* answered: constants that go on from "The view NAME " */
    size_t count;
    const char *refusal; /* likewise, if the statement must fail; else NULL */
} cnk_executor_view_notes;

typedef struct cnk_executor { /* shard 0's thread, except for atomic members */
    cnk_runtime *rt;
    const struct cnk_query_service *searches; /* has the indexer */
    struct cnk_views *view_service;
    void (*find_view_notes)(struct cnk_views *views, cnk_executor_view_notes *question);
    cnk_executor_queue queries, views;
    cnk_list streams;
    size_t stream_count, stream_files;
    bool stopping;
    unsigned threads, processors; /* 0 until the first use */
    uint64_t scratch_max;         /* these two are constant while statements run */
    const char *data_dir;
    cnk_wal_gauge producers;
    uint64_t busy_until_ns;
    atomic_uint rest_ratio; /* a query thread rests so many times as long as it works */
    _Atomic uint64_t memory_bytes, scratch_number, scratch_written, records;
    cnk_sql_idle idle; /* any thread */
    cnk_holdings scratch_bytes;
    cnk_counter outcomes[CNK_EXECUTOR_OUTCOMES];
    cnk_latency latency;
} cnk_executor;

/* Initializes a zeroed executor. It allocates nothing. */
void cnk_executor_init(cnk_executor *executor, cnk_runtime *rt, const struct cnk_query_service *searches);
/* Returns 0 if this node runs SQL, or EUNSUPPORTED with the remedy. */
int cnk_executor_check(const cnk_executor *executor, chronik_error *err);
/* Returns false if a query of this caller would get EBUSY now. */
bool cnk_executor_has_room(cnk_executor *executor, const cnk_runtime_caller *caller);
/* Queues an execution for its turn. 0: `done` follows, and a stop waits for it. EUNSUPPORTED; EBUSY: too many queries
 * wait; ECANCELED: the node stops; ENOMEM. */
int cnk_executor_begin(cnk_executor *executor, cnk_execution *x);
/* Checks that the caller may still read all of `sources`. Call it before rows leave (Q15). ETOPICAUTH; ENOMEM. */
int cnk_executor_check_sources(const cnk_execution *x, chronik_error *err);
/* Cancels an execution; `done` follows soon. It is harmless after `done`. */
void cnk_executor_cancel(cnk_execution *x);
/* Cancels all executions and streams, and refuses new ones. */
void cnk_executor_stop(cnk_executor *executor);
/* Appends the metrics of SQL, in Prometheus' format. Shard 0's thread. */
void cnk_executor_metrics_put(const cnk_executor *executor, cnk_writer *w);

#endif
