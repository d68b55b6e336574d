/* What a member of a group of several keeps beside Raft's own state: how much of it is durable, and the messages that wait for that.
 *
 * Raft numbers its persistent effects, and the port the rows that it writes. A mark says: once this row is durable, all effects up to
 * this number are. Where there are many, the newest stands for all behind it.
 *
 * A message that cannot be kept is as good as lost on the way.
 *
 * Owner: the shard's thread. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/replica/internal.h"

#define MARKS 8u
#define REPLACED_TICKS 2u
#define BEHIND_MAX 16u

typedef struct mark {
    uint64_t row, lsn;
} mark;

typedef struct held {
    cnk_list node;
    uint64_t lsn;
    uint64_t durable_rows; /* the port's, when it was last replaced */
    uint32_t tick;         /* when the first one in this place began to wait */
    chronik_raft_message message;
} held;

struct cnk_peers {
    cnk_list node; /* in shard->unsynced while there are marks */
    cnk_replica *replica;
    uint64_t lsn, durable_lsn; /* written; durable */
    mark marks[MARKS];
    unsigned mark_count;
    cnk_list held;
    cnk_list confirms;
    cnk_replica_confirm *asking;
    uint64_t behind[BEHIND_MAX]; /* members */
    unsigned behind_count;
    bool was_behind;
    cnk_unsure unsure;
};

int cnk_peers_new(cnk_replica *r) {
    cnk_peers *p = cnk_calloc(1, sizeof *p);
    if (p == NULL) return CHRONIK_ENOMEM;
    p->replica = r;
    cnk_list_init(&p->node);
    cnk_list_init(&p->held);
    cnk_list_init(&p->confirms);
    r->peers = p;
    return 0;
}

cnk_replica *cnk_peers_replica(cnk_list *node) { return CNK_CONTAINER(node, cnk_peers, node)->replica; }

cnk_unsure *cnk_peers_unsure(cnk_peers *p) { return &p->unsure; }

void cnk_peers_clear(cnk_peers *p) {
    while (!cnk_list_empty(&p->held)) cnk_free(CNK_CONTAINER(cnk_list_pop_front(&p->held), held, node));
    p->lsn = p->durable_lsn = 0;
    p->mark_count = p->behind_count = 0;
    cnk_list_remove(&p->node);
    p->was_behind = false;
    cnk_peers_doubted(p);
}

void cnk_peers_free(cnk_peers *p) {
    if (p == NULL) return;
    /* Those who were confirmed wait for a commit that will not come. */
    CNK_LIST_EACH (node, &p->confirms) CNK_CONTAINER(node, cnk_replica_confirm, node)->ready = false;
    cnk_peers_clear(p);
    cnk_free(p);
}

void cnk_peers_wrote(cnk_peers *p, uint64_t lsn, uint64_t row) {
    if (p->mark_count == MARKS) p->mark_count--;
    p->marks[p->mark_count++] = (mark){row, lsn};
    if (!cnk_list_linked(&p->node)) cnk_list_push_back(&p->replica->shard->unsynced, &p->node);
    p->lsn = lsn;
}

uint64_t cnk_peers_durable(cnk_peers *p, uint64_t rows) {
    unsigned n = 0;
    while (n < p->mark_count && p->marks[n].row <= rows) n++;
    if (n == 0) return 0;
    p->durable_lsn = p->marks[n - 1].lsn;
    p->mark_count -= n;
    memmove(p->marks, p->marks + n, p->mark_count * sizeof *p->marks);
    if (p->mark_count == 0) cnk_list_remove(&p->node);
    return p->durable_lsn;
}

/* A message that waits has a sync that will release it. */
void cnk_peers_check(const cnk_peers *p) {
    CNK_ASSERT(cnk_list_linked(&p->node) == (p->mark_count > 0));
    CNK_ASSERT(p->lsn == (p->mark_count > 0 ? p->marks[p->mark_count - 1].lsn : p->durable_lsn));
    CNK_ASSERT(p->mark_count > 0 || cnk_list_empty(&p->held));
    for (unsigned i = 1; i < p->mark_count; i++)
        CNK_ASSERT(p->marks[i - 1].row <= p->marks[i].row && p->marks[i - 1].lsn < p->marks[i].lsn);
}

/* Of all messages but appends the newest says all that the ones before it did. */
static bool replaces(const chronik_raft_message *a, const chronik_raft_message *b) {
    return a->type == b->type && a->to == b->to && a->type != CHRONIK_RAFT_APPEND;
}

/* Under a steady load, the newest acknowledgement always waits for a later fsync. So one stays if it has waited for some ticks, and its own
 * fsync is under way. */
