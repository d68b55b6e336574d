/* GET /admin/topics/{topic}/partitions and /admin/topics/{topic}/options. chronik-console(7) explains the members.
 *
 * The leaders are asked for offsets and for sizes at once, so that a silent one costs one deadline.
 *
 * Owner: shard 0's thread. */
#include "http/rest/admin_partitions.h"

#include <stdlib.h>

#include "http/rest/admin_status.h"
#include "node/api/task.h"
#include "node/client/description.h"
#include "node/manage/tally.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "search/indexer/indexer.h"
#include "search/query/query.h"

enum { BOUNDS, STABLE, STORED, AT_TIME, QUESTIONS }; /* to each partition */

typedef struct survey {
    rest_task task;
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
        known |= p->replicas[i] == s->task.rest->rt->identity.node_id;
    cnk_json_int_or_null(&s->task.body, "unindexed", known,
                         known ? (int64_t)cnk_indexer_unindexed(s->task.rest->searches->indexer, &key, all) : 0);
}

static void put_partition(survey *s, const cnk_meta_topic *topic, int32_t number) {
    const cnk_list_offsets_part *p = &s->offsets.parts[(size_t)number * s->questions];
    const cnk_describe_part *size = &s->sizes.parts[number];
    cnk_writer *w = &s->task.body;
    char why[CNK_FORWARD_WHY_BYTES];
    int error = size->error;
    int32_t node = size->route.leader.id;
    for (size_t i = 0; i < s->questions && !error; i++) {
        error = p[i].error;
        node = p[i].route.leader.id;
    }
    if (cnk_client_is_missing(error))
        cnk_api_missing_add(&s->task.missing, topic->name, number, node, cnk_rest_task_why(&s->task, error, node, why));
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", number);
    cnk_rest_put_placement(w, s->task.rest->rt->broker, topic, number);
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
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(s->task.shard), &s->topic_id);
    cnk_broker_describe_end(&s->sizes);
    if (!topic) {
        cnk_rest_task_end(&s->task, CHRONIK_EUNKNOWNTOPIC, -1);
        return;
    }
    cnk_json_object(&s->task.body, NULL);
    cnk_manage_put_id(&s->task.body, "id", &topic->id);
    cnk_json_array(&s->task.body, "partitions");
    for (size_t i = 0; i < s->sizes.part_count; i++) put_partition(s, topic, (int32_t)i);
    cnk_json_array_end(&s->task.body);
    cnk_rest_task_answer(&s->task, cnk_api_missing_close(&s->task.missing, "missing", 200, &s->task.body));
}

static void listed(cnk_service_task *t) { answered(CNK_CONTAINER(t, survey, listing)); }
static void described(cnk_service_task *t) { answered(CNK_CONTAINER(t, survey, describing)); }

static void ask(survey *s) {
    s->open = 2;
    s->listing = s->describing = cnk_service_task_inner(s->task.shard);
    cnk_service_list_offsets(&s->listing, &s->offsets, listed);
    cnk_service_describe(&s->describing, &s->sizes, described);
}

static int survey_begin(rest_task *task, cnk_http_request *r) {
    survey *s = (survey *)task;
    const cnk_meta_topic *topic = cnk_rest_task_topic(task, cnk_text_of(task->name));
    char at[CNK_HTTP_TARGET_MAX], *end;
    s->questions = cnk_http_parameter(r->query, "at", at) ? QUESTIONS : AT_TIME;
    const int64_t asked[QUESTIONS] = {CNK_OFFSET_BOUNDS, CNK_OFFSET_LATEST, CNK_OFFSET_EARLIEST_PENDING_UPLOAD,
                                      strtoll(at, &end, 10)};
    if (*end || asked[AT_TIME] < 0) return cnk_http_refuse(r, 400, "at must be a time in milliseconds since 1970");
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");
    const size_t count = (size_t)topic->partition_count;
    cnk_list_offsets_part *offsets = cnk_rest_task_array(task, count * s->questions, sizeof *offsets);
    cnk_describe_part *sizes = cnk_rest_task_array(task, count, sizeof *sizes);
    if (!offsets || !sizes) return cnk_http_refuse(r, 503, "out of memory");
    for (size_t i = 0; i < count; i++) {
        sizes[i].route = (cnk_route){.topic_id = topic->id, .partition = (int32_t)i};
        for (size_t q = 0; q < s->questions; q++)
            offsets[i * s->questions + q] =
                (cnk_list_offsets_part){.route = sizes[i].route, .leader_epoch = -1, .timestamp = asked[q]};
    }
    const cnk_context *user = cnk_rest_task_step(task, CNK_API_PATIENCE_MS);
    s->topic_id = topic->id;
    s->offsets = (cnk_list_offsets){
        .context = user, .read_committed = true, .parts = offsets, .part_count = count * s->questions};
    s->sizes = (cnk_describe){.context = user, .parts = sizes, .part_count = count};
    ask(s);
    return CNK_HTTP_LATER;
}

int cnk_rest_partitions_get(cnk_http_request *r) { return cnk_rest_task_run(r, sizeof(survey), NULL, survey_begin); }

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
    r->text = false;
    if (!cnk_meta_topic_by_name(cnk_shard_image(shard), r->name, strlen(r->name)))
        return cnk_http_refuse(r, 404, "there is no such topic");
    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "options");
    (void)cnk_broker_topic_configs(shard, &(cnk_context){0}, cnk_text_of(r->name), put_option, r->body);
    cnk_json_array_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}
