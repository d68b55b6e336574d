/* See survey.h. The offsets are read before the ends, so a lag of 0 has been true at some moment. */
#include "testkit/controls/survey.h"

#include "node/client/consumer_protocol.h"

enum { ARENA_CHUNK_BYTES = 16 << 10, SCAN_BYTES = 64 << 10 };

static void describe_next(testkit_survey *s);

cnk_group_call cnk_testkit_group_call(const cnk_context *context, cnk_group_kind kind, cnk_text group) {
    return (cnk_group_call){.context = context,
                            .partition = -1,
                            .call = {.head = {.kind = (int)kind, .key = group},
                                     .version = 7,
                                     .member_id = {"", 0},
                                     .generation = -1,
                                     .retention_ms = -1}};
}

void cnk_testkit_group_ask(cnk_service_task *task, cnk_group_call *op, cnk_service_step *next) {
    cnk_service_task_limit(task, TESTKIT_OPERATION_MS);
    cnk_service_group(task, op, next);
}

const testkit_partition *cnk_testkit_group_lagging(const testkit_group *g) {
    for (size_t i = 0; i < g->partition_count; i++)
        if (g->partitions[i].lag > 0) return &g->partitions[i];
    return NULL;
}

static const cnk_context *context_of(testkit_survey *s) {
    return cnk_api_context(&s->control.call, TESTKIT_OPERATION_MS);
}

/* Ends the survey after an error, or if the client has gone. Returns whether it did. */
static bool has_ended(testkit_survey *s, int error) {
    cnk_service_task *task = &s->control.call.task;
    if (!error && s->control.call.waiter) return false;

    cnk_service_task_begin(task, NULL, s->next);
    cnk_service_task_end(task, error ? error : CHRONIK_ECANCELED, NULL);
    return true;
}

/* ---- a group's partitions ------------------------------------------------------------------------------------------- */

typedef struct collector {
    testkit_group *group;
    const cnk_meta_image *image;
    cnk_copier memory;
    const cnk_coord_member *member;
} collector;

static collector collector_of(testkit_survey *s) {
    return (collector){&s->groups[s->group], cnk_shard_image(s->control.kit->shard), {&s->arena, 0}, NULL};
}

static bool add_topic(collector *c, const cnk_meta_topic *topic) {
    testkit_group *g = c->group;
    const cnk_text name = cnk_copier_text(&c->memory, (cnk_text){topic->name, topic->name_len});
    const size_t needed = g->partition_count + (size_t)topic->partition_count;

    if (!c->memory.error)
        c->memory.error =
            cnk_array_reserve((void **)&g->partitions, &g->partition_capacity, needed, sizeof *g->partitions);
    if (c->memory.error) return false;

    for (int32_t i = 0; i < topic->partition_count; i++)
        g->partitions[g->partition_count++] =
            (testkit_partition){.topic = name, .number = i, .stream = topic->partitions[i].stream, .committed = -1};
    return true;
}

/* Returns the partition's row, and adds its topic if that is new. NULL: there is no such partition, or no memory. */
static testkit_partition *partition_of(collector *c, cnk_text name, int32_t number) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(c->image, name.p, name.len);
    testkit_group *g = c->group;
    if (!topic || !topic->online || number < 0 || number >= topic->partition_count) return NULL;

    size_t at = 0;
    while (at < g->partition_count && g->partitions[at].stream != topic->partitions[0].stream) at++;
    if (at == g->partition_count && !add_topic(c, topic)) return NULL;

    at += (size_t)number; /* the topic may have grown since it was added */
    return at < g->partition_count && g->partitions[at].number == number ? &g->partitions[at] : NULL;
}

static int take_assigned(void *arg, cnk_text topic, int32_t number) {
    collector *c = arg;
    testkit_partition *p = partition_of(c, topic, number);
    if (!p) return 0;

    p->is_read = true;
    p->member = c->member;
    return 0;
}

