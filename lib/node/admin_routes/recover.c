/* POST /admin/recover?lost=2,3[&yes][&empty]: an unclean recovery (controller/op_unclean.h), or without `yes` its plan. The report is JSON, or
 * text for people. With accept-loss alone, this node's halted partitions go on (controller/halt.c).
 *
 * Owner: shard 0's thread. */
#include "node/admin_routes/handlers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/dispatch/api.h"
#include "node/dispatch/host_request.h"
#include "node/runtime/store.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/base/offset_gap.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

typedef struct request {
    cnk_api_call call;
    cnk_unclean_options options;
    size_t rows, of_fate[CNK_UNCLEAN_UNNAMED + 1];
} request;

/* ---- the report ----------------------------------------------------------------------------------------------------- */

static void put_row_text(request *q, const char *topic, long long number, const cnk_unclean_row *row) {
    static const char *const fates[] = {[CNK_UNCLEAN_GOES_ON] = "",
                                        [CNK_UNCLEAN_DAMAGED] = "  (this replica is damaged)",
                                        [CNK_UNCLEAN_EMPTY] = "no replica is left: it begins empty",
                                        [CNK_UNCLEAN_OFFLINE] = "no replica is left: it stays offline",
                                        [CNK_UNCLEAN_BROKEN] = "it stays offline: run chronikd fsck on that node",
                                        [CNK_UNCLEAN_UNNAMED] = "  (its topic is lost; it stays on the disk, unread)"};
    char when[CNK_TIME_TEXT] = "-";
    if (q->rows == 0)
        cnk_putf(&q->call.body, "%-32s %9s %5s %14s  %s\n", "TOPIC", "PARTITION", "NODE", "END OFFSET",
                 "NEWEST RECORD");
    cnk_putf(&q->call.body, "%-32s %9lld ", topic ? topic : "(stream)", number);
    if (row->node >= 0) cnk_putf(&q->call.body, "%5d ", (int)row->node);
    if (row->end_offset >= 0)
        cnk_putf(&q->call.body, "%14lld  %s", (long long)row->end_offset,
                 row->newest_ms < 0 ? when : cnk_runtime_time_text(row->newest_ms, when));
    cnk_putf(&q->call.body, "%s\n", fates[row->fate]);
}

static void put_member(cnk_writer *w, const char *name, long long value) {
    cnk_json_int_or_null(w, name, value >= 0, value);
}

static void put_row_json(request *q, const char *topic, long long number, const cnk_unclean_row *row) {
    static const char *const fates[] = {
        [CNK_UNCLEAN_GOES_ON] = "survives", [CNK_UNCLEAN_DAMAGED] = "damaged",   [CNK_UNCLEAN_EMPTY] = "empty",
        [CNK_UNCLEAN_OFFLINE] = "offline",  [CNK_UNCLEAN_BROKEN] = "unreadable", [CNK_UNCLEAN_UNNAMED] = "unnamed"};
    cnk_json_line(&q->call.body);
    cnk_json_object(&q->call.body, NULL);
    cnk_json_string(&q->call.body, "state", fates[row->fate]);
    if (topic) cnk_json_string(&q->call.body, "topic", topic);
    put_member(&q->call.body, topic ? "partition" : "stream", number);
    put_member(&q->call.body, "node", row->node);
    put_member(&q->call.body, "end_offset", row->end_offset);
    put_member(&q->call.body, "newest_ms", row->newest_ms);
    cnk_json_object_end(&q->call.body);
}

static void put_row(request *q, const char *topic, long long number, const cnk_unclean_row *row) {
    (q->call.request->text ? put_row_text : put_row_json)(q, topic, number, row);
    q->rows++;
    q->of_fate[row->fate]++;
}

