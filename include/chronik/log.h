/* chronik/log.h: a partition's log without a broker.
 *
 * Records with offsets and timestamps, on a stream of a write-ahead log (chronik/wal.h). Any number of logs share one
 * WAL, and one chronik_wal_sync makes durable what was appended to all of them.
 *
 *     chronik_wal_open("data", NULL, &err, &wal);
 *     chronik_log_open(wal, 7, &err, &log);
 *     chronik_log_append(log, &record, 1, NULL, &err, &offset);
 *     chronik_wal_sync(wal, &err);                              // from here on it survives a power cut, and is read
 *     chronik_log_read(log, offset, 1048576, &err, &event);
 *     while ((rc = chronik_event_record(event, &record)) == 1) …
 *     if (rc < 0) fprintf(stderr, "%s\n", chronik_strerror(rc));
 *
 * chronik_log_wait tells an event loop of new records. chronik_log_archive moves old ones to an object store (chronik/store.h).
 * There are no topics and no retention here: chronik/node.h has them.
 *
 * Parameters `offset` take a number, CHRONIK_OFFSET_START, _END (of what is durable) or _SINCE(time_ms).
 *
 * Threads: any, at the same time, but for chronik_log_close. Pointers are
 * borrowed for the call. Functions return 0 or CHRONIK_E*; all of them may answer EINVAL, EIO, ENOMEM and, once a write has
 * failed, EFENCED. A log and its events may be freed after chronik_wal_close: the WAL stays open until its last log is
 * closed. In a forked child functions answer EFORKED; chronik_log_close then closes the child's copies of the WAL's descriptors, and
 * nothing else. */
#ifndef CHRONIK_LOG_H
#define CHRONIK_LOG_H

#include <chronik/node.h>
#include <chronik/store.h>
#include <chronik/wal.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct chronik_log chronik_log;

/* Opens the log on a stream, which is made where it is missing; ids are the caller's, above 0. The stream takes no
 * chronik_wal_append and no chronik_wal_trim from then on, also while the log is closed (EBUSY). chronik_wal_stream_delete
 * deletes a closed log. EBUSY: the log is open. EINVAL: the stream holds entries that are no log's. EEXIST: it was deleted.
 * ECORRUPT: synced data of it is damaged; see chronik_wal_fsck. */
CHRONIK_API int chronik_log_open(chronik_wal *wal, uint64_t stream, chronik_error *err, chronik_log **ret_log);

/* Closes the log without a sync. Ends the log's waits with ECANCELED, and gives up its store. NULL-safe. */
CHRONIK_API void chronik_log_close(chronik_log *log);
/* Syncs the log's WAL, and closes the log, also after an error. Returns as chronik_wal_sync does. NULL-safe. */
CHRONIK_API int chronik_log_close_sync(chronik_log *log, chronik_error *err);

/* Where a source of records is, so that it may send them again after a crash. */
typedef struct chronik_log_source {
    int64_t id;       /* the caller's name for it, from 0 */
    int64_t sequence; /* of the first record of the call, from 0; each record has the next number */
} chronik_log_source;

/* Appends the records as one batch: all or none. They are copied. Waits while the WAL is over its budget, or answers
 * EAGAIN with CHRONIK_WAL_NO_WAIT; chronik_wal_room then announces room. EFULL: only a trim or chronik_log_archive can make room,
 * and no other thread has called one in time: see CHRONIK_WAL_SAY_FULL.
 * source: NULL, or who sends them: records that the log has from this source already are left out. The log remembers the
 * 20,000 sources that were heard last, and all that it has heard within five minutes; a new one may begin with any number.
 * EPOLICY: these are 96,000. EOUTOFORDER: numbers are missing, or lie further back
 * than both 2^30 and the log's length. A source that begins a new series of numbers needs a new id.
 * *ret_offset (may be NULL): the first appended record's; the log's end where all are left out. Only the first records of a call
 * can be left out, and the offset is then not that of records[0].
 * EMESSAGETOOLARGE: over 64 MiB, or over a quarter of the WAL's budget. ENOSPC. */
CHRONIK_API int chronik_log_append(chronik_log *log, const chronik_record *records, size_t record_count,
                                   const chronik_log_source *source, chronik_error *err, int64_t *ret_offset);

/* Reads durable records from the offset on: whole batches up to bytes_max, but at least one. The event is a FETCHED, to be
 * freed by the caller (chronik_event_record, _data, _next_offset, _offset, _start_offset, _end_offset); without records at the
 * end. Records that a repair has given up are left out. EOFFSETRANGE: before the start, or after the end. ECORRUPT: the first
 * batch is damaged.
 * Archived records are read from the store, and never skipped. EACCES: no store is set. ENOTFOUND: it lacks a segment. Else its errors. */
CHRONIK_API int chronik_log_read(chronik_log *log, int64_t offset, uint32_t bytes_max, chronik_error *err,
                                 chronik_event **ret_event);

/* Gives the number that an offset stands for: the start, the durable end, or that of the first record of a time or later (the end where
 * there is none). A search by time may fail like chronik_log_read. */
CHRONIK_API int chronik_log_find(chronik_log *log, int64_t offset, chronik_error *err, int64_t *ret_offset);

/* Makes the log start at this offset from now on, and after a crash from the next chronik_wal_sync on. Space is given back in whole
 * batches. An offset before the start changes nothing. EOFFSETRANGE: after the durable end. */
CHRONIK_API int chronik_log_trim(chronik_log *log, int64_t offset, chronik_error *err);

/* Sends the queue a CHRONIK_EVENT_DONE with `opaque` once the durable end is above the offset, so that a read there finds a record.
 * chronik_event_a is the durable end. The call starts no sync, and blocks only to find a time. timeout_ms -1: for ever.
 * The event's error is ETIMEDOUT, EFENCED, or ECANCELED after chronik_log_close. If the call fails, no event comes.
 * EAGAIN: CHRONIK_WAL_WAITS_MAX. */
CHRONIK_API int chronik_log_wait(chronik_log *log, int64_t offset, int timeout_ms, chronik_queue *queue, void *opaque);

/* Gives the log its object store, after each chronik_log_open. The log holds a reference until it is closed, and calls the store
 * only on the threads of its callers. Keys begin with PREFIX/STREAM/. The prefix is copied, has up to 512 bytes, and may be NULL.
 * The call reads the index of the newest segment. If that is lost or damaged, it tries the oldest.
 * ENOTFOUND: the store lacks that one; check store and prefix. ECORRUPT: it is damaged.
 * EEXIST: the log has a store. Else the store's errors. */
CHRONIK_API int chronik_log_store_set(chronik_log *log, chronik_store *store, const char *prefix, chronik_error *err);

/* Moves the whole batches before the offset to the store, as segments of up to 64 MiB, and gives their space back to the WAL.
 * Offsets do not change. The call also syncs, and deletes the segments that lie wholly before the log's start. It blocks, and holds
 * one segment in memory; other threads may use the log meanwhile. A failure or a crash loses nothing: the next call first completes
 * the interrupted segment.
 * chronik_wal_stream_delete leaves the segments in the store. To delete them, first trim the log to its end, and call this function.
 * An archive is no backup, for the list of segments is in the WAL.
 * EINVAL: no store is set. EOFFSETRANGE: after the durable end. ETOOLARGE: the log has 262,144 segments. Else the store's errors. */
CHRONIK_API int chronik_log_archive(chronik_log *log, int64_t offset, chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
