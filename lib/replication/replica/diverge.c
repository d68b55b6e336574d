/* Compares this log with those of leaders and voters. Messages say more for that, in fields that Raft's core leaves unused:
 *
 *   APPEND, HEARTBEAT            hint: the tag of `term` in the upper half, that of `log_term` in the lower
 *   HEARTBEAT, TIMEOUT_NOW       have no `log_term`. The lower half says how often the leader has doubled its election timeout
 *   a granted PREVOTE or VOTE    commit, log_term, hint: the voter's last committed entry, its term, and that term's tag
 *   HEARTBEAT_REPLY              the same, until an APPEND of this leader has been accepted
 *
 * Owner: the shard's thread. */
#include "replication/replica/diverge.h"

#include "replication/replica/internal.h"

/* A leader without a majority steps down within two of its election timeouts. */
#define OUTVOTED_TIMEOUTS 4u

static bool is_leaders(const chronik_raft_message *m) {
    return m->type == CHRONIK_RAFT_APPEND || m->type == CHRONIK_RAFT_HEARTBEAT || m->type == CHRONIK_RAFT_TIMEOUT_NOW;
}

static bool is_grant(const chronik_raft_message *m) {
    return (m->type == CHRONIK_RAFT_PREVOTE_REPLY || m->type == CHRONIK_RAFT_VOTE_REPLY) &&
           !(m->flags & CHRONIK_RAFT_REFUSED);
}

static uint32_t tag_of(const cnk_replica *r, uint32_t term) {
    const cnk_tag_row *own = cnk_tags_find(&r->tags, term);
    return own ? own->tag : 0;
}

/* For an index from the last released one to the last. */
static uint32_t term_at(const cnk_replica *r, uint64_t index) {
    cnk_wal_place place;
    return cnk_wal_find_index(r->stream, index, &place) == 0 ? place.entry.term
                                                             : cnk_wal_stream_state(r->stream)->released_term;
}

static uint64_t last_committed(const cnk_replica *r) {
    const uint64_t once = cnk_wal_stream_committed_once(r->stream);
    return once > r->commit_index ? once : r->commit_index;
}

/* The index at which the term begins here, if it has another tag here. Else 0. */
static uint64_t reused_at(const cnk_replica *r, uint32_t term, uint32_t tag) {
    const cnk_tag_row *own = tag != 0 ? cnk_tags_find(&r->tags, term) : NULL;
    return own && own->tag != tag ? own->index : 0;
}

static void report(cnk_replica *r, cnk_replica_difference what, const chronik_raft_message *m) {
    const cnk_replica_shard_options *o = &r->shard->options;
    if (o->differs) o->differs(o->arg, r, what, m);
}

void cnk_replica_stamp(const cnk_replica *r, chronik_raft_message *m) {
    if (is_leaders(m)) {
        m->hint = (uint64_t)tag_of(r, m->term) << 32 | (m->log_term ? tag_of(r, m->log_term) : 0);
        if (m->type != CHRONIK_RAFT_APPEND) m->hint |= cnk_timeouts_doublings_told(r, m);
    } else if (is_grant(m) || (m->type == CHRONIK_RAFT_HEARTBEAT_REPLY && m->index == 0)) {
        m->commit = last_committed(r);
        m->log_term = term_at(r, m->commit);
        m->hint = tag_of(r, m->log_term);
    }
}

/* ---- votes ---- */

/* Does this log lack the sender's last committed entry? */
static bool lacks(const cnk_replica *r, const chronik_raft_message *m) {
    const uint64_t index = m->commit;
    const uint32_t term = m->log_term, tag = (uint32_t)m->hint;
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    if (index == 0) return false;
    if (index > state->last_index || reused_at(r, term, tag) != 0) return true;
    if (index >= state->released_index) return term_at(r, index) != term;
    const cnk_tag_row *own = cnk_tags_at(&r->tags, index);
    return term > state->released_term || (own && (tag != 0 ? own->term != term : own->term > term));
}

/* Raft never elects a candidate that lacks a committed entry, so ignoring such a vote costs a sound group nothing. */
static cnk_diverge_action check_vote(cnk_replica *r, const chronik_raft_message *m) {
    const bool reused = reused_at(r, m->log_term, (uint32_t)m->hint) != 0;
    if (!lacks(r, m)) return CNK_DIVERGE_TAKE;
    const uint64_t own = last_committed(r);
    if (!r->divergence.voter_told && (reused || m->commit <= own || m->log_term < term_at(r, own))) {
        r->divergence.voter_told = true;
        report(r, CNK_DIFFERS_FROM_VOTER, m);
    }
    return CNK_DIVERGE_IGNORE;
}

