/* The directories that a POSIX disk has locked. Each is held by a descriptor, and paths below it are resolved from there. So they
 * keep their meaning after a chdir, a rename or a mount. Any thread. */
#ifndef CNK_IO_HELD_H
#define CNK_IO_HELD_H

#include <pthread.h>

#include "platform/io/descriptors.h"

typedef struct cnk_held_directory {
    struct cnk_held_directory *next;
    int fd;
    unsigned users;       /* the lock, and the calls that are under way */
    const char *absolute; /* its name when it was locked; "": unknown */
    char given[];         /* as the lock's path names it, without a slash at the end */
} cnk_held_directory;

typedef struct cnk_held {
    pthread_mutex_t mutex; /* of the list and of `users`; never held during a system call */
    cnk_held_directory *first;
    cnk_descriptors *opened;
} cnk_held;

/* The first two arguments of openat and its like. */
typedef struct cnk_place {
    int fd;
    const char *name;
    cnk_held_directory *directory; /* NULL: the path is below none, and `fd` is AT_FDCWD */
} cnk_place;

/* Holds a directory. Takes `fd`, unless it returns NULL for lack of memory. */
cnk_held_directory *cnk_held_add(cnk_held *held, const char *path, int fd);

/* Paths no longer lead to the directory. Its descriptor is closed when the last call has ended. */
void cnk_held_remove(cnk_held *held, cnk_held_directory *directory);

/* Resolves a path, which the place borrows. `held` may be NULL. Each place must be given to cnk_held_leave. */
cnk_place cnk_held_enter(cnk_held *held, const char *path);

/* Gives a place back, and leaves errno as it is. */
void cnk_held_leave(cnk_held *held, cnk_place place);

#endif
