/* A replica's consensus: the host's part of chronik/raft.h. The log that the core asks about is the WAL's stream;
 * what a step says is carried out here, persistent effects first and in their order, then what others are told, for
 * whoever is told may propose at once.
 *
 * The core numbers its persistent effects; the WAL reports an index. Between two changes that are no entries (a vote)
 * the two go side by side, so their distance is all that is kept; a change without an entry counts as durable with the
 * next entry.
 *
 * A sole voter has nobody to send to and nothing to wait for: it needs no ticks. A member of a group of several has cnk_peers
 * beside, and hears of what is durable by rows (peers.c). Where something that Raft says cannot be carried out, its core is
 * forgotten, and made anew from the log once all of that is durable: for the others that is a crash.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "replication/replica/blocked.h"
#include "replication/replica/internal.h"
#include "replication/replica/ranges.h"
#include "replication/raft/pair.h"
#include "replication/raft/slowdown.h"

#define NOT_YET UINT64_MAX
#define BEHIND_TICKS 20u
#define PATIENCE_TICKS 100u /* that a group without a leader asks for one at Raft's pace */
#define PAUSE_TICKS_MAX 100u
#define VAIN_HAND_OVERS 3u

struct outcome;
static uint32_t term_at(void *arg, uint64_t index);
static uint64_t fit(void *arg, uint64_t first, uint64_t last, uint32_t bytes_max, uint32_t *ret_bytes);
static int step(cnk_replica *r, const chronik_raft_event *event);
static int carry_out(cnk_replica *r, const chronik_raft_effects *effects, bool synced);
static void tell_outcome(cnk_replica *r, const struct outcome *o);
static int append_own(cnk_replica *r, const chronik_raft_effect *e);
static int append_received(cnk_replica *r, const chronik_raft_effect *e);
static void commit_durable(cnk_replica *r);
static void core_lost(cnk_replica *r);
static void core_lost_after(cnk_replica *r, uint64_t kept);
static void flush_later(cnk_replica *r);
static void propose(cnk_replica *r);

const chronik_raft_log cnk_replica_raft_log = {term_at, fit};

int cnk_replica_raft_make(cnk_replica *r, uint32_t term_floor, chronik_error *err) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    chronik_raft_config config, before;
    chronik_raft_options o = CHRONIK_RAFT_OPTIONS_INIT;
    const cnk_replica_config *own = cnk_replica_config_of(r);
    unsigned most = cnk_members_count(own);
    cnk_members_ids(own, &config);
    if (r->past_count > 0) {
        const cnk_replica_config *past = &r->past[r->past_count - 1].config->config;
        cnk_members_ids(past, &before);
        o.config_before = &before;
        most += cnk_members_count(past);
    }
    o.self = cnk_replica_member(&r->shard->options.self);
    o.seed = (uint32_t)cnk_hash_u64(r->id ^ o.self);
    o.term = state->term > term_floor ? state->term : term_floor;
    o.voted_for = o.term == state->term ? state->voted_for : 0;
    o.first_index = state->released_index + 1;
    o.last_index = state->last_index;
    o.commit_index = r->commit_index;
    o.config_index = r->config_index > state->released_index ? r->config_index : 0;
    o.config = &config;
    o.settings = &r->shard->raft;
    o.arg = r;
    size_t bytes = chronik_raft_size(most);
    void *memory = cnk_malloc(bytes);
    const bool alone = most == 1 && cnk_replica_sole(r);
    if (memory && !alone && r->peers == NULL && cnk_peers_new(r) != 0) {
        cnk_free(memory);
        memory = NULL;
    }
    if (memory == NULL) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for its consensus");
    int rc = chronik_raft_init(memory, bytes, &o, err, &r->raft);
    if (rc != 0) {
        cnk_free(memory);
        return rc == CHRONIK_EINVAL
                   ? cnk_error(err, CHRONIK_ECORRUPT, 0, "stream %llu: its log and its state contradict each other",
                               (unsigned long long)r->id)
                   : rc;
    }
    r->members_max = (uint8_t)most;
    r->lsn_from = NOT_YET;
    r->proposed = 0;
    r->raft_first_index = o.first_index;
    r->decided = r->commit_index;
    if (r->peers) cnk_peers_clear(r->peers);
    if (r->peers == NULL) cnk_unsure_end(r); /* there is nobody to ask */
    if (r->unsure) (void)step(r, &(chronik_raft_event){.type = CHRONIK_RAFT_UNSURE});
    return 0;
}