/* The bytes are Kafka's ConsumerProtocolSubscription. They are empty during a classic rebalance. */
static void take_subscription(collector *c, cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    (void)cnk_read_be16(&r);

    for (uint32_t left = cnk_read_be32(&r); left > 0 && !r.error; left--) {
        const uint16_t len = cnk_read_be16(&r);
        const cnk_text topic = {(const char *)cnk_read_bytes(&r, len), len};
        testkit_partition *p;
        for (int32_t i = 0; !r.error && (p = partition_of(c, topic, i)) != NULL; i++) p->is_read = true;
    }
}

/* ---- the lag -------------------------------------------------------------------------------------------------------- */

static void skip_markers(testkit_survey *s);

static void on_scanned(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    testkit_partition *p = &s->groups[s->group].partitions[s->partition];
    const int found = task->error ? task->error : cnk_log_batch_reader_batch(&s->scan.batches);

    if (found == 0 && s->scan.next > s->scan.offset)
        p->lag -= s->scan.next - s->scan.offset;
    else
        s->partition++; /* a record, or an open transaction */

    cnk_service_scan_end(&s->scan);
    if (!has_ended(s, found < 0 ? found : 0)) skip_markers(s);
}

/* Consumers commit the offset behind their last record. So a marker or an aborted record at the end would count as lag for ever. */
static void skip_markers(testkit_survey *s) {
    testkit_group *g = &s->groups[s->group];
    while (s->partition < g->partition_count && g->partitions[s->partition].lag <= 0)
        g->partitions[s->partition++].lag = 0;

    if (s->partition == g->partition_count) {
        s->group++;
        describe_next(s);
        return;
    }

    const cnk_service_bound *bound = &s->bounds.parts[s->partition];
    const cnk_context *context = context_of(s);
    s->scan = (cnk_service_scan){.context = *context,
                                 .deadline_ns = context->deadline_ns,
                                 .route = {.topic = bound->route.topic, .partition = bound->route.partition},
                                 .offset = bound->high_watermark - g->partitions[s->partition].lag,
                                 .bytes = SCAN_BYTES};
    cnk_service_read(&s->control.call.task, &s->scan, on_scanned);
}

static void on_bounds(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    const testkit_group *g = &s->groups[s->group];
    int error = 0;

    for (size_t i = 0; i < g->partition_count && !error; i++) {
        const cnk_service_bound *bound = &s->bounds.parts[i];
        testkit_partition *p = &g->partitions[i];
        const bool is_used = g->member_count > 0 ? p->is_read : p->committed >= 0;

        error = bound->error ? bound->error : bound->unconfirmed;
        p->start = bound->start;
        if (is_used) p->lag = bound->high_watermark - (p->committed > p->start ? p->committed : p->start);
    }

    s->partition = 0;
    if (!has_ended(s, error)) skip_markers(s);
}

static void on_offsets(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    collector c = collector_of(s);
    const cnk_group_request *call = &s->op.call;

    for (size_t t = 0; !task->error && t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count; i++) {
            testkit_partition *p = partition_of(&c, call->topics[t].name, call->topics[t].offsets[i].partition);
            if (p) p->committed = call->topics[t].offsets[i].offset;
        }
    cnk_broker_group_end(&s->op);

    const testkit_group *g = c.group;
    cnk_service_bound *parts = cnk_copier_array(&c.memory, g->partition_count, sizeof *parts);
    if (has_ended(s, task->error ? task->error : c.memory.error)) return;

    for (size_t i = 0; i < g->partition_count; i++)
        parts[i].route = (cnk_route){.topic = g->partitions[i].topic, .partition = g->partitions[i].number};
    s->bounds = (cnk_service_bounds){.context = context_of(s), .parts = parts, .part_count = g->partition_count};
    cnk_service_find_bounds(task, &s->bounds, on_bounds);
}

/* ---- the members ---------------------------------------------------------------------------------------------------- */

