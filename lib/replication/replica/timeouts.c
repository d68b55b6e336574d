/* Raft elects nobody while answers take longer than the election timeout, and a leader steps down before its entries have arrived. 
 *
 * Nodes measure their fsyncs and pauses (delays.h). A group's timeout covers a round trip of its fastest majority at once, up to
 * TIMEOUT_TICKS_MAX. Its clock is slowed for that, so a timeout that is running follows each change.
 *
 * The network's delay shows only in the answers. So the timeout of all groups of the shard doubles when one group meets a late answer twice:
 *
 *  - a vote comes after more than half of the timeout, and there is still no leader;
 *  - a follower answers a leader that has timed out meanwhile.
 *
 * A member that is handed the lead takes the leader's timeout, if that is longer.
 *
 * Silence alone changes nothing, so a node that has died is replaced as fast as ever. The timeout halves after each minute without a late
 * answer or a slow commit. Heartbeats keep their pace. Clocks never affect Raft's safety.
 *
 * Owner: the shard's thread. */
#include "replication/replica/timeouts.h"

#include "replication/raft/slowdown.h"
#include "replication/replica/internal.h"

enum {
    DOUBLINGS_MAX = 4,
    CALM_TICKS = 1200,
    TIMEOUT_TICKS_MAX =
        320, /* twice the longest timeout that a heartbeat can tell; diverge.c waits for eight of those */
};

static uint32_t clock_of(const cnk_replica *r) { return r->now == 0 ? 0 : r->now - r->skipped; }

static uint32_t timeout_of(const cnk_replica *r) {
    return r->shard->raft.election_ticks * (r->timeouts.slowdown ? r->timeouts.slowdown : 1u);
}

/* Heartbeats and pre-votes need no disk, so a dead leader is missed as soon as ever. A vote needs this node's disk, too. */
static uint32_t awaited_fsync_ms(const cnk_replica *r, uint32_t majority_ms) {
    const cnk_wal_state *log = cnk_wal_stream_state(r->stream);
    chronik_raft_status now = {0};
    chronik_raft_status_get(r->raft, &now);
    if (now.role == CHRONIK_RAFT_ROLE_LEADER) return majority_ms;
    if (now.role == CHRONIK_RAFT_ROLE_PRECANDIDATE || log->term <= log->last_term) return 0;

    const uint32_t own_ms = cnk_replica_node_delay(r->shard, r->shard->options.self.node).fsync_ms;
    return own_ms > majority_ms ? own_ms : majority_ms;
}

static uint32_t slowdown_of(const cnk_replica *r) {
    cnk_delay delay = cnk_replica_majority_delay(r);
    delay.fsync_ms = awaited_fsync_ms(r, delay.fsync_ms);

    const uint64_t factor = 1 + cnk_delay_round_trip_ms(delay) / cnk_replica_shard_election_ms(r->shard);
    const uint32_t most = (uint32_t)TIMEOUT_TICKS_MAX / r->shard->raft.election_ticks;
    return factor < most ? (uint32_t)factor : most;
}

void cnk_timeouts_slow_down(cnk_replica *r) {
    r->timeouts.slowdown = (uint8_t)(r->shard->delays.any_slow && r->raft ? slowdown_of(r) : 1);
    if (r->timeouts.slowdown == 1) return;

    cnk_raft_slow_down(r->raft, r->now - r->skipped, r->timeouts.slowdown);
    if (r->role >= CNK_ROLE_ELECTED) r->shard->timeouts.slowed_tick = r->now;
}

/* A follower with a diverged log concludes from a leader's time in office that it has a majority. So heartbeats tell the longest timeout
 * until a slowed leader without one has stepped down. */
unsigned cnk_timeouts_doublings_told(const cnk_replica *r, const chronik_raft_message *m) {
    const bool was_slowed = m->type == CHRONIK_RAFT_HEARTBEAT && r->shard->timeouts.slowed_tick != 0;
    return was_slowed ? DOUBLINGS_MAX : r->shard->timeouts.doublings;
}

uint32_t cnk_replica_shard_election_ms(const cnk_replica_shard *shard) {
    return (uint32_t)(shard->raft.election_ticks * cnk_replica_tick_ns(shard) / 1000000);
}

