/* Copies callers' structs that begin with their size. A program may have been built with older or newer headers than
 * the library. The members that a shorter struct lacks have their defaults, and the rest of a longer one is ignored. A
 * struct grows behind its padding, never into it. */
#ifndef CNK_BASE_SIZED_H
#define CNK_BASE_SIZED_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* The size of a struct in its first release, in which `last` was its last member. */
#define CNK_SIZED_FIRST(type, last) (offsetof(type, last) + sizeof((type *)0)->last)

enum { CNK_SIZED_MAX = 4096 }; /* a larger size means that the struct was never initialized */

/* Copies the caller's struct over `to`, which has `size` bytes and holds the defaults. Returns false, and copies
 * nothing, if the caller's size is below `first` or above CNK_SIZED_MAX. */
static inline bool cnk_sized_read(void *to, size_t size, const void *from, size_t first) {
    size_t given;
    memcpy(&given, from, sizeof given);
    if (given < first || given > CNK_SIZED_MAX) return false;
    if (given >= size)
        memcpy(to, from, size);
    else
        memcpy(to, from, given);
    memcpy(to, &size, sizeof size);
    return true;
}

/* Copies as much of `from` as fits into the caller's struct `to`, which keeps its size. Returns false as cnk_sized_read
 * does. */
static inline bool cnk_sized_write(void *to, const void *from, size_t size, size_t first) {
    size_t given;
    memcpy(&given, to, sizeof given);
    if (given < first || given > CNK_SIZED_MAX) return false;
    const size_t len = given < size ? given : size;
    memcpy((char *)to + sizeof given, (const char *)from + sizeof given, len - sizeof given);
    return true;
}

#endif