/* A deleted topic loses records too, which a restore would lack. */
static void put_topic_rows(request *q, const cnk_unclean_report *report, const cnk_meta_topic *topic) {
    char name[CNK_TOPIC_NAME_MAX + sizeof " (deleted)"];
    snprintf(name, sizeof name, "%s%s", topic->name, topic->deleted ? " (deleted)" : "");
    for (int32_t i = 0; i < topic->partition_total; i++) {
        const cnk_unclean_row *row = cnk_map_get(&report->rows, topic->partitions[i].stream);
        if (row) put_row(q, name, i, row);
    }
}

static void put_rows(request *q, const cnk_unclean_report *report) {
    const cnk_unclean_row *row;
    for (size_t t = 0; t < report->image->topic_count; t++) put_topic_rows(q, report, report->image->by_name[t]);
    for (size_t t = 0; t < report->image->deleted_count; t++) put_topic_rows(q, report, report->image->by_deletion[t]);
    for (size_t it = 0; (row = cnk_map_next(&report->rows, &it)) != NULL;)
        if (row->fate == CNK_UNCLEAN_UNNAMED) put_row(q, NULL, (long long)row->stream, row);
}

static void put_next_steps(request *q, const cnk_meta_image *image) {
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++) {
        const int node = image->nodes->at[i].who.node;
        if (!cnk_broker_node_up(q->call.rt->broker, node) && !(image->nodes->at[i].flags & CNK_NODE_LEAVES))
            cnk_putf(&q->call.body,
                     "Start node %d with an empty data directory, and run: chronikd cluster replace-node %d\n", node,
                     node);
    }
}

static void put_text(request *q, const cnk_unclean_report *report) {
    cnk_writer *w = &q->call.body;
    put_rows(q, report);
    const size_t go_on = q->of_fate[CNK_UNCLEAN_GOES_ON] + q->of_fate[CNK_UNCLEAN_DAMAGED];
    const bool needed = go_on > 0 || q->of_fate[CNK_UNCLEAN_EMPTY] > 0 || report->metadata_node >= 0;
    if (q->rows > 0) cnk_put(w, "\n");
    if (go_on > 0)
        cnk_putf(w,
                 "Partitions that go on from a surviving replica: %zu. Records past that replica's end are lost, even "
                 "acknowledged ones.\n" CNK_OFFSET_GAP_ADVICE ".\n",
                 go_on);
    if (q->of_fate[CNK_UNCLEAN_OFFLINE] > 0)
        cnk_putf(w, "Partitions without a replica: %zu. With --empty they begin again, without their records.\n",
                 q->of_fate[CNK_UNCLEAN_OFFLINE]);
    if (report->metadata_node >= 0)
        cnk_putf(w,
                 "The metadata goes on from node %d. Changes of topics, users and ACLs that it has missed are lost.\n",
                 (int)report->metadata_node);
    if (report->newer_node >= 0)
        cnk_putf(w, "This list may lack topics. Run the command on node %d for the full list.\n",
                 (int)report->newer_node);
    if (report->aborted > 0)
        cnk_putf(w, "Transactions that were aborted, counted for each partition: %zu.\n", report->aborted);
    if (report->unchecked) cnk_put(w, "A transaction coordinator stays offline, so open transactions are not ended.\n");
    if (needed && !q->options.carry_out) {
        if (q->call.rt->store.ops)
            cnk_put(w, "The object store may have newer records, which this plan gives up. Compare with: chronikd "
                       "backup list\n");
        cnk_put(w, "This is the plan, and nothing has changed. Add --yes to carry it out. The lost data directories "
                   "can never return then.\n");
        return;
    }
    cnk_put(w, needed        ? "The cluster is recovered.\n"
               : q->rows > 0 ? "All other partitions have a majority.\n"
                             : "Every partition has a majority, so there is nothing to recover.\n");
    put_next_steps(q, report->image);
}

static void put_json(request *q, const cnk_unclean_report *report) {
    cnk_json_object(&q->call.body, NULL);
    cnk_json_bool(&q->call.body, "changed", report->changed);
    cnk_json_bool(&q->call.body, "complete", report->newer_node < 0 && !report->unchecked);
    cnk_json_uint(&q->call.body, "aborted", report->aborted);
    put_member(&q->call.body, "metadata_node", report->metadata_node);
    cnk_json_array(&q->call.body, "partitions");
    put_rows(q, report);
    cnk_json_array_end(&q->call.body);
    cnk_json_finish(&q->call.body);
}

