/* The state that all HTTP routes share. Shard 0's thread. */
#ifndef CNK_DISPATCH_API_H
#define CNK_DISPATCH_API_H

#include "node/runtime/runtime.h"
#include "node/transport/transport.h"
#include "platform/http/server.h"

enum { CNK_API_WAITING_MAX = 1024 }; /* of `admin_count`, and of searches that wait; then requests get 429 */
#define CNK_API_TOO_MANY "1024 such requests are under way; try again"

typedef struct cnk_api {
    cnk_runtime *rt;
    cnk_transport *transport;
    struct cnk_query_service *searches;
    struct cnk_executor *executor;
    struct cnk_views *views;
    struct cnk_eraser *eraser;
    struct cnk_console *console;
    struct cnk_telemetry *telemetry;
    const struct cnk_api_table *const *tables; /* of all routes, in the order in which they are tried; NULL ends them */
    /* Makes a single node the first of a cluster. `list`: its address, or all as in cluster.peers. */
    int (*grow)(chronik_node *node, const char *list, chronik_error *err);
    /* Visits the shard's connections of all ports but HTTP's, on its thread. */
    void (*each_client)(struct cnk_api *api, size_t shard, cnk_net_client_visit *visit, void *arg);

    /* These three are changed under the runtime's mutex, and other shards read them under it. */
    char admin_key[1024];                /* "": none */
    struct api_key_read *key_read;       /* access.c's job that reads admin.key again; NULL: none is under way */
    uint64_t key_read_ns;                /* when the last one began */
    bool key_unreadable;                 /* the log has said so */
    _Atomic(struct api_logins *) logins; /* login.c's, one for each shard; NULL: nobody has tried yet */
    struct api_events *events;           /* events.c's; NULL: no call has needed them yet */
    uint64_t host_quiet_until_ns;        /* the log has just warned of a request of the host program */
    size_t admin_count;              /* requests of /admin and of the page that are under way, also without a client */
    bool has_told_of_names;          /* the log has said that the status shows a tenant the names of all topics */
    bool nodes_change;               /* a change of the cluster's nodes is under way */
    struct cnk_api_call *nodes_call; /* it has asked for that change; NULL: its client has gone */

    /* Any shard uses these. */
    cnk_holdings waiting;                 /* share.c's */
    cnk_holdings append_bytes;            /* of the calls that append */
    _Atomic uint64_t bulk_quiet_until_ns; /* the log has just named a refused item of _bulk */
    _Atomic uint64_t hosts_version; /* of the metadata that has no ACL for a host; UINT64_MAX: the log has named one */
    _Atomic uint64_t no_schemas_until_ns; /* the metadata's leader has just said that there is no _schemas */
} cnk_api;

/* Returns the request's service, which every handler here expects to be a cnk_api. */
static inline cnk_api *cnk_api_of(const cnk_http_request *r) { return r->service; }

#endif
