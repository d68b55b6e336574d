/* Compaction over HTTP. Each node compacts its own replicas.
 *
 *     GET  /admin/compaction   how much of each replica here is not compacted, and whether a requested compaction runs
 *     POST /admin/compaction   compacts everything now: 202. 409 with log.cleaner.enable=false
 *
 * With ?nodes=all, POST starts every node of the cluster, and "running" is true while any of them runs. A question to
 * another node ends with its answer or with the link.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/dispatch/missing.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "platform/problem/list.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/guards.h"
#include "storage/backup/read_only.h"
#include "storage/tier/tier.h"

#define CLEANER_IS_OFF "has log.cleaner.enable=false. Restart it with true, and try again"

typedef struct question {
    cnk_cluster_call call;
    struct compaction_call *of;
    int32_t node;
} question;

typedef struct compaction_call {
    cnk_api_call call;
    bool start, running;
    size_t open;
    question *questions;
} compaction_call;

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static void put_partition(const compaction_call *c, const cnk_meta_topic *topic, int32_t number, cnk_writer *body) {
    const cnk_tier_dirt dirt = cnk_tier_dirt_of(c->call.rt->tier, topic->partitions[number].stream, INT64_MAX);
    const uint64_t bytes = dirt.clean_bytes + dirt.dirty_bytes;
    if (c->call.request->text && bytes > 0)
        cnk_putf(body, "%-40s %9" PRId32 " %15" PRIu64 " %12.0f %%\n", topic->name, number, bytes,
                 100.0 * (double)dirt.dirty_bytes / (double)bytes);
    if (c->call.request->text) return;
    cnk_json_line(body);
    cnk_json_object(body, NULL);
    cnk_json_string(body, "topic", topic->name);
    cnk_json_int(body, "partition", number);
    cnk_json_uint(body, "bytes", bytes);
    cnk_json_uint(body, "dirty_bytes", dirt.dirty_bytes);
    cnk_json_object_end(body);
}

static void put_partitions(const compaction_call *c, cnk_writer *body) {
    const cnk_meta_image *image = cnk_shard_image(c->call.rt->shards[0].broker);
    for (size_t t = 0; t < image->topic_count; t++) {
        const cnk_meta_topic *topic = image->by_name[t];
        for (int32_t i = 0; topic->settings.compact && i < topic->partition_count; i++)
            put_partition(c, topic, i, body);
    }
}

static void put_gap_at_end(void *body, const cnk_problem *problem) {
    if (strcmp(problem->code, cnk_problem_of_kind(CNK_PROBLEM_GAP_AT_END).code) == 0)
        cnk_putf(body, "note: %s\n", problem->cause);
}

/* A requested compaction removes last tombstones, also in topics that its caller did not think of. */
static void put_gaps_at_end(cnk_problems *problems, cnk_writer *body) {
    if (cnk_problem_count(problems, CNK_PROBLEM_GAP_AT_END) == 0) return;

    cnk_put(body, "\n");
    cnk_problems_each(problems, put_gap_at_end, body);
    cnk_putf(body, "%s\n", cnk_problem_of_kind(CNK_PROBLEM_GAP_AT_END).remedy);
}

static int put_answer(const compaction_call *c, cnk_writer *body) {
    const int32_t self = c->call.rt->identity.node_id;
    if (c->start) {
        cnk_json_object(body, NULL);
        cnk_json_string(body, "status", "compacting");
        return cnk_api_missing_close(&c->call.missing, "missing", 202, body);
    }
    if (c->call.request->text) {
        cnk_putf(body, "%s\n%-40s %9s %15s %14s\n", c->running ? "running" : "idle", "TOPIC", "PARTITION", "BYTES",
                 "NOT COMPACTED");
        put_partitions(c, body);
        if (cnk_broker_cluster(c->call.rt->broker))
            cnk_putf(body, "\nThese are the replicas of node %" PRId32 "\n", self);
        put_gaps_at_end(c->call.rt->problems, body);
        return 200;
    }
    cnk_json_object(body, NULL);
    if (c->running || c->call.missing.count == 0)
        cnk_json_bool(body, "running", c->running);
    else
        cnk_json_null(body, "running");
    cnk_json_array(body, "partitions");
    put_partitions(c, body);
    cnk_json_array_end(body);
    cnk_json_int(body, "node_id", self);
    return cnk_api_missing_close(&c->call.missing, "missing", 200, body);
}

/* ---- the other nodes -------------------------------------------------------------------------------------------- */

static void note_missing(compaction_call *c, int32_t node, int error) {
    char why[CNK_FORWARD_WHY_BYTES];
    snprintf(why, sizeof why, "node %" PRId32 " %s", node,
             error == CHRONIK_EPOLICY ? CLEANER_IS_OFF
                                      : "did not answer. The other nodes go on; try again when it is up");
    cnk_api_missing_add(&c->call.missing, NULL, -1, node, why);
    c->call.request->text = false;
}

static void answered(cnk_cluster_call *call, int code, cnk_reader answer) {
    const question *q = CNK_CONTAINER(call, question, call);
    compaction_call *c = q->of;
    if (code != 0)
        note_missing(c, q->node, code);
    else
        c->running |= cnk_read_u8(&answer) != 0;
    if (--c->open == 0) cnk_api_answer(&c->call, put_answer(c, &c->call.body));
}

static void ask(compaction_call *c, int32_t node) {
    question *q = &c->questions[c->open];
    *q = (question){.call.done = answered, .of = c, .node = node};
    const cnk_guards *told = cnk_cluster_guards(cnk_broker_cluster(c->call.rt->broker), node);
    const bool refuses = c->start && told->keeps_told && told->keeps.value[CNK_KEEP_CLEANER] == 0;
    const int rc = refuses ? CHRONIK_EPOLICY : cnk_broker_ask_compaction(c->call.rt->broker, node, c->start, &q->call);
    if (rc == 0)
        c->open++;
    else
        note_missing(c, node, rc);
}

/* The row's variant says whether to start. */
static int run(cnk_api_call *call, cnk_http_request *r) {
    compaction_call *c = (compaction_call *)call;
    const cnk_runtime *rt = call->rt;
    c->start = r->variant;
    if (c->start && cnk_backup_is_read_only(rt->store.ops)) return cnk_http_refuse(r, 409, CNK_READ_ONLY_REFUSAL);
    if (c->start && !cnk_broker_settings(rt->broker)->compaction)
        return cnk_http_refuse(r, 409, "this node " CLEANER_IS_OFF);

    const cnk_meta_nodes *nodes = cnk_shard_image(call->task.shard)->nodes;
    const bool all = nodes && cnk_broker_cluster(rt->broker) && cnk_http_arg_number(r->arguments, "nodes", 0);
    const size_t count = all ? nodes->count : 0;
    c->questions = cnk_api_array(call, count + 1, sizeof *c->questions);
    if (!c->questions) return cnk_http_refuse(r, 503, "out of memory");

    c->running = cnk_housekeeping_compaction_of_node(rt->broker, c->start);
    for (size_t i = 0; i < count; i++)
        if (nodes->at[i].who.node != rt->identity.node_id) ask(c, nodes->at[i].who.node);
    return c->open > 0 ? CNK_HTTP_LATER : put_answer(c, r->body);
}

const cnk_api_handler cnk_rest_compaction = {.size = sizeof(compaction_call), .run = run};
