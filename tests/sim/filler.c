/* Another program that fills the disk; see filler.h. */
#include "sim/filler.h"

#include <stdio.h>

#include "storage/wal/internal.h"

static struct { uint64_t fills, cuts, cuts_sealed, reliefs, crashes; } totals;

bool sim_seed_has_filler(uint64_t seed) { return seed >= SIM_FILLER_SEEDS_FROM && seed < SIM_FILLER_SEEDS_END; }

bool sim_seed_has_ballast(uint64_t seed) { return seed >= SIM_BALLAST_SEEDS_FROM && seed < SIM_FILLER_SEEDS_END; }

void sim_filler_options(cnk_rng *rng, cnk_wal_options *wal) {
    wal->file_bytes = (600 + cnk_rng_below(rng, 600)) << 10;
    wal->budget_bytes = wal->file_bytes * (4 + cnk_rng_below(rng, 4));
    wal->first_file_bytes = cnk_rng_chance(rng, 1, 3) ? 192 << 10 : CNK_WAL_SMALL_FILE_BYTES;
    wal->file_ms = cnk_rng_chance(rng, 1, 2) ? 6000 : 0;
    wal->profile = wal->file_ms > 0 && cnk_rng_chance(rng, 1, 2) ? CNK_WAL_OF_CLUSTER_NODE : CNK_WAL_OF_SINGLE_NODE;
}

static void leave_free(sim_disk *disk, uint64_t bytes) {
    sim_disk_space_set(disk, sim_disk_space(disk) - sim_disk_space_free(disk) + bytes);
}

/* A relief file needs twice its least size. */
void sim_filler_fill(sim_filler *filler) {
    const uint64_t for_relief = 8 * CNK_WAL_LEAST_FILE_BYTES;
    uint64_t bytes = cnk_rng_chance(filler->rng, 1, 2) ? 0 : cnk_rng_below(filler->rng, for_relief);
    if (cnk_rng_chance(filler->rng, 2, 5))
        bytes = for_relief + cnk_rng_below(filler->rng, filler->wal->options.file_bytes - for_relief);
    filler->is_greedy = bytes == 0 && cnk_rng_chance(filler->rng, 1, 2);
    leave_free(filler->disk, bytes);
    totals.fills++;
}

/* The next call is often the one that has just begun. */
static void aim_crash(sim_filler *filler) {
    if (!cnk_rng_chance(filler->rng, 1, 3)) return;
    sim_world_crash_in(filler->world, cnk_rng_chance(filler->rng, 1, 3) ? 1 : 1 + cnk_rng_below(filler->rng, 20));
    totals.crashes++;
}

static void watch_cut(sim_filler *filler, const cnk_wal_file *open) {
    if (filler->cut_uid && filler->cut_uid != open->uid) {
        filler->cut_uid = 0;
        totals.cuts_sealed++;
    }
    if (open->lent_bytes == 0) return;
    if (filler->loan_uid != open->uid) aim_crash(filler);
    filler->loan_uid = open->uid;
    const uint64_t size = (uint64_t)sim_disk_size(filler->disk, open->path);
    if (filler->cut_uid != open->uid && size < open->bytes) {
        filler->cut_uid = open->uid;
        totals.cuts++;
    }
}

static void watch_relief(sim_filler *filler, const cnk_wal_file *open) {
    cnk_wal_spare_kind kind;
    const cnk_wal_file *made = cnk_wal_spare_under_way(filler->wal, &kind);
    if (made && kind == SPARE_RELIEF && made->number != filler->relief_number) {
        filler->relief_number = made->number;
        aim_crash(filler);
    }
    if (open->number != filler->relief_number) return;
    filler->relief_number = 0;
    totals.reliefs++;
}

/* A crash would take a last file without that room for one that was cut short. */
static void check_footer_room(sim_filler *filler, const cnk_wal_file *open) {
    if (open->used + cnk_wal_file_room_needed(open, 0, 0) > (uint64_t)sim_disk_size(filler->disk, open->path))
        filler->violation = "the open file has no room for its footer";
}

static bool watch(void *arg) {
    sim_filler *filler = arg;
    const cnk_wal_file *open = cnk_wal_files_open(filler->wal);
    if (sim_world_dead(filler->world)) return true;
    if (filler->is_greedy) leave_free(filler->disk, 0);
    if (!open) return false;
    watch_cut(filler, open);
    watch_relief(filler, open);
    check_footer_room(filler, open);
    return false;
}

void sim_filler_run(sim_filler *filler, uint64_t ns) {
    const uint64_t until_ns = sim_world_now_ns(filler->world) + ns;
    (void)sim_world_run_until(filler->world, watch, filler, ns);
    const uint64_t now_ns = sim_world_now_ns(filler->world);
    if (now_ns < until_ns) sim_world_run(filler->world, until_ns - now_ns);
}

void sim_filler_print_totals(void) {
    if (totals.fills == 0) return;
    printf(
        "; %llu times filled, %llu open files cut, %llu of them sealed, %llu relief files opened, %llu crashes aimed",
        (unsigned long long)totals.fills, (unsigned long long)totals.cuts, (unsigned long long)totals.cuts_sealed,
        (unsigned long long)totals.reliefs, (unsigned long long)totals.crashes);
}
