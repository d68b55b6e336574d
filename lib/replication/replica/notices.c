/* Notices wait only in groups whose followers have no readers. A follower says so in its APPEND_REPLY, in the field `round`,
 * which Raft's core leaves unused there.
 *
 * A shard has a queue for each member. The queue leaves in one frame: with the next acknowledgement to that member, or when its time is up.
 * Raft allows any message to be late or lost (H3). Elections, reads and sleep rest on the other heartbeats, which are all answered.
 *
 * Owner: the shard's thread. */
#include "replication/replica/notices.h"

#include "platform/base/mem.h"
#include "replication/replica/internal.h"

enum { NO_READERS = 1, DELAYS_IN_A_TICK = 10 };

typedef struct cnk_notice {
    struct cnk_notice *next; /* of the same replica */
    cnk_list node;           /* in its queue */
    cnk_replica *replica;
    chronik_raft_message message;
} cnk_notice;

/* An empty queue is kept until the timer fires. So the timer is set exactly while the shard has a queue. */
typedef struct queue {
    cnk_list node; /* in shard->notices */
    cnk_list notices;
    uint64_t member, due_ns;
} queue;

static void drop_for(cnk_replica *r, uint64_t member) {
    cnk_notice **at = &r->notices.first;
    while (*at && (*at)->message.to != member) at = &(*at)->next;
    cnk_notice *found = *at;
    if (found == NULL) return;
    *at = found->next;
    cnk_list_remove(&found->node);
    cnk_free(found);
}

void cnk_replica_notices_drop(cnk_replica *r) {
    while (r->notices.first) drop_for(r, r->notices.first->message.to);
}

static queue *queue_find(const cnk_replica_shard *shard, uint64_t member) {
    CNK_LIST_EACH (node, &shard->notices)
        if (CNK_CONTAINER(node, queue, node)->member == member) return CNK_CONTAINER(node, queue, node);
    return NULL;
}

static void queue_send(cnk_replica_shard *shard, const queue *q) {
    while (!cnk_list_empty(&q->notices)) {
        const cnk_notice notice = *CNK_CONTAINER(q->notices.next, cnk_notice, node);
        drop_for(notice.replica, q->member);
        shard->options.send(shard->options.arg, notice.replica, &notice.message);
    }
}

void cnk_replica_notices_flush(cnk_replica_shard *shard, uint64_t member) {
    const queue *q = queue_find(shard, member);
    if (q) queue_send(shard, q);
}

static void on_timer(void *arg) {
    cnk_replica_shard *shard = arg;
    const chronik_loop *loop = shard->options.loop;
    const uint64_t now = loop->ops->now_ns(loop->self);
    uint64_t next = UINT64_MAX;
    CNK_LIST_EACH (node, &shard->notices) {
        queue *q = CNK_CONTAINER(node, queue, node);
        if (q->due_ns <= now) queue_send(shard, q);
        if (cnk_list_empty(&q->notices)) {
            cnk_list_remove(node);
            cnk_free(q);
        } else if (q->due_ns < next) {
            next = q->due_ns;
        }
    }
    loop->ops->timer_set(loop->self, shard->notice_timer, next);
}

/* Returns the member's queue, for a new notice. NULL: no memory. */
static queue *queue_open(cnk_replica_shard *shard, uint64_t member) {
    const chronik_loop *loop = shard->options.loop;
    queue *q = queue_find(shard, member);
    if (q && !cnk_list_empty(&q->notices)) return q;
    const uint64_t due_ns = loop->ops->now_ns(loop->self) + cnk_replica_tick_ns(shard) / DELAYS_IN_A_TICK;
    if (q == NULL) {
        if (shard->notice_timer == NULL && loop->ops->timer_new(loop->self, on_timer, shard, &shard->notice_timer) != 0)
            return NULL;
        q = cnk_malloc(sizeof *q);
        if (q == NULL) return NULL;
        if (cnk_list_empty(&shard->notices)) loop->ops->timer_set(loop->self, shard->notice_timer, due_ns);
        q->member = member;
        cnk_list_init(&q->notices);
        cnk_list_push_back(&shard->notices, &q->node);
    }
    q->due_ns = due_ns;
    return q;
}

void cnk_replica_notice_send(cnk_replica *r, const chronik_raft_message *heartbeat, uint64_t lsn) {
    chronik_raft_message m = *heartbeat;
    if (m.flags == 0) m.flags = CNK_NOTICE_FLAG; /* any other flag asks the follower something */
    drop_for(r, m.to);
    queue *q = r->notices.prompt == 0 && r->events->has_readers ? queue_open(r->shard, m.to) : NULL;
    cnk_notice *notice = q ? cnk_malloc(sizeof *notice) : NULL;
    if (notice == NULL) {
        cnk_peers_send(r, &m, lsn);
        return;
    }
    cnk_replica_stamp(r, &m);
    *notice = (cnk_notice){.next = r->notices.first, .replica = r, .message = m};
    r->notices.first = notice;
    cnk_list_push_back(&q->notices, &notice->node);
}

/* Index 0 is news: the follower has started anew, and has not compared its log with this leader's yet. */
bool cnk_replica_notices_pass(cnk_replica *r, chronik_raft_message *m) {
    if (m->type == CHRONIK_RAFT_HEARTBEAT_REPLY) return !r->notices.heard || m->flags != 0 || m->index == 0;
    if (m->type == CHRONIK_RAFT_APPEND || m->type == CHRONIK_RAFT_HEARTBEAT) drop_for(r, m->to);
    if (m->type == CHRONIK_RAFT_APPEND_REPLY && r->events->has_readers && !r->events->has_readers(r->arg))
        m->round = NO_READERS;
    return true;
}

/* The count outlasts the acknowledgements of all other members. */
void cnk_replica_notices_heard(cnk_replica *r, const chronik_raft_message *m) {
    r->notices.heard = m->flags & CNK_NOTICE_FLAG;
    if (m->type != CHRONIK_RAFT_APPEND_REPLY) return;
    if (m->round != NO_READERS)
        r->notices.prompt = CHRONIK_RAFT_MEMBERS_MAX;
    else if (r->notices.prompt > 0)
        r->notices.prompt--;
}

void cnk_replica_notices_close(cnk_replica_shard *shard) {
    if (shard->notice_timer) shard->options.loop->ops->timer_free(shard->options.loop->self, shard->notice_timer);
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->notices));) cnk_free(CNK_CONTAINER(node, queue, node));
}
