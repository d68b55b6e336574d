/* Seeds whose storage has all options of a node on its own threads: the pace, the lane for packs, and files that stay under pressure.
 * Other seeds have none of these. */
#ifndef SIM_PACED_H
#define SIM_PACED_H

#include "storage/tier/tier.h"

enum { SIM_PACED_SEEDS_FROM = 9000000, SIM_SIZED_SEEDS_FROM = 9500000, SIM_PACED_SEEDS_END = 10000000 };

bool sim_seed_is_paced(uint64_t seed); /* that range, and most seeds of `make hunt` */
void sim_paced_options(cnk_wal_options *wal, cnk_tier_options *tier);

/* In the upper half of that range, and in some seeds of `make hunt`, files begin small and follow the load. Call this last. */
void sim_sized_options(uint64_t seed, cnk_wal_options *wal);
/* Lowers the usual size of an open log's files. Simulated files are below the real one, so their load would change nothing. */
void sim_sized_opened(cnk_wal *wal);

#endif