void cnk_replica_raft_forget(cnk_replica *r) {
    cnk_list_remove(&r->flush_node);
    r->proposed = 0; /* the next core finds them in the log */
    cnk_replica_notices_drop(r);
    cnk_progress_forget(r);
    r->flush_wanted = false;
    cnk_free(r->raft);
    r->raft = NULL;
}

int cnk_replica_raft_campaign(cnk_replica *r) { return step(r, &(chronik_raft_event){.type = CHRONIK_RAFT_CAMPAIGN}); }

/* An entry has been written: the core hears of it with the others of this batch of the loop's events. */
void cnk_replica_raft_proposed(cnk_replica *r) {
    r->proposed++;
    flush_later(r);
}

void cnk_replica_raft_flush(cnk_replica *r) {
    propose(r);
    if (r->flush_wanted) {
        r->flush_wanted = false;
        (void)step(r, &(chronik_raft_event){.type = CHRONIK_RAFT_FLUSH});
    }
    CNK_INVARIANTS(cnk_replica_check(r));
}

/* They are written, and `refuse` let them be: only a failed disk is in the way now. */
static void propose(cnk_replica *r) {
    if (r->proposed == 0) return;
    chronik_raft_event event = {.type = CHRONIK_RAFT_PROPOSE, .count = r->proposed};
    r->proposed = 0;
    int rc = step(r, &event);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EFENCED);
}

/* A busy writer syncs entries before their kick. The core must hear of them now, or it would wait for a sync that is over. */
void cnk_replica_raft_durable(cnk_replica *r, uint64_t durable_index) {
    if (r->raft == NULL) return;
    propose(r);
    if (r->peers || durable_index < r->lsn_from || durable_index <= r->commit_index) return;
    int rc = step(r, &(chronik_raft_event){.type = CHRONIK_RAFT_DURABLE, .lsn = durable_index + r->lsn_ahead});
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EFENCED);
    CNK_INVARIANTS(cnk_replica_check(r));
}

/* ---- groups of several ------------------------------------------------------------------------------------------- */

/* What has been written is told first: nothing may come between. A core that is lost hears nothing. */
static int tell(cnk_replica *r, const chronik_raft_event *event) {
    propose(r);
    return r->raft ? step(r, event) : CHRONIK_ENOTLEADER;
}

static void look_if_sure(cnk_replica *r) {
    if (r->unsure && cnk_unsure_end_if_due(r, cnk_replica_leads(r)))
        (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_SURE});
}

void cnk_replica_shard_unsure(cnk_replica_shard *shard) {
    cnk_list rest, *node;
    shard->has_lost_entries = true;

    cnk_list_move(&shard->replicas, &rest);
    while ((node = cnk_list_turn(&rest, &shard->replicas)) != NULL) {
        cnk_replica *r = CNK_CONTAINER(node, cnk_replica, node);
        if (cnk_unsure_begin_late(r)) (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_UNSURE});
    }
}

/* True: nothing came of it, and proposals are taken again. Whoever does not lead any more has another `refuse`. */
static bool end_failed_hand_over(cnk_replica *r) {
    chronik_raft_status now = {0};
    if (r->raft) chronik_raft_status_get(r->raft, &now);
    if (now.transferring) return false;
    r->hands_over = false;
    if (r->refuse != CHRONIK_EAGAIN) return false;
    r->refuse = 0;
    return true;
}

/* A member that is cut off asks for votes in vain, and wakes each time whoever hears it: it does so less and less often. */
static bool pauses(const cnk_replica *r, uint32_t now) {
    const uint32_t since = now - ((int32_t)(r->shard->hope - r->heard) > 0 ? r->shard->hope : r->heard);
    if (cnk_replica_leads(r) || r->leader != 0 || since < PATIENCE_TICKS || cnk_timeouts_is_electing(r)) return false;
    return now - r->ticked < (since / 4 < PAUSE_TICKS_MAX ? since / 4 : PAUSE_TICKS_MAX);
}

