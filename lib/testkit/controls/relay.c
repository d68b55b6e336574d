/* See relay.h. A question is the job's number in one byte, and its JSON. All nodes of a test run the same program. */
#include "testkit/controls/relay.h"

#include "platform/base/assert.h"
#include "platform/base/json_writer.h"

static const testkit_job_kind *const kinds[] = {
    &cnk_testkit_roll_call_job,   &cnk_testkit_clients_job, &cnk_testkit_forget_job,   &cnk_testkit_trim_job,
    &cnk_testkit_group_job,       &cnk_testkit_lead_job,    &cnk_testkit_add_rule_job, &cnk_testkit_list_rules_job,
    &cnk_testkit_clear_rules_job, &cnk_testkit_chaos_job,   &cnk_testkit_prune_job,    &cnk_testkit_evidence_job,
    &cnk_testkit_state_job,
};
enum { KINDS = sizeof kinds / sizeof(testkit_job_kind *) };

static int parse(cnk_arena *arena, cnk_text text, const cnk_json_value **ret_value) {
    return cnk_json_tree(text.p, text.len, arena, NULL, ret_value);
}

static cnk_text rest_of(cnk_reader r) { return (cnk_text){(const char *)r.p, cnk_reader_left(&r)}; }

/* ---- the serving node ----------------------------------------------------------------------------------------------- */

static void job_free(testkit_job *job) {
    cnk_writer_free(&job->response);
    cnk_arena_free(&job->arena);
    cnk_free(job);
}

static int job_start(cnk_testkit *kit, cnk_reader question, testkit_reply *reply, const cnk_asked *from) {
    const uint8_t number = cnk_read_u8(&question);
    if (question.error || number >= KINDS) return CHRONIK_EPROTO;

    testkit_job *job = cnk_calloc(1, kinds[number]->size);
    if (!job) return CHRONIK_ENOMEM;

    job->kit = kit;
    job->reply = reply;
    if (from) job->from = *from;
    cnk_writer_growing(&job->response, 0);
    cnk_json_object(&job->response, NULL);

    int rc = parse(&job->arena, rest_of(question), &job->asked);
    if (!rc) rc = cnk_service_task_open(&job->task, kit->shard, &kit->rt->calls_open);
    if (rc)
        job_free(job);
    else
        kinds[number]->run(job);
    return rc;
}

/* A node that stops, or is still starting, counts as down. */
int cnk_testkit_relay_serve(cnk_testkit *kit, const cnk_asked *asked, cnk_reader question) {
    if (atomic_load(&kit->rt->state) != CNK_RUNTIME_READY) return CHRONIK_ECLOSED;
    return job_start(kit, question, NULL, asked);
}

static void reply_set(testkit_reply *reply, int error, cnk_text response);

void cnk_testkit_job_end(testkit_job *job, int error) {
    cnk_writer *response = &job->response;
    cnk_json_object_end(response);
    if (!error) error = response->error;

    if (job->reply)
        reply_set(job->reply, error, (cnk_text){(const char *)response->data, response->len});
    else
        cnk_cluster_answer(cnk_broker_cluster(job->kit->rt->broker), &job->from, error, error ? NULL : response);

    cnk_service_task_close(&job->task);
    job_free(job);
}

/* ---- the asking node ------------------------------------------------------------------------------------------------ */

static void count_down(testkit_relay *relay) {
    CNK_ASSERT(relay->open > 0);
    if (--relay->open > 0) return;

    int error = 0;
    for (size_t i = 0; i < relay->count && !error; i++)
        if (relay->replies[i].error != CHRONIK_ECLOSED) error = relay->replies[i].error;
    cnk_service_task_end(relay->task, error, NULL);
}

static void reply_set(testkit_reply *reply, int error, cnk_text response) {
    if (error == CHRONIK_ESHUTDOWN) error = CHRONIK_ECLOSED;
    reply->error = error ? error : parse(&reply->relay->arena, response, &reply->response);
    count_down(reply->relay);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    reply_set(CNK_CONTAINER(call, testkit_reply, call), code, rest_of(answer));
}

static void ask(testkit_relay *relay, cnk_testkit *kit, int32_t node, const cnk_writer *question) {
    testkit_reply *reply = &relay->replies[relay->count++];
    *reply = (testkit_reply){.node = node, .relay = relay, .call.done = on_answer};
    relay->open++;

    const int rc = node == kit->rt->identity.node_id
                       ? job_start(kit, cnk_reader_of(question->data, question->len), reply, NULL)
                       : cnk_broker_ask_test(kit->rt->broker, node, question, &reply->call);
    if (rc) reply_set(reply, rc, (cnk_text){0});
}

void cnk_testkit_relay(testkit_relay *relay, cnk_testkit *kit, cnk_service_task *task, const testkit_job_kind *kind,
                       cnk_text question, cnk_service_step *next) {
    const cnk_meta_nodes *nodes = cnk_shard_image(kit->shard)->nodes;
    const size_t count = nodes && cnk_broker_cluster(kit->rt->broker) ? nodes->count : 0;
    const int32_t self = kit->rt->identity.node_id;

    uint8_t number = 0;
    while (number < KINDS && kinds[number] != kind) number++;
    CNK_ASSERT(number < KINDS && relay->open == 0);

    cnk_writer bytes;
    cnk_writer_growing(&bytes, 0);
    cnk_write_u8(&bytes, number);
    cnk_write_bytes(&bytes, question.p, question.len);

    cnk_testkit_relay_free(relay);
    relay->task = task;
    relay->replies = cnk_arena_alloc(&relay->arena, (count + 1) * sizeof *relay->replies);
    cnk_service_task_begin(task, NULL, next);
    if (bytes.error || !relay->replies) {
        cnk_writer_free(&bytes);
        cnk_service_task_end(task, CHRONIK_ENOMEM, NULL);
        return;
    }

    relay->open = 1;
    ask(relay, kit, self, &bytes);
    for (size_t i = 0; i < count; i++)
        if (nodes->at[i].who.node != self) ask(relay, kit, nodes->at[i].who.node, &bytes);
    cnk_writer_free(&bytes);
    count_down(relay);
}

void cnk_testkit_relay_free(testkit_relay *relay) {
    cnk_arena_free(&relay->arena);
    *relay = (testkit_relay){0};
}
