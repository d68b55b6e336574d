/* See messages.h. All loops run until the last shard has stopped, so a tour always comes back. */
#include "broker/shard/messages.h"

#include "platform/base/mem.h"

static void run_signals(chronik_post *post) {
    cnk_shard *shard = CNK_CONTAINER(post, cnk_shard, signals.post);
    const unsigned raised = atomic_exchange(&shard->signals.raised, 0);
    if (!shard->stopping && shard->nodes) shard->broker->hooks->signalled(shard->nodes, raised);
}

void cnk_shard_signal(cnk_shard *to, cnk_signal signal) {
    if (atomic_fetch_or(&to->signals.raised, (unsigned)signal) != 0) return;
    to->signals.post.run = run_signals;
    to->loop->ops->post(to->loop->self, &to->signals.post);
}

void cnk_shard_signal_others(const cnk_shard *from, cnk_signal signal) {
    for (size_t i = 0; i < from->broker->shard_count; i++)
        if (i != from->index) cnk_shard_signal(&from->broker->shards[i], signal);
}

static void go_on(cnk_tour *t) {
    const chronik_loop *loop = t->at < t->end ? t->home->broker->shards[t->at].loop : t->home->loop;
    loop->ops->post(loop->self, &t->post);
}

static void run_tour(chronik_post *post) {
    cnk_tour *t = CNK_CONTAINER(post, cnk_tour, post);
    cnk_shard *home = t->home;
    if (t->at < t->end) {
        t->visit(t, &home->broker->shards[t->at++]);
        go_on(t);
        return;
    }
    if (t->done)
        t->done(t);
    else
        cnk_free(t);
    cnk_shard_release(home);
}

void cnk_shard_tour(cnk_shard *home, cnk_tour *t, size_t first, size_t end) {
    t->home = home;
    t->at = first;
    t->end = end;
    t->post.run = run_tour;
    cnk_shard_hold(home);
    go_on(t);
}
