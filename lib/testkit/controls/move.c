/* POST /_test/move: gives a partition, or a group's coordinator, another leader. The node first becomes the preferred leader, since
 * the leadership would return otherwise. The thread of the only shard. */
#include "broker/service/leader.h"
#include "broker/service/metadata.h"
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "testkit/controls/control.h"

typedef struct move_call {
    testkit_control control;
    uint64_t metadata_asked;
    cnk_meta_list replicas; /* the new ones; the first is to lead */
    cnk_reassign_part part;
    cnk_reassign op;
} move_call;

/* Finds the partition that a request means, and names it in `ret`. NULL: there is none. */
static const cnk_meta_partition *find(const cnk_testkit *kit, const cnk_json_value *asked, cnk_reassign_part *ret) {
    const cnk_text group = cnk_api_text(asked, "group");
    ret->topic = group.p ? cnk_text_of(CNK_COORD_GROUPS_TOPIC) : cnk_api_text(asked, "topic");

    const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(kit->shard), ret->topic.p, ret->topic.len);
    if (!topic || !topic->online) return NULL;

    ret->partition =
        group.p ? cnk_coord_partition_of(group, topic->partition_count) : (int32_t)cnk_api_number(asked, "partition");
    return ret->partition >= 0 && ret->partition < topic->partition_count ? &topic->partitions[ret->partition] : NULL;
}

/* The leader hands over, and each node says whom it tells its clients. */
static void lead(testkit_job *job) {
    const cnk_meta_partition *p = find(job->kit, job->asked, &(cnk_reassign_part){0});

    if (p) {
        cnk_service_leader_prefer(job->kit->shard, p);
        cnk_json_int(&job->response, "leader", cnk_leader_of(p->leader).id);
    }
    cnk_testkit_job_end(job, 0);
}

const testkit_job_kind cnk_testkit_lead_job = {sizeof(testkit_job), lead};

static void hand_over(cnk_service_task *task);

static void on_leaders(cnk_service_task *task) {
    move_call *m = cnk_api_call_of(task);
    testkit_control *c = &m->control;
    const int32_t node = m->replicas.node[0];
    if (cnk_testkit_control_has_failed(c)) return;

    bool has_moved = true;
    for (size_t i = 0; i < c->relay.count; i++)
        if (c->relay.replies[i].response) has_moved &= cnk_api_number(c->relay.replies[i].response, "leader") == node;

    if (has_moved) {
        cnk_json_object(&c->call.body, NULL);
        cnk_json_int(&c->call.body, "leader", node);
        cnk_json_finish(&c->call.body);
        cnk_api_answer(&c->call, 200);
    } else if (cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS)) {
        cnk_service_sleep(task, TESTKIT_POLL_MS, hand_over);
    } else {
        cnk_api_refuse(&c->call, 408, "node %d does not lead after %d ms. It may be down, or still catch up", (int)node,
                       TESTKIT_PATIENCE_MS);
    }
}

static void hand_over(cnk_service_task *task) {
    testkit_control *c = cnk_api_call_of(task);

    if (task->error && task->text && task->text[0])
        cnk_api_fail(&c->call, task->error, task->text);
    else if (!cnk_testkit_control_has_failed(c))
        cnk_testkit_control_relay(c, &cnk_testkit_lead_job, c->call.content, on_leaders);
}

/* Returns whether the node has answered the roll call. */
static bool is_up(const testkit_relay *roll_call, int64_t node) {
    for (size_t i = 0; i < roll_call->count; i++)
        if (roll_call->replies[i].node == node) return roll_call->replies[i].error == 0;
    return false;
}

/* Returns the next node that is up and does not lead: a replica if possible. -1: there is none. */
static int32_t successor(const testkit_relay *roll_call, const cnk_meta_partition *p) {
    const int32_t leader = cnk_leader_of(p->leader).id;

    for (size_t i = 0; i < p->replica_count; i++)
        if (p->replicas[i] != leader && is_up(roll_call, p->replicas[i])) return p->replicas[i];
    for (size_t i = 0; i < roll_call->count; i++)
        if (roll_call->replies[i].node != leader && roll_call->replies[i].error == 0) return roll_call->replies[i].node;
    return -1;
}

/* The old first replica goes to the end, so repeated moves visit all. A node without a replica takes that one's place. */
static void reorder(move_call *m, const cnk_meta_partition *p, int32_t node) {
    m->replicas = (cnk_meta_list){1, {node}};
    for (size_t i = 1; i <= p->replica_count && m->replicas.count < p->replica_count; i++) {
        const int32_t other = p->replicas[i % p->replica_count];
        if (other != node) m->replicas.node[m->replicas.count++] = other;
    }

    m->part.nodes = m->replicas.node;
    m->part.node_count = m->replicas.count;
    m->op = (cnk_reassign){.context = cnk_api_context(&m->control.call, CNK_API_CHANGE_MS),
                           .timeout_ms = CNK_API_CHANGE_MS,
                           .parts = &m->part,
                           .part_count = 1};
    cnk_service_reassign(&m->control.call.task, &m->op, hand_over);
}

static void begin(cnk_service_task *task) {
    move_call *m = cnk_api_call_of(task);
    testkit_control *c = &m->control;

    if (!cnk_service_metadata_is_current(task->shard, &m->metadata_asked)) {
        if (cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS))
            cnk_service_sleep(task, TESTKIT_POLL_MS, begin);
        else
            cnk_api_refuse(&c->call, 503, "a move needs a majority of the nodes. Start those that are down");
        return;
    }

    const cnk_meta_partition *p = find(c->kit, c->call.asked, &m->part);
    int64_t node = cnk_api_number(c->call.asked, "node");
    if (node < 0 && p) node = successor(&c->relay, p);

    if (!p && cnk_api_text(c->call.asked, "group").p)
        cnk_api_refuse(&c->call, 404, "there are no coordinators yet. First wait until the group is stable");
    else if (!p)
        cnk_api_refuse(&c->call, 404, "there is no such topic or partition. Create the topic first");
    else if (node < 0 || c->relay.count == 1)
        cnk_api_refuse(&c->call, 409, "no other node can lead. Start the test's broker with three nodes");
    else if (!is_up(&c->relay, node))
        cnk_api_refuse(&c->call, 409, "node %d is down, or not in the cluster. Choose another", (int)node);
    else
        reorder(m, p, (int32_t)node);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    const bool has_topic = cnk_api_text(call->asked, "topic").p, has_group = cnk_api_text(call->asked, "group").p;

    if (has_topic == has_group || has_topic != (cnk_api_number(call->asked, "partition") >= 0))
        return cnk_http_refuse(r, 400, "give either 'topic' and 'partition', or 'group'");
    return cnk_testkit_control_begin(call, r, begin);
}

const cnk_api_handler cnk_testkit_move_handler = {
    .size = sizeof(move_call), .run = run, .cancel = cnk_testkit_control_cancel, .free = cnk_testkit_control_free};
