/* One stream with one voter. What Raft decides comes from raft.c; here is what it means.
 *
 *   OFFLINE ──start──► EINVAL                 (another directory's stream, or damaged)
 *   FOLLOWER ──start: vote, LEADER entry──► ELECTED ──LEADER entry committed──► LEADER
 *
 * Invariants
 *  - commit_index is Raft's, and durable here.
 *  - Every entry of the stream has gone through cnk_log_appended, in order.
 *  - What is refused has left no trace: `refuse` is looked at before anything is written.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/replica/internal.h"
#include "replication/replica/link.h"
#include "replication/replica/restored.h"

#define DESERTED_TICKS 40u

static bool is_member(const cnk_replica *r);
static bool is_safe(cnk_replica *r);
static int append_entry(cnk_replica *r, cnk_wal_entry *entry, const void *payload);
static uint64_t proposed(cnk_replica *r);
static void set_role(cnk_replica *r, cnk_replica_role role);
static void apply_commands(cnk_replica *r, uint64_t from, uint64_t to);

int cnk_replica_recover(cnk_replica_shard *shard, cnk_wal_stream *stream, const cnk_replica_events *events, void *arg,
                        chronik_error *err, cnk_replica **ret_replica) {
    cnk_replica *r = NULL;
    int rc = shard->options.tier ? cnk_tier_stream_admit(shard->options.tier, stream, err) : 0;
    if (rc == 0) rc = cnk_replica_new(shard, events, arg, cnk_wal_stream_state(stream)->id, err, &r);
    if (rc != 0) return rc;
    r->stream = stream;
    rc = cnk_replica_restore(r, err);
    if (rc != 0) {
        cnk_replica_forget(r);
        return rc;
    }
    r->term = cnk_wal_stream_state(stream)->term;
    const bool may = cnk_replica_is_new(r) || is_member(r) || shard->options.joins;
    r->role = may ? CNK_ROLE_FOLLOWER : CNK_ROLE_OFFLINE;
    cnk_wal_stream_attach(shard->port, stream, r);
    cnk_list_push_back(&shard->replicas, &r->node);
    rc = cnk_replica_tier_attach(shard, stream, err);
    if (rc != 0) {
        cnk_list_remove(&r->node);
        cnk_replica_forget(r);
        return rc;
    }
    cnk_unsure_begin(r);
    *ret_replica = r;
    return 0;
}

void cnk_replica_adopt(cnk_replica *r, const cnk_replica_events *events, void *arg) {
    r->events = events;
    r->arg = arg;
}

int cnk_replica_create(cnk_replica_shard *shard, uint64_t stream, const cnk_replica_events *events, void *arg,
                       chronik_error *err, cnk_replica **ret_replica) {
    cnk_replica *r = NULL;
    int rc = cnk_replica_new(shard, events, arg, stream, err, &r);
    if (rc != 0) return rc;
    r->log = cnk_log_new_empty(&shard->options.log);
    rc = r->log ? cnk_wal_stream_new(shard->port, stream, r, &r->stream) : CHRONIK_ENOMEM;
    if (rc != 0) {
        cnk_error(err, rc, 0, "stream %llu cannot be created", (unsigned long long)stream);
        cnk_replica_forget(r);
        return rc;
    }
    cnk_log_bind(r->log, r->stream); /* from here on nothing fails: the id is used up */
    r->tier_due = cnk_replica_tier_attach(shard, r->stream, NULL) != 0;
    r->role = CNK_ROLE_FOLLOWER;
    cnk_list_push_back(&shard->replicas, &r->node);

    /* The lost part of the log may have held this whole replica, with its votes. */
    if (shard->has_lost_entries) (void)cnk_unsure_begin_late(r);

    cnk_replica_kick(shard);
    *ret_replica = r;
    return 0;
}

