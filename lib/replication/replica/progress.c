/* A leader's view of each follower. It answers three questions.
 *
 * Which entries are on their way? Raft repeats an APPEND with each heartbeat while the answer is late, and on a slow line the repeats would
 * crowd out all else. So entries are sent once. A repeat becomes an empty APPEND behind them, and its refusal shows that they were lost.
 *
 * Does the follower keep up? That is judged by time, in rounds of a second, and never by a number of entries. It keeps up if it has the
 * entries that were committed a round ago. A distant one never has, so it also keeps up while it stays at most LAG_ROUNDS behind.
 *
 * Which deleted entries does it still need? A trim hides records at once. But their entries stay for a follower that can go on from them, and
 * for a copy. Otherwise each copy would be out of date before it is installed. A follower that gains no ground loses that right.
 *
 * Nothing here is durable, and nothing affects Raft's safety. Without memory, entries are repeated and none is spared.
 *
 * Owner: the shard's thread. */
#include "replication/replica/progress.h"

#include "platform/base/mem.h"
#include "replication/replica/internal.h"

enum {
    ROUND_TICKS = 20,
    LAG_ROUNDS = 10,
    IDLE_ROUNDS = 5,      /* without an acknowledgement; then a follower is stuck, not distant */
    STEADY_ROUNDS = 8,    /* that a distant follower has followed, until it counts as keeping up */
    GAIN_ROUNDS = 300,    /* a follower must get nearer in this time, and a copy must ask for more */
    COPY_DOWN_ROUNDS = 15 /* a copy outlives a break of this length */
};

typedef struct follower {
    uint64_t member;
    uint64_t sent_from, sent_to; /* the entries behind the one index, up to the other, have been sent */
    uint32_t asked_tick;         /* of the last empty APPEND */
    uint32_t steady_rounds;
    uint32_t idle_rounds; /* since its last entry has changed */
    uint64_t had;         /* that entry */
    uint64_t lacked;      /* entries, GAIN_ROUNDS ago at most */
    bool loses_ground;
    uint64_t copy_index; /* the last entry of its copy; 0: it makes none */
    uint32_t copy_term, copy_idle_rounds;
} follower;

struct cnk_progress {
    uint32_t term, round_tick, rounds;
    uint64_t committed[LAG_ROUNDS + 1]; /* at the last rounds, the newest first */
    size_t count, capacity;
    follower *followers;
};

void cnk_progress_forget(cnk_replica *r) {
    if (r->progress) cnk_free(r->progress->followers);
    cnk_free(r->progress);
    r->progress = NULL;
}

static bool leads(const cnk_replica *r) { return r->raft && r->peers && r->role >= CNK_ROLE_ELECTED; }

/* Returns NULL if this replica does not lead, or has noted nothing in its term. */
static cnk_progress *progress_of(const cnk_replica *r) {
    return r->progress && leads(r) && r->progress->term == r->term ? r->progress : NULL;
}

static cnk_progress *progress_make(cnk_replica *r) {
    if (progress_of(r)) return r->progress;
    cnk_progress_forget(r);
    cnk_progress *p = r->progress = leads(r) ? cnk_calloc(1, sizeof *p) : NULL;
    if (p == NULL) return NULL;
    p->term = r->term;
    p->round_tick = r->now;
    for (size_t i = 0; i <= LAG_ROUNDS; i++) p->committed[i] = r->commit_index;
    return p;
}

/* Returns false for this node, and for one that is no member. */
static bool match_of(const cnk_replica *r, uint64_t member, uint64_t *ret_index) {
    chronik_raft_peer peer;
    if (!leads(r) || member == cnk_replica_member(&r->shard->options.self) ||
        chronik_raft_peer_get(r->raft, member, &peer) != 0)
        return false;
    *ret_index = peer.match_index;
    return true;
}

static follower *find(const cnk_replica *r, uint64_t member) {
    const cnk_progress *p = progress_of(r);
    for (size_t i = 0; p && i < p->count; i++)
        if (p->followers[i].member == member) return &p->followers[i];
    return NULL;
}

static follower *find_or_add(cnk_replica *r, uint64_t member) {
    uint64_t has;
    follower *f = find(r, member);
    if (f || !match_of(r, member, &has)) return f;
    cnk_progress *p = progress_make(r);
    if (p == NULL || cnk_array_reserve((void **)&p->followers, &p->capacity, p->count + 1, sizeof *f) != 0) return NULL;
    f = &p->followers[p->count++];
    *f = (follower){.member = member, .asked_tick = r->now - 1, .lacked = UINT64_MAX};
    return f;
}

/* ---- entries on their way ---- */

bool cnk_replica_skip_sent(cnk_replica *r, chronik_raft_message *m) {
    if (m->type != CHRONIK_RAFT_APPEND || m->count == 0 || m->term != r->term) return true;
    follower *f = find_or_add(r, m->to);
    const uint64_t last = m->index + m->count;
    cnk_wal_place place;
    if (f == NULL) return true;
    if (m->index < f->sent_from || m->index > f->sent_to) f->sent_from = f->sent_to = m->index;
    if (m->index < f->sent_to && cnk_wal_find_index(r->stream, f->sent_to, &place) == 0) {
        m->index = f->sent_to;
        m->log_term = place.entry.term;
        m->count = last > m->index ? (uint32_t)(last - m->index) : 0;
        cnk_replica_stamp(r, m);
    }
    if (last > f->sent_to) f->sent_to = last;
    if (m->count > 0) return true;
    const bool due = f->asked_tick != r->now;
    f->asked_tick = r->now;
    return due;
}

