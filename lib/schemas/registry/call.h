/* Runs a request of the API against the newest image, and commits its change. The registry's shard. */
#ifndef CNK_REGISTRY_CALL_H
#define CNK_REGISTRY_CALL_H

#include "broker/service/task.h"
#include "schemas/registry/registry.h"
#include "schemas/registry/routes.h"

enum { CNK_REGISTRY_CALL_TIMEOUT_MS = 15000, CNK_REGISTRY_CALLS_MAX = 1024 };

typedef struct cnk_registry_call { /* zeroed at first */
    /* asked; borrowed until `done` */
    cnk_registry_request request; /* with its route and content; it gets the answer */
    const cnk_context *user;      /* lists show the subjects that it may describe */
    bool dry_run;                 /* the request's batch is not appended */
    bool takes_over;              /* it writes although another registry is in use (G5) */
    bool has_outside;             /* the node reads its schemas from a registry elsewhere */
    bool vouched; /* the caller has checked ACLs for the named subject, so no change may follow an alias */
    void (*done)(struct cnk_registry_call *call);
    /* call.c's */
    cnk_registry *registry;
    enum { CALL_WAITING, CALL_SYNCING, CALL_RUNNING, CALL_CREATING, CALL_APPENDING } step;
    cnk_list link;
    chronik_timer *timer;
    cnk_context context;
    cnk_registry_sync sync;
    int read_error; /* of the last sync that has ended */
    cnk_registry_image *image;
    bool *hidden;
    uint64_t attempt_ns;
    int64_t now_ms, conflict_end;
    cnk_service_task task;
    cnk_create_topics create;
    cnk_create_topic topic;
    cnk_produce produce;
    cnk_produce_part part;
} cnk_registry_call;

/* Begins a request. Returns 0, and `done` follows, never from inside. Or it returns the result of a refusal. */
int cnk_registry_call_begin(cnk_registry *registry, cnk_registry_call *call);
/* Cancels the call. `done` follows soon, and a change may still take effect. */
void cnk_registry_call_cancel(cnk_registry_call *call);

/* Returns the topic whose ACLs count for a subject: T for T-key and T-value, otherwise the subject's own name. A
 * context does not count. */
cnk_text cnk_registry_topic_of(const char *subject);

#endif
