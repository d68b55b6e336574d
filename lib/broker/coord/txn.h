/* The machine of transactions, shared by its source files. Owner: the instance's shard. */
#ifndef CNK_COORD_TXN_H
#define CNK_COORD_TXN_H

#include "broker/coord/machine.h"
#include "broker/coord/txn_request.h"
#include "platform/base/map.h"

#define CNK_TXNS_MAX 1000000u              /* ids of one partition; more are not made */
#define CNK_TXN_PARTITIONS_MAX 100000u     /* of one transaction */
#define CNK_TXN_EXPIRE_MAX 1000u           /* ids that go in one step of the expiry */
#define CNK_TXN_PATIENCE_MS 100            /* a call waits so long for markers before it is told to come again */
#define CNK_TXN_RETRY_MS 100               /* between attempts to send markers, where there was no memory */
#define CNK_TXN_LOOK_MS 1000               /* between looks whether a recovery has ended an open transaction */
#define CNK_TXN_LONG_MS 10000              /* the log names a transaction that is open for so long, … */
#define CNK_TXN_WARN_EVERY_MS 600000       /* … but each coordinator only one in this time */
#define CNK_TXN_EPOCH_LAST (INT16_MAX - 1) /* the last that is given out; INT16_MAX only fences */

/* What the last record of an id says. */
typedef struct cnk_txn_value {
    int64_t producer_id, previous_id, next_id; /* -1: none */
    int16_t epoch, last_epoch;                 /* last_epoch: which the producer had before; -1: none */
    int32_t timeout_ms;
    cnk_txn_state state;
    int client_version;
    bool local;                  /* its producer ends with the process: txn_local.h */
    uint32_t floor_unseen;       /* while ONGOING: the least epoch floor that is newer than its topics; 0: unknown */
    int64_t update_ms, start_ms; /* start_ms -1: none is open */
    const cnk_txn_partition *partitions;
    size_t partition_count;
} cnk_txn_value;

typedef struct cnk_txns cnk_txns;

typedef struct cnk_txn {
    cnk_list node; /* in txns->order, by update_ms */
    cnk_txns *txns;
    cnk_txn_value v;
    uint8_t *record; /* the value of the last record, in which the partitions' names are */
    size_t record_len;
    void *memory;            /* of the partitions */
    cnk_list held;           /* calls that wait for the markers */
    cnk_coord_timer timer;   /* ONGOING: its end; PREPARE_*: markers are to be sent again, or are written */
    cnk_coord_order send;    /* markers, once the decision is committed */
    cnk_coord_order release; /* those who wait, once all is */
    cnk_coord_marks *marks;  /* on their way; NULL: none are */
    uint64_t topics_hash;    /* txn_topics.c; 0: its names may have stood for other topics */
    cnk_holder holder;       /* ids.h */
    bool marked;             /* all are written */
    bool inherited;          /* it was open when this coordinator loaded, and its markers have not left since */
    bool orphaned;           /* its producer has ended with an earlier process */
    bool committed;          /* the one that was completed last; the next may begin before that record is committed */
    uint16_t id_len;
    char id[];
} cnk_txn;

struct cnk_txns {
    cnk_coord_shard *shard;
    void *instance;
    bool serving;
    cnk_map by_id; /* cnk_txn */
    cnk_list order;
    cnk_holder creator; /* of the id that the last step creates */
    cnk_coord_timer expiry;
    uint64_t quiet_until_ns; /* no open transaction is logged before */
};

static inline cnk_text cnk_txn_id(const cnk_txn *t) { return (cnk_text){t->id, t->id_len}; }
static inline bool cnk_txn_ending(const cnk_txn *t) {
    return t->v.state == CNK_TXN_PREPARE_COMMIT || t->v.state == CNK_TXN_PREPARE_ABORT;
}

static inline bool cnk_txn_open(const cnk_txn *t) { return t->v.state == CNK_TXN_ONGOING || cnk_txn_ending(t); }

/* txn.c */
bool cnk_txns_predates_recovery(const cnk_txns *m, int64_t producer_id); /* false for -1 */
bool cnk_txn_bumps(const cnk_txn *t); /* its markers have a newer epoch than its records */
bool cnk_txns_settle(cnk_txns *m);    /* CNK_TXN_LIST_SETTLE; false: some have still to end */
cnk_txn *cnk_txns_find(const cnk_txns *m, cnk_text id);
void cnk_txn_move(cnk_txn_value *v, cnk_txn_state to);
int cnk_txn_write(cnk_text id, const cnk_txn_value *v, cnk_coord_out *out); /* the record that makes it so */
/* The epoch of the markers, and of what follows. */
typedef enum cnk_txn_bump {
    CNK_TXN_SAME_EPOCH,
    CNK_TXN_NEXT_EPOCH, /* for the same producer */
    CNK_TXN_FENCE       /* its producer has lost the id */
} cnk_txn_bump;
/* Decides a transaction. next_id: the producer goes on with this one, for its epochs are used up; -1: it need not. */
int cnk_txn_prepare(cnk_txn *t, bool commit, cnk_txn_bump bump, int client_version, int64_t next_id,
                    cnk_coord_out *out);

/* txn_calls.c */
int cnk_txn_step(void *machine, cnk_coord_call *call, cnk_coord_out *out);
void cnk_txn_cancel(void *machine, cnk_coord_call *call);

/* txn_records.c: slices of the bytes; the partitions are in memory for cnk_free. 0, ECORRUPT, ENOMEM */
int cnk_txn_key_read(const void *p, size_t len, cnk_text *ret_id);
int cnk_txn_value_read(const void *p, size_t len, cnk_txn_value *ret_value, void **ret_memory);
void cnk_txn_key_write(cnk_writer *w, cnk_text id);
void cnk_txn_value_write(cnk_writer *w, const cnk_txn_value *v);
size_t cnk_txn_sort(cnk_txn_partition *partitions, size_t count); /* how many are left without those that come twice */
bool cnk_txn_includes(const cnk_txn_value *v, const cnk_txn_partition *partition);

#endif
