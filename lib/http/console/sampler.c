/* See sampler.h. */
#include "http/console/sampler.h"

#include "http/console/gaps.h"
#include "http/console/pages.h"
#include "platform/base/json_writer.h"
#include "platform/io/system.h"

#define WEEK_NS (UINT64_C(1000000000) * 7 * 86400)

enum { INTERVAL_MIN_MS = 100 };

static void ask_for(console_sampler *s, bool groups);

static int64_t interval_ms(const cnk_runtime *rt) {
    const int64_t ms = cnk_conf_int(rt->conf, CNK_CONF_CONSOLE_HISTORY);
    return ms > 0 && ms < INTERVAL_MIN_MS ? INTERVAL_MIN_MS : ms;
}

static void go_on(chronik_post *post) {
    console_sampler *s = CNK_CONTAINER(post, console_sampler, ask.post);
    const chronik_loop *loop = s->rt->shards[0].loop;
    cnk_api_missing_free(&s->ask.missing);
    cnk_arena_free(&s->ask.arena);
    if (!s->at_groups && cnk_console_is_wanted(&s->ask)) {
        ask_for(s, true);
        return;
    }
    cnk_console_history_end(&s->history);
    loop->ops->timer_set(loop->self, s->timer, loop->ops->now_ns(loop->self) + (uint64_t)interval_ms(s->rt) * 1000000);
    atomic_fetch_sub(&s->rt->calls_open, 1);
}

static void answered(page_ask *ask) {
    const chronik_loop *loop = ask->rt->shards[0].loop;
    loop->ops->defer(loop->self, &ask->post);
}

static void ask_for(console_sampler *s, bool groups) {
    s->at_groups = groups;
    s->ask = (page_ask){
        .rt = s->rt, .partition = -1, .size = PAGE_ROWS, .done = answered, .post.run = go_on, .history = &s->history};
    cnk_runtime_caller_init(&s->ask.caller, s->rt, NULL, NULL);
    cnk_arena_init(&s->ask.arena, 4096, 0);
    cnk_api_missing_init(&s->ask.missing, true);
    (groups ? cnk_console_groups : cnk_console_topics)(&s->ask);
}

static void round_begin(void *arg) {
    console_sampler *s = arg;
    const chronik_loop *loop = s->rt->shards[0].loop;
    s->running =
        atomic_load(&s->rt->state) == CNK_RUNTIME_READY && loop->ops->now_ns(loop->self) - s->asked_ns < WEEK_NS;
    if (!s->running) {
        cnk_console_history_free(&s->history);
        return;
    }
    atomic_fetch_add(&s->rt->calls_open, 1);
    cnk_console_history_begin(&s->history, cnk_wall_ms());
    ask_for(s, false);
}

void cnk_console_history(page_ask *ask) {
    console_sampler *s = ask->sampler;
    const chronik_loop *loop = ask->rt->shards[0].loop;
    s->rt = ask->rt;
    s->asked_ns = loop->ops->now_ns(loop->self);
    if (!s->timer && interval_ms(s->rt) > 0) (void)loop->ops->timer_new(loop->self, round_begin, s, &s->timer);
    if (s->timer && !s->running) round_begin(s);
    cnk_json_object(&ask->body, NULL);
    cnk_json_int(&ask->body, "node", s->rt->identity.node_id);
    cnk_json_int(&ask->body, "interval_ms", interval_ms(s->rt));
    cnk_console_history_put(&s->history, &ask->caller, ask->group, ask->topic, &ask->body);
    cnk_console_finish(ask);
}

void cnk_console_sampler_close(console_sampler *s) {
    if (!s->timer) return;
    const chronik_loop *loop = s->rt->shards[0].loop;
    loop->ops->timer_free(loop->self, s->timer);
    s->timer = NULL;
    cnk_console_history_free(&s->history);
}
