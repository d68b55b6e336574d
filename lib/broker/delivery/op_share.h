/* Acknowledges and fetches the records of a share group (KIP-932). broker/core/broker.h has the rules of all operations. */
#ifndef CNK_DELIVERY_OP_SHARE_H
#define CNK_DELIVERY_OP_SHARE_H

#include "broker/shard/context.h"

#define CNK_SHARE_DELAY_MAX_MS 86400000 /* of a RELEASE's own delay */
#define CNK_SHARE_COMMIT_MS 5000        /* the longest wait for a commit */
#define CNK_SHARE_REASON_BYTES_MAX 4096 /* of an acknowledgement's reason */
#define CNK_SHARE_KEYS_MAX 100          /* in the list of one partition */
#define CNK_SHARE_KEY_BYTES_MAX 1024    /* of a listed key */

/* Kafka's numbers, and one of our own. */
typedef enum cnk_share_ack_type {
    CNK_ACK_GAP, /* the offset has no record */
    CNK_ACK_ACCEPT,
    CNK_ACK_RELEASE,
    CNK_ACK_REJECT,
    CNK_ACK_RENEW,
    CNK_ACK_UNTAKEN, /* no worker has seen the record: it is available at once, and the delivery does not count */
    CNK_ACK_TYPES
} cnk_share_ack_type;

typedef struct cnk_share_ack {
    int64_t first, last;
    uint8_t type;
    bool own_delay; /* RELEASE: delay_ms replaces the group's backoff */
    int32_t delay_ms;
    /* UNTAKEN: a program had taken the record, and has closed its worker. The delivery counts, and the attempt is excused
     * (J8). RENEW with a claim: the lock is handed over (J9). RELEASE: the program has died, so an ordered queue keeps the
     * lock for one more lock time (J16). */
    bool begun;
    /* An offset below the group's start is refused like a lost lock. Otherwise it is ignored, as Kafka does. */
    bool strict;
    /* Not 0: the holder got this delivery of the one offset from the node's last process, and reclaims it (J9). In an
     * ordered queue, it may also be from the last leader (J17). */
    int16_t claim;
    /* RELEASE or REJECT of one offset: a text for the dead letter, if this gives the record up (J10). */
    cnk_text reason;
} cnk_share_ack;

/* Offsets that the member has locked. In a compacted batch, some may have no record: acknowledge these as GAP. */
typedef struct cnk_share_acquired {
    int64_t first, last;
    int16_t deliveries; /* this one included */
} cnk_share_acquired;

/* A queue's records, as its leader sees them. */
typedef struct cnk_share_counts {
    bool loaded;   /* false: the queue is not in memory, so nothing is locked. The state's READ has its counts */
    int64_t start; /* the oldest unfinished offset */
    int64_t lag;   /* unfinished offsets below the high watermark: the sum of the next four */
    int64_t waiting, locked, delayed, archiving;
    /* Only with share.order=key. */
    int64_t behind;         /* of the waiting records, those in the index that wait for an earlier job of their key */
    int64_t stopped;        /* of the archiving records, those that stop their keys, and get no dead letter yet (J18) */
    int64_t keyless;        /* jobs without a key, and so without an order, since the leader loaded the queue (J19) */
    int64_t failing_offset; /* the unfinished record with the most deliveries; -1: none */
    int16_t failing_deliveries;
    bool full;           /* a limit on locks, unfinished records or memory holds new records back */
    bool unfetched;      /* no fetch has come for a lock's time, or none has loaded the queue */
    cnk_text letter_why; /* the reason why dead letters cannot be written; p NULL: they can */
    cnk_text trouble;    /* sentences on all that holds records back, also if not `loaded`; p NULL: nothing does */
} cnk_share_counts;

/* The state of a key's head, which is its oldest unfinished job. Nodes exchange these numbers. */
typedef enum cnk_share_key_state {
    CNK_KEY_WAITING, /* for a worker */
    CNK_KEY_RUNNING,
    CNK_KEY_DELAYED,
    CNK_KEY_STOPPED, /* it has failed for good */
    CNK_KEY_LEAVING, /* it has failed, and is skipped: its dead letter is being written */
    CNK_KEY_STATES
} cnk_share_key_state;

/* A key of an ordered queue. All but `behind` describe its head. */
typedef struct cnk_share_key {
    cnk_text key;      /* its first CNK_SHARE_KEY_BYTES_MAX bytes. p NULL: the record is deleted, or cannot be read */
    int32_t key_bytes; /* of the whole key */
    int64_t offset;
    int64_t timestamp_ms; /* -1: unknown */
    int64_t behind;       /* later jobs of the key, as far as the index reaches (J22) */
    int16_t deliveries;
    uint8_t state;   /* cnk_share_key_state */
    cnk_text reason; /* the worker's, for its last failure (J10); p NULL: none */
} cnk_share_key;

typedef enum cnk_share_keys_action {
    CNK_KEYS_NONE,
    CNK_KEYS_LIST,  /* failed keys first, then by the jobs behind them */
    CNK_KEYS_RETRY, /* a stopped job becomes available in its place, with all attempts */
    CNK_KEYS_SKIP,  /* a stopped job gets its dead letter, and its key goes on. It needs a key or an offset */
    CNK_KEYS_INDEX, /* only extends the index, so that the counts have the jobs behind each key */
    CNK_KEYS_ACTIONS
} cnk_share_keys_action;

/* An operator's request to an ordered queue. It concerns the keys that match both conditions. */
typedef struct cnk_share_keys {
    uint8_t action; /* cnk_share_keys_action */
    cnk_text key;   /* p NULL: any */
    bool has_offset;
    int64_t offset; /* of the head. With it, a repeated request cannot hit the key's next job */
} cnk_share_keys;

