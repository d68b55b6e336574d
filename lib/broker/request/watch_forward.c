/* A watch at a partition's leader (E15). The call stays open until an ordinary watch fires there. It holds no buffer.
 *
 * A call that fails fires too, but after a pause, so a reader without a leader does not spin.
 *
 * Owner: at each end, the call's shard. */
#include "broker/request/watch_forward.h"

#include "broker/request/op_fetch.h"
#include "platform/base/mem.h"

typedef struct watch_args {
    int64_t high_watermark, log_start;
} watch_args;

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

typedef struct cnk_leader_watch_state {
    cnk_shard *shard;
    cnk_leader_watch *watch;
    watch_args args;
    cnk_forward call;
    cnk_forward_pause pause; /* while `calling`, it waits for another leader */
    bool calling, canceled;
} watch_state;

static void state_free(watch_state *s) {
    s->watch->state = NULL;
    cnk_free(s);
}

static void fire(watch_state *s) {
    cnk_leader_watch *w = s->watch;
    state_free(s);
    w->done(w);
}

static int pause_begin(watch_state *s) {
    s->pause.last_ms = s->watch->pause_ms;
    const int rc = cnk_request_forward_pause(s->shard, &s->pause, &s->watch->route);
    s->watch->pause_ms = s->pause.last_ms;
    return rc;
}

static void on_pause(cnk_forward_pause *pause) {
    watch_state *s = CNK_CONTAINER(pause, watch_state, pause);
    if (s->calling)
        (void)cnk_broker_watch_cancel(s->watch);
    else
        fire(s);
}

static void on_answer(cnk_forward *call) {
    watch_state *s = CNK_CONTAINER(call, watch_state, call);
    const int error = call->error;
    s->calling = false;
    cnk_request_forward_pause_clear(&s->pause);
    cnk_request_forward_end(call);
    if (error == 0) s->watch->pause_ms = 0;
    if (error == 0 || s->canceled || pause_begin(s) != 0) fire(s);
}

static int call_begin(watch_state *s) {
    s->call = (cnk_forward){.row = &cnk_request_watch_row,
                            .context = s->watch->context,
                            .route = &s->watch->route,
                            .question = &s->args,
                            .answer = &s->args,
                            .deadline_ns = CNK_FORWARD_NEVER,
                            .done = on_answer};
    const int rc = cnk_request_forward(s->shard, &s->call);
    if (rc != 0) return rc;
    s->calling = true;
    if (cnk_request_forward_await_leader(s->shard, &s->pause, &s->watch->route) != 0)
        cnk_request_forward_cancel(&s->call);
    return 0;
}

int cnk_broker_watch(cnk_shard *shard, cnk_leader_watch *watch, const cnk_fetch_part *told) {
    watch_state *s = cnk_calloc(1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    s->shard = shard;
    s->watch = watch;
    s->args = (watch_args){told->high_watermark, told->log_start_offset};
    s->pause.over = on_pause;
    watch->route = told->route;
    watch->state = s;
    const int rc = told->error != 0 || told->put_off ? pause_begin(s) : call_begin(s);
    if (rc != 0) state_free(s);
    return rc;
}

bool cnk_broker_watch_cancel(cnk_leader_watch *watch) {
    watch_state *s = watch->state;
    if (!s) return true;
    s->canceled = true;
    cnk_request_forward_pause_clear(&s->pause);
    if (s->calling)
        cnk_request_forward_cancel(&s->call);
    else
        state_free(s);
    return watch->state == NULL;
}

/* ---- the leader's end ------------------------------------------------------------------------------------------- */

typedef struct served_watch {
    watch_args args; /* first: the table describes it */
    cnk_forwarded *call;
    cnk_watcher watcher;
    cnk_watch watch;
} served_watch;

static void answer(served_watch *s, int error) {
    cnk_watcher_close(&s->watcher);
    cnk_request_forward_answer(s->call, error, NULL, 0);
}

static void on_news(cnk_watcher *watcher) {
    if (cnk_watch_next(watcher)) answer(CNK_CONTAINER(watcher, served_watch, watcher), 0);
}

static void on_off(cnk_watch *watch) { answer(CNK_CONTAINER(watch, served_watch, watch), CHRONIK_ECANCELED); }

static void serve(cnk_forwarded *call) {
    served_watch *s = call->args;
    s->call = call;
    s->watch.route = call->route;
    cnk_watcher_init(&s->watcher, call->shard, on_news, on_off);
    if (!cnk_watch_arm(&s->watcher, &s->watch, s->args.high_watermark, s->args.log_start))
        answer(s, CHRONIK_ENOTLEADER);
}

static void cancel(cnk_forwarded *call) {
    served_watch *s = call->args;
    if (cnk_watch_disarm(&s->watch)) on_off(&s->watch);
}

static const cnk_field asked[] = {
    {CNK_FIELD(1, INT, watch_args, high_watermark)}, {CNK_FIELD(2, INT, watch_args, log_start)}, {0}};

const cnk_forward_row cnk_request_watch_row = {.kind = CNK_FORWARD_WATCH,
                                               .asked = asked,
                                               .args_size = sizeof(served_watch),
                                               .right = CNK_RIGHT_READ,
                                               .serve = serve,
                                               .cancel = cancel};
