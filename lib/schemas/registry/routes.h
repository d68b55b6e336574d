/* The paths of Confluent's API. One thread at a time for each request. */
#ifndef CNK_REGISTRY_ROUTES_H
#define CNK_REGISTRY_ROUTES_H

#include "replication/meta/meta.h"
#include "schemas/registry/request.h"

typedef struct cnk_registry_route {
    const char *method, *path;
    cnk_registry_handler *run;
    cnk_right right; /* on the subject's topic; without a subject, on the cluster */
    enum {
        REGISTRY_READS,
        REGISTRY_FETCHES, /* one schema, which an old image may serve if no leader answers (G2) */
        REGISTRY_LISTS,   /* across subjects */
        REGISTRY_CHANGES
    } kind;
} cnk_registry_route;

/* Whether the path's first segment is one of the API's. */
bool cnk_registry_has_path(const char *path);
bool cnk_registry_is_subject(cnk_text name); /* whether a path may name it */
/* Fills in a request that is zeroed but for its `content`. Returns 0, or the result of a refusal. */
int cnk_registry_route_find(cnk_registry_request *q, const char *method, const char *path, const char *query);
/* Whether a user without the route's right may still get a version that another schema refers to. */
bool cnk_registry_route_may_refer(const cnk_registry_request *q);
void cnk_registry_allow_put(cnk_writer *to, const char *path); /* the header for a 405 */
/* Runs the handler. `now_ms` is the timestamp of the records. */
void cnk_registry_route_run(cnk_registry_request *q, int64_t now_ms);

#endif