/* A copy is whole once a checkpoint has its state: see copy.c. */
static bool is_safe(cnk_replica *r) {
    cnk_wal_stats wal;
    if (r->safe_at == 0) return true;
    cnk_wal_stats_get(r->shard->options.wal, &wal);
    if (wal.checkpoints < r->safe_at) {
        cnk_wal_checkpoint_paced(r->shard->port);
        return false;
    }
    r->safe_at = 0;
    return true;
}

int cnk_replica_start(cnk_replica *r, uint32_t term_floor, chronik_error *err) {
    if (r->role == CNK_ROLE_OFFLINE)
        return cnk_error(err, CHRONIK_EINVAL, 0, "stream %llu belongs to other voters than this node and directory",
                         (unsigned long long)r->id);
    if (r->raft) return 0; /* it has */
    if (r->halted) return 0;
    if (!is_safe(r)) return CHRONIK_EAGAIN;
    int rc = r->tier_due ? cnk_replica_tier_attach(r->shard, r->stream, err) : 0;
    if (rc != 0) return rc;
    r->tier_due = false;
    (void)cnk_replica_trim_again(r); /* a crash may have taken the row; if it fails, with the next commit */
    if (cnk_replica_is_new(r)) {
        const cnk_replica_config alone = {.new_ = {1, {r->shard->options.self}}};
        rc = cnk_replica_append_config(r, &alone, term_floor);
    }
    if (rc == 0 &&
        (cnk_wal_stream_state(r->stream)->term >= CHRONIK_RAFT_TERM_MAX || term_floor >= CHRONIK_RAFT_TERM_MAX))
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "stream %llu: the leader epoch has run out",
                         (unsigned long long)r->id);
    if (rc == 0) rc = cnk_replica_raft_make(r, term_floor, err);
    if (rc == 0 && r->peers) {                              /* who leads is found out together */
        r->has_deleted_entries = cnk_log_start(r->log) > 0; /* it may have led, or be a copy */
        cnk_list_push_back(&r->shard->groups, &r->group_node);
        cnk_replica_kick(r->shard);
        return cnk_replica_ticks_begin(r->shard);
    }
    if (rc == 0) rc = cnk_replica_raft_campaign(r);
    cnk_replica_kick(r->shard);
    if (rc != 0) {
        cnk_replica_raft_forget(r);
        return cnk_error(err, rc, 0, "stream %llu cannot start its term", (unsigned long long)r->id);
    }
    CNK_ASSERT(r->refuse == 0);
    return 0;
}

int cnk_replica_drop(cnk_replica *r) {
    cnk_replica_shard *shard = r->shard;
    const uint64_t name = cnk_wal_stream_state(r->stream)->id;
    int rc = cnk_replica_state_keep(r);
    if (rc == 0) rc = cnk_wal_stream_drop(r->stream);
    if (rc != 0) return rc;
    if (shard->tier && !r->tier_due) cnk_tier_stream_dropped(shard->tier, name);
    cnk_unsure_end(r);
    cnk_replica_forget(r);
    cnk_replica_kick(shard);
    return 0;
}

void cnk_replica_retire(cnk_replica *r) {
    cnk_unsure_end(r);
    cnk_wal_stream_disown(r->stream);
    cnk_replica_forget(r);
}

int cnk_replica_succeed(cnk_replica *r, cnk_wal_stream *retired) {
    return is_safe(r) ? cnk_replica_drop_left(r->shard, retired) : CHRONIK_EAGAIN;
}