/* ---- leaders ---- */

static const cnk_wal_entry *entry_of(const chronik_raft_message *m, uint32_t i) {
    return &((const cnk_replica_entry *)m->entries[i].data)->entry;
}

static uint64_t first_reused(const cnk_replica *r, const chronik_raft_message *m) {
    uint64_t index = m->log_term ? reused_at(r, m->log_term, (uint32_t)m->hint) : 0;
    for (uint32_t i = 0; index == 0 && i < m->count; i++) {
        uint32_t parent_term;
        const uint32_t parent_tag = cnk_tag_of_parent(entry_of(m, i), &parent_term);
        index = reused_at(r, parent_term, parent_tag);
        if (index == 0) index = reused_at(r, m->entries[i].term, cnk_tag_of_entry(entry_of(m, i)));
    }
    return index ? index : reused_at(r, m->term, (uint32_t)(m->hint >> 32));
}

/* Two signs that need no tags: the group was founded in another term, or the same entry ends at another offset. */
static bool cannot_follow(const cnk_replica *r, const chronik_raft_message *m) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    if (m->count == 0) return false;
    if (m->index == 0 && state->released_index == 0 && term_at(r, 1) != m->entries[0].term) return true;
    const uint64_t known = state->last_index - m->index; /* entries of the message that this log has */
    if (m->index > state->last_index || known >= m->count) return false;
    return (known == 0 ? m->log_term : m->entries[known - 1].term) == state->last_term &&
           entry_of(m, (uint32_t)known)->base_offset != state->next_offset;
}

/* Ticks with a heartbeat are counted, not time: either node may stand still. */
static cnk_diverge_action ignore_leader(cnk_replica *r, const chronik_raft_message *m) {
    const uint32_t tick = cnk_replica_tick_now(r->shard);
    const unsigned usual = (unsigned)r->shard->raft.election_ticks >> r->shard->timeouts.doublings;
    cnk_divergence *d = &r->divergence;
    if (m->type != CHRONIK_RAFT_HEARTBEAT || tick == d->tick || d->beats == UINT16_MAX) return CNK_DIVERGE_IGNORE;
    d->tick = tick;
    if (++d->beats < OUTVOTED_TIMEOUTS * usual << cnk_timeouts_doublings_of(m)) return CNK_DIVERGE_IGNORE;
    d->beats = UINT16_MAX;
    report(r, CNK_DIFFERS_FROM_MAJORITY, m);
    return CNK_DIVERGE_OUTVOTED;
}

void cnk_diverge_found(cnk_replica *r, const chronik_raft_message *m) {
    r->divergence = (cnk_divergence){.leader = m->from, .term = m->term, .voter_told = true};
    report(r, CNK_DIFFERS_FROM_LEADER, m);
}

static cnk_diverge_action check_leader(cnk_replica *r, const chronik_raft_message *m, uint64_t *ret_kept) {
    if (m->from == r->divergence.leader && m->term == r->divergence.term) return ignore_leader(r, m);
    const uint64_t index = first_reused(r, m);
    if (r->peers && index > r->decided && index > 1) {
        report(r, CNK_DIFFERS_IN_TAIL, m);
        *ret_kept = index - 1;
        return CNK_DIVERGE_TRUNCATE;
    }
    if (r->peers && index == 0 && !cannot_follow(r, m)) return CNK_DIVERGE_TAKE;
    cnk_diverge_found(r, m);
    return CNK_DIVERGE_IGNORE;
}

/* A sole member takes no message. Another leader in its term, or in a later one, has a log of its own. */
cnk_diverge_action cnk_diverge_check(cnk_replica *r, const chronik_raft_message *m, uint64_t *ret_kept) {
    if (is_leaders(m) && m->term >= cnk_wal_stream_state(r->stream)->term) return check_leader(r, m, ret_kept);
    if (r->peers == NULL) return CNK_DIVERGE_IGNORE;
    if (m->type == CHRONIK_RAFT_HEARTBEAT_REPLY && m->commit > 0 && lacks(r, m)) return CNK_DIVERGE_DISCOUNT;
    return is_grant(m) ? check_vote(r, m) : CNK_DIVERGE_TAKE;
}
