#include "output.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client.h"

enum { READER_MS = 1000 };

static bool reader_leaves(int within_ms) {
    struct pollfd output = {.fd = STDOUT_FILENO};
    return poll(&output, 1, within_ms) > 0 && output.revents & (POLLERR | POLLHUP);
}

static bool pipe_has_bytes(void) {
    struct stat file;
    int bytes = 0;
    return !fstat(STDOUT_FILENO, &file) && S_ISFIFO(file.st_mode) && !ioctl(STDOUT_FILENO, FIONREAD, &bytes) &&
           bytes > 0;
}

int ctl_output_probe(void) {
    struct stat file;
    if (fstat(STDOUT_FILENO, &file)) return errno;
    if (reader_leaves(0)) return EPIPE;
    if (S_ISSOCK(file.st_mode)) return 0; /* an empty write might send an empty message */
    return write(STDOUT_FILENO, "", 0) < 0 && errno != EINTR && errno != EAGAIN ? errno : 0;
}

bool ctl_output_deliver(void) {
    if (fflush(stdout) || ferror(stdout)) return false;
    for (const int64_t until_ms = ctl_now_ms() + READER_MS; pipe_has_bytes() && ctl_now_ms() < until_ms;)
        if (reader_leaves(1)) return !pipe_has_bytes();
    return true;
}
