/* A worker's life on its shard, and its polls and commits. */
#ifndef CNK_CLIENT_WORKER_TURN_H
#define CNK_CLIENT_WORKER_TURN_H

#include "node/client/worker.h"

/* For the shard's thread, each once. A closed worker gives its jobs back, leaves its group, and ends. */
void cnk_client_worker_start(client_worker *w);
void cnk_client_worker_close(client_worker *w, int poll_error);
void cnk_client_workers_cancel(cnk_runtime_shard *shard); /* at the deadline of a stop */
/* Closes the shard's shared workers. Their waiting takes end with ESHUTDOWN. */
void cnk_client_shared_workers_close(cnk_runtime_shard *shard);
/* Gives the worker its timer, unless it has one. Returns 0 or ENOMEM. */
int cnk_client_worker_make_timer(client_worker *w);
/* Makes a call that holds the worker, and drops its lease when it is freed. Any thread. */
int cnk_client_worker_call_new(client_worker *w, int type, chronik_queue *queue, void *opaque, client_call **ret_call);

/* chronik_consumer_poll and _commit. */
int cnk_client_worker_poll(client_worker *w, int timeout_ms, int32_t jobs_max, chronik_queue *queue, void *opaque);
int cnk_client_worker_commit(client_worker *w, chronik_queue *queue, void *opaque);

#endif
