/* What a coordinator is to the runtime: a machine of state, records and timers. Owner: the instance's shard. */
#ifndef CNK_COORD_MACHINE_H
#define CNK_COORD_MACHINE_H

#include "broker/coord/group_request.h" /* for the counters of groups */
#include "platform/base/metric.h"
#include "storage/record/record.h"

#ifdef CNK_TEST_HOOKS
extern int16_t cnk_coord_first_epoch; /* of a new transactional id, so that tests reach the last one */
#define CNK_COORD_FIRST_EPOCH cnk_coord_first_epoch
extern int32_t cnk_coord_first_generation; /* of a new group, likewise */
#define CNK_COORD_FIRST_GENERATION cnk_coord_first_generation
#else
#define CNK_COORD_FIRST_EPOCH 0
#define CNK_COORD_FIRST_GENERATION 0
#endif

/* ---- timers (timers.c) ------------------------------------------------------------------------------------------ */

struct cnk_coord_shard {
    const chronik_io *io;
    const chronik_loop *loop;
    cnk_coord_settings settings;
    chronik_timer *timer;
    cnk_coord_timer *root;
    uint64_t timer_at;
    bool firing;
    int64_t restored_id;                                                       /* see cnk_coord_shard_restored */
    cnk_counter groups[CNK_COORD_STATES], members, rebalances, offset_commits; /* see cnk_coord_stats */
    cnk_counter parts[CNK_GROUP_TYPES];
    cnk_holdings ids; /* ids.h */
    cnk_counter txns_open, txns_committed, txns_aborted, txns_timed_out, txns_fenced;
};

static inline cnk_limit_verdict cnk_coord_judge(const cnk_coord_shard *shard, cnk_limit which, int64_t limit,
                                                int64_t now_ms) {
    const cnk_coord_expiry *e = &shard->settings.expiry;
    return e->judge ? e->judge(e->arg, which, limit)
                    : (cnk_limit_verdict){.rule = limit, .limit = limit, .now_ms = now_ms};
}

static inline void cnk_coord_report(const cnk_coord_shard *shard, cnk_limit which, cnk_text id,
                                    const cnk_limit_verdict *held_by) {
    const cnk_coord_expiry *e = &shard->settings.expiry;
    if (e->report) e->report(e->arg, which, id, held_by);
}

/* Returns the time of all timers and steps. It leaves out the node's own pauses. */
uint64_t cnk_coord_now_ns(const cnk_coord_shard *shard);
/* Sets a timer that judges a member, and watches for pauses until it is due. */
void cnk_coord_session_set(cnk_coord_shard *shard, cnk_coord_timer *timer, uint64_t at_ns);
void cnk_coord_timer_set(cnk_coord_shard *shard, cnk_coord_timer *timer, uint64_t at_ns); /* again: moves it */
void cnk_coord_timer_clear(cnk_coord_shard *shard, cnk_coord_timer *timer);
void cnk_coord_timers_fire(void *shard);

/* ---- steps ------------------------------------------------------------------------------------------------------ */

/* What a step gives. */
/* What is to happen once all that the instance has appended up to now is committed. It lies in the machine's memory; a step that fails, and the
 * instance's end, drop it. */
typedef struct cnk_coord_order {
    cnk_list node;
    uint64_t index;
    void (*run)(struct cnk_coord_order *order);
} cnk_coord_order;

typedef struct cnk_coord_out {
    uint64_t now_ns;
    int64_t now_ms;
    int64_t log_end; /* the offset that the step's first record gets */
    bool clean;      /* nothing but records is needed to take the step back: a failed append has no effect */
    bool rebalance;  /* though clean, it may use all of the headroom of a full disk */
    cnk_batch_builder records;
    cnk_list answered; /* calls */
    cnk_list orders;
} cnk_coord_out;

