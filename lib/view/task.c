/* See task.h. The timer ends a sleep, and a call to a coordinator that takes too long. */
#include "view/task.h"

#include "base/error.h"
#include "view/definition.h"

enum { FETCH_BYTES = 1 << 20, DECOMPRESSED_BYTES_MAX = 256 << 20, GROUP_TIMEOUT_MS = 2000 };

static uint64_t time_ns(const view_task *t, int64_t in_ms) {
    return t->loop->ops->now_ns(t->loop->self) + (uint64_t)in_ms * 1000000;
}

static void set_timer(view_task *t, int64_t in_ms) {
    t->loop->ops->timer_set(t->loop->self, t->timer, in_ms < 0 ? UINT64_MAX : time_ns(t, in_ms));
}

static void cut_short(void *arg) {
    view_task *t = arg;
    view_step *cancel = t->cancel;
    t->cancel = NULL;
    if (cancel) cancel(t);
}

static void take_step(chronik_post *post) {
    view_task *t = CNK_CONTAINER(post, view_task, post);
    view_step *next = t->instead ? t->instead : t->next;
    t->instead = NULL;
    next(t);
}

int cnk_view_task_open(view_task *t, cnk_runtime *rt) {
    t->rt = rt;
    t->shard = rt->shards[0].broker;
    t->loop = rt->shards[0].loop;
    t->post.run = take_step;
    t->context = (cnk_context){.principal = cnk_text_of("User:ANONYMOUS"),
                               .listener = cnk_text_of("view"),
                               .client_id = cnk_text_of("view"),
                               .view = true};
    const int rc = t->loop->ops->timer_new(t->loop->self, cut_short, t, &t->timer);
    if (rc == 0) atomic_fetch_add(&rt->calls_open, 1);
    return rc;
}

void cnk_view_task_release(view_task *t) {
    cnk_query_fetch_end(&t->fetch);
    t->fetch = (cnk_query_fetch){.idle = t->fetch.error ? 0 : t->fetch.idle};
    if (t->group.done) cnk_broker_group_end(&t->group);
    t->group.done = NULL;
}

void cnk_view_task_close(view_task *t) {
    cnk_view_task_release(t);
    cnk_free(t->bounds.parts);
    t->loop->ops->timer_free(t->loop->self, t->timer);
    atomic_fetch_sub(&t->rt->calls_open, 1);
}

int64_t cnk_view_task_now_ms(const view_task *t) {
    return (int64_t)(t->rt->io->jobs_ops->now_ns(t->rt->io->jobs) / 1000000);
}

int cnk_view_task_error(view_task *t, int error) {
    return error == t->err.code ? error : cnk_error(&t->err, error, 0, "%s", chronik_strerror(error));
}

void cnk_view_task_divert(view_task *t, view_step *instead) {
    t->instead = instead;
    cut_short(t);
}

static void begin(view_task *t, view_step *cancel, view_step *next) {
    t->err.code = 0;
    t->cancel = cancel;
    t->next = next;
    t->context.anywhere = CNK_ANYWHERE_NO;
    t->context.deadline_ns = 0;
}

static void end(view_task *t, int error, const char *text) {
    if (error != 0 && text && *text) cnk_error(&t->err, error, 0, "%s", text);
    cnk_view_task_error(t, error);
    t->cancel = NULL;
    set_timer(t, -1);
    t->loop->ops->post(t->loop->self, &t->post);
}

/* Takes the result of a start. Returns true if the broker has answered already. */
static bool is_done(view_task *t, int rc) {
    if (rc < 0) end(t, rc, NULL);
    return rc == CNK_DONE;
}

void cnk_view_task_continue(view_task *t, int error, view_step *next) {
    t->next = next;
    end(t, error, NULL);
}

static void end_sleep(view_task *t) { end(t, 0, NULL); }

void cnk_view_task_sleep(view_task *t, int64_t ms, view_step *next) {
    begin(t, end_sleep, next);
    set_timer(t, ms);
}

void cnk_view_task_wake(view_task *t, int64_t in_ms) {
    if (t->cancel == end_sleep) set_timer(t, in_ms);
}

