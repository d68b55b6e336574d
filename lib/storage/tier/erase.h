/* The tier's part of an erasure (lib/broker/erase): it writes all packs anew that may have bytes of deleted records.
 *
 *     find each log's border, and trim to it ─► the WAL's older files are gone ─► note the trims ─► begin ─► progress … ─► end
 *
 * The home port's thread, unless a comment says otherwise. */
#ifndef CNK_TIER_ERASE_H
#define CNK_TIER_ERASE_H

#include "storage/tier/tier.h"

typedef struct cnk_tier_border {
    uint64_t first_index; /* all entries before it lie before the offset */
    bool splits_batch;    /* the batch that has the offset begins before it */
    int64_t batch_end;    /* if so, the offset after that batch */
} cnk_tier_border;

/* Finds the offset in packs or segments. ENOTFOUND: none has it. Else the errors of a read. Blocks; any thread. */
int cnk_tier_erase_border(cnk_tier *tier, uint64_t group, int64_t offset, chronik_error *err,
                          cnk_tier_border *ret_border);
/* Notes a trim like cnk_tier_stream_trimmed, but even the smallest trim, and with the bytes before the border that was
 * found last. Returns false without memory. The port's thread. */
bool cnk_tier_erase_trimmed(cnk_tier_port *port, const cnk_wal_stream *stream);

typedef struct cnk_tier_erasure {
    uint64_t below;       /* it covers the packs with lower numbers; 0: it has not looked at them yet */
    uint64_t left;        /* packs that are still to go */
    uint64_t failed;      /* packs that stay: they are damaged, or there was no room to write them anew */
    uint64_t failed_pack; /* the number of one of these */
} cnk_tier_erasure;

/* Begins an erasure: the tier marks the packs that may have deleted records, and writes them anew. */
void cnk_tier_erase_begin(cnk_tier *tier);
/* Counts the marked packs that are still to go, and those that have failed. */
cnk_tier_erasure cnk_tier_erase_progress(cnk_tier *tier);
/* Ends the erasure, whether packs are left or not. */
void cnk_tier_erase_end(cnk_tier *tier);

/* Counts the streams that have live sections although `is_wanted` denies their group. That runs with the tier's mutex held. */
size_t cnk_tier_erase_unwanted(cnk_tier *tier, bool (*is_wanted)(const void *arg, uint64_t group), const void *arg);

typedef struct cnk_tier_strays {
    size_t count;   /* files with numbers below the limit that belong to no pack in use */
    uint64_t first; /* the number of one of these */
} cnk_tier_strays;
/* Lists the directory. Blocks; any thread. ENOMEM, EIO. */
int cnk_tier_erase_strays(cnk_tier *tier, uint64_t below, chronik_error *err, cnk_tier_strays *ret_strays);

#endif
