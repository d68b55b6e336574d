/* See task.h. */
#include "sql/view/task.h"

#include "platform/base/error.h"
#include "sql/view/definition.h"

enum { FETCH_BYTES = 1 << 20, DECOMPRESSED_BYTES_MAX = 256 << 20, GROUP_TIMEOUT_MS = 2000 };

static view_task *task_of(cnk_service_task *core) { return CNK_CONTAINER(core, view_task, core); }

static void take_step(cnk_service_task *core) {
    view_task *t = task_of(core);
    view_step *next = t->instead ? t->instead : t->next;
    t->instead = NULL;
    if (core->error != 0 && core->text && *core->text) cnk_error(&t->err, core->error, 0, "%s", core->text);
    cnk_view_task_error(t, core->error);
    next(t);
}

int cnk_view_task_open(view_task *t, cnk_runtime *rt) {
    t->rt = rt;
    t->shard = rt->shards[0].broker;
    t->loop = rt->shards[0].loop;
    t->context = (cnk_context){.principal = cnk_text_of("User:ANONYMOUS"),
                               .listener = cnk_text_of("view"),
                               .client_id = cnk_text_of("view"),
                               .view = true};
    return cnk_service_task_open(&t->core, t->shard, &rt->calls_open);
}

void cnk_view_task_release(view_task *t) {
    cnk_service_scan_end(&t->fetch);
    t->fetch = (cnk_service_scan){.idle = t->fetch.error ? 0 : t->fetch.idle};
    if (t->group.done) cnk_broker_group_end(&t->group);
    t->group.done = NULL;
}

void cnk_view_task_close(view_task *t) {
    cnk_view_task_release(t);
    cnk_free(t->bounds.parts);
    cnk_service_task_close(&t->core);
}

int64_t cnk_view_task_now_ms(const view_task *t) {
    return (int64_t)(t->rt->io->jobs_ops->now_ns(t->rt->io->jobs) / 1000000);
}

int cnk_view_task_error(view_task *t, int error) {
    return error == t->err.code ? error : cnk_error(&t->err, error, 0, "%s", chronik_strerror(error));
}

void cnk_view_task_divert(view_task *t, view_step *instead) {
    t->instead = instead;
    cnk_service_task_cancel(&t->core);
}

/* Prepares the next operation, and returns the task that runs it. */
static cnk_service_task *prepare(view_task *t, view_step *next) {
    t->err.code = 0;
    t->next = next;
    t->context.anywhere = CNK_ANYWHERE_NO;
    t->context.deadline_ns = 0;
    return &t->core;
}

void cnk_view_task_continue(view_task *t, int error, view_step *next) {
    t->next = next;
    cnk_service_task_begin(&t->core, NULL, take_step);
    cnk_service_task_end(&t->core, error, NULL);
}

void cnk_view_task_sleep(view_task *t, int64_t ms, view_step *next) {
    cnk_service_sleep(prepare(t, next), ms, take_step);
}

void cnk_view_task_wake(view_task *t, int64_t in_ms) { cnk_service_task_wake(&t->core, in_ms); }

/* ---- work on other threads ------------------------------------------------------------------------------------------ */

static int compute(cnk_service_task *core) { return task_of(core)->work(task_of(core)); }

void cnk_view_task_compute(view_task *t, int (*work)(view_task *task), view_step *next) {
    t->work = work;
    cnk_service_compute(prepare(t, next), t->rt->io, compute, take_step);
}

static void on_executed(cnk_execution *x) {
    cnk_service_task_end(&CNK_CONTAINER(x, view_task, execution)->core, x->error, x->err.text);
}

static void cancel_execution(cnk_service_task *core) { cnk_executor_cancel(&task_of(core)->execution); }

