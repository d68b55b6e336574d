/* See descriptors.h. */
#include "world/descriptors.h"

#include <stdlib.h>

#include "world/scheduler.h"

enum { FIRST_FD = 3, DESCRIPTORS_MAX = 8192 };

static descriptor *table[DESCRIPTORS_MAX];

void *descriptor_new(process *owner, const descriptor_kind *kind) {
    int fd = FIRST_FD;
    while (fd < DESCRIPTORS_MAX && table[fd]) fd++;

    descriptor *d = calloc(1, kind->bytes);
    if (!d || fd == DESCRIPTORS_MAX) halt("there are too many descriptors");

    *d = (descriptor){.kind = kind, .owner = owner, .fd = fd};
    return table[fd] = d;
}

void *descriptor_get(const process *owner, int fd, const descriptor_kind *kind) {
    descriptor *d = fd >= 0 && fd < DESCRIPTORS_MAX ? table[fd] : NULL;
    if (!d || d->owner != owner) halt("a process uses descriptor %d, which it has not open", fd);
    if (kind && d->kind != kind) halt("a call does not fit the kind of descriptor %d", fd);
    return d;
}

void *descriptor_next(const void *after, const descriptor_kind *kind) {
    const descriptor *last = after;
    for (int fd = last ? last->fd + 1 : FIRST_FD; fd < DESCRIPTORS_MAX; fd++)
        if (table[fd] && table[fd]->kind == kind) return table[fd];
    return NULL;
}

void descriptor_close(descriptor *d) {
    descriptor_unwatch(d);
    if (d->kind->close) d->kind->close(d);

    table[d->fd] = NULL;
    free(d);
}

void world_close(int fd) { descriptor_close(descriptor_get(running->process, fd, NULL)); }

int WRAP(close)(int fd) {
    world_close(fd);
    return 0;
}

int world_descriptor_count(const process *owner) {
    int count = 0;
    for (int fd = FIRST_FD; fd < DESCRIPTORS_MAX; fd++) count += table[fd] && table[fd]->owner == owner;
    return count;
}

int descriptors_close_all(const process *owner) {
    int count = 0;
    for (int fd = FIRST_FD; fd < DESCRIPTORS_MAX; fd++) {
        if (!table[fd] || table[fd]->owner != owner) continue;
        descriptor_close(table[fd]);
        count++;
    }
    return count;
}
