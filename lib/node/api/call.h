/* One admitted request of the gateway, from its handler's start to its answer. It lives on the request's shard.
 *
 *     routes.c admits ─► parameters are checked ─► `begin` ─► steps of `task` ─► answer, refuse or close ─► `free`
 *
 * A handler ends each call exactly once, inside `begin` or in a later step, and also if the client has gone. A stop of
 * the node waits for that. The call is gone when cnk_api_answer, cnk_api_refuse or cnk_api_close returns. */
#ifndef CNK_API_CALL_H
#define CNK_API_CALL_H

#include "broker/service/task.h"
#include "node/api/access.h"
#include "platform/http/arguments.h"

enum { CNK_API_ARENA_BYTES_MAX = 128 << 20 };
enum { CNK_API_JOB_WAIT_MS = 20000 }; /* for the job that reads a producer's body */

typedef struct cnk_api_call cnk_api_call;

/* What a route does. Its own file defines it, and routes.c gives it methods and paths. */
typedef struct cnk_api_handler {
    size_t size;        /* of the handler's struct, which begins with a cnk_api_call and is zeroed at first */
    unsigned access;    /* REST_RECORDS_* of api/access.h. The handler checks the ACLs itself */
    bool takes_records; /* the body may have CNK_HTTP_RECORDS_MAX bytes */
    const cnk_http_param *parameters; /* ends with a NULL name; any other is refused. NULL: there are none */
    /* Starts the call. `request` is borrowed until it returns, and the text of its head as long as the call. */
    void (*begin)(cnk_api_call *call, const cnk_http_request *request);
    /* The client has gone, its time is over, or the node stops; `waiter` is NULL already. A handler that waits for long
     * cuts that short here. NULL: the steps run to their end. */
    void (*cancel)(cnk_api_call *call);
    void (*free)(cnk_api_call *call); /* frees what is not in the arena; may be NULL */
    /* For /openapi.json, as in rest/routes.h. Another product's API has no summary, and is not described. */
    const char *summary, *body, *type, *answer;
} cnk_api_handler;

struct cnk_api_call {
    cnk_service_task task; /* an open one; task.shard is the request's shard */
    cnk_runtime *rt;
    cnk_api *rest; /* only its atomic members are for other shards than 0 */
    const cnk_api_handler *handler;
    cnk_http_conn *waiter;     /* NULL: the client has gone */
    cnk_runtime_caller caller; /* its context has the user's rights, and reaches any node */
    const char *author;        /* the user's principal, or a constant for the admin key, the host program or nobody */
    char name[256];            /* the path's first {…}, decoded; "": it has none */
    char second[32];           /* the path's second {…}, likewise */
    cnk_http_arguments arguments;
    cnk_text content; /* the request's body, which lives as long as the call. A job may read it */
    cnk_arena arena;  /* is freed with the call */
    cnk_writer body;  /* of the answer */
    uint32_t retry_s; /* the answer's Retry-After; 0: one second with 429 and 503, otherwise none */
    cnk_reservation reservation;
    /* call.c's */
    cnk_service_step *reserved;  /* runs when the wait for memory has succeeded */
    cnk_http_conn *held;         /* the request, also after a cancel */
    const cnk_http_style *style; /* the request's */
    cnk_http_request *starting;  /* NULL once `begin` has returned */
    int *status;                 /* gets an answer that is given inside `begin` */
    /* append.c's */
    struct cnk_api_append *append;
    /* recall.c's */
    struct cnk_api_recall *recall;
};

/* Returns the handler's struct of this task. */
static inline void *cnk_api_call_of(cnk_service_task *task) { return CNK_CONTAINER(task, cnk_api_call, task); }

/* Makes the call of an admitted request, and begins it. Returns a status, or CNK_HTTP_LATER. For routes.c. */
int cnk_api_call_run(cnk_http_request *request, const cnk_api_handler *handler, const char *second);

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
/* Counts bytes against the user's quota. Returns how many nanoseconds the user has to wait now. */
uint64_t cnk_api_charge(cnk_api_call *call, cnk_quota_kind kind, size_t bytes);
/* Tells the audit log that the caller has changed something, such as a "topic". */
void cnk_api_audit_change(const cnk_api_call *call, const char *action, const char *resource, const char *name);
/* Returns the value of a request's header. Its pointer is NULL if there is no such header. */
cnk_text cnk_api_header(const cnk_http_request *request, const char *name);
/* Returns whether the request's Content-Type is this one, whatever its case and its parameters. */
bool cnk_api_has_type(const cnk_http_request *request, const char *type);

/* Each of these returns true, or has ended the call with a refusal. */
/* Checks an ACL. A refusal is 403, and goes to the audit log. */
bool cnk_api_require_right(cnk_api_call *call, cnk_right right, cnk_resource resource, const char *name);
/* Checks that the user is within the quota CNK_QUOTA_PRODUCE or CNK_QUOTA_FETCH. A refusal is 429. */
bool cnk_api_require_quota(cnk_api_call *call, cnk_quota_kind kind);
/* Checks the name in the path as a topic's, the right WRITE on it, and the quota for producing. It belongs in `begin`. */
bool cnk_api_require_producer(cnk_api_call *call);

/* Each of these ends the call. No operation of its task may be under way. */
/* Sends `body` with this status, or 503 if that writer has failed. */
void cnk_api_answer(cnk_api_call *call, int status);
/* Replaces `body` with an error in the request's style, and sends it. */
void cnk_api_refuse(cnk_api_call *call, int status, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Refuses after ENOMEM: with 413 if the request has filled its arena, otherwise with 503. */
void cnk_api_refuse_for_memory(cnk_api_call *call);
/* Sends nothing: the handler has ended its stream, or the client has gone. */
void cnk_api_close(cnk_api_call *call);

#endif
