/* See admin_problems.h. A user sees that a problem exists, but not its subject and cause if these may name a hidden topic. */
#include "http/rest/admin_problems.h"

#include <stdio.h>

#include "node/api/access.h"
#include "node/api/events.h"
#include "node/manage/findings.h"
#include "node/runtime/store.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "platform/io/system.h"

typedef struct listing {
    const cnk_runtime_caller *caller;
    cnk_writer *body;
    int32_t node;
} listing;

typedef struct question {
    cnk_cluster_call call;
    struct check_call *of;
    int32_t node;
} question;

typedef struct check_call {
    rest_call http;
    cnk_writer body;
    size_t open;
    question questions[];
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

void cnk_rest_problems_put(const cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);

    if (!r->text) cnk_json_array(r->body, "problems");
    cnk_problems_each(rt->problems, r->text ? put_text : put_json, &(listing){&caller, r->body, rt->identity.node_id});
    if (!r->text) cnk_json_array_end(r->body);
}

/* ---- all nodes -------------------------------------------------------------------------------------------------- */

static void put_findings(check_call *c, int32_t node, int code, cnk_reader findings) {
    listing l = {&c->http.caller, &c->body, node};
    cnk_problem p;

    while (code == 0 && cnk_manage_findings_next(&findings, &p)) put_json(&l, &p);
    if (code == 0 && cnk_reader_left(&findings) == 0) return;

    p = cnk_problem_of_kind(CNK_PROBLEM_NODE_UNCHECKED);
    p.cause = code == CHRONIK_EUNSUPPORTED ? "the node runs an earlier release, which has no list of problems"
                                           : "the node has not sent its problems";
    p.since_ms = cnk_wall_ms();
    put_json(&l, &p);
}

static void finish(check_call *c) {
    cnk_json_array_end(&c->body);
    cnk_json_finish(&c->body);
}

static void call_free(check_call *c) {
    cnk_writer_free(&c->body);
    cnk_rest_call_free(&c->http);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    const question *q = CNK_CONTAINER(call, question, call);
    check_call *c = q->of;
    cnk_runtime *rt = c->http.rest->rt;

    put_findings(c, q->node, code, answer);
    if (--c->open > 0) return;

    finish(c);
    if (c->http.waiter) cnk_http_answer_with(c->http.waiter, 200, "application/json", &c->body);
    call_free(c);
    atomic_fetch_sub(&rt->calls_open, 1);
}

/* The question ends with its answer or with the connection. */
static void ask(check_call *c, int32_t node) {
    question *q = &c->questions[c->open];
    *q = (question){.call.done = on_answer, .of = c, .node = node};

    const int rc = cnk_broker_ask_findings(c->http.rest->rt->broker, node, &q->call);
    if (rc == 0)
        c->open++;
    else
        put_findings(c, node, rc, (cnk_reader){0});
}

int cnk_rest_check_get(cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    const cnk_meta_nodes *nodes = cnk_shard_image(rt->shards[0].broker)->nodes;
    const size_t count = nodes && cnk_broker_cluster(rt->broker) ? nodes->count : 0;
    cnk_writer own;

    r->text = false;
    check_call *c = cnk_rest_call_new(r, sizeof *c + count * sizeof(question), NULL);
    if (!c) return cnk_http_refuse(r, 503, "out of memory");

    cnk_writer_growing(&c->body, 0);
    cnk_json_object(&c->body, NULL);
    cnk_json_int(&c->body, "node_id", rt->identity.node_id);
    cnk_json_array(&c->body, "problems");

    cnk_writer_growing(&own, 0);
    cnk_manage_findings_write(cnk_api_of(r), &own);
    put_findings(c, rt->identity.node_id, own.error, cnk_reader_of(own.data, own.len));
    cnk_writer_free(&own);

    for (size_t i = 0; i < count; i++)
        if (nodes->at[i].who.node != rt->identity.node_id) ask(c, nodes->at[i].who.node);
    if (c->open > 0) {
        atomic_fetch_add(&rt->calls_open, 1); /* a stop waits for the answers */
        return cnk_rest_call_begun(r, &c->http, 0);
    }

    finish(c);
    const int rc = c->body.error;
    if (!rc) cnk_write_bytes(r->body, c->body.data, c->body.len);
    call_free(c);
    return rc ? cnk_http_refuse(r, 503, "out of memory") : 200;
}
