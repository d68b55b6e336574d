/* Problems over HTTP: this node's in /admin/status, and those of all nodes at /admin/check. Shard 0's thread.
 * A user sees that a problem exists, but not its subject and cause if these may name a hidden topic. */
#include "http/rest/handlers.h"

#include <stdio.h>

#include "node/dispatch/access.h"
#include "node/admin_routes/findings.h"
#include "node/runtime/store.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "platform/io/system.h"

typedef struct listing {
    const cnk_runtime_caller *caller;
    cnk_writer *body;
    int32_t node;
    bool of_notes; /* JSON has one array of problems, and one of notes */
} listing;

typedef struct question {
    cnk_cluster_call call;
    struct check_call *of;
    int32_t node;
    int code;
    cnk_writer findings;
} question;

typedef struct check_call {
    cnk_api_call call;
    size_t count, open;
    question *questions; /* this node has the first */
} check_call;

static bool may_see(const cnk_runtime_caller *caller, const cnk_problem *p) {
    const cnk_meta_image *image = cnk_shard_image(caller->shard);
    if (p->scope == CNK_SCOPE_NODE) return true;
    if (p->scope == CNK_SCOPE_GROUP)
        return cnk_runtime_caller_sees(caller, CNK_RESOURCE_GROUP, cnk_text_of(p->subject));
    if (p->scope == CNK_SCOPE_TOPIC)
        return cnk_runtime_caller_sees(caller, CNK_RESOURCE_TOPIC, cnk_text_of(p->subject));

    for (size_t t = 0; t < image->held_count; t++)
        if (!cnk_runtime_caller_sees(caller, CNK_RESOURCE_TOPIC, cnk_text_of(image->by_id[t]->name))) return false;
    return true;
}

static cnk_problem as_shown(const listing *l, const cnk_problem *problem) {
    cnk_problem p = *problem;
    if (may_see(l->caller, problem)) return p;

    p.subject = "";
    p.cause = "the details need the permission DESCRIBE on more topics or groups";
    return p;
}

static void put_json(void *arg, const cnk_problem *problem) {
    const listing *l = arg;
    const cnk_problem p = as_shown(l, problem);
    if ((p.severity == CNK_SEVERITY_NOTE) != l->of_notes) return;

    cnk_json_line(l->body);
    cnk_json_object(l->body, NULL);
    cnk_json_string(l->body, "code", p.code);
    cnk_json_string(l->body, "severity", cnk_problem_severity_name(p.severity));
    cnk_json_int(l->body, "node_id", l->node);
    cnk_json_string(l->body, "subject", p.subject);
    cnk_json_int(l->body, "since_ms", p.since_ms);
    cnk_json_string(l->body, "cause", p.cause);
    cnk_json_string(l->body, "remedy", p.remedy);
    cnk_json_object_end(l->body);
}

/* A terminal shows this text as it is, and a cause may quote a user or a store. */
static void put_text(void *arg, const cnk_problem *problem) {
    const listing *l = arg;
    const cnk_problem p = as_shown(l, problem);
    char when[CNK_TIME_TEXT];

    cnk_putf(l->body, "\n%s %s, since %s\n  ", cnk_problem_severity_name(p.severity), p.code,
             cnk_runtime_time_text(p.since_ms, when));
    for (const uint8_t *c = (const uint8_t *)p.cause; *c; c++)
        cnk_putf(l->body, *c < ' ' || *c > '~' ? "\\x%02x" : "%c", *c);
    cnk_putf(l->body, "\n  %s\n", p.remedy);
}

static void put_own(const cnk_runtime *rt, listing l, bool of_notes) {
    l.of_notes = of_notes;

    cnk_json_array(l.body, of_notes ? "notes" : "problems");
    cnk_problems_each(rt->problems, put_json, &l);
    cnk_json_array_end(l.body);
}

void cnk_rest_problems_put(const cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);

    listing l = {.caller = &caller, .body = r->body, .node = rt->identity.node_id};
    if (r->text) {
        cnk_problems_each(rt->problems, put_text, &l);
    } else {
        put_own(rt, l, false);
        put_own(rt, l, true);
    }
}

/* ---- all nodes -------------------------------------------------------------------------------------------------- */

static void put_findings(check_call *c, const question *q, bool of_notes) {
    listing l = {&c->call.caller, &c->call.body, q->node, of_notes};
    cnk_reader findings = cnk_reader_of(q->findings.data, q->findings.len);
    const int code = q->code ? q->code : q->findings.error;
    cnk_problem p;

    while (code == 0 && cnk_manage_findings_next(&findings, &p)) put_json(&l, &p);
    if (code == 0 && cnk_reader_left(&findings) == 0) return;

    p = cnk_problem_of_kind(CNK_PROBLEM_NODE_UNCHECKED);
    p.cause = "the node has not sent its problems";
    p.since_ms = cnk_wall_ms();
    put_json(&l, &p);
}

static void put_all(check_call *c, bool of_notes) {
    cnk_json_array(&c->call.body, of_notes ? "notes" : "problems");
    for (size_t i = 0; i < c->count; i++) put_findings(c, &c->questions[i], of_notes);
    cnk_json_array_end(&c->call.body);
}

static void finish(check_call *c) {
    cnk_json_object(&c->call.body, NULL);
    cnk_json_int(&c->call.body, "node_id", c->questions[0].node);
    put_all(c, false);
    put_all(c, true);
    cnk_json_finish(&c->call.body);

    for (size_t i = 0; i < c->count; i++) cnk_writer_free(&c->questions[i].findings);
    cnk_api_answer(&c->call, 200);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    question *q = CNK_CONTAINER(call, question, call);

    q->code = code;
    if (cnk_reader_left(&answer) > 0) cnk_write_bytes(&q->findings, answer.p, cnk_reader_left(&answer));
    if (--q->of->open == 0) finish(q->of);
}

static question *add_question(check_call *c, int32_t node) {
    question *q = &c->questions[c->count++];

    *q = (question){.call.done = on_answer, .of = c, .node = node};
    cnk_writer_growing(&q->findings, 0);
    return q;
}

/* The question ends with its answer or with the connection. */
static void ask(check_call *c, int32_t node) {
    question *q = add_question(c, node);

    q->code = cnk_broker_ask_findings(c->call.rt->broker, node, &q->call);
    if (q->code == 0) c->open++;
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    check_call *c = (check_call *)call;
    cnk_runtime *rt = cnk_api_of(r)->rt;
    const cnk_meta_nodes *nodes = cnk_shard_image(rt->shards[0].broker)->nodes;
    const size_t count = nodes && cnk_broker_cluster(rt->broker) ? nodes->count : 0;

    c->questions = cnk_api_array(call, count + 1, sizeof *c->questions);
    if (!c->questions) return cnk_http_refuse(r, 503, "out of memory");

    cnk_manage_findings_write(cnk_api_of(r), &add_question(c, rt->identity.node_id)->findings);
    for (size_t i = 0; i < count; i++)
        if (nodes->at[i].who.node != rt->identity.node_id) ask(c, nodes->at[i].who.node);
    if (c->open == 0) finish(c);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_check_get = {.size = sizeof(check_call), .run = run};
