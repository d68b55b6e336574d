/* Decides what becomes of the bytes that a source has sent for one partition (L3). It has no I/O and no clock, and it
 * changes nothing: the caller carries out each step, and asks for the next. Any thread. */
#ifndef CNK_LINK_FOLLOW_STEP_H
#define CNK_LINK_FOLLOW_STEP_H

#include "broker/protocol/messages.h"
#include "storage/record/batch.h"

#define FOLLOW_OFFSET_MAX (INT64_C(1) << 48) /* of a source; it bounds the fillers of one gap */
enum { FOLLOW_STATE_BYTES_MIN = 54, FOLLOW_STATE_BYTES = 91 };

/* A stop that only a skip ends. These numbers are stored. */
typedef enum follow_stop {
    FOLLOW_STOP_NONE,
    FOLLOW_STOP_CLEANED,   /* the copy may miss a tombstone or a marker */
    FOLLOW_STOP_RECREATED, /* a topic without an id was missing, and no batch shows that it is the same one */
    FOLLOW_STOP_NO_MARKER, /* a transaction has ended at the source, which has sent no marker */
    FOLLOW_STOPS
} follow_stop;

/* A follower's part of the command LINK. All epochs are the source's, and -1 stands for an unknown one. */
typedef struct follow_state {
    int64_t first;        /* the copy begins here */
    int64_t from;         /* the offsets between the copy's end and this one are left out, by `start` or a skip */
    int64_t epoch_since;  /* the records from here on have `epoch`, and the last one before has `previous_epoch` */
    int64_t caught_up_ms; /* the copy had all of the source at this Unix time, or began then */
    int64_t diverged_at;  /* the source has lost the copy's records from this offset on; -1: it has not */
    int32_t epoch, previous_epoch;
    int32_t leader_epoch; /* a leader with an older epoch is not believed */
    bool skips;           /* `from` is that of a skip */

    int64_t lost;                /* offsets that skips have left out */
    int64_t stop_skip_to;        /* where a skip of `stop` goes on */
    int64_t unverified_end;      /* the batch before this offset could not be compared; 0: none; negated by a skip */
    int64_t delete_retention_ms; /* the topic's least value since `caught_up_ms` */
    follow_stop stop;
    bool was_compacted; /* at any time since `caught_up_ms` */
    bool was_missing;   /* the source, which has no topic ids, has lacked the topic since the last comparison */
    bool lacks_marker;  /* a skip has accepted NO_MARKER, and the transaction is still open */
    bool skips_old;     /* a skip has accepted the loss of old message formats, up to the next batch */
} follow_state;

/* Encodes the state. */
void cnk_follow_state_write(const follow_state *state, uint8_t ret_bytes[FOLLOW_STATE_BYTES]);
/* Decodes a state. Returns false if the bytes are none, or those of a later release. */
bool cnk_follow_state_read(const uint8_t *bytes, size_t len, follow_state *ret_state);
/* Returns the source's epoch for the last offset of a copy that ends at `end`. */
int32_t cnk_follow_state_epoch(const follow_state *state, int64_t end);

typedef struct follow_copy { /* the local log, with its uncommitted entries */
    const follow_state *state;
    int64_t end;
    int64_t open_transactions; /* only a skip looks at it */
    bool is_stale;             /* the source's cleaner may have removed a tombstone or marker that the copy needs */
} follow_copy;

typedef struct follow_fetched {
    const uint8_t *data; /* the bytes that are left */
    size_t len;
    int64_t high_watermark;
    int32_t leader_epoch; /* that the fetch has named */
    bool owes_batch;      /* these are the response's first bytes, so they begin with a whole batch (KIP-74) */
    const cnk_fetch_response_aborted_transaction *keys; /* those that are left (L31) */
    int32_t key_count;
    bool after_repeat; /* the last batch was a repeat */
} follow_fetched;

typedef enum follow_action {
    FOLLOW_DONE,
    FOLLOW_APPEND,     /* append `batch`, and check its CRC on the way */
    FOLLOW_FILL,       /* append fillers up to `offset` */
    FOLLOW_EPOCH,      /* store `epoch` as that of the next offsets */
    FOLLOW_ABORT,      /* abort one open transaction, which takes one offset */
    FOLLOW_LEAVE_OUT,  /* the aborts need more offsets: move `from` to `offset`, and report it */
    FOLLOW_REPEAT,     /* the copy has this batch */
    FOLLOW_DAMAGED,    /* fetch again. A skip would go on at `offset` */
    FOLLOW_OLD_FORMAT, /* messages of format 0 or 1 reach up to `offset` */
    FOLLOW_STRADDLES,  /* the source's batch at `offset` reaches over the copy's end */
    FOLLOW_CLEANED     /* a stale copy has come to offsets that the source has cleaned */
} follow_action;

typedef struct follow_step {
    follow_action action;
    cnk_batch batch;
    int64_t offset;
    int32_t epoch;
    size_t used_bytes;
} follow_step;

/* Returns the offset to fetch from. */
static inline int64_t cnk_follow_position(const follow_state *state, int64_t end) {
    return state->from > end ? state->from : end;
}

/* Finds the next step. The bytes were fetched at cnk_follow_position, and may be anything. */
void cnk_follow_step_next(const follow_copy *copy, const follow_fetched *fetched, follow_step *ret_step);
/* Turns an APPEND whose CRC has not held into DAMAGED. */
void cnk_follow_step_damaged(const follow_copy *copy, const follow_fetched *fetched, follow_step *step);
/* Moves past the bytes of a step that was carried out. */
void cnk_follow_step_taken(follow_fetched *fetched, const follow_step *step);

typedef enum follow_likeness {
    FOLLOW_UNTOLD, /* fetch again */
    FOLLOW_ALIKE,
    FOLLOW_REWRITTEN,
    FOLLOW_INCOMPARABLE /* one side has removed the records */
} follow_likeness;

/* Compares the header of the copy's last batch with the bytes that were fetched at its last offset, which may be anything. */
follow_likeness cnk_follow_step_compare(const cnk_batch *last, const uint8_t *data, size_t len);

#endif
