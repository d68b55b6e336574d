/* The module's state in a shard and in a partition, and what its files share. For the shard's thread. */
#ifndef CNK_REQUEST_STATE_H
#define CNK_REQUEST_STATE_H

#include "broker/request/fetch.h"
#include "broker/request/forward.h"
#include "broker/request/op_produce.h"
#include "broker/request/request.h"
#include "platform/base/rope.h"

/* Named limits (T8). */
#define CNK_TIMESTAMP_JOBS_MAX 16 /* timestamp lookups that read at a time, for each shard; the rest waits in order */
#define CNK_CONVERSIONS_MAX 4     /* conversions at a time, for each shard; the rest waits in order */
#define CNK_FETCH_SMALL_BYTES 65536u /* up to it an answer from memory is small: … */
#define CNK_FETCH_SMALL_PART 8u /* … an eighth of the bytes that answers may pin or hold is given in small ones only */
#define CNK_FETCH_CONVERTED_BYTES (UINT64_C(8) << 20) /* of message sets in one answer, but for its first batch */
#define CNK_PRODUCE_TIMEOUT_MIN_MS 500 /* below it a timeout would only report the disk's ordinary pace */
#define CNK_PRODUCE_OPENED_HERE_MAX (UINT64_C(1) << 20) /* on the shard's thread; a job opens what is larger */
#define CNK_OLD_DECOMPRESSED_MAX (CNK_PRODUCE_DECOMPRESSED_MAX / 2) /* where it is held in two forms: message sets */
#define CNK_COLD_SMALL_BYTES (128u << 10) /* reads that take no turn: they do not keep a disk for long */
#define CNK_COLD_KEEP_MS 2000             /* what has been read waits so long for readers that are behind it */
#define CNK_COLD_STREAMS_MAX 1024         /* partitions whose cold readers are known, for each shard */
#define CNK_COLD_READERS_MAX 64           /* places where they go on, in each partition */
#define CNK_MEMORY_IDLE_MS 5000 /* after it, without cold reads and conversions, their memory goes back to the system */

/* Committed offsets without records, which a fetch has passed. */
typedef struct cnk_known_gap {
    int64_t first, end;
    int32_t leader_epoch;
} cnk_known_gap;

/* The wait lists of produce and fetch stand in cnk_partition itself. */
typedef struct cnk_request_partition {
    struct {
        cnk_list open;
    } claims;
    struct {
        cnk_list waiting; /* markers that wait for a commit, by index */
        uint64_t refused; /* 1 + the id of the producer whose refused marker was logged last */
    } markers;
    struct {
        cnk_list waiting; /* parts whose entry is not committed yet, by index */
    } delete_records;
    struct {
        uint64_t read_ns; /* the last fetch of this replica as a follower */
        uint64_t named;
        uint32_t named_term; /* in this term readers were sent to the nodes in `named`: a bit for each id modulo 64 */
        bool serving;        /* readers of this rack may be waiting */
    } rack_reads;
    cnk_list list_offsets; /* parts that wait until the others confirm that this node leads */
    cnk_known_gap gap;
    int32_t key_partitions; /* the most that the topic is known to have, also from writes with a key */
} cnk_request_partition;

typedef struct cnk_request_shard {
    cnk_shard *shard;
    struct {
        cnk_list open, taken, done;        /* those whose `taken` and `done` are due */
        cnk_list blocked;                  /* partitions */
        struct cnk_produce_queues *queues; /* NULL: no operation has had `anywhere` */
        struct cnk_codec_contexts *codecs; /* NULL: no compressed batch has come */
    } produce;
    struct {
        cnk_list open;                         /* those that have not been given back */
        cnk_list woken;                        /* subfetches of this shard's own fetches */
        cnk_list waiting;                      /* for room for what they read from files */
        cnk_shares pinned_shares, cold_shares; /* of large answers; of what is read from files */
        struct {
            cnk_list open, queue; /* queue: they wait for memory */
            cnk_deadline check;   /* of the queue */
            uint64_t bytes;       /* reserved */
        } forwarded;
    } fetch;
    struct {
        cnk_list due; /* watchers of this shard, with watches that have fired */
    } watch;
    struct {
        cnk_list extents, streams;
        cnk_map stream_of;
        size_t large;                  /* reads under way */
        cnk_list waiting;              /* large ones */
        uint64_t bytes, pinned, ahead; /* all; of these, pinned; of these and others, given to nobody yet */
        cnk_deadline expire;
    } cold;
    struct {
        cnk_list waiting; /* parts that wait for a job, on the owner */
        size_t running;
    } lookups;
    struct {
        cnk_list cutting; /* parts whose cut is not durable yet, on the owner */
    } delete_records;
    struct {
        cnk_list waiting; /* turns: of batches of partitions that this shard owns, of its fetches */
        size_t running;
    } conversions;
    cnk_rope_pool *read_pool; /* memory of cold reads */
    struct {
        cnk_uuid topic_id;
        int64_t second;
    } told_expired; /* the last report of records that arrive expired */
    struct {
        cnk_deadline trim; /* set while there may be some to give back */
        chronik_job job;
        uint64_t traffic; /* bytes produced and fetched when it was last looked */
        bool trimming;    /* the job is under way */
    } memory;
    struct cnk_producer_ids {
        int64_t next, end; /* of the block */
        int64_t spare_end; /* of the block that follows it; 0: there is none */
        cnk_list waiting;
        bool asked;
        chronik_post post;
        cnk_wait wait; /* shard 0's, while the next block is being committed */
        int code;
        int64_t from;
    } producer_ids;
    struct {
        cnk_list later; /* markers that could not be written yet, on the owner */
    } markers;
    struct {
        cnk_list begun; /* of partitions of this shard */
        cnk_list calls; /* open ones of this shard */
    } coordinators;
    struct {
        cnk_list calls;  /* that this shard has started */
        cnk_list pauses; /* they wait for a leader */
        chronik_post wake;
        bool waking;
    } forward;
    struct {
        cnk_counter produce_parts, produce_bytes, produce_records, key_duplicates, waiting_parts, parts_refused;
        cnk_counter fetch_parts, fetch_bytes, fetch_cold_bytes, fetch_ahead_bytes, fetch_follower_bytes;
        cnk_counter waiting_fetches, pinned_bytes, pinned_refused, cold_bytes, cold_refused;
        cnk_counter forward_calls, forward_retries, forward_failures, forward_served;
        cnk_latency produce_latency, fetch_latency;
    } stats;
} cnk_request_shard;

