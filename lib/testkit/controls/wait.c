/* POST /_test/wait: surveys a group until it is stable, ready or drained. The thread of the only shard. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "node/api/types.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "testkit/controls/fault_controls.h"
#include "testkit/controls/survey.h"

enum { TIMEOUT_MS = 10000, TIMEOUT_MAX_MS = 300000, LAST_SURVEY_MS = 30000 };

typedef enum condition { STABLE, READY, DRAINED, CONDITIONS } condition;
static const char *const condition_names[CONDITIONS] = {"stable", "ready", "drained"};

typedef struct wait_call {
    testkit_survey survey;
    cnk_text id;
    condition until;
    int64_t members; /* -1: any number */
    int64_t timeout_ms;
    const testkit_group *group; /* of the last survey */
} wait_call;

static void look(cnk_service_task *task);

/* Looks again after a pause, or reports what is missing. */
static CHRONIK_PRINTF(2, 3) void go_on(wait_call *w, const char *format, ...) {
    testkit_control *c = &w->survey.control;
    char why[512];
    va_list args;

    if (cnk_testkit_control_has_time(c, w->timeout_ms)) {
        cnk_service_sleep(&c->call.task, TESTKIT_POLL_MS, look);
        return;
    }

    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    cnk_api_refuse(&c->call, 408, "the group '%.200s' is not %s after %" PRId64 " ms: %s", w->id.p,
                   condition_names[w->until], w->timeout_ms, why);
}

static void put_member(cnk_writer *to, const testkit_group *g, const cnk_coord_member *member) {
    cnk_json_object(to, NULL);
    cnk_json_text(to, "member", member->id);
    cnk_json_text(to, "client_id", member->client_id);

    cnk_json_array(to, "partitions");
    for (size_t i = 0; i < g->partition_count; i++) {
        if (g->partitions[i].member != member) continue;

        cnk_json_object(to, NULL);
        cnk_json_text(to, "topic", g->partitions[i].topic);
        cnk_json_int(to, "partition", g->partitions[i].number);
        cnk_json_object_end(to);
    }
    cnk_json_array_end(to);
    cnk_json_object_end(to);
}

static void succeed(wait_call *w) {
    cnk_api_call *call = &w->survey.control.call;
    const testkit_group *g = w->group;

    cnk_json_object(&call->body, NULL);
    cnk_json_text(&call->body, "group", g->id);
    cnk_json_string(&call->body, "type", cnk_group_type_names[g->type]);
    cnk_json_string(&call->body, "state", cnk_coord_state_names[g->state]);

    cnk_json_array(&call->body, "members");
    for (size_t i = 0; i < g->member_count; i++) put_member(&call->body, g, &g->members[i]);
    cnk_json_array_end(&call->body);

    cnk_json_finish(&call->body);
    cnk_api_answer(call, 200);
}

/* ---- ready ---------------------------------------------------------------------------------------------------------- */

/* Counts the groups that have given the partition to a member with the same client id. Clients such as librdkafka all have one default. */
static size_t count_readers(const testkit_survey *s, const testkit_partition *p) {
    size_t count = 0;

    for (const testkit_group *g = s->groups; g < s->groups + s->count; g++)
        for (size_t i = 0; i < g->partition_count; i++) {
            const testkit_partition *other = &g->partitions[i];
            count += other->stream == p->stream && other->member &&
                     cnk_names_compare(other->member->client_id, p->member->client_id) == 0;
        }
    return count;
}

/* Each of those readers needs a connection, and one fetch must be newer than the assignment. */
static bool is_fetched_at(const cnk_json_value *node, const testkit_partition *p, size_t readers, int64_t changed_ns) {
    const cnk_json_value *fetches = cnk_json_member(node, "fetches");
    size_t connections = 0;
    bool is_fresh = false;

    for (const cnk_json_value *f = fetches ? fetches->first : NULL; f; f = f->next) {
        if ((uint64_t)cnk_api_number(f, "stream") != p->stream) continue;
        if (cnk_names_compare(cnk_api_text(f, "client_id"), p->member->client_id) != 0) continue;

        connections++;
        is_fresh |= cnk_api_number(f, "begun_ns") > changed_ns;
    }
    return is_fresh && connections >= readers;
}

static bool is_fetched(const testkit_survey *s, const testkit_partition *p) {
    const testkit_relay *relay = &s->control.relay;
    const size_t readers = count_readers(s, p);
    int64_t changed_ns = 0;

    for (size_t i = 0; i < relay->count; i++) {
        const int64_t ns = cnk_api_number(relay->replies[i].response, "changed_ns");
        if (ns > changed_ns) changed_ns = ns;
    }

    for (size_t i = 0; i < relay->count; i++)
        if (is_fetched_at(relay->replies[i].response, p, readers, changed_ns)) return true;
    return false;
}

static void on_fetches(cnk_service_task *task) {
    wait_call *w = cnk_api_call_of(task);
    if (cnk_testkit_control_has_failed(&w->survey.control)) return;

    for (size_t i = 0; i < w->group->partition_count; i++) {
        const testkit_partition *p = &w->group->partitions[i];
        if (!p->is_read || (p->member && is_fetched(&w->survey, p))) continue;

        if (p->member)
            go_on(w, "the client '%.*s' does not fetch %.*s-%d. Keep the consumer polling",
                  (int)p->member->client_id.len, p->member->client_id.p, (int)p->topic.len, p->topic.p, (int)p->number);
        else
            go_on(w, "no member has %.*s-%d", (int)p->topic.len, p->topic.p, (int)p->number);
        return;
    }
    succeed(w);
}

