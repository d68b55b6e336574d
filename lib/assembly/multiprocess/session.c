/* A session's life: its login, its frames and its end. */
#include "assembly/multiprocess/session.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/runtime/state.h"
#include "assembly/multiprocess/marks.h"
#include "assembly/multiprocess/option_check.h"
#include "assembly/multiprocess/session_calls.h"
#include "assembly/multiprocess/socket.h"
#include "assembly/multiprocess/tool.h"
#include "node/transport/tool.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/io/system.h"

/* ---- the end ------------------------------------------------------------------------------------------------------ */

static void free_if_unused(shared_session *s) {
    CNK_ASSERT(s->state == SESSION_ENDED);
    if (s->call_count > 0) return;

    cnk_list_remove(&s->link);
    cnk_list_remove(&s->touched_link);
    cnk_free(s);
}

static void close_or_hand_over(shared_session *s) {
    const int fd = s->stream.fd;
    cnk_descriptors_forget(&s->server->opened, fd);

    if (s->role < ROLE_KAFKA || cnk_shared_stream_unsent(&s->stream) > 0)
        cnk_descriptors_close(NULL, fd);
    else if (s->role == ROLE_KAFKA)
        cnk_transport_tool_serve_kafka(s->server->rt, fd, CNK_SHARED_TOOL_ADDRESS);
    else
        cnk_transport_tool_serve_http(s->server->rt, fd);
}

void cnk_shared_session_end(shared_session *s, bool is_orderly) {
    cnk_shared_server *server = s->server;
    const bool was_open = s->state == SESSION_OPEN, was_tool = s->state == SESSION_TOOL;
    CNK_ASSERT(s->state != SESSION_ENDED);

    s->state = SESSION_ENDED;
    server->clients -= was_open;
    server->tools -= was_tool;
    server->logins -= !was_open && !was_tool;
    cnk_shared_session_release(s, is_orderly);
    if (was_open || (was_tool && cnk_shared_server_only_looks(server))) cnk_shared_server_leave_if_idle(server);

    /* A stopping server closes its sockets after its lock. */
    server->loop->ops->watch_free(server->loop->self, s->watch);
    if (cnk_shared_server_serves(server)) close_or_hand_over(s);
    cnk_shared_stream_free(&s->stream);
    cnk_shared_session_reply(s); /* frees the events */
    free_if_unused(s);
}

/* ---- the login ---------------------------------------------------------------------------------------------------- */

/* ECLOSED: the server must give way to this program's own (X8). */
static int check_login(shared_session *s, cnk_reader *hello, chronik_error *err) {
    const cnk_shared_server *server = s->server;
    const cnk_text options = cnk_read_text(hello);
    const unsigned role = cnk_read_u8(hello);
    const bool only_attaches = cnk_read_u8(hello);
    s->pid = (long)cnk_read_varint(hello);
    s->can_start = !only_attaches && cnk_shared_socket_is_own_user(s->stream.fd);

    if (!cnk_shared_proof_check(server->directory, &s->challenge, s->stream.fd))
        return cnk_error(err, CHRONIK_EIO, 0, "only a user who can write the directory may open it");
    if (s->version < SHARED_VERSION_MIN)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "this program has Chronik %u.%u.%u, and the directory's server needs 0.1.6 or later. Upgrade "
                         "the program's library",
                         s->version / 10000, s->version / 100 % 100, s->version % 100);
    if (role >= ROLE_COUNT || (role != ROLE_PROGRAM && server->rt->peer_count > 0))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "the directory's server takes this tool only at its ports");

    if (cnk_shared_server_only_looks(server) && role <= ROLE_TOOL && only_attaches)
        return cnk_error(err, CHRONIK_ENOTFOUND, 0, "no server shares the directory, and a tool has it open");
    if (cnk_shared_server_only_looks(server) && role == ROLE_PROGRAM) return CHRONIK_ECLOSED;

    if ((role == ROLE_PROGRAM ? server->clients : server->tools) >= SHARED_CLIENTS_MAX)
        return cnk_error(err, CHRONIK_EAGAIN, 0, "the directory is open %d times already. Close some nodes",
                         SHARED_CLIENTS_MAX);

    const int rc = cnk_shared_options_check(server->rt, options, err);
    if (rc == 0) s->role = (shared_role)role;
    return rc;
}

