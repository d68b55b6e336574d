/* The gap that a recovery leaves in a partition's offsets, for the library and the programs. log/leap.c writes it. */
#ifndef CNK_BASE_OFFSET_GAP_H
#define CNK_BASE_OFFSET_GAP_H

#include <stdint.h>

/* A gap consists of empty batches with so many offsets each. Readers recognize a loss by that length. */
#define CNK_OFFSET_GAP (INT32_C(1) << 30)

/* Every recovery that leaves a gap prints this. */
#define CNK_OFFSET_GAP_ADVICE                                                                                          \
    "Spark and Faust stall at the gap in the offsets. Run each Spark job once without maxOffsetsPerTrigger. For "      \
    "Faust, write a tombstone for an unused JSON key to each partition of its changelogs. See \"The offset gap\" in "  \
    "chronik-recovery(7)"

#endif
