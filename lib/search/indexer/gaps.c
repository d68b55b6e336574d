/* A gap has neither a split nor a work. Gaps are indexed from the newest back, a run at a time.
 *
 * The gap at a partition's end is its tail. Every search scans all tails of a topic, so they share one limit. A tail is indexed once it has
 * outgrown its share, or is a minute old. Owner: shard 0's thread. */
#include "search/indexer/gaps.h"

#include "search/indexer/budget.h"
#include "search/indexer/coverage.h"

enum {
    TOPIC_TAILS = 4,       /* a topic's tail is so many times cnk_index_tail_bytes */
    TAIL_SHARES_MAX = 256, /* more partitions make a share no smaller */
    RECORD_BYTES_GUESS = 256
};

uint64_t cnk_indexer_tail_share(size_t partitions) {
    if (partitions <= TOPIC_TAILS) return cnk_index_tail_bytes;
    return cnk_index_tail_bytes * TOPIC_TAILS / (partitions < TAIL_SHARES_MAX ? partitions : TAIL_SHARES_MAX);
}

bool cnk_indexer_tail_is_old(const index_part *part) {
    return part->tail_due_ns && part->visited_ns >= part->tail_due_ns;
}

/* Of the claims that begin below the offset, the last; empty: there is none. */
static cnk_offsets claim_before(const index_part *part, int64_t offset) {
    cnk_offsets last = {0, 0};
    CNK_LIST_EACH (l, &part->works) {
        const cnk_offsets claim = CNK_CONTAINER(l, index_work, claim)->offsets;
        if (claim.from < offset && claim.to > last.to) last = claim;
    }
    return last;
}

bool cnk_indexer_is_claimed(const index_part *part, cnk_offsets offsets) {
    return claim_before(part, offsets.to).to > offsets.from;
}

/* The same of claims and splits together. */
static cnk_offsets taken_before(const index_part *part, int64_t offset) {
    const size_t before = cnk_indexer_before(part->view, offset);
    const cnk_offsets claim = claim_before(part, offset);
    const cnk_offsets *split = before > 0 ? &part->view->at[before - 1]->place.offsets : &claim;
    return split->to > claim.to ? *split : claim;
}

static bool check_tail_due(const cnk_indexer *x, index_part *part, uint64_t offsets) {
    if (!part->tail_due_ns) part->tail_due_ns = part->visited_ns + cnk_indexer_visit_ms() * 1000000u;
    if (!cnk_indexer_budget_has_room(x) && !part->fresh) return false;
    return part->record_bytes == 0 || offsets >= part->tail_bytes / part->record_bytes || cnk_indexer_tail_is_old(part);
}

bool cnk_indexer_gap(const cnk_indexer *x, index_part *part, cnk_offsets *ret) {
    const uint64_t each = part->record_bytes ? part->record_bytes : RECORD_BYTES_GUESS;
    /* Compaction and recoveries leave many offsets without a record. */
    const uint64_t full = cnk_indexer_scale(x->rt, cnk_index_run_bytes) / each * 9 / 10 + 1,
                   wider = part->empty_offsets * 4;
    const uint64_t run = wider > full ? wider : full;
    /* The store may have splits of what it has, until a listing has told. */
    const int64_t start = part->list_due && x->stored_end > x->start ? x->stored_end : x->start;
    if (part->record_bytes == 0 && !cnk_list_empty(&part->works)) return false; /* the first build measures records */
    for (int64_t high = x->end; high > start;) {
        const cnk_offsets taken = taken_before(part, high);
        const int64_t low = taken.to > start ? taken.to : start;
        const uint64_t offsets = high > low ? (uint64_t)(high - low) : 0;
        if (offsets > 0 && (high == x->end ? check_tail_due(x, part, offsets) : cnk_indexer_budget_has_room(x))) {
            *ret = (cnk_offsets){offsets > run ? high - (int64_t)run : low, high};
            return true;
        }
        high = taken.from;
    }
    return false;
}
