/* One table of descriptors for all processes. A process that uses a closed descriptor, or another's, halts the world. */
#ifndef WORLD_DESCRIPTORS_H
#define WORLD_DESCRIPTORS_H

#include <poll.h>
#include <sys/epoll.h>

#include "world/process.h"

typedef struct descriptor descriptor;

typedef struct descriptor_kind {
    size_t bytes;                            /* of its structure, which begins with the descriptor */
    unsigned (*events)(const descriptor *d); /* POLLIN and POLLOUT, as they hold now */
    void (*close)(descriptor *d);            /* optional */
} descriptor_kind;

struct descriptor {
    const descriptor_kind *kind;
    process *owner;
    int fd;

    /* poll.c's */
    struct epoll_set *set;
    descriptor *next_in_set;
    struct epoll_event interest;
    bool has_edge, is_polled;
};

/* Creates a descriptor with the lowest free number. The rest of its structure is zeros. */
void *descriptor_new(process *owner, const descriptor_kind *kind);

/* Returns an open descriptor of this owner. With a kind of NULL, any will do. */
void *descriptor_get(const process *owner, int fd, const descriptor_kind *kind);

/* Returns the next descriptor of this kind, of any process. NULL stands for the start and the end. */
void *descriptor_next(const void *after, const descriptor_kind *kind);

/* Closes and frees it. */
void descriptor_close(descriptor *d);

/* Closes a descriptor of the running process. */
void world_close(int fd);

/* Returns the number of those that a process has open. */
int world_descriptor_count(const process *owner);

/* Closes all of a process, and returns their number. */
int descriptors_close_all(const process *owner);

/* ---- poll.c ----------------------------------------------------------------------------------------------------- */

/* Wakes the fibers that wait for the descriptor's present events. */
void descriptor_changed(descriptor *d);

/* Takes it out of its epoll set, if it has one. */
void descriptor_unwatch(descriptor *d);

/* Works as poll(2), until a time of the world. */
int world_poll(struct pollfd *fds, size_t count, uint64_t until_ns);

/* Opens an eventfd. */
int wakeup_open(process *owner);

/* Makes it readable. */
void wakeup_send(const process *owner, int fd);

/* Empties it. Returns whether it was readable. */
bool wakeup_take(int fd);

#endif
