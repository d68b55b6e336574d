/* Replicas that begin as copies: nodes that join a group get what the others have as packs, and the state behind them.
 *
 * Write order
 *
 *     packs durable → the stream, empty but for where it goes on → a checkpoint with the state → Raft's core
 *
 * Until the checkpoint is there nobody has heard of the replica. So what a crash leaves is dropped by the next start, and made anew under
 * another name: packs of the old one may be on the disk still.
 *
 * A copy may also replace a replica of this node. The node stays a voter then, so it must keep its vote and all that it has acknowledged:
 *
 *     packs durable → the old one falls silent → the stream, with the old one's vote → a checkpoint → the old stream is dropped → Raft's core */
#include "platform/base/error.h"
#include "replication/replica/internal.h"

uint64_t cnk_replica_new_name(cnk_replica_shard *shard, uint64_t group) {
    const chronik_io *io = shard->options.io;
    for (;;) {
        uint8_t bytes[2];
        io->entropy(io->entropy_self, bytes, sizeof bytes);
        const uint64_t name = group | (uint64_t)cnk_load_le16(bytes) << 48;
        if (name == group || cnk_wal_id_is_used(shard->options.wal, name)) continue;
        if (!(shard->options.tier && cnk_tier_knows(shard->options.tier, name))) return name;
    }
}

static uint32_t commit_term(const cnk_replica *r) {
    cnk_wal_place place;
    if (cnk_wal_find_index(r->stream, r->commit_index, &place) == 0) return place.entry.term;
    return cnk_wal_stream_state(r->stream)->released_term;
}

/* The entries that stayed for an earlier copy go first, or each try would have more to fetch. */
void cnk_replica_copy_begins(cnk_replica *r, uint64_t member) {
    cnk_progress_copy_set(r, member, 0, 0);
    cnk_replica_release_deleted(r);
    cnk_progress_copy_set(r, member, r->commit_index, commit_term(r));
}

int cnk_replica_origin_get(const cnk_replica *r, cnk_wal_origin *ret, cnk_writer *state) {
    const cnk_wal_state *now = cnk_wal_stream_state(r->stream);
    cnk_wal_place place;
    if (!cnk_replica_leads(r)) return CHRONIK_ENOTLEADER;
    *ret = (cnk_wal_origin){.last_index = r->commit_index,
                            .last_term = now->released_term,
                            .next_offset = cnk_log_high_watermark(r->log),
                            .first_index = now->first_index,
                            .start_offset = now->start_offset};
    if (cnk_wal_find_index(r->stream, ret->last_index, &place) == 0) ret->last_term = place.entry.term;
    return cnk_replica_state_write(r, state);
}

/* Raft's rule for snapshots (section 7). A log with the origin's last entry may have acknowledged later ones. Any other log has nothing committed
 * that the copy lacks. */
bool cnk_replica_origin_prepare(cnk_wal_origin *origin, const cnk_wal_stream *stream) {
    const cnk_wal_state *old = cnk_wal_stream_state(stream);
    cnk_wal_place place;
    origin->term = old->term;
    origin->voted_for = old->voted_for;
    return old->last_index < origin->last_index ||
           (cnk_wal_find_index(stream, origin->last_index, &place) == 0 && place.entry.term != origin->last_term);
}

int cnk_replica_create_copy(cnk_replica_shard *shard, uint64_t name, const cnk_wal_origin *origin, const uint8_t *state,
                            size_t state_len, const cnk_replica_events *events, void *arg, chronik_error *err,
                            cnk_replica **ret_replica) {
    cnk_replica *r = NULL;
    cnk_wal_stats wal;
    int rc = cnk_replica_new(shard, events, arg, name, err, &r);
    if (rc != 0) return rc;
    rc = cnk_wal_stream_new_from(shard->port, name, r, origin, &r->stream);
    if (rc != 0) {
        cnk_replica_forget(r);
        return rc;
    }
    rc = cnk_replica_restore_copy(r, state, state_len, origin->last_index, err);
    if (rc == 0) rc = cnk_replica_tier_attach(shard, r->stream, err);
    if (rc != 0) {
        (void)cnk_wal_stream_drop(r->stream); /* else the next start does */
        cnk_replica_forget(r);
        return rc;
    }
    r->role = CNK_ROLE_FOLLOWER;
    r->term = cnk_wal_stream_state(r->stream)->term;
    cnk_wal_stats_get(shard->options.wal, &wal);
    r->safe_at = wal.checkpoints + 2; /* the one under way may lack it */
    cnk_list_push_back(&shard->replicas, &r->node);
    cnk_replica_kick(shard);
    *ret_replica = r;
    return 0;
}

cnk_replica *cnk_replica_vacant(cnk_replica_shard *shard) {
    shard->vacant = (cnk_replica){.shard = shard, .refuse = CHRONIK_ENOTLEADER};
    return &shard->vacant;
}

void cnk_replica_copy_take(cnk_replica_shard *shard, cnk_tier_taking *taking) { cnk_tier_take(shard->tier, taking); }

void cnk_replica_copy_dropped(cnk_replica_shard *shard, uint64_t name) { cnk_tier_stream_dropped(shard->tier, name); }
