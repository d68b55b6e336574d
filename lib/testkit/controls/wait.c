/* POST /_test/wait: surveys a group until it is stable, ready or drained. The thread of the only shard. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "testkit/controls/survey.h"

enum { TIMEOUT_MS = 10000, LAST_SURVEY_MS = 30000 };

#define TEXT(text) (int)(text).len, (text).p

typedef enum condition { STABLE, READY, DRAINED, CONDITIONS } condition;
static const char *const condition_names[CONDITIONS] = {"stable", "ready", "drained"};

typedef struct wait_call {
    testkit_survey survey;
    cnk_text id;
    condition until;
    int64_t members; /* -1: any number */
    int64_t timeout_ms;
    const testkit_group *group; /* of the last survey */
    bool is_share;              /* as far as the surveys have shown */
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

static const testkit_fact *fact_of(const wait_call *w, testkit_fact like) {
    return cnk_testkit_facts_find(&w->survey.facts, &like);
}

/* The question arises only if the nodes have seen the member from its join on. */
static bool is_ambiguous(const wait_call *w, cnk_text client_id) {
    const testkit_fact *own =
        fact_of(w, (testkit_fact){.kind = TESTKIT_CLIENT, .group = w->id, .client_id = client_id});
    if (!own || !own->value) return false;

    TESTKIT_FACTS_EACH (f, &w->survey.facts)
        if (cnk_text_equal(f->client_id, client_id) && cnk_testkit_is_outsider(&w->survey.facts, f)) return true;
    return false;
}

/* Each of those readers needs a connection. One must have begun to fetch after `since_ns`, and have fetched since the assignment. */
static bool is_fetched(const wait_call *w, const testkit_partition *p, int64_t since_ns) {
    const testkit_fact *changed = fact_of(w, (testkit_fact){.kind = TESTKIT_CHANGED, .group = w->id});
    size_t connections = 0;
    bool is_fresh = false;

    TESTKIT_FACTS_EACH (f, &w->survey.facts) {
        if (f->kind != TESTKIT_FETCHES || (uint64_t)f->number != p->stream) continue;
        if (cnk_names_compare(f->client_id, p->member->client_id) != 0) continue;

        connections++;
        is_fresh |= f->first_ns >= since_ns && (!changed || f->last_ns > changed->last_ns);
    }
    return is_fresh && connections >= count_readers(&w->survey, p);
}

/* A member asks for its offset before it fetches. Only that order tells its fetches from those of a namesake. */
static bool is_own_fetch(const wait_call *w, const testkit_partition *p) {
    const testkit_fact *asked = fact_of(w, (testkit_fact){.kind = TESTKIT_ASKED,
                                                          .group = w->id,
                                                          .topic = p->topic,
                                                          .partition = p->number,
                                                          .client_id = p->member->client_id});
    return !is_ambiguous(w, p->member->client_id) || (asked && is_fetched(w, p, asked->first_ns));
}

/* Returns whether a new record would reach the group. Otherwise it has called go_on. */
static bool is_ready(wait_call *w, const testkit_partition *p) {
    const bool is_share = w->group->type == CNK_GROUP_SHARE;

    if (!p->member)
        go_on(w, "no member has %.*s-%d. Create a topic before its consumer starts", TEXT(p->topic), (int)p->number);
    else if (is_share ? p->committed < 0 : !is_fetched(w, p, 0))
        go_on(w, "the client '%.*s' does not fetch %.*s-%d. Keep the consumer polling", TEXT(p->member->client_id),
              TEXT(p->topic), (int)p->number);
    else if (!is_share && !is_own_fetch(w, p))
        go_on(w,
              "the fetches of %.*s-%d may be another consumer's, which has the client id '%.*s' too. Give each its own "
              "client.id",
              TEXT(p->topic), (int)p->number, TEXT(p->member->client_id));
    else
        return true;
    return false;
}

