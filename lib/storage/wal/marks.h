/* The marks: small files beside the log that show a lost or torn end. marks.c draws their states. Private to the log.
 *
 * The functions need the log's mutex, unless they say otherwise. */
#ifndef CNK_WAL_MARKS_H
#define CNK_WAL_MARKS_H

#include "storage/wal/wal.h"

#define CNK_WAL_NOTE_MS 1000 /* at least so long between two writes of `N.used` within a file, or of `synced` */
#define CNK_WAL_USED_SUFFIX ".used"

typedef struct cnk_wal_marks cnk_wal_marks;

cnk_wal_marks *cnk_wal_marks_new(void);
void cnk_wal_marks_free(cnk_wal_marks *marks);
void cnk_wal_marks_check(const cnk_wal *wal);

/* What recovery has found at the log's end. */
typedef struct cnk_wal_marks_found {
    uint64_t used_lsn;      /* the number of `N.used`, or 0 */
    bool is_torn;           /* the end is torn or missing, or an earlier start found it so */
    bool has_partial_write; /* a part of the next block is there */
    bool is_short;          /* `synced` names a block that is missing */
} cnk_wal_marks_found;

/* These four are for recovery and fsck, without the mutex. Call the first before any file is changed: it makes the mark `torn` durable. */
int cnk_wal_marks_resume(cnk_wal *wal, const cnk_wal_marks_found *found, chronik_error *err);
int cnk_wal_torn_mark(cnk_wal *wal, chronik_error *err);
/* Reads `synced`. *ret_short: blocks after this one had been synced. Otherwise the streams learn their commit indexes. 0, ENOMEM. */
int cnk_wal_synced_read(cnk_wal *wal, uint64_t last_lsn, bool *ret_short);
/* Reads the block that `synced` names, or 0. Returns 0 or ENOMEM. */
int cnk_wal_synced_lsn(const cnk_wal *wal, uint64_t *ret_lsn);

/* Returns when a mark has to follow the log's end, or UINT64_MAX. */
uint64_t cnk_wal_marks_due_ns(const cnk_wal *wal);
/* A commit to the file that begins with this block is durable. */
void cnk_wal_marks_file_used(cnk_wal *wal, uint64_t first_lsn);
/* Has `N.used` moved if that is due, or the log closes. */
void cnk_wal_used_advance(cnk_wal *wal, uint64_t now_ns);
/* Returns true if the mark `torn` is there, or about to be. */
bool cnk_wal_next_start_is_torn(const cnk_wal *wal);
/* Returns true if the background job has a mark to write, or is writing one. */
bool cnk_wal_marks_have_work(const cnk_wal *wal);

/* These take the mutex themselves. */
void cnk_wal_marks_step(cnk_wal *wal);                         /* the background job: writes one mark */
void cnk_wal_synced_commit_moved(cnk_wal_port *port);          /* a stream's commit index has moved */
void cnk_wal_synced_note(cnk_wal_port *port, uint64_t now_ns); /* the first port: begins a note if one is due */
void cnk_wal_synced_add(cnk_wal_port *port);                   /* adds the port's streams, once it is asked */

#endif
