/* StreamsGroupHeartbeat (KIP-1071): a member joins with its topology, reports its tasks, learns its assignment, or leaves.
 *
 * If internal topics are missing, the handler creates them with the client's rights and quotas. The answer waits for that,
 * for a short time, so that its status can name a failure. Such a group has no tasks, so no work waits behind it. */
#include <stdio.h>

#include "broker/coord/streams_request.h"
#include "broker/kafka/assignments.h"

#define CREATE_WAIT_MS 1000
#define CREATE_TOPICS_MAX 100 /* for one heartbeat */

typedef cnk_streams_group_heartbeat_request request;
typedef cnk_streams_group_heartbeat_response response;

typedef struct heartbeat_state {
    cnk_kafka_groups groups;
    request in;
    cnk_streams_heartbeat beat;
    cnk_copier memory;
    cnk_create_topics create;
    char failure[CNK_STREAMS_DETAIL_BYTES];
} heartbeat_state;

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static void fill_endpoints(heartbeat_state *s, response *out) {
    CNK_KAFKA_ITEMS(&s->memory, out->partitions_by_user_endpoint, s->beat.ret.endpoint_count);
    for (int32_t i = 0; i < out->partitions_by_user_endpoint.count; i++) {
        const cnk_streams_endpoint *from = &s->beat.ret.endpoints[i];
        cnk_streams_group_heartbeat_response_endpoint_to_partitions *to = &out->partitions_by_user_endpoint.items[i];
        to->user_endpoint.host = cnk_kafka_string_from(from->host);
        to->user_endpoint.port = from->port;
        CNK_KAFKA_NUMBERED(&s->memory, to->active_partitions, topic, from->active);
        CNK_KAFKA_NUMBERED(&s->memory, to->standby_partitions, topic, from->standby);
    }
}

static void fill_tasks(heartbeat_state *s, response *out) {
    CNK_KAFKA_NUMBERED(&s->memory, out->active_tasks, subtopology_id, s->beat.ret.tasks[CNK_TASK_ACTIVE]);
    CNK_KAFKA_NUMBERED(&s->memory, out->standby_tasks, subtopology_id, s->beat.ret.tasks[CNK_TASK_STANDBY]);
    out->warmup_tasks.count = 0;
}

static int answer(cnk_kafka_request *r) {
    heartbeat_state *s = r->op;
    const cnk_group_request *call = &s->groups.calls[0].call;
    cnk_streams_group_heartbeat_response_status status[CNK_STREAMS_STATUSES];
    response out;
    cnk_kafka_defaults(cnk_streams_group_heartbeat_response_message.root, &out);
    out.error_code = cnk_kafka_group_error(call->head.error);
    out.error_message = cnk_kafka_string_from(call->ret_message);
    if (out.error_code) return cnk_kafka_answer(r, &out);
    out.member_id = s->in.member_id;
    out.member_epoch = call->ret_generation;
    if (call->generation < 0) return cnk_kafka_answer(r, &out);
    const cnk_group_settings settings = cnk_meta_group_settings(cnk_kafka_request_view(r).image, call->head.key);
    out.heartbeat_interval_ms = call->heartbeat.ret_interval_ms;
    out.task_offset_interval_ms = settings.task_offset_interval_ms;
    out.acceptable_recovery_lag = settings.recovery_lag;
    out.endpoint_information_epoch = s->beat.ret.endpoint_epoch;
    out.status.items = status;
    for (int code = 0; code < CNK_STREAMS_STATUSES; code++) {
        if (s->beat.ret.status[code].p == NULL) continue;
        status[out.status.count].status_code = (int8_t)code;
        status[out.status.count++].status_detail = cnk_kafka_string_from(s->beat.ret.status[code]);
    }
    if (call->heartbeat.ret_has_assignment) fill_tasks(s, &out);
    if (s->beat.ret.endpoints) fill_endpoints(s, &out);
    return s->memory.error ? s->memory.error : cnk_kafka_answer(r, &out);
}

/* ---- internal topics -------------------------------------------------------------------------------------------- */

static void note_failure(heartbeat_state *s, cnk_text topic, const char *reason) {
    snprintf(s->failure, sizeof s->failure, "Internal topic %.*s cannot be created: %s", (int)topic.len, topic.p,
             reason);
    s->beat.ret.status[CNK_STREAMS_MISSING_INTERNAL] = cnk_text_of(s->failure);
}

