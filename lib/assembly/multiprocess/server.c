/* The server's listener, queue and timer. session.h has its state. */
#include "assembly/multiprocess/server.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "node/runtime/queue.h"
#include "node/runtime/queue_notify.h"
#include "node/runtime/state.h"
#include "assembly/multiprocess/calls.h"
#include "assembly/multiprocess/session_calls.h"
#include "assembly/multiprocess/socket.h"
#include "platform/base/error.h"
#include "platform/io/lock_holder.h"

enum { LOOK_STOP_MS = 2000 }; /* a program may be waiting */
enum { EVENTS_IN_A_TURN = 1024, LOGIN_TICKS_MAX = 6, EARLY_LOG_BYTES = 32 << 10, ARGUMENTS_CHUNK = 16 << 10 };

static shared_session *session_of(cnk_list *link) { return CNK_CONTAINER(link, shared_session, link); }

int cnk_shared_server_open(cnk_runtime *rt, chronik_error *err, cnk_shared_server **ret_server) {
    const char *path = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR);
    cnk_shared_server *server = *ret_server = cnk_calloc(1, sizeof *server);
    if (!server) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    *server = (cnk_shared_server){.rt = rt, .directory = -1, .listener = -1};
    cnk_list_init(&server->sessions);
    cnk_list_init(&server->touched);
    cnk_writer_growing(&server->early_log, 0);
    cnk_arena_init(&server->arguments, ARGUMENTS_CHUNK, SHARED_DECODED_BYTES_MAX);
    if (cnk_descriptors_init(&server->opened)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_descriptors_close_at_fork(&server->opened);

    const int rc = chronik_queue_new(err, &server->queue);
    if (rc) return rc;
    chronik_queue_no_wait(server->queue);
    cnk_queue_let_go(rt->warnings); /* of a start that has failed */
    rt->warnings = server->queue;
    cnk_queue_hold(rt->warnings);

    server->directory = cnk_descriptors_note(&server->opened, open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (server->directory >= 0 && fstat(server->directory, &server->held) == 0)
        server->listener = cnk_descriptors_note(&server->opened, cnk_shared_socket_listen(path, server->directory));
    if (server->listener >= 0) return 0;
    return cnk_error(err, cnk_error_from_errno(errno), errno, "cannot listen at %s/" SHARED_SOCKET_FILE, path);
}

/* ---- events ------------------------------------------------------------------------------------------------------- */

static void touch(shared_session *s) {
    if (!cnk_list_linked(&s->touched_link)) cnk_list_push_back(&s->server->touched, &s->touched_link);
}

static void write_log(cnk_writer *to, chronik_event *event) {
    const size_t at = cnk_shared_frame_begin(to, FRAME_LOG, (uint64_t)event->level);

    cnk_write_varint(to, event->time_ms);
    cnk_shared_string_write(to, event->text);
    for (const char *name, *value; chronik_event_next_value(event, &name, &value);) {
        cnk_shared_string_write(to, name);
        cnk_shared_string_write(to, value);
    }
    cnk_shared_string_write(to, NULL);
    cnk_shared_frame_end(to, at);
}

static void pass_log_on(cnk_shared_server *server, chronik_event *event) {
    cnk_writer *line = &server->early_log;
    if (line->len < EARLY_LOG_BYTES) write_log(line, event);
    chronik_event_free(event);
    if (line->error) line->len = 0;
    line->error = 0;
    if (server->clients == 0 || line->len == 0) return;

    CNK_LIST_EACH (l, &server->sessions) {
        shared_session *s = session_of(l);
        if (s->state != SESSION_OPEN || cnk_shared_stream_unsent(&s->stream) >= SESSION_UNSENT_BYTES) continue;
        cnk_write_bytes(&s->stream.out, line->data, line->len);
        touch(s);
    }
    line->len = 0;
}

/* Any thread. */
static void post_queue(void *arg) {
    cnk_shared_server *server = arg;
    if (!atomic_exchange(&server->is_queue_posted, true))
        server->loop->ops->post(server->loop->self, &server->queue_post);
}

static void on_queue(chronik_post *post) {
    cnk_shared_server *server = CNK_CONTAINER(post, cnk_shared_server, queue_post);
    chronik_event *event;
    int count = 0;
    atomic_store(&server->is_queue_posted, false);

    for (; count < EVENTS_IN_A_TURN && chronik_queue_poll(server->queue, 0, &event) == 1; count++) {
        if (event->type == CHRONIK_EVENT_LOG)
            pass_log_on(server, event);
        else
            touch(cnk_shared_session_answer(event));
    }
    if (count == EVENTS_IN_A_TURN) post_queue(server);

    for (cnk_list *l; (l = cnk_list_pop_front(&server->touched));)
        cnk_shared_session_pump(CNK_CONTAINER(l, shared_session, touched_link));
}

/* ---- clients ------------------------------------------------------------------------------------------------------ */

static void drop_oldest_login(cnk_shared_server *server) {
    CNK_LIST_EACH (l, &server->sessions) {
        if (session_of(l)->state != SESSION_LOGIN) continue;
        cnk_shared_session_end(session_of(l), false);
        return;
    }
}

/* Without descriptors, the listener rests until the next tick. */
static void on_listener(void *arg, unsigned events) {
    cnk_shared_server *server = arg;
    const bool serves = cnk_shared_server_serves(server);
    const int fd = serves ? cnk_descriptors_note(&server->opened, cnk_shared_socket_accept(server->listener)) : -1;
    (void)events;

    if (fd >= 0) {
        if (server->logins >= SHARED_LOGINS_MAX) drop_oldest_login(server);
        cnk_shared_session_begin(server, fd);
    } else if (!serves || (errno != EAGAIN && errno != ECONNABORTED)) {
        server->loop->ops->watch_set(server->loop->self, server->listener_watch, 0);
    }
}

void cnk_shared_server_leave(cnk_shared_server *server) {
    server->is_leaving = true;
    chronik_node_stop(cnk_runtime_node(server->rt), cnk_shared_server_only_looks(server) ? LOOK_STOP_MS : -1);
}

void cnk_shared_server_leave_if_idle(cnk_shared_server *server) {
    if (server->clients > 0 || !cnk_conf_bool(server->rt->conf, CNK_CONF_SHARED_ON_DEMAND)) return;

    if (server->tools == 0 || !cnk_shared_server_only_looks(server)) cnk_shared_server_leave(server);
}

static void listen_and_wait(cnk_shared_server *server) {
    const chronik_loop *loop = server->loop;
    const uint64_t tick_ns = loop->ops->now_ns(loop->self) + SHARED_HEARTBEAT_MS * UINT64_C(1000000);

    loop->ops->watch_set(loop->self, server->listener_watch, CHRONIK_WATCH_READ);
    loop->ops->timer_set(loop->self, server->timer, tick_ns);
}

/* A cleaner of old files may delete the socket. The lock shows that the path is still this server's (X1). */
static void replace_deleted_socket(cnk_shared_server *server) {
    const char *path = cnk_conf_text(server->rt->conf, CNK_CONF_DATA_DIR);
    const chronik_loop *loop = server->loop;
    chronik_watch *watch;
    if (faccessat(server->directory, SHARED_SOCKET_FILE, F_OK, 0) == 0 || errno != ENOENT) return;
    if (!cnk_shared_server_serves(server) || cnk_lock_holder(path) != getpid()) return;

    const int fd = cnk_descriptors_note(&server->opened, cnk_shared_socket_listen(path, server->directory));
    if (fd < 0 || loop->ops->watch_new(loop->self, fd, on_listener, server, &watch)) {
        cnk_descriptors_close(&server->opened, fd);
        cnk_shared_server_unlink(server); /* the next tick tries again */
        return;
    }

    loop->ops->watch_free(loop->self, server->listener_watch);
    cnk_descriptors_close(&server->opened, server->listener);
    server->listener_watch = watch;
    server->listener = fd;
    cnk_runtime_log(server->rt, CHRONIK_LOG_WARN, "%s/" SHARED_SOCKET_FILE " was deleted, and is created again", path);
}

static void on_tick(void *arg) {
    cnk_shared_server *server = arg;

    CNK_LIST_EACH (l, &server->sessions) {
        shared_session *s = session_of(l);
        if (s->state == SESSION_LOGIN && ++s->login_ticks > LOGIN_TICKS_MAX) {
            cnk_shared_session_end(s, false);
        } else if (s->state == SESSION_OPEN) {
            cnk_shared_session_tick(s);
        }
    }

    if (server->logins == 0) cnk_shared_server_leave_if_idle(server); /* its starter has died */
    replace_deleted_socket(server);
    listen_and_wait(server);
}

int cnk_shared_server_start(cnk_shared_server *server, const char *addresses) {
    if (!server) return 0;
    const chronik_loop *loop = server->loop = server->rt->shards[0].loop;

    server->addresses = cnk_strdup(addresses);
    if (!server->addresses || loop->ops->timer_new(loop->self, on_tick, server, &server->timer) ||
        loop->ops->timer_new(loop->self, cnk_shared_server_drain_tick, server, &server->drain_timer) ||
        loop->ops->timer_new(loop->self, cnk_shared_server_grace_tick, server, &server->grace.timer) ||
        loop->ops->watch_new(loop->self, server->listener, on_listener, server, &server->listener_watch))
        return CHRONIK_ENOMEM;

    server->queue_post.run = on_queue;
    cnk_queue_notify_set(server->queue, post_queue, server);
    post_queue(server); /* for the warnings of the start */
    cnk_shared_server_grace_tick(server);
    listen_and_wait(server);
    return 0;
}

/* ---- stopping ----------------------------------------------------------------------------------------------------- */

static void say_goodbye(shared_session *s, bool is_late) {
    if (is_late && !cnk_list_empty(&s->unanswered)) {
        cnk_shared_session_end(s, true);
        return;
    }
    if (s->state == SESSION_ENDED || s->call_count > 0) return;

    if (!s->has_goodbye) cnk_shared_frame_put(&s->stream.out, FRAME_GOODBYE, s->is_handed_over);
    s->has_goodbye = true;
    cnk_shared_stream_flush(&s->stream);
    if (is_late || cnk_shared_stream_unsent(&s->stream) == 0) cnk_shared_session_end(s, true);
}

bool cnk_shared_server_stop(cnk_shared_server *server, bool is_late) {
    if (!server || !server->loop) return true;
    const chronik_loop *loop = server->loop;

    CNK_LIST_EACH (l, &server->sessions) say_goodbye(session_of(l), is_late);
    if (!cnk_list_empty(&server->sessions)) return false;

    cnk_queue_notify_set(server->queue, NULL, NULL);
    if (atomic_load(&server->is_queue_posted)) return false;

    loop->ops->watch_free(loop->self, server->listener_watch);
    loop->ops->timer_free(loop->self, server->timer);
    loop->ops->timer_free(loop->self, server->drain_timer);
    loop->ops->timer_free(loop->self, server->grace.timer);
    server->loop = NULL;
    return true;
}

void cnk_shared_server_unlink(cnk_shared_server *server) {
    if (server && server->listener >= 0) (void)unlinkat(server->directory, SHARED_SOCKET_FILE, 0);
}

void cnk_shared_server_free(cnk_shared_server *server) {
    if (!server) return;

    if (server->opened.words) cnk_descriptors_close_all(&server->opened);
    cnk_descriptors_free(&server->opened);
    chronik_queue_free(server->queue);
    cnk_arena_free(&server->arguments);
    cnk_writer_free(&server->early_log);
    cnk_free(server->addresses);
    cnk_free(server);
}