void cnk_replica_raft_tick(cnk_replica *r, uint32_t now) {
    r->skipped += cnk_replica_congestion_skips(r);
    if (r->now == 0) r->heard = now;
    r->now = now;
    if (r->raft == NULL && !r->halted && cnk_wal_port_durable(r->shard->port) >= r->lost_row && !r->shard->fenced &&
        cnk_replica_raft_make(r, 0, NULL) == 0 && cnk_replica_sole(r)) /* else with the next tick */
        (void)cnk_replica_raft_campaign(r);
    /* Members for whom the log does not reach back are asked again now and then: they may have come up to it. */
    for (uint64_t member; now % BEHIND_TICKS == 0 && (member = cnk_peers_behind_next(r->peers)) != 0;)
        (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_SNAPSHOT_SENT, .peer = member});
    look_if_sure(r);
    if (!pauses(r, now)) {
        const bool led = cnk_replica_leads(r);
        r->ticked = now;
        cnk_progress_tick(r);
        cnk_timeouts_slow_down(r);
        const bool has_no_heir = r->majority != CNK_MAJORITY_WRITES || cnk_replica_is_blocked(r);
        if (led && r->raft && has_no_heir) cnk_raft_excuse_stall(r->raft);
        (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_TICK, .now = now - r->skipped});
        cnk_timeouts_ticked(r, led);
    }
    const cnk_replica_shard_options *o = &r->shard->options;
    if (r->hands_over && end_failed_hand_over(r) && o->writable) o->writable(o->arg);
    CNK_INVARIANTS(cnk_replica_check(r));
}

void cnk_replica_raft_synced(cnk_replica *r, uint64_t rows) {
    const uint64_t lsn = cnk_peers_durable(r->peers, rows);
    if (lsn > 0) (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_DURABLE, .lsn = lsn});
    if (r->raft == NULL) return;
    if (lsn > 0) cnk_peers_release(r);
    commit_durable(r);
    CNK_INVARIANTS(cnk_replica_check(r));
}

/* The core cannot tell two terms of the same number apart, so it is made anew after such a truncation. */
static bool admit(cnk_replica *r, chronik_raft_message *message) {
    uint64_t kept = 0;
    const cnk_diverge_action action = cnk_diverge_check(r, message, &kept);
    if (action == CNK_DIVERGE_TRUNCATE && cnk_replica_truncate(r, kept) == 0) core_lost_after(r, kept);
    if (action == CNK_DIVERGE_OUTVOTED && r->peers == NULL) core_lost(r); /* for good: it gets no ticks */
    if (action == CNK_DIVERGE_DISCOUNT) message->flags |= CHRONIK_RAFT_LOST;
    return action == CNK_DIVERGE_TAKE || action == CNK_DIVERGE_DISCOUNT;
}

int cnk_replica_receive(cnk_replica *r, const chronik_raft_message *message) {
    uint64_t bytes = 0;
    chronik_raft_message opened = *message;
    const cnk_replica_shard_options *o = &r->shard->options;
    if (o->observed && cnk_replica_leads(r) && !cnk_replica_has_member(r, message->from))
        o->observed(o->arg, r, message);
    cnk_replica_congestion_heard(&r->shard->congestion, message);
    cnk_replica_notices_heard(r, message);
    cnk_progress_heard(r, message);
    cnk_timeouts_heard(r, message);
    if (r->raft == NULL || r->shard->fenced || !admit(r, &opened)) return CHRONIK_ENOTLEADER;
    for (uint32_t i = 0; message->type == CHRONIK_RAFT_APPEND && i < message->count; i++) {
        const cnk_replica_entry *e =
            message->entries[i].data; /* what is not data has a reserve, and may be what makes room */
        if (e->entry.kind == CNK_ENTRY_DATA) bytes += e->entry.len + CNK_WAL_ENTRY_BYTES;
    }
    int rc = bytes > 0 ? cnk_wal_stream_room(r->stream, bytes) : 0;
    if (rc != 0) return rc;
    if (message->type == CHRONIK_RAFT_APPEND || message->type == CHRONIK_RAFT_HEARTBEAT) r->heard = r->now;
    chronik_raft_config config;
    chronik_raft_entry *entries;
    /* Without a hint it refuses an old term, and says nothing of its log. */
    const bool refusal =
        message->type == CHRONIK_RAFT_APPEND_REPLY && (message->flags & CHRONIK_RAFT_REFUSED) && message->hint > 0;
    uint64_t had = 0, has = 0;
    if (refusal) (void)cnk_replica_match(r, message->from, &had);
    rc = cnk_members_open(&opened, &config, &entries);
    const int told = rc ? rc : tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_MESSAGE, .message = &opened});
    cnk_free(entries);
    CNK_INVARIANTS(cnk_replica_check(r));
    if (rc == 0 && told == CHRONIK_ECORRUPT && r->raft) { /* the core has refused it */
        cnk_diverge_found(r, message);
        return CHRONIK_ENOTLEADER;
    }
    if (r->unsure && told == 0 && r->peers) {
        cnk_unsure_heard(r, message);
        look_if_sure(r); /* it may have fallen asleep, and get no tick */
    }
    if (message->type == CHRONIK_RAFT_APPEND_REPLY && r->peers && cnk_peers_was_behind(r->peers) && o->answered)
        o->answered(o->arg, r, message);
    return refusal && cnk_replica_match(r, message->from, &has) == 0 && has < had ? CHRONIK_ENOTFOUND : told;
}

