/* See connections.h. Each node filters, sorts and cuts its own rows, so a short list costs little however many clients there are. */
#include "node/admin_routes/connections.h"

#include <stdio.h>

#include "node/admin_routes/connection_report.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

enum { ROW_BYTES_MIN = 32 };

/* ---- asking --------------------------------------------------------------------------------------------------------- */

static void on_report(cnk_connections_node *n, int code, cnk_reader report) {
    cnk_connections *all = n->of;
    CNK_ASSERT(n->is_awaited && all->awaited > 0);

    if (cnk_reader_left(&report) > 0) cnk_write_bytes(&n->report, report.p, cnk_reader_left(&report));
    n->error = code ? code : n->report.error;
    n->is_awaited = false;
    if (--all->awaited == 0) cnk_service_task_end(all->task, 0, NULL);
}

static void on_own_report(void *arg, int code, cnk_reader report) {
    cnk_connections_node *n = arg;
    n->of->own = NULL;
    on_report(n, code, report);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader report) {
    on_report(CNK_CONTAINER(call, cnk_connections_node, call), code, report);
}

static void give_up(cnk_service_task *task) {
    cnk_connections *all = task->op;
    if (all->own) cnk_connection_report_abandon(all->own);
    all->own = NULL;

    for (cnk_connections_node *n = all->nodes; n < all->nodes + all->node_count; n++) {
        if (!n->is_awaited) continue;

        cnk_list_remove(&n->call.node);
        on_report(n, CHRONIK_ETIMEDOUT, cnk_reader_of(NULL, 0));
    }
}

static void ask(cnk_connections *all, cnk_api *api, int32_t node, const cnk_writer *query) {
    if (all->only_node >= 0 && all->only_node != node) return;

    cnk_connections_node *n = &all->nodes[all->node_count++];
    *n = (cnk_connections_node){.id = node, .of = all, .call.done = on_answer};
    cnk_writer_growing(&n->report, 0);

    if (node == api->rt->identity.node_id)
        n->error =
            cnk_connection_report_begin(api, cnk_reader_of(query->data, query->len), on_own_report, n, &all->own);
    else
        n->error = cnk_broker_ask_connections(api->rt->broker, node, query, &n->call);
    n->is_awaited = n->error == 0;
    all->awaited += n->is_awaited;
}

void cnk_connections_gather(cnk_connections *all, cnk_api *api, cnk_service_task *task, cnk_service_step *next) {
    const cnk_runtime *rt = api->rt;
    const cnk_meta_nodes *members = cnk_broker_cluster(rt->broker) ? cnk_shard_image(task->shard)->nodes : NULL;
    const size_t count = members ? members->count : 0;
    cnk_writer query;

    all->task = task;
    cnk_service_task_limit(task, CNK_CONNECTIONS_PATIENCE_MS);
    cnk_service_task_begin(task, give_up, next);
    task->op = all;

    cnk_writer_growing(&query, 0);
    cnk_connection_query_write(&all->query, &query);
    all->nodes = query.error ? NULL : cnk_calloc(count + 1, sizeof *all->nodes);

    if (all->nodes) ask(all, api, rt->identity.node_id, &query);
    for (size_t i = 0; all->nodes && i < count; i++)
        if (members->at[i].who.node != rt->identity.node_id) ask(all, api, members->at[i].who.node, &query);
    cnk_writer_free(&query);

    if (all->awaited == 0)
        cnk_service_task_end(task, !all->nodes ? CHRONIK_ENOMEM : all->node_count == 0 ? CHRONIK_ENOTFOUND : 0, NULL);
}

/* ---- the result ----------------------------------------------------------------------------------------------------- */

static size_t rows_max(const cnk_connections *all, const cnk_connections_node *n) {
    const size_t fitting = n->report.len / ROW_BYTES_MIN;
    return fitting < all->query.limit ? fitting : all->query.limit;
}

/* A malformed report counts as none. */
static void read_report(cnk_connections *all, cnk_connections_node *n) {
    cnk_reader from = cnk_reader_of(n->report.data, n->report.len);
    const uint16_t open_port = cnk_read_le16(&from);
    const uint32_t matches = cnk_read_le32(&from);
    const size_t count = matches < all->query.limit ? matches : all->query.limit;

    if (count > rows_max(all, n)) cnk_reader_fail(&from);
    for (size_t i = 0; i < count && !from.error; i++)
        all->rows[all->row_count + i] = cnk_connection_row_read(&from, n->id);
    n->error = from.error;
    if (n->error) return;

    n->open_port = open_port;
    all->row_count += count;
    all->match_count += matches;
}

int cnk_connections_merge(cnk_connections *all) {
    size_t room = 1;
    for (size_t i = 0; i < all->node_count; i++) room += rows_max(all, &all->nodes[i]);

    CNK_ASSERT(all->awaited == 0 && !all->rows);
    all->rows = cnk_calloc(room, sizeof *all->rows);
    if (!all->rows) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < all->node_count; i++)
        if (!all->nodes[i].error) read_report(all, &all->nodes[i]);

    const int rc = all->node_count > 1 ? cnk_connection_rows_sort(&all->query, all->rows, all->row_count) : 0;
    if (all->row_count > all->query.limit) all->row_count = all->query.limit;
    return rc;
}

const char *cnk_connections_why(const cnk_connections_node *n, char ret_why[CNK_CONNECTIONS_WHY_BYTES]) {
    const char *cause = n->error == CHRONIK_EUNSUPPORTED ? "it runs an older release. Upgrade it"
                        : n->error == CHRONIK_ECLOSED    ? "it is down, or cut off from this node"
                        : n->error == CHRONIK_ETIMEDOUT  ? "it has not responded in time"
                        : n->error == CHRONIK_EBUSY      ? "it is still starting"
                        : n->error == CHRONIK_ESHUTDOWN  ? "it is stopping"
                                                         : chronik_strerror(n->error);

    snprintf(ret_why, CNK_CONNECTIONS_WHY_BYTES, "the connections of node %d are not listed: %s", (int)n->id, cause);
    return ret_why;
}

void cnk_connections_free(cnk_connections *all) {
    CNK_ASSERT(all->awaited == 0);
    for (size_t i = 0; i < all->node_count; i++) cnk_writer_free(&all->nodes[i].report);

    cnk_free(all->nodes);
    cnk_free(all->rows);
}
