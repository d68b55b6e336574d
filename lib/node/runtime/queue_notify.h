/* Lets one of the node's loops read a queue without the system calls of its descriptor. Any thread. */
#ifndef CNK_RUNTIME_QUEUE_NOTIFY_H
#define CNK_RUNTIME_QUEUE_NOTIFY_H

#include <chronik/node.h>

/* Makes a push to the empty queue call `notify`, under the queue's mutex. NULL ends that. From then on, poll the queue
 * only with a timeout of 0. */
void cnk_queue_notify_set(chronik_queue *queue, void (*notify)(void *arg), void *arg);

#endif
