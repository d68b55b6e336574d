/* HTTP requests that are answered by a call of chronik/node.h. The events come to one queue, which shard 0's loop watches.
 *
 *     cnk_http_call_new → the call, with `queue` and the http_call as its opaque → cnk_http_call_begun → later: `put`
 *
 * Owner: shard 0's thread. */
#ifndef CNK_NODE_HTTP_CALL_H
#define CNK_NODE_HTTP_CALL_H

#include "node/internal.h"

typedef struct http_call http_call;
/* Writes the answer, and gives its status. event NULL: the call has failed at once. `why` is NULL if it has succeeded. */
typedef int http_call_put(const http_call *call, chronik_event *event, int error, const char *why, cnk_writer *body);

struct http_call {
    cnk_list link;
    struct http_conn *waiter; /* NULL: gone */
    chronik_queue *queue;
    http_call_put *put;
    node_caller caller;
};

/* `size` zeroed bytes that begin with an http_call. NULL: no memory. */
void *cnk_http_call_new(const node_http_request *request, size_t size, http_call_put *put);
void cnk_http_call_free(http_call *call); /* one that has not begun */
/* `rc` is what the call has said at once. NODE_HTTP_LATER; else the status, and the http_call is freed. */
int cnk_http_call_begun(const node_http_request *request, http_call *call, int rc);
int cnk_http_status_of(int error);

#endif
