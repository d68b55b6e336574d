/* The messages of COPY TO STDOUT in the binary format. No state; any thread. */
#ifndef CNK_PGWIRE_COPY_H
#define CNK_PGWIRE_COPY_H

#include "sql/pgwire/message.h"

/* Writes CopyOutResponse. */
void cnk_pgwire_copy_begin(cnk_writer *to, size_t column_count);
/* Writes whole DataRow messages with binary values as CopyData. `is_first`: no row has been written yet. */
void cnk_pgwire_copy_rows(cnk_writer *to, const uint8_t *rows, size_t len, bool is_first);
/* Writes the trailer and CopyDone. `is_first` is as above. */
void cnk_pgwire_copy_end(cnk_writer *to, bool is_first);

#endif
