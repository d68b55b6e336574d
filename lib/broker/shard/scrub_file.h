/* Reads and writes the data directory's file `scrub`. Both functions block. */
#ifndef CNK_SHARD_SCRUB_FILE_H
#define CNK_SHARD_SCRUB_FILE_H

#include <chronik/io.h>

enum { CNK_SCRUB_PLACES_MAX = 31 }; /* the next pass finds further ones */

typedef struct cnk_scrub_place {
    uint64_t stream; /* 0: the slot is free */
    int64_t offset;  /* at or before the stream's first known damage */
} cnk_scrub_place;

typedef struct cnk_scrub_record {
    int64_t ended_ms; /* Unix time of the last pass's end; 0: unknown */
    cnk_scrub_place damaged[CNK_SCRUB_PLACES_MAX];
} cnk_scrub_record;

/* Leaves the record untouched if the file is missing or damaged. */
void cnk_shard_scrub_file_read(const chronik_io *io, const char *dir, cnk_scrub_record *ret_record);
/* Writes the record durably. Returns 0 or the disk's error. */
int cnk_shard_scrub_file_write(const chronik_io *io, const char *dir, const cnk_scrub_record *record,
                               chronik_error *err);

#endif
