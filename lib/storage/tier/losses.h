/* Tells a backup or a scrub which records the packs have lost. Any thread. */
#ifndef CNK_TIER_LOSSES_H
#define CNK_TIER_LOSSES_H

#include "storage/tier/tier.h"

/* Both functions run with the tier's mutex held. */
typedef struct cnk_tier_loss_visitor {
    /* Gets the description of a missing pack with wanted entries, perhaps repeatedly. Returns true if the caller has a copy. */
    bool (*missed)(void *arg, const cnk_pack *pack);
    /* Gets the last index of wanted entries that these copies may lack too. */
    void (*hole)(void *arg, uint64_t stream, uint64_t last_index);
    void *arg;
} cnk_tier_loss_visitor;

/* Visits the holes of all attached streams. */
void cnk_tier_losses_visit(cnk_tier *t, const cnk_tier_loss_visitor *visitor);
/* Reads the live sections of a pack that is in use, and checks every CRC. Blocks. ECORRUPT, EIO, ENOMEM. */
int cnk_tier_pack_verify(cnk_tier *t, cnk_pack *pack, chronik_error *err);

typedef struct cnk_tier_range_check {
    uint64_t stream;
    uint64_t next_index, last_index; /* of the entries that are left */
    int64_t next_offset;             /* no entry that is left begins before it */
} cnk_tier_range_check;

/* Checks the CRCs of the range's next entries, and advances it to the first one that is unchecked or damaged. Unlike a
 * reader, it causes no sorting of scattered packs. Blocks. ECORRUPT, EIO, ENOMEM. */
int cnk_tier_range_check_step(cnk_tier *t, cnk_tier_range_check *range, uint32_t bytes_max, chronik_error *err,
                              uint64_t *ret_bytes);
/* Returns the first index of the stream's last section that begins before this offset, or 1. */
uint64_t cnk_tier_index_before(cnk_tier *t, uint64_t stream, int64_t offset);
/* Returns the directory of the packs. */
const char *cnk_tier_dir(const cnk_tier *t);

#endif
