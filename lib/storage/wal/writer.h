/* The writer: the job that writes and syncs commits; writer.c draws its states. Private to the log.
 *
 * The functions need the log's mutex, unless they say otherwise. */
#ifndef CNK_WAL_WRITER_H
#define CNK_WAL_WRITER_H

#include "storage/wal/wal.h"

typedef struct cnk_wal_writer cnk_wal_writer;

cnk_wal_writer *cnk_wal_writer_new(cnk_wal *wal);
void cnk_wal_writer_free(cnk_wal_writer *writer);
void cnk_wal_writer_check(const cnk_wal *wal);

/* The end of the log, as recovery has found it. */
typedef struct cnk_wal_log_end {
    uint64_t file_uid, file_number, file_last_lsn; /* of the last file with blocks */
    uint32_t crc;                                  /* of the last block */
    uint64_t next_lsn;
    uint64_t rows_lsn, witnessed_lsn; /* the last block with rows; the last that something later proves */
} cnk_wal_log_end;

/* These two are for the opening thread. Call the second one once the log has its first file. */
void cnk_wal_writer_resume(cnk_wal *wal, const cnk_wal_log_end *end);
void cnk_wal_writer_probe_names(cnk_wal *wal);

/* ---- giving it work ---- */

/* Submits the job, unless it is under way. */
void cnk_wal_writer_wake(cnk_wal *wal);
/* Wakes it if it waits for a spare, or needs one to seal the open file. */
void cnk_wal_writer_spare_ready(cnk_wal *wal);
/* Has a witness written if the last burst has been over for CNK_WAL_WITNESS_MS. */
void cnk_wal_writer_witness_if_quiet(cnk_wal *wal, uint64_t now_ns);
/* For a port that drains: has its rows written, if it has any, and a witness at once. */
void cnk_wal_writer_drain(cnk_wal *wal, bool port_has_rows);
/* For a port that closes: frees its blocks in a commit that has found no space. */
void cnk_wal_writer_forget(cnk_wal_port *port);

/* ---- looking ---- */

/* What the commit under way will add to the open file. */
typedef struct cnk_wal_commit_size {
    uint64_t bytes;
    size_t blocks, rows;
} cnk_wal_commit_size;

cnk_wal_commit_size cnk_wal_writer_commit_size(const cnk_wal *wal);
bool cnk_wal_writer_is_idle(const cnk_wal *wal);
/* Returns the size of file that the next block needs if the writer has found none, or 0. */
uint64_t cnk_wal_writer_wanted_bytes(const cnk_wal *wal);
/* Returns true if such a file is still missing, so that accepted rows have nowhere to go. */
bool cnk_wal_writer_waits(const cnk_wal *wal);
/* Returns the newest durable block that has rows. */
uint64_t cnk_wal_writer_rows_lsn(const cnk_wal *wal);
/* Returns true if nothing on disk proves yet that this block was synced. */
bool cnk_wal_writer_needs_witness(const cnk_wal *wal);
/* Returns the job, which a test may step by hand. Needs no mutex. */
chronik_job *cnk_wal_writer_job(const cnk_wal *wal);

#endif
