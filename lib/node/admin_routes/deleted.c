/* Lists and purges the deleted topics that can be restored. chronik-http-reference(7) explains the members.
 *
 * Owner: shard 0's thread. */
#include "node/admin_routes/handlers.h"

#include "node/dispatch/access.h"
#include "node/admin_routes/tally.h"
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

static void put_list(cnk_service_task *task) {
    manage_tally_call *t = cnk_api_call_of(task);
    cnk_writer *w = &t->call.body;
    cnk_json_object(w, NULL);
    cnk_json_array(w, "topics");
    for (size_t i = 0; i < t->count; i++)
        if (!t->tallies[i].gone) put_deleted(w, &t->tallies[i]);
    cnk_json_array_end(w);
    cnk_api_answer(&t->call, cnk_api_missing_close(&t->call.missing, "missing", 200, w));
}

/* The call's name, if it has one, chooses the topics. */
static void list(cnk_service_task *task) {
    manage_tally_call *t = cnk_api_call_of(task);
    t->tallies = cnk_api_array(&t->call, t->image->deleted_count + 1, sizeof *t->tallies);
    if (!t->tallies) {
        cnk_api_end(&t->call, CHRONIK_ENOMEM, -1);
        return;
    }
    for (size_t i = t->image->deleted_count; i-- > 0;) {
        const cnk_meta_topic *topic = t->image->by_deletion[i];
        if (t->call.name[0] && strcmp(t->call.name, topic->name) != 0) continue;
        if (cnk_runtime_caller_sees(&t->call.caller, CNK_RESOURCE_TOPIC, cnk_text_of(topic->name)))
            t->tallies[t->count++] = cnk_manage_tally_of(topic);
    }
    cnk_manage_tally(t, put_list);
}

static int list_begin(cnk_api_call *call, cnk_http_request *r) {
    const char *name = cnk_http_arg_string(r->arguments, "topic");
    if (strlen(name) > CNK_TOPIC_NAME_MAX) return cnk_http_refuse(r, 400, "a topic's name has at most 249 characters");
    memcpy(call->name, name, strlen(name) + 1);
    return cnk_manage_tally_begin(call, list);
}

const cnk_api_handler cnk_manage_deleted_get = {
    .size = sizeof(manage_tally_call), .run = list_begin, .free = cnk_manage_tally_free};

/* ---- purging -------------------------------------------------------------------------------------------------------- */

typedef struct purge {
    manage_tally_call counting;
    cnk_uuid id; /* zero: all deleted topics of the name */
    cnk_purge_topics op;
} purge;

/* A topic that was restored or purged meanwhile is left out. */
static void purged(cnk_service_task *task) {
    purge *p = cnk_api_call_of(task);
    cnk_api_call *call = &p->counting.call;
    const cnk_purge_topic *end = p->op.topics + p->op.topic_count;
    size_t count = 0;
    for (const cnk_purge_topic *topic = p->op.topics; topic < end; topic++) {
        count += topic->error == 0;
        if (topic->error == 0 || topic->error == CHRONIK_EUNKNOWNTOPICID) continue;
        if (topic->error == CHRONIK_ETOPICAUTH && cnk_shard_is_restricted(&call->caller.context))
            cnk_api_refuse(call, 403, CNK_RESTRICTED_REFUSAL);
        else
            cnk_api_end(call, topic->error, -1);
        return;
    }
    if (count == 0) {
        cnk_api_fail(call, CHRONIK_EUNKNOWNTOPIC, CNK_MANAGE_NOT_DELETED);
        return;
    }
    cnk_json_object(&call->body, NULL);
    cnk_json_array(&call->body, "purged");
    for (const cnk_purge_topic *topic = p->op.topics; topic < end; topic++)
        if (topic->error == 0) cnk_manage_put_id(&call->body, NULL, &topic->topic_id);
    cnk_json_array_end(&call->body);
    cnk_json_finish(&call->body);
    cnk_api_answer(call, 200);
}

static void choose(cnk_service_task *task) {
    purge *p = cnk_api_call_of(task);
    cnk_api_call *call = &p->counting.call;
    const cnk_meta_image *image = p->counting.image;
    const cnk_meta_topic *topic;
    p->op = (cnk_purge_topics){.context = &call->caller.context, .timeout_ms = CNK_API_CHANGE_MS};
    p->op.topics = cnk_api_array(call, image->deleted_count + 1, sizeof *p->op.topics);
    if (!p->op.topics || call->missing.count > 0) {
        cnk_api_fail(call, p->op.topics ? CHRONIK_ENOTCONTROLLER : CHRONIK_ENOMEM,
                     p->op.topics ? CNK_MANAGE_NO_MAJORITY : "out of memory");
        return;
    }
    for (size_t it = 0; (topic = cnk_meta_deleted_next(image, cnk_text_of(call->name), &it));)
        if (cnk_uuid_is_zero(&p->id) || cnk_uuid_equal(&p->id, &topic->id))
            p->op.topics[p->op.topic_count++] =
                (cnk_purge_topic){.topic_id = topic->id, .deleted_ms = topic->deleted->deleted_ms};
    if (p->op.topic_count > 0)
        cnk_service_purge_topics(task, &p->op, purged);
    else
        purged(task);
}

/* An empty id must not purge all topics of the name. */
static int purge_begin(cnk_api_call *call, cnk_http_request *r) {
    cnk_uuid *id = &((purge *)call)->id;
    const cnk_text text = cnk_http_arg_text(r->arguments, "id");
    if (text.p && (cnk_uuid_parse(text.p, id) != 0 || cnk_uuid_is_zero(id)))
        return cnk_http_refuse(r, 400, CNK_MANAGE_BAD_ID);
    return cnk_manage_tally_begin(call, choose);
}

const cnk_api_handler cnk_manage_purge = {.size = sizeof(purge), .run = purge_begin, .free = cnk_manage_tally_free};
