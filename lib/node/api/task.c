/* See task.h. */
#include "node/api/task.h"

#include "node/api/access.h"
#include "node/api/events.h"
#include "node/api/host_request.h"
#include "node/api/types.h"
#include "platform/base/put.h"
#include "platform/http/text.h"

enum { PATIENCE_MS = 30000, MEMORY_BYTES_MAX = 128 << 20 };

static void task_free(rest_task *task) {
    if (task->release) task->release(task);
    task->rest->admin_count--;
    cnk_api_missing_free(&task->missing);
    cnk_writer_free(&task->body);
    cnk_arena_free(&task->arena);
    cnk_service_task_close(&task->core);
    cnk_free(task);
}

int cnk_rest_task_run(cnk_http_request *r, size_t size, const char *type,
                      int (*begin)(rest_task *task, cnk_http_request *r)) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_api *rest = cnk_api_of(r);
    rest_task *task = cnk_calloc(1, size);
    r->text = false;
    if (!task) return cnk_http_refuse(r, 503, "out of memory");
    *task = (rest_task){.rest = rest, .shard = rest->rt->shards[0].broker};
    if (cnk_service_task_open(&task->core, task->shard, &rest->rt->calls_open) != 0) {
        cnk_free(task);
        return cnk_http_refuse(r, 503, "out of memory");
    }
    rest->admin_count++;
    cnk_http_keep(r->waiter, &task->waiter);
    memcpy(task->name, r->name, sizeof task->name);
    cnk_api_caller_init(&task->caller, r);
    cnk_arena_init(&task->arena, 4096, MEMORY_BYTES_MAX);
    cnk_writer_growing(&task->body, 0);
    cnk_api_missing_init(&task->missing, cnk_api_takes_partial(r));
    const int rc = type ? cnk_api_type_read(type, r->content, &task->arena, &err, &task->asked) : 0;
    const int status =
        rc ? cnk_http_refuse(r, cnk_rest_status_of(rc), err.code ? err.text : chronik_strerror(rc)) : begin(task, r);
    if (status == CNK_HTTP_LATER)
        cnk_http_wait(r->waiter, PATIENCE_MS);
    else
        task_free(task);
    return status;
}

void *cnk_rest_task_array(rest_task *task, size_t count, size_t size) {
    return cnk_copier_array(&(cnk_copier){&task->arena, 0}, count, size);
}

const cnk_context *cnk_rest_task_step(rest_task *task, uint32_t ms) {
    const chronik_loop *loop = cnk_shard_loop(task->shard);
    task->caller.context.deadline_ns = loop->ops->now_ns(loop->self) + ms * UINT64_C(1000000);
    return &task->caller.context;
}

const cnk_meta_topic *cnk_rest_task_topic(const rest_task *task, cnk_text name) {
    const cnk_view view = cnk_shard_view_of(task->shard, &task->caller.context);
    return cnk_shard_view_topic(&view, name, NULL);
}

void cnk_rest_task_sign(rest_task *task, const cnk_http_request *r) {
    if (!r->principal) task->caller.context.principal = cnk_text_of(cnk_api_author(r));
}

const char *cnk_rest_task_why(const rest_task *task, int error, int32_t node, char ret_why[CNK_FORWARD_WHY_BYTES]) {
    const bool elsewhere = node >= 0 && cnk_rest_status_of(error) == 503 && cnk_broker_cluster(task->rest->rt->broker);
    return elsewhere ? cnk_broker_forward_why(error, node, ret_why) : chronik_strerror(error);
}

static void send_answer(cnk_service_task *core) {
    rest_task *task = cnk_rest_task_of(core);
    if (task->waiter && task->body.error)
        cnk_http_answer(task->waiter, 503, "{\"error\":\"out of memory\"}\n");
    else if (task->waiter)
        cnk_http_answer_headed(task->waiter, task->status, "application/json", task->headers, &task->body);
    task_free(task);
}

void cnk_rest_task_answer(rest_task *task, int status) {
    task->status = status;
    cnk_service_task_begin(&task->core, NULL, send_answer);
    cnk_service_task_end(&task->core, 0, NULL);
}

void cnk_rest_task_refuse(rest_task *task, int status, const char *why) {
    cnk_rest_task_answer(task, cnk_http_refuse(&(cnk_http_request){.body = &task->body}, status, why));
}

void cnk_rest_task_fail(rest_task *task, int error, const char *why) {
    cnk_api_host_cause(task->waiter, error);
    cnk_rest_task_refuse(task, cnk_rest_status_of(error), why);
}

void cnk_rest_task_end(rest_task *task, int error, int32_t node) {
    char why[CNK_FORWARD_WHY_BYTES];
    if (error) {
        cnk_rest_task_fail(task, error, cnk_rest_task_why(task, error, node, why));
        return;
    }
    cnk_put(&task->body, "{}\n");
    cnk_rest_task_answer(task, 200);
}