int cnk_replica_drop_stream(cnk_replica_shard *shard, cnk_wal_stream *stream) {
    const bool unfinished = cnk_replica_is_unfinished(stream); /* packs may have more than it: they go with the start */
    const uint64_t id = cnk_wal_stream_state(stream)->id;
    cnk_wal_stream_attach(shard->port, stream, NULL);
    /* Nobody knows what it has in the object store: nothing is missing. */
    if (shard->options.tier)
        cnk_tier_segments_cut(shard->options.tier, CNK_STREAM_GROUP(id), UINT64_MAX - 1, UINT64_MAX);
    int rc = unfinished ? 0 : cnk_replica_tier_attach(shard, stream, NULL);
    if (shard->options.tier) cnk_tier_segments_cut(shard->options.tier, CNK_STREAM_GROUP(id), UINT64_MAX, UINT64_MAX);
    if (rc != 0) return rc;
    rc = cnk_wal_stream_drop(stream);
    if (rc == 0 && shard->tier && !unfinished) cnk_tier_stream_dropped(shard->tier, id);
    cnk_replica_kick(shard);
    return rc;
}

void cnk_replica_leave(cnk_replica_shard *shard, cnk_wal_stream *stream) {
    cnk_wal_stream_attach(shard->port, stream, NULL);
    /* Nothing is released from the WAL, though packs may have it: its state in the checkpoint is an old one, and has to
     * be brought up to date from the entries when it can be recovered again. */
    if (shard->options.tier) cnk_tier_stream_keep(shard->options.tier, cnk_wal_stream_state(stream)->id);
}

int cnk_replica_drop_left(cnk_replica_shard *shard, cnk_wal_stream *stream) {
    const uint64_t name = cnk_wal_stream_state(stream)->id;
    const int rc = cnk_wal_stream_drop(stream);
    if (rc == 0 && shard->tier) cnk_tier_stream_dropped(shard->tier, name);
    cnk_replica_kick(shard);
    return rc;
}

cnk_tier_dirt cnk_replica_dirt(const cnk_replica *r, int64_t end) {
    if (r->shard->tier == NULL) return (cnk_tier_dirt){.clean_ms = -1};
    return cnk_tier_dirt_of(r->shard->options.tier, r->id, end);
}

void cnk_replica_compact(cnk_replica *r, cnk_tier_compaction *round) { cnk_tier_compact(r->shard->tier, round); }

cnk_log *cnk_replica_log(const cnk_replica *r) { return r->log; }
uint64_t cnk_replica_stream_id(const cnk_replica *r) { return r->id; }
cnk_wal_stream *cnk_replica_stream(const cnk_replica *r) { return r->stream; }
cnk_replica_role cnk_replica_role_of(const cnk_replica *r) { return r->role; }
uint32_t cnk_replica_term(const cnk_replica *r) { return r->term; }
uint64_t cnk_replica_commit_index(const cnk_replica *r) { return r->commit_index; }
uint64_t cnk_replica_decided_index(const cnk_replica *r) { return r->decided; }
bool cnk_replica_is_asleep(const cnk_replica *r) { return r->asleep; }
uint64_t cnk_replica_released_index(const cnk_replica *r) { return cnk_wal_stream_state(r->stream)->released_index; }
uint64_t cnk_replica_first_index(const cnk_replica *r) { return cnk_wal_stream_state(r->stream)->first_index; }
bool cnk_replica_is_new(const cnk_replica *r) { return cnk_replica_config_of(r)->new_.count == 0; }

bool cnk_replica_leads(const cnk_replica *r) { return r->role == CNK_ROLE_LEADER || r->role == CNK_ROLE_ELECTED; }

int32_t cnk_replica_leader(const cnk_replica *r) {
    if (cnk_replica_leads(r)) return r->shard->options.self.node;
    const cnk_voter *leader = r->leader != 0 ? cnk_members_find(cnk_replica_config_of(r), r->leader) : NULL;
    return leader ? leader->node : -1;
}

bool cnk_replica_is_deserted(const cnk_replica *r) {
    return !cnk_replica_leads(r) && (r->now - r->heard > DESERTED_TICKS || !is_member(r));
}

bool cnk_replica_settled(const cnk_replica *r) {
    return r->config_index <= r->commit_index && cnk_replica_config_of(r)->old.count == 0;
}

#ifdef CNK_TEST_HOOKS
void cnk_replica_refuse(cnk_replica *r, int code) {
    if (r->raft) r->refuse = code;
}
#endif

