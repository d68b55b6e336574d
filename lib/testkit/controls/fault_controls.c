/* The controls fault, faults, clear, verify and chaos. Every node keeps a copy of each rule, and counts for itself. */
#include "testkit/controls/fault_controls.h"

#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "testkit/controls/chaos.h"
#include "testkit/controls/evidence.h"
#include "testkit/controls/survey.h"

/* It ends with a newline, behind which the JSON writer puts no comma. */
#define NEVER_FIRED "these rules never fired. Correct their selectors, or wait for them:\n"

typedef struct fault_control {
    testkit_control control;
    testkit_rule rule;
} fault_control;

typedef struct verdict_control {
    testkit_control control;
    cnk_writer unfired; /* the error's text, or empty */
} verdict_control;

typedef struct chaos_control {
    testkit_survey survey;
    int64_t seed;
} chaos_control;

/* ---- on each node --------------------------------------------------------------------------------------------------- */

static void add_rule(testkit_job *job) {
    testkit_rule rule;
    int rc = cnk_testkit_rule_read(job->asked, NULL, &rule);

    if (!rc) rc = cnk_testkit_faults_add(job->kit, &rule);
    cnk_testkit_state_changed(job->kit);
    cnk_testkit_job_end(job, rc);
}

static void list_rules(testkit_job *job) {
    cnk_testkit_state_write(job->kit, &job->response);
    cnk_testkit_job_end(job, 0);
}

static void clear_rules(testkit_job *job) {
    const int64_t id = cnk_api_number(job->asked, "id");
    if (id < 0) cnk_testkit_faults_clear(job->kit);
    if (id > 0 && cnk_testkit_faults_remove(job->kit, id)) cnk_json_bool(&job->response, "removed", true);
    cnk_testkit_state_changed(job->kit);
    cnk_testkit_job_end(job, 0);
}

static void begin_chaos(testkit_job *job) {
    int rc = cnk_testkit_chaos_take(job->kit, job->asked);

    if (!rc) rc = cnk_testkit_facts_read(&job->kit->faults.evidence, job->asked);
    cnk_testkit_state_changed(job->kit);
    cnk_testkit_job_end(job, rc);
}

const testkit_job_kind cnk_testkit_add_rule_job = {sizeof(testkit_job), add_rule};
const testkit_job_kind cnk_testkit_list_rules_job = {sizeof(testkit_job), list_rules};
const testkit_job_kind cnk_testkit_clear_rules_job = {sizeof(testkit_job), clear_rules};
const testkit_job_kind cnk_testkit_chaos_job = {sizeof(testkit_job), begin_chaos};

/* ---- shared steps --------------------------------------------------------------------------------------------------- */

void cnk_testkit_list_ask(testkit_control *c, cnk_service_step *next) {
    cnk_testkit_control_relay(c, &cnk_testkit_list_rules_job, cnk_text_of("{}"), next);
}

static testkit_rule *find(const testkit_list *list, int64_t id) {
    for (size_t i = 0; i < list->count && id > 0; i++)
        if (list->rules[i].id == id) return &list->rules[i];
    return NULL;
}

static const cnk_json_value *rules_of(const testkit_reply *reply) {
    static const cnk_json_value none = {.type = CNK_JSON_ARRAY};
    const cnk_json_value *rules = cnk_json_member(reply->response, "faults");
    return rules ? rules : &none;
}

bool cnk_testkit_list_merge(testkit_control *c, testkit_list *ret_list) {
    if (cnk_testkit_control_has_failed(c)) return false;

    size_t room = 1;
    for (size_t i = 0; i < c->relay.count; i++) room += rules_of(&c->relay.replies[i])->count;

    testkit_list list = {cnk_arena_alloc(&c->relay.arena, room * sizeof *list.rules), 0};
    int rc = list.rules ? 0 : CHRONIK_ENOMEM;
    for (size_t i = 1; !rc && i < c->relay.count; i++) {
        const cnk_json_value *state = c->relay.replies[i].response;
        if (cnk_api_number(state, "chaos") == cnk_testkit_chaos_id(c->kit))
            rc = cnk_testkit_facts_read(&c->kit->faults.evidence, state);
    }
    if (rc) {
        cnk_api_refuse_for_memory(&c->call);
        return false;
    }

    for (size_t i = 0; i < c->relay.count; i++) {
        for (const cnk_json_value *v = rules_of(&c->relay.replies[i])->first; v; v = v->next) {
            testkit_rule rule;
            if (cnk_testkit_rule_read(v, NULL, &rule) != 0) continue;

            testkit_rule *known = find(&list, rule.id);
            if (known)
                known->fired += rule.fired;
            else
                list.rules[list.count++] = rule;
        }
    }

    *ret_list = list;
    return true;
}

