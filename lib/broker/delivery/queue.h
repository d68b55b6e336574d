/* A queue: one share group's state for one partition, at that partition's leader. Kafka calls it a share-partition.
 *
 * The partition holds one reference until the queue is dropped. Each operation, call and read holds another.
 *
 * Owner: the partition's shard. */
#ifndef CNK_DELIVERY_QUEUE_H
#define CNK_DELIVERY_QUEUE_H

#include "broker/delivery/order.h"
#include "broker/delivery/plain.h"
#include "broker/request/op_share_state.h"

/* Named limits (T8). */
#define CNK_DELIVERY_UNFINISHED_MAX 10000           /* delivered records of one queue that are not finished */
#define CNK_DELIVERY_UNFINISHED_MIN 10              /* the same, while its group has used up its share of memory */
#define CNK_DELIVERY_BYTES_MAX (UINT64_C(64) << 20) /* of a shard's queues; cnk_delivery_memory_full divides it */
#define CNK_DELIVERY_CHECK_MS 5000                  /* between two looks for a deletion or a reset */
#define CNK_DELIVERY_NOTICE_MS 60000                /* between two lines of one kind in the log */
#define CNK_DELIVERY_IDLE_MS 60000                  /* then an unused queue leaves memory */
#define CNK_DELIVERY_KEEP_MS 1000                   /* an unused block is kept so long */
#define CNK_DELIVERY_CACHED_PART 4                  /* kept blocks take a quarter of fetch_cold_bytes_max at most */
#define CNK_DELIVERY_HALVES 8                       /* second halves that a queue remembers, one for each attempt */
#define CNK_DELIVERY_RUNS_MAX 25000 /* in an ordered queue's index; a snapshot has up to two ranges for each */
#define CNK_DELIVERY_PLAINS_MAX 8   /* that an ordered queue keeps */
#define CNK_DELIVERY_WHY_BYTES 512

/* When a share group's lack of memory was logged last; trouble.c. */
enum { CNK_QUEUE_NOTICES = 64 };
typedef struct cnk_queue_notice {
    uint64_t key; /* 0: never */
    int64_t at_ms;
} cnk_queue_notice;

struct cnk_delivery_shard {
    cnk_list queues;
    cnk_list blocks, cached; /* records that queues have read; those kept for the next fetch, oldest first */
    uint64_t cached_bytes;
    cnk_shares shares, group_shares; /* of the queues' memory: by tenant, and by a hash of the group */
    cnk_queue_notice notices[CNK_QUEUE_NOTICES];
    cnk_counter stats[CNK_QUEUE_STATS];
};

#define CNK_DELIVERY_KEYS_STRAY                                                                                        \
    "No single partitioner explains where the keys are, so a key may have jobs in two partitions, and these have no "  \
    "order. Partitions were added after the jobs, or producers differ: librdkafka agrees with Java only with "         \
    "partitioner=murmur2_random."

/* A part of an operation, in one of a queue's lists. A wake removes it from there. */
typedef struct cnk_queue_waiter {
    cnk_list node;
    uint64_t version;                              /* of the window; the part needs its commit */
    void (*wake)(struct cnk_queue_waiter *waiter); /* only sends a message */
} cnk_queue_waiter;

/* A pause after failures, which doubles. */
typedef struct cnk_queue_retry {
    int64_t at_ms;
    int32_t pause_ms; /* 0: the last try has worked */
} cnk_queue_retry;

/* The second half of the failing records that were halved last. */
typedef struct cnk_queue_half {
    int64_t first, end;
} cnk_queue_half;

typedef struct cnk_share_queue {
    cnk_shard *shard;
    cnk_partition *p; /* NULL: dropped */
    cnk_text group;
    cnk_list node; /* in shard->delivery->queues */
    size_t refs;
    uint64_t tenant, group_key, bytes, tenant_bytes, group_bytes;
    int64_t gauges[CNK_QUEUE_STOPPED - CNK_QUEUE_WAITING + 1]; /* its part of the shard's */
    chronik_post work;                                         /* queues.c does the work that is due */
    bool work_due;
    cnk_deadline timer;
    int64_t used_ms;
    int64_t news_due_ms; /* from then on, dropped records and doubts may be logged again */
    int64_t raised_ms;   /* when its stopped keys were last listed as a problem */

    uint64_t image_version; /* of the options */
    int32_t locks_max;
    bool read_committed;

    bool loaded; /* the window has the state */
    bool ready;  /* and its start is committed */
    cnk_delivery_window window;
    cnk_order order;           /* empty without share.order=key */
    struct {                   /* key_scan.c */
        int64_t lost_lock_end; /* the offset before this one was locked, and has no record; 0: none */
        int64_t damage_end;    /* the offset before this one could not be read; 0: none */
        int64_t retry_ms;      /* of that read */
        unsigned ruled_out;    /* the partitioners that would put one of its keys elsewhere */
    } scan;
    struct { /* heads.c */
        uint64_t bits[2]
                     [4]; /* by the hash of each connected holder that has fetched: in this period, and in the last */
        int64_t end_ms;   /* of this period, which lasts a lock time */
    } fetchers;

    cnk_list waiting;        /* for records; woken one by one */
    cnk_queue_waiter *woken; /* has not looked yet; it passes the wake on */
    cnk_list blocked;        /* for a call, a read or a majority; all are woken by any of these */
    cnk_list committing;

    struct { /* persist.c */
        cnk_share_state_call op;
        bool calling, seeking, opened;
        bool unknown; /* the last WRITE's outcome */
        uint64_t opener, number;
        uint64_t calls, verified, wanted; /* calls begun; the last that found our opener; the last that a fetch needs */
        uint64_t sent, committed;         /* versions of the window */
        int64_t finished_sent, finished_committed;
        int64_t called_ms; /* when the last call began */
        int error;         /* of the last step */
        cnk_queue_retry retry;
    } state;
    struct {                                        /* acquire.c */
        cnk_block *block;                           /* NULL: none is kept */
        cnk_plain *plains[CNK_DELIVERY_PLAINS_MAX]; /* the last used first; NULL behind the last */
        cnk_list node;                              /* in shard->delivery->cached, while it keeps any block */
        int64_t used_ms;
        bool busy;
        bool failed;           /* the storage has failed at the last read */
        int64_t careful_until; /* a larger read has met damage: below this offset, batches are read singly */
        int64_t told_ms;       /* when deleted records were logged last */
        cnk_queue_half halves[CNK_DELIVERY_HALVES]; /* by the count of deliveries */
        cnk_queue_retry retry;
    } read;
    struct { /* dead_letters.c */
        struct cnk_letters *open;
        uint64_t archived; /* the window's version after the last batch */
        bool pins_lead;
        char *why;       /* the last try has failed; NULL: it has not */
        bool warned;     /* the log has said that their owner lacks a permission */
        cnk_map reasons; /* by offset; reasons.c's, as is the next */
        size_t reason_bytes;
        cnk_queue_retry retry;
    } letters;
} cnk_share_queue;

