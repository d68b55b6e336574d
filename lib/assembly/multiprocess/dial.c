/* See dial.h. Time is counted in waits, so that a pause of this process does not count against the server. */
#include "assembly/multiprocess/dial.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include <chronik/node.h>

#include "assembly/multiprocess/calls.h"
#include "assembly/multiprocess/marks.h"
#include "assembly/multiprocess/socket.h"
#include "assembly/multiprocess/start.h"
#include "platform/base/error.h"

enum {
    SLICE_MS = 50,
    RETRY_MS = 10,
    REPLACEMENTS_MAX = 3, /* by one open; another may want other options */
    BUSY_MS = 1000        /* a server that ends, or begins, has the lock for a moment without a socket */
};

int cnk_shared_dial_wait(shared_dial *dial, int fd, short events, int ms) {
    for (; ms > 0; ms -= SLICE_MS) {
        if (dial->goes_on && !dial->goes_on(dial)) return CHRONIK_ESHUTDOWN;
        if (poll(&(struct pollfd){fd, events, 0}, 1, ms < SLICE_MS ? ms : SLICE_MS) > 0) return 1;
    }
    return 0;
}

/* ECLOSED: the server has ended. */
static int await_frame(shared_dial *dial, shared_stream *s, int kind, shared_frame *ret_frame) {
    int rc;

    while ((rc = cnk_shared_stream_peek(s, ret_frame)) == 0) {
        cnk_shared_stream_flush(s);
        rc = cnk_shared_dial_wait(dial, s->fd, cnk_shared_stream_unsent(s) ? POLLOUT : POLLIN, SHARED_SILENCE_MS);
        if (rc <= 0) return rc ? rc : CHRONIK_ETIMEDOUT;

        rc = cnk_shared_stream_receive(s);
        if (rc && rc != CHRONIK_EAGAIN) return rc;
    }
    if (rc < 0) return rc;

    cnk_shared_stream_pass(s);
    if (ret_frame->kind == FRAME_GOODBYE) return CHRONIK_ECLOSED;
    return ret_frame->kind == kind ? 0 : CHRONIK_EPROTO;
}

/* The path may lead to another directory by now, whose server must not take the old claims. It has listed the marks
 * before its challenge. */
