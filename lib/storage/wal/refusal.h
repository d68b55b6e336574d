/* Says why the log refuses appends. Any thread. */
#ifndef CNK_WAL_REFUSAL_H
#define CNK_WAL_REFUSAL_H

#include "storage/wal/wal.h"

/* Explains the error `code` of an append, in `ret_why`, and returns the code for the host. A fence keeps EFENCED, and gets its
 * cause as the text. ENOSPC becomes EIO if the next file could not be made for another reason than space. Other codes get their
 * usual text. */
int cnk_wal_refusal(cnk_wal *wal, int code, chronik_error *ret_why);

/* Returns the free bytes with which a full log goes on. Any thread. */
uint64_t cnk_wal_space_needed(cnk_wal *wal);

/* Returns true if even rows without data wait for space on the disk. Any thread. */
bool cnk_wal_is_stalled(cnk_wal *wal);

#endif
