/* The messages of COPY TO STDOUT in the binary format and in CSV. No state; any thread. */
#ifndef CNK_PGWIRE_COPY_H
#define CNK_PGWIRE_COPY_H

#include "sql/pgwire/command.h"

/* Writes CopyOutResponse, and the header of CSV. `columns` is a list of rows.h. */
void cnk_pgwire_copy_begin(cnk_writer *to, const pgwire_command *c, const cnk_writer *columns);
/* Writes whole DataRow messages as CopyData. `is_first`: no row has been written yet. */
void cnk_pgwire_copy_rows(cnk_writer *to, const pgwire_command *c, const uint8_t *rows, size_t len, bool is_first);
/* Writes the trailer and CopyDone. `is_first` is as above. */
void cnk_pgwire_copy_end(cnk_writer *to, const pgwire_command *c, bool is_first);

#endif
