/* The operations of Confluent's API. One thread at a time for each request. */
#ifndef CNK_REGISTRY_ROUTES_H
#define CNK_REGISTRY_ROUTES_H

#include "replication/meta/meta.h"
#include "schemas/registry/request.h"

typedef enum cnk_registry_operation {
    REGISTRY_GET_ROOT,
    REGISTRY_GET_CLUSTER,
    REGISTRY_LIST_CONTEXTS,
    REGISTRY_LIST_SUBJECTS,
    REGISTRY_LOOK_UP,
    REGISTRY_DELETE_SUBJECT,
    REGISTRY_LIST_VERSIONS,
    REGISTRY_REGISTER,
    REGISTRY_GET_VERSION,
    REGISTRY_DELETE_VERSION,
    REGISTRY_GET_VERSION_TEXT,
    REGISTRY_LIST_REFERRERS,
    REGISTRY_LIST_SCHEMAS,
    REGISTRY_LIST_TYPES,
    REGISTRY_GET_SCHEMA,
    REGISTRY_GET_SCHEMA_TEXT,
    REGISTRY_LIST_USES,
    REGISTRY_LIST_IDS,
    REGISTRY_CHECK,
    REGISTRY_GET_CONFIG,
    REGISTRY_SET_CONFIG,
    REGISTRY_DELETE_CONFIG,
    REGISTRY_GET_MODE,
    REGISTRY_SET_MODE,
    REGISTRY_DELETE_MODE
} cnk_registry_operation;

typedef struct cnk_registry_route {
    cnk_registry_handler *run;
    enum {
        REGISTRY_READS,
        REGISTRY_FETCHES, /* one schema, which an old image may serve if no leader answers (G2) */
        REGISTRY_LISTS,   /* across subjects */
        REGISTRY_CHANGES
    } kind;
    bool of_settings; /* a configuration or a mode */
} cnk_registry_route;

bool cnk_registry_is_subject(cnk_text name); /* whether a path may name it */
/* Fills in a request that is zeroed but for its `content`, and borrows the arguments. Their prefix is the context. Their names are the
 * subject, if it has one, and then the key. Returns 0, or the result of a refusal. */
int cnk_registry_request_set(cnk_registry_request *q, cnk_registry_operation operation, cnk_right right,
                             bool has_subject, const cnk_http_arguments *arguments);
/* Whether a user without the route's right may still get a version that another schema refers to. */
bool cnk_registry_route_may_refer(const cnk_registry_request *q);
/* Runs the handler. `now_ms` is the timestamp of the records. */
void cnk_registry_route_run(cnk_registry_request *q, int64_t now_ms);

#endif
