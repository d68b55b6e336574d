/* log: one partition's log over one WAL stream: offsets, epochs, producers, reading.
 *
 * A log says whether a batch may be appended and what offset and bytes it gets (cnk_log_check), is told what has been
 * appended, committed and truncated, and finds what a reader asks for: in the WAL's memory, in a WAL file, or in the
 * cold tier. It never writes: its replica does.
 *
 * Two states of producers stand side by side (R9): the committed one, which checkpoints store, and beside it, only for
 * producers with entries above the commit index, what they will be once those commit. Truncation rebuilds the second
 * from the first. Everything that a batch changes here is in its WAL row (the aux, see log.c), so replay reads no payloads.
 *
 * All functions are for the thread of the shard that owns the stream, unless they say otherwise. */
#ifndef CNK_LOG_LOG_H
#define CNK_LOG_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/io.h>

#include "platform/base/bytes.h"
#include "platform/base/list.h"
#include "platform/base/metric.h"
#include "platform/base/rope.h"
#include "storage/record/batch.h"
#include "storage/record/marker.h"
#include "storage/wal/wal.h"

typedef struct cnk_log cnk_log;

/* Named limits (T8). */
#define CNK_LOG_PRODUCER_BATCHES 5     /* remembered of each producer (K6) */
#define CNK_LOG_EPOCHS_MAX 100000      /* rows of the table of leader epochs */
#define CNK_LOG_REFUSAL_REPEATS 16     /* batches that get an earlier one's code; clients have five under way */
#define CNK_LOG_REFUSED_MAX 1000       /* producers whose refused sequence is remembered, for each log */
#define CNK_LOG_PENDING_MAX (1u << 20) /* idempotent entries above the commit index, for each log */
#define CNK_LOG_RETRY_S 300     /* clients retry for so long by default; no limit takes a younger producer or key */
#define CNK_LOG_LIMIT_FACTOR 4  /* at so many times a shard's limit, new producers or keys are refused */
#define CNK_LOG_KEYS_MAX 100000 /* idempotency keys of each log (K15) */
#define CNK_LOG_SHARD_KEYS_MAX 1000000 /* of a shard */
#define CNK_LOG_NODE_KEYS_MAX 8000000  /* of a node, whose checkpoint has them all */
#define CNK_LOG_KEY_KEPT_S 86400       /* an older key counts as new */
#define CNK_LOG_KEEP_ROWS_MAX 65536    /* looked at by one cnk_log_find_kept; the next one goes on */

/* ---- what is kept ----------------------------------------------------------------------------------------------- */

/* Retention, as of one moment. A log keeps the first batch that is neither too old nor beyond its size, and all after it. */
typedef struct cnk_log_keep {
    int64_t since_ms; /* a batch whose newest record is older than this may go; 0: none for its age */
    uint64_t bytes;   /* the oldest may go while so many are left without it; UINT64_MAX: none for the size */
} cnk_log_keep;

/* Walks batches, or stretches of them, from the front. */
typedef struct cnk_log_keeper {
    cnk_log_keep keep;
    uint64_t left;     /* bytes from here to the log's end */
    int64_t start;     /* where the log may begin */
    int64_t reached;   /* all batches before it have passed; a gap may lie between `start` and it */
    int64_t oldest_ms; /* of what stopped the walk; -1: nothing has */
    uint64_t freed;    /* bytes before `start` */
    uint64_t passed;   /* of batches without a timestamp, that go only with the next ones */
    int64_t kept_end;  /* the batch that ends here stays in any case; 0: none */
} cnk_log_keeper;

/* `bytes`: from `start` to the log's end. */
cnk_log_keeper cnk_log_keeper_of(const cnk_log_keep *keep, int64_t start, uint64_t bytes);
/* The next batch or stretch, with its greatest timestamp (-1: it has none). False: it stays; a stretch may have to be walked in
 * parts then. */
bool cnk_log_keeper_pass(cnk_log_keeper *keeper, int64_t max_timestamp, uint64_t bytes, int64_t end_offset);

/* ---- the cold tier ---------------------------------------------------------------------------------------------- */

/* Entries that left the WAL (cnk_wal_stream_release) are found through this table, which the tier implements. `self` is
 * shared by all shards. */
