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

int64_t cnk_testkit_dead_from_ns(const testkit_survey *s, const testkit_group *g, const cnk_coord_member *member) {
    int64_t due_ns = 0;

    TESTKIT_FACTS_EACH (f, &s->facts) {
        if (f->kind != TESTKIT_MEMBER || !cnk_text_equal(f->member, member->id) || !cnk_text_equal(f->group, g->id))
            continue;
        if (!f->due_ns) return 0;
        if (f->due_ns > due_ns) due_ns = f->due_ns;
    }
    return due_ns;
}

const testkit_partition *cnk_testkit_group_lagging(const testkit_group *g, bool only_read) {
    for (size_t i = 0; i < g->partition_count; i++)
        if (g->partitions[i].lag > 0 && (g->partitions[i].is_read || !only_read)) return &g->partitions[i];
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
    const testkit_facts *facts;
} collector;

static collector collector_of(testkit_survey *s) {
    return (collector){&s->groups[s->group], cnk_shard_image(s->control.kit->shard), {&s->arena, 0}, NULL, &s->facts};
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

static void take_subscribed(void *arg, cnk_text topic) {
    collector *c = arg;
    testkit_partition *p;
    int32_t count = 0;

    for (; (p = partition_of(c, topic, count)) != NULL; count++) p->is_read = true;
    if (count == 0 && !c->group->missing.p) c->group->missing = cnk_copier_text(&c->memory, topic);
}

/* The bytes are empty during a classic rebalance. */
static void take_subscription(collector *c, cnk_text bytes) {
    const int64_t hash = cnk_testkit_subscription_read(bytes, take_subscribed, c);

    TESTKIT_FACTS_EACH (f, c->facts)
        if (c->group->type == CNK_GROUP_CLASSIC && f->kind == TESTKIT_WANTS && f->number == hash &&
            cnk_text_equal(f->client_id, c->member->client_id))
            take_subscribed(c, f->topic);
}

/* A client without a member counts as a reader of the partitions that it fetches, and that the group has offsets of. */
static void take_committer(collector *c, cnk_text client_id) {
    testkit_group *g = c->group;

    TESTKIT_FACTS_EACH (f, c->facts) {
        if (f->kind != TESTKIT_FETCHES || !cnk_text_equal(f->client_id, client_id)) continue;

        for (size_t i = 0; i < g->partition_count; i++)
            if (g->partitions[i].stream == (uint64_t)f->number && g->partitions[i].committed >= 0)
                g->partitions[i].is_read = g->has_reader = true;
    }
}

static void take_history(collector *c) {
    testkit_group *g = c->group;

    TESTKIT_FACTS_EACH (f, c->facts) {
        if (!cnk_text_equal(f->group, g->id)) continue;

        if (f->kind == TESTKIT_READS && g->had_members) (void)partition_of(c, f->topic, 0);
        if (f->kind == TESTKIT_MEMBER && f->member.len == 0 && g->member_count == 0) take_committer(c, f->client_id);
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
        const bool is_used = g->had_members || p->committed >= 0;

        error = bound->error ? bound->error : bound->unconfirmed;
        p->start = bound->start;
        p->high_watermark = bound->high_watermark;
        if (is_used) p->lag = cnk_lag_readable(cnk_lag_of(p->committed, p->start, p->high_watermark));
    }

    s->partition = 0;
    if (!has_ended(s, error)) skip_markers(s);
}

/* Unlike a measured lag, `drained` needs ends that a majority has confirmed. */
static void find_bounds(testkit_survey *s, collector *c, int error) {
    const testkit_group *g = c->group;

    take_history(c);
    cnk_service_bound *parts = cnk_copier_array(&c->memory, g->partition_count, sizeof *parts);
    if (has_ended(s, error ? error : c->memory.error)) return;

    for (size_t i = 0; i < g->partition_count; i++)
        parts[i].route = (cnk_route){.topic = g->partitions[i].topic, .partition = g->partitions[i].number};
    s->bounds = (cnk_service_bounds){.context = context_of(s), .parts = parts, .part_count = g->partition_count};
    cnk_service_find_bounds(&s->control.call.task, &s->bounds, on_bounds);
}

static void on_commits(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    collector c = collector_of(s);
    int error = task->error;
    const cnk_group_lag *rows = s->commits.rows;

    for (size_t i = 0; !error && i < s->commits.count; i++) {
        testkit_partition *p = rows[i].commit >= 0 ? partition_of(&c, rows[i].topic, rows[i].partition) : NULL;
        if (p) p->committed = rows[i].commit;
        error = rows[i].error;
    }
    find_bounds(s, &c, error);
}

/* ---- the members ---------------------------------------------------------------------------------------------------- */

static int take_members(collector *c, const cnk_group_request *call) {
    testkit_group *g = c->group;
    const bool has_offsets = call->type != CNK_GROUP_CLASSIC || cnk_text_is(call->protocol_type, "consumer");

    g->type = call->type;
    g->state = call->ret_state;
    g->had_members = has_offsets; /* an empty group keeps its protocol */
    g->has_reader = call->member_count > 0;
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

    if (error || !s->with_lag) {
        s->group++;
        describe_next(s);
        return;
    }

    s->commits = (cnk_lag_survey){.context = &s->control.call.caller.context,
                                  .patience_ms = TESTKIT_OPERATION_MS,
                                  .arena = &s->arena,
                                  .queue.stored_only = true};
    cnk_service_task_limit(task, TESTKIT_OPERATION_MS);
    cnk_service_lag_add_group(task, &s->commits, c.group->id, c.group->type, on_commits);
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

static int take_facts(testkit_survey *s) {
    const testkit_relay *relay = &s->control.relay;
    int error = s->control.call.task.error;

    if (s->has_facts) cnk_testkit_facts_clear(&s->facts);
    cnk_testkit_facts_init(&s->facts);
    s->has_facts = true;
    s->is_writing = false;

    for (size_t i = 0; !error && i < relay->count; i++) {
        error = cnk_testkit_facts_read(&s->facts, relay->replies[i].response);
        s->is_writing |= cnk_json_member(relay->replies[i].response, "is_writing") != NULL;
    }
    return error;
}

static void on_facts(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    if (has_ended(s, take_facts(s))) return;

    if (s->count > 0)
        describe_next(s);
    else
        list_next(s);
}

void cnk_testkit_survey(testkit_survey *s, cnk_text group, bool with_lag, cnk_service_step *next) {
    drop_groups(s);
    cnk_arena_init(&s->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    s->with_lag = with_lag;
    s->next = next;

    if (!has_ended(s, group.p ? add_group(s, group) : 0))
        cnk_testkit_control_relay(&s->control, &cnk_testkit_clients_job, cnk_text_of("{}"), on_facts);
}

static void on_only_facts(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    if (!has_ended(s, take_facts(s))) s->next(task);
}

void cnk_testkit_survey_facts(testkit_survey *s, cnk_service_step *next) {
    s->next = next;
    cnk_testkit_control_relay(&s->control, &cnk_testkit_clients_job, cnk_text_of("{}"), on_only_facts);
}

/* ---- transactions --------------------------------------------------------------------------------------------------- */

void cnk_testkit_survey_ask_txn(testkit_survey *s, int32_t partition, const cnk_txn_request *request,
                                cnk_service_step *next) {
    cnk_service_task *task = &s->control.call.task;

    s->txn = (cnk_txn_call){.context = context_of(s), .partition = partition, .call = *request};
    cnk_service_task_limit(task, TESTKIT_OPERATION_MS);
    cnk_service_txn(task, &s->txn, next);
}

static void list_txns(testkit_survey *s, int32_t partition);

static void on_txns(cnk_service_task *task) {
    testkit_survey *s = cnk_api_call_of(task);
    const cnk_txn_request *call = &s->txn.call;

    for (size_t i = 0; !task->error && i < call->ret_listed_count; i++) {
        const cnk_txn_listed *txn = &call->ret_listed[i];
        if (txn->state < CNK_TXN_ONGOING || txn->state > CNK_TXN_PREPARE_ABORT) continue;

        cnk_write_bytes(&s->open_txns, txn->id.p, txn->id.len);
        cnk_write_u8(&s->open_txns, 0);
    }
    cnk_broker_txn_end(&s->txn);

    if (!has_ended(s, task->error ? task->error : s->open_txns.error)) list_txns(s, s->txn.partition + 1);
}

static void list_txns(testkit_survey *s, int32_t partition) {
    cnk_service_task *task = &s->control.call.task;

    if (partition < cnk_broker_txn_partitions(task->shard)) {
        cnk_testkit_survey_ask_txn(s, partition, &(cnk_txn_request){.head = {.kind = CNK_TXN_LIST, .key = {"", 0}}},
                                   on_txns);
    } else {
        cnk_service_task_begin(task, NULL, s->next);
        cnk_service_task_end(task, 0, NULL);
    }
}

void cnk_testkit_survey_txns(testkit_survey *s, cnk_service_step *next) {
    cnk_writer_free(&s->open_txns);
    cnk_writer_growing(&s->open_txns, 0);
    s->next = next;
    list_txns(s, 0);
}

void cnk_testkit_survey_free(cnk_api_call *call) {
    testkit_survey *s = (testkit_survey *)call;

    drop_groups(s);
    cnk_free(s->groups);
    if (s->has_facts) cnk_testkit_facts_clear(&s->facts);
    cnk_writer_free(&s->open_txns);
    cnk_testkit_control_free(call);
}
