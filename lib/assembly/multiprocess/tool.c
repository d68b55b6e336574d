/* See tool.h. One silent session keeps a server that only looks alive between the tool's connections. */
#include "assembly/multiprocess/tool.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/datadir/identity.h"
#include "assembly/multiprocess/dial.h"
#include "assembly/multiprocess/socket.h"
#include "assembly/multiprocess/start.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/lock_holder.h"
#include "platform/io/posix.h"

enum { CONNECT_TRIES = 5 };

struct cnk_shared_tool {
    char path[PATH_MAX], program[PATH_MAX];
    pthread_mutex_t mutex; /* of the rest */
    shared_dial dial;
    shared_stream session;
    pid_t owner; /* of the session */
    bool has_left;
};

static void close_session(cnk_shared_tool *t) {
    cnk_descriptors_close(NULL, t->session.fd);
    cnk_shared_stream_free(&t->session);
}

/* A server that somebody else runs must find the directory free when they start it again. */
static int open_session(cnk_shared_tool *t, chronik_error *err) {
    const int rc = cnk_shared_dial(&t->dial, err, &t->session);
    if (rc) return rc;

    t->owner = getpid();
    t->dial.may_start &= t->dial.is_on_demand;
    return 0;
}

/* ---- opening ------------------------------------------------------------------------------------------------------ */

static bool has_file(const cnk_shared_tool *t, const char *name) {
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/%s", t->path, name) < PATH_MAX && access(path, F_OK) == 0;
}

static int refuse_held(const char *path, chronik_error *err) {
    const cnk_holder_name holder = cnk_lock_holder_name(path);
    return cnk_error(err, CHRONIK_EBUSY, 0,
                     "the directory is open in a process%s that does not share it. Set shared=true there, "
                     "name its address, or stop it",
                     holder.text);
}

static int reach(cnk_shared_tool *t, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    long pid = cnk_lock_holder(t->path);
    if (pid > 0 && !has_file(t, SHARED_SOCKET_FILE) && !has_file(t, SHARED_STARTERS_FILE))
        return refuse_held(t->path, err);

    const int rc = open_session(t, &why);
    if (rc == 0) return 0;
    if (rc != CHRONIK_EBUSY && rc != CHRONIK_ENOTFOUND && rc != CHRONIK_EIO) return cnk_error_because(err, rc, &why);

    pid = cnk_lock_holder(t->path);
    if (pid > 0 && (rc == CHRONIK_EBUSY || !has_file(t, SHARED_SOCKET_FILE))) return refuse_held(t->path, err);
    if (rc == CHRONIK_ENOTFOUND && !t->dial.may_start)
        return cnk_error(err, CHRONIK_EBUSY, 0, "this command needs the directory's program. Start it");
    return cnk_error_because(err, CHRONIK_EBUSY, &why);
}

static int identify(const char *directory, chronik_error *err, char ret_cluster[CNK_UUID_TEXT_SIZE]) {
    cnk_posix_disk disk = {.buffered = true};
    const chronik_io io = {.disk_ops = &cnk_posix_disk_ops, .disk = &disk};
    cnk_identity id = {0};

    const int rc = cnk_directory_peek(&io, directory, &id);
    if (rc == CHRONIK_ENOTFOUND) return cnk_error(err, rc, 0, "this is no data directory");
    if (rc) return cnk_error(err, CHRONIK_EBUSY, 0, "cannot read the file identity: %s", chronik_strerror(rc));

    if (id.log_made) cnk_uuid_format(&id.cluster_id, ret_cluster);
    if (id.founding.stage == CNK_FOUND_FRESH) return 0;
    return cnk_error(err, CHRONIK_EBUSY, 0, "the directory belongs to a cluster. Name the address of a running node");
}

int cnk_shared_tool_open(const char *directory, const char *program, chronik_error *err,
                         char ret_cluster[CNK_UUID_TEXT_SIZE], cnk_shared_tool **ret_tool) {
    int rc = identify(directory, err, ret_cluster);
    if (rc) return rc;

    cnk_shared_tool *t = cnk_calloc(1, sizeof *t);
    if (!t) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    snprintf(t->program, sizeof t->program, "%s", program ? program : "");
    t->dial = (shared_dial){.path = t->path, .program = t->program, .role = ROLE_TOOL, .may_start = program != NULL};
    rc = realpath(directory, t->path) ? reach(t, err) : cnk_error(err, CHRONIK_EIO, errno, "cannot open it");
    if (rc) {
        cnk_free(t);
        return rc;
    }

    pthread_mutex_init(&t->mutex, NULL);
    *ret_tool = t;
    return 0;
}

/* ---- connections -------------------------------------------------------------------------------------------------- */

/* The server sends a tool's session nothing but its goodbye. */
static int renew_session(cnk_shared_tool *t, chronik_error *err) {
    if (t->session.fd >= 0 && poll(&(struct pollfd){t->session.fd, POLLIN, 0}, 1, 0) <= 0) return 0;

    close_session(t);
    (void)cnk_shared_dial_wait(&t->dial, -1, 0, SHARED_TOOL_RETRY_MS);
    return open_session(t, err);
}

static int connect_once(cnk_shared_tool *t, shared_role role, chronik_error *err) {
    shared_stream stream;
    if (t->has_left) return cnk_error(err, CHRONIK_ESHUTDOWN, 0, "the command has ended");

    int rc = renew_session(t, err);
    if (!rc) rc = cnk_shared_dial(&(shared_dial){.path = t->path, .role = role}, err, &stream);
    if (rc) return rc;

    const int fd = stream.fd;
    cnk_shared_stream_free(&stream);
    return fd;
}

int cnk_shared_tool_connect(cnk_shared_tool *t, bool is_http, chronik_error *err) {
    int fd = CHRONIK_ENOTFOUND;

    pthread_mutex_lock(&t->mutex);
    for (int i = 0; i < CONNECT_TRIES && fd == CHRONIK_ENOTFOUND; i++)
        fd = connect_once(t, is_http ? ROLE_HTTP : ROLE_KAFKA, err);
    pthread_mutex_unlock(&t->mutex);
    return fd;
}

void cnk_shared_tool_leave(cnk_shared_tool *t) {
    pthread_mutex_lock(&t->mutex);
    t->has_left = true;

    if (t->session.fd >= 0 && t->owner == getpid()) {
        cnk_shared_frame_put(&t->session.out, FRAME_BYE, 0);
        cnk_shared_stream_flush(&t->session);
        while (cnk_shared_dial_wait(&t->dial, t->session.fd, POLLIN, SHARED_SILENCE_MS) == 1)
            if (cnk_shared_stream_receive(&t->session)) break;
    }

    close_session(t);
    pthread_mutex_unlock(&t->mutex);
}
