/* With a voter down, every majority may need a member that lacks entries and has no room for them. Those entries may be committed,
 * so only a replica that has them can lead. It commits nothing, and no trim either, since a trim is an entry behind the data.
 *
 *  - The leader stays in office, and serves the records that it knows to be committed.
 *  - The full member deletes as soon as a trim is proposed. It can then take the entries, and the trim commits as usual.
 *
 * The member deletes only committed records, and only those that a client or retention has asked to delete. If the trim's entry is
 * truncated after all, it has lost them a while before the others. Elections and commits follow Raft's rules throughout.
 *
 * Owner: the shard's thread. */
#include "replication/replica/blocked.h"

#include "replication/replica/internal.h"

enum {
    BLOCKED_LOOKS = 3, /* a full member acknowledges entries without data sooner */
    OVERDUE_TICKS = 100
};

void cnk_replica_blocked_look(cnk_replica *r, bool needs_full_member) {
    if (!needs_full_member || !cnk_replica_leads(r)) r->blocked.looks = 0;
    if (!needs_full_member || !cnk_replica_leads(r) || r->blocked.looks == BLOCKED_LOOKS) return;

    r->blocked.looks++;
    if (r->blocked.looks == BLOCKED_LOOKS && r->events->blocked) r->events->blocked(r->arg, r);
}

bool cnk_replica_is_blocked(const cnk_replica *r) { return r->blocked.looks == BLOCKED_LOOKS; }

bool cnk_replica_may_trim(const cnk_replica *r) { return r->role == CNK_ROLE_LEADER || cnk_replica_is_blocked(r); }

int64_t cnk_replica_start_for_full(const cnk_replica *r) {
    const int64_t start = cnk_log_start(r->log);
    return cnk_replica_is_blocked(r) && r->blocked.trim_to > start ? r->blocked.trim_to : start;
}

bool cnk_replica_trim_is_overdue(const cnk_replica *r) {
    return cnk_replica_is_blocked(r) && r->now - r->blocked.trim_tick >= OVERDUE_TICKS;
}
