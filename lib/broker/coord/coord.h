/* coord: coordinators on internal topics; README.md says how an event goes.
 *
 * A cnk_coord is one partition's coordinator, on the shard that owns the partition's stream. Its owner (the broker) tells
 * it when the partition leads, what is committed, and serves its reads; it appends through the partition's replica.
 *
 * A cnk_coord_call is the head of one request, with which its machine's own members go. The caller owns them, their arrays and
 * all that these point to, until `done`, which runs on the coordinator's shard, perhaps from inside the starting call. What is
 * answered beyond the caller's own arrays lies in the call's arena, which the caller initialises before and frees afterwards.
 *
 * Threads: everything is for the thread of the instance's shard. */
#ifndef CNK_COORD_COORD_H
#define CNK_COORD_COORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include <chronik/error.h>
#include <chronik/io.h>

#include "platform/base/bytes.h"
#include "platform/base/holdings.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/base/uuid.h"
#include "replication/meta/limit.h"
#include "replication/replica/replica.h"

/* Named limits (T8). */
#define CNK_COORD_BATCH_BYTES_MAX (8u << 20) /* the records of one event */
#define CNK_COORD_LOAD_BYTES (1u << 20)      /* asked for at a time while loading */
#define CNK_COORD_STEPS_MAX 16               /* of one call */
#define CNK_COORD_RETRY_MS 200               /* between attempts to load */
#define CNK_COORD_STUCK_MS 100               /* a timer that fires while a batch waits for room fires again */

#define CNK_COORD_SNAPSHOT_BYTES_MAX (32u << 20) /* a larger state has none, and loads from the log */

#define CNK_COORD_GROUPS_TOPIC "__consumer_offsets"

typedef struct cnk_coord cnk_coord;
typedef struct cnk_coord_shard cnk_coord_shard;
typedef struct cnk_coord_machine cnk_coord_machine; /* what a coordinator coordinates: machine.h */

/* Returns QUEUE for the group QUEUE.retry, which records the retries of dead letters. Otherwise the text is empty. */
cnk_text cnk_coord_retried_queue(cnk_text group);
/* The absolute value of Java's String.hashCode of the id, as Kafka finds the partition of a group and others. `partitions` > 0. */
int32_t cnk_coord_partition_of(cnk_text id, int32_t partitions);

/* Names of internal topics, which clients do not write to. */
bool cnk_coord_topic_is_internal(const char *name, size_t len);
/* The machine whose topic this is; NULL: its partitions have no coordinators. */
const cnk_coord_machine *cnk_coord_machine_of(cnk_text topic);
const char *cnk_coord_machine_topic(const cnk_coord_machine *machine);

/* ---- calls ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_coord_call cnk_coord_call;
struct cnk_coord_call { /* the head of every machine's calls */
    /* asked */
    int kind;          /* one of the machine's */
    cnk_text key;      /* whom it is for: the id that gives the partition */
    int while_loading; /* the answer while the instance loads */
    bool current;      /* the answer must not come from a node that has lost the lead without knowing */
    cnk_holder holder; /* for whom a new id counts */
    void (*done)(cnk_coord_call *call);
    void *arg;
    /* answered */
    int error; /* of the whole; parts have their own */
    cnk_arena arena;
    /* the runtime's */
    cnk_list node; /* in the instance's list of calls that are held or wait */
    cnk_coord *coord;
    uint64_t index;
    cnk_replica_confirm confirm;
    bool answered, blocked, continues;
    uint8_t steps; /* 1 in its first step; see cnk_coord_out_continue */
};

typedef struct cnk_coord_timer { /* a node of a pairing heap: nothing is allocated, so setting one never fails */
    uint64_t at_ns;
    struct cnk_coord_timer *child, *next, *prev; /* prev: the elder sibling, or the parent */
    bool set;
    void (*fire)(struct cnk_coord_timer *timer);
    void *arg;
} cnk_coord_timer;

/* ---- shards ----------------------------------------------------------------------------------------------------- */

/* The broker's check before offsets and transactional ids expire. Without one, the limits apply as they are. */
typedef struct cnk_coord_expiry {
    cnk_limit_verdict (*judge)(void *arg, cnk_limit which, int64_t limit);
    /* Reports one item of a group or producer that expires, or that would but for the verdict `held_by`. */
    void (*report)(void *arg, cnk_limit which, cnk_text id, const cnk_limit_verdict *held_by);
    void *arg;
} cnk_coord_expiry;

typedef struct cnk_coord_settings { /* broker options */
    int32_t offset_metadata_max;    /* bytes */
    int64_t offsets_retention_ms, offsets_check_ms;
    int32_t session_min_ms, session_max_ms;
    int32_t initial_delay_ms;
    int32_t members_max;
    int32_t transaction_max_ms;   /* the longest */
    int64_t transaction_idle_ms;  /* an id that has not been used for so long is forgotten */
    int64_t transaction_check_ms; /* between two checks for such ids */
    uint32_t inline_partitions;   /* with more, a group's assignor runs as a job */
    uint32_t snapshot_records;    /* applied since the last snapshot, before the next one is made */
    /* The share groups of each tenant, in one table for all shards. NULL: they are not counted. */
    struct cnk_tallies *share_groups;
    cnk_coord_expiry expiry;
    struct cnk_run_clock *clock; /* of all timers; NULL: the loop's clock */
    /* True while the programs of a shared directory may reclaim their members and jobs (X11). NULL: never. */
    const _Atomic bool *in_grace;
} cnk_coord_settings;