/* ---- work on other threads ------------------------------------------------------------------------------------------ */

static int64_t compute(chronik_job *job) {
    view_task *t = CNK_CONTAINER(job, view_task, op.job);
    cnk_view_task_error(t, t->work(t));
    return CHRONIK_JOB_DONE;
}

static void on_computed(chronik_job *job) { take_step(&CNK_CONTAINER(job, view_task, op.job)->post); }

void cnk_view_task_compute(view_task *t, int (*work)(view_task *task), view_step *next) {
    begin(t, NULL, next);
    t->work = work;
    t->op.job = (chronik_job){.loop = t->loop, .step = compute, .done = on_computed};
    t->rt->io->jobs_ops->submit(t->rt->io->jobs, CHRONIK_LANE_COMPUTE, &t->op.job);
}

static void on_executed(cnk_execution *x) { end(CNK_CONTAINER(x, view_task, execution), x->error, x->err.text); }
static void cancel_execution(view_task *t) { cnk_executor_cancel(&t->execution); }

void cnk_view_task_execute(view_task *t, cnk_executor *executor, view_step *next) {
    begin(t, cancel_execution, next);
    t->execution.done = on_executed;
    t->execution.timeout_ms = VIEW_RUN_TIMEOUT_MS;
    int rc = cnk_executor_check(executor, &t->err);
    if (rc == 0) rc = cnk_executor_begin(executor, &t->execution);
    if (rc != 0) end(t, rc, t->err.code ? NULL : t->execution.err.text);
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

static void on_bounds(cnk_query_bounds *op) { end(CNK_CONTAINER(op, view_task, bounds), 0, NULL); }
static void cancel_bounds(view_task *t) { cnk_broker_list_offsets_cancel(&t->bounds.list); }

void cnk_view_task_bounds(view_task *t, view_step *next) {
    begin(t, cancel_bounds, next);
    t->bounds.done = on_bounds;
    cnk_query_bounds_find(t->shard, &t->bounds);
}

static void on_fetched(cnk_query_fetch *f) { end(f->arg, f->deleted ? CHRONIK_EOFFSETRANGE : f->error, NULL); }
static void cancel_fetch(view_task *t) { cnk_broker_fetch_cancel(&t->fetch.op); }

void cnk_view_task_fetch(view_task *t, const cnk_query_bound *b, int64_t offset, view_step *next) {
    begin(t, cancel_fetch, next);
    cnk_view_task_release(t);
    t->fetch = (cnk_query_fetch){.context = *t->bounds.context,
                                 .paced_by = t->rt->wal,
                                 .route = b->route,
                                 .offset = offset,
                                 .local_end = b->local_end,
                                 .bytes = FETCH_BYTES,
                                 .idle = t->fetch.idle,
                                 .done = on_fetched,
                                 .arg = t};
    cnk_query_fetch_begin(t->shard, &t->fetch);
}

static void on_schema(void *t) { end(t, 0, NULL); }
static void cancel_schema(view_task *t) { cnk_decode_lookup_cancel(&t->decoder.schemas.lookup); }

void cnk_view_task_schema(view_task *t, view_step *next) {
    begin(t, cancel_schema, next);
    cnk_decode_schemas_wait(&t->decoder.schemas, on_schema, t);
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

static void on_group(cnk_group_call *op) {
    const int error = op->call.head.error;
    end(op->arg, error, "the coordinator of its group does not answer");
}

static void cancel_group(view_task *t) { cnk_broker_group_cancel(&t->group); }

void cnk_view_task_group(view_task *t, const cnk_group_request *request, view_step *next) {
    begin(t, cancel_group, next);
    cnk_view_task_release(t);
    set_timer(t, GROUP_TIMEOUT_MS);
    t->context.anywhere = CNK_ANYWHERE_BROKER;
    t->context.deadline_ns = time_ns(t, GROUP_TIMEOUT_MS);
    t->group = (cnk_group_call){
        .context = &t->context, .call = *request, .partition = -1, .by_owner = true, .done = on_group, .arg = t};
    if (is_done(t, cnk_broker_group(t->shard, &t->group))) on_group(&t->group);
}

static void on_produced(cnk_produce *op) { end(op->arg, op->parts->error, op->parts->error_text); }
static void cancel_produce(view_task *t) { cnk_broker_produce_cancel(&t->op.produce); }

void cnk_view_task_produce(view_task *t, const cnk_uuid *topic, const cnk_writer *batch, int64_t end_offset,
                           view_step *next) {
    begin(t, cancel_produce, next);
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
                                  .part_count = 1,
                                  .done = on_produced,
                                  .arg = t};
    if (is_done(t, cnk_broker_produce(t->shard, &t->op.produce))) on_produced(&t->op.produce);
}

static void on_created(cnk_create_topics *op) { end(op->arg, op->topics->error, op->topics->error_text); }
static void cancel_create(view_task *t) { cnk_broker_create_topics_cancel(&t->op.create); }

void cnk_view_task_create(view_task *t, const cnk_context *context, const cnk_create_topic *topic, view_step *next) {
    begin(t, cancel_create, next);
    t->part.create = *topic;
    t->op.create = (cnk_create_topics){.context = context,
                                       .timeout_ms = VIEW_CALL_TIMEOUT_MS,
                                       .automatic = !context,
                                       .coordinator = !context,
                                       .topics = &t->part.create,
                                       .topic_count = 1,
                                       .done = on_created,
                                       .arg = t};
    if (is_done(t, cnk_broker_create_topics(t->shard, &t->op.create))) on_created(&t->op.create);
}

static void on_dropped(cnk_delete_topics *op) { end(op->arg, op->topics->error, op->topics->error_text); }

void cnk_view_task_drop(view_task *t, const cnk_context *context, const cnk_uuid *topic, view_step *next) {
    begin(t, NULL, next);
    t->part.drop = (cnk_delete_topic){.topic_id = *topic};
    t->op.drop = (cnk_delete_topics){.context = context,
                                     .timeout_ms = VIEW_CALL_TIMEOUT_MS,
                                     .topics = &t->part.drop,
                                     .topic_count = 1,
                                     .done = on_dropped,
                                     .arg = t};
    if (is_done(t, cnk_broker_delete_topics(t->shard, &t->op.drop))) on_dropped(&t->op.drop);
}

static void on_altered(cnk_alter_configs *op) { end(op->arg, op->topics->error, op->topics->error_text); }
static void cancel_alter(view_task *t) { cnk_broker_alter_configs_cancel(&t->op.alter); }

/* The broker copies the settings when the operation starts. */
void cnk_view_task_mark(view_task *t, const cnk_meta_topic *topic, const char *paused, const char *failed,
                        const char *skip, view_step *next) {
    const cnk_topic_setting settings[] = {{cnk_text_of(CNK_VIEW_PAUSED), cnk_text_of(paused)},
                                          {cnk_text_of(VIEW_FAILED), cnk_text_of(failed)},
                                          {cnk_text_of(VIEW_SKIP), cnk_text_of(skip)}};
    const uint8_t changes[] = {paused ? CNK_CHANGE_SET : CNK_CHANGE_DELETE, failed ? CNK_CHANGE_SET : CNK_CHANGE_DELETE,
                               CNK_CHANGE_SET};
    begin(t, cancel_alter, next);
    t->part.alter = (cnk_alter_topic){.name = cnk_text_of(topic->name),
                                      .settings = settings,
                                      .changes = changes,
                                      .setting_count = skip ? 3 : 2,
                                      .view_id = topic->id};
    t->op.alter = (cnk_alter_configs){.context = &t->context,
                                      .timeout_ms = VIEW_CALL_TIMEOUT_MS,
                                      .topics = &t->part.alter,
                                      .topic_count = 1,
                                      .done = on_altered,
                                      .arg = t};
    if (is_done(t, cnk_broker_alter_configs(t->shard, &t->op.alter))) on_altered(&t->op.alter);
    t->part.alter.settings = NULL;
    t->part.alter.changes = NULL;
}
