/* The grace period of a new server (X11). Shard 0's thread.
 *
 * A marked program is awaited, then logs in and reclaims, and is done when the broker has decided its claims. */
#include "node/runtime/state.h"
#include "assembly/multiprocess/marks.h"
#include "assembly/multiprocess/session_calls.h"

#define NS_OF_MS UINT64_C(1000000)

/* Ticks leave out the server's own pauses. */
enum { TICK_MS = 20, TICKS_MAX = SESSION_SILENT_TICKS_MAX * SHARED_HEARTBEAT_MS / TICK_MS };

const _Atomic bool *cnk_shared_server_grace_begin(cnk_shared_server *server) {
    if (!server || server->rt->peer_count > 0) return NULL;

    server->grace.count = cnk_shared_marks_list(server->directory, server->grace.awaited, SHARED_CLIENTS_MAX);
    server->grace.is_on = server->grace.count > 0;
    return &server->grace.is_on;
}

bool cnk_shared_server_grace_admit(cnk_shared_server *server, uint64_t mark) {
    for (size_t i = 0; i < server->grace.count; i++) {
        if (server->grace.awaited[i] != mark) continue;

        server->grace.awaited[i] = server->grace.awaited[--server->grace.count];
        return true;
    }
    return false;
}

static size_t count_missing(cnk_shared_server *server) {
    uint64_t *awaited = server->grace.awaited;
    for (size_t i = server->grace.count; i-- > 0;)
        if (!cnk_shared_mark_is_set(server->directory, awaited[i])) awaited[i] = awaited[--server->grace.count];

    size_t count = server->grace.count;
    CNK_LIST_EACH (l, &server->sessions) {
        shared_session *s = CNK_CONTAINER(l, shared_session, link);
        count += s->state == SESSION_OPEN && cnk_shared_session_is_reclaiming(s);
    }
    return count;
}

/* A stop leaves the period on, so that the next server finds the same state. */
void cnk_shared_server_grace_tick(void *arg) {
    cnk_shared_server *server = arg;
    const chronik_loop *loop = server->loop;
    if (!server->grace.is_on || server->is_leaving) return;

    const size_t missing = count_missing(server);
    if (missing > 0 && ++server->grace.ticks <= TICKS_MAX) {
        loop->ops->timer_set(loop->self, server->grace.timer, loop->ops->now_ns(loop->self) + TICK_MS * NS_OF_MS);
        return;
    }

    server->grace.is_on = false;
    server->grace.count = 0;
    if (missing > 0)
        cnk_runtime_log(
            server->rt, CHRONIK_LOG_WARN,
            "programs of the last server (%zu) were silent for %d s, and have lost their jobs and partitions", missing,
            TICKS_MAX * TICK_MS / 1000);
}
