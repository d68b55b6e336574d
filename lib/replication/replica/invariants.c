/* What must hold in a replica. Test builds check it after each event of its Raft core (CNK_INVARIANTS), in constant time.
 *
 * Most of it says that the core, the WAL's stream and the log agree. A replica without a core has not started, and may have
 * anything from a damaged disk, so little is checked then. After a failed sync the core hears of nothing any more.
 *
 * Owner: the shard's thread. */
#include "platform/base/assert.h"
#include "replication/replica/internal.h"

static void check_log(const cnk_replica *r, const chronik_raft_status *core) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    CNK_ASSERT(core->last_index + r->proposed == state->last_index);
    CNK_ASSERT(core->term >= state->term);
    CNK_ASSERT(r->config_index <= state->last_index);

    /* Only committed entries leave the WAL, and a checkpoint never says more than the log has. */
    CNK_ASSERT(state->released_index <= r->commit_index);
    CNK_ASSERT(r->commit_index <= core->commit_index);
    CNK_ASSERT(r->commit_index <= state->durable_index);
    CNK_ASSERT(r->peers == NULL || r->decided == core->commit_index);
}

static void check_role(const cnk_replica *r, const chronik_raft_status *core) {
    CNK_ASSERT(cnk_replica_leads(r) == (core->role == CHRONIK_RAFT_ROLE_LEADER));
    if (!cnk_replica_leads(r)) return;

    CNK_ASSERT(r->term == core->term && r->leader == 0);
    CNK_ASSERT(r->leader_index == core->term_start);
    CNK_ASSERT((r->role == CNK_ROLE_LEADER) == (r->commit_index >= r->leader_index)); /* R7 */
}

/* Work that waits has a kick, a sync or a tick that will do it. */
static void check_wake_ups(const cnk_replica *r, const chronik_raft_status *core) {
    const cnk_replica_shard *shard = r->shard;
    const bool has_news = r->proposed > 0 || r->flush_wanted;
    CNK_ASSERT(!has_news || (cnk_list_linked(&r->flush_node) && shard->kick_waiting));
    if (r->peers == NULL) return;

    CNK_ASSERT(r->asleep == core->asleep);
    CNK_ASSERT(cnk_list_linked(&r->group_node));
    CNK_ASSERT(r->asleep || shard->ticking || shard->ticks == NULL);
    cnk_peers_check(r->peers);
}

void cnk_replica_check(const cnk_replica *r) {
    CNK_ASSERT(r->refuse != 0 || cnk_replica_leads(r));
    CNK_ASSERT(r->blocked.looks == 0 || cnk_replica_leads(r));
    CNK_ASSERT(!r->unsure || r->shard->unsure > 0);
    CNK_ASSERT(r->raft ? !r->halted : !cnk_replica_leads(r) && r->proposed == 0);
    if (r->raft == NULL || r->shard->fenced) return;

    chronik_raft_status core;
    chronik_raft_status_get(r->raft, &core);
    check_log(r, &core);
    check_role(r, &core);
    check_wake_ups(r, &core);
}