static void on_done(void *api, int code, const cnk_unclean_report *report) {
    request *q = (request *)cnk_manage_change_end(api, code, report->why);
    if (!q) return;

    (q->call.request->text ? put_text : put_json)(q, report);
    cnk_api_answer(&q->call, 200);
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

static bool read_lost(const cnk_http_argument *a, cnk_unclean_lost *lost) {
    char text[CNK_HTTP_TARGET_MAX], *rest = NULL, *end;
    if (!a->has_value) return false;

    snprintf(text, sizeof text, "%s", a->text.p);
    for (const char *id = strtok_r(text, ", ", &rest); id; id = strtok_r(NULL, ", ", &rest)) {
        const long long node = strtoll(id, &end, 10);
        if (*end || node < 0 || node > INT32_MAX || lost->count == CNK_META_NODES_MAX) return false;
        lost->node[lost->count++] = (int32_t)node;
    }
    return true;
}

static int refuse(cnk_http_request *r, int status, int cause, const char *why) {
    cnk_api_host_cause(r->waiter, cause);
    return cnk_http_refuse(r, status, why);
}

static int accept_loss(cnk_http_request *r, const cnk_unclean_options *o) {
    if (o->lost.count > 0 || o->empty)
        return cnk_http_refuse(r, 400, "accept-loss goes with neither lost nor empty; ask for one after the other");

    if (!cnk_http_arg_number(r->arguments, "yes", 1))
        return cnk_http_refuse(r, 400, "accept-loss has no plan to show, so it does not go with yes=false");

    const int rc = cnk_broker_accept_loss(cnk_api_of(r)->rt->broker);
    if (rc == CHRONIK_EAGAIN) return refuse(r, 503, CHRONIK_EBUSY, "this node is still starting; try again");
    if (rc != 0)
        return cnk_http_refuse(
            r, 409, "no partition is halted on this node; ask the node that 'chronikd cluster status' names");

    r->text = false;
    cnk_json_message(
        r->body, "status",
        "the halted partitions go on without the lost records. If a partition has moved "
        "here since the copy, it has no replica left: see 'chronikd cluster recover'. " CNK_OFFSET_GAP_ADVICE);
    return 202;
}

static int recover_run(cnk_api_call *call, cnk_http_request *r) {
    const cnk_http_arguments *a = r->arguments;
    cnk_unclean_options *o = &((request *)call)->options;
    *o = (cnk_unclean_options){.carry_out = cnk_http_arg_number(a, "yes", 0),
                               .empty = cnk_http_arg_number(a, "empty", 0),
                               .done = on_done,
                               .arg = call->rest};

    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->at[i].name, "lost") == 0 && !read_lost(&a->at[i], &o->lost))
            return cnk_http_refuse(r, 400, "give lost=ID,ID with the ids of up to 128 nodes");

    if (call->rt->peer_count == 0)
        return refuse(r, 409, CHRONIK_EUNSUPPORTED,
                      "this is a single node; chronik-recovery(7) says how to recover one");
    if (cnk_http_arg_number(a, "accept-loss", 0)) return accept_loss(r, o);
    if (!o->carry_out) cnk_api_audit_skip(call);
    if (call->rest->nodes_change)
        return refuse(r, 409, CHRONIK_EBUSY, "another change of the nodes is under way; try again");

    const int rc = cnk_broker_unclean(call->rt->broker, o);
    if (rc != 0) return refuse(r, 503, rc, chronik_strerror(rc));

    cnk_manage_change_begin(call);
    cnk_http_poll(r->waiter, CNK_UNCLEAN_TIMEOUT_MS);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_manage_recover = {
    .size = sizeof(request), .run = recover_run, .cancel = cnk_manage_change_cancel};
