/* See threads.h. A thread of the library has a name that begins with "chronik", and blocks all signals. The name alone would not do,
 * because a host's threads have the name of their program. */
#include "platform/io/threads.h"

#ifdef __linux__
#include <dirent.h>
#include <signal.h>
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
#else
bool cnk_thread_is_alone(void) { return false; }
#endif