/* What the log has filled. */
static int append_data(cnk_replica *r, cnk_log_append *append, cnk_replica_place *ret_place) {
    if (r->full) return CHRONIK_ENOSPC;
    append->entry.index = cnk_wal_stream_state(r->stream)->last_index + 1;
    append->entry.term = r->term;
    int rc = cnk_wal_append(r->stream, &append->entry, &append->payload);
    if (rc != 0) return rc;
    cnk_log_appended(r->log, &append->entry);
    (void)proposed(r);
    *ret_place = (cnk_replica_place){append->entry.index, append->entry.base_offset, append->append_time_ms};
    return 0;
}

int cnk_replica_propose_batch(cnk_replica *r, const cnk_batch *batch, int64_t append_time_ms, bool claimed,
                              cnk_replica_place *ret_place) {
    if (r->refuse != 0) return r->refuse;
    cnk_log_append append;
    uint64_t index = 0;
    int64_t base_offset = -1;
    int rc = cnk_log_check(r->log, batch, r->term, append_time_ms, claimed, &append, &index, &base_offset);
    if (rc == CHRONIK_EDUPLICATE) *ret_place = (cnk_replica_place){index, base_offset, append.append_time_ms};
    return rc != 0 ? rc : append_data(r, &append, ret_place);
}

int cnk_replica_propose_resumed(cnk_replica *r, const cnk_batch *batch, int64_t append_time_ms, bool claimed,
                                cnk_replica_place *ret_place) {
    if (r->refuse != 0) return r->refuse;
    cnk_log_append append;
    const int rc = cnk_log_check_resumed(r->log, batch, r->term, append_time_ms, claimed, &append);
    return rc != 0 ? rc : append_data(r, &append, ret_place);
}

int cnk_replica_propose_keyed(cnk_replica *r, const cnk_batch *batch, cnk_log_key key, int64_t append_time_ms,
                              cnk_replica_place *ret_place, int32_t *ret_count) {
    if (r->refuse != 0) return r->refuse;
    cnk_log_append append;
    cnk_log_original original;
    const int rc = cnk_log_check_keyed(r->log, batch, key, r->term, append_time_ms, &append, &original);
    if (rc == CHRONIK_EDUPLICATE) {
        *ret_place = (cnk_replica_place){original.index, original.base_offset, -1};
        *ret_count = original.count;
    }
    return rc != 0 ? rc : append_data(r, &append, ret_place);
}

int cnk_replica_propose_marker(cnk_replica *r, const cnk_marker *marker, int64_t now_ms, cnk_replica_place *ret_place) {
    if (r->refuse != 0) return r->refuse;
    cnk_log_append append;
    uint64_t index = 0;
    int rc = cnk_log_check_marker(r->log, marker, now_ms, r->term, &append, &index);
    if (rc == CHRONIK_EDUPLICATE) *ret_place = (cnk_replica_place){index, -1, -1};
    return rc != 0 ? rc : append_data(r, &append, ret_place);
}

int cnk_replica_propose_copy(cnk_replica *r, const cnk_batch *batch, int64_t now_ms) {
    return cnk_replica_propose_keyed_copy(r, batch, (cnk_log_key){.now_ms = now_ms});
}

int cnk_replica_propose_keyed_copy(cnk_replica *r, const cnk_batch *batch, cnk_log_key key) {
    if (r->refuse != 0) return r->refuse;

    cnk_log_append append;
    const bool has_key = key.hash != 0 && batch->producer_id < 0 && batch->count > 0 && !cnk_batch_control(batch);
    int rc = cnk_log_check_copy(r->log, batch, r->term, key.now_ms, &append);
    if (rc == 0 && has_key) rc = cnk_log_copy_add_key(r->log, key, &append);
    return rc != 0 ? rc : append_data(r, &append, &(cnk_replica_place){0});
}

