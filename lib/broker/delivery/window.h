/* A queue's window: the state of each offset from the oldest unfinished one to the newest delivered one. No I/O.
 *
 *   AVAILABLE ──lock──► ACQUIRED ──ACCEPT, GAP──────────────────────────────► finished
 *       ▲                  │  └────REJECT, or the last attempt──► ARCHIVING ──────┘
 *       ├──RELEASE, or the lock ends                               │ (only with dead letters or order)
 *       └──a retry of a stopped key ───────────────────────────────┘
 *
 * Invariants
 *  - The spans cover [start, end) without holes. Offsets from `end` on are AVAILABLE, and were never delivered.
 *  - The array has room to split every ACQUIRED span into single offsets. So the end of a lock needs no memory.
 *  - Every finished offset is ACKNOWLEDGED, so that neighbours merge. The limit on delivered records bounds the spans.
 *  - The first `quiet.count` spans have no lock, and the last settling has not changed them. The next one passes them over unless
 *    they change, so the jobs behind a stopped key cost nothing.
 *
 * Call cnk_delivery_window_settle after a series of changes. It moves the start and renews the totals. */
#ifndef CNK_DELIVERY_WINDOW_H
#define CNK_DELIVERY_WINDOW_H

#include "broker/coord/share_state_request.h"
#include "broker/delivery/op_share.h"
#include "broker/shard/op_shard.h"

#define CNK_WINDOW_NEVER INT64_MAX

enum { CNK_CAUSE_REJECTED = 1, CNK_CAUSE_EXHAUSTED = 2 }; /* of a dead letter; stored */
/* The bits of `cause` while a job is AVAILABLE or ACQUIRED; stored. They follow a counted attempt that got no answer (J8). */
enum {
    CNK_MARK_HANDED_OVER =
        1,                /* the last of the OUTLIVED attempts may still run, and a claim takes its excuse back (J9) */
    CNK_MARK_RUNNING = 2, /* only in a stored state: the job of an ordered queue may outlive its leader (J17) */
    CNK_MARK_ALONE = 4,   /* it comes without other records */
    CNK_MARK_EXCUSED = 8, /* other records were locked with it, so that attempt does not count towards the limit */
    /* Times the number of attempts that a remote leader's end or a worker's close has cut short. These do not count either. */
    CNK_MARK_OUTLIVED = 16,
    CNK_OUTLIVED_MAX = 15
};

/* Whether the stored count includes a delivery. A crash of the leader may be the fault of a job in its own process. */
enum {
    CNK_UNCOUNTED,
    CNK_COUNTED,
    CNK_COUNTED_REMOTE,
    CNK_COUNTED_CONNECTED, /* remote, and its connection is open. The lock lasts CNK_CONNECTED_LOCK_TIMES as long (J15) */
    CNK_COUNTED_HANDED_OVER, /* this process stops, and the holder goes on */
    CNK_COUNTED_RESERVED,    /* by the last process. The lock has no holder until a claim comes (J9) */
    CNK_COUNTED_AWAITED      /* reserved as well, for one lock time at least (J17) */
};

enum { CNK_CONNECTED_LOCK_TIMES = 10 };

typedef struct cnk_window_range { /* empty if first > last */
    int64_t first, last;
} cnk_window_range;

typedef struct cnk_window_news { /* offsets for a line in the log; the caller clears the count */
    int64_t count, lowest, highest;
} cnk_window_news;

typedef struct cnk_window_span {
    int64_t first, last;
    int64_t due_ms; /* ACQUIRED: the lock's end. AVAILABLE: the delay's end, or 0 */
    uint64_t holder;
    int16_t count; /* of deliveries */
    uint8_t state, cause;
    uint8_t counted; /* ACQUIRED: CNK_COUNTED… */
    bool changed;    /* since the last snapshot */
    bool damaged;    /* AVAILABLE: its last read has failed. Not stored */
} cnk_window_span;

/* The group's options. */
typedef struct cnk_window_rules {
    int32_t lock_ms, deliveries_max, delay_ms, delay_max_ms;
    bool renew, dead_letters;
    bool ordered, skips_failed; /* share.order=key; a failed job does not stop its key */
} cnk_window_rules;

typedef struct cnk_window_totals {
    int64_t unfinished, locked, delayed, archiving;
    int64_t delivered;  /* the unfinished offsets that have had a delivery, without damaged ones */
    int64_t next;       /* the lowest offset that may be delivered */
    int64_t next_again; /* the lowest such offset among the delivered ones, or CNK_WINDOW_NEVER */
    int64_t due_ms;     /* the earliest end of a lock or delay, or CNK_WINDOW_NEVER */
    int64_t locked_end; /* the offset after the highest lock; 0: none */
    size_t changed;     /* spans */
    bool has_reserved;
} cnk_window_totals;

