/* Calls about topics: made, described, altered, deleted. Each is answered by a TOPIC event. */
#include "node/client/call_topics.h"

#include <stdio.h>
#include <string.h>

#include "node/client/call.h"
#include "node/client/description.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "node/runtime/queue.h"
#include "replication/meta/group_config.h"
#include "replication/meta/retention_group.h"

/* ---- settings: name, value, name, value, …, NULL ------------------------------------------------------------------ */

/* Copies them into the call. EINVAL: a name without a value. */
static int take_settings(client_call *call, const char *const *from, cnk_topic_setting **ret_settings,
                         size_t *ret_count) {
    size_t count = 0;
    while (from && from[count]) count++;
    if (count % 2) return CHRONIK_EINVAL;
    cnk_topic_setting *to = cnk_arena_alloc(&call->arena, (count / 2 + 1) * sizeof *to);
    if (!to) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        const size_t len = strlen(from[i]);
        const cnk_text text = {cnk_call_text(call, from[i], len), len};
        if (!text.p) return CHRONIK_ENOMEM;
        *(i % 2 ? &to[i / 2].value : &to[i / 2].name) = text;
    }
    *ret_settings = to;
    *ret_count = count / 2;
    return 0;
}

/* The call counts for the user's limits as a tenant, and the audit log names the user. ENOMEM. */
static int take_user(client_call *call, const cnk_context *user) {
    cnk_context *to = &call->context;
    if (!user) return 0;

    chronik_address *peer = cnk_arena_alloc(&call->arena, sizeof *peer);
    if (!peer) return CHRONIK_ENOMEM;
    *peer = user->peer ? *user->peer : (chronik_address){0};

    to->peer = peer;
    to->tenant = user->tenant;
    to->principal = (cnk_text){cnk_call_text(call, user->principal.p, user->principal.len), user->principal.len};
    to->listener = cnk_text_of("HTTP");
    return to->principal.p ? 0 : CHRONIK_ENOMEM;
}

/* Returns the call's context with the user's rights, for the resources that options name. NULL: no memory. */
static const cnk_context *context_with_rights(client_call *call, const cnk_context *user) {
    if (!user || !user->asker) return &call->context;
    cnk_context *context = cnk_arena_alloc(&call->arena, sizeof *context);
    cnk_asker *asker = cnk_arena_alloc(&call->arena, sizeof *asker);
    if (!context || !asker) return NULL;

    *asker = *user->asker;
    asker->shard = call->shard->broker;
    asker->principal.p = cnk_call_text(call, asker->principal.p, asker->principal.len);
    asker->host.p = cnk_call_text(call, asker->host.p, asker->host.len);
    *context = call->context;
    context->asker = asker;
    return asker->principal.p && asker->host.p ? context : NULL;
}

/* ---- making ------------------------------------------------------------------------------------------------------- */

static void create_done(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    if (!task->refused) call->event.a = call->u.create.topic.partitions_made;
    cnk_call_answer(call, task->error, task->text);
}

static void create_run(cnk_service_task *task) {
    cnk_service_create_topics(task, &cnk_call_of_task(task)->u.create.op, create_done);
}

/* NULL: the defaults stay. */
static bool take_options(const chronik_topic_options *given, chronik_topic_options *to) {
    return !given || cnk_sized_read(to, sizeof *to, given, CNK_SIZED_FIRST(chronik_topic_options, settings));
}

static int create(chronik_node *node, const cnk_context *user, const char *topic, const chronik_topic_options *given,
                  bool index, chronik_queue *queue, void *opaque) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    if (!topic || !take_options(given, &o)) return CHRONIK_EINVAL;
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_TOPIC, topic, -1, queue, opaque, &call);
    if (rc) return rc;
    cnk_create_topic *t = &call->u.create.topic;
    *t = (cnk_create_topic){
        .name = {call->topic, strlen(call->topic)}, .partitions = o.partitions, .replication = o.replication};
    cnk_topic_setting *settings;
    rc = take_settings(call, o.settings, &settings, &t->setting_count);
    if (!rc) rc = take_user(call, user);
    const cnk_context *context = context_with_rights(call, user);
    if (!rc && !context) rc = CHRONIK_ENOMEM;
    if (rc) {
        cnk_call_free(call);
        return rc;
    }
    t->settings = settings;
    call->u.create.op = (cnk_create_topics){
        .context = context, .timeout_ms = o.timeout_ms, .index = index, .topics = t, .topic_count = 1};
    return cnk_call_start(call, create_run);
}

int chronik_topic_create(chronik_node *node, const char *topic, const chronik_topic_options *given,
                         chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_CREATE, {topic}, {given});
    return create(node, NULL, topic, given, false, queue, opaque);
}