static void welcome(shared_session *s, int error, const char *text, uint64_t mark) {
    cnk_shared_server *server = s->server;
    const bool is_on_demand = cnk_conf_bool(server->rt->conf, CNK_CONF_SHARED_ON_DEMAND);
    cnk_writer *to = &s->stream.out;

    s->has_mark = !error && server->rt->peer_count == 0 && cnk_shared_mark_is_set(server->directory, mark);
    s->may_reclaim = s->has_mark && cnk_shared_server_grace_admit(server, mark);

    const size_t at = cnk_shared_frame_begin(to, FRAME_WELCOME, 0);
    cnk_write_varint(to, error);
    cnk_shared_string_write(to, text);
    cnk_write_u8(to, is_on_demand);
    cnk_write_u8(
        to, (uint8_t)(s->may_reclaim * WELCOME_RECLAIMS | cnk_shared_session_may_replace(s) * WELCOME_REPLACEABLE));
    cnk_write_varint(to, CHRONIK_VERSION_NUMBER);
    cnk_shared_frame_end(to, at);
}

static int log_in(shared_session *s, shared_frame *frame) {
    cnk_shared_server *server = s->server;
    cnk_writer *to = &s->stream.out;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (frame->kind != FRAME_HELLO) return CHRONIK_EPROTO;

    s->version = (unsigned)frame->id;
    const int rc = check_login(s, &frame->body, &why);
    if (rc == CHRONIK_ECLOSED) {
        cnk_shared_frame_put(to, FRAME_GOODBYE, 0);
        cnk_shared_server_leave(server);
        return rc;
    }

    welcome(s, rc, rc ? why.text : server->addresses, cnk_read_le64(&frame->body));
    if (rc || s->role >= ROLE_KAFKA) return CHRONIK_ECLOSED;

    server->logins--;
    if (s->role == ROLE_TOOL) {
        s->state = SESSION_TOOL;
        server->tools++;
        return 0;
    }

    s->state = SESSION_OPEN;
    s->stream.frame_bytes_max = FRAME_BYTES_MAX;
    server->clients++;

    if (server->early_log.len > 0) cnk_write_bytes(to, server->early_log.data, server->early_log.len);
    server->early_log.len = 0;
    return 0;
}

/* ---- frames ------------------------------------------------------------------------------------------------------- */

static bool takes_frames(const shared_session *s) {
    return cnk_shared_server_serves(s->server) && !s->lacks_room && s->call_count < SESSION_CALLS_MAX &&
           cnk_shared_stream_unsent(&s->stream) < SESSION_UNSENT_BYTES;
}

/* Returns 0, or why the session ends: ESHUTDOWN after FRAME_BYE. A frame that lacks room stays, and runs again. */
static int run_frames(shared_session *s) {
    shared_frame frame;

    while (takes_frames(s)) {
        int rc = cnk_shared_stream_peek(&s->stream, &frame);
        if (rc != 1) return rc;
        if (frame.kind == FRAME_BYE) return CHRONIK_ESHUTDOWN;
        if (s->state == SESSION_TOOL) return CHRONIK_EPROTO;

        rc = s->state == SESSION_LOGIN ? log_in(s, &frame) : cnk_shared_session_run(s, &frame);
        if (rc) return rc;
        if (s->lacks_room) continue;

        s->calls += frame.kind == FRAME_CALL;
        cnk_shared_stream_pass(&s->stream);
    }
    return 0;
}

