/* Seeds whose storage has all options of a node on its own threads: the pace, the lane for packs, and files that stay under pressure.
 * Other seeds have none of these. */
#ifndef SIM_PACED_H
#define SIM_PACED_H

#include "tier/tier.h"

enum { SIM_PACED_SEEDS_FROM = 9000000, SIM_PACED_SEEDS_END = 10000000 };

bool sim_seed_is_paced(uint64_t seed);                                /* that range, and most seeds of `make hunt` */
void sim_paced_options(cnk_wal_options *wal, cnk_tier_options *tier); /* tier: may be NULL */

#endif