typedef struct cnk_log_cold {
    size_t size;
    void *self;
    /* From memory, never blocking, on a shard: about how many bytes of batches the tier holds for offsets in
     * [offset, end), at most `limit`; 0: none at all. Never too small by more than it must be, for an answer is cut by
     * it; too large only wastes room in the answer. Not 0 for an offset that is missing: `read` says so. */
    uint64_t (*bytes_hint)(void *self, uint64_t stream, int64_t offset, int64_t end, uint64_t limit);
    /* Blocking, from a job. Appends to `out` the whole batches that hold offsets in [offset, end), from the one that
     * holds `offset` (or the first one after), in order, verbatim, as many as fit in bytes_max; where `one_always`,
     * the first one even if it does not fit. 0 also where there is none. *ret_next (may be NULL): the offset after them, from
     * which a reader goes on; with ECORRUPT and EIO, the end of the unreadable range. ENOTFOUND: the data moved, ask again from the start. */
    int (*read)(void *self, uint64_t stream, int64_t offset, int64_t end, uint32_t bytes_max, bool one_always,
                cnk_rope *out, int64_t *ret_next, chronik_error *err);
    /* Blocking, from a job. The base offset of the first batch in [offset, end) whose max timestamp is at or after
     * `timestamp`. ENOTFOUND. */
    int (*find_timestamp)(void *self, uint64_t stream, int64_t timestamp, int64_t offset, int64_t end,
                          int64_t *ret_base_offset, chronik_error *err);
    /* Blocking, from a job. Walks the batches in [keeper->start, end), and first adds their bytes to keeper->left. What is damaged or
     * missing keeps nothing: it goes with what follows. */
    int (*find_kept)(void *self, uint64_t stream, int64_t end, cnk_log_keeper *keeper, chronik_error *err);
    /* From memory, never blocking: does a read from the offset on wait for another machine? */
    bool (*is_far)(void *self, uint64_t stream, int64_t offset);
} cnk_log_cold;

/* ---- life ------------------------------------------------------------------------------------------------------- */

/* What the logs of a shard share: limits and their use. One for each shard; zeroed but for the settings. */
typedef struct cnk_log_shard {
    cnk_wal *wal;
    const cnk_log_cold *cold;       /* NULL: nothing is cold */
    uint32_t producers_per_log_max; /* from it on, idle producers should be forgotten early */
    uint32_t producers_max;         /* of all logs of the shard; likewise */
    uint32_t producers;             /* in use */
    uint64_t keys_max, keys;        /* committed idempotency keys of all logs; a limit of 0 is none */
    cnk_counter *keys_gauge;        /* follows `keys`; may be NULL */
    cnk_counter *keys_evicted;      /* counts the keys that a limit has taken early; may be NULL */
    uint32_t keys_stuck_s;          /* in this second, no key was old enough to go */
    cnk_list keyed;                 /* the logs that have had keys */
    int64_t (*trusted_ms)(void *);  /* keys expire by no later Unix time than this; may be NULL */
    void *trusted_arg;
} cnk_log_shard;

/* A log over the stream, which is new, or recovered: then `blob` is what cnk_log_snapshot gave (len 0: nothing), as of
 * `applied_index`, and every entry after it that is in the stream is replayed; entries up to `commit_index` count as
 * committed. ECORRUPT, ENOMEM. */
int cnk_log_new(cnk_log_shard *shard, cnk_wal_stream *stream, const void *blob, size_t len, uint64_t applied_index,
                uint64_t commit_index, chronik_error *err, cnk_log **ret_log);
/* A log for a stream that is about to be made, so that nothing can fail once it is: NULL: no memory. */
cnk_log *cnk_log_new_empty(cnk_log_shard *shard);
void cnk_log_bind(cnk_log *log, cnk_wal_stream *stream);
void cnk_log_free(cnk_log *log); /* NULL-safe */

/* The committed state as bytes, as of the commit index: see snapshot.c for the format. */
int cnk_log_snapshot(const cnk_log *log, cnk_writer *out);

/* ---- appending, for the replica --------------------------------------------------------------------------------- */

typedef struct cnk_log_append {
    cnk_wal_entry entry;     /* all but index and term is filled */
    cnk_wal_payload payload; /* points into `header` and the batch, or `marker` */
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    uint8_t marker[CNK_MARKER_BYTES];
    int64_t append_time_ms; /* LogAppendTime's stamp; -1: CreateTime */
} cnk_log_append;