void cnk_replica_unreachable(cnk_replica *r, uint64_t member) {
    (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_UNREACHABLE, .peer = member});
}

void cnk_replica_silent(cnk_replica *r, uint64_t member) {
    (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_SILENT, .peer = member});
}

static void tell_range(cnk_list *groups, cnk_range range, chronik_raft_event_type type, uint64_t member,
                       bool (*wants)(const cnk_replica *replica, uint64_t member)) {
    cnk_list rest, *node;
    cnk_list_move(groups, &rest);
    while ((node = cnk_list_turn(&rest, groups)) != NULL) {
        cnk_replica *r = CNK_CONTAINER(node, cnk_replica, group_node);
        if (wants(r, member) && cnk_range_has(range, r->id))
            (void)tell(r, &(chronik_raft_event){.type = type, .peer = member});
    }
}

static void tell_all(cnk_list *groups, chronik_raft_event_type type, uint64_t member,
                     bool (*wants)(const cnk_replica *replica, uint64_t member)) {
    tell_range(groups, (cnk_range){0}, type, member, wants);
}

static bool anybody(const cnk_replica *r, uint64_t member) { return r->raft && member != 0; }
static bool leader(const cnk_replica *r, uint64_t member) { return member != 0 && cnk_replica_leads(r); }
static bool follower(const cnk_replica *r, uint64_t member) { return r->leader == member && !leader(r, member); }

/* Nothing is on its way in groups that sleep. */
void cnk_replica_range_unreachable(cnk_replica_shard *shard, uint64_t member, cnk_range range) {
    tell_range(&shard->groups, range, CHRONIK_RAFT_UNREACHABLE, member, anybody);
}

void cnk_replica_shard_unreachable(cnk_replica_shard *shard, uint64_t member) {
    cnk_replica_range_unreachable(shard, member, (cnk_range){0});
}

void cnk_replica_shard_gone(cnk_replica_shard *shard, uint64_t member) {
    cnk_replica_congestion_silent(&shard->congestion, member);
    tell_all(&shard->groups, CHRONIK_RAFT_WAKE, member, anybody);
    tell_all(&shard->sleepers, CHRONIK_RAFT_WAKE, member, anybody);
}

/* Followers that sleep are woken each time: an old heartbeat may have put them to sleep since the last one. Leaders look once whether they
 * still have a majority. */
void cnk_replica_range_silent(cnk_replica_shard *shard, uint64_t member, cnk_range range, bool first) {
    cnk_replica_congestion_silent(&shard->congestion, member);
    if (first) tell_range(&shard->sleepers, range, CHRONIK_RAFT_WAKE, member, leader);
    tell_range(&shard->sleepers, range, CHRONIK_RAFT_WAKE, member, follower);
    tell_range(&shard->sleepers, range, CHRONIK_RAFT_SILENT, member, leader);
    tell_range(&shard->groups, range, CHRONIK_RAFT_SILENT, member, leader);
}

void cnk_replica_shard_silent(cnk_replica_shard *shard, uint64_t member, bool first) {
    cnk_replica_range_silent(shard, member, (cnk_range){0}, first);
}

void cnk_replica_shard_back(cnk_replica_shard *shard, uint64_t member) {
    shard->hope = cnk_replica_tick_now(shard);
    tell_all(&shard->groups, CHRONIK_RAFT_WAKE, member, leader);
    tell_all(&shard->sleepers, CHRONIK_RAFT_WAKE, member, leader);
}

void cnk_replica_lead_confirm(cnk_replica *r) {
    const uint64_t self = cnk_replica_member(&r->shard->options.self);
    if (r->asleep && cnk_replica_leads(r))
        (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_WAKE, .peer = self});
}

void cnk_replica_leader_expire(cnk_replica *r, uint32_t ticks) {
    if (r->leader != 0 && !cnk_replica_leads(r) && r->now - r->heard > ticks)
        (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_WAKE, .peer = r->leader});
}