/* Relays the JSON that the call's body holds, and empties the body. */
static void relay_body(testkit_control *c, const testkit_job_kind *kind, cnk_service_step *next) {
    cnk_writer *body = &c->call.body;
    if (body->error) {
        cnk_api_refuse_for_memory(&c->call);
        return;
    }

    const cnk_text question = {(const char *)body->data, body->len};
    body->len = 0;
    cnk_testkit_control_relay(c, kind, question, next);
}

/* Writes an object with one number, or an empty one if that is negative. */
static void write_number(cnk_writer *to, const char *name, int64_t number) {
    cnk_json_object(to, NULL);
    if (number >= 0) cnk_json_int(to, name, number);
    cnk_json_finish(to);
}

static void answer_number(testkit_control *c, const char *name, int64_t number) {
    if (cnk_testkit_control_has_failed(c)) return;

    write_number(&c->call.body, name, number);
    cnk_api_answer(&c->call, 200);
}

static void refuse_id(testkit_control *c, int64_t id) {
    cnk_api_refuse(&c->call, 404, "no rule has the id %lld. A clear and a reset remove rules", (long long)id);
}

/* ---- fault ---------------------------------------------------------------------------------------------------------- */

static void on_added(cnk_service_task *task) {
    fault_control *f = cnk_api_call_of(task);

    if (task->error == CHRONIK_ETOOLARGE)
        cnk_api_refuse(&f->control.call, 409, "the broker has %d rules, its limit. Clear them", TESTKIT_RULES_MAX);
    else
        answer_number(&f->control, "id", f->rule.id);
}

/* This node may have been down, so all are asked. Each node gives out every nth id. */
static void on_last_ids(cnk_service_task *task) {
    fault_control *f = cnk_api_call_of(task);
    testkit_control *c = &f->control;
    if (cnk_testkit_control_has_failed(c)) return;

    int64_t *last = &c->kit->faults.last_id, rank = 0;
    bool has_node = f->rule.node < 0;
    for (const testkit_reply *r = c->relay.replies; r < c->relay.replies + c->relay.count; r++) {
        if (cnk_api_number(r->response, "last_id") > *last) *last = cnk_api_number(r->response, "last_id");
        rank += r->node < c->relay.replies[0].node;
        has_node |= r->node == f->rule.node && !r->error;
    }

    if (!has_node) {
        cnk_api_refuse(&c->call, 400, "no node with the id %d is running, so the rule could never fire",
                       (int)f->rule.node);
        return;
    }

    do ++*last;
    while ((*last - 1) % (int64_t)c->relay.count != rank);

    f->rule.id = *last;
    cnk_testkit_rule_write(&c->call.body, &f->rule);
    relay_body(c, &cnk_testkit_add_rule_job, on_added);
}

static void begin_fault(cnk_service_task *task) {
    fault_control *f = cnk_api_call_of(task);
    chronik_error err = CHRONIK_ERROR_INIT;

    if (cnk_testkit_rule_read(f->control.call.asked, &err, &f->rule) != 0)
        cnk_api_refuse(&f->control.call, 400, "%s", err.text);
    else
        cnk_testkit_list_ask(&f->control, on_last_ids);
}

/* ---- faults --------------------------------------------------------------------------------------------------------- */

static void look_again(cnk_service_task *task);

static void on_listed(cnk_service_task *task) {
    fault_control *f = cnk_api_call_of(task);
    cnk_api_call *call = &f->control.call;
    testkit_list list;
    if (!cnk_testkit_list_merge(&f->control, &list)) return;

    const int64_t id = cnk_api_number(call->asked, "id"), timeout_ms = cnk_api_number(call->asked, "timeout_ms");
    testkit_rule *one = find(&list, id);
    if (id >= 0 && !one) {
        refuse_id(&f->control, id);
        return;
    }

    if (one && timeout_ms >= 0 && one->fired < one->count) {
        if (cnk_testkit_control_has_time(&f->control, timeout_ms))
            cnk_service_sleep(task, TESTKIT_POLL_MS, look_again);
        else
            cnk_api_refuse(call, 408,
                           "rule %lld has fired %lld of %lld times after %lld ms. Check that a client sends the "
                           "requests that it selects",
                           (long long)id, (long long)one->fired, (long long)one->count, (long long)timeout_ms);
        return;
    }

    if (one) list = (testkit_list){one, 1};
    cnk_json_object(&call->body, NULL);
    cnk_json_array(&call->body, "faults");
    for (size_t i = 0; i < list.count; i++) cnk_testkit_rule_write(&call->body, &list.rules[i]);
    cnk_json_array_end(&call->body);
    cnk_json_finish(&call->body);
    cnk_api_answer(call, 200);
}

