/* An execution under way, and the calls by which its query thread asks shard 0. */
#ifndef CNK_EXECUTOR_RUN_H
#define CNK_EXECUTOR_RUN_H

#include "broker/service/task.h"
#include "schemas/decode/decoder.h"
#include "sql/executor/executor.h"

typedef struct executor_topic {
    const cnk_meta_topic *meta;
    bool is_readable;           /* known only with `describes_topics` */
    cnk_service_bound *bounds;  /* one for each partition; NULL until the first scan */
    cnk_decode_session session; /* shard 0 begins it with the bounds */
    char *note;                 /* about records that stay bytes; NULL: none */
    char *version_note;         /* about other versions of their schemas; NULL: none */
    char *held_note;            /* about records behind an open transaction, or not yet copied; NULL: none */
    char *expired_note;         /* about records that a scan came too late for; NULL: none */
    char *view_notes[CNK_EXECUTOR_VIEW_NOTES_MAX]; /* why a view may differ from its query */
    size_t view_note_count;
    bool has_view_notes; /* these are final */
} executor_topic;

typedef struct executor_run {
    /* constant once it runs */
    cnk_executor *executor;
    cnk_execution *x;
    cnk_meta_image *image;
    uint64_t spill_bytes; /* as in cnk_sql_request */
    uint64_t batches_max; /* of its scans. No budget lowers it, so stored batches stay readable */
    int64_t now_ms;
    /* shard 0's thread */
    cnk_list link;
    cnk_list calls; /* that can be canceled */
    chronik_job job;
    chronik_timer *timer;
    uint64_t begun_ns, timed_since_ns, started_ns;
    bool running;
    cnk_writer sources; /* for an execution without its own */
    /* the query thread, while it runs */
    executor_topic *topics; /* those that the caller may describe */
    size_t topic_count;
    uint64_t deadline_ns, working_since_ns;
    uint64_t buffer_bytes; /* of all scans */
    uint64_t memory_bytes; /* these, and the statement's */
    uint64_t response_bytes;
    cnk_reservation reservation;
    cnk_reservation loan; /* from the pool for requests: the statement's memory beyond the pool for SQL */
    size_t scratch_files;
    bool reads_transactions, has_checked_ends, may_split_transaction; /* see transactions.h */
    cnk_sql_host host;
    /* both */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    _Atomic int ended;     /* ETIMEDOUT or ECANCELED; 0: it goes on */
    atomic_bool has_ended; /* shard 0 has canceled its calls */
} executor_run;

/* From _send until _wait returns, a call and the struct around it belong to shard 0's thread. Each call is waited for. */
typedef struct executor_call {
    chronik_post post;
    cnk_list link;
    executor_run *run;
    void (*begin)(struct executor_call *call);
    void (*cancel)(struct executor_call *call);
    cnk_service_task task; /* for a call to the broker */
    bool open;             /* under the run's mutex */
} executor_call;

/* The query thread. With `cancel`, the call may be cut short or left out; _wait then returns the run's error. */
void cnk_executor_call_send(executor_run *run, executor_call *call, void (*begin)(executor_call *call),
                            void (*cancel)(executor_call *call));
int cnk_executor_call_wait(executor_call *call, chronik_error *err);
int cnk_executor_run_check(executor_run *run, chronik_error *err); /* it may rest. ETIMEDOUT, ECANCELED */
/* Returns the most memory that the statement may take, with its loan. */
uint64_t cnk_executor_run_memory_max(const executor_run *run);
/* Reserves memory for the statement itself, and borrows if necessary. Giving back never fails. */
bool cnk_executor_run_charge(executor_run *run, int64_t bytes);
bool cnk_executor_run_reserve(executor_run *run, int64_t bytes); /* of the memory of all statements */

/* Reserves a response of this size. The query thread. EBUSY. */
int cnk_executor_run_reserve_response(executor_run *run, uint64_t bytes, chronik_error *err);

/* Shard 0's thread. */
void cnk_executor_call_done(executor_call *call);
void cnk_executor_run_end(executor_run *run, int error);
void cnk_executor_streams_cancel(cnk_executor *executor); /* in stream.c */

/* Any thread. */
uint64_t cnk_executor_now_ns(const cnk_executor *executor);
uint64_t cnk_executor_first_bytes(const cnk_executor *executor);         /* that a query reserves before it begins */
int cnk_executor_run_error(const executor_run *run, chronik_error *err); /* `ended`, with its sentence */

static inline cnk_shard *cnk_executor_shard(const executor_run *run) { return run->executor->rt->shards[0].broker; }
static inline const chronik_loop *cnk_executor_loop(const cnk_executor *e) { return e->rt->shards[0].loop; }

#endif