/* A value of NULL is a tombstone. 0, ENOMEM, ETOOLARGE. */
int cnk_coord_out_record(cnk_coord_out *out, const cnk_writer *key, const cnk_writer *value);
void cnk_coord_out_discard(cnk_coord_out *out); /* takes back the records of this step */
/* The records of this step belong to a producer's transaction: they count once its marker says so. */
void cnk_coord_out_transaction(cnk_coord_out *out, int64_t producer_id, int16_t producer_epoch);
/* The same for a transaction that is open here, in its epoch. EAGAIN: its first batch is not committed yet. ENOMEM. */
int cnk_coord_out_join(const void *instance, cnk_coord_out *out, int64_t producer_id);
/* The call is over once the records of this step, and all before them, are committed. */
void cnk_coord_out_answer(cnk_coord_out *out, cnk_coord_call *call, int error);
/* Instead of an answer: the call has another step as soon as these records are applied. One call in a step at most. */
void cnk_coord_out_continue(cnk_coord_out *out, cnk_coord_call *call);
void cnk_coord_out_order(cnk_coord_out *out, cnk_coord_order *order);

/* One record of a snapshot; offset and producer as `apply` had them. */
typedef struct cnk_coord_saver {
    cnk_writer out;
    uint16_t version;
} cnk_coord_saver;
void cnk_coord_save(cnk_coord_saver *saver, const cnk_writer *key, const uint8_t *value, size_t value_len,
                    int64_t offset, int64_t producer_id);

/* Functions that may fail return ENOMEM (or ETOOLARGE, for records); then the instance is dropped, unless out->clean. */
struct cnk_coord_machine {
    const char *topic; /* whose partitions have such coordinators */
    int (*new_)(cnk_coord_shard *shard, void *instance, void **ret_machine);
    void (*free)(void *machine); /* its timers are cleared; calls that it holds are the runtime's business */
    /* producer_id: whose transaction the record belongs to; -1: nobody's. ECORRUPT: passed over. From a snapshot, the record's offset is
     * -1 where it is older than all that follow. */
    int (*apply)(void *machine, const cnk_record *record, int64_t producer_id);
    int (*ended)(void *machine, int64_t producer_id, bool commit); /* its transaction; NULL: records have none */
    int (*loaded)(void *machine, cnk_coord_out *out);
    /* The records that make the state, as of the last one applied, by cnk_coord_save. */
    int (*save)(void *machine, cnk_coord_saver *saver);
    bool (*undecided)(const void *machine); /* some belong to open transactions; NULL: none do */
    int (*step)(void *machine, cnk_coord_call *call, cnk_coord_out *out); /* answers the call, or holds it */
    void (*cancel)(void *machine, cnk_coord_call *call);                  /* forgets a call that it holds */
    int (*topic_deleted)(void *machine, cnk_text name, const cnk_uuid *id, cnk_coord_out *out);
};

extern const cnk_coord_machine cnk_groups_machine, cnk_txns_machine, cnk_share_state_machine; /* names.c lists them */

/* For a machine's timer that has fired: runs a step, or sets the timer again where that is not possible now. */
void cnk_coord_event(void *instance, cnk_coord_timer *timer, int (*step)(void *machine, void *arg, cnk_coord_out *out),
                     void *arg);

struct cnk_meta_image *cnk_coord_image(const void *instance); /* borrowed for the step */
/* Whether the image is as new as any that an earlier coordinator has seen. After false, ask again later. */
bool cnk_coord_image_current(void *instance);
void cnk_coord_job_start(void *instance, cnk_coord_job *job);
uint64_t cnk_coord_stalled_ns(const void *instance); /* the sum of its finished waits for room in the WAL */

/* Sends an INIT or DELETE, and creates the state topic if it is missing. Returns 0 or an error. After 0, `done` follows,
 * never from inside, even if the instance is gone. The order's key is borrowed until then. */
int cnk_coord_share_order(void *instance, const struct cnk_share_state_request *order,
                          void (*done)(void *arg, int code), void *arg);

/* For a call that the machine has held: its step again. Not from inside a step. */
void cnk_coord_again(void *instance, cnk_coord_call *call);

/* Markers are written into the partitions of a transaction: `done` runs on this shard, never from inside, once all are committed; with an
 * error, some are not. 0 or ENOMEM. Between, *ret_marks stands for them; cnk_coord_host.unmark makes sure that `done` does not run. */
int32_t cnk_coord_epoch(const void *instance); /* the coordinator's, for markers */
int cnk_coord_mark(void *instance, const cnk_marker *marker, const struct cnk_txn_partition *partitions, size_t count,
                   void (*done)(void *arg, int code), void *arg, cnk_coord_marks **ret_marks);
void cnk_coord_unmark(void *instance, cnk_coord_marks *marks); /* NULL-safe */

#endif