/* Another member may have been faster. After a timeout, the topic may still appear. */
static void note_results(cnk_kafka_request *r, heartbeat_state *s) {
    for (size_t i = 0; i < s->create.topic_count; i++) {
        const cnk_create_topic *t = &s->create.topics[i];
        if (t->error == 0)
            cnk_kafka_changed(r, CNK_RESOURCE_TOPIC, t->name, (cnk_text){NULL, 0});
        else if (t->error != CHRONIK_ETOPICEXISTS && t->error != CHRONIK_ETIMEDOUT)
            note_failure(s, t->name, t->error_text[0] ? t->error_text : chronik_strerror(t->error));
    }
}

static void created(cnk_create_topics *op) {
    cnk_kafka_request *r = op->arg;
    note_results(r, r->op);
    cnk_kafka_request_finish(r, answer(r));
}

static void cancel(cnk_kafka_request *r) { cnk_broker_create_topics_cancel(&((heartbeat_state *)r->op)->create); }

static void add_topic(heartbeat_state *s, const cnk_topology_topic *topic) {
    cnk_topic_setting *settings = cnk_copier_array(&s->memory, topic->configs.count, sizeof *settings);
    if (settings == NULL) return;
    for (size_t i = 0; i < topic->configs.count; i++)
        settings[i] = (cnk_topic_setting){topic->configs.at[i].key, topic->configs.at[i].value};
    s->create.topics[s->create.topic_count++] =
        (cnk_create_topic){.name = topic->name,
                           .partitions = topic->size->partitions,
                           .replication = (int16_t)(topic->replication ? topic->replication : -1),
                           .settings = settings,
                           .setting_count = topic->configs.count};
}

