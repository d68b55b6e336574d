/* Another program that fills the disk under a node's log. It also watches the log's answers: the cut of the open file, and the relief
 * file (lib/storage/wal/README.md, "Deletions on a full disk"). Crashes are aimed at both. */
#ifndef SIM_FILLER_H
#define SIM_FILLER_H

#include "sim/io_sim.h"
#include "storage/wal/wal.h"

enum { SIM_FILLER_SEEDS_FROM = 8000000, SIM_BALLAST_SEEDS_FROM = 8050000, SIM_FILLER_SEEDS_END = 8100000 };

/* One for each world. The caller sets the first four fields, and zeroes the others. */
typedef struct sim_filler {
    sim_disk *disk;
    sim_world *world;
    cnk_wal *wal;
    cnk_rng *rng;
    bool is_greedy;             /* it takes all space that becomes free */
    uint64_t loan_uid, cut_uid; /* the last file whose cut has begun, and the last one whose cut is done */
    uint64_t relief_number;     /* the relief file that is being made or is not open yet, or 0 */
    const char *violation;      /* a rule that the log has broken, or NULL */
} sim_filler;

bool sim_seed_has_filler(uint64_t seed);
bool sim_seed_has_ballast(uint64_t seed); /* some of those */
/* Sets a node's options, with files that are large enough to be worth a relief file. */
void sim_filler_options(cnk_rng *rng, cnk_wal_options *wal);

/* Takes or gives back space, so that none is free, or less than one file of the log. */
void sim_filler_fill(sim_filler *filler);
/* As sim_world_run, and looks at the log after each event. The world may die. */
void sim_filler_run(sim_filler *filler, uint64_t ns);
/* Prints the counts of all worlds, if there were any. */
void sim_filler_print_totals(void);

#endif