#define CNK_COORD_SETTINGS_INIT                                                                                        \
    {                                                                                                                  \
        .offset_metadata_max = 4096, .offsets_retention_ms = INT64_C(604800000), .offsets_check_ms = 600000,           \
        .session_min_ms = 6000, .session_max_ms = 1800000, .initial_delay_ms = 3000, .members_max = INT32_MAX,         \
        .transaction_max_ms = 900000, .transaction_idle_ms = INT64_C(604800000), .transaction_check_ms = 3600000,      \
        .snapshot_records = 10000, .inline_partitions = 10000                                                          \
    }

typedef struct cnk_coord_marks cnk_coord_marks; /* markers on their way; the owner's */
struct cnk_txn_partition;

struct cnk_meta_image;
struct cnk_share_state_request;

typedef struct cnk_coord_job {
    void (*run)(struct cnk_coord_job *job);  /* on the COMPUTE lane */
    void (*done)(struct cnk_coord_job *job); /* on the shard, even if the instance is gone */
    /* the owner's */
    chronik_job job;
    void *owner;
} cnk_coord_job;

/* What an instance needs of its owner. */
typedef struct cnk_coord_host {
    /* Reads committed batches from the offset on, about `bytes` of them; cnk_coord_read_done tells the end, later. Where
     * it returns an error, nothing has begun. */
    int (*read)(void *arg, int64_t offset, uint32_t bytes);
    /* Something for the operator. */
    void (*notice)(void *arg, int code, const char *text);
    /* See cnk_coord_mark. The partitions are borrowed for the call. */
    int (*mark)(void *arg, const cnk_marker *marker, const struct cnk_txn_partition *partitions, size_t count,
                void (*done)(void *arg, int code), void *done_arg, cnk_coord_marks **ret_marks);
    void (*unmark)(void *arg, cnk_coord_marks *marks);
    /* See cnk_coord_image, cnk_coord_image_current and cnk_coord_job_start. *since begins as 0. */
    struct cnk_meta_image *(*image)(void *arg);
    bool (*image_current)(void *arg, uint64_t *since);
    void (*job_start)(void *arg, cnk_coord_job *job);
    /* See cnk_coord_share_order. */
    int (*share_order)(void *arg, const struct cnk_share_state_request *order, void (*done)(void *arg, int code),
                       void *done_arg);
    void *arg;
} cnk_coord_host;

int cnk_coord_shard_new(const chronik_io *io, const chronik_loop *loop, const cnk_coord_settings *settings,
                        cnk_coord_shard **ret_shard);
void cnk_coord_shard_free(cnk_coord_shard *shard); /* after its instances; NULL-safe */

/* ---- instances -------------------------------------------------------------------------------------------------- */

/* The coordinator of one partition. It answers NOT_COORDINATOR until it leads. The replica is borrowed. */
int cnk_coord_new(cnk_coord_shard *shard, const cnk_coord_machine *machine, cnk_replica *replica,
                  const cnk_coord_host *host, cnk_coord **ret_coord);
/* Answers what is open with NOT_COORDINATOR. A read under way must have ended, or never end. NULL-safe. */
void cnk_coord_free(cnk_coord *coord);

void cnk_coord_lead(cnk_coord *coord);     /* the partition leads: loads, then serves */
void cnk_coord_resign(cnk_coord *coord);   /* it does not any more, or writes nothing more: NOT_COORDINATOR */
void cnk_coord_writable(cnk_coord *coord); /* appends may work again after EAGAIN */
void cnk_coord_committed(cnk_coord *coord, uint64_t commit_index);
/* The read asked for has ended: with an error, or with batches in pieces, borrowed for the call; none: there are no more. Then, when the next one may
 * be asked for: cnk_coord_load_next. */
void cnk_coord_read_done(cnk_coord *coord, int error, const struct iovec *slices, size_t slice_count);
void cnk_coord_load_next(cnk_coord *coord);

/* The newest snapshot, for a checkpoint: what it holds is committed. Nothing is appended where there is none. 0 or what the
 * writer says. */
int cnk_coord_snapshot(const cnk_coord *coord, cnk_writer *out);
/* Where the log is gone on with behind it; without one, INT64_MAX: the log is loaded from its start. */
int64_t cnk_coord_snapshot_offset(const cnk_coord *coord);
/* What cnk_coord_snapshot gave, from the checkpoint that recovery has used: taken, freed with the instance. Before the first
 * cnk_coord_lead. What is wrong with it makes the instance load from the log. */
void cnk_coord_restore(cnk_coord *coord, uint8_t *state, size_t len);

void cnk_coord_call_start(cnk_coord *coord, cnk_coord_call *call);
/* The caller has gone: the call is done with ECANCELED, from inside, unless it is done already. */
void cnk_coord_call_cancel(cnk_coord_call *call);
/* The end of a producer's transaction, into this partition, and so to its machine. As cnk_replica_propose_marker; EAGAIN: not now. */
int cnk_coord_marker(cnk_coord *coord, const cnk_marker *marker, cnk_replica_place *ret_place);
/* A topic has been deleted: what is stored for it goes. */
void cnk_coord_topic_deleted(cnk_coord *coord, cnk_text name, const cnk_uuid *id);

#endif