static bool stays(const cnk_peers *p, const held *h, uint64_t durable_rows) {
    return h->message.type == CHRONIK_RAFT_APPEND_REPLY && h->durable_rows != durable_rows &&
           p->replica->now - h->tick >= REPLACED_TICKS;
}

static void hold(cnk_peers *p, const chronik_raft_message *m, uint64_t lsn) {
    const uint64_t durable_rows = cnk_wal_port_durable(p->replica->shard->port);
    held *h = NULL;
    CNK_LIST_EACH (node, &p->held)
        if (replaces(&CNK_CONTAINER(node, held, node)->message, m)) h = CNK_CONTAINER(node, held, node);

    if (h && !stays(p, h, durable_rows)) {
        cnk_list_remove(&h->node);
    } else {
        h = cnk_malloc(sizeof *h);
        if (h == NULL) return;
        h->tick = p->replica->now;
    }

    h->durable_rows = durable_rows;
    h->lsn = lsn;
    h->message = *m;
    cnk_list_push_back(&p->held, &h->node);
}

void cnk_peers_send(cnk_replica *r, const chronik_raft_message *message, uint64_t lsn) {
    const cnk_replica_shard_options *o = &r->shard->options;
    chronik_raft_message m = *message;
    cnk_replica_stamp(r, &m);
    if (!cnk_replica_notices_pass(r, &m)) return;
    cnk_timeouts_sent(r, &m);
    cnk_replica_congestion_sent(&r->shard->congestion, &m);
    if (lsn > r->peers->durable_lsn)
        hold(r->peers, &m, lsn);
    else
        o->send(o->arg, r, &m);
}

void cnk_peers_release(cnk_replica *r) {
    const cnk_replica_shard_options *o = &r->shard->options;
    CNK_LIST_EACH (node, &r->peers->held) {
        held *h = CNK_CONTAINER(node, held, node);
        if (h->lsn > r->peers->durable_lsn) continue;
        cnk_list_remove(&h->node);
        o->send(o->arg, r, &h->message);
        cnk_replica_notices_flush(r->shard, h->message.to);
        cnk_free(h);
    }
}

/* ---- is this node still the leader? -------------------------------------------------------------------------------- */

void cnk_peers_ask(cnk_peers *p, cnk_replica_confirm *c) {
    c->ready = false;
    c->round = 0;
    p->asking = c;
    cnk_list_push_back(&p->confirms, &c->node);
}

void cnk_peers_asked(cnk_peers *p, uint32_t round) {
    if (p->asking) p->asking->round = round;
    p->asking = NULL;
}

void cnk_peers_confirmed(cnk_peers *p, uint32_t round, uint64_t index) {
    CNK_LIST_EACH (node, &p->confirms) {
        cnk_replica_confirm *c = CNK_CONTAINER(node, cnk_replica_confirm, node);
        if (c->ready || (int32_t)(round - c->round) < 0) continue;
        c->ready = true;
        c->index = index;
    }
}

/* Each that comes anew meanwhile waits for its own answer. */
static void tell(cnk_peers *p, bool ready, uint64_t commit_index, int code) {
    cnk_list due;
    cnk_list_init(&due);
    CNK_LIST_EACH (node, &p->confirms) {
        const cnk_replica_confirm *c = CNK_CONTAINER(node, cnk_replica_confirm, node);
        if (c->ready != ready || (ready && c->index > commit_index)) continue;
        cnk_list_remove(node);
        cnk_list_push_back(&due, node);
    }
    while (!cnk_list_empty(&due)) {
        cnk_replica_confirm *c = CNK_CONTAINER(cnk_list_pop_front(&due), cnk_replica_confirm, node);
        c->run(c, code);
    }
}

void cnk_peers_doubted(cnk_peers *p) { tell(p, false, 0, CHRONIK_ENOTLEADER); }
void cnk_peers_committed(cnk_peers *p, uint64_t commit_index) {
    if (!cnk_list_empty(&p->confirms)) tell(p, true, commit_index, 0);
}

/* ---- members for whom the log does not reach back far enough ---------------------------------------------------------- */

void cnk_peers_behind(cnk_replica *r, uint64_t member) {
    cnk_peers *p = r->peers;
    const cnk_replica_shard_options *o = &r->shard->options;
    p->was_behind = true;
    if (p->behind_count < BEHIND_MAX) p->behind[p->behind_count++] = member;
    if (o->behind) o->behind(o->arg, r, member);
}

bool cnk_peers_was_behind(const cnk_peers *p) { return p->was_behind; }

uint64_t cnk_peers_behind_next(cnk_peers *p) { return p->behind_count > 0 ? p->behind[--p->behind_count] : 0; }
