/* The inside of a log, shared by its source files. Owner: the thread of the stream's shard. */
#ifndef CNK_LOG_INTERNAL_H
#define CNK_LOG_INTERNAL_H

#include <pthread.h>

#include "platform/base/list.h"
#include "platform/base/map.h"
#include "storage/log/link.h"
#include "storage/log/log.h"
#include "storage/log/public.h"
#include "storage/log/segments.h"
#include "storage/log/store.h"
#include "storage/wal/public.h"

#define NO_EPOCH ((int16_t)-1)
#define NO_PRODUCER INT64_C(-1)
#define NO_TIMESTAMP INT64_C(-1)

/* One remembered batch of a producer. */
typedef struct seen_batch {
    int64_t base_offset, timestamp;
    uint64_t index; /* 0: below every index that anybody can wait for */
    int32_t first_sequence, last_sequence;
} seen_batch;

/* What is known of a producer: its epoch and its newest batches, the oldest first. None where a marker has brought the epoch. */
typedef struct producer_window {
    int16_t epoch; /* NO_EPOCH: nothing is known */
    uint8_t count;
    int32_t coordinator_epoch; /* of its last marker; -1: none */
    int64_t open;              /* the first offset of its open transaction; -1: none */
    int64_t offset, timestamp; /* of its newest batch or marker */
    seen_batch batch[CNK_LOG_PRODUCER_BATCHES];
} producer_window;

typedef struct producer {
    int64_t id;
    cnk_list lru;  /* in log->idle, by the last committed batch or marker; linked where committed.epoch is known */
    cnk_list open; /* in log->open, where committed.open is an offset */
    producer_window committed;
    producer_window *head; /* with everything appended; NULL: as committed, or `expiring` */
    uint64_t next_number;  /* of a chronik_log's source, with everything appended; 0: only its lower bits are known */
    uint32_t pending;      /* entries above the commit index */
    bool expiring;         /* without a head: nothing will be known of it once a pending entry commits */
} producer;

/* What an entry of a producer is to its transaction. */
typedef enum entry_part { PART_NONE = 0, PART_RECORDS, PART_COMMIT, PART_ABORT } entry_part;

/* An entry above the commit index. */
typedef struct pending_entry {
    uint64_t index;
    int64_t end_offset, max_timestamp;
    producer *producer; /* NULL: not idempotent, or no batch */
    seen_batch seen;
    int32_t coordinator_epoch; /* a marker's */
    uint8_t part;              /* entry_part */
    int16_t epoch;
    uint16_t kind;
    uint16_t
        command; /* the log's own, or 0. EXPIRE: seen.timestamp is its cutoff, seen.base_offset its bound; TRIM: that is
                         the new start */
} pending_entry;

/* A producer whose batch was turned away with a code that makes it come back. */
typedef struct refused {
    cnk_list node; /* in log->refused, the oldest first */
    int64_t id;
    int16_t epoch;
    bool unknown;    /* nothing else was known of the producer then */
    uint8_t repeats; /* for so many more batches the code may be given */
    int32_t sequence;
    int code;
} refused;

typedef struct epoch_row {
    uint32_t epoch;
    int64_t start_offset;
    uint64_t index; /* of the LEADER entry */
} epoch_row;

typedef struct cnk_log_keys cnk_log_keys;
typedef struct link_entry link_entry;

struct cnk_log {
    cnk_log_shard *shard;
    cnk_wal_stream *stream;
    uint64_t commit_index;
    int64_t high_watermark;
    int64_t max_timestamp, max_timestamp_offset; /* of what is committed */
    int64_t trim_to;                             /* the start that committed entries ask for; 0: none has */

    epoch_row *epochs;
    size_t epoch_count, epoch_capacity;

    pending_entry *pending;                                /* a ring */
    size_t pending_first, pending_count, pending_capacity; /* capacity: 0 or a power of two */

    cnk_map producers;   /* id → producer */
    cnk_list idle;       /* producers with committed state, the longest idle first */
    uint32_t known;      /* in idle */
    producer *tentative; /* made by a check whose append may not have come */

