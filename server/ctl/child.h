/* Work in a child process, where a failure does not end the command. */
#ifndef CTL_CHILD_H
#define CTL_CHILD_H

#include <stdbool.h>
#include <stddef.h>

/* Runs `work` without error messages, and with connections of its own. Returns the `size` bytes that it has filled in; NULL: it has failed, or has taken too long. */
const void *ctl_child_try(bool (*work)(const void *arg, void *result), const void *arg, size_t size,
                          unsigned timeout_s);
/* --watch: returns in a new child every two seconds. The parent ends at wrong arguments, or when nobody reads its output. */
void ctl_child_watch(void);

#endif
