/* The requests to a coordinator of transactions. coord.h has the rules of all calls. */
#ifndef CNK_COORD_TXN_REQUEST_H
#define CNK_COORD_TXN_REQUEST_H

#include "broker/coord/coord.h"

#define CNK_COORD_TXN_TOPIC "__transaction_state"
#define CNK_TXN_VERSION_2 2 /* Kafka's transaction.version with an epoch for each transaction (KIP-890) */

typedef enum cnk_txn_kind {
    CNK_TXN_INIT,   /* a producer begins to use the id */
    CNK_TXN_ADD,    /* the transaction includes these partitions from now on */
    CNK_TXN_VERIFY, /* checks that the transaction includes these partitions */
    CNK_TXN_END,
    CNK_TXN_DESCRIBE,
    CNK_TXN_LIST,
    CNK_TXN_KINDS
} cnk_txn_kind;

typedef enum cnk_txn_state { /* Kafka's numbers */
                             CNK_TXN_EMPTY = 0,
                             CNK_TXN_ONGOING,
                             CNK_TXN_PREPARE_COMMIT,
                             CNK_TXN_PREPARE_ABORT,
                             CNK_TXN_COMPLETE_COMMIT,
                             CNK_TXN_COMPLETE_ABORT,
                             CNK_TXN_STATES
} cnk_txn_state;

extern const char *const cnk_txn_state_names[CNK_TXN_STATES]; /* "PrepareCommit" */

typedef struct cnk_txn_partition {
    cnk_text topic;
    int32_t partition;
    int error;      /* VERIFY: ECLAIM: it is not in the transaction */
    bool only_live; /* for markers: no deleted topic of the name has records of the transaction */
} cnk_txn_partition;

typedef struct cnk_txn_listed {
    cnk_text id;
    int64_t producer_id, start_ms; /* start_ms -1: none is open */
    cnk_txn_state state;
} cnk_txn_listed;

typedef struct cnk_txn_request {
    cnk_coord_call head; /* key: the transactional id */
    /* asked */
    int client_version;            /* ADD, END: CNK_TXN_VERSION_2, or less */
    int64_t producer_id;           /* INIT: -1 where the client has none */
    int16_t producer_epoch;        /* INIT: -1 where the client has none */
    int64_t spare_id;              /* a new producer id, if one is needed; -1: none */
    int32_t timeout_ms;            /* INIT */
    bool commit;                   /* END */
    cnk_txn_partition *partitions; /* ADD, VERIFY; answered for DESCRIBE */
    size_t partition_count;
    uint64_t stream; /* ADD, VERIFY: of the one partition, if that claims for itself; 0: the name is enough */
    /* answered */
    bool ret_needs_id;          /* nothing has happened: ask again with a spare id */
    int64_t ret_producer_id;    /* INIT, END, DESCRIBE: the id with which the producer goes on */
    int16_t ret_producer_epoch; /* the epoch that belongs to ret_producer_id */
    cnk_txn_state ret_state;    /* DESCRIBE */
    int32_t ret_timeout_ms;
    int64_t ret_start_ms;
    cnk_txn_listed *ret_listed; /* LIST */
    size_t ret_listed_count;
    /* the coordinator's */
    cnk_list held;            /* in txn->held, while markers are written */
    cnk_coord_timer patience; /* ends the wait for the markers */
    uint64_t until_ns;        /* when that timer is due; 0: it has not waited yet */
} cnk_txn_request;

typedef void cnk_txn_visit(void *arg, int64_t producer_id, int16_t epoch, const cnk_txn_partition *partition);
/* Visits each partition of each transaction that the coordinator has still to end. Returns false if the coordinator is
 * not active. */
bool cnk_txns_visit_open(const cnk_coord *coord, cnk_txn_visit *visit, void *arg);

#endif