/* A batch that cnk_batch_validate passed: may it be appended now, under this term? Changes nothing. `append_time_ms`:
 * the stamp for LogAppendTime, or -1. `claimed`: the coordinator has said that the batch's transaction includes the partition.
 *   0             fills *ret_append, to be appended at once
 *   EDUPLICATE    it is in the log already: *ret_index and *ret_base_offset are the original's (index 0: committed long
 *                 ago), ret_append->append_time_ms its max timestamp; answer when that index is committed (R9)
 *   ECLAIM        it would begin a transaction here, and is not claimed
 *   EUNKNOWNPRODUCER  it is transactional, and has a sequence of an ended transaction
 *   EOUTOFORDER, EPRODUCEREPOCH, ETXNSTATE (a plain batch within a transaction), EUNSUPPORTED (a control batch), ENOMEM,
 *   EAGAIN (CNK_LOG_PENDING_MAX) */
int cnk_log_check(cnk_log *log, const cnk_batch *batch, uint32_t term, int64_t append_time_ms, bool claimed,
                  cnk_log_append *ret_append, uint64_t *ret_index, int64_t *ret_base_offset);

typedef struct cnk_log_key {
    uint64_t hash;   /* its highest 62 bits count */
    int64_t now_ms;  /* the leader's wall clock */
    uint16_t tag;    /* it is remembered with the key, and a repeat must have the same; 0: any fits */
    bool only_looks; /* the batch is not appended */
} cnk_log_key;

typedef struct cnk_log_original { /* the first batch of a key */
    uint64_t index;               /* 0: it is committed */
    int64_t base_offset;
    int32_t count;
    uint16_t tag;
} cnk_log_original;

/* Returns the hash of the body that a known key came with, or 0. Only the leader that has appended its batch knows it. */
uint32_t cnk_log_key_body(const cnk_log *log, uint64_t key);
/* Remembers that hash for a key that was just appended. */
void cnk_log_key_body_set(cnk_log *log, uint64_t key, uint32_t body);

/* Returns whether the producers of the log, or of its shard, have reached `factor` times their limit. */
bool cnk_log_producers_exceed(const cnk_log *log, unsigned factor);
/* Returns whether the next two functions may refuse anything. */
bool cnk_log_is_at_idempotence_limit(const cnk_log *log);
/* Returns whether a leader may append a batch of this producer. -1 is none. */
bool cnk_log_takes_producer(const cnk_log *log, int64_t id);
/* Returns whether a leader may append a batch with a new key. It first forgets what it may. */
bool cnk_log_takes_key(cnk_log *log, int64_t now_ms);

/* Does cnk_log_check's work for a batch with an idempotency key (K15). Returns EDUPLICATE and fills *ret_original if the
 * log remembers the key, or ECONFLICT if with another tag. Returns ENOTFOUND for an unknown key that only looks, and EINVAL if the
 * batch has a producer id. */
int cnk_log_check_keyed(cnk_log *log, const cnk_batch *batch, cnk_log_key key, uint32_t term, int64_t append_time_ms,
                        cnk_log_append *ret_append, cnk_log_original *ret_original);
/* The end of a producer's transaction: may it be written now? Changes nothing.
 *   0                fills *ret_append, to be appended at once
 *   EDUPLICATE       it is in the log already, or there is nothing to end: done once *ret_index is committed
 *   EPRODUCEREPOCH   a newer epoch is here
 *   ETXNCOORDINATOR  a newer coordinator has written
 *   ENOMEM, EAGAIN */
int cnk_log_check_marker(cnk_log *log, const cnk_marker *marker, int64_t now_ms, uint32_t term,
                         cnk_log_append *ret_append, uint64_t *ret_index);
/* The batch is not in the log, and its client will send it again. Later sequences of its producer are refused until then (KAFKA-14884).
 * code: what the client was told; 0: nothing. */
