#include "child.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client.h"
#include "print.h"

enum { WATCH_MS = 2000 };

#define CLEAR_SCREEN "\033[H\033[J"

/* True in the child. The parent waits for its status. */
static bool fork_and_wait(int *ret_status) {
    fflush(NULL);
    signal(SIGCHLD, SIG_DFL);
    const pid_t child = fork();
    if (child < 0) ctl_die(CTL_FAILED, "there is no memory, or no further process is allowed");
    if (child == 0) ctl_client_forget();
    if (child > 0 && waitpid(child, ret_status, 0) != child) *ret_status = -1;
    return child == 0;
}

static void *map_shared(size_t size) {
    void *shared = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) ctl_die(CTL_FAILED, "out of memory");
    return shared;
}

static ctl_child_failure *failure; /* shared with the child */

static void keep_failure(int error, const char *text) {
    (void)error;
    snprintf(failure->text, sizeof failure->text, "%s", text ? text : "");
    failure->is_of_tls = ctl_client_handshake_failed();
}

const void *ctl_child_try_why(bool (*work)(const void *arg, void *result), const void *arg, size_t size,
                              unsigned timeout_s, ctl_child_failure *ret_failure) {
    int status = 0;
    void *result = map_shared(size);
    ctl_child_failure *why = map_shared(sizeof *why);
    if (fork_and_wait(&status)) {
        alarm(timeout_s);
        failure = why;
        if (ret_failure) ctl_on_failure = keep_failure;
        _exit(freopen("/dev/null", "w", stderr) && work(arg, result) ? CTL_OK : CTL_FAILED);
    }

    if (ret_failure) *ret_failure = *why;
    munmap(why, sizeof *why);
    return status == 0 ? result : NULL;
}

const void *ctl_child_try(bool (*work)(const void *arg, void *result), const void *arg, size_t size,
                          unsigned timeout_s) {
    return ctl_child_try_why(work, arg, size, timeout_s, NULL);
}

void ctl_child_watch(void) {
    const bool clears = !ctl_json && isatty(STDOUT_FILENO);
    for (int status = 0; !fork_and_wait(&status);) {
        struct pollfd output = {.fd = STDOUT_FILENO};
        if (!WIFEXITED(status)) exit(CTL_FAILED);
        if (WEXITSTATUS(status) == CTL_USAGE) exit(CTL_USAGE);
        if (poll(&output, 1, WATCH_MS) > 0) exit(CTL_OK);
        if (!clears && !ctl_json) putchar('\n');
    }
    if (clears) fputs(CLEAR_SCREEN, stdout); /* leaves with the first line */
}
