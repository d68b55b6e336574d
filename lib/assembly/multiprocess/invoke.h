/* Calls the public function that a row of client/proxy.h stands for. */
#ifndef CNK_MULTIPROCESS_INVOKE_H
#define CNK_MULTIPROCESS_INVOKE_H

#include "assembly/multiprocess/calls.h"

typedef struct shared_invocation {
    void *target;
    cnk_argument arguments[SHARED_ARGUMENTS_MAX]; /* with pointers in place of ids */
    chronik_queue *queue;
    void *opaque;

    /* the outcome */
    bool has_event;
    chronik_error error;
    void *made; /* a new handle */
    shared_target made_kind;
    int64_t offset, deliveries; /* of a job that was taken; -1: there is none */
} shared_invocation;

/* Returns the function's result. It does nothing for EVENT_FREE. */
int cnk_shared_invoke(cnk_proxy_op op, shared_invocation *v);
/* Frees a handle that it has made. */
void cnk_shared_invoke_free(shared_target kind, void *handle);

#endif
