/* chronik/wal.h: the write-ahead log alone.
 *
 * A durable log of many streams, for programs that want what the broker stands on and nothing else: entries appended to
 * any of the streams become durable together, by one fdatasync; after a crash every entry is there that chronik_wal_sync
 * has confirmed, in order and unharmed.
 *
 *     chronik_wal *wal;
 *     chronik_wal_open("log", NULL, &err, &wal);
 *     chronik_wal_stream_create(wal, 7, &err);
 *     chronik_wal_append(wal, 7, "hello", 5, &err, &index);
 *     chronik_wal_sync(wal, &err);                            // from here on it survives a power cut
 *     chronik_wal_read(wal, 7, index, buf, sizeof buf, &err, &len);
 *     chronik_wal_close_sync(wal, &err);
 *
 * On an event loop, open it with CHRONIK_WAL_NO_WAIT, and call chronik_wal_flush in place of chronik_wal_sync. Then only opening,
 * closing and reading wait for the disk.
 *
 * Threads: all functions may be called from any thread, at the same
 * time, but for close. The WAL has threads of its own, which block all signals. Functions return 0 or CHRONIK_E*. In a forked
 * child they answer EFORKED; chronik_wal_close then closes the child's copies of the descriptors, and nothing else. */
#ifndef CHRONIK_WAL_H
#define CHRONIK_WAL_H

#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>
#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct chronik_wal chronik_wal;

enum {
    /* Appends answer EAGAIN instead of waiting for room, also those of chronik/log.h. chronik_wal_room announces room. */
    CHRONIK_WAL_NO_WAIT = 1,
    /* Appends and chronik_wal_room end with EFULL at once where only a trim can make room. Without this flag they first wait 30 s for
     * another thread's trim. An append does not wait if the host has no other thread (Linux). */
    CHRONIK_WAL_SAY_FULL = 2,
    /* That wait for a trim has no time limit. */
    CHRONIK_WAL_WAIT_FOR_TRIM = 4
};

/* Flushes of one WAL that are under way, and waits of one log; beyond it they get EAGAIN. */
#define CHRONIK_WAL_WAITS_MAX 65536

typedef struct chronik_wal_options {
    size_t size;         /* sizeof(chronik_wal_options) */
    uint64_t file_bytes; /* files grow up to this size; 100 KB to 1 GiB. The default shrinks to fit the budget */
    uint64_t
        budget_bytes; /* all files together; at least four files. When it is spent, entries are moved out of files that
                              hold few any more; where that makes no room, appends wait for a trim, or get EFULL. */
    uint32_t linger_us; /* least time between two syncs under many small writers: under a KiB each, 64 KiB in all */
    uint64_t flags;     /* 0, or the flags above */
} chronik_wal_options;

#define CHRONIK_WAL_OPTIONS_INIT                                                                                       \
    { sizeof(chronik_wal_options), UINT64_C(250000000), UINT64_C(1) << 30, 500, 0 }

/* Opens the log in a directory (copied), which is made where it is missing, and recovers what is in it. options: copied;
 * NULL: defaults. ECORRUPT: synced data is damaged; err names file, position and remedy, and nothing has been changed.
 * EBUSY: a process or a node has it. EINVAL, also for a stopped node's log. EAGAIN: a thread cannot start. EIO, ENOSPC, ENOMEM.
 * The directory may hold files of the host's own. */
CHRONIK_API int chronik_wal_open(const char *dir, const chronik_wal_options *options, chronik_error *err,
                                 chronik_wal **ret_wal);

/* Syncs and closes, also after an error. Returns as chronik_wal_sync does. NULL-safe. No other call may be under way. */
CHRONIK_API int chronik_wal_close_sync(chronik_wal *wal, chronik_error *err);
/* Does the same without a result. */
CHRONIK_API void chronik_wal_close(chronik_wal *wal);

/* A new stream, empty; ids are the caller's, above 0, and never used again once deleted (EEXIST). */
CHRONIK_API int chronik_wal_stream_create(chronik_wal *wal, uint64_t stream, chronik_error *err);
/* Deletes a stream with all its entries. ENOTFOUND. */
CHRONIK_API int chronik_wal_stream_delete(chronik_wal *wal, uint64_t stream, chronik_error *err);
/* The entries a stream holds: [first, last]; last = first - 1 where it is empty. ENOTFOUND. */
CHRONIK_API int chronik_wal_stream_range(chronik_wal *wal, uint64_t stream, chronik_error *err, uint64_t *ret_first,
                                         uint64_t *ret_last);
/* The smallest id of a stream above `after`; begin with 0. Streams that hold a log count, too. ENOTFOUND: there is none. ENOMEM. */
CHRONIK_API int chronik_wal_stream_next(chronik_wal *wal, uint64_t after, chronik_error *err, uint64_t *ret_stream);

