/* The options of paced seeds; see paced.h. */
#include "sim/paced.h"

#include "sim/io_state.h"
#include "storage/wal/internal.h"

bool sim_seed_is_paced(uint64_t seed) {
    if (seed >= UINT64_C(1000000000000000)) return seed % 29 >= 8;
    return seed >= SIM_PACED_SEEDS_FROM && seed < SIM_PACED_SEEDS_END;
}

static void sleep_ns(const chronik_io *io, uint64_t ns) { sim_pass(io->jobs, ns); }

void sim_paced_options(cnk_wal_options *wal, cnk_tier_options *tier) {
    if (wal->profile == CNK_WAL_OF_LIBRARY) wal->profile = CNK_WAL_OF_SINGLE_NODE;
    tier->has_lane = true;
    tier->sleep = sleep_ns;
    tier->stay_bytes = 64 << 10;
    tier->pressed_bytes = 50;
}

void sim_sized_options(uint64_t seed, cnk_wal_options *wal) {
    static const uint32_t file_ms[] = {0, 0, 2, 20, 6000};
    if (!sim_seed_is_paced(seed) || seed < SIM_SIZED_SEEDS_FROM || (seed >= SIM_PACED_SEEDS_END && seed % 29 < 15))
        return;
    wal->file_bytes *= 2;
    wal->budget_bytes *= 2;
    wal->first_file_bytes = seed % 3 == 0 ? 48 << 10 : 64 << 10;
    if (wal->profile != CNK_WAL_OF_LIBRARY) wal->file_ms = file_ms[seed % 5];
}

void sim_sized_opened(cnk_wal *wal) {
    if (wal->options.file_ms) wal->usual_bytes = cnk_wal_align_up(2 * wal->reserve_bytes);
}