int cnk_replica_propose_link(cnk_replica *r, cnk_wal_entry entry, const void *payload, uint64_t *ret_index) {
    if (r->refuse != 0) return r->refuse;
    entry.term = r->term;
    int rc = cnk_log_link_ready(r->log, &entry, payload);
    if (rc == 0) rc = append_entry(r, &entry, payload);
    if (rc == 0) *ret_index = proposed(r);
    return rc;
}

int cnk_replica_propose_command(cnk_replica *r, const void *command, size_t len, uint64_t *ret_index) {
    if (r->refuse != 0) return r->refuse;
    if (len > CNK_REPLICA_COMMAND_BYTES_MAX) return CHRONIK_ETOOLARGE;
    if (cnk_replica_is_unwritable(r)) return CHRONIK_ENOSPC;
    int rc = cnk_replica_append_plain(r, CNK_ENTRY_COMMAND, r->term, command, len);
    if (rc == 0) *ret_index = r->command_index = proposed(r);
    return rc;
}

static int write_trim(cnk_replica *r, uint64_t first_index, int64_t start_offset) {
    const int rc = cnk_wal_trim(r->stream, first_index, start_offset);
    if (rc != 0) return rc;
    if (r->shard->tier && !r->tier_due) cnk_tier_stream_trimmed(r->shard->tier, r->stream);
    cnk_replica_kick(r->shard);
    return 0;
}

/* The first index that is still wanted: that of the entry with the offset, where the WAL has it; else as far as whole
 * sections of packs lie before the offset. */
static uint64_t first_wanted(const cnk_replica *r, int64_t start_offset) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    cnk_wal_place place;
    if (start_offset >= state->released_offset)
        return cnk_wal_find_offset(r->stream, start_offset, &place) == 0 ? place.entry.index : state->last_index + 1;
    return r->shard->tier ? cnk_tier_last_index_before(r->shard->tier, r->id, start_offset) + 1 : state->first_index;
}

/* Readers go by the offset alone. Earlier entries stay while they are uncommitted, or a follower needs them. */
static int trim_to(cnk_replica *r, int64_t start_offset) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    const uint64_t wanted = first_wanted(r, start_offset), needed = cnk_replica_first_needed(r);
    uint64_t first = wanted < needed ? wanted : needed;
    if (first > r->commit_index + 1) first = r->commit_index + 1;
    if (first < state->first_index) first = state->first_index;
    const bool moves = first > state->first_index || start_offset > state->start_offset;
    const int rc = moves ? write_trim(r, first, start_offset) : 0;
    if (rc == 0) r->has_deleted_entries = first < wanted;
    return rc;
}

static int trim_here(cnk_replica *r, int64_t start_offset) {
    return start_offset > cnk_wal_stream_state(r->stream)->start_offset ? trim_to(r, start_offset) : 0;
}

void cnk_replica_release_deleted(cnk_replica *r) {
    if (r->has_deleted_entries && r->raft) (void)trim_to(r, cnk_log_start(r->log)); /* else with the next call */
}

int cnk_replica_trim_entries(cnk_replica *r, uint64_t first_index) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    return first_index > state->first_index ? write_trim(r, first_index, state->start_offset) : 0;
}

int cnk_replica_trim(cnk_replica *r, int64_t start_offset, uint64_t *ret_rows) {
    if (r->refuse != 0) return r->refuse;
    if (start_offset < 0 || start_offset > cnk_log_high_watermark(r->log)) return CHRONIK_EOFFSETRANGE;
    int rc = trim_here(r, start_offset);
    if (rc == 0) *ret_rows = cnk_wal_port_appended(r->shard->port); /* an earlier cut to there may not be durable yet */
    return rc;
}

int cnk_replica_trim_ahead(cnk_replica *r, int64_t start_offset) {
    const int64_t has = cnk_log_high_watermark(r->log);
    return r->raft && r->role == CNK_ROLE_FOLLOWER ? trim_here(r, start_offset < has ? start_offset : has) : 0;
}

