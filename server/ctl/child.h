/* Work in a child process, where a failure does not end the command. */
#ifndef CTL_CHILD_H
#define CTL_CHILD_H

#include <stdbool.h>
#include <stddef.h>

/* Runs `work` without error messages, and with connections of its own. Returns the `size` bytes that it has filled in; NULL: it has failed, or has taken too long. */
const void *ctl_child_try(bool (*work)(const void *arg, void *result), const void *arg, size_t size,
                          unsigned timeout_s);

typedef struct ctl_child_failure {
    char text[1024]; /* the message with which it ended; "": it gave none */
    bool is_of_tls;
} ctl_child_failure;

/* Does the same, and gives the reason for a NULL. */
const void *ctl_child_try_why(bool (*work)(const void *arg, void *result), const void *arg, size_t size,
                              unsigned timeout_s, ctl_child_failure *ret_failure);

/* --watch: returns in a new child every two seconds. The parent ends at wrong arguments, or when nobody reads its output. */
void ctl_child_watch(void);

#endif
