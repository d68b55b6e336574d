/* chronik/wal.h for the modules above: work on the thread of the WAL, and streams with an owner there.
 *
 * An owner decides what its stream's entries are, so chronik_wal_append and chronik_wal_trim refuse the stream. That holds
 * while nobody has told the WAL of the owner, too: the entries' term says so. The owner's state goes into checkpoints.
 * Until the owner comes, the WAL keeps the state as it was, and the entries that it does not cover.
 *
 * "The thread of the WAL" is the one that has its loop. That may be a caller's (io/README.md, "Borrowing"). */
#ifndef CNK_WAL_PUBLIC_H
#define CNK_WAL_PUBLIC_H

#include <chronik/wal.h>

#include "storage/wal/waits.h"
#include "storage/wal/wal.h"

#define CNK_WAL_TERM_OWNED UINT32_MAX /* of the entries of a stream with an owner; others have 1 */

/* The functions are called on the thread of the WAL. */
typedef struct cnk_wal_owner {
    void (*durable)(struct cnk_wal_owner *owner, uint64_t durable_index);
    int (*snapshot)(struct cnk_wal_owner *owner, cnk_writer *out, uint64_t *ret_applied_index); /* appends its state */
    void (*free)(struct cnk_wal_owner *owner); /* the stream is deleted, or the WAL closed */
    bool in_use;                               /* the stream cannot be deleted */
    cnk_wal_waits waits;                       /* cnk_wal_owner_set makes them, and the WAL fences them */
} cnk_wal_owner;

/* Runs this on the thread of the WAL, and waits for the result. After EAGAIN it runs again, once there may be room,
 * or returns EFULL as an append does. */
int cnk_wal_run(chronik_wal *wal, int (*run)(void *arg), void *arg);
/* Runs this like cnk_wal_run, but only once: it returns EAGAIN like any other code. */
int cnk_wal_run_once(chronik_wal *wal, int (*run)(void *arg), void *arg);
/* Runs an append like cnk_wal_run; with CHRONIK_WAL_NO_WAIT it returns EAGAIN, and `err` says why. */
int cnk_wal_run_append(chronik_wal *wal, int (*run)(void *arg), void *arg, chronik_error *err);
/* Begins a flush like chronik_wal_flush, which ends in wait->done instead of an event. Any thread. */
int cnk_wal_flush_start(chronik_wal *wal, cnk_wal_wait *wait);
/* Waits for room like chronik_wal_room, and ends in wait->done instead of an event. Any thread. */
int cnk_wal_room_start(chronik_wal *wal, size_t len, cnk_wal_wait *wait);
/* Opens a WAL for tests, like chronik_wal_open but on a disk that forgets unsynced writes when the process ends
 * (io/lossy.h). */
int cnk_wal_open_lossy(const char *dir, const chronik_wal_options *options, chronik_error *err, chronik_wal **ret_wal);
/* Keeps the WAL open until cnk_wal_let_go, also beyond chronik_wal_close. Any thread. */
void cnk_wal_hold(chronik_wal *wal);
/* Ends a hold; the last one closes the WAL. Any thread. In a forked child it only closes the child's copies of the
 * descriptors, and may be repeated. */
void cnk_wal_let_go(chronik_wal *wal);
/* Shortens a full log's wait for a trim, for tests. Call it before the first append. */
void cnk_wal_trim_patience_set(chronik_wal *wal, uint64_t ms);
/* Returns the size of the largest entry that the WAL takes. */
uint64_t cnk_wal_entry_bytes_max(const chronik_wal *wal);
/* Returns 0, or EFORKED with a message in a forked child, where only cnk_wal_let_go may be called. Any thread. */
int cnk_wal_forked(const chronik_wal *wal, chronik_error *err);

/* Finds a stream, or creates it. Returns EEXIST if it was deleted. This function and those below are for the thread of
 * the WAL. */
int cnk_wal_stream_get(chronik_wal *wal, uint64_t id, cnk_wal_stream **ret_stream);
/* Returns the stream's owner, or NULL if none is set. */
cnk_wal_owner *cnk_wal_owner_get(const chronik_wal *wal, uint64_t id);
/* Sets the stream's owner, and initializes its waits. Returns 0 or ENOMEM. */
int cnk_wal_owner_set(chronik_wal *wal, uint64_t id, cnk_wal_owner *owner);
/* Returns the port through which the WAL's thread appends. */
cnk_wal_port *cnk_wal_port_inside(const chronik_wal *wal);
/* Returns the internal log behind the public handle. Any thread. */
cnk_wal *cnk_wal_inside(const chronik_wal *wal);
/* Returns the io that the WAL uses. Any thread. */
const chronik_io *cnk_wal_io_inside(const chronik_wal *wal);

/* Explains the error `code` of a change to a stream, as cnk_wal_refusal does, and returns the code for the host. 0
 * stays 0. */
int cnk_wal_explain(chronik_wal *wal, uint64_t stream, int code, chronik_error *err);

#endif
