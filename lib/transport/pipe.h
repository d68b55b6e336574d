/* Bytes on their way from one thread to another: copied in, read in place, and never more than NODE_PIPE_BYTES_MAX. One thread puts,
 * one takes. The mutex is the owner's; it is held for small copies only. */
#ifndef CNK_NODE_PIPE_H
#define CNK_NODE_PIPE_H

#include <pthread.h>
#include <sys/uio.h>

#include <chronik/kafka.h>

#include "base/list.h"

enum { NODE_PIPE_BYTES_MAX = CHRONIK_CONN_BYTES_MAX };

typedef struct node_pipe {
    cnk_list blocks;
    size_t bytes;
} node_pipe;

void cnk_pipe_init(node_pipe *pipe);
void cnk_pipe_free(node_pipe *pipe); /* what is in it */

/* Without the mutex. The number of bytes taken, fewer where the pipe is full; ENOMEM: none, for there is no memory. */
ssize_t cnk_pipe_put(node_pipe *pipe, pthread_mutex_t *mutex, const struct iovec *iov, int count);

/* With the mutex. The oldest bytes, in at most `max` pieces, and how many pieces. They stay where they are until they are taken. */
int cnk_pipe_look(const node_pipe *pipe, struct iovec *iov, int max);
void cnk_pipe_take(node_pipe *pipe, size_t len);

#endif
