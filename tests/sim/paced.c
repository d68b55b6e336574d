/* The options of paced seeds; see paced.h. */
#include "sim/paced.h"

#include "sim/io_state.h"

bool sim_seed_is_paced(uint64_t seed) {
    if (seed >= UINT64_C(1000000000000000)) return seed % 29 >= 8;
    return seed >= SIM_PACED_SEEDS_FROM && seed < SIM_PACED_SEEDS_END;
}

static void sleep_ns(const chronik_io *io, uint64_t ns) { sim_pass(io->jobs, ns); }

void sim_paced_options(cnk_wal_options *wal, cnk_tier_options *tier) {
    wal->is_emptied = wal->paces = true;
    if (!tier) return;
    tier->has_lane = true;
    tier->sleep = sleep_ns;
    tier->stay_bytes = 64 << 10;
    tier->pressed_bytes = 50;
}
