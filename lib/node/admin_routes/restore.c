/* POST /admin/deleted-topics/{topic}/restore:
 *
 *     a trial ─► the figures ─► the groups to restart ─► the readers ─► the restore, unless it is a dry run ─► both lists again
 *
 * The figures come first, since retention may delete records as soon as the topic is back. A figure that is missing
 * prevents no restore. The broker's operation checks the rights, in the trial too.
 *
 * Kafka's consumers hold their positions by name. One that has read another topic of the name would go on from there, and
 * skip or repeat records, also if that topic was empty. So the groups that read such a name prevent the restore.
 * A consumer may join while the restore commits. The second lists find it, so that the response names it.
 *
 * Owner: shard 0's thread. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/core/broker.h"
#include "node/dispatch/host_request.h"
#include "node/admin_routes/handlers.h"
#include "node/admin_routes/tally.h"
#include "platform/base/json_writer.h"
#include "platform/base/map.h"
#include "platform/http/text.h"

enum { SETTINGS_MAX = 64 };
enum { DELETED, OTHER, TALLIES }; /* the other topic has the name now */
enum { BEFORE, AFTER, LISTINGS }; /* the commit */

typedef struct restore {
    manage_tally_call counting;
    cnk_restore_topic op;
    cnk_topic_setting settings[SETTINGS_MAX];
    bool dry_run, accept_skips;
    bool reused; /* another topic has had the name */
    manage_tally tallies[TALLIES];
    cnk_context asking; /* for the leaders and the coordinators */
    cnk_coord_topic topic, name;
    unsigned listing;
    cnk_group_list readers[LISTINGS];    /* the groups whose members read the name; only asked for if it is `reused` */
    cnk_group_list to_restart[LISTINGS]; /* the groups whose readers may have begun without the topic's offsets */
} restore;

/* ---- answers -------------------------------------------------------------------------------------------------------- */

/* A topic whose name only collides cannot be replaced, so it has no id here. */
static bool is_taken(const restore *s) {
    return s->op.error == CHRONIK_ETOPICEXISTS && !cnk_uuid_is_zero(&s->op.other_id);
}

static void refuse(restore *s) {
    const int error = s->op.error;
    const bool unknown = error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID;
    cnk_api_fail(&s->counting.call, unknown ? CHRONIK_EUNKNOWNTOPIC : error,
                 unknown                           ? CNK_MANAGE_NOT_DELETED
                 : error == CHRONIK_ENOTCONTROLLER ? CNK_MANAGE_NO_MAJORITY
                 : s->op.error_text[0]             ? s->op.error_text
                                                   : chronik_strerror(error));
}

static void refuse_as_taken(restore *s) {
    cnk_api_call *call = &s->counting.call;
    const manage_tally *other = &s->tallies[OTHER];
    char size[48] = "";
    if (other->known)
        snprintf(size, sizeof size, ", with %" PRId64 " record%s", other->messages, other->messages == 1 ? "" : "s");
    cnk_json_object(&call->body, NULL);
    cnk_json_stringf(&call->body, "error", "another topic has the name %s now%s; replace deletes it first", call->name,
                     size);
    cnk_manage_put_id(&call->body, "id", &s->op.other_id);
    cnk_json_int_or_null(&call->body, "messages", other->known, other->messages);
    cnk_json_finish(&call->body);
    cnk_api_host_cause(call->waiter, CHRONIK_ETOPICEXISTS);
    cnk_api_answer(call, 409);
}

/* Names the groups that the caller may see and that are not in `seen`. Returns the number of the others that are new. */
static int64_t put_list(cnk_api_call *call, const cnk_group_list *list, cnk_map *seen) {
    char why[CNK_FORWARD_WHY_BYTES];
    int64_t hidden = 0;
    for (const cnk_group_call *op = list->calls; op && op < list->calls + list->count; op++) {
        if (op->call.head.error)
            cnk_api_missing_add(&call->missing, CNK_COORD_GROUPS_TOPIC, op->partition, op->node,
                                cnk_api_why(call, op->call.head.error, op->node, why));

        for (size_t i = 0; i < op->call.ret_group_count; i++) {
            const cnk_text id = op->call.ret_groups[i].id;
            if (cnk_map_get_bytes(seen, id.p, id.len)) continue;
            (void)cnk_map_put_bytes(seen, id.p, id.len, call); /* without memory it may be named twice */

            if (cnk_runtime_caller_sees(&call->caller, CNK_RESOURCE_GROUP, id))
                cnk_json_text(&call->body, NULL, id);
            else
                hidden++;
        }
    }
    return hidden;
}

static void put_groups(cnk_api_call *call, const cnk_group_list *lists, const char *member, const char *hidden_member) {
    cnk_map seen = {0};
    int64_t hidden = 0;
    cnk_json_array(&call->body, member);
    for (unsigned i = 0; i < LISTINGS; i++) hidden += put_list(call, &lists[i], &seen);
    cnk_json_array_end(&call->body);

    if (hidden > 0) cnk_json_int(&call->body, hidden_member, hidden);
    cnk_map_free(&seen);
}

