/* The node's account of disk space, and the rule by which the tier reclaims it.
 *
 * Rule: reclaimable and held bytes may stay only while they fit into the spare space. So whatever warns of a low disk, or deletes
 * early because of one, counts them as free. README.md has the figures. */
#ifndef CNK_TIER_SPACE_H
#define CNK_TIER_SPACE_H

#include "storage/tier/tier.h"

typedef struct cnk_space_account {
    uint64_t live_bytes;        /* of packs and the WAL, without the next two */
    uint64_t reclaimable_bytes; /* deleted entries and padding, which the tier frees by rewriting or deleting packs */
    uint64_t held_bytes;        /* the same, and deleted files, while a backup or an upload reads them */
    uint64_t expected_bytes;    /* that become free without any further deletion, if the disk needs them */
    uint64_t lacking_bytes;     /* the free space without which no pack can be rewritten; 0: it is there */
    bool is_reclaiming;
} cnk_space_account;

typedef enum cnk_space_need {
    CNK_SPACE_NOT_NEEDED,
    CNK_SPACE_WANTED, /* the disk has no spare space */
    CNK_SPACE_URGENT  /* more is held than free */
} cnk_space_need;

/* Returns the account. It visits each pack. Any thread; a NULL tier gives zeros. */
cnk_space_account cnk_tier_space_account(cnk_tier *tier);
/* Returns whether the disk is known to have no spare space. Any thread. */
bool cnk_tier_space_is_short(const cnk_tier *tier);
/* Returns how much the disk needs the held bytes. Any thread. */
cnk_space_need cnk_tier_space_need(cnk_tier *tier);
/* Returns whether packs are being rewritten for a nearly full disk. A new upload would hold the old ones. Any thread, and quick. */
bool cnk_tier_space_is_being_made(const cnk_tier *tier);
/* Reports the disk's space, so that an idle tier gives way to other programs too. Home's thread. */
void cnk_tier_space_report(cnk_tier *tier, const chronik_disk_space *space);

#endif