static void count_traffic(shared_session *s) {
    const uint64_t totals[CNK_NET_FLOWS] = {s->stream.received_bytes, s->stream.sent_bytes, s->calls};
    const uint64_t now_ns = s->server->loop->ops->now_ns(s->server->loop->self);

    for (int flow = 0; flow < CNK_NET_FLOWS; flow++) {
        cnk_net_traffic_add(&s->traffic, (cnk_net_flow)flow, totals[flow] - s->counted[flow], now_ns);
        s->counted[flow] = totals[flow];
    }
}

void cnk_shared_session_pump(shared_session *s) {
    const chronik_loop *loop = s->server->loop;
    if (s->state == SESSION_ENDED) {
        free_if_unused(s);
        return;
    }

    int rc;
    bool was_held_up;
    do {
        rc = run_frames(s);
        was_held_up = !takes_frames(s);
        cnk_shared_stream_flush(&s->stream);
        cnk_shared_session_reply(s);
    } while (!rc && was_held_up && takes_frames(s));

    count_traffic(s);
    if (!rc) rc = s->stream.out.error;
    if (rc && rc != CHRONIK_ESHUTDOWN && rc != CHRONIK_ECLOSED && s->state == SESSION_OPEN)
        cnk_runtime_log(s->server->rt, CHRONIK_LOG_WARN, "dropped a client of the shared directory: %s",
                        rc == CHRONIK_ETOOLARGE ? "it does not read its replies" : chronik_strerror(rc));
    if (rc) {
        cnk_shared_session_end(s, rc == CHRONIK_ESHUTDOWN);
        return;
    }

    const unsigned wanted = (takes_frames(s) ? CHRONIK_WATCH_READ : 0) |
                            (cnk_shared_stream_unsent(&s->stream) > 0 ? CHRONIK_WATCH_WRITE : 0);
    if (wanted != s->watched) loop->ops->watch_set(loop->self, s->watch, wanted);
    s->watched = wanted;
}

/* Ticks leave out the server's own pauses. A client is not silent while the server leaves its frames in the socket,
 * unless replies that it does not read are the cause. */
static bool has_fallen_silent(shared_session *s) {
    const bool has_backlog = cnk_shared_stream_unsent(&s->stream) >= SESSION_UNSENT_BYTES;
    const bool is_excused = has_backlog ? s->stream.sent_bytes != s->sent_at_tick : !takes_frames(s);

    s->silent_ticks = is_excused || s->handles.count == 0 ? 0 : s->silent_ticks + 1;
    return s->silent_ticks > SESSION_SILENT_TICKS_MAX;
}

/* The client finds the warning when it wakes up. */
static void drop_silent(shared_session *s) {
    cnk_writer *to = &s->stream.out;
    chronik_error why;
    cnk_error(&why, CHRONIK_ETIMEDOUT, 0,
              "a program (pid %ld) was silent for %d s, and has lost its jobs, partitions and transactions", s->pid,
              SESSION_SILENT_TICKS_MAX * SHARED_HEARTBEAT_MS / 1000);
    cnk_runtime_log(s->server->rt, CHRONIK_LOG_WARN, "%s", why.text);

    const size_t at = cnk_shared_frame_begin(to, FRAME_LOG, CHRONIK_LOG_WARN);
    cnk_write_varint(to, cnk_wall_ms());
    cnk_shared_string_write(to, why.text);
    cnk_shared_string_write(to, NULL);
    cnk_shared_frame_end(to, at);

    cnk_shared_stream_flush(&s->stream);
    cnk_shared_session_end(s, false);
}

void cnk_shared_session_tick(shared_session *s) {
    if (has_fallen_silent(s)) {
        drop_silent(s);
        return;
    }

    /* Events that wait hold memory which all readers share. */
    const bool is_stalled = !cnk_list_empty(&s->unanswered) && s->stream.sent_bytes == s->sent_at_tick;
    s->stalled_ticks = is_stalled ? s->stalled_ticks + 1 : 0;
    s->sent_at_tick = s->stream.sent_bytes;

    if (s->stalled_ticks >= SESSION_STALLED_TICKS_MAX) s->stream.out.error = CHRONIK_ETOOLARGE;
    if (cnk_shared_stream_unsent(&s->stream) == 0) cnk_shared_frame_put(&s->stream.out, FRAME_HEARTBEAT, 0);
    cnk_shared_session_pump(s);
}

