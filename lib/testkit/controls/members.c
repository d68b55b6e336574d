/* POST /_test/rebalance and /_test/evict. Both first survey the group, so that a test hears why it cannot be changed. The thread of the
 * only shard. */
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "testkit/controls/changes.h"
#include "testkit/controls/survey.h"

typedef struct members_call {
    testkit_survey survey;
    void (*change)(struct members_call *m, const testkit_group *group);
    cnk_group_call leave;
    cnk_coord_member leaver;
} members_call;

static void on_rebalancing(cnk_service_task *task) {
    testkit_control *c = cnk_api_call_of(task);
    cnk_api_end(&c->call, cnk_testkit_group_job_error(&c->relay), -1);
}

static void rebalance(members_call *m, const testkit_group *g) {
    testkit_control *c = &m->survey.control;

    if (g->type == CNK_GROUP_CLASSIC)
        cnk_testkit_control_relay(c, &cnk_testkit_group_job, c->call.content, on_rebalancing);
    else
        cnk_api_refuse(&c->call, 409, "a %s group has no rebalance of all its members. Use evict, or start a member",
                       cnk_group_type_names[g->type]);
}

static void on_left(cnk_service_task *task) {
    members_call *m = cnk_api_call_of(task);
    cnk_api_call *call = &m->survey.control.call;

    if (!task->error) task->error = m->leave.call.members[0].error;
    cnk_broker_group_end(&m->leave);
    if (cnk_testkit_control_has_failed(&m->survey.control)) return;

    cnk_json_object(&call->body, NULL);
    cnk_json_text(&call->body, "member", m->leaver.id);
    cnk_json_finish(&call->body);
    cnk_api_answer(call, 200);
}

static bool matches(const cnk_json_value *asked, const char *name, cnk_text value) {
    const cnk_text wanted = cnk_api_text(asked, name);
    return !wanted.p || cnk_names_compare(wanted, value) == 0;
}

static void evict(members_call *m, const testkit_group *g) {
    cnk_api_call *call = &m->survey.control.call;

    for (size_t i = 0; i < g->member_count && !m->leaver.id.p; i++)
        if (matches(call->asked, "member", g->members[i].id) &&
            matches(call->asked, "client_id", g->members[i].client_id))
            m->leaver.id = g->members[i].id;

    if (g->type != CNK_GROUP_CLASSIC && g->type != CNK_GROUP_CONSUMER) {
        cnk_api_refuse(call, 409, "only classic and consumer groups evict, and this is a %s group",
                       cnk_group_type_names[g->type]);
    } else if (!m->leaver.id.p) {
        cnk_api_refuse(call, 404, "the group has no such member; the response of a wait lists its members");
    } else {
        m->leave = cnk_testkit_group_call(cnk_api_context(call, TESTKIT_OPERATION_MS), CNK_GROUP_LEAVE, g->id);
        m->leave.call.members = &m->leaver;
        m->leave.call.member_count = 1;
        cnk_testkit_group_ask(&call->task, &m->leave, on_left);
    }
}

static void look(cnk_service_task *task);

static void on_surveyed(cnk_service_task *task) {
    members_call *m = cnk_api_call_of(task);
    testkit_control *c = &m->survey.control;

    if (task->error && cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS)) {
        cnk_service_sleep(task, TESTKIT_POLL_MS, look);
        return;
    }
    if (cnk_testkit_control_has_failed(c)) return;

    const testkit_group *g = m->survey.groups;
    if (g->member_count > 0)
        m->change(m, g);
    else
        cnk_api_refuse(&c->call, g->state == CNK_COORD_DEAD ? 404 : 409,
                       "the group '%.*s' has no members. Check its name, and first wait until it is stable",
                       (int)g->id.len, g->id.p);
}

static void look(cnk_service_task *task) {
    members_call *m = cnk_api_call_of(task);
    cnk_testkit_survey(&m->survey, cnk_api_text(m->survey.control.call.asked, "group"), false, on_surveyed);
}

static int begin(cnk_api_call *call, cnk_http_request *r, void (*change)(members_call *m, const testkit_group *g)) {
    if (!call->asked) return cnk_http_refuse(r, 400, "give a 'group'");

    ((members_call *)call)->change = change;
    return cnk_testkit_control_begin(call, r, look);
}

static int run_rebalance(cnk_api_call *call, cnk_http_request *r) { return begin(call, r, rebalance); }
static int run_evict(cnk_api_call *call, cnk_http_request *r) { return begin(call, r, evict); }

const cnk_api_handler cnk_testkit_rebalance_handler = {.size = sizeof(members_call),
                                                       .run = run_rebalance,
                                                       .cancel = cnk_testkit_control_cancel,
                                                       .free = cnk_testkit_survey_free};
const cnk_api_handler cnk_testkit_evict_handler = {.size = sizeof(members_call),
                                                   .run = run_evict,
                                                   .cancel = cnk_testkit_control_cancel,
                                                   .free = cnk_testkit_survey_free};