void cnk_progress_heard(cnk_replica *r, const chronik_raft_message *m) {
    if (m->type != CHRONIK_RAFT_APPEND_REPLY || !(m->flags & CHRONIK_RAFT_REFUSED)) return;
    follower *f = find(r, m->from);
    if (f && m->index >= f->sent_from && m->index <= f->sent_to) f->sent_from = f->sent_to = 0;
}

/* ---- keeping up ---- */

static void judge(const cnk_progress *p, follower *f, uint64_t has) {
    f->idle_rounds = has > f->had ? 0 : f->idle_rounds + 1;
    const bool near = has >= p->committed[1], follows = f->idle_rounds < IDLE_ROUNDS && has >= p->committed[LAG_ROUNDS];
    if (has >= p->committed[0] || !(near || follows))
        f->steady_rounds = 0;
    else if (!near && f->steady_rounds < STEADY_ROUNDS)
        f->steady_rounds++;
    f->had = has;
    if (has >= f->copy_index || ++f->copy_idle_rounds > GAIN_ROUNDS) f->copy_index = 0;
    if (near || follows || f->copy_index != 0) {
        f->loses_ground = false;
        f->lacked = UINT64_MAX;
    } else if (p->rounds % GAIN_ROUNDS == 0) {
        f->loses_ground = p->committed[0] - has >= f->lacked;
        f->lacked = p->committed[0] - has;
    }
}

static void add_all(cnk_replica *r, const cnk_voters *members) {
    for (size_t i = 0; i < members->count; i++) (void)find_or_add(r, cnk_replica_member(&members->voter[i]));
}

void cnk_progress_tick(cnk_replica *r) {
    cnk_progress *p = progress_make(r);
    if (p == NULL || r->now - p->round_tick < ROUND_TICKS) return;
    p->round_tick = r->now;
    p->rounds++;
    memmove(p->committed + 1, p->committed, LAG_ROUNDS * sizeof p->committed[0]);
    p->committed[0] = r->commit_index;
    add_all(r, &r->config->config.new_);
    add_all(r, &r->config->config.learners);
    for (size_t i = p->count; i-- > 0;) {
        uint64_t has;
        if (match_of(r, p->followers[i].member, &has))
            judge(p, &p->followers[i], has);
        else
            p->followers[i] = p->followers[--p->count];
    }
}

bool cnk_replica_is_steady(const cnk_replica *r, uint64_t member) {
    const follower *f = find(r, member);
    return f && f->steady_rounds == STEADY_ROUNDS;
}

bool cnk_replica_keeps_up(const cnk_replica *r, uint64_t member) {
    const cnk_progress *p = progress_of(r);
    uint64_t has;
    if (!match_of(r, member, &has)) return leads(r) && member == cnk_replica_member(&r->shard->options.self);
    return has > 0 && (has >= (p ? p->committed[1] : r->commit_index) || cnk_replica_is_steady(r, member));
}

/* ---- deleted entries ---- */

void cnk_progress_copy_set(cnk_replica *r, uint64_t member, uint64_t last_index, uint32_t last_term) {
    follower *f = find_or_add(r, member);
    if (f == NULL) return;
    f->copy_index = last_index;
    f->copy_term = last_term;
    f->copy_idle_rounds = 0;
}

void cnk_replica_copy_goes_on(cnk_replica *r, uint64_t member) {
    follower *f = find(r, member);
    if (f) f->copy_idle_rounds = 0;
}

bool cnk_replica_copy_ends_at(const cnk_replica *r, uint64_t member, uint64_t index, uint32_t *ret_term) {
    const follower *f = find(r, member);
    if (f == NULL || index == 0 || f->copy_index != index) return false;
    *ret_term = f->copy_term;
    return true;
}

/* The follower's last entry stays, too, since the next APPEND names its term. */
static uint64_t first_needed_by(const cnk_replica *r, const cnk_voter *who) {
    const cnk_replica_shard_options *o = &r->shard->options;
    const uint64_t member = cnk_replica_member(who), first = cnk_wal_stream_state(r->stream)->first_index;
    const cnk_progress *p = progress_of(r);
    const follower *f = find(r, member);
    uint64_t has;
    if (!match_of(r, member, &has) || has >= r->commit_index) return UINT64_MAX;
    const bool well = o->may_spare(o->arg, who->node);
    if (f && has < f->copy_index && (well || f->copy_idle_rounds < COPY_DOWN_ROUNDS)) return first;
    if (!well || (f && f->loses_ground)) return UINT64_MAX;
    if (has == 0) return p && p->rounds >= LAG_ROUNDS ? UINT64_MAX : first; /* a new leader has not heard it yet */
    return has + 1 >= first ? has : UINT64_MAX;
}

uint64_t cnk_replica_first_needed(const cnk_replica *r) {
    const cnk_replica_shard_options *o = &r->shard->options;
    uint64_t first = UINT64_MAX;
    if (!leads(r) || o->may_spare == NULL || !o->may_spare(o->arg, o->self.node)) return first;
    const cnk_voters *const sets[] = {&r->config->config.new_, &r->config->config.learners};
    for (size_t s = 0; s < 2; s++)
        for (size_t i = 0; i < sets[s]->count; i++) {
            const uint64_t needed = first_needed_by(r, &sets[s]->voter[i]);
            if (needed < first) first = needed;
        }
    return first;
}
