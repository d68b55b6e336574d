/* Preloaded: shows the process a cgroup of version 2 whose memory.high is $MEMORY_HIGH. It enforces nothing. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

FILE *fopen(const char *path, const char *mode) {
    static char groups[] = "0::/\n";
    char *text = NULL;
    if (strcmp(path, "/proc/self/cgroup") == 0) text = groups;
    if (strcmp(path, "/sys/fs/cgroup/memory.high") == 0) text = getenv("MEMORY_HIGH");
    if (text) return fmemopen(text, strlen(text), "r");

    FILE *(*next)(const char *, const char *);
    *(void **)&next = dlsym(RTLD_NEXT, "fopen");
    return next(path, mode);
}