int cnk_replica_propose_trim(cnk_replica *r, int64_t start_offset, uint64_t *ret_index) {
    if (r->refuse != 0) return r->refuse;
    if (start_offset < 0 || start_offset > cnk_log_high_watermark(r->log)) return CHRONIK_EOFFSETRANGE;
    cnk_wal_entry entry = {.term = r->term, .kind = CNK_ENTRY_COMMAND};
    cnk_log_trim_aux(start_offset, entry.aux);
    int rc = append_entry(r, &entry, NULL);
    if (rc != 0) return rc;

    if (start_offset > r->blocked.trim_to) r->blocked.trim_to = start_offset;
    r->blocked.trim_tick = r->now;
    *ret_index = proposed(r);
    return 0;
}

int cnk_replica_trim_again(cnk_replica *r) { return trim_here(r, cnk_log_trim_to(r->log)); }

int cnk_replica_propose_expiry(cnk_replica *r, int64_t cutoff_ms, int64_t before_offset, uint64_t *ret_index) {
    if (r->refuse != 0) return r->refuse;
    cnk_wal_entry entry = {.term = r->term, .kind = CNK_ENTRY_COMMAND};
    cnk_log_expire_aux(cutoff_ms, before_offset, entry.aux);
    int rc = append_entry(r, &entry, NULL);
    if (rc == 0) *ret_index = proposed(r);
    return rc;
}

/* The entry just appended is Raft's business from here on, too. Gives its index. */
static uint64_t proposed(cnk_replica *r) {
    cnk_replica_raft_proposed(r);
    cnk_replica_kick(r->shard);
    return cnk_wal_stream_state(r->stream)->last_index;
}

static bool is_member(const cnk_replica *r) {
    const cnk_voter *self = &r->shard->options.self;
    const cnk_voter *found = cnk_members_find(cnk_replica_config_of(r), cnk_replica_member(self));
    return found && found->node == self->node && cnk_uuid_equal(&found->directory, &self->directory);
}

void cnk_replica_elected(cnk_replica *r) {
    r->leader = 0;
    set_role(r, CNK_ROLE_ELECTED);
}

void cnk_replica_deposed(cnk_replica *r, uint64_t leader) {
    r->leader = leader;
    if (leader != 0 && leader == r->heir) r->heir = r->vain_hand_overs = 0;
    if (!cnk_replica_leads(r)) return;
    r->refuse = CHRONIK_ENOTLEADER;
    set_role(r, CNK_ROLE_FOLLOWER);
}

/* The log is told at once: what comes next is appended to what is left. */
int cnk_replica_truncate(cnk_replica *r, uint64_t last_index_kept) {
    const cnk_replica_shard_options *o = &r->shard->options;
    const uint64_t committed_index = cnk_wal_stream_committed_once(r->stream);
    const int64_t end_offset = cnk_wal_stream_state(r->stream)->next_offset;
    const int rc = cnk_wal_truncate(r->stream, last_index_kept);
    if (rc != 0) return rc;

    r->blocked.trim_to = 0;
    cnk_members_truncated(r, last_index_kept);
    cnk_tags_truncated(&r->tags, last_index_kept);
    cnk_log_truncated(r->log, last_index_kept);
    if (r->events->taken_back) r->events->taken_back(r->arg, r, last_index_kept);

    const uint64_t committed = committed_index > last_index_kept ? committed_index - last_index_kept : 0;
    const bool had_records = end_offset > cnk_wal_stream_state(r->stream)->next_offset;
    if (o->gave_up && (committed > 0 || had_records || r->command_index > last_index_kept))
        o->gave_up(o->arg, r, committed, end_offset);
    return 0;
}

void cnk_replica_truncated(cnk_replica *r, uint64_t last_index_kept) {
    if (r->events->truncated) r->events->truncated(r->arg, r, last_index_kept);
}

