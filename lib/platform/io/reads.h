/* Reads many pieces of one file together. A direct read waits for the device, which could serve dozens in about the same time.
 * Any thread that may block. */
#ifndef CNK_IO_READS_H
#define CNK_IO_READS_H

#include <stdbool.h>

#include <chronik/io.h>

enum { CNK_READS_MAX = 32 };

typedef struct cnk_read {
    void *buf;
    size_t len;
    uint64_t pos;
    bool is_whole; /* the result */
} cnk_read;

/* Reads at most CNK_READS_MAX pieces from a file of any disk. It reports no error: an ordinary read of a piece that is not whole
 * gives the reason. */
void cnk_disk_read_together(const chronik_io *io, chronik_file *file, cnk_read *reads, size_t count);

#endif
