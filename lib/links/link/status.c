/* A survey: shard 0 asks each node for its report, and the caller's shard merges them.
 *
 * The rows come from the caller's metadata, and reports only fill them in. So a partition whose leader is silent shows
 * as UNKNOWN, and is never left out.
 *
 * Owner: a gather belongs to shard 0 between its two posts, except for `caller`. A cancelled one frees itself. */
#include "links/link/status.h"

#include <stdlib.h>

#include "links/link/frame.h"
#include "links/link/report.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"

enum { REPORT_MS = 5000, PROMOTE_MS = 25000 };

typedef struct cnk_link_gather gather;

typedef struct node_report {
    cnk_cluster_call call;
    gather *gather;
    int32_t node;
    int error;
    cnk_writer bytes;
} node_report;

struct cnk_link_gather {
    cnk_links *links;
    cnk_shard *home;
    cnk_service_task *caller; /* NULL: it has cancelled */
    cnk_meta_image *image;    /* a reference; the rows borrow its names */
    chronik_post post;
    cnk_service_task asking;
    cnk_writer question;
    bool promotes, commits;
    int error;
    const char *text;
    size_t open, count, row_capacity, fact_capacity;
    node_report *reports; /* the first is this node's, unless it promotes */
};

static void gather_free(gather *g) {
    if (!g) return;
    for (size_t i = 0; i < g->count; i++) cnk_writer_free(&g->reports[i].bytes);
    cnk_free(g->reports);
    cnk_writer_free(&g->question);
    cnk_meta_image_unref(g->image);
    cnk_free(g);
}

/* ---- merging, at home ----------------------------------------------------------------------------------------------- */

