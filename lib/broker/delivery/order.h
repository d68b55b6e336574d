/* The index of an ordered queue: for each key, the runs of its unfinished offsets. The first of them is the key's head, and only
 * heads are delivered (J11). The index follows from the log and the window, and is never stored. No I/O.
 *
 * Invariants
 *  - Each unfinished offset below `end` is in one run. A run may still have finished offsets behind its key's head.
 *  - Each key has one entry: in `free`, which is a heap by offset, or in `held`. Both have room for all keys.
 *  - After cnk_delivery_order_review, the states in `held` are the window's, and the top of `free` is free. The other entries
 *    of `free` are checked when they reach the top.
 *
 * A hash under a secret stands for its key. Two keys with one hash would share one order, and so keep their own. */
#ifndef CNK_DELIVERY_ORDER_H
#define CNK_DELIVERY_ORDER_H

#include "broker/delivery/window.h"
#include "platform/base/map.h"

typedef enum cnk_order_kind {
    CNK_ORDER_KEYED,
    CNK_ORDER_KEYLESS, /* one job without a key; it has no order (J19) */
    CNK_ORDER_LOST     /* one job whose record is deleted, so its key is unknown (J23) */
} cnk_order_kind;

typedef struct cnk_order_run {
    int64_t first, last;
    struct cnk_order_run *next;
} cnk_order_run;

typedef struct cnk_order_key {
    uint64_t hash;
    cnk_order_run run, *last_run; /* `run` begins with the head */
    int64_t jobs;
    int64_t last_locked; /* a job behind the head that was locked before the order began (J27); 0: none */
    uint8_t kind;
    bool skipped; /* by an operator or a deletion, so its failed head gets a dead letter (J18) */
} cnk_order_key;

typedef struct cnk_order_head {
    int64_t offset;
    cnk_order_key *key;
    cnk_share_key_state state;
} cnk_order_head;

typedef struct cnk_order_heads {
    cnk_order_head *at;
    size_t count, capacity;
} cnk_order_heads;

typedef struct cnk_order { /* zeroed: empty */
    uint64_t secret[2];    /* set by the caller */
    int64_t end;           /* the first unfinished offset that is not indexed */
    cnk_map keys;          /* by hash; only CNK_ORDER_KEYED */
    cnk_order_heads free, held;
    int64_t runs, jobs;
    int64_t stopped, leaving; /* heads in these states */
    int64_t keyless;          /* jobs without a key, since the index began */
} cnk_order;

/* Frees the memory, and leaves an empty index. */
void cnk_delivery_order_free(cnk_order *order);
/* Returns the index's memory. */
uint64_t cnk_delivery_order_bytes(const cnk_order *order);
/* Returns the hash that stands for the key. */
uint64_t cnk_delivery_order_hash(const cnk_order *order, cnk_text key);

/* Adds the job at `end`, and moves `end` on. `key` counts only for CNK_ORDER_KEYED. Returns 1 if the index has lacked the key,
 * 0, or ENOMEM. */
int cnk_delivery_order_add(cnk_order *order, const cnk_delivery_window *w, cnk_order_kind kind, cnk_text key);
/* Follows the window's changes to these offsets. It needs no memory. */
void cnk_delivery_order_review(cnk_order *order, const cnk_delivery_window *w, cnk_window_range changed);
/* Follows a change to the lowest free head, or to the offset at `end`. The window need not be settled. */
void cnk_delivery_order_advance(cnk_order *order, const cnk_delivery_window *w);

/* Skips the stopped jobs below this offset. Returns their number. */
int64_t cnk_delivery_order_skip_below(cnk_order *order, const cnk_delivery_window *w, int64_t offset);

/* Returns the lowest free head, or CNK_WINDOW_NEVER. A lock beyond the index may belong to any key, so it frees none. */
int64_t cnk_delivery_order_next(const cnk_order *order, const cnk_delivery_window *w);

#endif
