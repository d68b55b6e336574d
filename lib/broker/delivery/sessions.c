/* The broker's side of share sessions: their number, the names of their locks, and their end. See op_share.h. */
#include "broker/delivery/queue.h"
#include "broker/shard/holder.h"
#include "platform/base/mem.h"
#include "replication/meta/group_settings.h"

/* Takes the end of a session to another shard, and comes back. */
typedef struct release {
    chronik_post post;
    cnk_shard *home, *owner;
    uint64_t holder;
    cnk_share_ending how;
} release;

uint64_t cnk_broker_share_holder(cnk_text group, cnk_text member, cnk_text principal, uint64_t connection) {
    const cnk_text names[] = {group, member, principal};
    cnk_siphash hash = {{connection, 0}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        hash = cnk_siphash_of(hash.part, names[i].p ? names[i].p : "", names[i].len);
    return hash.part[0];
}

static int64_t free_sessions(const cnk_shard *shard) {
    const cnk_broker *broker = shard->broker;
    uint64_t count = 0;
    for (size_t i = 0; i < broker->shard_count; i++)
        count += cnk_counter_get(&broker->shards[i].delivery->stats[CNK_QUEUE_SESSIONS]);
    return cnk_meta_group_settings(shard->image, cnk_text_of("")).share_sessions_max - (int64_t)count;
}

bool cnk_broker_share_tenant_begin(cnk_shard *shard, uint64_t tenant) {
    enum { HELD_PER_FREE = 9 };
    if (tenant == 0) return true;

    const cnk_holder holder = cnk_holder_of_tenant(shard->broker->options.authorizer, tenant);
    const int64_t own = cnk_tallies_add(&shard->broker->share_sessions, tenant, 1) - 1, left = free_sessions(shard);
    if (own < HELD_PER_FREE * left && !cnk_holder_exceeds(holder, (uint64_t)own, 0, 1, (uint64_t)left)) return true;

    cnk_broker_share_tenant_end(shard, tenant);
    return false;
}

void cnk_broker_share_tenant_end(cnk_shard *shard, uint64_t tenant) {
    if (tenant != 0) (void)cnk_tallies_add(&shard->broker->share_sessions, tenant, -1);
}

bool cnk_broker_share_session_begin(cnk_shard *shard) {
    if (free_sessions(shard) <= 0) return false;
    cnk_counter_add(&shard->delivery->stats[CNK_QUEUE_SESSIONS], 1);
    return true;
}

/* Whole spans are acknowledged, so none is split. */
static void take_back(cnk_delivery_window *w, uint64_t holder) {
    for (const cnk_window_span *s = w->spans; s < w->spans + w->count; s++) {
        const cnk_share_ack ack = {.first = s->first, .last = s->last, .type = CNK_ACK_UNTAKEN};
        if (s->state == CNK_SHARE_ACQUIRED && s->holder == holder)
            (void)cnk_delivery_window_acknowledge(w, holder, &ack, 1);
    }
}

static void release_locks(const release *r) {
    CNK_LIST_EACH (node, &r->owner->delivery->queues) {
        cnk_share_queue *q = CNK_CONTAINER(node, cnk_share_queue, node);
        const uint64_t version = q->window.version;
        if (q->window.totals.locked == 0) continue;
        cnk_delivery_refresh(q);
        if (q->window.rules.ordered && r->how != CNK_SHARE_CLOSED)
            cnk_delivery_window_disconnect(&q->window, r->holder, r->how == CNK_SHARE_CUT);
        else if (r->how != CNK_SHARE_CUT)
            cnk_delivery_window_release(&q->window, r->holder);
        else
            take_back(&q->window, r->holder);
        if (q->window.version != version || q->window.rules.ordered) cnk_delivery_changed(q);
    }
}

static void run_at_home(chronik_post *post) {
    release *r = CNK_CONTAINER(post, release, post);
    cnk_shard_release(r->home);
    cnk_free(r);
}

static void run_at_owner(chronik_post *post) {
    const release *r = CNK_CONTAINER(post, release, post);
    release_locks(r);
    post->run = run_at_home;
    cnk_shard_post(r->owner, r->home, post);
}

void cnk_broker_share_session_end(cnk_shard *shard, uint64_t holder, cnk_share_ending how) {
    cnk_counter_sub(&shard->delivery->stats[CNK_QUEUE_SESSIONS], 1);
    for (size_t i = 0; i < shard->broker->shard_count && !shard->stopping; i++) {
        release *r = cnk_malloc(sizeof *r);
        if (r == NULL) continue; /* the locks expire */
        *r = (release){
            .post.run = run_at_owner, .home = shard, .owner = &shard->broker->shards[i], .holder = holder, .how = how};
        cnk_shard_hold(shard);
        cnk_shard_post(shard, r->owner, &r->post);
    }
}
