/* Lists and purges the deleted topics that can be restored. chronik-undo(7) explains the members.
 *
 * Owner: shard 0's thread. */
#include "node/manage/deleted.h"

#include "node/api/access.h"
#include "node/manage/tally.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

/* ---- listing -------------------------------------------------------------------------------------------------------- */

static void put_deleted(cnk_writer *w, const manage_tally *tally) {
    const cnk_meta_topic *topic = tally->topic;
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", topic->name);
    cnk_manage_put_id(w, "id", &topic->id);
    cnk_json_string(w, "user", topic->deleted->user);
    cnk_json_int(w, "deleted_ms", topic->deleted->deleted_ms);
    cnk_json_int(w, "until_ms", topic->deleted->until_ms);
    cnk_json_int(w, "partitions", topic->partition_count);
    cnk_json_int_or_null(w, "messages", tally->known, tally->messages);
    cnk_json_int_or_null(w, "bytes", tally->known, tally->bytes);
    cnk_json_object_end(w);
}

static void put_list(cnk_service_task *core) {
    manage_tally_task *t = cnk_rest_task_of(core);
    cnk_writer *w = &t->task.body;
    cnk_json_object(w, NULL);
    cnk_json_array(w, "topics");
    for (size_t i = 0; i < t->count; i++)
        if (!t->tallies[i].gone) put_deleted(w, &t->tallies[i]);
    cnk_json_array_end(w);
    cnk_rest_task_answer(&t->task, cnk_api_missing_close(&t->task.missing, "missing", 200, w));
}

/* The task's name, if it has one, chooses the topics. */
static void list(cnk_service_task *core) {
    manage_tally_task *t = cnk_rest_task_of(core);
    t->tallies = cnk_rest_task_array(&t->task, t->image->deleted_count + 1, sizeof *t->tallies);
    if (!t->tallies) {
        cnk_rest_task_end(&t->task, CHRONIK_ENOMEM, -1);
        return;
    }
    for (size_t i = t->image->deleted_count; i-- > 0;) {
        const cnk_meta_topic *topic = t->image->by_deletion[i];
        if (t->task.name[0] && strcmp(t->task.name, topic->name) != 0) continue;
        if (cnk_runtime_caller_sees(&t->task.caller, CNK_RESOURCE_TOPIC, cnk_text_of(topic->name)))
            t->tallies[t->count++] = cnk_manage_tally_of(topic);
    }
    cnk_manage_tally(t, put_list);
}

static int list_begin(rest_task *task, cnk_http_request *r) {
    char name[CNK_HTTP_TARGET_MAX];
    if (!cnk_http_parameter(r->query, "topic", name)) name[0] = '\0';
    if (strlen(name) > CNK_TOPIC_NAME_MAX) return cnk_http_refuse(r, 400, "a topic's name has at most 249 characters");
    memcpy(task->name, name, strlen(name) + 1);
    return cnk_manage_tally_begin(task, list);
}

int cnk_rest_deleted_get(cnk_http_request *r) {
    return cnk_rest_task_run(r, sizeof(manage_tally_task), NULL, list_begin);
}

/* ---- purging -------------------------------------------------------------------------------------------------------- */

typedef struct purge {
    manage_tally_task counting;
    cnk_uuid id; /* zero: all deleted topics of the name */
    cnk_purge_topics op;
} purge;

/* A topic that was restored or purged meanwhile is left out. */
static void purged(cnk_service_task *core) {
    purge *p = cnk_rest_task_of(core);
    rest_task *task = &p->counting.task;
    const cnk_purge_topic *end = p->op.topics + p->op.topic_count;
    size_t count = 0;
    for (const cnk_purge_topic *topic = p->op.topics; topic < end; topic++) {
        count += topic->error == 0;
        if (topic->error == 0 || topic->error == CHRONIK_EUNKNOWNTOPICID) continue;
        cnk_rest_task_end(task, topic->error, -1);
        return;
    }
    if (count == 0) {
        cnk_rest_task_fail(task, CHRONIK_EUNKNOWNTOPIC, CNK_REST_NOT_DELETED);
        return;
    }
    cnk_json_object(&task->body, NULL);
    cnk_json_array(&task->body, "purged");
    for (const cnk_purge_topic *topic = p->op.topics; topic < end; topic++)
        if (topic->error == 0) cnk_manage_put_id(&task->body, NULL, &topic->topic_id);
    cnk_json_array_end(&task->body);
    cnk_json_finish(&task->body);
    cnk_rest_task_answer(task, 200);
}

static void choose(cnk_service_task *core) {
    purge *p = cnk_rest_task_of(core);
    rest_task *task = &p->counting.task;
    const cnk_meta_image *image = p->counting.image;
    const cnk_meta_topic *topic;
    p->op = (cnk_purge_topics){.context = &task->caller.context, .timeout_ms = CNK_REST_CHANGE_MS};
    p->op.topics = cnk_rest_task_array(task, image->deleted_count + 1, sizeof *p->op.topics);
    if (!p->op.topics || task->missing.count > 0) {
        cnk_rest_task_fail(task, p->op.topics ? CHRONIK_ENOTCONTROLLER : CHRONIK_ENOMEM,
                           p->op.topics ? CNK_REST_NO_MAJORITY : "out of memory");
        return;
    }
    for (size_t it = 0; (topic = cnk_meta_deleted_next(image, cnk_text_of(task->name), &it));)
        if (cnk_uuid_is_zero(&p->id) || cnk_uuid_equal(&p->id, &topic->id))
            p->op.topics[p->op.topic_count++] =
                (cnk_purge_topic){.topic_id = topic->id, .deleted_ms = topic->deleted->deleted_ms};
    if (p->op.topic_count > 0)
        cnk_service_purge_topics(core, &p->op, purged);
    else
        purged(core);
}

/* A misspelt or empty parameter must not purge all topics of the name. */
static int purge_begin(rest_task *task, cnk_http_request *r) {
    cnk_uuid *id = &((purge *)task)->id;
    char text[CNK_HTTP_TARGET_MAX];
    if (r->query[0] &&
        (!cnk_http_parameter(r->query, "id", text) || cnk_uuid_parse(text, id) != 0 || cnk_uuid_is_zero(id)))
        return cnk_http_refuse(r, 400, CNK_REST_BAD_ID);
    cnk_rest_task_sign(task, r);
    return cnk_manage_tally_begin(task, choose);
}

int cnk_rest_purge(cnk_http_request *r) { return cnk_rest_task_run(r, sizeof(purge), NULL, purge_begin); }
