/* Gathers the clients' connections from all nodes of the cluster. Shard 0's thread, except where a function says otherwise. */
#ifndef CNK_ADMIN_ROUTES_CONNECTIONS_H
#define CNK_ADMIN_ROUTES_CONNECTIONS_H

#include "broker/service/task.h"
#include "node/dispatch/api.h"
#include "node/admin_routes/connection_rows.h"
#include "replication/cluster/cluster.h"

enum { CNK_CONNECTIONS_PATIENCE_MS = 5000, CNK_CONNECTIONS_WHY_BYTES = 128 };

typedef struct cnk_connections_node {
    int32_t id;
    int error;          /* not 0: its connections are not listed */
    uint16_t open_port; /* after the merge, as cnk_transport_open_port */
    /* connections.c's */
    struct cnk_connections *of;
    cnk_cluster_call call;
    cnk_writer report;
    bool is_awaited;
} cnk_connections_node;

/* The caller zeroes it, and sets the first two members. */
typedef struct cnk_connections {
    cnk_connection_query query;
    int32_t only_node; /* -1: all */
    cnk_connections_node *nodes;
    size_t node_count;
    /* after the merge */
    cnk_connection_row *rows; /* in the query's order, and within its limit */
    size_t row_count;
    uint64_t match_count; /* also those beyond the limit */
    /* connections.c's */
    cnk_service_task *task;
    struct cnk_connection_report *own;
    size_t awaited;
} cnk_connections;

/* Asks the nodes, as an operation of an open task on shard 0. It ends within CNK_CONNECTIONS_PATIENCE_MS. A node's failure
 * is not the task's; that has only ENOMEM, or ENOTFOUND if `only_node` is no member. */
void cnk_connections_gather(cnk_connections *all, cnk_api *api, cnk_service_task *task, cnk_service_step *next);
/* Merges the nodes' reports into `rows`. Any thread, so a job can do it. Returns 0 or ENOMEM. */
int cnk_connections_merge(cnk_connections *all);
/* Describes a node's error, and returns `ret_why`. Any thread. */
const char *cnk_connections_why(const cnk_connections_node *node, char ret_why[CNK_CONNECTIONS_WHY_BYTES]);
/* Frees the reports and the rows. No gathering may be under way. */
void cnk_connections_free(cnk_connections *all);

#endif