void cnk_view_task_execute(view_task *t, cnk_executor *executor, view_step *next) {
    cnk_service_task_begin(prepare(t, next), cancel_execution, take_step);
    t->execution.done = on_executed;
    if (t->execution.timeout_ms == 0) t->execution.timeout_ms = VIEW_RUN_TIMEOUT_MS;
    int rc = cnk_executor_check(executor, &t->err);
    if (rc == 0) rc = cnk_executor_begin(executor, &t->execution);
    if (rc != 0) cnk_service_task_end(&t->core, rc, t->err.code ? NULL : t->execution.err.text);
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

void cnk_view_task_bounds(view_task *t, view_step *next) { cnk_view_task_bounds_of(t, &t->bounds, next); }

void cnk_view_task_bounds_of(view_task *t, cnk_service_bounds *bounds, view_step *next) {
    cnk_service_find_bounds(prepare(t, next), bounds, take_step);
}

void cnk_view_task_fetch(view_task *t, const cnk_service_bound *b, int64_t offset, view_step *next) {
    prepare(t, next);
    cnk_view_task_release(t);
    t->fetch = (cnk_service_scan){.context = *t->bounds.context,
                                  .paced_by = t->rt->wal,
                                  .route = b->route,
                                  .offset = offset,
                                  .local_end = b->local_end,
                                  .bytes = FETCH_BYTES,
                                  .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                  .idle = t->fetch.idle};
    cnk_service_read(&t->core, &t->fetch, take_step);
}

static void on_schema(void *core) { cnk_service_task_end(core, 0, NULL); }
static void cancel_schema(cnk_service_task *core) { cnk_decode_lookup_cancel(&task_of(core)->decoder.schemas.lookup); }

void cnk_view_task_schema(view_task *t, view_step *next) {
    cnk_service_task_begin(prepare(t, next), cancel_schema, take_step);
    cnk_decode_schemas_wait(&t->decoder.schemas, on_schema, &t->core);
}

int cnk_view_task_records(view_task *t, int64_t end_offset, int (*each)(view_task *task, const cnk_record *record)) {
    int rc;
    while ((rc = cnk_log_batch_reader_batch(&t->fetch.batches)) > 0) {
        cnk_records records;
        cnk_record record;
        if ((rc = cnk_records_open(&t->fetch.batches.batch, DECOMPRESSED_BYTES_MAX, &records)) != 0) break;
        while (rc == 0 && (rc = cnk_records_next(&records, &record)) > 0)
            rc = record.offset >= t->fetch.offset && record.offset < end_offset ? each(t, &record) : 0;
        cnk_records_close(&records);
        if (rc != 0) break;
    }
    return rc;
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

static void on_group(cnk_service_task *core) {
    if (!core->refused) core->text = "the coordinator of its group does not answer";
    take_step(core);
}

void cnk_view_task_group(view_task *t, const cnk_group_request *request, view_step *next) {
    cnk_service_task_limit(prepare(t, next), GROUP_TIMEOUT_MS);
    cnk_view_task_release(t);
    t->context.anywhere = CNK_ANYWHERE_BROKER;
    t->context.deadline_ns = t->loop->ops->now_ns(t->loop->self) + GROUP_TIMEOUT_MS * UINT64_C(1000000);
    t->group = (cnk_group_call){.context = &t->context, .call = *request, .partition = -1, .by_owner = true};
    cnk_service_group(&t->core, &t->group, on_group);
}

void cnk_view_task_produce(view_task *t, const cnk_uuid *topic, const cnk_writer *batch, int64_t end_offset,
                           view_step *next) {
    t->part.produce = (cnk_produce_part){.route.topic_id = *topic,
                                         .data = batch->data,
                                         .len = (uint32_t)batch->len,
                                         .compares = end_offset >= 0,
                                         .expected_end = end_offset};
    t->op.produce = (cnk_produce){.context = &t->context,
                                  .acks = -1,
                                  .timeout_ms = VIEW_CALL_TIMEOUT_MS,
                                  .version = CNK_PRODUCE_VERSION_INTERNAL,
                                  .parts = &t->part.produce,
                                  .part_count = 1};
    cnk_service_produce(prepare(t, next), &t->op.produce, take_step);
}

void cnk_view_task_ensure_groups(view_task *t, view_step *next) {
    t->op.ensure = (cnk_ensure_topic){.purpose = CNK_FOR_INTERNAL,
                                      .topic.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC),
                                      .timeout_ms = VIEW_CALL_TIMEOUT_MS};
    cnk_service_ensure_topic(prepare(t, next), &t->op.ensure, take_step);
}

void cnk_view_task_create(view_task *t, const cnk_context *context, const cnk_create_topic *topic, view_step *next) {
    t->part.create = *topic;
    t->op.create = (cnk_create_topics){
        .context = context, .timeout_ms = VIEW_CALL_TIMEOUT_MS, .topics = &t->part.create, .topic_count = 1};
    cnk_service_create_topics(prepare(t, next), &t->op.create, take_step);
}

void cnk_view_task_drop(view_task *t, const cnk_context *context, const cnk_uuid *topic, view_step *next) {
    t->part.drop = (cnk_delete_topic){.topic_id = *topic};
    t->op.drop = (cnk_delete_topics){
        .context = context, .timeout_ms = VIEW_CALL_TIMEOUT_MS, .topics = &t->part.drop, .topic_count = 1};
    cnk_service_delete_topics(prepare(t, next), &t->op.drop, take_step);
}

/* The broker copies the settings when the operation starts. */
void cnk_view_task_alter(view_task *t, const char *name, const cnk_uuid *id, const cnk_topic_setting *settings,
                         size_t count, view_step *next) {
    uint8_t changes[VIEW_SETTINGS_MAX];
    for (size_t i = 0; i < count; i++) changes[i] = settings[i].value.p ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    t->part.alter = (cnk_alter_topic){
        .name = cnk_text_of(name), .settings = settings, .changes = changes, .setting_count = count, .view_id = *id};
    t->op.alter = (cnk_alter_configs){
        .context = &t->context, .timeout_ms = VIEW_CALL_TIMEOUT_MS, .topics = &t->part.alter, .topic_count = 1};
    cnk_service_alter_configs(prepare(t, next), &t->op.alter, take_step);
    t->part.alter.settings = NULL;
    t->part.alter.changes = NULL;
}

void cnk_view_task_mark(view_task *t, const cnk_meta_topic *topic, const char *paused, const char *failed,
                        const char *skip, view_step *next) {
    const cnk_topic_setting settings[] = {{cnk_text_of(CNK_VIEW_PAUSED), cnk_text_of(paused)},
                                          {cnk_text_of(VIEW_FAILED), cnk_text_of(failed)},
                                          {cnk_text_of(VIEW_SKIP), cnk_text_of(skip)}};
    cnk_view_task_alter(t, topic->name, &topic->id, settings, skip ? 3 : 2, next);
}
