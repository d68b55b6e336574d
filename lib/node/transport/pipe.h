/* Bytes on their way from one thread to another: copied in, read in place, and never more than TRANSPORT_PIPE_BYTES_MAX. One thread puts,
 * one takes. The mutex is the owner's; it is held for small copies only. */
#ifndef CNK_TRANSPORT_PIPE_H
#define CNK_TRANSPORT_PIPE_H

#include <pthread.h>
#include <sys/uio.h>

#include <chronik/kafka.h>

#include "platform/base/list.h"

enum { TRANSPORT_PIPE_BYTES_MAX = CHRONIK_CONN_BYTES_MAX };

typedef struct transport_pipe {
    cnk_list blocks;
    size_t bytes;
} transport_pipe;

void cnk_transport_pipe_init(transport_pipe *pipe);
void cnk_transport_pipe_free(transport_pipe *pipe); /* what is in it */

/* Without the mutex. The number of bytes taken, fewer where the pipe is full; ENOMEM: none, for there is no memory. */
ssize_t cnk_transport_pipe_put(transport_pipe *pipe, pthread_mutex_t *mutex, const struct iovec *iov, int count);

/* With the mutex. The oldest bytes, in at most `max` pieces, and how many pieces. They stay where they are until they are taken. */
int cnk_transport_pipe_look(const transport_pipe *pipe, struct iovec *iov, int max);
void cnk_transport_pipe_take(transport_pipe *pipe, size_t len);

#endif