static void put_readers(restore *s) {
    put_groups(&s->counting.call, s->readers, "groups_reading", "hidden_groups_reading");
}

static void refuse_as_read(restore *s) {
    cnk_api_call *call = &s->counting.call;
    cnk_json_object(&call->body, NULL);
    cnk_json_string(
        &call->body, "error",
        "running consumers may hold positions of another topic of this name, and would skip or repeat records; "
        "stop these consumers first, or accept skips");
    put_readers(s);
    cnk_json_finish(&call->body);
    cnk_api_host_cause(call->waiter, CHRONIK_ESUBSCRIBED);
    cnk_api_answer(call, 409);
}

static void put_other_deletions(restore *s) {
    int64_t count = 0;
    for (size_t it = 0; cnk_meta_deleted_next(s->counting.image, s->op.name, &it);) count++;
    if (count > 1) cnk_json_int(&s->counting.call.body, "other_deletions", count - 1);
}

static void answer(restore *s) {
    cnk_api_call *call = &s->counting.call;
    const manage_tally *own = &s->tallies[DELETED], *other = &s->tallies[OTHER];
    cnk_writer *w = &call->body;
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", call->name);
    cnk_manage_put_id(w, "id", &s->op.topic_id);
    cnk_json_int(w, "partitions", own->topic->partition_count);
    cnk_json_int_or_null(w, "messages", own->known, own->messages);
    cnk_json_int_or_null(w, "expiring_messages", own->known, own->expiring_messages);
    put_groups(call, s->to_restart, "groups_to_restart", "hidden_groups_to_restart");
    if (s->reused) put_readers(s);
    put_other_deletions(s);
    if (!cnk_uuid_is_zero(&s->op.other_id)) {
        const bool known = other->known && cnk_uuid_equal(&other->topic->id, &s->op.other_id);
        cnk_manage_put_id(w, "replaced_id", &s->op.other_id);
        cnk_json_int_or_null(w, "replaced_messages", known, other->messages);
        cnk_json_int_or_null(w, "replaced_end_offset_sum", known, other->end_offset_sum);
        if (other->topic && other->topic->restored_ms)
            cnk_json_int(w, "replaced_restored_ms", other->topic->restored_ms);
    }
    call->missing.partial = true;
    cnk_api_answer(call, cnk_api_missing_close(&call->missing, "missing", 200, w));
}

/* ---- steps ---------------------------------------------------------------------------------------------------------- */

static void list_to_restart(restore *s);

static void finish(restore *s) {
    if (is_taken(s))
        refuse_as_taken(s);
    else if (s->op.error == CHRONIK_ESUBSCRIBED)
        refuse_as_read(s);
    else if (s->op.error)
        refuse(s);
    else
        answer(s);

    for (unsigned i = 0; i < LISTINGS; i++) {
        cnk_request_group_list_end(&s->to_restart[i]);
        cnk_request_group_list_end(&s->readers[i]);
    }
}

static void restored(cnk_service_task *task) {
    restore *s = cnk_api_call_of(task);
    if (s->op.error) {
        finish(s);
        return;
    }

    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_shard_image(task->shard), &s->op.topic_id);
    s->reused |= topic && topic->name_floor > 0;
    s->listing = AFTER;
    list_to_restart(s);
}

/* The topic is back, so a failure only makes the response incomplete. */
static void listed_again(cnk_service_task *task) {
    restore *s = cnk_api_call_of(task);
    if (task->error) cnk_api_missing_add(&s->counting.call.missing, NULL, -1, -1, chronik_strerror(task->error));
    finish(s);
}

/* A coordinator that does not answer may have readers too. */
static int check_readers(restore *s) {
    int error = 0;
    for (size_t n = 0; n < s->readers[BEFORE].count; n++) {
        if (s->readers[BEFORE].calls[n].call.ret_group_count > 0) return CHRONIK_ESUBSCRIBED;
        if (s->readers[BEFORE].calls[n].call.head.error) error = CHRONIK_ECOORDINATORUNAVAILABLE;
    }
    if (error)
        snprintf(s->op.error_text, sizeof s->op.error_text,
                 "a coordinator does not answer, so running consumers may skip records; try again, or accept skips");
    return error;
}

static void carry_out(cnk_service_task *task) {
    restore *s = cnk_api_call_of(task);
    s->op.validate_only = false;
    if (task->error) s->op.error = task->error;
    if (!s->op.error && !s->dry_run && !s->accept_skips) s->op.error = check_readers(s);
    if (s->dry_run || s->op.error)
        finish(s);
    else
        cnk_service_restore_topic(task, &s->op, restored);
}

/* Returns the context for the next step, with a deadline of its own. */
static const cnk_context *as_broker(restore *s) {
    s->asking = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER,
                              .deadline_ns = cnk_api_context(&s->counting.call, CNK_API_PATIENCE_MS)->deadline_ns};
    return &s->asking;
}

static void groups_listed(cnk_group_list *list) { cnk_service_task_end(list->arg, 0, NULL); }