static void set_mark(shared_dial *dial, int directory, const cnk_uuid *challenge) {
    const int fd = cnk_descriptors_note(dial->opened, fcntl(directory, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    const int before = dial->mark != 0 ? dial->marked : -1;
    if (fd < 0) return;

    if (dial->mark == 0) dial->mark = cnk_shared_mark_of(cnk_load_le64(challenge->bytes));
    cnk_shared_mark_set(fd, dial->mark);
    cnk_descriptors_close(dial->opened, before);
    dial->marked = fd;
}

static int log_in(shared_dial *dial, int directory, shared_stream *s, chronik_error *err) {
    shared_frame frame;
    int rc = await_frame(dial, s, FRAME_CHALLENGE, &frame);
    if (rc) return rc;

    const cnk_uuid challenge = cnk_read_uuid(&frame.body);
    const int proof_errno = cnk_shared_proof_create(directory, &challenge);
    dial->server = cnk_lock_holder_name(dial->path);
    if (!dial->server.text[0]) snprintf(dial->server.text, sizeof dial->server.text, " (pid %ld)", (long)frame.id);
    if (dial->role == ROLE_PROGRAM && !dial->is_probe) set_mark(dial, directory, &challenge);

    const size_t at = cnk_shared_frame_begin(&s->out, FRAME_HELLO, CHRONIK_VERSION_NUMBER);
    cnk_write_text(&s->out, dial->options);
    cnk_write_u8(&s->out, (uint8_t)dial->role);
    cnk_write_u8(&s->out, !dial->may_start);
    cnk_write_varint(&s->out, getpid());
    cnk_write_le64(&s->out, dial->mark);
    cnk_shared_frame_end(&s->out, at);
    rc = await_frame(dial, s, FRAME_WELCOME, &frame);
    if (proof_errno == 0) cnk_shared_proof_remove(directory, &challenge);
    if (rc) return rc;

    rc = (int)cnk_read_varint(&frame.body);
    const char *text = cnk_shared_string_read(&frame.body);
    dial->is_on_demand = cnk_read_u8(&frame.body);
    dial->offers = cnk_read_u8(&frame.body);
    dial->version = cnk_read_varint(&frame.body);
    if (!text) return CHRONIK_EPROTO;
    if (rc) return cnk_error(err, rc, proof_errno, "%s", text);

    dial->addresses = text;
    s->frame_bytes_max = FRAME_BYTES_MAX;
    return 0;
}

/* ENOTFOUND: nobody listens. ECLOSED: try again. */
static int attach(shared_dial *dial, chronik_error *err, shared_stream *s) {
    const int directory = cnk_descriptors_note(dial->opened, open(dial->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const int fd = directory < 0 ? -1 : cnk_shared_socket_connect(dial->path, directory), e = errno;
    cnk_shared_stream_init(s, cnk_descriptors_note(dial->opened, fd));

    int rc;
    if (fd >= 0)
        rc = log_in(dial, directory, s, err);
    else if (e == ENOENT || e == ECONNREFUSED)
        rc = CHRONIK_ENOTFOUND;
    else if (e == EAGAIN)
        rc = CHRONIK_ECLOSED;
    else
        rc = cnk_error(err, CHRONIK_EIO, e, "cannot open %s", dial->path);

    cnk_descriptors_close(dial->opened, directory);
    if (rc == 0) return 0;

    cnk_descriptors_close(dial->opened, fd);
    cnk_shared_stream_free(s);
    return rc;
}

/* A server that tells no version is 0.1.6 if it knows SCHEDULE_COUNT. The call goes over a connection of its own, so the program's
 * connection loses no frame. It names no topic, so 0.1.6 refuses it at once. */
static bool is_too_old(const shared_dial *dial) {
    shared_dial probe = {.path = dial->path, .role = ROLE_PROGRAM, .is_probe = true, .opened = dial->opened};
    shared_stream s;
    if (dial->version != 0 || dial->role != ROLE_PROGRAM || attach(&probe, NULL, &s)) return false;

    const size_t at = cnk_shared_frame_begin(&s.out, FRAME_CALL, 1);
    cnk_write_le16(&s.out, CNK_PROXY_SCHEDULE_COUNT);
    cnk_write_le64(&s.out, 0);
    cnk_shared_string_write(&s.out, NULL);
    cnk_shared_frame_end(&s.out, at);

    shared_frame frame = {0};
    int rc;
    do {
        frame.kind = 0;
        rc = await_frame(&probe, &s, FRAME_REPLY, &frame);
    } while (rc == CHRONIK_EPROTO && frame.kind != 0);

    (void)cnk_read_u8(&frame.body);
    const bool lacks_call = rc == 0 && cnk_read_varint(&frame.body) == CHRONIK_EUNSUPPORTED;

    cnk_shared_frame_put(&s.out, FRAME_BYE, 0);
    cnk_shared_stream_flush(&s);
    cnk_descriptors_close(dial->opened, s.fd);
    cnk_shared_stream_free(&s);
    return lacks_call;
}

static int refuse_old_server(const shared_dial *dial, shared_stream *s, chronik_error *err) {
    cnk_descriptors_close(dial->opened, s->fd);
    cnk_shared_stream_free(s);
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                     "the directory's server%s is older than Chronik 0.1.6. Upgrade chronikd and all programs that "
                     "share the directory, and send the server SIGTERM",
                     dial->server.text);
}

/* Returns once the directory is free. The server may first wait for jobs (X9), and sends heartbeats meanwhile. */
static int stop_server(shared_dial *dial, chronik_error *err) {
    const cnk_text options = dial->options;
    shared_stream s;

    dial->options = (cnk_text){0};
    int rc = attach(dial, err, &s);
    dial->options = options;
    if (rc) return rc == CHRONIK_ENOTFOUND ? CHRONIK_ECLOSED : rc;

    if (!(dial->offers & WELCOME_REPLACEABLE)) rc = CHRONIK_EBUSY;
    cnk_shared_frame_put(&s.out, FRAME_RECLAIMED, 0);
    cnk_shared_frame_put(&s.out, FRAME_REPLACE, 0);

    while (rc == 0 || rc == CHRONIK_EAGAIN) {
        cnk_shared_stream_flush(&s);
        s.in_at = s.in.len;
        rc = cnk_shared_dial_wait(dial, s.fd, POLLIN, SHARED_SILENCE_MS);
        if (rc == 0) rc = CHRONIK_ETIMEDOUT;
        if (rc == 1) rc = cnk_shared_stream_receive(&s);
    }

    cnk_descriptors_close(dial->opened, s.fd);
    cnk_shared_stream_free(&s);
    return rc == CHRONIK_ECLOSED ? 0 : rc;
}

static int explain(const shared_dial *dial, int rc, const chronik_error *why, chronik_error *err) {
    if (why->code == rc) return cnk_error_because(err, rc, why);
    if (rc == CHRONIK_ENOTFOUND && dial->server.text[0] && !dial->is_on_demand)
        return cnk_error(err, rc, 0,
                         "no server shares the directory. The last one%s ran with shared=serve and its own options, so "
                         "no open program replaces it. Start it again",
                         dial->server.text);
    if (rc == CHRONIK_ENOTFOUND)
        return cnk_error(err, rc, 0, "no server shares the directory. Run: chronikd --shared serve -d %s", dial->path);
    if (rc != CHRONIK_ETIMEDOUT) return cnk_error(err, rc, 0, "%s: %s", dial->path, chronik_strerror(rc));

    const cnk_holder_name holder = cnk_lock_holder_name(dial->path);
    return cnk_error(err, rc, 0, "the server%s has not answered for %d s. It is stopped, or still recovers %s",
                     holder.text, SHARED_SILENCE_MS / 1000, dial->path);
}

int cnk_shared_dial(shared_dial *dial, chronik_error *err, shared_stream *ret_stream) {
    const int retry_ms = dial->role == ROLE_PROGRAM ? RETRY_MS : SHARED_TOOL_RETRY_MS;
    cnk_descriptors_fill_standard();

    for (int waited_ms = 0, busy_ms = 0, replacements = 0;; waited_ms += retry_ms) {
        chronik_error why = CHRONIK_ERROR_INIT;
        int rc = attach(dial, &why, ret_stream);
        if (rc == 0) return is_too_old(dial) ? refuse_old_server(dial, ret_stream, err) : 0;

        const bool may_replace = dial->applies_options && (dial->offers & WELCOME_REPLACEABLE);
        if (rc == CHRONIK_EINVAL && may_replace && replacements < REPLACEMENTS_MAX) {
            rc = cnk_shared_start(dial, stop_server, &why);
            if (rc && rc != CHRONIK_ECLOSED) return explain(dial, rc, &why, err); /* each try disturbs the others */
            replacements += rc == 0;
        } else if (rc == CHRONIK_ENOTFOUND && dial->may_start) {
            rc = cnk_shared_start(dial, NULL, &why);
        }

        busy_ms = rc == CHRONIK_EBUSY ? busy_ms + retry_ms : 0;
        if (rc == CHRONIK_ECLOSED || (rc == CHRONIK_EBUSY && busy_ms < BUSY_MS))
            rc = cnk_shared_dial_wait(dial, -1, 0, retry_ms);

        if (rc == 0 && waited_ms >= SHARED_SILENCE_MS) rc = CHRONIK_ETIMEDOUT;
        if (rc) return explain(dial, rc, &why, err);
    }
}