static bool create_missing(cnk_kafka_request *r) {
    heartbeat_state *s = r->op;
    const cnk_topology *t = s->beat.ret.incomplete;
    if (t == NULL || s->groups.calls[0].call.head.error) return false;
    s->create = (cnk_create_topics){.context = &r->context, .timeout_ms = CREATE_WAIT_MS, .done = created, .arg = r};
    s->create.topics = cnk_copier_array(&s->memory, CREATE_TOPICS_MAX, sizeof *s->create.topics);
    for (size_t i = 0; i < t->names.count && s->create.topic_count < CREATE_TOPICS_MAX; i++) {
        if (t->sizes[i].missing == NULL) continue;
        if (cnk_kafka_may_create(r, cnk_kafka_string_from(t->names.at[i])))
            add_topic(s, t->sizes[i].missing);
        else
            note_failure(s, t->names.at[i], "this user needs the right CREATE on it.");
    }
    if (s->create.topic_count == 0) return false;
    r->cancel = cancel;
    const int code = cnk_broker_create_topics(cnk_kafka_request_shard(r), &s->create);
    if (code == CNK_DONE) note_results(r, s);
    if (code < 0) note_failure(s, s->create.topics[0].name, chronik_strerror(code));
    return code == CNK_PENDING;
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

static void *tasks_alloc(heartbeat_state *s, size_t count, size_t size) {
    if (count > CNK_TOPOLOGY_TASKS_MAX && s->memory.error == 0)
        s->memory.error = cnk_kafka_too_many(s->groups.request, CNK_TOPOLOGY_TASKS_MAX);
    return s->memory.error ? NULL : cnk_copier_array(&s->memory, count, size);
}

static cnk_assignment tasks_of(heartbeat_state *s, const cnk_streams_group_heartbeat_request_task_ids *ids,
                               int32_t count) {
    size_t total = 0;
    for (int32_t n = 0; n < count; n++) total += (size_t)ids[n].partitions.count;
    cnk_assignment set = {count < 0 ? NULL : tasks_alloc(s, total, sizeof *set.at), 0};
    for (int32_t n = 0; set.at && n < count; n++) {
        const cnk_uuid key = cnk_topology_key(cnk_kafka_text_of(ids[n].subtopology_id));
        for (int32_t i = 0; i < ids[n].partitions.count; i++)
            set.at[set.count++] = (cnk_assigned){key, ids[n].partitions.items[i], 0};
    }
    return set;
}

static cnk_task_offsets offsets_of(heartbeat_state *s, const cnk_streams_group_heartbeat_request_task_offset *from,
                                   int32_t count) {
    cnk_task_offsets list = {count < 0 ? NULL : tasks_alloc(s, (size_t)count, sizeof *list.at), 0};
    for (int32_t i = 0; list.at && i < count; i++)
        list.at[list.count++] = (cnk_task_offset){
            {cnk_topology_key(cnk_kafka_text_of(from[i].subtopology_id)), from[i].partition, 0}, from[i].offset};
    return list;
}

static cnk_streams_process process_of(heartbeat_state *s) {
    const request *in = &s->in;
    cnk_streams_process p = {.id = cnk_kafka_text_of(in->process_id)};
    if (in->user_endpoint.count > 0) {
        p.host = cnk_kafka_text_of(in->user_endpoint.items->host);
        p.port = in->user_endpoint.items->port;
    }
    if (in->client_tags.count >= 0)
        p.tags.at = cnk_copier_array(&s->memory, (size_t)in->client_tags.count, sizeof *p.tags.at);
    for (int32_t i = 0; p.tags.at && i < in->client_tags.count; i++)
        p.tags.at[p.tags.count++] = (cnk_key_value){cnk_kafka_text_of(in->client_tags.items[i].key),
                                                    cnk_kafka_text_of(in->client_tags.items[i].value)};
    return p;
}

/* The coordinator stores the structure as version 0 encodes it. */
static cnk_text topology_of(heartbeat_state *s) {
    cnk_kafka_message message = cnk_streams_group_heartbeat_request_message;
    const cnk_kafka_field *field = message.root->fields;
    cnk_writer w;
    while (field->offset != offsetof(request, topology)) field++;
    message.root = field->sub;
    cnk_writer_growing(&w, 0);
    if (s->memory.error == 0) s->memory.error = cnk_kafka_encode(&message, 0, s->in.topology.items, &w);
    const cnk_text bytes = cnk_copier_text(&s->memory, (cnk_text){(const char *)w.data, w.len});
    cnk_writer_free(&w);
    return bytes;
}

/* The coordinator refuses a topology that cannot be read. */
static int check_rights(cnk_kafka_request *r, heartbeat_state *s) {
    if (!cnk_kafka_may_group(r, cnk_kafka_text_of(s->in.group_id))) return CHRONIK_EGROUPAUTH;
    const cnk_topology *t = cnk_topology_read(s->beat.topology, &s->memory);
    return t == NULL || cnk_kafka_may_describe_all(r, t->names) ? 0 : CHRONIK_ETOPICAUTH;
}

static void collect(cnk_kafka_request *r, heartbeat_state *s, cnk_group_request *call) {
    const request *in = &s->in;
    cnk_streams_heartbeat *h = call->more = &s->beat;
    call->generation = in->member_epoch;
    call->member_id = cnk_kafka_text_of(in->member_id);
    call->instance_id = cnk_kafka_text_of(in->instance_id);
    call->heartbeat.rack = cnk_kafka_text_of(in->rack_id);
    call->rebalance_timeout_ms = in->rebalance_timeout_ms;
    h->endpoint_epoch = in->endpoint_information_epoch;
    h->shutdown = in->shutdown_application;
    h->process = process_of(s);
    if (in->topology.count > 0) h->topology = topology_of(s);
    if (h->topology.p && r->context.asker) call->head.error = check_rights(r, s);
    h->owned[CNK_TASK_ACTIVE] = tasks_of(s, in->active_tasks.items, in->active_tasks.count);
    h->owned[CNK_TASK_STANDBY] = tasks_of(s, in->standby_tasks.items, in->standby_tasks.count);
    h->owned[CNK_TASK_WARMUP] = tasks_of(s, in->warmup_tasks.items, in->warmup_tasks.count);
    h->offsets[CNK_TASK_OFFSET] = offsets_of(s, in->task_offsets.items, in->task_offsets.count);
    h->offsets[CNK_TASK_END_OFFSET] = offsets_of(s, in->task_end_offsets.items, in->task_end_offsets.count);
}

int cnk_kafka_handle_streams_group_heartbeat(cnk_kafka_request *r) {
    heartbeat_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code == 0) code = cnk_kafka_groups_alloc(r, &s->groups, 1, answer);
    if (code == 0)
        code = cnk_kafka_heartbeat_begin(r, CNK_GROUP_STREAMS, s->in.group_id, NULL, -1, &s->groups.calls[0].call);
    if (code) return code;
    s->memory.arena = &r->arena;
    s->groups.goes_on = create_missing;
    collect(r, s, &s->groups.calls[0].call);
    return s->memory.error ? s->memory.error : cnk_kafka_groups_start(r, &s->groups);
}