static int take_members(collector *c, const cnk_group_request *call) {
    testkit_group *g = c->group;
    const bool has_offsets = call->type == CNK_GROUP_STREAMS || cnk_text_is(call->protocol_type, "consumer");

    g->type = call->type;
    g->state = call->ret_state;
    g->members = cnk_copier_array(&c->memory, call->member_count, sizeof *g->members);

    for (size_t i = 0; g->members && i < call->member_count; i++) {
        const cnk_coord_member *from = &call->members[i];
        g->members[g->member_count++] = (cnk_coord_member){.id = cnk_copier_text(&c->memory, from->id),
                                                           .client_id = cnk_copier_text(&c->memory, from->client_id)};
        if (!has_offsets) continue;

        c->member = &g->members[i];
        take_subscription(c, from->metadata);
        (void)cnk_client_assignment_read(from->assignment, take_assigned, c); /* foreign bytes assign nothing */
    }
    return c->memory.error;
}

static void on_described(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    collector c = collector_of(s);
    const int error = task->error ? task->error : take_members(&c, &s->op.call);

    cnk_broker_group_end(&s->op);
    if (has_ended(s, error == CHRONIK_EGROUPNOTFOUND ? 0 : error)) return;

    if (error || !s->with_lag || c.group->type == CNK_GROUP_SHARE) {
        s->group++;
        describe_next(s);
        return;
    }

    s->op = cnk_testkit_group_call(context_of(s), CNK_GROUP_OFFSET_FETCH, c.group->id);
    s->op.call.all_topics = true;
    cnk_testkit_group_ask(task, &s->op, on_offsets);
}

static void describe_next(testkit_survey *s) {
    cnk_service_task *task = &s->control.call.task;

    if (s->group < s->count && cnk_broker_group_partitions(task->shard) > 0) {
        s->op = cnk_testkit_group_call(context_of(s), CNK_GROUP_DESCRIBE, s->groups[s->group].id);
        cnk_testkit_group_ask(task, &s->op, on_described);
    } else {
        cnk_service_task_begin(task, NULL, s->next);
        cnk_service_task_end(task, 0, NULL);
    }
}

/* ---- the groups ----------------------------------------------------------------------------------------------------- */

static int add_group(testkit_survey *s, cnk_text id) {
    cnk_copier memory = {&s->arena,
                         cnk_array_reserve((void **)&s->groups, &s->capacity, s->count + 1, sizeof *s->groups)};

    if (!memory.error)
        s->groups[s->count++] = (testkit_group){.id = cnk_copier_text(&memory, id), .state = CNK_COORD_DEAD};
    return memory.error;
}

static void list_next(testkit_survey *s);

static void on_listed(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    const cnk_group_request *call = &s->op.call;
    int error = task->error;

    for (size_t i = 0; !error && i < call->ret_group_count; i++)
        if (!cnk_coord_group_is_reserved(call->ret_groups[i].id)) error = add_group(s, call->ret_groups[i].id);
    cnk_broker_group_end(&s->op);

    if (!has_ended(s, error)) list_next(s);
}

static void list_next(testkit_survey *s) {
    cnk_service_task *task = &s->control.call.task;
    if (s->partition >= (size_t)cnk_broker_group_partitions(task->shard)) {
        describe_next(s);
        return;
    }

    s->op = cnk_testkit_group_call(context_of(s), CNK_GROUP_LIST, cnk_text_of(""));
    s->op.partition = (int32_t)s->partition++;
    cnk_testkit_group_ask(task, &s->op, on_listed);
}

static void drop_groups(testkit_survey *s) {
    for (size_t i = 0; i < s->count; i++) cnk_free(s->groups[i].partitions);
    s->count = s->group = s->partition = 0;
    cnk_arena_free(&s->arena);
}

void cnk_testkit_survey(testkit_survey *s, cnk_text group, bool with_lag, cnk_service_step *next) {
    drop_groups(s);
    cnk_arena_init(&s->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    s->with_lag = with_lag;
    s->next = next;

    if (has_ended(s, group.p ? add_group(s, group) : 0)) return;
    if (group.p)
        describe_next(s);
    else
        list_next(s);
}

void cnk_testkit_survey_free(cnk_api_call *call) {
    testkit_survey *s = (testkit_survey *)call;

    drop_groups(s);
    cnk_free(s->groups);
    cnk_testkit_control_free(call);
}
