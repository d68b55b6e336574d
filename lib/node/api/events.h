/* HTTP requests that are answered by a call of chronik/node.h. The events come to one queue, which shard 0's loop watches.
 *
 *     cnk_rest_call_new → the call, with `queue` and the rest_call as its opaque → cnk_rest_call_begun → later: `put`
 *
 * Owner: shard 0's thread. */
#ifndef CNK_API_EVENTS_H
#define CNK_API_EVENTS_H

#include "node/api/api.h"
#include "node/runtime/caller.h"
#include "platform/http/server.h"

typedef struct rest_call rest_call;
/* Writes the answer, and gives its status. event NULL: the call has failed at once. `why` is NULL if it has succeeded.
 * CNK_HTTP_LATER, with nothing written: it has begun another call on the same rest_call. */
typedef int rest_call_put(const rest_call *call, chronik_event *event, int error, const char *why, cnk_writer *body);

struct rest_call {
    cnk_list link;
    cnk_api *rest;
    cnk_http_conn *waiter; /* NULL: gone */
    chronik_queue *queue;
    rest_call_put *put;
    cnk_runtime_caller caller;
};

/* Allocates `size` zeroed bytes that begin with a rest_call for the request. NULL: no memory. */
void *cnk_rest_call_new(const cnk_http_request *request, size_t size, rest_call_put *put);
/* Frees a rest_call that has no call under way. */
void cnk_rest_call_free(rest_call *call);
/* Takes `rc`, the result of starting the call. Returns CNK_HTTP_LATER if that is 0. Otherwise it writes the answer,
 * frees the rest_call and returns the status. */
int cnk_rest_call_begun(const cnk_http_request *request, rest_call *call, int rc);
/* Returns the HTTP status for an error of a call, by default 400. */
int cnk_rest_status_of(int error);
/* Frees the queue and all open calls, without answers. Shard 0's thread, or no loop runs. */
void cnk_rest_calls_free(cnk_api *rest);
/* Returns whether the request has a body other than blanks, {} or null, which some clients send in place of none. */
bool cnk_rest_has_body(const cnk_http_request *r);

#endif