/* After a restore by mv, new programs use another directory. The old ones must follow them before their next write. */
static void leave_if_moved(cnk_shared_server *server) {
    const char *path = cnk_conf_text(server->rt->conf, CNK_CONF_DATA_DIR);
    struct stat named;
    if (!cnk_shared_server_serves(server) || !cnk_conf_bool(server->rt->conf, CNK_CONF_SHARED_ON_DEMAND)) return;
    if (stat(path, &named) != 0) return;
    if (server->held.st_dev == named.st_dev && server->held.st_ino == named.st_ino) return;

    cnk_runtime_log(server->rt, CHRONIK_LOG_WARN,
                    "%s was replaced while it was open. Its programs go on in the new one", path);
    cnk_shared_server_leave(server);
}

/* A socket that the loop cannot watch would never be heard again. Its client reconnects. */
static void on_socket(void *arg, unsigned events) {
    shared_session *s = arg;
    const int rc = events != CHRONIK_WATCH_WRITE ? cnk_shared_stream_receive(&s->stream) : 0;

    s->silent_ticks = 0;
    leave_if_moved(s->server);
    if ((events & CHRONIK_WATCH_FAILED) || (rc && rc != CHRONIK_EAGAIN))
        cnk_shared_session_end(s, false);
    else
        cnk_shared_session_pump(s);
}

void cnk_shared_session_begin(cnk_shared_server *server, int fd) {
    const chronik_io *io = server->rt->io;
    shared_session *s = cnk_calloc(1, sizeof *s);
    if (!s || server->loop->ops->watch_new(server->loop->self, fd, on_socket, s, &s->watch)) {
        cnk_descriptors_close(&server->opened, fd);
        cnk_free(s);
        return;
    }

    s->server = server;
    s->traffic = cnk_net_traffic_begin(server->loop->ops->now_ns(server->loop->self));
    cnk_list_init(&s->unanswered);
    server->logins++;
    cnk_list_push_back(&server->sessions, &s->link);
    cnk_shared_stream_init(&s->stream, fd);
    cnk_writer_growing(&s->stream.out, SESSION_UNSENT_BYTES_MAX);
    io->entropy(io->entropy_self, s->challenge.bytes, sizeof s->challenge.bytes);

    const size_t at = cnk_shared_frame_begin(&s->stream.out, FRAME_CHALLENGE, (uint64_t)getpid());
    cnk_write_uuid(&s->stream.out, &s->challenge);
    cnk_shared_frame_end(&s->stream.out, at);
    cnk_shared_session_pump(s);
}

void cnk_shared_server_each_client(const cnk_shared_server *server, cnk_net_client_visit *visit, void *arg) {
    if (!server || !server->loop) return;

    CNK_LIST_EACH (l, &server->sessions) {
        const shared_session *s = CNK_CONTAINER(l, shared_session, link);
        char pid[32], version[32];
        if (s->state != SESSION_OPEN) continue;

        snprintf(pid, sizeof pid, "pid %ld", s->pid);
        snprintf(version, sizeof version, "%u.%u.%u", s->version / 10000, s->version / 100 % 100, s->version % 100);
        const cnk_net_client client = {.protocol = CNK_NET_LIBRARY,
                                       .host = cnk_text_of("local"),
                                       .listener = cnk_text_of("shared"),
                                       .user = cnk_text_of(CNK_HOST_PRINCIPAL),
                                       .client_id = cnk_text_of(pid),
                                       .software = cnk_text_of("libchronik"),
                                       .version = cnk_text_of(version)};
        visit(arg, &client, &s->traffic);
    }
}
