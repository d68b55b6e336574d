/* Time, as far as the host tells it, and sleep (R12).
 *
 * Between ticks a group does not know the time; what sets a timer then counts from the last tick, and after a sleep,
 * when there was none, from the next (`rearm`). Clocks that jump or drift cost elections, never safety. */
#include "replication/raft/internal.h"
#include "replication/raft/slowdown.h"

static void leader_tick(chronik_raft *g, cnk_raft_out *out, uint32_t before);
static bool period_end(chronik_raft *g);
static void doze(chronik_raft *g);

void cnk_raft_tick(chronik_raft *g, cnk_raft_out *out, uint32_t now) {
    uint32_t before = g->now_ticks;
    if ((int32_t)(now - before) <= 0 && !g->rearm) return;
    g->now_ticks = now;
    if (g->asleep) return;
    if (g->rearm) {
        if (g->busy_ticks == before) g->busy_ticks = now; /* else only a read has woken it */
        g->rearm = false;
        g->heard_ticks = now;
        before = now - 1;
    }
    if (g->role == CHRONIK_RAFT_ROLE_LEADER)
        leader_tick(g, out, before);
    else if (now - g->heard_ticks < g->timeout_ticks)
        return;
    else if (cnk_raft_electable(g))
        cnk_raft_stand(g, out);
    else if (g->is_lost)
        cnk_raft_call(g, out);
}

void cnk_raft_slow_down(chronik_raft *g, uint32_t now, uint32_t factor) {
    const uint32_t passed = now - g->now_ticks;
    if ((int32_t)passed <= 0 || g->asleep || g->rearm) return;

    const uint32_t counted = (g->now_ticks % factor + passed) / factor;
    g->heard_ticks += passed - counted;
}

void cnk_raft_excuse_stall(chronik_raft *g) { g->moved = true; }

/* Whatever happens to a sleeping group but the passing of time. */
void cnk_raft_wake(chronik_raft *g) {
    g->asleep = false;
    g->rearm = true;
}

/* The host's word about a peer: it is silent, or new. If it was our leader, one timeout from now somebody stands, each
 * at its own time; no shortest timeout protects the leader that is gone. */
void cnk_raft_woken(chronik_raft *g, uint64_t peer) {
    const int slot = cnk_raft_slot(g, peer);
    if (slot >= 0) g->silent &= ~CNK_RAFT_BIT(slot);
    if (g->role == CHRONIK_RAFT_ROLE_LEADER || g->leader != peer) return;
    g->leader = 0;
    cnk_raft_timer_reset(g);
    g->timeout_ticks = (uint16_t)(1 + g->random % g->settings->election_ticks);
    g->rearm = true;
}

/* A member that is gone must not keep its groups awake for ever. It is not asked, and whoever leads is woken when it is back. */
void cnk_raft_silent(chronik_raft *g, uint64_t peer) {
    const int slot = cnk_raft_slot(g, peer);
    if (g->role == CHRONIK_RAFT_ROLE_LEADER && slot >= 0 && peer != g->self) g->silent |= CNK_RAFT_BIT(slot);
}

/* Those who can be asked. */
static cnk_raft_mask others(const chronik_raft *g) { return cnk_raft_members(g) & ~cnk_raft_self_mask(g) & ~g->silent; }

/* All who can be asked have agreed, and they are a majority: the leader sleeps as well. */
void cnk_raft_sleep_check(chronik_raft *g) {
    const cnk_raft_mask all = others(g);
    const bool agreed = (g->tally & all) == all && cnk_raft_quorum(g, all | cnk_raft_self_mask(g));
    if (g->falling_asleep && agreed) {
        g->falling_asleep = false;
        g->asleep = true;
    }
}

static void leader_tick(chronik_raft *g, cnk_raft_out *out, uint32_t before) {
    if (g->now_ticks - g->heard_ticks >= g->settings->election_ticks && !period_end(g)) return;
    /* Of all groups that are ticked together, at the same ticks. */
    if (g->now_ticks / g->settings->heartbeat_ticks == before / g->settings->heartbeat_ticks) return;
    doze(g);
    cnk_raft_heartbeats(g, out);
    cnk_raft_sleep_check(g);
    cnk_raft_flush(g, out);
}

/* Those who have answered are a majority only with somebody who needs a snapshot. Another leader would have to begin
 * that anew, and a long one would never end. */
static bool waits_for_snapshot(const chronik_raft *g) {
    cnk_raft_mask able = g->active | cnk_raft_self_mask(g);
    CNK_RAFT_EACH(g, g->active & ~cnk_raft_self_mask(g), slot)
    if (g->member[slot].next < g->first_index) able &= ~CNK_RAFT_BIT(slot);
    return !cnk_raft_quorum(g, able);
}

/* Once in an election timeout. False: no longer the leader. */
static bool period_end(chronik_raft *g) {
    g->heard_ticks = g->now_ticks;
    if (!cnk_raft_quorum(g, g->active | cnk_raft_self_mask(g))) { /* [6.2] it may be cut off without knowing */
        cnk_raft_turn(g, CNK_RAFT_QUORUM_LOST);
        return false;
    }
    if (waits_for_snapshot(g)) g->moved = true;
    g->active = 0;
    if (g->transfer != 0 && ++g->transfer_age >= 2) g->transfer = 0; /* [3.10] */
    /* R12: heartbeats get through, but nobody acknowledges and nothing commits: perhaps somebody else can lead. */
    if (g->commit_index < g->last_index && !g->moved)
        g->stalled++;
    else
        g->stalled = 0;
    g->moved = false;
    if (g->stalled >= 3 && !cnk_raft_sole_voter(g)) {
        cnk_raft_turn(g, CNK_RAFT_COMMIT_STALLED);
        return false;
    }
    if (g->stalled >= 3) g->stalled = 0;
    return true;
}

/* R12: a group may sleep when it has been idle for long and every member that can be asked has all there is, committed. */
static void doze(chronik_raft *g) {
    bool idle = g->settings->sleep_ticks != 0 && g->now_ticks - g->busy_ticks >= g->settings->sleep_ticks &&
                g->commit_index == g->last_index && g->durable_index == g->last_index && g->now.old == 0 &&
                g->transfer == 0 && !g->reading && ((g->probing | g->snapshot | g->lost) & ~g->silent) == 0;
    CNK_RAFT_EACH(g, others(g), slot)
    if (g->member[slot].match != g->last_index) idle = false;
    if (idle && !g->falling_asleep) g->tally = 0;
    g->falling_asleep = idle;
}
