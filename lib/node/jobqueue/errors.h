/* The meaning of an error code for its caller. Any thread. */
#ifndef CNK_JOBQUEUE_ERRORS_H
#define CNK_JOBQUEUE_ERRORS_H

#include <stdbool.h>

enum {
    ERROR_UNCERTAIN = 1, /* the write may be stored */
    ERROR_TRANSIENT = 2, /* a queue's set-up tries again: another caller creates a topic, or the node starts */
    ERROR_FATAL = 4      /* no retry helps a worker */
};

/* Returns whether the code has this ERROR_… trait. */
bool cnk_jobqueue_error_is(int code, unsigned trait);

#endif
