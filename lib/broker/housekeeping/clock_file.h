/* The file `clock` in the data directory: the broker's last reading of the wall clock. Both functions block; any thread. */
#ifndef CNK_HOUSEKEEPING_CLOCK_FILE_H
#define CNK_HOUSEKEEPING_CLOCK_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include <chronik/io.h>

typedef struct cnk_clock_reading {
    int64_t wall_ms;  /* Unix time */
    int64_t doubt_ms; /* for a file without the sizes of jumps: nothing expires by age for so long after it */
    int64_t lag_ms;   /* the sum of the jumps that are not trusted yet */
    int64_t first_lag_ms, first_jump_ms; /* the oldest part of that sum, and the clock just after its jump */
    int64_t last_jump_ms;                /* the clock just after the newest jump */
    int64_t set_back_ms;                 /* the clock just after it last jumped behind the trusted time; 0: never */
    int64_t caught_up_ms;                /* see clock.h */
} cnk_clock_reading;

/* False: the file is missing, unreadable or damaged. */
bool cnk_housekeeping_clock_read(const chronik_io *io, const char *dir, cnk_clock_reading *ret_reading);
/* Ignores failures: an old reading only delays retention after the next start. */
void cnk_housekeeping_clock_write(const chronik_io *io, const char *dir, const cnk_clock_reading *reading, bool syncs);

#endif
