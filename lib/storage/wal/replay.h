/* Builds the streams from a log's rows when it is opened: replay.c. */
#ifndef CNK_WAL_REPLAY_H
#define CNK_WAL_REPLAY_H

#include "storage/wal/internal.h"

typedef struct cnk_wal_replay {
    cnk_wal *wal;
    chronik_error *err;
    uint64_t checkpoint_lsn; /* of the checkpoint that names the first streams; 0: there is none */
    cnk_map dropped;
} cnk_wal_replay;

int cnk_wal_replay_stream(cnk_wal_replay *r, uint64_t id, cnk_wal_stream **ret_stream); /* a new one */
int cnk_wal_replay_row(cnk_wal_replay *r, cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn, bool damaged);
int cnk_wal_replay_end(cnk_wal_replay *r); /* all streams are whole: lists them, by id */

/* ECORRUPT, and says so. */
int cnk_wal_replay_corrupt(cnk_wal_replay *r, const cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn,
                           const char *what);

#endif
