/* Calls of chronik/admin.h that a route answers, without a socket.
 *
 *     the host's thread:  cnk_api_host_new → write target and content → cnk_api_host_send
 *     shard 0's thread:   cnk_http_run → the route → `answer` → the event */
#ifndef CNK_DISPATCH_HOST_REQUEST_H
#define CNK_DISPATCH_HOST_REQUEST_H

#include "node/client/call.h"
#include "platform/http/server.h"

typedef struct api_host_request { /* in its call's arena */
    cnk_http_local http;
    client_call *call;
    cnk_writer target, content, response;
    struct api_host_sql *sql; /* routes/host_sql.c's; NULL: another call */
    int cause;                /* the error behind the route's refusal; 0: it has named none */
    bool has_report;          /* a success has the response as its event's text */
    /* Answers the call. `response` ends with a NUL. By default, a status from 300 on becomes an error. */
    void (*answer)(struct api_host_request *request, int status);
} api_host_request;

/* Makes a request with its call. `type` is that of the event, and `room` the CHRONIK_ROOM_… that the call needs.
 * `method` must live as long as the call. Errors: those of cnk_call_new. */
int cnk_api_host_new(chronik_node *node, int type, int room, const char *method, chronik_queue *queue, void *opaque,
                     api_host_request **ret_request);
/* Sends the request like cnk_call_send. If the target or the content is too large, its event has ETOOLARGE. */
int cnk_api_host_send(api_host_request *request);

/* Returns the host's request behind a route's waiter. NULL: the client has gone, or has come through a socket. */
api_host_request *cnk_api_host_of(const cnk_http_conn *waiter);
/* Names the error behind a refusal, which a status alone does not give. Accepts any waiter. */
void cnk_api_host_cause(const cnk_http_conn *waiter, int error);

#endif
