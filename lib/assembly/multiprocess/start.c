/* See start.h. */
#include "assembly/multiprocess/start.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chronik/io_posix.h>

#include "node/datadir/identity.h"
#include "assembly/multiprocess/options.h"
#include "platform/base/error.h"
#include "platform/io/lock_holder.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"

#ifndef SOCK_CLOEXEC
#define SOCK_CLOEXEC 0
#endif

/* ---- the program -------------------------------------------------------------------------------------------------- */

static const char *const places[] = {"chronikd", "bin/chronikd", "../bin/chronikd"};

/* PATH is short under cron, and may lead to another version. A file of another user may stand in /tmp. */
static const char *find_program(char path[PATH_MAX]) {
    struct stat own, other;
    Dl_info self;
    if (!dladdr(places, &self) || !self.dli_fname || self.dli_fname[0] != '/' || stat(self.dli_fname, &own) != 0)
        return places[0];

    const int len = (int)(strrchr(self.dli_fname, '/') - self.dli_fname);
    for (size_t i = 0; i < sizeof places / sizeof *places; i++)
        if (snprintf(path, PATH_MAX, "%.*s/%s", len, self.dli_fname, places[i]) < PATH_MAX &&
            lstat(path, &other) == 0 && other.st_uid == own.st_uid && access(path, X_OK) == 0)
            return path;
    return places[0];
}

/* Returns 0 or an errno. The child ends at once, and leaves the server to init. */
static int spawn(const char *program, const shared_dial *dial, int output) {
    const char *mode = dial->role == ROLE_TOOL ? "look" : NULL;
    char *const argv[] = {(char *)program, (char *)"shared-server", (char *)dial->path, (char *)mode, NULL};
    posix_spawn_file_actions_t actions;
    pid_t child;

    int e = posix_spawn_file_actions_init(&actions);
    if (e) return e;
    e = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (!e) e = posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    if (!e) e = posix_spawnp(&child, program, &actions, NULL, argv, cnk_environment());
    posix_spawn_file_actions_destroy(&actions);

    if (!e) (void)waitpid(child, NULL, 0); /* the host's handler may have been faster */
    return e;
}

/* A recovery takes as long as it needs, as in a plain open. */
static int await_line(shared_dial *dial, const char *program, int fd, chronik_error *err) {
    char line[512], *text;
    const int rc = cnk_shared_dial_wait(dial, fd, POLLIN, INT_MAX);
    if (rc < 0) return rc;

    const ssize_t len = read(fd, line, sizeof line - 1);
    if (len <= 0)
        return cnk_error(err, CHRONIK_EBUSY, 0, "%s has ended during its start. See %s/shared.log", program,
                         dial->path);

    line[len] = 0;
    line[strcspn(line, "\n")] = 0;
    const long code = strtol(line, &text, 10);
    if (text == line || code > 0)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "set shared.program to a chronikd of version %s; %s says: %s",
                         CNK_VERSION, program, line);
    return code == 0 ? 0 : cnk_error(err, (int)code, 0, "%s", text + (text[0] == ' '));
}

static int run_server(shared_dial *dial, chronik_error *err) {
    char found[PATH_MAX];
    const char *program = dial->program[0] ? dial->program : find_program(found);
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return cnk_error(err, CHRONIK_EIO, errno, "cannot start %s", program);
    cnk_descriptors_note(dial->opened, ends[0]);

    const int e = spawn(program, dial, cnk_descriptors_note(dial->opened, ends[1]));
    cnk_descriptors_close(dial->opened, ends[1]);

    const int rc =
        e ? cnk_error(err, cnk_error_from_errno(e), e,
                      "a shared directory needs chronikd. Install it, or set shared.program. Cannot run %s", program)
          : await_line(dial, program, ends[0], err);
    cnk_descriptors_close(dial->opened, ends[0]);
    return rc;
}

/* ---- the directory ------------------------------------------------------------------------------------------------ */

