/* Defers a server's stop while its clients run jobs that would not survive it (X9). Shard 0's thread. */
#include "node/runtime/state.h"
#include "assembly/multiprocess/session_calls.h"

#define NS_OF_MS UINT64_C(1000000)

enum {
    TICK_MS = 50,
    ON_DEMAND_MS = 600000 /* longer than a service manager waits for the workers */
};

static int64_t patience_ms(const cnk_conf *conf, int deadline_ms) {
    const bool is_default = cnk_conf_source_of(conf, CNK_CONF_STOP_TIMEOUT) == CNK_CONF_FROM_DEFAULT;
    return deadline_ms > 0 && is_default && cnk_conf_bool(conf, CNK_CONF_SHARED_ON_DEMAND) ? ON_DEMAND_MS : deadline_ms;
}

/* A job's handler may use any node that its program has opened. Equal pids of two containers only make the stop wait. */
static bool program_needs_this_server(cnk_shared_server *server, long pid) {
    CNK_LIST_EACH (l, &server->sessions) {
        const shared_session *s = CNK_CONTAINER(l, shared_session, link);
        if (s->state == SESSION_OPEN && s->pid == pid && cnk_shared_session_needs_this_server(s)) return true;
    }
    return false;
}

/* Counts the workers that the stop waits for. With `confirms` the wait is over: each session that can reclaim its jobs is handed
 * over, and only the others count. */
static size_t busy_workers(cnk_shared_server *server, bool confirms) {
    const bool hands_over = cnk_conf_bool(server->rt->conf, CNK_CONF_SHARED_ON_DEMAND);
    size_t count = 0;

    CNK_LIST_EACH (l, &server->sessions) {
        shared_session *s = CNK_CONTAINER(l, shared_session, link);
        if (s->state != SESSION_OPEN) continue;

        const size_t busy_count = cnk_shared_session_settle(s, confirms);
        if (!hands_over || !s->has_mark || (!s->can_start && busy_count > 0))
            count += busy_count;
        else if (confirms)
            cnk_shared_session_hand_over(s);
        else if (busy_count > 0 && program_needs_this_server(server, s->pid))
            count += busy_count;
    }
    return count;
}

/* Returns true if the wait goes on. A fenced log can store no acknowledgement. */
static bool wait_or_leave(cnk_shared_server *server, uint64_t now_ns) {
    const chronik_loop *loop = server->loop;
    if (now_ns < server->drain_until_ns && busy_workers(server, false) > 0 && !cnk_wal_is_fenced(server->rt->wal)) {
        loop->ops->timer_set(loop->self, server->drain_timer, now_ns + TICK_MS * NS_OF_MS);
        return true;
    }

    server->is_leaving = true;
    const size_t count = busy_workers(server, true);
    if (count > 0)
        cnk_runtime_log(server->rt, CHRONIK_LOG_WARN,
                        "the server stops while workers run jobs (%zu). These jobs will run again", count);
    return false;
}

void cnk_shared_server_drain_tick(void *arg) {
    cnk_shared_server *server = arg;
    const uint64_t now_ns = server->loop->ops->now_ns(server->loop->self);
    if (!cnk_shared_server_serves(server) || wait_or_leave(server, now_ns)) return;

    const uint64_t left_ms = now_ns < server->drain_until_ns ? (server->drain_until_ns - now_ns) / NS_OF_MS : 0;
    chronik_node_stop(cnk_runtime_node(server->rt),
                      left_ms > CNK_SHARED_STOP_MS_MIN ? (int)left_ms : CNK_SHARED_STOP_MS_MIN);
}

bool cnk_shared_server_drain(cnk_shared_server *server, int deadline_ms) {
    if (!server || !server->loop || !server->drain_timer || !cnk_shared_server_serves(server)) return false;

    const int64_t ms = patience_ms(server->rt->conf, deadline_ms);
    const uint64_t now_ns = server->loop->ops->now_ns(server->loop->self), until_ns = now_ns + (uint64_t)ms * NS_OF_MS;
    const bool is_first = server->drain_until_ns == 0;
    if (is_first || until_ns < server->drain_until_ns) server->drain_until_ns = until_ns;
    if (!wait_or_leave(server, now_ns)) return false;

    if (is_first)
        cnk_runtime_log(server->rt, CHRONIK_LOG_INFO, "the stop waits for running jobs, for %lld ms at most",
                        (long long)ms);
    return true;
}

bool cnk_shared_server_is_replaced(const cnk_shared_server *server) { return server && server->is_replaced; }
