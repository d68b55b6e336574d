/* A request that waits, from its handler's start to its response. It lives on the request's shard.
 *
 *     dispatch.c enforces the row ─► memory for a large body ─► the handler ─► steps of `task` ─► answer, refuse or close ─► `free`
 *
 * A handler ends each call exactly once, at its start or in a later step, and also if the client has gone. A stop of
 * the node waits for that. */
#ifndef CNK_DISPATCH_CALL_H
#define CNK_DISPATCH_CALL_H

#include "broker/service/task.h"
#include "node/dispatch/missing.h"
#include "node/dispatch/route.h"
#include "node/dispatch/share.h"
#include "platform/base/json.h"

enum { CNK_API_ARENA_BYTES_MAX = 128 << 20 };
enum { CNK_API_CHANGE_MS = 9000 };    /* for each operation that changes the metadata or a group */
enum { CNK_API_JOB_WAIT_MS = 20000 }; /* for the job that reads a producer's body */

typedef struct cnk_api_call cnk_api_call;

/* What a route does. It has `begin` or `run`. The request lives as long as the call, and its `body` is the call's. */
typedef struct cnk_api_handler {
    size_t size; /* of the handler's struct, which begins with a cnk_api_call and is zeroed at first */
    /* Starts a call for records. The handler sets the request's time. The call is gone as soon as it is ended. */
    void (*begin)(cnk_api_call *call, const cnk_http_request *request);
    /* Starts any other call, and returns CNK_HTTP_LATER, or a status that ends it. The request has 30 s. The call is freed in the loop's
     * next turn, so it may be ended inside a callback that still uses its memory. */
    int (*run)(cnk_api_call *call, cnk_http_request *request);
    /* The client has gone, its time is over, or the node stops; `waiter` is NULL already. A handler that waits for long
     * cuts that short here. NULL: the steps run to their end. */
    void (*cancel)(cnk_api_call *call);
    void (*free)(cnk_api_call *call); /* frees what is not in the arena; may be NULL */
    bool reserves;                    /* it calls cnk_api_reserve itself */
} cnk_api_handler;

struct cnk_api_call {
    cnk_service_task task; /* an open one; task.shard is the request's shard */
    cnk_runtime *rt;
    cnk_api *rest; /* only its atomic members are for other shards than 0 */
    const cnk_api_match *match;
    const cnk_api_handler *handler;
    cnk_http_conn *waiter;     /* NULL: the client has gone */
    cnk_runtime_caller caller; /* its context has the user's rights, and reaches any node */
    const char *author;        /* the user's principal, or a constant for the admin key, the host program or nobody */
    cnk_http_request *request; /* also after the client has gone */
    char *name;                /* the request's */
    cnk_http_arguments arguments;
    cnk_text content; /* the request's body, which lives as long as the call. A job may read it */
    cnk_arena arena;  /* is freed with the call */
    cnk_writer body;  /* of the answer */
    uint32_t retry_s; /* the answer's Retry-After; 0: one second with 429 and 503, otherwise none */
    cnk_reservation reservation;
    api_share share;
    const cnk_json_value *asked; /* the body, if the row has a `body_type` */
    api_missing missing;         /* what an incomplete response lacks; only with `run` */
    chronik_event *event;        /* events.c's */
    /* call.c's */
    cnk_service_step *reserved; /* runs when the wait for memory has succeeded */
    cnk_writer *own_body;       /* the request's, for a response that is given at the start */
    int *status;                /* gets the status of that response; NULL once the start has returned */
    bool has_begun, has_ended;
    /* append.c's */
    struct cnk_api_append *append;
    /* recall.c's */
    struct cnk_api_recall *recall;
};

/* Returns the handler's struct of this task. */
static inline void *cnk_api_call_of(cnk_service_task *task) { return CNK_CONTAINER(task, cnk_api_call, task); }