static void look_again(cnk_service_task *task) {
    testkit_control *c = cnk_api_call_of(task);
    if (!cnk_testkit_control_has_failed(c)) cnk_testkit_list_ask(c, on_listed);
}

static void begin_faults(cnk_service_task *task) {
    fault_control *f = cnk_api_call_of(task);
    cnk_api_call *call = &f->control.call;
    const int64_t timeout_ms = cnk_api_number(call->asked, "timeout_ms");

    if (timeout_ms >= 0 && cnk_api_number(call->asked, "id") < 0) {
        cnk_api_refuse(call, 400, "timeout_ms waits for one rule. Give its id too");
        return;
    }

    if (timeout_ms > 0) cnk_http_poll(call->waiter, timeout_ms + TESTKIT_PATIENCE_MS);
    cnk_testkit_list_ask(&f->control, on_listed);
}

/* ---- clear, verify, chaos ------------------------------------------------------------------------------------------- */

static bool has_fired(const testkit_control *c, int64_t id) {
    return cnk_testkit_facts_find(&c->kit->faults.evidence, &(testkit_fact){.kind = TESTKIT_FIRED, .number = id});
}

/* The evidence also covers the nodes that are down. */
static void write_if_unfired(const testkit_control *c, const testkit_rule *rule, cnk_writer *to) {
    if (rule->fired > 0 || has_fired(c, rule->id)) return;

    if (to->len == 0) cnk_put(to, NEVER_FIRED);
    cnk_testkit_rule_write(to, rule);
}

static void write_if_chaos_is_idle(const testkit_control *c, cnk_writer *to) {
    if (to->len == 0 && cnk_testkit_chaos_id(c->kit) && !has_fired(c, 0)) cnk_put(to, TESTKIT_NOTHING_INJECTED);
}

void cnk_testkit_list_write_unfired(const testkit_control *c, const testkit_list *list, cnk_writer *to) {
    for (size_t i = 0; i < list->count; i++) write_if_unfired(c, &list->rules[i], to);
    write_if_chaos_is_idle(c, to);
}

static void answer_verdict(verdict_control *v) {
    cnk_api_call *call = &v->control.call;
    const cnk_text unfired = {(const char *)v->unfired.data, v->unfired.len};

    cnk_json_object(&call->body, NULL);
    if (unfired.len > 0) cnk_json_text(&call->body, "error", unfired);
    cnk_json_finish(&call->body);

    if (v->unfired.error)
        cnk_api_refuse_for_memory(call);
    else
        cnk_api_answer(call, unfired.len > 0 ? 409 : 200);
}

static void on_cleared(cnk_service_task *task) {
    verdict_control *v = cnk_api_call_of(task);
    testkit_control *c = &v->control;
    const int64_t id = cnk_api_number(c->call.asked, "id");
    if (cnk_testkit_control_has_failed(c)) return;

    bool is_gone = id < 0;
    for (size_t i = 0; i < c->relay.count; i++)
        is_gone |= cnk_json_member(c->relay.replies[i].response, "removed") != NULL;

    if (is_gone)
        answer_verdict(v);
    else
        refuse_id(c, id);
}

/* Removing a fault that never fired would hide it from verify. A rule that only counts may have shown that no request came. */
static void on_listed_for_clear(cnk_service_task *task) {
    verdict_control *v = cnk_api_call_of(task);
    testkit_control *c = &v->control;
    const int64_t id = cnk_api_number(c->call.asked, "id");
    testkit_list list;
    if (!cnk_testkit_list_merge(c, &list)) return;

    cnk_writer_growing(&v->unfired, 0);
    for (const testkit_rule *rule = list.rules; rule < list.rules + list.count; rule++)
        if ((id < 0 || rule->id == id) && cnk_testkit_is_fault(rule->effect)) write_if_unfired(c, rule, &v->unfired);
    if (id < 0) write_if_chaos_is_idle(c, &v->unfired);

    write_number(&c->call.body, "id", id);
    relay_body(c, &cnk_testkit_clear_rules_job, on_cleared);
}

