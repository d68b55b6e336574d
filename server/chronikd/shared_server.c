/* See shared_server.h. */
#include "shared_server.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "assembly/multiprocess/options.h"
#include "platform/base/error.h"

#define LOG_FILE "shared.log"

enum { LOG_BYTES_MAX = 1 << 20 };

static int starter = -1;
static bool has_log;

void shared_server_report(int code, const char *text) {
    if (starter < 0) return;

    dprintf(starter, "%d %s\n", code, text);
    close(starter);
    starter = -1;
}

static bool redirect(int to, const char *path, int flags) {
    const int fd = open(path, flags | O_NOFOLLOW, 0640);
    if (fd < 0) return false;

    const bool is_done = dup2(fd, to) == to;
    if (fd != to) close(fd);
    return is_done;
}

static bool open_log(void) { return redirect(STDERR_FILENO, LOG_FILE, O_WRONLY | O_CREAT | O_APPEND); }

void shared_server_rotate_log(void) {
    if (has_log && lseek(STDERR_FILENO, 0, SEEK_END) > LOG_BYTES_MAX && rename(LOG_FILE, LOG_FILE ".1") == 0)
        (void)open_log();
}

/* An inherited listener would keep the application's port taken, and a pipe would keep cron waiting. */
static void close_inherited(void) {
    DIR *entries = opendir("/dev/fd");
    if (!entries) {
        for (long fd = sysconf(_SC_OPEN_MAX); fd > STDERR_FILENO; fd--) close((int)fd);
        return;
    }

    for (const struct dirent *entry; (entry = readdir(entries));) {
        const long fd = strtol(entry->d_name, NULL, 10);
        if (fd > STDERR_FILENO && fd != dirfd(entries)) close((int)fd);
    }
    closedir(entries);
}

/* The starter's thread blocks all signals, and its program may ignore some. */
static void reset_signals(void) {
    sigset_t none;

    sigemptyset(&none);
    signal(SIGTERM, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

static int join_groups(const struct passwd *user) {
#ifdef __APPLE__
    return initgroups(user->pw_name, (int)user->pw_gid);
#else
    return initgroups(user->pw_name, user->pw_gid);
#endif
}

static bool become_owner(void) {
    struct stat st;
    if (!cnk_shared_owner(AT_FDCWD, &st)) return false;
    if (geteuid() != 0 || st.st_uid == 0) return true;

    const struct passwd *user = getpwuid(st.st_uid);
    const gid_t group = user ? user->pw_gid : st.st_gid;
    return (user ? join_groups(user) : setgroups(0, NULL)) == 0 && setgid(group) == 0 && setuid(st.st_uid) == 0;
}

/* The library's defaults hold, as in a plain open. The starter's variables do not count. */
static int load(const char *directory, bool looks, chronik_config *config, chronik_error *err) {
    static const char *const listeners[] = {"kafka.enable", "http.enable"};

    const bool has_file = !looks || access(CNK_SHARED_OPTIONS_FILE, F_OK) == 0;
    int rc = has_file ? chronik_config_load_file(config, CNK_SHARED_OPTIONS_FILE, err) : 0;
    if (!rc && looks) rc = chronik_config_set(config, "look", "true", err);
    if (!rc) rc = chronik_config_set(config, "data.dir", directory, err);
    if (!rc) rc = chronik_config_set(config, "shared", "serve", err);
    if (!rc) rc = chronik_config_set(config, "shared.on.demand", "true", err);

    for (size_t i = 0; !rc && i < sizeof listeners / sizeof *listeners; i++)
        if (strcmp(chronik_config_origin(config, listeners[i]), "default") == 0)
            rc = chronik_config_set(config, listeners[i], "false", err);
    return rc;
}

static int detach(const char *directory, chronik_error *err) {
    reset_signals(); /* the child would not inherit a pending SIGTERM */

    const pid_t child = fork();
    if (child > 0) _exit(0);
    if (child < 0 || setsid() < 0) return cnk_error(err, CHRONIK_EIO, errno, "cannot start the directory's server");

    if (chdir(directory) != 0 || !become_owner())
        return cnk_error(err, CHRONIK_EIO, errno, "cannot run as the owner of %s", directory);

    for (int fd = 0; fd <= STDERR_FILENO; fd++) (void)redirect(fd, "/dev/null", O_RDWR);
    has_log = open_log();
    return 0;
}

int shared_server_detach(const char *directory, bool looks, chronik_config *config) {
    chronik_error err = CHRONIK_ERROR_INIT;

    close_inherited();
    starter = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);

    int rc = detach(directory, &err);
    if (!rc) rc = load(directory, looks, config, &err);
    if (rc) shared_server_report(rc, err.text);
    return rc;
}
