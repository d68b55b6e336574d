/* The module's state in a shard and in a partition, and what its files share. For the shard's thread. */
#ifndef CNK_REQUEST_STATE_H
#define CNK_REQUEST_STATE_H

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

#endif