static int compare_rows(const void *a, const void *b) {
    const cnk_link_row *x = a, *y = b;
    int order = strcmp(x->link, y->link);
    if (order == 0) order = strcmp(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

/* A topic that still waits for its mark has rows too, so that a flush does not overlook it. */
static int list_topic(cnk_link_survey *s, const cnk_meta_topic *topic) {
    gather *g = s->gather;
    const cnk_link *claimant = cnk_link_claimant(&g->links->shards[cnk_shard_index(g->home)], topic);
    const bool follows = topic->settings.link == CNK_TOPIC_FOLLOWING;
    if (!topic->online || !(claimant || follows || topic->settings.link == CNK_TOPIC_FORWARDED)) return 0;
    cnk_link_row row = {.link = claimant ? claimant->name : cnk_meta_link_of(topic),
                        .topic = topic->name,
                        .topic_id = topic->id,
                        .forwards = !follows,
                        .position = -1,
                        .end = -1,
                        .lag = -1,
                        .error = CHRONIK_ENOTLEADER};
    for (; row.partition < topic->partition_count; row.partition++) {
        void *rows = s->rows;
        if (!cnk_link_command_covers(&s->command, row.link, row.topic, row.partition)) continue;
        if (cnk_array_reserve(&rows, &g->row_capacity, s->row_count + 1, sizeof row)) return CHRONIK_ENOMEM;
        row.node = cnk_leader_of(topic->partitions[row.partition].leader).id;
        row.reason = row.outcome = claimant       ? "the link has not taken the topic yet"
                                   : row.node < 0 ? "the partition has no leader"
                                                  : "the partition's leader has not reported it";
        s->rows = rows;
        s->rows[s->row_count++] = row;
    }
    return 0;
}

/* A former leader may report the partition too, so only the known leader counts. */
static void merge_row(cnk_link_survey *s, int32_t node, cnk_link_row reported) {
    cnk_link_row *row = s->rows ? bsearch(&reported, s->rows, s->row_count, sizeof *row, compare_rows) : NULL;
    if (!row || row->node != node || !cnk_uuid_equal(&row->topic_id, &reported.topic_id)) return;
    reported.node = node;
    reported.forwards = row->forwards;
    *row = reported;
}

static int add_fact(cnk_link_survey *s, int32_t node, cnk_link_fact fact) {
    void *facts = s->facts;
    if (cnk_array_reserve(&facts, &s->gather->fact_capacity, s->fact_count + 1, sizeof fact)) return CHRONIK_ENOMEM;
    fact.node = node;
    s->facts = facts;
    s->facts[s->fact_count++] = fact;
    return 0;
}

static int merge_report(cnk_link_survey *s, const node_report *report) {
    cnk_reader r = cnk_reader_of(report->bytes.data, report->bytes.len);
    cnk_link_entry entry;
    const cnk_link_fact_kind kind = report->error ? CNK_LINK_FACT_SILENT : CNK_LINK_FACT_ANSWERED;
    int rc = add_fact(s, report->node, (cnk_link_fact){.kind = kind, .link = "", .subject = "", .text = ""});
    while (!rc && !report->error && cnk_link_report_next(&r, &entry)) {
        if (entry.kind == CNK_LINK_ENTRY_ROW) merge_row(s, report->node, entry.row);
        if (entry.kind == CNK_LINK_ENTRY_FACT) rc = add_fact(s, report->node, entry.fact);
        if (entry.kind != CNK_LINK_ENTRY_ERROR) continue;
        rc = entry.row.error;
        s->gather->text = entry.row.outcome;
    }
    return rc;
}

static int merge(cnk_link_survey *s) {
    gather *g = s->gather;
    int rc = g->error ? g->error : g->reports[0].error;
    if (rc && g->promotes) {
        g->text = "the metadata's leader has not answered; a promotion needs most nodes of this cluster. See "
                  "'chronik-ctl cluster status'";
        return CHRONIK_ENOTCONTROLLER;
    }
    g->image = cnk_meta_image_ref(cnk_shard_image(g->home));
    for (size_t i = 0; !rc && !g->promotes && i < g->image->topic_count; i++) rc = list_topic(s, g->image->by_name[i]);
    if (s->rows) qsort(s->rows, s->row_count, sizeof *s->rows, compare_rows);
    for (size_t i = 0; !rc && i < g->count; i++) rc = merge_report(s, &g->reports[i]);
    return rc;
}

static void at_home(chronik_post *post) {
    gather *g = CNK_CONTAINER(post, gather, post);
    _Atomic uint64_t *calls_open = g->links->options.calls_open;
    if (g->caller) {
        const int rc = merge(g->caller->op);
        cnk_service_task_end(g->caller, rc, g->text);
    } else {
        gather_free(g);
    }
    atomic_fetch_sub(calls_open, 1);
}

/* ---- asking, on shard 0 --------------------------------------------------------------------------------------------- */

static void send_to(gather *g, const cnk_shard *shard, void (*run)(chronik_post *post)) {
    const chronik_loop *loop = cnk_shard_loop(shard);
    g->post.run = run;
    loop->ops->post(loop->self, &g->post);
}

static void on_all_answered(cnk_service_task *task) {
    gather *g = CNK_CONTAINER(task, gather, asking);
    cnk_service_task_close(task);
    send_to(g, g->home, at_home);
}

static void settle(node_report *report, int error) {
    report->error = error;
    if (--report->gather->open == 0) cnk_service_task_end(&report->gather->asking, 0, NULL);
}

static void on_own_report(void *arg, cnk_writer *bytes) {
    node_report *report = arg;
    report->bytes = *bytes;
    cnk_writer_growing(bytes, 0);
    settle(report, report->bytes.error);
}

static void on_report(cnk_cluster_call *call, int code, cnk_reader answer) {
    node_report *report = CNK_CONTAINER(call, node_report, call);
    const size_t len = cnk_reader_left(&answer);
    cnk_writer_growing(&report->bytes, CNK_LINK_REPORT_BYTES_MAX);
    if (len > 0) cnk_write_bytes(&report->bytes, cnk_read_bytes(&answer, len), len);
    settle(report, code ? code : report->bytes.error);
}

/* The cluster ignores the answer to a call that has left its list. */
static void give_up(cnk_service_task *task) {
    gather *g = CNK_CONTAINER(task, gather, asking);
    for (node_report *report = g->reports; report < g->reports + g->count; report++) {
        if (!cnk_list_linked(&report->call.node)) continue;
        cnk_list_remove(&report->call.node);
        settle(report, CHRONIK_ETIMEDOUT);
    }
}

static void ask(gather *g, node_report *report) {
    cnk_broker *broker = g->links->options.broker;
    int rc = CHRONIK_ECLOSED;
    report->gather = g;
    report->call.done = on_report;
    if (report->node == cnk_broker_settings(broker)->node_id)
        rc = cnk_link_report_collect(g->links, cnk_reader_of(g->question.data, g->question.len), on_own_report, report);
    else if (report->node >= 0 && !g->links->shards[0].stopped)
        rc = cnk_link_node_ask(broker, report->node, &g->question, &report->call);
    if (rc != 0) settle(report, rc);
}

static void ask_all(chronik_post *post) {
    gather *g = CNK_CONTAINER(post, gather, post);
    cnk_shard *shard = g->links->shards[0].shard;
    const cnk_broker *broker = g->links->options.broker;
    const cnk_meta_nodes *nodes = g->promotes ? NULL : cnk_shard_image(shard)->nodes;
    const int32_t first = g->promotes ? cnk_broker_controller(broker) : cnk_broker_settings(broker)->node_id;
    g->reports = cnk_calloc(nodes ? nodes->count + 1 : 1, sizeof *g->reports);
    g->error = g->reports ? cnk_service_task_open(&g->asking, shard, g->links->options.calls_open) : CHRONIK_ENOMEM;
    if (g->error) {
        send_to(g, g->home, at_home);
        return;
    }
    g->reports[g->count++].node = first;
    for (size_t i = 0; nodes && i < nodes->count; i++)
        if (nodes->at[i].who.node != first) g->reports[g->count++].node = nodes->at[i].who.node;
    g->open = g->count;
    cnk_service_task_limit(&g->asking, g->promotes ? PROMOTE_MS : REPORT_MS + (g->commits ? CNK_LINK_COMMIT_MS : 0));
    cnk_service_task_begin(&g->asking, give_up, on_all_answered);
    for (size_t i = 0; i < g->count; i++) ask(g, &g->reports[i]);
}

/* ---- the operation -------------------------------------------------------------------------------------------------- */

static void cancel(cnk_service_task *task) {
    cnk_link_survey *s = task->op;
    s->gather->caller = NULL;
    s->gather = NULL;
    cnk_service_task_end(task, CHRONIK_ECANCELED, NULL);
}

void cnk_link_survey_run(cnk_service_task *task, cnk_links *links, cnk_link_survey *s, cnk_service_step *next) {
    gather *g = s->gather = cnk_malloc(sizeof *g);
    cnk_service_task_begin(task, cancel, next);
    task->op = s;
    if (g) {
        *g = (gather){.links = links,
                      .home = task->shard,
                      .caller = task,
                      .promotes = s->command.verb == CNK_LINK_PROMOTE,
                      .commits = cnk_link_command_commits(&s->command)};
        cnk_writer_growing(&g->question, 0);
        cnk_link_command_write(&s->command, &g->question);
    }
    if (!g || g->question.error) {
        cnk_service_task_end(task, CHRONIK_ENOMEM, NULL);
        return;
    }
    atomic_fetch_add(links->options.calls_open, 1);
    send_to(g, links->shards[0].shard, ask_all);
}

void cnk_link_survey_end(cnk_link_survey *s) {
    gather_free(s->gather);
    cnk_free(s->rows);
    cnk_free(s->facts);
    *s = (cnk_link_survey){.command = s->command};
}