/* ---- fetch_continue.c -------------------------------------------------------------------------------------------- */

typedef struct cnk_fetch_continuation cnk_fetch_continuation;

/* Extends the data of the wants that have stopped short. Returns false if nothing is left to do; otherwise
 * cnk_fetch_continue_done follows. Without memory, the data stays as it is. */
bool cnk_fetch_continue_begin(cnk_fetch_state *state);
/* Gives the added data back, and frees the continuation. Other fetches may complete from inside. */
void cnk_fetch_continue_end(cnk_fetch_continuation *continuation);

/* Starts the next round, in fetch.c. Its parts have their `sub`, and part i goes on behind wants[i]. It never waits
 * for records or for memory, and fills in no results of `op`. Returns CNK_DONE, CNK_PENDING or ENOMEM. */
int cnk_fetch_begin_round(const cnk_fetch_state *before, cnk_fetch *op, cnk_fetch_want *const *wants);
/* Takes the fetch to its next step, in fetch.c. */
void cnk_fetch_continue_done(cnk_fetch_state *state);

/* ---- fetch_forward.c --------------------------------------------------------------------------------------------- */

typedef struct cnk_forwarded_fetch cnk_forwarded_fetch;

/* As cnk_broker_fetch and its companions. */
int cnk_request_forward_fetch(cnk_shard *shard, cnk_fetch *op);
void cnk_request_forward_fetch_cancel(cnk_forwarded_fetch *f);
void cnk_request_forward_fetch_hurry(cnk_forwarded_fetch *f);
void cnk_request_forward_fetch_end(cnk_fetch *op);

void cnk_request_forward_fetches_stop(cnk_shard *shard); /* ends the fetches that wait for memory */
void cnk_request_forward_fetches_keep(cnk_shard *shard); /* lets answers outlive the broker; while no loop runs */

/* ---- fetch_rewrite.c --------------------------------------------------------------------------------------------- */

/* Returns whether the fetch asks for the portable form, and a batch of it may have another. */
bool cnk_fetch_rewrite_is_due(const cnk_fetch_state *state);
/* Rewrites such batches, if state->reserved gives the room. Returns false without memory, and the wants have that
 * error; otherwise cnk_fetch_rewrite_done follows. */
bool cnk_fetch_rewrite_begin(cnk_fetch_state *state);
/* Continues the fetch, in fetch.c. The new batches take so many bytes. With `lacks_room`, a batch needed a rewrite,
 * and nothing was reserved. */
void cnk_fetch_rewrite_done(cnk_fetch_state *state, uint64_t bytes, bool lacks_room);
/* Frees state->rewriting, which must exist. */
void cnk_fetch_rewrite_free(cnk_fetch_state *state);

/* Sets `may_hot_need_rewrite` of a want with hot data. The partition's shard. */
void cnk_fetch_rewrite_check_hot(const cnk_partition *p, const cnk_log *log, cnk_fetch_want *w);

/* ---- produce_age.c ----------------------------------------------------------------------------------------------- */

/* Returns EINVALIDTIMESTAMP if the part's operation refuses such a record. For a Kafka client, it raises a problem instead. */
int cnk_produce_check_age(cnk_shard *shard, const cnk_meta_topic *topic, cnk_produce_part *part, int64_t now_ms);

/* ---- produce_convert.c ------------------------------------------------------------------------------------------- */

int cnk_convert_begin(cnk_shard *owner, cnk_produce_part *part); /* 0: cnk_produce_converted comes, later */
bool cnk_convert_cancel(cnk_produce_part *part);                 /* true: it had not begun, and does not come */
void cnk_convert_free(cnk_produce_part *part);                   /* after it has come; NULL-safe */

/* ---- share_state.c ----------------------------------------------------------------------------------------------- */

extern const cnk_forward_row cnk_request_share_state_row;

/* Carries out cnk_coord_share_order. It holds the shard's stop until `done`. */
int cnk_request_share_order(cnk_shard *shard, const struct cnk_share_state_request *request,
                            void (*done)(void *arg, int code), void *arg);

#endif
