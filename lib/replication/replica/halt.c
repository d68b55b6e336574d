/* A sole voter that may have lost entries has nobody to get them from. So its owner halts it: it has no core, and neither leads nor follows.
 *
 * Write order, when the entries are given up
 *
 *     a vote in a much later term → the batches that leave offsets out → its configuration, if that was lost → Raft's core anew
 *
 * Crash rule: the owner remembers the halt until those batches are durable. To leave offsets out twice does no harm.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "replication/replica/internal.h"

static bool votes_alone(const cnk_replica *r) {
    const cnk_replica_config *config = cnk_replica_config_of(r);
    return config->old.count == 0 && config->new_.count == 1 &&
           cnk_replica_member(&config->new_.voter[0]) == cnk_replica_member(&r->shard->options.self);
}

bool cnk_replica_halt(cnk_replica *r, bool was_sole) {
    if (r->role == CNK_ROLE_OFFLINE || !(was_sole || votes_alone(r))) return false;

    r->halted = true;
    cnk_unsure_end(r);
    if (r->raft) cnk_replica_raft_restart(r);
    return true;
}

bool cnk_replica_is_halted(const cnk_replica *r) { return r->halted; }

int cnk_replica_leap(cnk_replica *r, cnk_log_recovery recovery, bool leaves_gaps) {
    if (recovery.term >= CHRONIK_RAFT_TERM_MAX) return CHRONIK_ETOOLARGE;

    const cnk_replica_config alone = {.new_ = {1, {r->shard->options.self}}};
    int rc = cnk_replica_leap_room(r, recovery);
    if (rc == 0) rc = cnk_wal_vote(r->stream, recovery.term, cnk_replica_member(&r->shard->options.self));
    if (rc == 0 && leaves_gaps) rc = cnk_log_leap(r->log, recovery, recovery.term);
    if (rc == 0 && !votes_alone(r)) rc = cnk_replica_append_config(r, &alone, recovery.term);

    cnk_replica_raft_restart(r);
    return rc;
}

int cnk_replica_leap_room(const cnk_replica *r, cnk_log_recovery recovery) {
    const uint64_t gaps = cnk_log_leap_count(cnk_wal_stream_state(r->stream)->last_term, recovery);
    return cnk_wal_port_room(r->shard->port, gaps * CNK_BATCH_HEADER_BYTES + (gaps + 2) * CNK_WAL_ENTRY_BYTES);
}

/* The gaps keep the old term, so a reader of lost records is not told of a truncation. The vote after them shows that they are
 * there: without it, the next start would write them again. */
int cnk_replica_leap_restored(cnk_replica *r, uint32_t restores) {
    const cnk_log_recovery recovery = {.term = restores << CNK_LOG_RESTORE_BITS, .restores = restores};
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    if (state->term >= recovery.term) return 0;

    const int rc = cnk_log_leap(r->log, recovery, state->last_term);
    return rc ? rc : cnk_wal_vote(r->stream, recovery.term, cnk_replica_member(&r->shard->options.self));
}

int cnk_replica_resume(cnk_replica *r, uint32_t term_floor, bool follows) {
    r->halted = false;
    if (cnk_list_linked(&r->group_node)) return 0; /* its next tick makes the core */
    const bool alone = cnk_replica_sole(r) && r->past_count == 0;
    const int rc =
        follows && alone ? cnk_replica_raft_make(r, term_floor, NULL) : cnk_replica_start(r, term_floor, NULL);
    r->halted = rc != 0 && r->raft == NULL;
    return r->halted ? rc : 0;
}
