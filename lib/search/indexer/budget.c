/* The budget is search.index.bytes. By default it is a quarter of the file system, and shrinks so that a tenth stays free for the log.
 * coverage.c drops the files that exceed it. Owner: shard 0's thread. */
#include "search/indexer/budget.h"

#include "search/indexer/jobs.h"

enum { BUDGET_SHARE = 4, FREE_SHARE = 10, FILES_LEAST = 4 /* fit the budget, which drops whole files */ };

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t excess(uint64_t a, uint64_t b) { return a > b ? a - b : 0; }

void cnk_indexer_budget_begin(cnk_indexer *x) {
    x->bytes_max = (uint64_t)cnk_conf_int(x->rt->conf, CNK_CONF_INDEX_BYTES);
    x->disk.elastic = x->bytes_max == 0;
    x->disk.room = x->brim_bytes = UINT64_MAX;
}

/* The index's directory comes with its first file. */
static int64_t measure_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    const chronik_io *io = x->rt->io;
    const char *dir = x->disk.used > 0 ? x->dir : cnk_conf_text(x->rt->conf, CNK_CONF_DATA_DIR);
    if (io->disk_ops->space(io->disk, dir, NULL, &x->disk.space)) x->disk.space = (chronik_disk_space){0};
    x->disk.measured_used = x->disk.used;
    return CHRONIK_JOB_DONE;
}

void cnk_indexer_budget_measure(cnk_indexer *x, void (*then)(cnk_indexer *x)) {
    cnk_indexer_job(x, CHRONIK_LANE_COMPUTE, measure_step, then);
}

void cnk_indexer_budget_set(cnk_indexer *x) {
    const chronik_disk_space space = x->disk.space;
    x->disk.due = false;
    x->disk.room = UINT64_MAX;
    x->disk.full = false;
    if (space.total_bytes == 0) return;
    const uint64_t reserve = space.total_bytes / FREE_SHARE;
    const uint64_t available = excess(space.usable_bytes + x->disk.measured_used + x->cache.disk_bytes, reserve);
    if (x->disk.elastic) x->bytes_max = least(space.total_bytes / BUDGET_SHARE, available) + 1;
    /* New splits may borrow half of the reserve, since an elastic budget then drops old ones. */
    x->disk.room = available > 0 ? excess(space.usable_bytes, x->disk.elastic ? reserve / 2 : reserve) : 0;
    x->disk.full = x->disk.room == 0;
    x->crowded |= x->disk.room == 0;
    if (x->bytes_max / 10 * 9 > x->disk.brim_budget) x->brim_bytes = UINT64_MAX;
}

/* Without the margin, a split that the budget has dropped would be built again for ever. */
bool cnk_indexer_budget_has_room(const cnk_indexer *x) {
    return x->bytes_max == 0 || x->bytes - x->spare_bytes < least(x->brim_bytes, x->bytes_max) / 10 * 9;
}

bool cnk_indexer_budget_has_spare(const cnk_indexer *x, uint64_t bytes) {
    return x->bytes_max == 0 || bytes <= excess(x->bytes_max / 10 * 9, x->bytes + x->disk.promised);
}

uint64_t cnk_indexer_budget_file_max(const cnk_indexer *x) {
    return least(excess(x->disk.room / 2, x->disk.promised), x->bytes_max ? x->bytes_max / FILES_LEAST : UINT64_MAX);
}
