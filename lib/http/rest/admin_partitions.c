/* GET /admin/topics/{topic}/partitions and /admin/topics/{topic}/options.
 *
 * The leaders are asked for offsets and for sizes at once, so that a silent one costs one deadline.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <stdlib.h>

#include "node/client/description.h"
#include "node/admin_routes/tally.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "search/indexer/indexer.h"
#include "search/query/query.h"

enum { BOUNDS, STABLE, STORED, AT_TIME, QUESTIONS }; /* to each partition */

typedef struct survey {
    cnk_api_call call;
    cnk_uuid topic_id;
    cnk_list_offsets offsets;
    cnk_describe sizes;
    cnk_service_task listing, describing; /* both run at once, under one deadline */
    size_t questions, open;               /* open: operations under way */
} survey;

/* The index is each replica's own. */
static void put_unindexed(survey *s, const cnk_meta_topic *topic, const cnk_list_offsets_part *bounds) {
    const index_key key = {topic->id, bounds->route.partition};
    const cnk_meta_partition *p = &topic->partitions[key.partition];
    const cnk_offsets all = {bounds->start, bounds->offset};
    bool known = false;
    for (unsigned i = 0; i < p->replica_count && !bounds->error; i++)
        known |= p->replicas[i] == s->call.rt->identity.node_id;
    cnk_json_int_or_null(&s->call.body, "unindexed", known,
                         known ? (int64_t)cnk_indexer_unindexed(s->call.rest->searches->indexer, &key, all) : 0);
}

static void put_partition(survey *s, const cnk_meta_topic *topic, int32_t number) {
    const cnk_list_offsets_part *p = &s->offsets.parts[(size_t)number * s->questions];
    const cnk_describe_part *size = &s->sizes.parts[number];
    cnk_writer *w = &s->call.body;
    char why[CNK_FORWARD_WHY_BYTES];
    int error = size->error;
    int32_t node = size->route.leader.id;
    for (size_t i = 0; i < s->questions && !error; i++) {
        error = p[i].error;
        node = p[i].route.leader.id;
    }
    if (cnk_client_is_missing(error))
        cnk_api_missing_add(&s->call.missing, topic->name, number, node, cnk_api_why(&s->call, error, node, why));
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", number);
    cnk_rest_put_placement(w, s->call.rt->broker, topic, number);
    cnk_json_int_or_null(w, "start", !error, p[BOUNDS].start);
    cnk_json_int_or_null(w, "end", !error, p[BOUNDS].offset);
    cnk_json_int_or_null(w, "newest_ms", !error, p[BOUNDS].record_timestamp);
    cnk_json_int_or_null(w, "stable", !error, p[STABLE].offset);
    cnk_json_int_or_null(w, "stored_end", !error, p[STORED].offset);
    if (s->questions > AT_TIME)
        cnk_json_int_or_null(w, "offset_at", !error, p[p[AT_TIME].offset < 0 ? STABLE : AT_TIME].offset);
    if (topic->settings.searchable) put_unindexed(s, topic, p);
    cnk_json_int_or_null(w, "bytes", !error, (int64_t)size->bytes);
    cnk_json_object_end(w);
}

static void answered(survey *s) {
    if (--s->open > 0) return;
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(s->call.task.shard), &s->topic_id);
    cnk_broker_describe_end(&s->sizes);
    if (!topic) {
        cnk_api_end(&s->call, CHRONIK_EUNKNOWNTOPIC, -1);
        return;
    }
    cnk_json_object(&s->call.body, NULL);
    cnk_manage_put_id(&s->call.body, "id", &topic->id);
    cnk_json_array(&s->call.body, "partitions");
    for (size_t i = 0; i < s->sizes.part_count; i++) put_partition(s, topic, (int32_t)i);
    cnk_json_array_end(&s->call.body);
    cnk_api_answer(&s->call, cnk_api_missing_close(&s->call.missing, "missing", 200, &s->call.body));
}

static void listed(cnk_service_task *t) { answered(CNK_CONTAINER(t, survey, listing)); }
static void described(cnk_service_task *t) { answered(CNK_CONTAINER(t, survey, describing)); }

static void ask(survey *s) {
    s->open = 2;
    s->listing = s->describing = cnk_service_task_inner(s->call.task.shard);
    cnk_service_list_offsets(&s->listing, &s->offsets, listed);
    cnk_service_describe(&s->describing, &s->sizes, described);
}

static int survey_begin(cnk_api_call *call, cnk_http_request *r) {
    survey *s = (survey *)call;
    const cnk_meta_topic *topic = cnk_api_topic(call, call->name);
    const int64_t at = cnk_http_arg_number(r->arguments, "at", -1);
    s->questions = at >= 0 ? QUESTIONS : AT_TIME;
    const int64_t asked[QUESTIONS] = {CNK_OFFSET_BOUNDS, CNK_OFFSET_LATEST, CNK_OFFSET_EARLIEST_PENDING_UPLOAD, at};
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");
    const size_t count = (size_t)topic->partition_count;
    cnk_list_offsets_part *offsets = cnk_api_array(call, count * s->questions, sizeof *offsets);
    cnk_describe_part *sizes = cnk_api_array(call, count, sizeof *sizes);
    if (!offsets || !sizes) return cnk_http_refuse(r, 503, "out of memory");
    for (size_t i = 0; i < count; i++) {
        sizes[i].route = (cnk_route){.topic_id = topic->id, .partition = (int32_t)i};
        for (size_t q = 0; q < s->questions; q++)
            offsets[i * s->questions + q] =
                (cnk_list_offsets_part){.route = sizes[i].route, .leader_epoch = -1, .timestamp = asked[q]};
    }
    const cnk_context *user = cnk_api_context(call, CNK_API_PATIENCE_MS);
    s->topic_id = topic->id;
    s->offsets = (cnk_list_offsets){
        .context = user, .read_committed = true, .parts = offsets, .part_count = count * s->questions};
    s->sizes = (cnk_describe){.context = user, .parts = sizes, .part_count = count};
    ask(s);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_partitions_get = {.size = sizeof(survey), .run = survey_begin};

/* ---- options -------------------------------------------------------------------------------------------------------- */

static int put_option(void *arg, const cnk_config_row *row) {
    cnk_writer *w = arg;
    const bool own = row->source == CNK_SOURCE_TOPIC;
    const char *inherited = own ? row->inherited : row->value;
    if (w->error) return w->error;
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_bool(w, "own", own);
    cnk_json_string(w, "name", row->name);
    cnk_json_string(w, "value", row->sensitive ? NULL : row->value);
    cnk_json_string(w, "default", row->sensitive ? NULL : inherited);
    cnk_json_string(w, "description", row->doc);
    cnk_json_object_end(w);
    return 0;
}

int cnk_rest_topic_options_get(cnk_http_request *r) {
    cnk_shard *shard = cnk_api_of(r)->rt->shards[0].broker;
    if (!cnk_meta_topic_by_name(cnk_shard_image(shard), r->name, strlen(r->name)))
        return cnk_http_refuse(r, 404, "there is no such topic");
    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "options");
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);
    (void)cnk_broker_topic_configs(shard, &caller.context, cnk_text_of(r->name), put_option, r->body);
    cnk_json_array_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}