void cnk_replica_stand(cnk_replica *r) {
    chronik_raft_status now = {0};
    if (r->raft) chronik_raft_status_get(r->raft, &now);
    if (now.role == CHRONIK_RAFT_ROLE_PRECANDIDATE && cnk_replica_is_congested(r)) return;
    if (r->raft && r->peers && r->leader == 0 && r->refuse != 0 && now.role != CHRONIK_RAFT_ROLE_CANDIDATE)
        (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_CAMPAIGN});
}

void cnk_replica_take_lead(cnk_replica *r) {
    const uint64_t self = cnk_replica_member(&r->shard->options.self);
    chronik_raft_status now = {0};
    if (r->raft == NULL || r->peers == NULL || r->leader == 0 || r->leader == self) return;

    chronik_raft_status_get(r->raft, &now);
    const chronik_raft_message order = {
        .type = CHRONIK_RAFT_TIMEOUT_NOW, .from = r->leader, .to = self, .term = now.term};
    (void)tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_MESSAGE, .message = &order});
}

int cnk_replica_match(const cnk_replica *r, uint64_t member, uint64_t *ret_index) {
    chronik_raft_peer peer;
    const int rc = r->raft ? chronik_raft_peer_get(r->raft, member, &peer) : CHRONIK_ENOTLEADER;
    if (rc == 0) *ret_index = peer.match_index;
    return rc;
}

bool cnk_replica_is_behind(const cnk_replica *r, uint64_t member) {
    chronik_raft_peer peer;
    return r->raft && chronik_raft_peer_get(r->raft, member, &peer) == 0 && peer.snapshot;
}

int cnk_replica_append_of(const cnk_replica *r, uint64_t member, chronik_raft_message *ret) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    if (!cnk_replica_leads(r)) return CHRONIK_ENOTLEADER;
    *ret = (chronik_raft_message){.type = CHRONIK_RAFT_APPEND,
                                  .term = r->term,
                                  .from = cnk_replica_member(&r->shard->options.self),
                                  .to = member,
                                  .index = state->released_index,
                                  .log_term = state->released_term,
                                  .commit = r->commit_index};
    return 0;
}

int cnk_replica_hand_over(cnk_replica *r, uint64_t member) {
    if (r->raft == NULL || r->peers == NULL || r->refuse != 0) return CHRONIK_ENOTLEADER;
    if (r->majority != CNK_MAJORITY_WRITES) return CHRONIK_EBUSY;

    r->refuse = CHRONIK_EAGAIN;
    r->hands_over = true;
    const int rc = tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_TRANSFER, .peer = member});
    (void)end_failed_hand_over(r); /* it has not begun, and nobody has been refused */
    if (rc == 0 && member != 0) r->heir = member;
    if (rc == 0 && member != 0 && r->vain_hand_overs < VAIN_HAND_OVERS) r->vain_hand_overs++;
    return rc;
}

bool cnk_replica_hands_over(const cnk_replica *r) { return r->hands_over; }

bool cnk_replica_hands_over_in_vain(const cnk_replica *r) {
    return r->vain_hand_overs == VAIN_HAND_OVERS && !r->hands_over;
}

void cnk_replica_majority_set(cnk_replica *r, cnk_majority majority) { r->majority = (uint8_t)majority; }

bool cnk_replica_is_unwritable(const cnk_replica *r) { return r->majority == CNK_MAJORITY_UNWRITABLE; }

bool cnk_replica_full_set(cnk_replica *r, bool full) {
    const bool was = r->full;
    r->full = full;
    return was;
}

void cnk_replica_nearly_full_set(cnk_replica *r, bool nearly_full) { r->nearly_full = nearly_full; }

bool cnk_replica_is_nearly_full(const cnk_replica *r) {
    const cnk_wal *wal = r->shard->options.wal;
    return cnk_wal_stream_has_priority(r->stream) &&
           (r->nearly_full || (cnk_wal_is_full(wal) && cnk_wal_headroom(wal) < CNK_HEADROOM_AMPLE));
}

bool cnk_replica_without_data(const cnk_replica *r, chronik_raft_message *m) {
    chronik_raft_peer peer;
    cnk_wal_place place;
    uint32_t count = 0;
    if (m->type != CHRONIK_RAFT_APPEND || m->count == 0) return true;
    if (r->raft == NULL || chronik_raft_peer_get(r->raft, m->to, &peer) != 0) return false;
    if (!peer.probing && m->index > peer.match_index) return false; /* its refusal would bring the data again at once */
    while (count < m->count && cnk_replica_sent(r, m, m->index + 1 + count, &place) == 0 &&
           place.entry.kind != CNK_ENTRY_DATA)
        count++;
    m->count = count;
    return count > 0;
}

