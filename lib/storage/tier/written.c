/* Counts the bytes of written.h. */
#include "storage/tier/written.h"

#include "storage/tier/internal.h"

const char *cnk_tier_cause_name(cnk_tier_cause cause) {
    static const char *const names[CNK_TIER_CAUSES] = {
        [CNK_CAUSE_CONVERSION] = "conversion", [CNK_CAUSE_MERGING] = "merging",  [CNK_CAUSE_SPREADING] = "spreading",
        [CNK_CAUSE_THINNING] = "thinning",     [CNK_CAUSE_SORTING] = "sorting",  [CNK_CAUSE_ERASURE] = "erasure",
        [CNK_CAUSE_COMPACTION] = "compaction", [CNK_CAUSE_SNAPSHOT] = "snapshot"};
    return names[cause];
}

uint64_t cnk_tier_written_bytes(cnk_tier *t, cnk_tier_cause cause) { return atomic_load(&t->written_bytes[cause]); }

static cnk_tier_cause cause_of(const tier_job *j) {
    if (j->what == JOB_CONVERT) return CNK_CAUSE_CONVERSION;
    if (j->what == JOB_CLEAN) return CNK_CAUSE_COMPACTION;
    if (j->what == JOB_TAKE) return CNK_CAUSE_SNAPSHOT;

    CNK_ASSERT(j->what == JOB_REWRITE);
    if (j->spreads) return CNK_CAUSE_SPREADING;
    if (j->erases) return CNK_CAUSE_ERASURE;
    if (j->sorts) return CNK_CAUSE_SORTING;
    return j->old_count > 1 ? CNK_CAUSE_MERGING : CNK_CAUSE_THINNING;
}

void cnk_tier_written_add(const tier_job *j, uint64_t bytes) {
    atomic_fetch_add(&j->tier->written_bytes[cause_of(j)], bytes);
}
