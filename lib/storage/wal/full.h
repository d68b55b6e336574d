/* Finds out that only a trim can make room for refused data, in a log with one port whose files nobody converts.
 *
 * A refusal wakes the log's jobs. So nothing is certain until the log has come to rest, and then refuses as much again. The first
 * time, the log forgets the refused size: while it wants a large file that the budget forbids, it makes no usual one, which may
 * help. If it comes to rest again without a new file or row, it is full.
 *
 * Owner: the port's thread. */
#ifndef CNK_WAL_FULL_H
#define CNK_WAL_FULL_H

#include "storage/wal/wal.h"

typedef struct cnk_wal_fullness {
    enum { CNK_WAL_NOT_FULL, CNK_WAL_YIELDING, CNK_WAL_YIELDED, CNK_WAL_FULL } state;
    uint64_t need;              /* the size of the file that the refused data wanted */
    uint64_t rows, next_number; /* the state holds until the port has more rows, or the log more files */
    uint64_t resting_need;      /* the wanted size before this attempt; 0: the log was not at rest */
} cnk_wal_fullness;

/* Returns true if the budget is spent, data was refused, and no commit, seal, checkpoint or job is under way or due. */
bool cnk_wal_is_at_rest(cnk_wal_port *port);

/* Call it before each attempt to append. `dense`: compaction can free no file. Returns false if the attempt must be put off for a
 * moment, because the background job has not seen yet that the size is forgotten. */
bool cnk_wal_fullness_begin(cnk_wal_fullness *fullness, cnk_wal_port *port, bool dense);
/* Call it after an attempt has got EAGAIN. Returns true if the log is full. */
bool cnk_wal_fullness_refused(cnk_wal_fullness *fullness, cnk_wal_port *port);

#endif
