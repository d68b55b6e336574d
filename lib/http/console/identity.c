/* See pages.h. */
#include "http/console/pages.h"

#include "node/admin_routes/tally.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "replication/meta/deleted.h"
#include "replication/meta/schedule_topic.h"

int cnk_console_identity(cnk_http_request *r) {
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);

    const cnk_view view = cnk_shard_view_of(cnk_api_of(r)->rt->shards[0].broker, &caller.context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, cnk_text_of(r->name), NULL);
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");

    cnk_json_object(r->body, NULL);
    cnk_manage_put_id(r->body, "id", &topic->id);
    cnk_json_int(r->body, "partitions", topic->partition_count);
    cnk_json_bool(r->body, "schedules", topic->settings.schedules);
    if (topic->settings.schedules) cnk_json_string(r->body, "target", cnk_meta_schedule_target_name(topic).p);
    cnk_json_bool(r->body, "only_compacted", !topic->settings.delete_);
    cnk_json_finish(r->body);
    return 200;
}

int cnk_console_schedules(cnk_http_request *r) {
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);

    const cnk_shard *shard = cnk_api_of(r)->rt->shards[0].broker;
    const cnk_meta_image *image = cnk_shard_image(shard);
    const cnk_view view = cnk_shard_view_of(shard, &caller.context);
    const cnk_meta_topic *topic;

    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "scheduling_topics");
    for (size_t it = 0; (topic = cnk_meta_schedule_next(image, cnk_text_of(r->name), &it)) != NULL;)
        if (cnk_shard_view_topic(&view, cnk_text_of(topic->name), NULL)) cnk_json_string(r->body, NULL, topic->name);
    cnk_json_array_end(r->body);

    cnk_json_array(r->body, "deleted_ids");
    for (size_t it = 0; (topic = cnk_meta_deleted_next(image, cnk_text_of(r->name), &it)) != NULL;)
        if (topic->settings.schedules) cnk_manage_put_id(r->body, NULL, &topic->id);
    cnk_json_array_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}