typedef struct cnk_share_part {
    /* asked */
    cnk_route route;
    const cnk_share_ack *acks; /* sorted and disjoint; applied all or none */
    size_t ack_count;
    bool release; /* after the acknowledgements, the member's other locks end */
    bool fetch;
    /* The partition is new to the member, so the leader first checks that its state has not been reset. It clears the
     * flag when it has. Pass the answered value to the next fetch. */
    bool fresh;
    int known_error; /* the member has been told of it, so it does not end the wait for records */
    /* answered; memory lasts until `_end` */
    int error;
    /* 0: the acknowledgements are committed. ERECORDSTATE: the member lacks a lock, or may not renew. EINVALIDREQUEST:
     * they are malformed. After ETIMEDOUT, ECANCELED and the errors of a lost leader, they may still take effect. */
    int ack_error;
    cnk_share_acquired *acquired; /* sorted */
    size_t acquired_count;
    struct iovec *slices; /* whole batches; they may also hold records that are not acquired */
    size_t slice_count;
    uint32_t bytes;
    bool available;          /* with `watch` */
    bool has_reserved;       /* the end of the grace period may free records (J9) */
    cnk_share_counts counts; /* with `describe` or `keys` */
    cnk_share_key *keys;     /* LIST */
    size_t key_count;
    int64_t keys_found; /* LIST: the keys that match, listed or not. Otherwise those that were retried or skipped */
} cnk_share_part;

typedef struct cnk_share_op cnk_share_op;
struct cnk_share_op {
    /* asked */
    const cnk_context *context; /* needs READ on the group and the topics; to describe or index, DESCRIBE */
    cnk_text group;
    uint64_t holder; /* cnk_broker_share_holder */
    int32_t max_wait_ms;
    uint32_t min_bytes, bytes_max; /* the first batch is served whatever its size */
    int32_t records_max;           /* 0: nothing is acquired */
    int32_t range_records;         /* an acquired range ends with the batch that fills it; 0: no limit */
    bool exact;                    /* else records_max is rounded up to a batch's end */
    bool count_first;              /* the delivery counts are committed before the answer, with the acknowledgements */
    bool watch;                    /* waits like a fetch, but acquires nothing. So it may be cancelled at no cost */
    bool describe;                 /* only answers `counts` */
    bool remote;                   /* the holder is another process, so its job cannot crash the leader (J8) */
    bool connected;                /* and its locks belong to a connection, whose end the leader is told of (J15) */
    cnk_share_keys keys;           /* instead of a fetch */
    size_t first;                  /* the part whose turn it is */
    cnk_share_part *parts;         /* each partition once */
    size_t part_count;
    void (*done)(cnk_share_op *op);
    void *arg;
    /* answered */
    size_t next; /* `first` for the next fetch */
    int32_t lock_ms;
    /* the broker's */
    struct cnk_delivery_call *call;
    struct cnk_forward *forward; /* instead of the call */
};

/* Applies the acknowledgements, acquires records, and waits for the commit. A fetch waits up to max_wait_ms for records,
 * and up to a second for a state that loads or a read from disk. Also returns EGROUPAUTH.
 *
 * With `keys`, the operation has one part, with nothing but its route. It loads the queue, which needs a stored state, and
 * waits up to max_wait_ms. A change is committed before the answer. It returns EINVALIDCONFIG unless the group has
 * share.order=key. After the part's ETIMEDOUT a change may still take effect, and `counts` may say why it has not.
 * The part has EAGAIN if nothing matches, and the keys of some stopped jobs are unknown.
 *
 * In a cluster, an operation of one part is forwarded if its context has `anywhere`. It runs at most once.
 * ELEADERUNAVAILABLE means: pause, then ask again. If an answer is lost, its locks expire. */
int cnk_broker_share(cnk_shard *shard, cnk_share_op *op);
/* Cuts the operation short; `done` still follows. A part that still answers acquired records holds their locks. */
void cnk_broker_share_cancel(cnk_share_op *op);
/* Ends the wait for new records. It has no effect on a forwarded operation. */
void cnk_broker_share_hurry(cnk_share_op *op);
/* Gives the answer's memory back. Once, after CNK_DONE or `done`; also after cnk_broker_free. */
void cnk_broker_share_end(cnk_share_op *op);

/* Copies a reason, without its middle if it is too long. Returns the copy's length. Any thread. */
size_t cnk_broker_share_reason_fit(cnk_text reason, char ret_text[CNK_SHARE_REASON_BYTES_MAX]);

/* Returns the name of a member's locks. A member in this process passes a random number as its connection. */
uint64_t cnk_broker_share_holder(cnk_text group, cnk_text member, cnk_text principal, uint64_t connection);

/* Counts a session of a tenant, which may be 0. False: the tenant holds nine times as many as are still free, or its share. */
bool cnk_broker_share_tenant_begin(cnk_shard *shard, uint64_t tenant);
/* Ends a session that cnk_broker_share_tenant_begin has counted. */
void cnk_broker_share_tenant_end(cnk_shard *shard, uint64_t tenant);
/* Counts a session. False: the node has group.share.max.share.sessions already. */
bool cnk_broker_share_session_begin(cnk_shard *shard);

typedef enum cnk_share_ending {
    CNK_SHARE_CLOSED, /* the member has ended the session, so it runs no job */
    CNK_SHARE_LOST,   /* its connection has ended */
    CNK_SHARE_CUT     /* the broker has closed its connection, so its jobs use no attempt (J8) */
} cnk_share_ending;

/* Ends the session, and its locks on this node. None of its operations may be under way. In an ordered queue, only a CLOSED
 * session frees its keys at once (J16). */
void cnk_broker_share_session_end(cnk_shard *shard, uint64_t holder, cnk_share_ending how);

#endif
