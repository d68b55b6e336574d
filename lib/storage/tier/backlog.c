/* Finds and orders the backlog of backlog.h. */
#include "storage/tier/backlog.h"

#include "storage/tier/internal.h"

enum {
    FILES_MAX = 16,
    SMALL_PACKS_MAX = 24, /* merging leaves fewer */
    SMALL_BYTES = 1 << 20,
    GROUP_FILES_MAX = 128
};

static uint64_t bytes_of(cnk_tier *t, uint32_t file_seq) {
    cnk_wal_file *f = cnk_wal_file_pin(t->wal, file_seq);
    if (!f) return 0;

    const uint64_t bytes = cnk_wal_file_fill_of(f).used;
    cnk_wal_file_unpin(f);
    return bytes;
}

/* A file's pack takes the earlier entries of its streams along. So the last file of each group of small ones goes first. */
static void group_files(cnk_tier *t) {
    for (size_t first = 0, end; first < t->sealed_count; first = end) {
        uint64_t bytes = bytes_of(t, t->sealed[first]);
        for (end = first + 1; end < t->sealed_count && end - first < GROUP_FILES_MAX; end++) {
            bytes += bytes_of(t, t->sealed[end]);
            if (bytes > SMALL_BYTES || bytes > t->options.merge_bytes_max) break;
        }

        const uint32_t last = t->sealed[end - 1];
        memmove(t->sealed + first + 1, t->sealed + first, (end - first - 1) * sizeof *t->sealed);
        t->sealed[first] = last;
    }
}

static size_t small_packs(cnk_tier *t) {
    size_t count = 0;
    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) count += cnk_pack_bytes(CNK_CONTAINER(it, tier_pack, link)->pack) < SMALL_BYTES;
    cnk_tier_unlock(t);
    return count;
}

bool cnk_tier_backlog_take(cnk_tier *t) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < t->sealed_count; i++) bytes += bytes_of(t, t->sealed[i]);

    /* Merging waits for conversion, and a start does not wait for a few large files. */
    const bool merges = bytes <= FILES_MAX * SMALL_BYTES && small_packs(t) > SMALL_PACKS_MAX;
    if (t->sealed_count <= FILES_MAX && !merges) return false;

    group_files(t);
    t->pressure.files = 0; /* these files are no sign of load */
    t->pressure.until_ns = 0;
    return true;
}

/* Sorting, thinning out and compaction are no part of it. */
static bool tidies(const tier_job *j) {
    return j->what == JOB_DELETE || j->what == JOB_CATALOG ||
           (j->what == JOB_REWRITE && j->old_count > 1 && !j->spreads);
}

bool cnk_tier_backlog_lasts(cnk_tier *t) {
    if (t->retries > 0) return false;

    const bool collects =
        (t->phase == TIER_COLLECTING && tidies(&t->job)) || (t->side.state != SIDE_NONE && tidies(&t->side.job));
    return t->sealed_count > 0 || collects || t->cutting.busy || cnk_wal_is_freeing(t->wal);
}
