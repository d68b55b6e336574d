/* A view's task (service/task.h), with the operations that views need. Shard 0's thread.
 *
 * A step ends by starting one operation, and names the next step. That one runs later, never inside the call, and finds
 * the outcome in `err`. All arguments are borrowed until then.
 */
#ifndef CNK_VIEW_TASK_H
#define CNK_VIEW_TASK_H

#include "broker/service/task.h"
#include "schemas/decode/decoder.h"
#include "sql/executor/executor.h"

enum { VIEW_CALL_TIMEOUT_MS = 10000, VIEW_RUN_TIMEOUT_MS = 60000, VIEW_SETTINGS_MAX = CNK_SQL_OPTIONS_MAX + 24 };

typedef struct view_task view_task;
typedef void view_step(view_task *task);

struct view_task {
    cnk_runtime *rt;
    cnk_shard *shard;
    chronik_error err;
    cnk_context context; /* of the broker itself */
    cnk_service_bounds bounds;
    cnk_service_scan fetch;
    cnk_execution execution;
    cnk_group_call group;
    cnk_decoder decoder;
    struct view_progress *progress; /* progress.c's */
    /* task.c's */
    const chronik_loop *loop;
    cnk_service_task core;
    view_step *next, *instead;
    int (*work)(view_task *task);
    union {
        cnk_produce produce;
        cnk_create_topics create;
        cnk_ensure_topic ensure;
        cnk_delete_topics drop;
        cnk_alter_configs alter;
    } op;
    union {
        cnk_produce_part produce;
        cnk_create_topic create;
        cnk_delete_topic drop;
        cnk_alter_topic alter;
    } part;
};

int cnk_view_task_open(view_task *task, cnk_runtime *rt); /* of a zeroed task. A stop waits for its close. ENOMEM */
void cnk_view_task_close(view_task *task);
int64_t cnk_view_task_now_ms(const view_task *task); /* monotonic; any thread */
int cnk_view_task_error(view_task *task, int error); /* sets `err`, unless it has this error already */
void cnk_view_task_divert(view_task *task,
                          view_step *instead);           /* cuts the operation short, and replaces the next step */
void cnk_view_task_wake(view_task *task, int64_t in_ms); /* if it sleeps */

void cnk_view_task_continue(view_task *task, int error, view_step *next);
void cnk_view_task_sleep(view_task *task, int64_t ms, view_step *next); /* negative: until it is woken */
void cnk_view_task_compute(view_task *task, int (*work)(view_task *task), view_step *next); /* on another thread */
void cnk_view_task_execute(view_task *task, cnk_executor *executor,
                           view_step *next);                 /* fill `execution` first; its timeout may be 0 */
void cnk_view_task_bounds(view_task *task, view_step *next); /* fill `bounds` first */
void cnk_view_task_bounds_of(view_task *task, cnk_service_bounds *bounds, view_step *next);
/* The data stays until the next fetch, or until cnk_view_task_release. */
void cnk_view_task_fetch(view_task *task, const cnk_service_bound *bound, int64_t offset, view_step *next);
void cnk_view_task_schema(view_task *task, view_step *next); /* after the decoder's EAGAIN */
/* Calls `each` for the fetched records below `end_offset`, until it fails. Any one thread. */
int cnk_view_task_records(view_task *task, int64_t end_offset, int (*each)(view_task *task, const cnk_record *record));
void cnk_view_task_group(view_task *task, const cnk_group_request *request,
                         view_step *next); /* the answer stays, too */
void cnk_view_task_release(view_task *task);
/* Compares and appends, on this node only (V6). */
void cnk_view_task_produce(view_task *task, const cnk_uuid *topic, const cnk_writer *batch, int64_t end_offset,
                           view_step *next);
/* Creates the topic of the groups' coordinators, unless it exists. */
void cnk_view_task_ensure_groups(view_task *task, view_step *next);
void cnk_view_task_create(view_task *task, const cnk_context *context, const cnk_create_topic *topic, view_step *next);
void cnk_view_task_drop(view_task *task, const cnk_context *context, const cnk_uuid *topic, view_step *next);
/* Sets options of the view's topic, and deletes those whose value is NULL. Copies all. */
void cnk_view_task_alter(view_task *task, const char *name, const cnk_uuid *id, const cnk_topic_setting *settings,
                         size_t count, view_step *next);
/* Sets the options view.paused and view.failed; NULL deletes one. Sets view.skip unless that is NULL. Copies all. */
void cnk_view_task_mark(view_task *task, const cnk_meta_topic *topic, const char *paused, const char *failed,
                        const char *skip, view_step *next);

#endif
