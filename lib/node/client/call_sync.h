/* Makes an asynchronous call synchronous: the caller's thread waits for the call's one event. */
#ifndef CNK_CLIENT_CALL_SYNC_H
#define CNK_CLIENT_CALL_SYNC_H

#include <chronik/node.h>

/* Waits for the one event of a queue from cnk_queue_new_waiter, and frees the queue. `rc`: of the call. ret_event NULL: only the code is wanted. */
int cnk_client_await(chronik_queue *queue, int rc, chronik_error *err, chronik_event **ret_event);
/* Returns the result of a write. If that is EINVAL and the records are the cause, `err` gets the reason. */
int cnk_client_explain_records(int rc, const chronik_record *records, size_t count, chronik_error *err);

#endif
