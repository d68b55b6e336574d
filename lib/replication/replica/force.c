/* A replica goes on without its group's majority. The caller knows that no other member can be elected, or will do the same.
 *
 * Write order
 *
 *     a vote in a much later term → the caller's command or batch → a configuration with this voter alone → Raft's core anew
 *
 * Crash rule: without the configuration the group still has no majority, and the caller begins again. So no leader ever lacks the
 * command or the batch.
 *
 * Owner: the shard's thread. */
#include "platform/base/crc32c.h"
#include "replication/replica/internal.h"

static int append_command(cnk_replica *r, uint32_t term, const cnk_writer *command) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    const cnk_replica_entry e = {.entry = {.index = state->last_index + 1,
                                           .term = term,
                                           .kind = CNK_ENTRY_COMMAND,
                                           .base_offset = state->next_offset,
                                           .max_timestamp = -1,
                                           .len = (uint32_t)command->len},
                                 .payload = {.iov = {{command->data, command->len}},
                                             .iov_count = 1,
                                             .crc = cnk_crc32c(0, command->data, command->len)}};
    return command->error ? command->error : cnk_replica_append_theirs(r, &e);
}

int cnk_replica_force(cnk_replica *r, const cnk_replica_forced *f) {
    const cnk_voter *self = &r->shard->options.self;
    const cnk_replica_config config = {.new_ = {1, {*self}}, .learners = f->learners};
    const uint32_t term = f->recovery.term;
    if (term >= CHRONIK_RAFT_TERM_MAX) return CHRONIK_ETOOLARGE;
    if (!r->raft || !r->peers || cnk_replica_leads(r) || term <= cnk_wal_stream_state(r->stream)->term)
        return CHRONIK_EAGAIN;
    int rc = f->leaves_gaps ? cnk_replica_leap_room(r, f->recovery) : 0;
    if (rc == 0) rc = cnk_wal_vote(r->stream, term, cnk_replica_member(self));
    if (rc != 0) return rc;
    if (f->command) rc = append_command(r, term, f->command);
    if (rc == 0 && f->leaves_gaps) rc = cnk_log_leap(r->log, f->recovery, term);
    if (rc == 0) rc = cnk_replica_append_config(r, &config, term);
    r->heard = r->now; /* it stands for election without a pause */
    cnk_replica_raft_restart(r);
    return rc;
}

/* As a copy of a log whose only entry has been deleted. */
int cnk_replica_create_empty(cnk_replica_shard *shard, uint64_t group, uint32_t term, int64_t offset,
                             const cnk_replica_events *events, void *arg, cnk_replica **ret_replica) {
    static const cnk_replica_events none = {0};
    const cnk_replica_config alone = {.new_ = {1, {shard->options.self}}};
    const cnk_wal_origin origin = {.last_index = 1,
                                   .last_term = term,
                                   .next_offset = offset,
                                   .first_index = 2,
                                   .start_offset = offset,
                                   .term = term};
    if (term >= CHRONIK_RAFT_TERM_MAX) return CHRONIK_ETOOLARGE;
    const cnk_replica source = {
        .shard = shard, .events = &none, .log = cnk_log_new_at(&shard->options.log, origin.last_index, offset)};
    cnk_writer state;
    cnk_writer_growing(&state, CNK_WAL_BLOB_MAX);
    int rc = source.log ? cnk_replica_state_with(&source, &alone, &state) : CHRONIK_ENOMEM;
    if (rc == 0)
        rc = cnk_replica_create_copy(shard, cnk_replica_new_name(shard, group), &origin, state.data, state.len, events,
                                     arg, NULL, ret_replica);
    cnk_writer_free(&state);
    cnk_log_free(source.log);
    return rc;
}