int cnk_client_topic_create_for(chronik_node *node, const cnk_context *user, const char *topic,
                                const chronik_topic_options *given, chronik_queue *queue, void *opaque) {
    return create(node, user, topic, given, false, queue, opaque);
}

int cnk_client_topic_create_as_index(chronik_node *node, const cnk_context *user, const char *topic,
                                     const chronik_topic_options *given, chronik_queue *queue, void *opaque) {
    return create(node, user, topic, given, true, queue, opaque);
}

/* ---- the options of a queue's group -------------------------------------------------------------------------------- */

static void group_done(cnk_service_task *task) { cnk_call_answer(cnk_call_of_task(task), task->error, task->text); }

static void group_run(cnk_service_task *task) {
    cnk_service_alter_configs(task, &cnk_call_of_task(task)->u.alter.configs, group_done);
}

static int alter_group(chronik_node *node, const char *group, const char *const *given, uint8_t change,
                       chronik_queue *queue, void *opaque) {
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, group, -1, queue, opaque, &call);
    if (rc) return rc;

    cnk_topic_setting *settings = NULL;
    size_t count = 0;
    uint8_t *changes = cnk_arena_alloc(&call->arena, CNK_CHANGE_DEFAULTS_MAX);
    rc = changes ? take_settings(call, given, &settings, &count) : CHRONIK_ENOMEM;
    if (!rc && (count == 0 || count > CNK_CHANGE_DEFAULTS_MAX)) rc = CHRONIK_EINVAL;
    if (rc) {
        cnk_call_free(call);
        return rc;
    }

    memset(changes, change, count);
    call->u.alter.settings = (cnk_alter_topic){.group = true,
                                               .name = cnk_text_of(call->topic),
                                               .settings = settings,
                                               .changes = changes,
                                               .setting_count = count};
    call->u.alter.configs = (cnk_alter_configs){
        .context = &call->context, .timeout_ms = CALL_TIMEOUT_MS, .topics = &call->u.alter.settings, .topic_count = 1};
    return cnk_call_start(call, group_run);
}

int cnk_client_group_defaults(chronik_node *node, const char *group, const char *const *given, chronik_queue *queue,
                              void *opaque) {
    CNK_PROXY_CALL(node, GROUP_DEFAULTS, {group}, {given});
    return alter_group(node, group, given, CNK_CHANGE_DEFAULT, queue, opaque);
}

int cnk_client_group_set(chronik_node *node, const char *group, const char *const *given, chronik_queue *queue,
                         void *opaque) {
    CNK_PROXY_CALL(node, GROUP_SET, {group}, {given});
    return alter_group(node, group, given, CNK_CHANGE_SET, queue, opaque);
}

/* ---- deleting ----------------------------------------------------------------------------------------------------- */

static void delete_done(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    if (!task->refused) call->event.a = call->u.delete_.topic.restorable_until_ms;
    cnk_call_answer(call, task->error, task->text);
}

static void delete_run(cnk_service_task *task) {
    cnk_service_delete_topics(task, &cnk_call_of_task(task)->u.delete_.op, delete_done);
}

int chronik_topic_delete(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_DELETE, {topic});
    return cnk_client_topic_delete_for(node, NULL, topic, NULL, false, queue, opaque);
}

int cnk_client_topic_delete_for(chronik_node *node, const cnk_context *user, const char *topic, const cnk_uuid *id,
                                bool purge, chronik_queue *queue, void *opaque) {
    if (!topic) return CHRONIK_EINVAL;
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_TOPIC, topic, -1, queue, opaque, &call);
    if (rc) return rc;
    call->context.principal = cnk_text_of(CNK_HOST_PRINCIPAL);
    if (take_user(call, user) != 0) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }
    call->context.machine = user == NULL; /* the host may delete a state machine */
    call->u.delete_.topic =
        id ? (cnk_delete_topic){.topic_id = *id} : (cnk_delete_topic){.name = {call->topic, strlen(call->topic)}};
    call->u.delete_.op = (cnk_delete_topics){.context = &call->context,
                                             .timeout_ms = CALL_TIMEOUT_MS,
                                             .topics = &call->u.delete_.topic,
                                             .topic_count = 1,
                                             .purge = purge};
    return cnk_call_start(call, delete_run);
}

/* ---- altering ------------------------------------------------------------------------------------------------------
 * Where settings and partitions are asked for, both are checked before one of them is changed. */

enum { CHECK_SETTINGS, CHECK_PARTITIONS, CHANGE_SETTINGS, CHANGE_PARTITIONS, CHANGED };

static void alter_over(client_call *call) {
    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, call->u.alter.settings.name, NULL);
    if (topic) call->event.a = topic->partition_count;
    cnk_call_answer(call, topic ? 0 : CHRONIK_EUNKNOWNTOPIC, NULL);
}

