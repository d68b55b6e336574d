/* Paths are matched by their text. A directory has two: the one that its lock was given, and the absolute one of that moment. */
#include "platform/io/held.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/mem.h"

cnk_held_directory *cnk_held_add(cnk_held *held, const char *path, int fd) {
    char *real = realpath(path, NULL);
    const char *absolute = real ? real : "";
    const size_t given_bytes = strlen(path) + 1, absolute_bytes = strlen(absolute) + 1;
    cnk_held_directory *d = cnk_malloc(sizeof *d + given_bytes + absolute_bytes);
    if (d) {
        d->fd = fd;
        d->users = 1;
        memcpy(d->given, path, given_bytes);
        d->absolute = memcpy(d->given + given_bytes, absolute, absolute_bytes);
        pthread_mutex_lock(&held->mutex);
        d->next = held->first;
        held->first = d;
        pthread_mutex_unlock(&held->mutex);
    }
    free(real); /* the C library's */
    return d;
}

void cnk_held_remove(cnk_held *held, cnk_held_directory *directory) {
    pthread_mutex_lock(&held->mutex);
    cnk_held_directory **link = &held->first;
    while (*link != directory) link = &(*link)->next;
    *link = directory->next;
    pthread_mutex_unlock(&held->mutex);
    cnk_held_leave(held, (cnk_place){.directory = directory});
}

/* The length of `directory` if the path is that directory or below it, else 0. */
static size_t match(const char *path, const char *directory) {
    const size_t len = strlen(directory);
    return strncmp(path, directory, len) == 0 && (path[len] == '/' || path[len] == '\0') ? len : 0;
}

cnk_place cnk_held_enter(cnk_held *held, const char *path) {
    cnk_held_directory *innermost = NULL;
    size_t longest = 0;
    if (!held) return (cnk_place){AT_FDCWD, path, NULL};
    pthread_mutex_lock(&held->mutex);
    for (cnk_held_directory *d = held->first; d; d = d->next) {
        const size_t given = match(path, d->given), len = given > 0 ? given : match(path, d->absolute);
        if (len <= longest) continue;
        longest = len;
        innermost = d;
    }
    if (innermost) innermost->users++;
    pthread_mutex_unlock(&held->mutex);
    if (!innermost) return (cnk_place){AT_FDCWD, path, NULL};
    const char *name = path + longest + strspn(path + longest, "/");
    return (cnk_place){innermost->fd, name[0] ? name : ".", innermost};
}

void cnk_held_leave(cnk_held *held, cnk_place place) {
    if (!place.directory) return;
    const int e = errno;
    pthread_mutex_lock(&held->mutex);
    const unsigned users = --place.directory->users;
    pthread_mutex_unlock(&held->mutex);
    if (users == 0) {
        cnk_descriptors_close(held->opened, place.directory->fd);
        cnk_free(place.directory);
    }
    errno = e;
}