void cnk_log_refused(cnk_log *log, const cnk_batch *batch, int code);
/* What to tell of a batch that is out of order: that code, where it was sent behind such a one. Else EOUTOFORDER. */
int cnk_log_refusal(cnk_log *log, const cnk_batch *batch);
/* The entry is in the WAL (any kind). Never fails: cnk_log_check, or cnk_log_reserve for other kinds, took memory. */
void cnk_log_appended(cnk_log *log, const cnk_wal_entry *entry);
int cnk_log_reserve(cnk_log *log);
/* An empty log without a stream that ends at the offset, for cnk_log_snapshot alone. NULL: no memory. */
cnk_log *cnk_log_new_at(cnk_log_shard *shard, uint64_t commit_index, int64_t offset);
/* Likewise for an entry of any kind that another replica has made: takes memory for it; and it is in the WAL. */
int cnk_log_ready(cnk_log *log, const cnk_wal_entry *entry);
void cnk_log_received(cnk_log *log, const cnk_wal_entry *entry);

/* Idle producers are forgotten (producer.id.expiration.ms) by a COMMAND entry of the log's own, which the leader alone
 * proposes, by its clock (R10, S27): whose newest batch has a timestamp at or before `cutoff_ms`, and an offset below
 * `before_offset`. What the entry does follows from it and from the entries before it. */
uint32_t cnk_log_expirable(const cnk_log *log, int64_t cutoff_ms, int64_t before_offset); /* how many it would forget */
void cnk_log_expire_aux(int64_t cutoff_ms, int64_t before_offset, uint8_t ret_aux[16]); /* cutoff from 0 to 2^48 - 1 */
/* The log's start is moved by a COMMAND entry of the log's own, too: it says where to, and when it is committed each replica
 * trims its WAL. Where the trim is lost in a crash the start is further back again, until the next one. */
void cnk_log_trim_aux(int64_t start_offset, uint8_t ret_aux[16]);
int64_t cnk_log_trim_to(const cnk_log *log); /* the start that committed entries ask for; the replica moves it there */
bool cnk_log_own_command(const cnk_wal_entry *entry);                 /* the log's, and no machine's */
bool cnk_log_in_transaction(const cnk_log *log, int64_t producer_id); /* entries that are not committed count, too */
/* The sequence with which the producer's next batch begins; -1: nothing is known of the producer. */
int32_t cnk_log_sequence_next(const cnk_log *log, int64_t producer_id);
/* Entries up to the index are committed. */
void cnk_log_committed(cnk_log *log, uint64_t commit_index);
/* Entries above the index are gone. */
void cnk_log_truncated(cnk_log *log, uint64_t last_index_kept);

/* ---- offsets and epochs ----------------------------------------------------------------------------------------- */

uint64_t cnk_log_stream_id(const cnk_log *log);
uint64_t cnk_log_commit_index(const cnk_log *log);
int64_t cnk_log_start(const cnk_log *log);          /* the first offset that there is */
int64_t cnk_log_end(const cnk_log *log);            /* after the last appended one */
int64_t cnk_log_high_watermark(const cnk_log *log); /* after the last committed one */
int64_t cnk_log_last_stable(const cnk_log *log);    /* before the first open transaction */
uint32_t cnk_log_producer_count(const cnk_log *log);

/* The epoch of an offset, or of the log's end; -1: unknown. */
int32_t cnk_log_epoch_at(const cnk_log *log, int64_t offset);
/* For OffsetForLeaderEpoch (KIP-320): the largest epoch at or below `epoch` and where it ends; -1, -1: unknown, which is
 * so for -1 and for epochs above the newest. Below the oldest: `epoch` itself, and where the oldest begins. */
void cnk_log_epoch_end(const cnk_log *log, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end_offset);

/* The committed batch with the greatest max timestamp, the first of equals, also where it has been deleted since: its base
 * offset; -1: none. */
int64_t cnk_log_max_timestamp(const cnk_log *log, int64_t *ret_base_offset);
/* Returns the greatest timestamp without deleted batches and the markers in the WAL, or -1. It walks the WAL's rows. */
int64_t cnk_log_newest_record_ms(const cnk_log *log);

/* ---- describing ------------------------------------------------------------------------------------------------- */

/* Bytes of the batches in the WAL; and in the cold tier, where it is asked about what it holds for the log. */
uint64_t cnk_log_bytes(const cnk_log *log);