typedef struct cnk_delivery_window {
    /* set by the caller */
    cnk_window_rules rules;
    int64_t now_ms;     /* of a monotonic clock */
    cnk_counter *stats; /* by cnk_queue_stat */
    bool in_grace;      /* interrupted deliveries stay reserved */
    /* the window's */
    int64_t start, end;
    int64_t paused_ms; /* of the last cnk_delivery_window_time_set */
    cnk_window_span *spans;
    size_t count, capacity;
    uint64_t version; /* rises with every change that must be stored */
    int64_t finished; /* locked offsets that have been finished or given up, since the load */
    cnk_window_totals totals;
    cnk_window_range touched; /* since the last settling */
    struct {
        size_t count;
        cnk_window_totals totals;
    } quiet;
    cnk_window_news dropped; /* offsets that were given up without a dead letter */
    cnk_window_news doubts;  /* locks of an ordered queue that have ended without an answer (J15) */
} cnk_delivery_window;

/* Replaces the content by a stored state. Returns 0, ENOMEM, or ECORRUPT for invalid ranges. */
int cnk_delivery_window_load(cnk_delivery_window *w, int64_t start, const cnk_share_range *ranges, size_t count,
                             int64_t wall_ms);
/* Writes the whole state, or the changes since the last snapshot. Needs room for w->count ranges; returns their number. */
size_t cnk_delivery_window_store(cnk_delivery_window *w, bool snapshot, int64_t wall_ms, cnk_share_range *ret_ranges);
void cnk_delivery_window_free(cnk_delivery_window *w);
/* Returns a range with all offsets that have changed their state since the last call. */
cnk_window_range cnk_delivery_window_settle(cnk_delivery_window *w);
/* Counts the present locks, so that the next WRITE marks them as running (J27). */
void cnk_delivery_window_count_locks(cnk_delivery_window *w);
/* Sets `now_ms`. `paused_ms` is the sum of the node's own pauses. Locks are extended by them, and delays are not. */
void cnk_delivery_window_time_set(cnk_delivery_window *w, int64_t now_ms, int64_t paused_ms);

/* The first offsets from `from` on that may be delivered. Those from `end` on are one endless span. */
cnk_window_span cnk_delivery_window_available(const cnk_delivery_window *w, int64_t from);

/* The span that has the offset. NULL: the offset is outside the window. */
const cnk_window_span *cnk_delivery_window_span_at(const cnk_delivery_window *w, int64_t offset);

/* Whether the offset is acknowledged, archived, or without a record. */
bool cnk_delivery_window_is_finished(const cnk_delivery_window *w, int64_t offset);

/* Whether the span counts in totals.delivered. */
bool cnk_delivery_window_is_delivered(const cnk_window_span *s);

/* These take offsets of one such span, and return 0 or ENOMEM. */
int cnk_delivery_window_lock(cnk_delivery_window *w, int64_t first, int64_t last, uint64_t holder, uint8_t counted);
int cnk_delivery_window_skip(cnk_delivery_window *w, int64_t first, int64_t last); /* they have no record to deliver */
/* They are damaged, and wait between one and two times the delay. Neighbours mostly get the same time, and merge. */
int cnk_delivery_window_postpone(cnk_delivery_window *w, int64_t first, int64_t last, int32_t delay_ms);

/* Applies all or none. Returns 0, EINVALIDREQUEST or ERECORDSTATE. Offsets below the start are ignored,
 * unless the acknowledgement is strict. */
int cnk_delivery_window_acknowledge(cnk_delivery_window *w, uint64_t holder, const cnk_share_ack *acks, size_t count);
void cnk_delivery_window_release(cnk_delivery_window *w, uint64_t holder); /* ends all its locks, without a delay */
void cnk_delivery_window_expire(cnk_delivery_window *w);                   /* ends the locks and delays that are due */
/* Lets the locks of a holder whose connection has ended last one more lock time at most (J16). */
void cnk_delivery_window_disconnect(cnk_delivery_window *w, uint64_t holder, bool is_excused);
/* Makes an ARCHIVING offset available, with all its attempts. Returns 0 or ENOMEM. */
int cnk_delivery_window_retry(cnk_delivery_window *w, int64_t offset);
/* Finishes an ARCHIVING offset, with or without a letter. Returns 0 or ENOMEM. */
int cnk_delivery_window_archive(cnk_delivery_window *w, int64_t offset, bool has_letter);

#endif
