/* The descriptors that an io has open, one bit each, so that a forked child can close its copies without looking at anything else of its
 * parent's. Two kinds stay open in a child until it ends or executes a program: those from CNK_DESCRIPTORS_MAX on, and one that
 * another thread opens or closes in the instant of the fork. To rule that out, the host's fork would have to wait for our disk. Any thread. */
#ifndef CNK_IO_DESCRIPTORS_H
#define CNK_IO_DESCRIPTORS_H

#include <stdatomic.h>
#include <stdint.h>

enum { CNK_DESCRIPTORS_MAX = 1 << 20 };

typedef struct cnk_descriptors {
    _Atomic uint64_t *words;
    struct cnk_descriptors *next; /* of the sets that a fork closes */
} cnk_descriptors;

/* Allocates an empty set. Returns 0 or ENOMEM. */
int cnk_descriptors_init(cnk_descriptors *all);
/* Makes each fork close the child's copies. Call it once, and not for an io of the host's, which a child may use. */
void cnk_descriptors_close_at_fork(cnk_descriptors *all);
/* Frees the set, and closes no descriptor. */
void cnk_descriptors_free(cnk_descriptors *all);
/* Adds `fd` to the set unless it is negative, and returns it. Does nothing else if `all` is NULL. */
int cnk_descriptors_note(cnk_descriptors *all, int fd);
/* Removes `fd` from the set, which may be NULL. Call it before closing, since another thread may get the number at
 * once. */
void cnk_descriptors_forget(cnk_descriptors *all, int fd);
/* Removes `fd` from the set, which may be NULL, and closes it. A negative one is ignored. */
void cnk_descriptors_close(cnk_descriptors *all, int fd);
/* Closes all descriptors of the set, and empties it. A forked child calls it. */
void cnk_descriptors_close_all(cnk_descriptors *all);

/* Puts /dev/null, read-only and close-on-exec, on those of the descriptors 0 to 2 that are free. A host that has closed
 * them may still print to them, so the library must not get these numbers. Call it before opening a file, or before
 * another library makes descriptors. */
void cnk_descriptors_fill_standard(void);

/* Takes a new descriptor, or -1 with errno. Returns it with a number above 2, or -1 with errno. */
int cnk_descriptors_raise(int fd);

#endif
