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
} cnk_descriptors;

int cnk_descriptors_init(cnk_descriptors *all); /* ENOMEM */
void cnk_descriptors_free(cnk_descriptors *all);
/* Returns fd, and notes none that is negative. all NULL, here and below: not wanted. */
int cnk_descriptors_note(cnk_descriptors *all, int fd);
/* Comes before closing: another thread may get the number as soon as it is closed. */
void cnk_descriptors_forget(cnk_descriptors *all, int fd);
void cnk_descriptors_close(cnk_descriptors *all, int fd);
void cnk_descriptors_close_all(cnk_descriptors *all); /* in a forked child */

/* A host that has closed the descriptors 0 to 2 may still print to them, so nothing of the library may get these numbers. This puts
 * /dev/null, read-only and close-on-exec, on those that are free. It comes before a call that opens a file, or that makes
 * descriptors within another library. */
void cnk_descriptors_fill_standard(void);

/* Takes a new descriptor, or -1 with errno. Returns it with a number above 2, or -1 with errno. */
int cnk_descriptors_raise(int fd);

#endif
