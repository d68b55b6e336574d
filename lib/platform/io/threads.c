/* See threads.h. A thread of the library has a name that begins with "chronik", and blocks all signals. The name alone would not do,
 * because a host's threads have the name of their program. */
#include "platform/io/threads.h"

#include <signal.h>

#include "platform/base/error.h"

#ifdef __linux__
#include <dirent.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "platform/base/cancel.h"

enum { STANDARD_SIGNAL_DIGITS = 8 };

/* The mask is in hexadecimal, with signal 1 as its lowest bit. */
static bool blocks_all(const char *mask) {
    const unsigned long unblockable = 1UL << (SIGKILL - 1) | 1UL << (SIGSTOP - 1), standard = 0x7fffffff;
    const size_t digits = strspn(mask, "0123456789abcdef");
    if (digits < STANDARD_SIGNAL_DIGITS) return false;
    return ((strtoul(mask + digits - STANDARD_SIGNAL_DIGITS, NULL, 16) | unblockable) & standard) == standard;
}

static bool is_the_librarys(long id) {
    char line[128];
    snprintf(line, sizeof line, "/proc/self/task/%ld/status", id);
    FILE *status = fopen(line, "re");
    if (!status) return false;
    bool blocks = false;
    const bool named = fgets(line, sizeof line, status) && strncmp(line, "Name:\tchronik", 13) == 0;
    while (named && !blocks && fgets(line, sizeof line, status))
        blocks = strncmp(line, "SigBlk:\t", 8) == 0 && blocks_all(line + 8);
    fclose(status);
    return blocks;
}

bool cnk_thread_is_alone(void) {
    CNK_DEFER_CANCEL();
    DIR *threads = opendir("/proc/self/task");
    if (!threads) return false;
    const long own = syscall(SYS_gettid);
    bool found = false, alone = true;
    for (const struct dirent *entry; alone && (entry = readdir(threads));) {
        const long id = strtol(entry->d_name, NULL, 10);
        found |= id == own;
        alone = id == 0 || id == own || is_the_librarys(id);
    }
    closedir(threads);
    return found && alone;
}

static int add_local_bytes(struct dl_phdr_info *module, size_t size, void *sum) {
    (void)size;
    for (size_t i = 0; i < module->dlpi_phnum; i++)
        if (module->dlpi_phdr[i].p_type == PT_TLS)
            *(size_t *)sum += module->dlpi_phdr[i].p_memsz + module->dlpi_phdr[i].p_align;
    return 0;
}

/* glibc takes the thread-local storage of all modules out of each stack. */
static size_t local_bytes(void) {
    size_t sum = 0;
    dl_iterate_phdr(add_local_bytes, &sum);
    return sum;
}
#else
bool cnk_thread_is_alone(void) { return false; }
static size_t local_bytes(void) { return 0; }
#endif

bool cnk_thread_start(pthread_t *ret_thread, size_t stack_bytes, void *(*run)(void *arg), void *arg) {
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0) return false;
    pthread_attr_setstacksize(&attributes, stack_bytes + local_bytes());

    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* the new thread inherits it */
    const bool runs = pthread_create(ret_thread, &attributes, run, arg) == 0;
    pthread_sigmask(SIG_SETMASK, &old, NULL);

    pthread_attr_destroy(&attributes);
    return runs;
}

int cnk_thread_refusal(chronik_error *err) {
    return cnk_error(err, CHRONIK_EAGAIN, 0,
                     "cannot start a thread: the process is at its limit of threads or memory. Raise its cgroup's "
                     "pids.max (TasksMax in systemd), ulimit -u, or ulimit -v");
}
