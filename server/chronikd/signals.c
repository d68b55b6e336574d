/* A signalfd on Linux. Elsewhere, a handler writes to a pipe. */
#include "signals.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "platform/base/port.h"

static const int stops[] = {SIGTERM, SIGINT, SIGHUP};
enum { STOPS = sizeof stops / sizeof *stops };

#ifdef CNK_LINUX
#include <sys/signalfd.h>

typedef struct signalfd_siginfo notice;

static int redirect(const sigset_t *set) {
    sigprocmask(SIG_BLOCK, set, NULL);
    return signalfd(-1, set, SFD_CLOEXEC | SFD_NONBLOCK);
}
#else
typedef char notice;

static volatile sig_atomic_t write_end;

static void on_signal(int number) {
    const int saved = errno;
    const notice n = (notice)number;
    (void)!write(write_end, &n, sizeof n); /* a full pipe is readable already */
    errno = saved;
}

static int redirect(const sigset_t *set) {
    int ends[2];
    if (pipe(ends)) return -1;
    for (int i = 0; i < 2; i++)
        if (fcntl(ends[i], F_SETFD, FD_CLOEXEC) || fcntl(ends[i], F_SETFL, O_NONBLOCK)) return -1;
    write_end = ends[1];
    const struct sigaction action = {.sa_handler = on_signal, .sa_mask = *set, .sa_flags = SA_RESTART};
    for (int i = 0; i < STOPS; i++)
        if (sigismember(set, stops[i]) && sigaction(stops[i], &action, NULL)) return -1;
    sigprocmask(SIG_UNBLOCK, set, NULL); /* the parent may have blocked them */
    return ends[0];
}
#endif

int signals_open(void) {
    sigset_t set;
    sigemptyset(&set);
    for (int i = 0; i < STOPS; i++) {
        struct sigaction now;
        if (sigaction(stops[i], NULL, &now) || now.sa_handler != SIG_IGN) sigaddset(&set, stops[i]);
    }
    signal(SIGPIPE, SIG_IGN); /* standard output may be closed by its reader */
    signal(SIGCHLD, SIG_IGN); /* a container's first process inherits all orphans, which must not stay zombies */
    return redirect(&set);
}

bool signals_take(int fd) {
    notice n;
    return read(fd, &n, sizeof n) == (ssize_t)sizeof n;
}