int cnk_replica_append_theirs(cnk_replica *r, const cnk_replica_entry *e) {
    const bool command = e->entry.kind == CNK_ENTRY_COMMAND && !cnk_log_own_command(&e->entry);
    const bool commands = command && r->events->received;
    cnk_replica_shared *shared = NULL;
    cnk_replica_config config;
    int rc = cnk_log_ready(r->log, &e->entry);
    if (rc == 0 && e->entry.kind == CNK_ENTRY_CONFIG) rc = cnk_members_read(e, &config);
    if (rc == 0 && e->entry.kind == CNK_ENTRY_CONFIG) rc = cnk_members_ready(r, &config, &shared);
    if (rc == 0 && e->entry.kind == CNK_ENTRY_COMMAND)
        rc = cnk_log_link_ready(r->log, &e->entry, e->payload.iov[0].iov_base);
    if (rc == 0 && commands)
        rc = r->events->received(r->arg, r, e->entry.index, e->payload.iov[0].iov_base, e->entry.len);
    if (rc != 0) return rc;
    rc = cnk_wal_append(r->stream, &e->entry, &e->payload);
    if (rc == 0) cnk_log_received(r->log, &e->entry);
    if (rc == 0) cnk_tags_appended(&r->tags, &e->entry, r->commit_index);
    if (rc == 0 && command) r->command_index = e->entry.index;
    if (rc == 0 && shared) cnk_members_adopt(r, shared, e->entry.index);
    if (rc != 0) cnk_replica_config_unref(shared);
    if (rc != 0 && commands) r->events->taken_back(r->arg, r, e->entry.index - 1);
    return rc;
}

int cnk_replica_sent(const cnk_replica *r, const chronik_raft_message *append, uint64_t index,
                     cnk_wal_place *ret_place) {
    if (!cnk_replica_leads(r) || r->term != append->term) return CHRONIK_ENOTFOUND;
    return cnk_wal_find_index(r->stream, index, ret_place) == 0 ? 0 : CHRONIK_ENOTFOUND;
}

void cnk_replica_committed(cnk_replica *r, uint64_t commit_index) {
    uint64_t before = r->commit_index;
    CNK_ASSERT(commit_index >= before);
    if (r->events->committing && r->events->committing(r->arg, commit_index) != 0) return;

    r->commit_index = commit_index;
    r->blocked.looks = 0;
    cnk_members_committed(r);
    cnk_wal_stream_commit_set(r->stream, commit_index);
    cnk_log_committed(r->log, commit_index);
    if (cnk_log_trim_to(r->log) > cnk_log_start(r->log))
        (void)cnk_replica_trim_again(r); /* else with the next commit */
    if (r->events->apply && r->command_index > before) apply_commands(r, before + 1, commit_index);
    if (r->role == CNK_ROLE_ELECTED && commit_index >= r->leader_index) set_role(r, CNK_ROLE_LEADER);
    if (r->events->committed) r->events->committed(r->arg, r, commit_index);
}

void cnk_replica_forget(cnk_replica *r) {
    cnk_list_remove(&r->node);
    cnk_list_remove(&r->group_node);
    cnk_replica_raft_forget(r);
    cnk_peers_free(r->peers);
    cnk_log_free(r->log);
    cnk_members_free(r);
    cnk_tags_free(&r->tags);
    cnk_free(r);
}

int cnk_replica_new(cnk_replica_shard *shard, const cnk_replica_events *events, void *arg, uint64_t name,
                    chronik_error *err, cnk_replica **ret_replica) {
    cnk_replica *r = cnk_calloc(1, sizeof *r);
    if (r == NULL) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory for stream %llu", (unsigned long long)name);
    r->shard = shard;
    r->events = events;
    r->arg = arg;
    r->id = CNK_STREAM_GROUP(name);
    r->refuse = CHRONIK_ENOTLEADER;
    cnk_list_init(&r->node);
    cnk_list_init(&r->flush_node);
    cnk_list_init(&r->group_node);
    *ret_replica = r;
    return 0;
}