static void on_fetches(cnk_service_task *task) {
    wait_call *w = cnk_api_call_of(task);
    if (cnk_testkit_control_has_failed(&w->survey.control)) return;

    for (size_t i = 0; i < w->group->partition_count; i++)
        if (w->group->partitions[i].is_read && !is_ready(w, &w->group->partitions[i])) return;
    succeed(w);
}

/* ---- the survey ----------------------------------------------------------------------------------------------------- */

/* The survey reads the offsets before the ends, so a correct commit is never beyond its end. */
static const testkit_partition *find_overcommitted(const testkit_group *g) {
    for (size_t i = 0; i < g->partition_count; i++)
        if (g->partitions[i].committed > g->partitions[i].high_watermark) return &g->partitions[i];
    return NULL;
}

/* The coordinator counts a killed member until its session ends. */
static const cnk_coord_member *find_dead(const wait_call *w) {
    for (size_t i = 0; i < w->group->member_count; i++) {
        const int64_t due_ns = cnk_testkit_dead_from_ns(&w->survey, w->group, &w->group->members[i]);
        if (due_ns && (uint64_t)due_ns <= cnk_testkit_now_ns(w->survey.control.kit)) return &w->group->members[i];
    }
    return NULL;
}

static void judge(wait_call *w) {
    const testkit_group *g = w->group;
    const cnk_coord_member *dead = w->members > 0 ? find_dead(w) : NULL;
    const testkit_partition *p = w->until == DRAINED ? cnk_testkit_group_lagging(g, false) : NULL;
    const testkit_partition *beyond = w->until == DRAINED ? find_overcommitted(g) : NULL;
    const bool may_be_empty = w->members == 0 || (w->members < 0 && w->until == DRAINED);
    const bool is_settled = g->state == CNK_COORD_STABLE || (g->state == CNK_COORD_EMPTY && may_be_empty);

    if (!is_settled || (w->members >= 0 && (size_t)w->members != g->member_count))
        go_on(w, "its state is %s, with %zu member(s)", cnk_coord_state_names[g->state], g->member_count);
    else if (dead)
        go_on(w, "its member with the client id '%.*s' has no connection. Check whether it has crashed",
              TEXT(dead->client_id));
    else if (w->until == READY && g->missing.p)
        go_on(w, "it subscribes to the topic '%.*s', which does not exist. Create it before the consumer starts",
              TEXT(g->missing));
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
    else if (beyond)
        go_on(w,
              "it has committed offset %" PRId64 " for %.*s-%d, which ends at %" PRId64
              ". Commit the last handled record's offset plus one",
              beyond->committed, TEXT(beyond->topic), (int)beyond->number, beyond->high_watermark);
    else if (w->until == READY)
        cnk_testkit_survey_facts(&w->survey, on_fetches); /* they must be newer than the assignment */
    else
        succeed(w);
}

static void look_at_other_type(wait_call *w) {
    w->is_share = !w->is_share;
    look(&w->survey.control.call.task);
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
    else if (w->until == READY && w->is_share != (w->group->type == CNK_GROUP_SHARE))
        look_at_other_type(w);
    else
        judge(w);
}

static void look(cnk_service_task *task) {
    wait_call *w = cnk_api_call_of(task);
    const bool counts_readers = w->until == READY && !w->is_share; /* a share group is ready once it has its offsets */

    if (w->until != STABLE && !cnk_testkit_control_is_current(&w->survey.control, look)) return;
    cnk_testkit_survey(&w->survey, counts_readers ? (cnk_text){0} : w->id, w->until == DRAINED || w->is_share,
                       on_surveyed);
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
    if (w->timeout_ms > TESTKIT_TIMEOUT_MAX_MS) return cnk_http_refuse(r, 400, "give a 'timeout_ms' of 300000 at most");

    cnk_http_poll(call->waiter, w->timeout_ms + LAST_SURVEY_MS);
    return cnk_testkit_control_begin(call, r, look);
}

const cnk_api_handler cnk_testkit_wait_handler = {
    .size = sizeof(wait_call), .run = run, .cancel = cnk_testkit_control_cancel, .free = cnk_testkit_survey_free};