/* ---- drained -------------------------------------------------------------------------------------------------------- */

static bool has_passed(const testkit_group *g, const cnk_json_value *range) {
    const int64_t last = cnk_api_number(range, "last_offset");

    for (const testkit_partition *p = g->partitions; p < g->partitions + g->partition_count; p++)
        if (cnk_text_equal(p->topic, cnk_api_text(range, "topic")) && p->number == cnk_api_number(range, "partition"))
            return p->committed > last || p->start > last;
    return false;
}

/* Without members, a partition counts only if it has a commit. But chaos may just have refused its first one. */
static void on_redelivered(cnk_service_task *task) {
    wait_call *w = cnk_api_call_of(task);
    const testkit_relay *relay = &w->survey.control.relay;
    if (cnk_testkit_control_has_failed(&w->survey.control)) return;

    for (size_t i = 0; i < relay->count; i++) {
        const cnk_json_value *ranges = cnk_json_member(relay->replies[i].response, "redelivered");

        for (const cnk_json_value *range = ranges ? ranges->first : NULL; range; range = range->next) {
            if (!cnk_text_equal(cnk_api_text(range, "group"), w->id) || has_passed(w->group, range)) continue;

            go_on(w, "chaos has refused its commit for %s, and no member has repeated it. Keep the consumer polling",
                  cnk_api_text(range, "topic").p);
            return;
        }
    }
    succeed(w);
}

/* ---- the survey ----------------------------------------------------------------------------------------------------- */

static void judge(wait_call *w) {
    testkit_control *c = &w->survey.control;
    const testkit_group *g = w->group;
    const testkit_partition *p = cnk_testkit_group_lagging(g);
    const bool may_be_empty = w->members == 0 || (w->members < 0 && w->until == DRAINED);
    const bool is_settled = g->state == CNK_COORD_STABLE || (g->state == CNK_COORD_EMPTY && may_be_empty);

    if (!is_settled || (w->members >= 0 && (size_t)w->members != g->member_count))
        go_on(w, "its state is %s, with %zu member(s)", cnk_coord_state_names[g->state], g->member_count);
    else if (w->until != STABLE && g->type == CNK_GROUP_SHARE)
        cnk_api_refuse(&c->call, 409, "a share group has no offsets, so wait until it is stable");
    else if (w->until != STABLE && g->partition_count == 0 && g->member_count == 0)
        go_on(w, "it has no members, and has committed no offset. Check whether its consumer has crashed or closed");
    else if (w->until != STABLE && g->partition_count == 0)
        go_on(w, "its %zu member(s) have no partitions. Create their topics", g->member_count);
    else if (p && p->committed < 0)
        go_on(w, "it has committed no offset for %.*s-%d, and lags by %" PRId64, (int)p->topic.len, p->topic.p,
              (int)p->number, p->lag);
    else if (p)
        go_on(w, "it has committed offset %" PRId64 " for %.*s-%d, and lags by %" PRId64, p->committed,
              (int)p->topic.len, p->topic.p, (int)p->number, p->lag);
    else if (w->until == READY)
        cnk_testkit_control_relay(c, &cnk_testkit_fetches_job, c->call.content, on_fetches);
    else if (w->until == DRAINED && g->member_count == 0)
        cnk_testkit_list_ask(c, on_redelivered);
    else
        succeed(w);
}

static void on_surveyed(cnk_service_task *task) {
    wait_call *w = cnk_api_call_of(task);
    testkit_survey *s = &w->survey;

    w->group = NULL;
    for (size_t i = 0; i < s->count; i++)
        if (cnk_names_compare(s->groups[i].id, w->id) == 0) w->group = &s->groups[i];

    if (!s->control.call.waiter)
        cnk_api_close(&s->control.call);
    else if (task->error)
        go_on(w, "a coordinator or a leader is unavailable (%s)", chronik_strerror(task->error));
    else if (!w->group || w->group->state == CNK_COORD_DEAD)
        go_on(w, "there is no such group. Check its name, and start a consumer");
    else
        judge(w);
}

static void look(cnk_service_task *task) {
    wait_call *w = cnk_api_call_of(task);
    cnk_testkit_survey(&w->survey, w->until == READY ? (cnk_text){0} : w->id, w->until == DRAINED, on_surveyed);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    wait_call *w = (wait_call *)call;
    const int64_t timeout_ms = cnk_api_number(call->asked, "timeout_ms");

    w->id = cnk_api_text(call->asked, "group");
    w->members = cnk_api_number(call->asked, "members");
    w->timeout_ms = timeout_ms < 0 ? TIMEOUT_MS : timeout_ms;
    while (w->until < CONDITIONS && !cnk_json_is(cnk_json_member(call->asked, "until"), condition_names[w->until]))
        w->until++;

    if (!w->id.p || w->until == CONDITIONS)
        return cnk_http_refuse(r, 400, "give a 'group', and as 'until' one of stable, ready and drained");
    if (w->timeout_ms > TIMEOUT_MAX_MS) return cnk_http_refuse(r, 400, "give a 'timeout_ms' of 300000 at most");

    cnk_http_poll(call->waiter, w->timeout_ms + LAST_SURVEY_MS);
    return cnk_testkit_control_begin(call, r, look);
}

const cnk_api_handler cnk_testkit_wait_handler = {
    .size = sizeof(wait_call), .run = run, .cancel = cnk_testkit_control_cancel, .free = cnk_testkit_survey_free};