/* Something missing in the packs takes the missing range offline, not the stream: the tier has told it (`damaged`). */
int cnk_replica_tier_attach(cnk_replica_shard *shard, cnk_wal_stream *stream, chronik_error *err) {
    int rc = shard->tier ? cnk_tier_stream_attach(shard->tier, stream, err) : 0;
    return rc == CHRONIK_ECORRUPT ? 0 : rc;
}

int cnk_replica_found(cnk_replica *r, const cnk_voters *founders, uint32_t term) {
    const cnk_replica_config config = {.new_ = *founders};
    return cnk_replica_is_new(r) ? cnk_replica_append_config(r, &config, term) : 0;
}

int cnk_replica_append_config(cnk_replica *r, const cnk_replica_config *config, uint32_t term) {
    uint8_t bytes[1024];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_replica_config_write(&w, config);
    CNK_ASSERT(w.error == 0);
    cnk_replica_shared *shared = NULL;
    int rc = cnk_members_ready(r, config, &shared);
    if (rc != 0) return rc;
    rc = cnk_replica_append_plain(r, CNK_ENTRY_CONFIG, term, bytes, w.len);
    if (rc == 0)
        cnk_members_adopt(r, shared, cnk_wal_stream_state(r->stream)->last_index);
    else
        cnk_replica_config_unref(shared);
    return rc;
}

int cnk_replica_append_leader(cnk_replica *r, uint32_t term) {
    const chronik_io *io = r->shard->options.io;
    cnk_wal_entry entry = {.term = term, .kind = CNK_ENTRY_LEADER};
    if (r->peers) io->entropy(io->entropy_self, entry.aux, sizeof(uint32_t));
    cnk_tags_name_parent(&r->tags, &entry);
    const int rc = append_entry(r, &entry, NULL);
    if (rc == 0) cnk_tags_appended(&r->tags, &entry, r->commit_index);
    return rc;
}

int cnk_replica_append_plain(cnk_replica *r, uint16_t kind, uint32_t term, const void *payload, size_t len) {
    cnk_wal_entry entry = {.term = term, .kind = kind, .len = (uint32_t)len};
    return append_entry(r, &entry, payload);
}

/* An entry that takes no offset; the caller has filled what it is. */
static int append_entry(cnk_replica *r, cnk_wal_entry *entry, const void *payload) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    entry->index = state->last_index + 1;
    entry->base_offset = state->next_offset;
    entry->max_timestamp = -1;
    cnk_wal_payload bytes = {.iov = {{(void *)(uintptr_t)payload, entry->len}},
                             .iov_count = entry->len > 0,
                             .crc = cnk_crc32c(0, payload, entry->len)};
    int rc = cnk_log_reserve(r->log);
    if (rc == 0) rc = cnk_wal_append(r->stream, entry, &bytes);
    if (rc == 0) cnk_log_appended(r->log, entry);
    return rc;
}

static void set_role(cnk_replica *r, cnk_replica_role role) {
    r->role = role;
    r->blocked.looks = 0;
    if (r->events->role) r->events->role(r->arg, r, role, r->term);
}

/* The bytes may have left memory already: a machine that proposed the command itself has prepared for it. */
static void apply_commands(cnk_replica *r, uint64_t from, uint64_t to) {
    for (uint64_t index = from; index <= to; index++) {
        cnk_wal_place place;
        int rc = cnk_wal_find_index(r->stream, index, &place);
        CNK_ASSERT(rc == 0);
        if (place.entry.kind != CNK_ENTRY_COMMAND || cnk_log_own_command(&place.entry)) continue;
        rc = r->events->apply(r->arg, r, index, place.data, place.entry.len);
        CNK_ASSERT(rc == 0);
    }
}