typedef struct cnk_log_producer { /* a producer with committed batches or markers */
    int64_t id, last_timestamp;
    int64_t open_offset;       /* the first of its open transaction; -1: none */
    int32_t last_sequence;     /* -1: it has no batch in its epoch */
    int32_t coordinator_epoch; /* of its last marker; -1: none */
    int16_t epoch;
} cnk_log_producer;

/* All of them, in memory that the caller frees (cnk_free): 0, ENOMEM. */
int cnk_log_producers_list(const cnk_log *log, cnk_log_producer **ret_producers, size_t *ret_count);

/* ---- reading ---------------------------------------------------------------------------------------------------- */

typedef struct cnk_log_aborted {
    int64_t producer_id, first_offset;
} cnk_log_aborted;

/* Where the records of an aborted transaction are. In arrays, by `last`. */
typedef struct cnk_log_span {
    int64_t producer_id;
    int64_t first, last; /* offsets of its first record and of its marker */
    int64_t stable;      /* where the first transaction began that was open behind it; after the marker: none was */
} cnk_log_span;

/* For compaction: all that began before `end`, in memory that the caller frees (cnk_free); 0, ENOMEM. Is the batch one of them? */
int cnk_log_spans(const cnk_log *log, int64_t end, cnk_log_span **ret_spans, size_t *ret_count);
bool cnk_log_in_spans(const cnk_log_span *spans, size_t count, const cnk_batch *batch);
/* No record of an aborted transaction is left in [from, end). */
void cnk_log_cleaned(cnk_log *log, int64_t from, int64_t end);

/* Aborted transactions with records in [from, end): so many, of which the first `max` are filled in, by first offset. */
size_t cnk_log_aborted_in(const cnk_log *log, int64_t from, int64_t end, cnk_log_aborted *rows, size_t max);

/* Where data is. HOT: `data` in memory held by `slab`, to be referenced before the shard's next event. FILE: in a WAL
 * file. COLD: in the cold tier; `bytes` is a hint for all from the offset on. */
typedef enum cnk_log_where { CNK_LOG_NOWHERE = 0, CNK_LOG_HOT, CNK_LOG_FILE, CNK_LOG_COLD } cnk_log_where;

typedef struct cnk_log_piece {
    cnk_log_where where;
    int64_t base_offset, end_offset; /* HOT, FILE: of the one batch; COLD: asked for, and where the tier's part ends */
    int64_t max_timestamp;
    uint32_t bytes;
    uint32_t crc; /* of the bytes: HOT, FILE */
    const uint8_t *data;
    cnk_wal_slab *slab;
    uint32_t file_seq;
    uint64_t file_pos;
} cnk_log_piece;

/* The batch that holds the offset, or the first one after it, below `end` (a high watermark, say): NOWHERE: there is
 * none. `bytes_max` bounds a COLD piece's hint. */
void cnk_log_find(const cnk_log *log, int64_t offset, int64_t end, uint32_t bytes_max, cnk_log_piece *ret_piece);

/* The first batch in the WAL that holds offsets in [offset, end), whose max timestamp is at or after this; NOWHERE. Where part of the log is cold (cnk_log_cold_end > cnk_log_start), ask the cold tier first. */
void cnk_log_find_timestamp(const cnk_log *log, int64_t timestamp, int64_t offset, int64_t end,
                            cnk_log_piece *ret_piece);
/* The batch in the WAL with the greatest max timestamp, at or after the log start and below `end`; NOWHERE. For when
 * cnk_log_max_timestamp's batch has been deleted. */
void cnk_log_find_newest(const cnk_log *log, int64_t end, cnk_log_piece *ret_piece);
/* Bytes of the WAL's batches that end after the offset. */
uint64_t cnk_log_wal_bytes(const cnk_log *log, int64_t offset);
/* Walks the WAL's batches from keeper->reached on, below `end`. Where part of the log is cold, ask the cold tier first. */
void cnk_log_find_kept(const cnk_log *log, int64_t end, cnk_log_keeper *keeper);
int64_t cnk_log_cold_end(const cnk_log *log); /* offsets from the start to here have left the WAL */

/* Blocking, from a job, any thread: reads a FILE piece. ENOTFOUND: the file is gone (its data moved to the cold tier,
 * or the stream is dropped): find it again. */
int cnk_log_piece_read(cnk_wal *wal, const cnk_log_piece *piece, void *buf, chronik_error *err);

#endif
