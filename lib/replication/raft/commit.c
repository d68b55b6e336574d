/* Majorities, and what they commit. */
#include "replication/raft/internal.h"
#include "replication/raft/pair.h"

static const cnk_raft_sets *in_force(const chronik_raft *g);
static bool majority(const chronik_raft *g, cnk_raft_mask set, cnk_raft_mask who);
static uint64_t majority_match(const chronik_raft *g, cnk_raft_mask set);
static void commit_to(chronik_raft *g, cnk_raft_out *out, uint64_t index);

/* [4.3] While the configuration is joint, agreement needs a majority of each of its sets. R2: a member that has lost
 * entries counts for nothing. */
bool cnk_raft_quorum(const chronik_raft *g, cnk_raft_mask who) {
    const cnk_raft_sets *sets = in_force(g);
    if (g->role == CHRONIK_RAFT_ROLE_LEADER) who &= ~g->lost;
    return (sets->old == 0 || majority(g, sets->old, who)) && majority(g, sets->voters, who);
}

/* [3.6.2] A leader commits what a majority has, but counts only for an entry of its own term; what lies before is
 * committed with it. `verified` is the first index of its term, so it does not matter which entry is the last. */
void cnk_raft_commit_check(chronik_raft *g, cnk_raft_out *out) {
    const cnk_raft_sets *sets = in_force(g);
    uint64_t index = majority_match(g, sets->voters);
    if (sets->old != 0) {
        uint64_t old = majority_match(g, sets->old);
        if (old < index) index = old;
    }
    if (index <= g->commit_index || index < g->verified) return;
    commit_to(g, out, index);
}

/* Follower [3.5]: as far as the leader has committed, but no further than the log is known to be this term's leader's:
 * a heartbeat may have overtaken the entries (R3). */
void cnk_raft_commit_heard(chronik_raft *g, cnk_raft_out *out, const chronik_raft_message *m) {
    uint64_t known = g->verified;
    uint64_t index = m->commit < known ? m->commit : known;
    if (index > g->commit_index) cnk_raft_commit_set(g, out, index);
}

void cnk_raft_commit_set(chronik_raft *g, cnk_raft_out *out, uint64_t index) {
    bool settles = g->config_index > g->commit_index && g->config_index <= index;
    g->commit_index = index;
    cnk_raft_effect(out, CHRONIK_RAFT_DO_COMMIT)->index = index;
    if (settles) cnk_raft_config_settled(g);
}

static void commit_to(chronik_raft *g, cnk_raft_out *out, uint64_t index) {
    bool settles = g->config_index > g->commit_index && g->config_index <= index;
    g->commit_index = index;
    cnk_raft_effect(out, CHRONIK_RAFT_DO_COMMIT)->index = index;
    g->moved = true;
    g->busy_ticks = g->now_ticks;
    /* R8: whoever has nothing else to hear is told at once; the others hear of it with the next entries.
     * That includes a probed member with all entries: its reply brings no news, and so causes no message. */
    CNK_RAFT_EACH(g, cnk_raft_members(g) & ~cnk_raft_self_mask(g) & ~g->snapshot, slot)
    if (g->member[slot].match == out->sendable && g->member[slot].match >= index) cnk_raft_heartbeat(g, out, slot);
    /* A joint configuration may have been committed before this leader's time: it is its to leave. */
    bool joint = g->now.old != 0 && g->config_index <= index;
    if (settles || joint) cnk_raft_config_committed(g, out);
    if (g->role == CHRONIK_RAFT_ROLE_LEADER) cnk_raft_read_check(g, out);
}

static const cnk_raft_sets *in_force(const chronik_raft *g) { return &g->now; }

bool cnk_raft_excuse_voter(chronik_raft *g, uint64_t voter) {
    const int slot = cnk_raft_slot(g, voter);
    if (slot < 0 || g->member[slot].is_excused) return false;

    g->member[slot].is_excused = true;
    return true;
}

static cnk_raft_mask without_excused(const chronik_raft *g, cnk_raft_mask set) {
    cnk_raft_mask rest = set;
    if (__builtin_popcount(set) != 2) return set;

    CNK_RAFT_EACH(g, set, slot) {
        if (g->member[slot].is_excused) rest &= ~CNK_RAFT_BIT(slot);
    }
    return rest;
}

static bool majority(const chronik_raft *g, cnk_raft_mask set, cnk_raft_mask who) {
    set = without_excused(g, set);
    return __builtin_popcount(set & who) > __builtin_popcount(set) / 2;
}

/* The highest index that a majority of the set has, durably. Of the leader's own log only what is durable counts (R2):
 * it sends entries before they are [10.2.1]. */
static uint64_t majority_match(const chronik_raft *g, cnk_raft_mask set) {
    uint64_t sorted[CHRONIK_RAFT_MEMBERS_MAX]; /* descending */
    unsigned count = 0;
    set = without_excused(g, set);
    CNK_RAFT_EACH(g, set, slot) {
        uint64_t match = g->member[slot].match;
        if (g->member[slot].id == g->self) match = g->durable_index;
        if (g->lost & CNK_RAFT_BIT(slot)) match = 0;
        unsigned at = count++;
        for (; at > 0 && sorted[at - 1] < match; at--) sorted[at] = sorted[at - 1];
        sorted[at] = match;
    }
    return count == 0 ? 0 : sorted[count / 2];
}
