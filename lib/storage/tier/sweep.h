/* How one read goes through the sources of scattered packs. Any thread; the pack is in use and open. */
#ifndef CNK_TIER_SWEEP_H
#define CNK_TIER_SWEEP_H

#include "platform/io/reads.h"
#include "storage/tier/internal.h"

typedef struct tier_sweep { /* begins as zeros */
    bool entered;           /* the members below describe the pack at hand */
    bool shares;            /* it reads through windows */
    bool wastes;            /* a sorted pack would be read much faster */
    size_t reader;          /* among the stream's */
    uint64_t base;          /* the place of the source */
    uint64_t place, bytes;  /* of the last payload that it has come to; of all that it has read */
    uint64_t ahead_to;      /* the company will soon need the windows up to this place */
    uint64_t until;         /* the read ends at this place, in whatever pack; 0: not decided yet */
    cnk_rope_pages *window; /* a reference to the one at hand, or NULL */
    uint64_t window_start;
    bool is_held;  /* the read's rope has a reference too */
    uint8_t *room; /* unused memory of the read's rope */
    size_t room_len;
    struct { /* a reader without company: the pages of its next stretches, in memory of the rope */
        cnk_read reads[CNK_READS_MAX];
        size_t count, next;
    } together;
} tier_sweep;

/* Call before reading payloads at `pos` of any pack. Returns false if the read must end before them; never for a read's first ones. */
bool cnk_tier_sweep_advance(cnk_tier *t, tier_sweep *sweep, const tier_found *f, uint64_t pos, uint64_t len);
/* Returns true if the caller should name its next stretches, from the one that it has just advanced to, so that they are read together. */
bool cnk_tier_sweep_wants_stretches(const tier_sweep *sweep);
/* Names one of them. Returns false if it is not taken, and then no later one is. */
bool cnk_tier_sweep_add_stretch(tier_sweep *sweep, const cnk_pack *pack, uint64_t pos, uint64_t len, cnk_rope *rope);
/* Reads the stretches that were taken. Blocks. */
void cnk_tier_sweep_read_stretches(tier_sweep *sweep, const cnk_pack *pack);
/* Returns payloads that were read together, or payloads from a window, in memory of the rope. It shortens *len to the window's end.
 * Blocks. NULL: the caller has to read them. */
const uint8_t *cnk_tier_sweep_bytes(cnk_tier *t, tier_sweep *sweep, const cnk_pack *pack, uint64_t pos, size_t *len,
                                    cnk_rope *rope);
/* Call before the pack is given back. Notes how far the stream has come, and reads ahead for its company. Blocks. */
void cnk_tier_sweep_leave(cnk_tier *t, tier_sweep *sweep, const tier_found *f);
/* Notes that so many bytes were read from the pack for this stream alone. After a while, that has the packs sorted. */
void cnk_tier_sweep_alone(cnk_tier *t, const tier_found *f, uint64_t bytes);
/* Notes that compaction reads the section. Once it has read much of a scattered pack, that is sorted for its other streams. */
void cnk_tier_sweep_compacts_locked(const tier_section *x);

#endif
