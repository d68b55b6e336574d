/* A node that is slow answers heartbeats late. Then groups time out and elect, which makes more messages, and none ever falls asleep.
 * So while a shard is crowded:
 *
 *  - a group's clock stands still while one of its voters works off a backlog of heartbeats and requests for votes;
 *  - a tick that comes late counts as one interval of heartbeats;
 *  - idle groups sleep almost at once.
 *
 * Some requests are never answered. So a backlog counts only while it shrinks fast enough. Clocks never affect Raft's safety.
 *
 * Owner: the shard's thread. */
#include "replication/replica/congestion.h"

#include "platform/base/mem.h"
#include "replication/replica/internal.h"

enum {
    CROWD = 256,       /* groups that are awake */
    BACKLOG = 128,     /* requests of an earlier tick that a member has not answered */
    BACKLOG_PART = 32, /* it must answer one in so many of them … */
    PART_TICKS = 4,    /* … in this time */
    CROWDED_SLEEP_TICKS = 4
};

typedef struct cnk_member_load {
    uint64_t member;
    uint32_t backlog, later; /* unanswered requests: those that the clocks wait for, and those behind them */
    uint32_t part, answered; /* the answers that are due in PART_TICKS, and those that have come */
    uint32_t ticks;
    bool silent;
} load;

static load *find(const cnk_congestion *c, uint64_t member) {
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].member == member) return &c->members[i];
    return NULL;
}

/* NULL: no memory. */
static load *find_or_add(cnk_congestion *c, uint64_t member) {
    load *l = find(c, member);
    if (l || cnk_array_reserve((void **)&c->members, &c->capacity, c->count + 1, sizeof *c->members) != 0) return l;
    c->members[c->count] = (load){.member = member};
    return &c->members[c->count++];
}

void cnk_replica_congestion_sent(cnk_congestion *c, const chronik_raft_message *m) {
    if (m->type != CHRONIK_RAFT_HEARTBEAT && m->type != CHRONIK_RAFT_PREVOTE && m->type != CHRONIK_RAFT_VOTE) return;
    if (m->flags & CNK_NOTICE_FLAG) return; /* it gets no answer */
    load *l = find_or_add(c, m->to);
    if (l && !l->silent) l->later++;
}

void cnk_replica_congestion_heard(cnk_congestion *c, const chronik_raft_message *m) {
    if (m->type == CHRONIK_RAFT_APPEND || m->type == CHRONIK_RAFT_APPEND_REPLY) return;
    load *l = find(c, m->from);
    if (l == NULL) return;
    l->silent = false;
    l->answered++; /* its own requests count, too: the answers wait behind them */
    if (m->type != CHRONIK_RAFT_HEARTBEAT_REPLY && m->type != CHRONIK_RAFT_PREVOTE_REPLY &&
        m->type != CHRONIK_RAFT_VOTE_REPLY)
        return;
    if (l->backlog > 0)
        l->backlog--;
    else if (l->later > 0)
        l->later--;
}

void cnk_replica_congestion_silent(cnk_congestion *c, uint64_t member) {
    load *l = find_or_add(c, member);
    if (l) *l = (load){.member = member, .silent = true};
}

static void tick_member(load *l) {
    if (l->ticks == 0) {
        l->backlog = l->later;
        l->part = l->backlog / BACKLOG_PART;
        l->later = l->answered = 0;
    } else if (l->ticks % PART_TICKS == 0) {
        if (l->answered < l->part || l->ticks >= BACKLOG_PART * PART_TICKS) l->backlog = 0;
        l->answered = 0;
    }
    l->ticks = l->backlog > BACKLOG ? l->ticks + 1 : 0;
}

void cnk_replica_congestion_tick(cnk_replica_shard *shard, uint32_t now) {
    cnk_congestion *c = &shard->congestion;
    size_t awake = 0;
    for (const cnk_list *node = shard->groups.next; node != &shard->groups && awake < CROWD; node = node->next) awake++;
    c->crowded = awake == CROWD;
    c->passed = now - c->tick;
    c->tick = now;
    if (!c->crowded) c->count = 0;
    for (size_t i = 0; i < c->count; i++) tick_member(&c->members[i]);
    const uint16_t usual = shard->options.sleep_ticks ? shard->options.sleep_ticks : CNK_REPLICA_SLEEP_TICKS;
    shard->raft.sleep_ticks = c->crowded ? CROWDED_SLEEP_TICKS : usual;
}

bool cnk_replica_shard_is_crowded(const cnk_replica_shard *shard) {
    return shard->ticking && shard->congestion.crowded;
}

static bool votes(const cnk_replica_config *config, uint64_t member) {
    for (size_t i = 0; i < config->learners.count; i++)
        if (cnk_replica_member(&config->learners.voter[i]) == member) return false;
    return cnk_members_find(config, member) != NULL;
}

bool cnk_replica_is_congested(const cnk_replica *r) {
    const cnk_congestion *c = &r->shard->congestion;
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].ticks > 0 && votes(cnk_replica_config_of(r), c->members[i].member)) return true;
    return false;
}

uint32_t cnk_replica_congestion_skips(const cnk_replica *r) {
    const cnk_congestion *c = &r->shard->congestion;
    if (!c->crowded || r->now == 0) return 0;
    const uint32_t most = cnk_replica_is_congested(r) ? 0 : r->shard->raft.heartbeat_ticks;
    return c->passed > most ? c->passed - most : 0;
}