static void list_groups(restore *s, cnk_group_list *list, cnk_coord_topic *chosen_by, cnk_service_step *next) {
    cnk_api_call *call = &s->counting.call;
    *list = (cnk_group_list){.done = groups_listed, .arg = &call->task, .chosen_by = chosen_by};
    cnk_service_task_begin(&call->task, NULL, next);
    const int rc = cnk_request_group_list(call->task.shard, as_broker(s), &call->arena, list);
    if (rc) cnk_service_task_end(&call->task, rc, NULL);
}

static void list_readers(cnk_service_task *task) {
    restore *s = cnk_api_call_of(task);
    cnk_service_step *next = s->listing == BEFORE ? carry_out : listed_again;
    s->name = (cnk_coord_topic){.name = s->op.name};
    if (s->reused && !task->error)
        list_groups(s, &s->readers[s->listing], &s->name, next);
    else
        next(task);
}

static void list_to_restart(restore *s) { list_groups(s, &s->to_restart[s->listing], &s->topic, list_readers); }

/* A topic that has had the name and is gone has left a name_floor. */
static void counted(cnk_service_task *task) {
    restore *s = cnk_api_call_of(task);
    if (s->op.error) {
        refuse_as_taken(s);
        return;
    }
    s->reused = !cnk_uuid_is_zero(&s->op.other_id) || s->tallies[DELETED].topic->name_floor > 0;
    s->topic = (cnk_coord_topic){.name = s->op.name, .id = s->op.topic_id};
    list_to_restart(s);
}

/* A user who may not describe the other topic does not learn its size. */
static void count(restore *s) {
    manage_tally_call *t = &s->counting;
    const bool sees = cnk_runtime_caller_sees(&t->call.caller, CNK_RESOURCE_TOPIC, s->op.name);
    s->tallies[OTHER] = cnk_manage_tally_of(sees ? cnk_meta_topic_by_id(t->image, &s->op.other_id) : NULL);
    t->tallies = s->op.error ? &s->tallies[OTHER] : s->tallies;
    t->count = (size_t)(!s->op.error) + (s->tallies[OTHER].topic != NULL);
    cnk_manage_tally(t, counted);
}

static void tried(cnk_service_task *task) {
    restore *s = cnk_api_call_of(task);
    manage_tally_call *t = &s->counting;
    manage_tally *own = &s->tallies[DELETED];
    cnk_manage_tally_refresh(t);
    *own = cnk_manage_tally_of(cnk_meta_deleted_by_id(t->image, &s->op.topic_id));
    if (!s->op.error)
        s->op.error = own->topic ? cnk_manage_tally_limit(t, own, s->settings, s->op.setting_count) : CHRONIK_EAGAIN;
    if (s->op.error && !is_taken(s))
        refuse(s);
    else
        count(s);
}

static void try_out(cnk_service_task *task) {
    cnk_service_restore_topic(task, &((restore *)cnk_api_call_of(task))->op, tried);
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

static bool is_set(const cnk_json_value *asked, const char *name) {
    const cnk_json_value *v = asked ? cnk_json_member(asked, name) : NULL;
    return v && v->type == CNK_JSON_TRUE;
}

/* Returns NULL, or what is wrong. */
static const char *take_config(restore *s, const cnk_json_value *config) {
    if (config->count > SETTINGS_MAX) return "config has more than 64 options";
    for (const cnk_json_value *v = config->first; v; v = v->next) {
        if (v->type == CNK_JSON_OBJECT || v->type == CNK_JSON_ARRAY)
            return "an option needs a string, a number or null";
        const bool removes =
            v->type == CNK_JSON_NULL || (v->type == CNK_JSON_STRING && cnk_text_is(v->text, "default"));
        s->settings[s->op.setting_count++] =
            (cnk_topic_setting){v->name, removes                     ? (cnk_text){NULL, 0}
                                         : v->type == CNK_JSON_TRUE  ? cnk_text_of("true")
                                         : v->type == CNK_JSON_FALSE ? cnk_text_of("false")
                                                                     : v->text};
    }
    return NULL;
}

static int restore_begin(cnk_api_call *call, cnk_http_request *r) {
    restore *s = (restore *)call;
    const cnk_json_value *id = call->asked ? cnk_json_member(call->asked, "id") : NULL;
    const cnk_json_value *config = call->asked ? cnk_json_member(call->asked, "config") : NULL;
    s->dry_run = is_set(call->asked, "dry_run");
    s->accept_skips = is_set(call->asked, "accept_skips");
    s->op = (cnk_restore_topic){.context = &call->caller.context,
                                .timeout_ms = CNK_API_CHANGE_MS,
                                .name = cnk_text_of(call->name),
                                .replace = is_set(call->asked, "replace"),
                                .settings = s->settings,
                                .validate_only = true};
    const char *why = config ? take_config(s, config) : NULL;
    if (id && (cnk_uuid_parse(id->text.p, &s->op.topic_id) != 0 || cnk_uuid_is_zero(&s->op.topic_id)))
        why = CNK_MANAGE_BAD_ID;
    if (why) return cnk_http_refuse(r, 400, why);
    return cnk_manage_tally_begin(call, try_out);
}

const cnk_api_handler cnk_manage_restore_post = {
    .size = sizeof(restore), .run = restore_begin, .free = cnk_manage_tally_free};