static void alter_next(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const bool settings = call->u.alter.settings.setting_count > 0, partitions = call->u.alter.growth.count >= 0;
    int step = call->u.alter.step;
    if (!(settings && partitions) && step < CHANGE_SETTINGS) step = CHANGE_SETTINGS;
    if (!settings && step == CHANGE_SETTINGS) step++;
    if (!partitions && step == CHANGE_PARTITIONS) step++;
    call->u.alter.step = step + 1;
    if (task->error) {
        cnk_call_answer(call, task->error, task->text);
    } else if (step == CHANGED) {
        alter_over(call);
    } else if (step == CHECK_SETTINGS || step == CHANGE_SETTINGS) {
        cnk_alter_configs *op = &call->u.alter.configs;
        op->validate_only = step == CHECK_SETTINGS;
        cnk_service_alter_configs(task, op, alter_next);
    } else {
        cnk_create_partitions *op = &call->u.alter.partitions;
        op->validate_only = step == CHECK_PARTITIONS;
        op->lenient = settings && !op->validate_only; /* the check has passed the quota, and the options have changed */
        cnk_service_create_partitions(task, op, alter_next);
    }
}

static void alter_run(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, call->u.alter.settings.name, NULL);
    if (!topic) {
        cnk_call_answer(call, CHRONIK_EUNKNOWNTOPIC, NULL);
        return;
    }
    if (call->u.alter.growth.count == topic->partition_count) call->u.alter.growth.count = -1;
    alter_next(task);
}

int chronik_topic_alter(chronik_node *node, const char *topic, const chronik_topic_options *given, chronik_queue *queue,
                        void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_ALTER, {topic}, {given});
    return cnk_client_topic_alter_for(node, NULL, topic, NULL, given, queue, opaque);
}

int cnk_client_topic_alter_for(chronik_node *node, const cnk_context *user, const char *topic, const cnk_uuid *id,
                               const chronik_topic_options *given, chronik_queue *queue, void *opaque) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    if (!topic || !given || !take_options(given, &o)) return CHRONIK_EINVAL;
    if (o.replication != -1 && o.replication != 1) return CHRONIK_EINVALIDREPLICATION;
    if (o.partitions < -1 || o.partitions == 0) return CHRONIK_EINVALIDPARTITIONS;
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_TOPIC, topic, -1, queue, opaque, &call);
    if (rc) return rc;
    cnk_topic_setting *settings;
    size_t count = 0;
    rc = take_settings(call, o.settings, &settings, &count);
    if (!rc) rc = take_user(call, user);
    uint8_t *changes = rc ? NULL : cnk_arena_alloc(&call->arena, count + 1);
    const cnk_context *context = context_with_rights(call, user);
    if (!rc && (!changes || !context)) rc = CHRONIK_ENOMEM;
    if (rc) {
        cnk_call_free(call);
        return rc;
    }
    for (size_t i = 0; i < count; i++)
        changes[i] = strcmp(settings[i].value.p, "default") == 0 ? CNK_CHANGE_DELETE : CNK_CHANGE_SET;
    const cnk_text name = {call->topic, strlen(call->topic)};
    call->u.alter.settings =
        (cnk_alter_topic){.name = name, .settings = settings, .changes = changes, .setting_count = count};
    if (id) call->u.alter.settings.view_id = *id;
    call->u.alter.configs = (cnk_alter_configs){
        .context = context, .timeout_ms = o.timeout_ms, .topics = &call->u.alter.settings, .topic_count = 1};
    call->u.alter.growth = (cnk_grow_topic){.name = name, .id = call->u.alter.settings.view_id, .count = o.partitions};
    call->u.alter.partitions = (cnk_create_partitions){
        .context = &call->context, .timeout_ms = o.timeout_ms, .topics = &call->u.alter.growth, .topic_count = 1};
    return cnk_call_start(call, alter_run);
}

/* ---- describing ---------------------------------------------------------------------------------------------------- */

static int note_setting(void *arg, const cnk_config_row *row) {
    client_call *call = arg;
    const char *value = row->value && !row->sensitive ? row->value : "";
    value = cnk_call_text(call, value, strlen(value));
    const char *name = cnk_call_text(call, row->name, strlen(row->name));
    if (!name || !value) return CHRONIK_ENOMEM;
    call->values[call->value_count++] = (client_value){name, value};
    return 0;
}

/* Returns the own options of the topic's retention.group, or NULL. HTTP's calls, which have a patience, get none. */
static const cnk_meta_group *retention_group_of(const client_call *call, const cnk_meta_topic *topic) {
    const char *name = topic && !call->patience_ms ? cnk_meta_retention_group(topic) : NULL;
    return name ? cnk_meta_group_find(cnk_shard_image(call->shard->broker), cnk_text_of(name)) : NULL;
}

