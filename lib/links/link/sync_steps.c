/* The means that all steps of a round share. The last of a round's steps ends it, and every way out leads there.
 *
 * Owner: shard 0. */
#include <stdarg.h>
#include <stdio.h>

#include "links/link/sync_round.h"
#include "platform/base/json_writer.h"

enum { HURRIED_CALL_MS = 1000 };

static void skip_to_last(cnk_sync *s) {
    while (s->round.steps[1]) s->round.steps++;
}

static void take_next(cnk_sync *s) {
    cnk_sync_step *step = s->round.steps[0];
    if (s->round.steps[1]) s->round.steps++;
    cnk_sync_release(s);
    step(s);
}

static void on_step(cnk_service_task *task) {
    cnk_sync *s = CNK_CONTAINER(task, cnk_sync, task);
    if (s->interrupted) skip_to_last(s);
    (s->interrupted ? take_next : s->step)(s);
}

cnk_service_step *cnk_sync_then(cnk_sync *s, cnk_sync_step *step) {
    s->step = step;
    s->context.deadline_ns = cnk_shard_now_ns(s->link->shard) + CNK_SYNC_CALL_MS * UINT64_C(1000000);
    cnk_service_task_limit(&s->task, INT64_C(4) * CNK_SYNC_CALL_MS);
    return on_step;
}

void cnk_sync_continue(cnk_sync *s) {
    cnk_service_task_begin(&s->task, NULL, cnk_sync_then(s, take_next));
    cnk_service_task_end(&s->task, 0, NULL);
}

void cnk_sync_finish(cnk_sync *s) {
    skip_to_last(s);
    cnk_sync_continue(s);
}