/* A sole voter's core counts entries; with others it hears of rows. So it begins anew, as after a crash, and leads again at once. */
static int create_peers(cnk_replica *r) {
    if (cnk_peers_new(r) != 0) return CHRONIK_ENOMEM;
    cnk_list_push_back(&r->shard->groups, &r->group_node);
    core_lost(r);
    const int rc = cnk_replica_ticks_begin(r->shard);
    return rc ? rc : CHRONIK_EAGAIN;
}

int cnk_replica_configure(cnk_replica *r, const cnk_replica_config *wanted) {
    chronik_raft_config ids;
    if (r->raft == NULL || r->refuse != 0 || r->role != CNK_ROLE_LEADER) return CHRONIK_ENOTLEADER;
    if (r->peers == NULL) return create_peers(r);
    if (!cnk_replica_settled(r)) return CHRONIK_EBUSY;
    cnk_members_ids(wanted, &ids);
    r->shard->wanted = wanted;
    const int rc = tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_CONFIGURE, .config = &ids});
    r->shard->wanted = NULL;
    return rc;
}

/* Nobody else can lead the new term, for that needs this vote. */
int cnk_replica_go_alone(cnk_replica *r) {
    const cnk_voter *self = &r->shard->options.self;
    const cnk_replica_config alone = {.new_ = {1, {*self}}};
    const uint32_t term = cnk_wal_stream_state(r->stream)->term + 1;
    CNK_ASSERT(cnk_replica_partner(r) && !cnk_replica_leads(r));
    int rc = term < CHRONIK_RAFT_TERM_MAX ? cnk_wal_vote(r->stream, term, cnk_replica_member(self)) : CHRONIK_ECORRUPT;
    if (rc != 0) return rc;
    rc = cnk_replica_append_config(r, &alone, term);
    core_lost(r);
    return rc;
}

bool cnk_replica_excuse_voter(cnk_replica *r, const cnk_voter *voter) {
    if (r->raft == NULL || !cnk_raft_excuse_voter(r->raft, cnk_replica_member(voter))) return false;

    r->heard = r->now; /* it stands for election without a pause */
    return true;
}

void cnk_replica_confirm_leader(cnk_replica *r, cnk_replica_confirm *c) {
    cnk_list_init(&c->node);
    if (r->peers == NULL || r->refuse != 0) {
        c->run(c, r->refuse);
        return;
    }
    cnk_peers_ask(r->peers, c);
    if (tell(r, &(chronik_raft_event){.type = CHRONIK_RAFT_READ}) != 0) cnk_peers_doubted(r->peers);
}

/* What others have decided may not be durable here yet. It counts when it is: so a checkpoint never says more than the log has. */
static void commit_durable(cnk_replica *r) {
    const uint64_t durable = cnk_wal_stream_state(r->stream)->durable_index;
    const uint64_t index = r->decided < durable ? r->decided : durable;
    if (index > r->commit_index) cnk_replica_committed(r, index);
    cnk_peers_committed(r->peers, r->commit_index);
}

static void core_lost(cnk_replica *r) {
    cnk_replica_raft_forget(r);
    if (r->asleep) cnk_replica_sleeps(r, false);
    r->lost_row = cnk_wal_port_appended(r->shard->port);
    cnk_replica_kick(r->shard);
    cnk_replica_deposed(r, 0);
}

void cnk_replica_raft_restart(cnk_replica *r) { core_lost(r); }

/* The log may have been truncated (else `kept` is UINT64_MAX). Producers that wait for those indexes must not take the commit of
 * other entries for theirs. */
static void core_lost_after(cnk_replica *r, uint64_t kept) {
    r->refuse = CHRONIK_ENOTLEADER;
    if (kept != UINT64_MAX) cnk_replica_truncated(r, kept);
    core_lost(r);
}

/* R2: nothing will be durable, so nothing will be committed. Who reads goes on being served by this replica as it was: a
 * sole voter has no other. */
void cnk_replica_raft_disk_failed(cnk_replica *r) {
    if (r->raft) (void)step(r, &(chronik_raft_event){.type = CHRONIK_RAFT_DISK_FAILED});
}

/* ---- the log, as the core sees it -------------------------------------------------------------------------------- */

static uint32_t term_at(void *arg, uint64_t index) {
    const cnk_replica *r = arg;
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    if (index == state->released_index) return state->released_term;
    cnk_wal_place place;
    int rc = cnk_wal_find_index(r->stream, index, &place);
    CNK_ASSERT(rc == 0);
    return place.entry.term;
}

