/* The file `clock` in the data directory: the broker's last reading of the wall clock. Both functions block; any thread. */
#ifndef CNK_HOUSEKEEPING_CLOCK_FILE_H
#define CNK_HOUSEKEEPING_CLOCK_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include <chronik/io.h>

typedef struct cnk_clock_reading {
    int64_t wall_ms;  /* Unix time */
    int64_t doubt_ms; /* for so long after it the clock was not to be trusted */
} cnk_clock_reading;

/* False: the file is missing, unreadable or damaged. */
bool cnk_housekeeping_clock_read(const chronik_io *io, const char *dir, cnk_clock_reading *ret_reading);
/* Ignores failures: an old reading only delays retention after the next start. */
void cnk_housekeeping_clock_write(const chronik_io *io, const char *dir, const cnk_clock_reading *reading);

#endif