    cnk_list open;         /* producers with an open transaction, by its first offset */
    cnk_log_span *aborted; /* by their last offset */
    size_t aborted_count, aborted_capacity;
    size_t aborts; /* markers that are pending, each of which may make a row */

    cnk_map refused_by_id;
    cnk_list refused;
    size_t refused_count;

    cnk_log_keys *keys;         /* NULL: no batch has had an idempotency key */
    cnk_log_segments *segments; /* of a chronik_log; NULL in a replica's log */
    link_entry *link;           /* NULL: it has no LINK entry */
    link_entry *next_link;      /* made for an append that may not have come */
};

/* producers.c */
int cnk_log_producer_check(cnk_log *log, const cnk_batch *batch, bool claimed, const seen_batch **ret_duplicate);
/* Whether the batch fits the producer's transaction, or its lack of one: 0, ETXNSTATE or ECLAIM. */
int cnk_log_window_admits(const producer_window *w, const cnk_batch *batch, bool claimed);
void cnk_log_producer_append(cnk_log *log, int64_t id, pending_entry *e);       /* fills e->producer */
const producer_window *cnk_log_producer_newest(const cnk_log *log, int64_t id); /* with everything appended */
void cnk_log_producer_commit(cnk_log *log, const pending_entry *e);
void cnk_log_producers_rebuild(cnk_log *log); /* heads from the committed state and the pending entries */
void cnk_log_producers_expire_head(cnk_log *log, const pending_entry *e);   /* appended */
void cnk_log_producers_expire_commit(cnk_log *log, const pending_entry *e); /* committed */
int cnk_log_producer_restore(cnk_log *log, int64_t id, const producer_window *window);
int cnk_log_producer_ready(cnk_log *log, int64_t id); /* memory for one append of this producer */
void cnk_log_producers_free(cnk_log *log);
int32_t cnk_log_sequence_add(int32_t sequence, int32_t n);
bool cnk_log_windows_equal(const producer_window *a, const producer_window *b);

static inline int64_t log_start(const cnk_log *log) { return cnk_wal_stream_state(log->stream)->start_offset; }
static inline pending_entry *pending_at(const cnk_log *log, size_t i) {
    return &log->pending[(log->pending_first + i) & (log->pending_capacity - 1)];
}

/* keys.c. A key stands where a row's aux has a producer id. */
static inline bool log_is_key(int64_t id) { return id < NO_PRODUCER; }
int cnk_log_key_ready(cnk_log *log); /* takes memory for one more key */
bool cnk_log_key_find(const cnk_log *log, cnk_log_key key, cnk_log_original *ret_original);
void cnk_log_key_stamp(cnk_log_key key, cnk_wal_entry *entry); /* puts the key into a batch's row */
void cnk_log_key_append(cnk_log *log, const cnk_wal_entry *entry);
void cnk_log_keys_committed(cnk_log *log); /* the high watermark has moved, and the log has `keys` */
void cnk_log_keys_truncated(cnk_log *log); /* pending entries are gone, and the log has `keys` */
void cnk_log_keys_free(cnk_log *log);
bool cnk_log_has_keys(const cnk_log *log); /* committed ones */
void cnk_log_keys_write(const cnk_log *log, cnk_writer *out);
int cnk_log_keys_read(cnk_log *log, cnk_reader *r);

/* link.c */
void cnk_log_link_append(cnk_log *log, const cnk_wal_entry *entry, pending_entry *e); /* after cnk_log_link_ready */
void cnk_log_link_commit(cnk_log *log, uint64_t index);
void cnk_log_link_truncated(cnk_log *log, uint64_t last_index_kept);
void cnk_log_link_free(cnk_log *log);
void cnk_log_link_write(const cnk_log_link *state, cnk_writer *out);
int cnk_log_link_read(cnk_log *log, cnk_reader *r);

/* transactions.c */
void cnk_log_transaction_begun(cnk_log *log, producer *p); /* committed.open is set */
void cnk_log_transaction_ended(cnk_log *log, producer *p, int64_t first, const pending_entry *marker);
int cnk_log_aborted_reserve(cnk_log *log);

