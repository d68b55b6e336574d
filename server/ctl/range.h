/* Reads the records between two offsets of a partition. */
#ifndef CTL_RANGE_H
#define CTL_RANGE_H

#include "admin.h"
#include "records.h"

typedef struct ctl_range_reader {
    const ctl *c;
    void (*take)(void *arg, const rd_kafka_message_t *m);
    void *arg;
    bool committed; /* leave out aborted records, and stop at an open transaction */
    bool lenient;   /* a damaged batch ends the read instead of the program */
    bool damaged;   /* the last read has ended so */
    int64_t most;   /* records of one read; 0: all */
    rd_kafka_t *rk; /* opened at the first read */
} ctl_range_reader;

/* Connects before the first read, and begins to catch signals (records.h). */
void ctl_range_open(ctl_range_reader *r, const char *topic);
/* Gives `take` the records from range->at to before range->end, and counts them. A failure ends the program. */
int64_t ctl_range_read(ctl_range_reader *r, const ctl_spot *range);
void ctl_range_close(ctl_range_reader *r);

#endif
