/* How far a worker is with the jobs that its program has taken. Any thread. */
#ifndef CNK_CLIENT_WORKER_PROGRESS_H
#define CNK_CLIENT_WORKER_PROGRESS_H

#include <chronik/node.h>

typedef enum cnk_worker_progress {
    CNK_WORKER_SETTLED, /* all acknowledgements are durable */
    CNK_WORKER_FAILED,  /* one has failed, and no commit has reported that */
    CNK_WORKER_BUSY     /* a taken job has its lock, or an acknowledgement is under way */
} cnk_worker_progress;

/* Returns the progress, and sends the acknowledgements that wait. A consumer that is no worker is SETTLED. */
cnk_worker_progress cnk_client_worker_settle(chronik_consumer *consumer);

#endif