/* A job queue reads its attempts and its dead-letter topic from these values. */
static int note_group_options(client_call *call, const cnk_meta_group *group) {
    int rc = 0;
    for (const cnk_meta_config *c = group->configs; c < group->configs + group->config_count && !rc; c++) {
        cnk_topic_option option;
        if (!cnk_group_option_find(c->name, &option)) continue;

        char name[128];
        snprintf(name, sizeof name, CNK_RETENTION_GROUP ".%s", c->name);
        rc = note_setting(call, &(cnk_config_row){.name = name, .value = c->value});
    }
    return rc;
}

static int describe_settings(client_call *call) {
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(cnk_shard_image(call->shard->broker), call->topic, strlen(call->topic));
    const cnk_meta_group *group = retention_group_of(call, topic);
    const size_t rows_max =
        cnk_topic_option_count() + (topic ? topic->config_count : 0) + (group ? group->config_count : 0);
    call->values = cnk_arena_alloc(&call->arena, rows_max * sizeof *call->values);
    if (!call->values) return CHRONIK_ENOMEM;
    if (topic && cnk_shard_may(&call->context, CNK_RIGHT_DESCRIBE_CONFIGS, topic) != 0) return 0;

    const int rc = cnk_broker_topic_configs(call->shard->broker, &call->context,
                                            (cnk_text){call->topic, strlen(call->topic)}, note_setting, call);
    return rc || !group ? rc : note_group_options(call, group);
}

static void describe_done(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const cnk_list_offsets *op = &call->u.describe.op;
    if (task->refused) {
        cnk_call_answer(call, task->error, NULL);
        return;
    }

    int rc = 0;
    for (size_t i = 0; i < op->part_count; i++) {
        const cnk_list_offsets_part *from = &op->parts[i];
        call->rows[i] = CLIENT_ROW(from->route.topic.p, from->route.partition);
        cnk_client_description_lacks(call, &call->rows[i], from->error, from->route.leader.id);
        if (from->error) continue;
        call->rows[i].start = from->start;
        call->rows[i].end = from->offset;
        call->rows[i].time_ms = from->record_timestamp;
    }
    call->row_count = op->part_count;
    call->event.a = (int64_t)op->part_count;
    if (!call->u.describe.all) rc = describe_settings(call);
    cnk_call_answer(call, call->canceled ? CHRONIK_ESHUTDOWN : rc, NULL);
}

static int ask_of(client_call *call, const cnk_meta_topic *topic, cnk_list_offsets_part **at) {
    const cnk_text name = {cnk_call_text(call, topic->name, topic->name_len), topic->name_len};
    if (!name.p) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < topic->partition_count; i++)
        *(*at)++ = (cnk_list_offsets_part){
            .route.topic = name, .route.partition = i, .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
    return 0;
}

static int describe_prepare(client_call *call) {
    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = NULL;
    size_t count = 0;
    if (!call->u.describe.all) {
        topic = cnk_shard_view_topic(&view, (cnk_text){call->topic, strlen(call->topic)}, NULL);
        if (!topic) return CHRONIK_EUNKNOWNTOPIC;
        count = (size_t)topic->partition_count;
    }
    for (size_t it = 0; call->u.describe.all && (topic = cnk_shard_view_next(&view, &it));)
        count += topic->internal ? 0 : (size_t)topic->partition_count;
    cnk_list_offsets_part *parts = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *parts), *at = parts;
    call->rows = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *call->rows);
    int rc = parts && call->rows ? 0 : CHRONIK_ENOMEM;
    if (!call->u.describe.all && !rc) rc = ask_of(call, topic, &at);
    for (size_t it = 0; call->u.describe.all && !rc && (topic = cnk_shard_view_next(&view, &it));)
        if (!topic->internal) rc = ask_of(call, topic, &at);
    call->u.describe.op = (cnk_list_offsets){.context = &call->context, .parts = parts, .part_count = count};
    return rc;
}

static void describe_run(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_client_description_step(call);
    const int rc = describe_prepare(call);
    if (rc)
        cnk_call_answer(call, rc, NULL);
    else
        cnk_service_list_offsets(task, &call->u.describe.op, describe_done);
}

int chronik_topic_describe(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_DESCRIBE, {topic});
    return cnk_client_topic_describe_for(node, NULL, 0, topic, queue, opaque);
}

int cnk_client_topic_describe_for(chronik_node *node, const cnk_context *user, uint32_t patience_ms, const char *topic,
                                  chronik_queue *queue, void *opaque) {
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_TOPIC, topic, -1, queue, opaque, &call);
    if (rc) return rc;
    call->u.describe.all = !topic;
    call->borrows = topic && cnk_queue_kind_of(queue) == CNK_QUEUE_WAITER;
    return cnk_client_description_send(call, user, patience_ms, describe_run);
}