void cnk_timeouts_shard_tick(cnk_replica_shard *shard, uint32_t now) {
    if (now - shard->timeouts.slowed_tick >= CALM_TICKS) shard->timeouts.slowed_tick = 0;

    while (shard->timeouts.doublings > 0 && now - shard->timeouts.slow_tick >= CALM_TICKS) {
        shard->timeouts.doublings--;
        shard->timeouts.slow_tick += CALM_TICKS;
        shard->raft.election_ticks /= 2;
    }
}

unsigned cnk_timeouts_doublings_of(const chronik_raft_message *m) {
    return (uint32_t)m->hint < DOUBLINGS_MAX ? (uint32_t)m->hint : DOUBLINGS_MAX;
}

static void double_timeout(cnk_replica_shard *shard, uint32_t now) {
    shard->timeouts.doublings++;
    shard->timeouts.doubled_tick = shard->timeouts.slow_tick = now;
    shard->raft.election_ticks *= 2;
}

/* Many groups may meet the same delay, so each timeout gets its chance before the next. */
static void note_late_answer(cnk_replica *r) {
    cnk_replica_shard *shard = r->shard;
    const bool again = r->timeouts.late_tick != 0 && clock_of(r) - r->timeouts.late_tick < CALM_TICKS;
    r->timeouts.late_tick = clock_of(r);
    if (!again) return;
    shard->timeouts.slow_tick = r->now;
    if (shard->timeouts.doublings == DOUBLINGS_MAX ||
        (shard->timeouts.doublings > 0 && r->now - shard->timeouts.doubled_tick < 2u * shard->raft.election_ticks))
        return;
    double_timeout(shard, r->now);
}

/* A group that has long had no leader gets few ticks. Those that it has missed must not count against this election. */
void cnk_timeouts_sent(cnk_replica *r, const chronik_raft_message *m) {
    if (m->type != CHRONIK_RAFT_VOTE || r->now == 0) return;
    r->skipped += r->now - r->ticked;
    r->ticked = r->now;
    r->timeouts.vote_tick = clock_of(r);
    r->timeouts.awaits_vote = true;
}

bool cnk_timeouts_is_electing(const cnk_replica *r) {
    return r->timeouts.vote_tick != 0 && clock_of(r) - r->timeouts.vote_tick < 2u * timeout_of(r);
}

/* A refusal without a hint is that of an APPEND which has arrived after its term. */
static bool answers_lost_term(const cnk_replica *r, const chronik_raft_message *m) {
    const uint32_t term = r->timeouts.lost_term;
    if (term == 0 || (m->type != CHRONIK_RAFT_APPEND_REPLY && m->type != CHRONIK_RAFT_HEARTBEAT_REPLY)) return false;
    if (m->flags & CHRONIK_RAFT_REFUSED) return m->type == CHRONIK_RAFT_APPEND_REPLY && m->hint == 0 && m->term > term;
    return m->term >= term && (m->term < r->term || r->role < CNK_ROLE_ELECTED);
}

void cnk_timeouts_heard(cnk_replica *r, const chronik_raft_message *m) {
    cnk_timeouts *t = &r->timeouts;
    while (m->type == CHRONIK_RAFT_TIMEOUT_NOW && r->shard->timeouts.doublings < cnk_timeouts_doublings_of(m))
        double_timeout(r->shard, cnk_replica_tick_now(r->shard));
    if (r->now == 0) return;
    if (m->type == CHRONIK_RAFT_VOTE_REPLY && t->awaits_vote) {
        t->awaits_vote = false;
        if (r->leader == 0 && clock_of(r) - t->vote_tick > timeout_of(r) / 2u) note_late_answer(r);
    } else if (answers_lost_term(r, m)) {
        t->lost_term = 0;
        note_late_answer(r);
    }
}

void cnk_timeouts_ticked(cnk_replica *r, bool led) {
    cnk_timeouts *t = &r->timeouts;
    const bool leads = r->role >= CNK_ROLE_ELECTED;
    if (led && !leads && t->lost_term == 0) t->lost_term = r->term;
    if (!leads || r->shard->timeouts.doublings == 0 || r->now == 0) {
        t->awaited_index = 0;
    } else if (r->commit_index >= t->awaited_index) {
        t->awaited_index = cnk_wal_stream_state(r->stream)->last_index;
        t->awaited_tick = clock_of(r);
    } else if (clock_of(r) - t->awaited_tick > r->shard->raft.election_ticks / 4u) {
        r->shard->timeouts.slow_tick = r->now;
    }
}