static uint64_t fit(void *arg, uint64_t first, uint64_t last, uint32_t bytes_max, uint32_t *ret_bytes) {
    const cnk_replica *r = arg;
    uint64_t bytes = 0, index = first;
    for (; index <= last; index++) {
        cnk_wal_place place;
        int rc = cnk_wal_find_index(r->stream, index, &place);
        CNK_ASSERT(rc == 0);
        if (index > first && bytes + place.entry.len > bytes_max) break;
        bytes += place.entry.len;
    }
    *ret_bytes = (uint32_t)bytes;
    return index - 1;
}

/* ---- steps ------------------------------------------------------------------------------------------------------ */

/* More members come than there was room for. */
static bool grow(cnk_replica *r) {
    const unsigned most =
        r->members_max + 4u < CHRONIK_RAFT_MEMBERS_MAX ? r->members_max + 4u : CHRONIK_RAFT_MEMBERS_MAX;
    const size_t bytes = chronik_raft_size(most);
    void *memory = most > r->members_max ? cnk_malloc(bytes) : NULL, *old = r->raft;
    if (memory == NULL || chronik_raft_move(r->raft, memory, bytes, &r->raft) != 0) {
        cnk_free(memory);
        return false;
    }
    cnk_free(old);
    r->members_max = (uint8_t)most;
    return true;
}

static int step(cnk_replica *r, const chronik_raft_event *event) {
    chronik_raft_effects *effects = &r->shard->effects;
    uint64_t released = cnk_wal_stream_state(r->stream)->released_index;
    if (released >= r->raft_first_index) { /* what has left the WAL is behind a snapshot */
        chronik_raft_event compacted = {.type = CHRONIK_RAFT_COMPACTED, .index = released};
        if (chronik_raft_step(r->raft, &compacted, effects) == 0) r->raft_first_index = released + 1;
    }
    int rc = chronik_raft_step(r->raft, event, effects);
    while (rc == CHRONIK_ENOMEM && grow(r)) rc = chronik_raft_step(r->raft, event, effects);
    const bool synced = event->type == CHRONIK_RAFT_DURABLE ||
                        (event->type == CHRONIK_RAFT_MESSAGE && event->message->type == CHRONIK_RAFT_APPEND_REPLY);
    if (rc == 0) rc = carry_out(r, effects, synced);
    return rc;
}

/* What others have to hear, once it is durable. */
static void send_all(cnk_replica *r, const chronik_raft_effects *effects, bool notices) {
    for (unsigned i = 0; i < effects->count; i++) {
        const chronik_raft_effect *e = &effects->effect[i];
        /* A pre-vote needs no disk. Its success would end the term of a leader that has only paused. */
        if (e->type == CHRONIK_RAFT_DO_SEND && e->message.type == CHRONIK_RAFT_PREVOTE && cnk_replica_is_unwritable(r))
            continue;
        if (notices && e->type == CHRONIK_RAFT_DO_SEND && e->message.type == CHRONIK_RAFT_HEARTBEAT)
            cnk_replica_notice_send(r, &e->message, e->lsn);
        else if (e->type == CHRONIK_RAFT_DO_SEND)
            cnk_peers_send(r, &e->message, e->lsn);
        if (e->type == CHRONIK_RAFT_DO_SNAPSHOT) cnk_peers_behind(r, e->message.to);
    }
}

/* What others are told may make them propose, or ask the core again: nothing of the effects is looked at after that. */
struct outcome {
    uint64_t commit, kept, ready_index;
    uint32_t ready_round;
    bool ready, role;
    uint8_t role_is;
    uint64_t leader;
};

