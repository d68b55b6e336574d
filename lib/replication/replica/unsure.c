/* Replicas of a log that had a torn end. The block that was cut off may have been synced, and damaged since; nobody can tell. Then
 * this node has acknowledged entries that it lacks, and its vote could elect a leader without them. So each replica is unsure:
 * its votes count only where all voters vote alike. The same holds when another node knows that this log was longer once.
 *
 * That ends when it has committed all that a leader had, or leads itself. It also ends after UNSURE_TICKS with another member but
 * without a leader: a torn write is far more likely than damage, and the missing voter may never come. A replica that starts
 * late, or hears the other member late, counts the time for which its node has waited already.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "replication/replica/unsure.h"

#include "replication/replica/internal.h"

#define UNSURE_TICKS 1200u /* a minute */

void cnk_unsure_begin(cnk_replica *r) {
    r->unsure = cnk_wal_was_torn(r->shard->options.wal);
    if (r->unsure && r->shard->unsure++ == 0) cnk_wal_torn_hold(r->shard->options.wal);
}

/* One that sleeps has agreed with its leader since this start, with the whole log. */
bool cnk_unsure_begin_late(cnk_replica *r) {
    if (r->unsure || r->asleep || r->halted || (r->raft && r->peers == NULL)) return false;
    if (r->shard->unsure++ == 0) cnk_wal_torn_hold(r->shard->options.wal);
    if (r->peers) *cnk_peers_unsure(r->peers) = (cnk_unsure){0};
    return r->unsure = true;
}

void cnk_unsure_end(cnk_replica *r) {
    if (!r->unsure) return;
    r->unsure = false;
    if (--r->shard->unsure > 0) return;
    cnk_wal_torn_release(r->shard->options.wal);
}

size_t cnk_replica_shard_unsure_count(const cnk_replica_shard *shard) { return shard->unsure; }

void cnk_unsure_heard(cnk_replica *r, const chronik_raft_message *m) {
    cnk_unsure *u = cnk_peers_unsure(r->peers);
    if (u->since == 0) u->since = r->now;
    if (m->type != CHRONIK_RAFT_HEARTBEAT || m->term != cnk_wal_stream_state(r->stream)->term) return;
    if (m->term > u->term) *u = (cnk_unsure){.index = m->index, .term = m->term};
}

void cnk_replica_shard_watch_nodes(cnk_replica_shard *shard, cnk_replica_down_ns *down_ns, const void *arg) {
    shard->down_ns = down_ns;
    shard->down_arg = arg;
}

/* Would this replica have waited in vain for the last minute, had it run? No node has come in that time, and so many voters were
 * down throughout that the others have no majority without it. So the group had no leader, and no safe election is under way. */
static bool has_node_waited(const cnk_replica *r) {
    const cnk_replica_shard *shard = r->shard;
    const cnk_replica_config *config = cnk_replica_config_of(r);
    if (shard->down_ns == NULL || config->old.count > 0 || cnk_replica_tick_now(shard) - shard->hope < UNSURE_TICKS)
        return false;

    size_t missing = 0, others = 0;
    for (const cnk_voter *v = config->new_.voter; v < config->new_.voter + config->new_.count; v++) {
        if (v->node == shard->options.self.node) continue;
        if (shard->down_ns(shard->down_arg, v->node) >= UNSURE_TICKS * cnk_replica_tick_ns(shard))
            missing++;
        else
            others++;
    }
    return missing > 0 && others <= config->new_.count / 2u;
}

bool cnk_unsure_end_if_due(cnk_replica *r, bool leads) {
    const cnk_replica_shard_options *o = &r->shard->options;
    cnk_unsure *u = cnk_peers_unsure(r->peers);
    if (r->leader != 0) u->since = 0;
    const bool caught_up = leads || (u->index != 0 && r->commit_index >= u->index);
    const bool waited = u->since != 0 && (r->now - u->since >= UNSURE_TICKS || has_node_waited(r));
    if (!caught_up && !waited) return false;
    if (!caught_up && o->impatient) o->impatient(o->arg);
    cnk_unsure_end(r);
    return true;
}