/* Appends an entry of len bytes (copied; at most 256 MiB, and a quarter of the budget) and gives its index, dense from 1.
 * ret_index may be NULL. The entry is not durable yet. Waits while the log is over its budget, or answers EAGAIN with
 * CHRONIK_WAL_NO_WAIT. EFULL: only a trim can make room; see CHRONIK_WAL_SAY_FULL.
 * ENOTFOUND, ETOOLARGE, ENOSPC, EFENCED, ENOMEM. EIO: the next file cannot be made now, though the disk has room. */
CHRONIK_API int chronik_wal_append(chronik_wal *wal, uint64_t stream, const void *data, size_t len, chronik_error *err,
                                   uint64_t *ret_index);

/* After an append has returned EAGAIN: asks for one CHRONIK_EVENT_ROOM with `opaque`. It comes when an entry of `len` bytes would be
 * taken; for chronik_log_append, give the records' bytes and 32 more for each. Then repeat the append; another thread may have been
 * faster. The event's error is EFULL, ENOSPC, EIO, EFENCED, or ECANCELED once the WAL is closed.
 * If the call fails, no event comes: EINVAL, ENOMEM, ETOOLARGE, EAGAIN (CHRONIK_WAL_WAITS_MAX). */
CHRONIK_API int chronik_wal_room(chronik_wal *wal, size_t len, chronik_queue *queue, void *opaque);

/* Returns when everything appended before the call is durable. EFENCED: a write or sync has failed; what was not confirmed
 * may be lost, and the log takes nothing more until it is opened again. */
CHRONIK_API int chronik_wal_sync(chronik_wal *wal, chronik_error *err);

/* Starts a sync, and returns. The queue gets a CHRONIK_EVENT_DONE with `opaque` when everything appended before the call is durable;
 * queue NULL: no event. Flushes end in the order of their calls. The event's error is EFENCED as above, or ECANCELED if
 * chronik_wal_close could not sync. If the call fails, no event comes: EINVAL, ENOMEM, EAGAIN (CHRONIK_WAL_WAITS_MAX). */
CHRONIK_API int chronik_wal_flush(chronik_wal *wal, chronik_queue *queue, void *opaque);

/* Reads an entry: up to `size` bytes into buf; *ret_len is its whole length, also where it is larger. ENOTFOUND;
 * ECORRUPT: it is damaged, or was lost to damage before a repair (chronik_wal_fsck); EIO.
 * Entries in files pass through a cache of 8 MiB, which reads ahead. */
CHRONIK_API int chronik_wal_read(chronik_wal *wal, uint64_t stream, uint64_t index, void *buf, size_t size,
                                 chronik_error *err, size_t *ret_len);

/* The entries before `first_index` are not wanted any more; their space is given back. EINVAL: it is past the last durable
 * entry + 1. */
CHRONIK_API int chronik_wal_trim(chronik_wal *wal, uint64_t stream, uint64_t first_index, chronik_error *err);

/* Drops the entries after `last_index`, as CHRONIK_RAFT_DO_TRUNCATE orders. The next append gets the index last_index + 1. Returns when
 * the truncation is durable. With CHRONIK_WAL_NO_WAIT it does not wait, and the next sync or flush covers it. A crash before then leaves
 * the old entries, and never a mixture with later ones. An index at or after the end changes nothing.
 * EINVAL: it would drop a trimmed entry. EBUSY: the stream holds a log. ENOTFOUND, ENOSPC, EFENCED. */
CHRONIK_API int chronik_wal_truncate(chronik_wal *wal, uint64_t stream, uint64_t last_index, chronik_error *err);

/* ---- looking at a log that is not open -------------------------------------------------------------------------- */

enum {
    CHRONIK_WAL_FSCK_CUT =
        1 /* repair: damaged files go to `damaged/` in the log's directory, and what is whole in them is
                                written anew. Entries that are damaged or missing are lost: the lines say which, reading
                                them yields ECORRUPT, and all others keep their indexes. */
};

/* Reads all files of a log's directory, checks every checksum and explains what it finds, a line for each finding, to
 * `line` (NULL: not wanted; borrowed for the call). Changes nothing without a flag. 0: sound; ECORRUPT: not; with CUT: 0
 * where it is sound now. A repair that is interrupted can be run again. EBUSY: a process has the log open. EUNSUPPORTED: a
 * newer version wrote it; nothing has been changed. EIO, ENOSPC, ENOMEM. */
CHRONIK_API int chronik_wal_fsck(const char *dir, unsigned flags, void (*line)(void *arg, const char *text), void *arg,
                                 chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
