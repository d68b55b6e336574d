/* GET /topics and /topics/T of Confluent's REST Proxy, version 2 (N19). They answer from the metadata of the call's shard. */
#include "broker/core/broker.h"
#include "http/gateway/handlers.h"
#include "http/gateway/proxy.h"
#include "platform/base/json_writer.h"
#include "replication/meta/link_topic.h"
#include "schemas/registry/call.h"

enum { NO_TOPIC = 40401 };

static void list_topics(cnk_api_call *call) {
    const cnk_view view = cnk_shard_view_of(call->task.shard, &call->caller.context);
    size_t it = 0;
    cnk_json_array(&call->body, NULL);
    for (const cnk_meta_topic *t; (t = cnk_shard_view_next(&view, &it));)
        if (!t->internal) cnk_json_string(&call->body, NULL, t->name);
    cnk_json_array_end(&call->body);
    cnk_api_answer(call, 200);
}

static void put_partition(cnk_api_call *call, int32_t number, const cnk_meta_partition *p) {
    const int32_t leader = cnk_leader_of(p->leader).id;
    cnk_writer *w = &call->body;
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", number);
    cnk_json_int(w, "leader", leader);
    cnk_json_array(w, "replicas");
    for (size_t i = 0; i < p->replica_count; i++) {
        cnk_json_object(w, NULL);
        cnk_json_int(w, "broker", p->replicas[i]);
        cnk_json_bool(w, "leader", p->replicas[i] == leader);
        cnk_json_bool(w, "in_sync", cnk_shard_in_sync(call->task.shard, p, p->replicas[i]));
        cnk_json_object_end(w);
    }
    cnk_json_array_end(w);
    cnk_json_object_end(w);
}

static void describe_topic(cnk_api_call *call) {
    cnk_writer *w = &call->body;
    const cnk_meta_topic *t = cnk_api_topic(call, call->name);
    if (!t) {
        cnk_registry_error_put(w, NO_TOPIC, "there is no such topic");
        cnk_api_answer(call, 404);
        return;
    }
    const bool shows_options = cnk_shard_may(&call->caller.context, CNK_RIGHT_DESCRIBE_CONFIGS, t) == 0;
    cnk_json_object(w, NULL);
    cnk_json_string(w, "name", t->name);
    cnk_json_object(w, "configs");
    for (size_t i = 0; shows_options && i < t->config_count; i++) {
        if (cnk_meta_is_link_option(t->configs[i].name)) continue;
        if (cnk_shard_hides_option(&call->caller.context, t, t->configs[i].name)) continue;
        cnk_json_key_text(w, cnk_text_of(t->configs[i].name));
        cnk_json_string(w, NULL, t->configs[i].value);
    }
    cnk_json_object_end(w);
    cnk_json_array(w, "partitions");
    for (int32_t i = 0; i < t->partition_count; i++) put_partition(call, i, &t->partitions[i]);
    cnk_json_array_end(w);
    cnk_json_finish(w);
    cnk_api_answer(call, 200);
}

static void begin(cnk_api_call *call, const cnk_http_request *r) {
    (void)r;
    if (call->name[0])
        describe_topic(call);
    else
        list_topics(call);
}

const cnk_api_handler cnk_gateway_proxy_topics_handler = {.size = sizeof(cnk_api_call), .begin = begin};
