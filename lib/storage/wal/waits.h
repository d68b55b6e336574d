/* Calls that wait until a number has reached theirs: the WAL's durable rows, or a log's durable end.
 *
 * Owner: the thread of the chronik_wal. */
#ifndef CNK_WAL_WAITS_H
#define CNK_WAL_WAITS_H

#include <chronik/io.h>

#include "platform/base/list.h"

typedef struct cnk_wal_waits {
    const chronik_loop *loop;
    cnk_list waiting; /* by ascending `until` */
    size_t count;
    uint64_t reached;
    chronik_error failure; /* its code is not 0: the number will never grow again */
} cnk_wal_waits;

typedef struct cnk_wal_wait {
    /* The caller sets this alone. It is called once, and may free the wait. The text is borrowed. */
    void (*done)(struct cnk_wal_wait *wait, int code, const char *text, uint64_t reached);
    cnk_wal_waits *in;
    cnk_list link;
    uint64_t until;
    chronik_timer *timer;
} cnk_wal_wait;

/* Initializes an empty list, whose number starts at `reached`. */
void cnk_wal_waits_init(cnk_wal_waits *waits, const chronik_loop *loop, uint64_t reached);
/* Adds a wait for the number `until`. timeout_ms -1: none. After 0, `done` is called, perhaps before the return.
 * EAGAIN: CHRONIK_WAL_WAITS_MAX. ENOMEM. */
int cnk_wal_waits_add(cnk_wal_waits *waits, cnk_wal_wait *wait, uint64_t until, int timeout_ms);
/* Sets the number, and finishes all waits that it has reached. */
void cnk_wal_waits_advance(cnk_wal_waits *waits, uint64_t reached);
/* Returns the wait with the lowest `until`, or NULL if there is none. */
cnk_wal_wait *cnk_wal_waits_first(const cnk_wal_waits *waits);
/* Takes a wait off its list, and calls its `done` with this code and text. */
void cnk_wal_wait_finish(cnk_wal_wait *wait, int code, const char *text);
/* Finishes all waits with EFENCED, and later ones too unless their number is reached. */
void cnk_wal_waits_fence(cnk_wal_waits *waits, const chronik_error *why);
/* Finishes all waits with ECANCELED, when the log closes. */
void cnk_wal_waits_cancel(cnk_wal_waits *waits);

#endif