static void begin_clear(cnk_service_task *task) { cnk_testkit_list_ask(cnk_api_call_of(task), on_listed_for_clear); }

static void on_listed_for_verify(cnk_service_task *task) {
    verdict_control *v = cnk_api_call_of(task);
    testkit_list list;
    if (!cnk_testkit_list_merge(&v->control, &list)) return;

    cnk_writer_growing(&v->unfired, 0);
    cnk_testkit_list_write_unfired(&v->control, &list, &v->unfired);
    answer_verdict(v);
}

static void begin_verify(cnk_service_task *task) { cnk_testkit_list_ask(cnk_api_call_of(task), on_listed_for_verify); }

static void free_verdict(cnk_api_call *call) {
    cnk_writer_free(&((verdict_control *)call)->unfired);
    cnk_testkit_control_free(call);
}

static void on_chaos(cnk_service_task *task) {
    chaos_control *c = cnk_api_call_of(task);
    answer_number(&c->survey.control, "seed", c->seed);
}

static void survey_offsets(cnk_service_task *task);

/* A report asks a redelivery only of the groups that advance from these offsets. */
static void on_offsets(cnk_service_task *task) {
    chaos_control *chaos = cnk_api_call_of(task);
    testkit_control *c = &chaos->survey.control;
    cnk_writer *to = &c->call.body;

    if (task->error && cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS)) {
        cnk_service_sleep(task, TESTKIT_POLL_MS, survey_offsets);
        return;
    }
    if (cnk_testkit_control_has_failed(c)) return;

    chaos->seed = cnk_api_number(c->call.asked, "seed");
    if (chaos->seed < 0) chaos->seed = (int64_t)(cnk_hash_u64(c->begun_ns) % INT32_MAX);

    cnk_json_object(to, NULL);
    cnk_json_uint(to, "chaos", cnk_testkit_now_ns(c->kit));
    cnk_json_int(to, "seed", chaos->seed);
    cnk_json_array(to, "facts");
    for (size_t n = 0; n < chaos->survey.count; n++) {
        const testkit_group *g = &chaos->survey.groups[n];
        for (size_t i = 0; i < g->partition_count; i++) {
            const testkit_partition *p = &g->partitions[i];
            const testkit_fact before = {.kind = TESTKIT_BEFORE,
                                         .group = g->id,
                                         .topic = p->topic,
                                         .partition = p->number,
                                         .value = p->committed};
            if (p->committed > p->start) cnk_testkit_fact_write(to, &before);
        }
    }
    cnk_json_array_end(to);
    cnk_json_finish(to);
    relay_body(c, &cnk_testkit_chaos_job, on_chaos);
}

static void survey_offsets(cnk_service_task *task) {
    chaos_control *c = cnk_api_call_of(task);
    cnk_testkit_survey(&c->survey, (cnk_text){0}, true, on_offsets);
}

static int run_chaos(cnk_api_call *call, cnk_http_request *r) {
    cnk_http_poll(call->waiter, 2 * (int64_t)TESTKIT_PATIENCE_MS);
    return cnk_testkit_control_begin(call, r, survey_offsets);
}

const cnk_api_handler cnk_testkit_chaos_handler = {.size = sizeof(chaos_control),
                                                   .run = run_chaos,
                                                   .cancel = cnk_testkit_control_cancel,
                                                   .free = cnk_testkit_survey_free};

#define HANDLER(verb, type, first_step, release)                                                                       \
    static int run_##verb(cnk_api_call *call, cnk_http_request *r) {                                                   \
        return cnk_testkit_control_begin(call, r, first_step);                                                         \
    }                                                                                                                  \
    const cnk_api_handler cnk_testkit_##verb##_handler = {.size = sizeof(type), .run = run_##verb, .free = (release)}

HANDLER(fault, fault_control, begin_fault, cnk_testkit_control_free);
HANDLER(faults, fault_control, begin_faults, cnk_testkit_control_free);
HANDLER(clear, verdict_control, begin_clear, free_verdict);
HANDLER(verify, verdict_control, begin_verify, free_verdict);
