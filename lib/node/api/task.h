/* A request below /admin that runs operations of the broker, one after the other. It goes on if its client closes, and a
 * stop waits for it. Shard 0's thread. */
#ifndef CNK_API_TASK_H
#define CNK_API_TASK_H

#include "broker/service/task.h"
#include "node/api/api.h"
#include "node/api/missing.h"
#include "node/runtime/caller.h"
#include "platform/base/json.h"

enum { CNK_REST_CHANGE_MS = 9000 }; /* for each operation that changes something */

typedef struct rest_task {
    cnk_api *rest;
    cnk_shard *shard;
    cnk_service_task core; /* runs the operations */
    cnk_http_conn *waiter; /* NULL: gone */
    cnk_runtime_caller caller;
    cnk_arena arena;
    char name[sizeof((cnk_http_request *)0)->name]; /* in the path */
    const cnk_json_value *asked;                    /* the request's body */
    cnk_writer body;
    const char *headers; /* more lines for the response's head; NULL: none */
    api_missing missing;
    int status;
    void (*release)(struct rest_task *task); /* frees what the request's own struct holds; may be NULL */
} rest_task;

/* Returns the request's struct, which begins with the rest_task of this core. */
static inline void *cnk_rest_task_of(cnk_service_task *core) { return CNK_CONTAINER(core, rest_task, core); }

/* Makes `size` zeroed bytes that begin with a task, reads a body of that type (types.h; NULL: none), and calls `begin`.
 * That returns CNK_HTTP_LATER, and an answer follows; or a status, with the response in the request. */
int cnk_rest_task_run(cnk_http_request *r, size_t size, const char *type,
                      int (*begin)(rest_task *task, cnk_http_request *r));
void *cnk_rest_task_array(rest_task *task, size_t count, size_t size); /* zeroed; NULL: no memory */
/* The user's context, with the deadline for one more operation. */
const cnk_context *cnk_rest_task_step(rest_task *task, uint32_t ms);
const cnk_meta_topic *cnk_rest_task_topic(const rest_task *task, cnk_text name); /* until the next event; NULL: none */
/* Names the admin key or the host in the context, for an operation that writes the audit log itself. */
void cnk_rest_task_sign(rest_task *task, const cnk_http_request *r);
/* Describes an operation's error. `node` was asked last; -1: none. */
const char *cnk_rest_task_why(const rest_task *task, int error, int32_t node, char ret_why[CNK_FORWARD_WHY_BYTES]);

/* Each sends the response and frees the task, at the loop's next turn. */
void cnk_rest_task_answer(rest_task *task, int status); /* with task->body */
void cnk_rest_task_refuse(rest_task *task, int status, const char *why);
void cnk_rest_task_fail(rest_task *task, int error, const char *why); /* a call of the host gets this error */
void cnk_rest_task_end(rest_task *task, int error, int32_t node);     /* {}, or the error */

#endif
