/* See connection_report.h. The report tours the shards, and each writes its matching rows. A job sorts them, so no
 * loop waits for that. The open task makes a stop wait for all this.
 *
 * An HTTP connection moves between shard 0 and another shard as its requests need, also during the tour. So with several shards
 * the tour makes further laps for HTTP alone, and skips each connection that it has seen. */
#include "node/admin_routes/connection_report.h"

#include "broker/service/task.h"
#include "node/admin_routes/connection_rows.h"
#include "node/transport/listener_security.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"

enum { ROWS_BYTES_MAX = 256 << 20, SMALL_REPORT_BYTES = 64 << 10, LAPS = 5 };

struct cnk_connection_report {
    chronik_post post;
    size_t visits; /* so far */
    cnk_service_task task;
    cnk_api *api;
    cnk_connection_query wanted;
    cnk_connection_report_done *done; /* NULL: abandoned */
    void *arg;
    uint16_t open_port;
    bool with_http;  /* the HTTP server had its shards when the tour began */
    uint64_t now_ns; /* on the visited shard */
    cnk_map seen;    /* by serial */
    cnk_writer rows, report;
    uint32_t count; /* of `rows` */
    uint8_t query_bytes[];
};

static void on_client(void *arg, const cnk_net_client *client, const cnk_net_traffic *traffic) {
    cnk_connection_report *r = arg;
    if (!cnk_connection_matches(&r->wanted, client)) return;

    if (client->serial && r->api->rt->shard_count > 1) {
        if (cnk_map_get(&r->seen, client->serial)) return;
        if (cnk_map_put(&r->seen, client->serial, r)) r->rows.error = CHRONIK_ENOMEM;
    }

    const cnk_connection_row row = {.client = *client, .rates = cnk_net_traffic_rates(traffic, r->now_ns)};
    cnk_connection_row_write(&row, &r->rows);
    r->count++;
}

static void visit(cnk_connection_report *r) {
    const size_t shard = r->visits % r->api->rt->shard_count;
    const chronik_loop *loop = r->api->rt->shards[shard].loop;

    r->now_ns = loop->ops->now_ns(loop->self);
    if (r->visits == shard) r->api->each_client(r->api, shard, on_client, r);
    if (r->with_http) cnk_http_each_client(r->api->transport->http, shard, on_client, r);
    r->visits++;
}

static int write_report(cnk_service_task *task) {
    cnk_connection_report *r = CNK_CONTAINER(task, cnk_connection_report, task);
    if (r->rows.error) return r->rows.error;

    cnk_connection_row *rows = cnk_calloc((size_t)r->count + 1, sizeof *rows);
    if (!rows) return CHRONIK_ENOMEM;

    cnk_reader from = cnk_reader_of(r->rows.data, r->rows.len);
    for (uint32_t i = 0; i < r->count; i++) rows[i] = cnk_connection_row_read(&from, 0);
    CNK_ASSERT(!from.error && cnk_reader_left(&from) == 0);
    const int rc = cnk_connection_rows_sort(&r->wanted, rows, r->count);

    cnk_write_le16(&r->report, r->open_port);
    cnk_write_le32(&r->report, r->count);
    for (uint32_t i = 0; i < r->count && i < r->wanted.limit; i++) cnk_connection_row_write(&rows[i], &r->report);

    cnk_free(rows);
    return rc ? rc : r->report.error;
}

static void finish(cnk_service_task *task) {
    cnk_connection_report *r = CNK_CONTAINER(task, cnk_connection_report, task);
    if (r->done) r->done(r->arg, task->error, cnk_reader_of(r->report.data, task->error ? 0 : r->report.len));

    cnk_map_free(&r->seen);
    cnk_writer_free(&r->rows);
    cnk_writer_free(&r->report);
    cnk_service_task_close(task);
    cnk_free(r);
}

static void travel(cnk_connection_report *r) {
    const chronik_loop *loop = r->api->rt->shards[r->visits % r->api->rt->shard_count].loop;
    loop->ops->post(loop->self, &r->post);
}

static void arrive(chronik_post *post) {
    cnk_connection_report *r = CNK_CONTAINER(post, cnk_connection_report, post);
    const cnk_runtime *rt = r->api->rt;

    if (r->visits == (rt->shard_count > 1 ? LAPS * rt->shard_count : 1)) {
        cnk_service_compute(&r->task, rt->io, write_report, finish);
        return;
    }

    visit(r);
    travel(r);
}

int cnk_connection_report_begin(cnk_api *api, cnk_reader query, cnk_connection_report_done *done, void *arg,
                                cnk_connection_report **ret_report) {
    cnk_runtime *rt = api->rt;
    const size_t len = cnk_reader_left(&query);
    cnk_connection_report *r = cnk_malloc(sizeof *r + len);
    if (!r) return CHRONIK_ENOMEM;

    *r = (cnk_connection_report){.post.run = arrive, .api = api, .done = done, .arg = arg};
    memcpy(r->query_bytes, query.p, len);
    query = cnk_reader_of(r->query_bytes, len);
    r->wanted = cnk_connection_query_read(&query);

    const int rc = query.error ? query.error : cnk_service_task_open(&r->task, rt->shards[0].broker, &rt->calls_open);
    if (rc) {
        cnk_free(r);
        return rc;
    }

    r->open_port = cnk_transport_open_port(api->transport);
    r->with_http = api->transport->http->shards != NULL;
    cnk_writer_growing(&r->rows, ROWS_BYTES_MAX);
    cnk_writer_growing(&r->report, ROWS_BYTES_MAX);
    travel(r);
    if (ret_report) *ret_report = r;
    return 0;
}

void cnk_connection_report_abandon(cnk_connection_report *r) { r->done = NULL; }

/* ---- for another node ----------------------------------------------------------------------------------------------- */

typedef struct served {
    cnk_broker *broker;
    cnk_asked asked;
} served;

/* A large report must not delay the beats. */
static void send_report(void *arg, int code, cnk_reader report) {
    served *s = arg;
    const cnk_writer answer = {.data = (uint8_t *)(uintptr_t)report.p, .len = cnk_reader_left(&report)};

    s->asked.data = answer.len > SMALL_REPORT_BYTES;
    cnk_cluster_answer(cnk_broker_cluster(s->broker), &s->asked, code, &answer);
    cnk_free(s);
}

/* A starting node's shards may not run yet, and a stop that has closed its ports may not wait for the report any more. */
int cnk_connection_report_serve(cnk_api *api, const cnk_asked *asked, cnk_reader query) {
    if (atomic_load(&api->rt->state) < CNK_RUNTIME_READY) return CHRONIK_EBUSY;
    if (api->rt->shards[0].draining) return CHRONIK_ESHUTDOWN;

    served *s = cnk_malloc(sizeof *s);
    if (!s) return CHRONIK_ENOMEM;

    *s = (served){api->rt->broker, *asked};
    const int rc = cnk_connection_report_begin(api, query, send_report, s, NULL);
    if (rc) cnk_free(s);
    return rc;
}