static void explain_busy(const char *path, chronik_error *err) {
    const cnk_holder_name holder = cnk_lock_holder_name(path);
    if (!holder.text[0]) return;

    cnk_error(err, CHRONIK_EBUSY, 0,
              "%.90s is in use by another node%s; stop it, or set shared=true there. If it shares already, its "
              "socket was deleted: try again in %d s",
              path, holder.text, SHARED_HEARTBEAT_MS / 1000);
}

/* Runs under the starters' lock, so that taking the directory's lock disturbs no server's start. A start that fails
 * leaves the options as they were, since the program may then leave the wrong one out. */
static int start_alone(shared_dial *dial, const chronik_io *io, int directory, chronik_error *err) {
    chronik_file *lock = NULL;
    cnk_writer before;
    cnk_writer_growing(&before, 0);

    /* A tool creates no file of options, but one that exists must pass the checks. */
    const bool has_options = dial->role != ROLE_TOOL || faccessat(directory, CNK_SHARED_OPTIONS_FILE, F_OK, 0) == 0;

    int rc = cnk_directory_lock(io, dial->path, err, &lock);
    if (rc == CHRONIK_EBUSY) explain_busy(dial->path, err);
    if (!rc && has_options) rc = cnk_shared_options_store(dial->path, directory, dial->options, err, &before);
    io->disk_ops->close(io->disk, lock);

    if (!rc) {
        rc = run_server(dial, err);
        if (rc && rc != CHRONIK_ESHUTDOWN && dial->options.len > 0)
            cnk_shared_options_restore(dial->path, directory, &before);
    }
    cnk_writer_free(&before);
    return rc;
}

static int open_starters_file(int directory) {
    const int fd = openat(directory, SHARED_STARTERS_FILE, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) cnk_shared_give_to_owner(directory, fd);
    return fd < 0 && errno == EEXIST ? openat(directory, SHARED_STARTERS_FILE, O_RDWR | O_NOFOLLOW | O_CLOEXEC) : fd;
}

static int start_in(shared_dial *dial, shared_stopper *stop, const chronik_io *io, int directory, chronik_error *err) {
    struct stat st;
    if (!dial->may_create && fstatat(directory, "identity", &st, 0) != 0)
        return cnk_error(err, CHRONIK_ENOTFOUND, errno, "%s is no data directory", dial->path);
    if (!cnk_shared_owner(directory, &st)) return cnk_error(err, CHRONIK_EIO, errno, "cannot open %s", dial->path);
    if (geteuid() != 0 && geteuid() != st.st_uid)
        return cnk_error(err, CHRONIK_ENOTFOUND, 0,
                         "no server shares %s, and only its owner (uid %ld) or root can start one", dial->path,
                         (long)st.st_uid);

    const int fd = cnk_descriptors_note(dial->opened, open_starters_file(directory));
    if (fd < 0) return cnk_error(err, cnk_error_from_errno(errno), errno, "cannot write %s", dial->path);

    const bool is_second = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    int rc = is_second ? CHRONIK_ECLOSED : 0;
    if (!rc && stop) rc = stop(dial, err);
    if (!rc) rc = start_alone(dial, io, directory, err);

    (void)flock(fd, LOCK_UN);
    cnk_descriptors_close(dial->opened, fd);
    return rc;
}

int cnk_shared_start(shared_dial *dial, shared_stopper *stop, chronik_error *err) {
    chronik_io *io;
    int rc = chronik_io_posix_new(NULL, err, &io);
    if (rc) return rc;

    cnk_posix_close_at_fork(io);
    if (dial->may_create) rc = cnk_directory_make(io, dial->path, err);

    const int directory = cnk_descriptors_note(dial->opened, open(dial->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!rc && directory < 0) rc = cnk_error(err, cnk_error_from_errno(errno), errno, "cannot open %s", dial->path);
    if (!rc) rc = start_in(dial, stop, io, directory, err);

    cnk_descriptors_close(dial->opened, directory);
    chronik_io_posix_free(io);
    return rc;
}
