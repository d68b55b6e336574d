/* Memory that a request reserves from a pool before it begins. A pool is an account of its holders (base/holdings.h).
 *
 *     begin ─► (wait) ─► grow … ─► (move to the unsent response) ─► end
 *
 * Only an empty reservation waits, and growth never does. So holders cannot wait for each other.
 * Any thread may use a pool. A reservation belongs to one thread at a time. */
#ifndef CNK_IO_RESERVATION_H
#define CNK_IO_RESERVATION_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include <chronik/io.h>

#include "platform/base/holdings.h"
#include "platform/base/list.h"

typedef struct cnk_memory_pool {
    uint64_t limit;
    bool
        is_strict; /* otherwise only beginnings wait: a request larger than the limit runs alone, and growth succeeds */
    _Atomic uint64_t used, waiting;
    _Atomic uint64_t waits, refusals; /* so far. A refusal is an EBUSY or an ETOOLARGE */
    /* under the mutex */
    pthread_mutex_t mutex;
    cnk_list queue;            /* cnk_reservation.link, the oldest first */
    uint64_t overtaking_bytes; /* of reservations that began before an older one */
    cnk_holdings held;
} cnk_memory_pool;

typedef struct cnk_reservation cnk_reservation;
/* Ends a wait with 0, EBUSY if its time is over, or ECANCELED. */
typedef void cnk_reservation_done(cnk_reservation *reservation, int error);

struct cnk_reservation {   /* zeroed at first */
    cnk_memory_pool *pool; /* the owner sets it; NULL: nothing is counted or refused */
    cnk_holder holder;     /* likewise, while it is empty */
    uint64_t bytes;
    bool is_over_share; /* the cause of its last wait or EBUSY */
    /* reservation.c's */
    bool overtakes, is_queued;
    int error;
    uint64_t wanted_bytes;
    cnk_list link;
    const chronik_loop *loop;
    chronik_timer *timer;
    chronik_post post;
    cnk_reservation_done *done;
};

/* Initializes an empty pool. */
void cnk_memory_pool_init(cnk_memory_pool *pool, uint64_t limit, bool is_strict);
/* Frees the counts of a pool that has no reservations. It accepts a zeroed pool. */
void cnk_memory_pool_free(cnk_memory_pool *pool);
/* Returns the most that the reservation can begin with: its pool's limit, or for a tenant half of that. */
uint64_t cnk_reservation_max(const cnk_reservation *reservation);

/* Reserves the first bytes, on the thread of `loop`. Returns 0; EAGAIN: `done` follows on that loop within `wait_ms`, and the
 * reservation is borrowed until then; ETOOLARGE: it can never fit; ENOMEM. */
int cnk_reservation_begin(cnk_reservation *reservation, uint64_t bytes, const chronik_loop *loop, int64_t wait_ms,
                          cnk_reservation_done *done);
/* Cuts a wait short. `done` still follows, never from inside. Does nothing without a wait. */
void cnk_reservation_cancel(cnk_reservation *reservation);
/* Raises the reservation to at least `bytes`. With `may_exceed`, the pool's only holder may pass the limit.
 * Returns 0; EBUSY: others hold the memory; ETOOLARGE: it can never fit. */
int cnk_reservation_grow(cnk_reservation *reservation, uint64_t bytes, bool may_exceed);
/* Sets the reservation to `bytes`, whatever the limit: to shrink it, or for work that must not fail. */
void cnk_reservation_set(cnk_reservation *reservation, uint64_t bytes);
/* Gives the bytes of `from` to the empty reservation `to`. */
void cnk_reservation_move(cnk_reservation *to, cnk_reservation *from);
/* Gives all bytes back. It accepts an empty reservation, but none that waits. */
void cnk_reservation_end(cnk_reservation *reservation);

#endif