static int carry_out(cnk_replica *r, const chronik_raft_effects *effects, bool synced) {
    struct outcome o = {.kept = UINT64_MAX};
    const size_t configs = r->past_count;
    uint64_t lsn = 0;
    if (effects->flush && r->peers) { /* there is somebody to send to */
        r->flush_wanted = true;
        flush_later(r);
    }
    for (unsigned i = 0; i < effects->count; i++) {
        const chronik_raft_effect *e = &effects->effect[i];
        int rc = 0;
        switch (e->type) {
        case CHRONIK_RAFT_DO_VOTE:
            rc = cnk_wal_vote(r->stream, e->term, e->peer);
            r->lsn_from = NOT_YET;
            break;
        case CHRONIK_RAFT_DO_TRUNCATE:
            rc = cnk_replica_truncate(r, e->index);
            if (rc == 0) o.kept = e->index;
            /* A core can take back only one configuration, and more may go if the leader lacks committed entries. */
            if (rc == 0 && r->past_count < configs) rc = CHRONIK_ENOTLEADER;
            break;
        case CHRONIK_RAFT_DO_APPEND:
            rc = e->kind == CHRONIK_RAFT_ENTRIES ? append_received(r, e) : append_own(r, e);
            break;
        case CHRONIK_RAFT_DO_COMMIT: o.commit = e->index; break;
        case CHRONIK_RAFT_DO_ROLE:
            o.role = true;
            o.role_is = e->role;
            o.leader = e->peer;
            break;
        case CHRONIK_RAFT_DO_SEND:
        case CHRONIK_RAFT_DO_SNAPSHOT: break;
        case CHRONIK_RAFT_DO_READ: cnk_peers_asked(r->peers, e->round); break;
        case CHRONIK_RAFT_DO_READY:
            o.ready = true;
            o.ready_round = e->round;
            o.ready_index = e->index;
            break;
        case CHRONIK_RAFT_DO_SLEEP:
        case CHRONIK_RAFT_DO_WAKE: cnk_replica_sleeps(r, e->type == CHRONIK_RAFT_DO_SLEEP); break;
        default: CNK_ASSERT(false); /* nobody is given a snapshot, or is lost */
        }
        if (rc != 0 && r->peers) core_lost_after(r, o.kept);
        if (rc != 0) return rc;
        if (e->type < CHRONIK_RAFT_DO_SEND) lsn = e->lsn;
    }
    if (r->peers && lsn > 0) {
        cnk_peers_wrote(r->peers, lsn, cnk_wal_port_appended(r->shard->port));
        cnk_replica_kick(r->shard);
    }
    /* After a sync here or on a member, heartbeats are notices, unless they begin a round of reads. */
    if (r->peers) send_all(r, effects, synced && !o.ready && r->role == CNK_ROLE_LEADER && cnk_replica_settled(r));
    tell_outcome(r, &o);
    return 0;
}

static void tell_outcome(cnk_replica *r, const struct outcome *o) {
    const bool leads = o->role && o->role_is == CHRONIK_RAFT_ROLE_LEADER;
    /* Whoever hears of the truncation or the commit may propose, and the core leads no more. */
    if (r->peers && o->role && !leads) r->refuse = CHRONIK_ENOTLEADER;
    if (o->kept != UINT64_MAX) cnk_replica_truncated(r, o->kept);
    if (r->peers) {
        if (o->commit > r->decided) r->decided = o->commit;
        if (o->ready) cnk_peers_confirmed(r->peers, o->ready_round, o->ready_index);
        commit_durable(r);
        if (o->role && !leads) cnk_replica_deposed(r, o->leader);
        if (o->role) cnk_peers_doubted(r->peers);
        if (o->ready) cnk_peers_committed(r->peers, r->commit_index);
    } else if (o->commit > 0) {
        cnk_replica_committed(r, o->commit);
    }
    if (leads) cnk_replica_elected(r);
}

static void flush_later(cnk_replica *r) {
    if (!cnk_list_linked(&r->flush_node)) cnk_list_push_back(&r->shard->flushes, &r->flush_node);
}

static int append_own(cnk_replica *r, const chronik_raft_effect *e) {
    uint64_t last = e->index + e->count - 1;
    if (e->kind == CHRONIK_RAFT_LEADER) {
        int rc = cnk_replica_append_leader(r, e->term);
        if (rc != 0) return rc;
        r->term = e->term;
        r->leader_index = e->index;
        r->refuse = 0;
    } else if (e->kind == CHRONIK_RAFT_CONFIG) {
        cnk_replica_config config;
        cnk_members_named(r, r->shard->wanted, e->config, &config);
        const int rc = cnk_replica_append_config(r, &config, e->term);
        if (rc != 0) return rc;
    } else {
        CNK_ASSERT(e->kind == CHRONIK_RAFT_PROPOSED);
    }
    CNK_ASSERT(cnk_wal_stream_state(r->stream)->last_index == last);
    if (r->lsn_from == NOT_YET) r->lsn_from = e->index;
    r->lsn_ahead = e->lsn - last;
    return 0;
}

/* Without a trace of those that did not get in: the leader sends them again. */
static int append_received(cnk_replica *r, const chronik_raft_effect *e) {
    for (uint32_t i = 0; i < e->count; i++) {
        const int rc = cnk_replica_append_theirs(r, e->entries[i].data);
        if (rc != 0) return rc;
    }
    r->lsn_from = NOT_YET;
    return 0;
}
