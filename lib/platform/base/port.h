/* Chooses the system calls that a build uses, and replaces extensions of the C library: see "Ports" in
 * lib/platform/io/README.md. */
#ifndef CNK_BASE_PORT_H
#define CNK_BASE_PORT_H

#include <string.h>

/* Guards Linux's own calls. `make PORTABLE=1` takes the other branch on Linux, too, in the files that the Makefile lists as PORTED. */
#if defined(__linux__) && !defined(CNK_PORTABLE)
#define CNK_LINUX 1
#endif

/* Whether an x86 processor has a feature. zig cannot link the builtin, and every Mac with macOS 12 has these three. */
#ifdef __APPLE__
#define CNK_X86_HAS(feature) (!strcmp(feature, "sse4.2") || !strcmp(feature, "pclmul") || !strcmp(feature, "popcnt"))
#else
#define CNK_X86_HAS(feature) __builtin_cpu_supports(feature)
#endif

/* Copies like memcpy, but returns the end of the copy. */
static inline void *cnk_mempcpy(void *to, const void *from, size_t len) { return (char *)memcpy(to, from, len) + len; }

/* Returns the last `c` among `len` bytes, or NULL. */
static inline const char *cnk_memrchr(const void *bytes, char c, size_t len) {
    const char *text = bytes;
    while (len > 0)
        if (text[--len] == c) return text + len;
    return NULL;
}

#endif
