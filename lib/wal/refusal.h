/* Says why the log refuses appends. Any thread. */
#ifndef CNK_WAL_REFUSAL_H
#define CNK_WAL_REFUSAL_H

#include "wal/wal.h"

/* Explains the error `code` of an append, in `ret_why`, and returns the code for the host. A fence keeps EFENCED, and gets its
 * cause as the text. ENOSPC becomes EIO if the next file could not be made for another reason than space. Other codes get their
 * usual text. */
int cnk_wal_refusal(cnk_wal *wal, int code, chronik_error *ret_why);

#endif