/* log.c */
#define LOG_COMMAND_EXPIRE 1u       /* an entry's aux: see cnk_log_expire_aux */
#define LOG_COMMAND_TRIM 2u         /* see cnk_log_trim_aux */
#define LOG_COMMAND_SEGMENT 3u      /* see segments.h */
#define LOG_COMMAND_LINK 4u         /* see link.c */
#define LOG_MARKER_ABORT (1u << 31) /* a marker's aux: see cnk_log_check_marker */
/* Fills the append for a batch that keeps all its bytes but the leader epoch. */
void cnk_log_fill_verbatim(const cnk_batch *batch, uint32_t term, cnk_log_append *out);
/* Puts a marker's outcome and coordinator into its row. */
void cnk_log_marker_stamp(const cnk_marker *marker, cnk_wal_entry *entry);
void cnk_log_epoch_add(cnk_log *log, uint32_t epoch, int64_t start_offset, uint64_t index);

/* public.c: a log without a replica */
#define LOG_BATCH_BYTES_MAX (64u << 20) /* less where the WAL takes no such entry */
struct chronik_log {
    cnk_wal_owner owner;
    chronik_wal *wal;
    cnk_wal_stream *stream;
    cnk_log_shard shard; /* its own */
    cnk_log *log;
    cnk_log_segments segments;
    cnk_log_segment unsynced_row; /* enters the list when its command is durable */
    uint64_t unsynced_row_index;  /* 0: none */
    struct {
        int64_t idle_before;      /* a source whose last batch is before this offset has stopped retrying */
        int64_t mark;             /* the log's end at `mark_ns`; it is the next `idle_before` */
        uint64_t mark_ns;         /* 0: no source has been added since the open */
        int64_t forgotten_before; /* no source is left before this `idle_before` */
    } sources;
    /* for the callers' threads */
    pthread_mutex_t archiving;
    cnk_log_store *_Atomic store; /* NULL: none. Set under `archiving`, and stays until the log is closed */
};

/* sources.c: the producers of such a log */
#define LOG_SEQUENCES_BEHIND_MAX (UINT64_C(1) << 30) /* sequences wrap at 2^31: half of them are behind, half ahead */
/* Finds the number of a source's next record. Unknown upper bits are taken from `asked`. Returns false for a new source. */
bool cnk_log_source_next(const cnk_log *log, int64_t id, uint64_t asked, uint64_t *ret_next);
/* Notes in a batch's row that its source's next number has no upper bits, if that is so. */
void cnk_log_source_stamp(uint64_t next, cnk_wal_entry *entry);
/* Updates the number of an entry's source, after cnk_log_appended. */
void cnk_log_source_appended(cnk_log *log, const cnk_wal_entry *entry);
/* Stores a source's next number behind its batch, unless the log knows the number. */
void cnk_log_source_record(cnk_log *log, int64_t id, uint64_t next);
/* Returns the timestamp that stands for a known number in the log's state. */
int64_t cnk_log_source_mark(const producer *p);
/* Takes the number of a restored source from that timestamp. */
void cnk_log_source_restore(cnk_log *log, int64_t id);
/* Returns whether `next`, as cnk_log_source_next has given it, does not rest on a guess of its upper bits. */
bool cnk_log_source_is_sure(const cnk_log *log, int64_t id, uint64_t next);
/* Makes room for a source that is new. Returns 0, or EPOLICY if too many sources may still retry. */
int cnk_log_source_admit(chronik_log *log, int64_t id);
/* repeats.c. Returns 1 if the log has these records from this source and sequence on, as far as their stored batch goes;
 * 0 if it has others or none; or the error of a read. The caller's thread. */
int cnk_log_has_repeat(chronik_log *log, int64_t id, int32_t sequence, const cnk_writer *batch, chronik_error *err);

/* snapshot.c */
int cnk_log_restore(cnk_log *log, const void *blob, size_t len, uint64_t applied_index, uint64_t commit_index,
                    chronik_error *err);
/* Reads a state up to its optional parts, which the flags name. The log needs no stream. */
int cnk_log_state_head_read(cnk_log *log, cnk_reader *r, uint64_t applied_index, uint16_t *ret_flags);

#endif
