/* See tiered.h. */
#include "broker/shard/tiered.h"

int64_t cnk_shard_tiered_local_start(const cnk_partition *p) {
    const int64_t start = cnk_log_start(cnk_replica_log(p->replica));
    return p->manifest ? cnk_tier_local_start(p->shard->broker->options.tier, p->stream, start) : start;
}

int64_t cnk_shard_tiered_stored_end(const cnk_partition *p) {
    for (size_t n = p->manifest ? p->manifest->count : 0; n > 0; n--)
        if (p->manifest->segments[n - 1].entry == 0) return p->manifest->segments[n - 1].segment.section.end_offset;
    return -1;
}

/* Replicas begin at the same record, but not at the same entry: each cuts where its own packs end. So the leader that uploaded may have passed
 * over entries that this replica still wants. They would keep its packs from going, and a copy would miss them.
 * A cut also stops short of a page that it reaches into. It goes on here when the page is unfolded, and no follower needs it. */
int cnk_shard_tiered_pass_gap(const cnk_partition *p) {
    const cnk_manifest *m = p->manifest;
    const int64_t start = cnk_log_start(cnk_replica_log(p->replica));
    const uint64_t needed = m && m->folded_index > 0 ? cnk_replica_first_needed(p->replica) : UINT64_MAX;
    uint64_t first = 0, end = cnk_replica_first_index(p->replica);
    for (size_t n = 0; m && n < m->count && m->segments[n].entry == 0; n++) {
        const cnk_pack_section *x = &m->segments[n].segment.section;
        if (x->first_offset > start) break;
        if (x->first_index > end) first = x->first_index;
        if (x->last_index >= end) end = x->last_index + 1;
        if (x->end_offset <= start && x->last_index <= m->folded_index && end <= needed) first = end;
    }
    return cnk_replica_trim_entries(p->replica, first);
}
