/* For the other members this is a crash of the replica, after which it has heard of a later term. Raft allows both. */
#include "replication/replica/term.h"

#include "replication/replica/internal.h"

int cnk_replica_raise_term(cnk_replica *r, uint32_t term_floor) {
    if (r->halted || cnk_wal_stream_state(r->stream)->term >= term_floor) return 0;
    if (term_floor >= CHRONIK_RAFT_TERM_MAX - 1) return CHRONIK_ETOOLARGE;
    const int rc = cnk_wal_vote(r->stream, term_floor, 0);
    if (rc != 0) return rc;
    cnk_replica_raft_restart(r);
    return r->peers ? 0 : cnk_replica_start(r, term_floor, NULL); /* in a group, the next tick makes the core */
}