/* Makes the call of an admitted request, for dispatch.c. NULL: no memory. */
cnk_api_call *cnk_api_call_new(cnk_http_request *request, const cnk_api_match *match);
/* Starts the call's handler, for dispatch.c. Returns a status, or CNK_HTTP_LATER. */
int cnk_api_call_start(cnk_api_call *call);

/* Reserves memory for the call's work and response, and runs `next`, perhaps from inside. Otherwise it ends the call: with 429
 * after a wait, or with 413 if the request can never fit. */
void cnk_api_reserve(cnk_api_call *call, uint64_t bytes, cnk_service_step *next);
/* Returns `count` zeroed elements from the arena, or NULL without memory. */
void *cnk_api_array(cnk_api_call *call, size_t count, size_t size);
/* Returns the caller's context, with a deadline `ms` from now for the next operation. */
const cnk_context *cnk_api_context(cnk_api_call *call, int64_t ms);
/* Returns the topic if the caller may see it, or NULL. It is valid until the shard's next event. */
const cnk_meta_topic *cnk_api_topic(const cnk_api_call *call, const char *name);
/* Returns the HTTP status for an error of the broker. */
int cnk_api_status_of(int error);
/* Returns that status as the routes below /admin and Elasticsearch's have it, which say 400 for more errors. */
int cnk_api_admin_status_of(int error);
/* Describes an operation's error. `node` was asked last; -1: none. */
const char *cnk_api_why(const cnk_api_call *call, int error, int32_t node, char ret_why[CNK_FORWARD_WHY_BYTES]);
/* Names the admin key or the host in the caller's context, for the audit log. A call of a row that changes something
 * begins signed. */
void cnk_api_sign(cnk_api_call *call);
/* Counts bytes against the user's quota. Returns how many nanoseconds the user has to wait now. */
uint64_t cnk_api_charge(cnk_api_call *call, cnk_quota_kind kind, size_t bytes);
/* Tells the audit log that the caller has changed something, such as a "topic". */
void cnk_api_audit_change(const cnk_api_call *call, const char *action, const char *resource, const char *name);
/* Writes the request and its outcome to the audit log. `status` 0: it has no response. The end of a call does this, unless
 * the row has CNK_API_AUDITS_ITSELF. */
void cnk_api_audit_call(const cnk_api_call *call, int status);
/* Keeps a call out of the audit log, because it only shows a plan. */
void cnk_api_audit_skip(cnk_api_call *call);
/* Returns the value of a request's header. Its pointer is NULL if there is no such header. */
cnk_text cnk_api_header(const cnk_http_request *request, const char *name);
/* Returns whether the request's Content-Type is this one, whatever its case and its parameters. */
bool cnk_api_has_type(const cnk_http_request *request, const char *type);

/* Checks that the user is within the quota CNK_QUOTA_PRODUCE or CNK_QUOTA_FETCH. Otherwise it ends the call with 429, and returns false. */
bool cnk_api_require_quota(cnk_api_call *call, cnk_quota_kind kind);

/* Each of these ends the call. No operation of its task may be under way. */
/* Sends `body` with this status, or 503 if that writer has failed. */
void cnk_api_answer(cnk_api_call *call, int status);
/* Replaces `body` with an error in the request's style, and sends it. */
void cnk_api_refuse(cnk_api_call *call, int status, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Refuses with the status of cnk_api_admin_status_of. A call of the C API gets the error itself. */
void cnk_api_fail(cnk_api_call *call, int error, const char *why);
/* Sends {} if `error` is 0, and otherwise fails with the text of cnk_api_why. */
void cnk_api_end(cnk_api_call *call, int error, int32_t node);
/* Refuses after ENOMEM: with 413 if the request has filled its arena, otherwise with 503. */
void cnk_api_refuse_for_memory(cnk_api_call *call);
/* Sends nothing: the handler has ended its stream, or the client has gone. */
void cnk_api_close(cnk_api_call *call);

#endif