/* The source of promoted topics may have been shut down, which is no problem. */
void cnk_sync_give_up(cnk_sync *s, const char *format, ...) {
    char text[CNK_LINK_REASON_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (s->round.promotes) {
        cnk_sync_wait_clear(s);
        cnk_sync_wait_for(s, "%s", text);
    } else if (s->round.follows && !s->round.only_compares) {
        cnk_link_duty_note(s->duty, "sync", "%s", text);
    }
    s->round.given_up = true;
    cnk_sync_finish(s);
}

void cnk_sync_wait_for(cnk_sync *s, const char *format, ...) {
    enum { REASONS_MAX = 10 };
    char text[CNK_LINK_REASON_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (s->promotion.waiting_count++ < REASONS_MAX) cnk_json_string(&s->promotion.waiting, NULL, text);
}

void cnk_sync_wait_clear(cnk_sync *s) {
    cnk_sync_clear(&s->promotion.waiting);
    s->promotion.waiting_count = 0;
}

void cnk_sync_release(cnk_sync *s) {
    if (s->release) s->release(s);
    s->release = NULL;
}

void *cnk_sync_array(cnk_sync *s, size_t count, size_t size) {
    void *array = count <= CNK_SYNC_ROUND_BYTES / size ? cnk_arena_alloc(&s->arena, count ? count * size : 1) : NULL;
    if (array) return memset(array, 0, count * size);
    cnk_sync_give_up(s,
                     "Memory is short, or the source's partitions, groups and ACLs need over %d MiB. Split the link.",
                     CNK_SYNC_ROUND_BYTES >> 20);
    return NULL;
}

const char *cnk_sync_copy(cnk_sync *s, cnk_text text) {
    char *copy = cnk_sync_array(s, text.len + 1, 1);
    return copy ? memcpy(copy, text.p, text.len) : NULL;
}

cnk_sync_partition *cnk_sync_partition_of(const cnk_sync *s, cnk_text topic, int32_t number) {
    const cnk_sync_topic *t = cnk_map_get_bytes(&s->round.by_name, topic.p, topic.len);
    return t && number >= 0 && number < t->meta->partition_count ? &t->partitions[number] : NULL;
}

/* A group that has moved is usually ahead here, so the commit that is furthest behind tells most. */
void cnk_sync_tell_difference(const cnk_sync_group *g, char text[CNK_LINK_REASON_BYTES]) {
    const cnk_sync_commit *told = NULL;
    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++)
        if (c->offset >= 0 && c->local >= 0 && c->local != c->offset &&
            (!told || c->local - c->offset < told->local - told->offset))
            told = c;
    text[0] = '\0';
    if (told)
        snprintf(text, CNK_LINK_REASON_BYTES, " In partition %d of %s it is at %lld here, and at %lld at the source.",
                 (int)told->partition->number, told->partition->topic->meta->name, (long long)told->local,
                 (long long)told->offset);
}

static void on_response(cnk_kclient_call *call) {
    cnk_sync *s = call->arg;
    if (call->status == 0) {
        s->response = call->response;
        s->kept = cnk_kclient_keep(s->link->client);
    }
    snprintf(s->why, sizeof s->why, "%s", call->why);
    cnk_service_task_end(&s->task, call->status, s->why);
}

static void cancel_request(cnk_service_task *task) {
    cnk_sync *s = CNK_CONTAINER(task, cnk_sync, task);
    cnk_kclient_cancel(s->link->client, &s->call);
    snprintf(s->why, sizeof s->why, "it does not answer in time");
    cnk_service_task_end(task, CHRONIK_ETIMEDOUT, s->why);
}

void cnk_sync_ask(cnk_sync *s, cnk_kclient_call how, const cnk_kafka_message *message, const void *request,
                  cnk_sync_step *step) {
    cnk_kclient_response_free(s->kept);
    s->response = s->kept = NULL;
    s->called_ms = cnk_sync_now_ms(s);
    s->call = how;
    s->call.done = on_response;
    s->call.arg = s;
    cnk_service_task_begin(&s->task, cancel_request, cnk_sync_then(s, step));
    if (message)
        cnk_kclient_send(s->link->client, &s->call, message, request);
    else
        cnk_kclient_refresh(s->link->client, &s->call, NULL, -1);
}

static void release_call(cnk_sync *s) { cnk_broker_group_end(&s->op.group); }

void cnk_sync_call_group(cnk_sync *s, int32_t partition, const cnk_group_request *call, cnk_sync_step *step) {
    s->op.group = (cnk_group_call){.context = &s->context,
                                   .partition = partition,
                                   .call = *call,
                                   .by_owner = cnk_coord_group_is_reserved(call->head.key)};
    s->release = release_call;
    cnk_service_step *next = cnk_sync_then(s, step);

    /* A lost node takes many coordinators with it, and a failover must not wait long for each. */
    if (s->round.promotes && s->promotion.force && s->round.commits_unknown)
        s->context.deadline_ns = cnk_shard_now_ns(s->link->shard) + HURRIED_CALL_MS * UINT64_C(1000000);
    cnk_service_group(&s->task, &s->op.group, next);
}

bool cnk_sync_take_listed(cnk_sync *s) {
    const cnk_group_request *call = &s->op.group.call;
    for (size_t i = 0; s->task.error == 0 && i < call->ret_group_count; i++) {
        const cnk_coord_listed *listed = &call->ret_groups[i];
        if (cnk_coord_group_is_reserved(listed->id)) continue;

        const cnk_text id = {cnk_sync_copy(s, listed->id), listed->id.len};
        cnk_sync_group *g = id.p ? cnk_sync_add_group(s, &s->round.listed, id, 0) : NULL;
        if (g == NULL) return false;
        g->share = cnk_text_is(listed->protocol_type, "share");
    }
    return true;
}

cnk_sync_group *cnk_sync_add_group(cnk_sync *s, cnk_sync_group **list, cnk_text id, size_t commits) {
    cnk_sync_group *g = cnk_sync_array(s, 1, sizeof *g);
    if (g == NULL || (g->commits = cnk_sync_array(s, commits, sizeof *g->commits)) == NULL) return NULL;

    g->id = id;
    g->next = *list;
    *list = g;
    return g;
}

void cnk_sync_store(cnk_sync *s, const char *option, const char *value, cnk_sync_step *step) {
    struct {
        cnk_alter_topic all;
        cnk_topic_setting setting;
        uint8_t change;
        char name[2 * CNK_LINK_NAME_MAX];
    } *c = cnk_sync_array(s, 1, sizeof *c);
    if (c == NULL) return;
    snprintf(c->name, sizeof c->name, "link.%s.%s", s->link->name, option);
    c->change = value[0] ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    c->setting = (cnk_topic_setting){cnk_text_of(c->name), cnk_text_of(value)};
    c->all = (cnk_alter_topic){
        .broker = true, .name = {"", 0}, .settings = &c->setting, .changes = &c->change, .setting_count = 1};
    s->op.alter = (cnk_alter_configs){
        .context = &s->context, .timeout_ms = CNK_SYNC_CALL_MS, .topics = &c->all, .topic_count = 1};
    cnk_service_alter_configs(&s->task, &s->op.alter, cnk_sync_then(s, step));
}