static inline const cnk_log *cnk_delivery_log(const cnk_share_queue *q) { return cnk_replica_log(q->p->replica); }
int64_t cnk_delivery_end(const cnk_share_queue *q); /* records from here on may not be delivered yet */
int64_t cnk_delivery_lag(const cnk_share_queue *q); /* unfinished offsets below the high watermark */
uint64_t cnk_delivery_group_key(cnk_text group);    /* a hash; it is odd */
const char *cnk_delivery_topic_name(const cnk_share_queue *q);

/* Gives a reference back. True: the queue is still in service. */
bool cnk_delivery_unref(cnk_share_queue *q);
/* Takes the queue out of service and wakes all its waiters. Its locks are gone. */
void cnk_delivery_drop(cnk_share_queue *q);

/* Before a change: reads the clock and the group's options. */
void cnk_delivery_refresh(cnk_share_queue *q);
/* After a change: settles the window, and asks for the work that may follow. */
void cnk_delivery_changed(cnk_share_queue *q);
void cnk_delivery_account(cnk_share_queue *q); /* brings the shard's count of memory up to date */
void cnk_delivery_gauge(cnk_share_queue *q);   /* brings the shard's counts of records up to date */
void cnk_delivery_work_soon(cnk_share_queue *q);
void cnk_delivery_retry_later(cnk_share_queue *q, cnk_queue_retry *retry);
bool cnk_delivery_keeps_failing(const cnk_queue_retry *retry); /* the pause has reached its maximum */

/* Whether the group holds as much of the limit as is still free. So it gets half at most, and leaves room for smaller
 * groups. The same rule holds within a tenant's half. */
bool cnk_delivery_memory_full(const cnk_shard *shard, uint64_t tenant, uint64_t group_key, uint64_t limit);
int64_t cnk_delivery_lock_room(const cnk_share_queue *q);
int64_t cnk_delivery_new_room(const cnk_share_queue *q); /* for records that do not count as delivered, or for runs */
int64_t cnk_delivery_next(const cnk_share_queue *q);     /* the lowest offset that has room; perhaps CNK_WINDOW_NEVER */
bool cnk_delivery_has_records(const cnk_share_queue *q); /* within the limits */
/* Whether the index ends at an offset that could not be read. */
bool cnk_delivery_scan_ends_at_damage(const cnk_share_queue *q);
/* Whether the index ends at a locked job whose record is deleted. */
bool cnk_delivery_scan_ends_at_lock(const cnk_share_queue *q);
/* Whether the index ends at a job whose key cannot be known at present (J23). */
bool cnk_delivery_scan_is_held_up(const cnk_share_queue *q);
/* Whether there are records beyond the index, and it may grow. */
bool cnk_delivery_may_scan(const cnk_share_queue *q);
/* Returns the jobs that stop their keys, also those beyond the index. */
int64_t cnk_delivery_stopped(const cnk_share_queue *q);

void cnk_delivery_wake_next(cnk_share_queue *q); /* if there are records, and no wake is under way */
void cnk_delivery_wake_all(cnk_list *waiters);
void cnk_delivery_wake_committed(cnk_share_queue *q);

/* Takes the block for the next fetches, instead of the last one. NULL: none is kept. */
void cnk_delivery_keep(cnk_share_queue *q, cnk_block *block);
/* Frees all kept blocks. */
void cnk_delivery_keep_none(cnk_share_queue *q);
/* Takes a plain block, instead of the one that was used least recently. */
void cnk_delivery_keep_plain(cnk_share_queue *q, cnk_plain *plain);
/* Returns a kept plain block that tells about the offset, or NULL. */
const cnk_plain *cnk_delivery_kept_plain(cnk_share_queue *q, int64_t offset);
/* Frees the blocks whose time is over. Returns the next such time, or 0. */
int64_t cnk_delivery_keep_review(cnk_share_queue *q);
/* Logs the text after the queue's name. */
void cnk_delivery_notice(const cnk_share_queue *q, int code, const char *text);
void cnk_delivery_tell_news(cnk_share_queue *q); /* logs window.dropped and window.doubts, and clears them */
int cnk_delivery_shown(cnk_text group);          /* the bytes of its id that the log shows */

#endif
