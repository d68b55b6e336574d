/* Notices wait only in groups whose followers have no readers. A follower says so in its APPEND_REPLY, in the field `round`,
 * which Raft's core leaves unused there. Earlier releases send 0, and are told at once.
 *
 * One timer sends all notices of a shard, so they share frames. Raft allows any message to be late or lost (H3).
 *
 * Owner: the shard's thread. */
#include "replica/notices.h"

#include "base/mem.h"
#include "replica/internal.h"

enum { NO_READERS = 1, DELAYS_IN_A_TICK = 10 };

typedef struct cnk_notice {
    struct cnk_notice *next;
    chronik_raft_message message;
} cnk_notice;

static void drop_for(cnk_replica *r, uint64_t member) {
    cnk_notice **at = &r->notices.first;
    while (*at && (*at)->message.to != member) at = &(*at)->next;
    cnk_notice *found = *at;
    if (found == NULL) return;
    *at = found->next;
    cnk_free(found);
    if (r->notices.first == NULL) cnk_list_remove(&r->notices.node);
}

void cnk_replica_notices_drop(cnk_replica *r) {
    while (r->notices.first) drop_for(r, r->notices.first->message.to);
}

static void send_all(void *arg) {
    cnk_replica_shard *shard = arg;
    while (!cnk_list_empty(&shard->notices)) {
        cnk_replica *r = CNK_CONTAINER(shard->notices.next, cnk_replica, notices.node);
        const chronik_raft_message message = r->notices.first->message;
        drop_for(r, message.to);
        shard->options.send(shard->options.arg, r, &message);
    }
}

bool cnk_replica_notice_delay(cnk_replica *r, const chronik_raft_message *message) {
    cnk_replica_shard *shard = r->shard;
    const chronik_loop *loop = shard->options.loop;
    if (r->notices.prompt > 0 || r->events->has_readers == NULL) return false;
    if (shard->notice_timer == NULL && loop->ops->timer_new(loop->self, send_all, shard, &shard->notice_timer) != 0)
        return false;
    cnk_notice *notice = cnk_malloc(sizeof *notice);
    if (notice == NULL) return false;
    if (cnk_list_empty(&shard->notices))
        loop->ops->timer_set(loop->self, shard->notice_timer,
                             loop->ops->now_ns(loop->self) + cnk_replica_tick_ns(shard) / DELAYS_IN_A_TICK);
    drop_for(r, message->to);
    if (r->notices.first == NULL) cnk_list_push_back(&shard->notices, &r->notices.node);
    *notice = (cnk_notice){r->notices.first, *message};
    cnk_replica_stamp(r, &notice->message);
    r->notices.first = notice;
    return true;
}

void cnk_replica_notices_sending(cnk_replica *r, chronik_raft_message *m) {
    if (m->type == CHRONIK_RAFT_APPEND || m->type == CHRONIK_RAFT_HEARTBEAT) drop_for(r, m->to);
    if (m->type == CHRONIK_RAFT_APPEND_REPLY && r->events->has_readers && !r->events->has_readers(r->arg))
        m->round = NO_READERS;
}

/* The count outlasts the acknowledgements of all other members. */
void cnk_replica_notices_heard(cnk_replica *r, const chronik_raft_message *m) {
    if (m->type != CHRONIK_RAFT_APPEND_REPLY) return;
    if (m->round != NO_READERS)
        r->notices.prompt = CHRONIK_RAFT_MEMBERS_MAX;
    else if (r->notices.prompt > 0)
        r->notices.prompt--;
}
