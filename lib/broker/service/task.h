/* A chain of steps that has one operation under way at a time. It lives on one shard, which may be any, and all its
 * functions are for that shard's thread.
 *
 * A step ends by starting one operation, and names the next step. That step runs exactly once, whether the broker has
 * refused the operation, has answered at once or later, or was cancelled. It finds the outcome in the task, and it may
 * free the task.
 *
 * The caller owns each operation's struct, and fills it as its header says, with the context of whoever has the rights.
 * The task sets `done` and `arg`. The struct and all that it points to are borrowed until the next step. */
#ifndef CNK_SERVICE_TASK_H
#define CNK_SERVICE_TASK_H

#include "broker/admin/op_acls.h"
#include "broker/admin/op_configs.h"
#include "broker/admin/op_deleted.h"
#include "broker/admin/op_ensure_topic.h"
#include "broker/admin/op_quotas.h"
#include "broker/admin/op_topics.h"
#include "broker/request/group_list.h"
#include "broker/request/op_groups.h"
#include "broker/request/op_measure.h"
#include "broker/request/op_partitions.h"
#include "broker/request/op_produce.h"
#include "broker/request/op_txns.h"
#include "broker/service/bounds.h"
#include "broker/service/scan.h"

typedef struct cnk_service_task cnk_service_task;
typedef void cnk_service_step(cnk_service_task *task);

struct cnk_service_task {
    cnk_shard *shard;
    /* the outcome of the last operation */
    int error;        /* that of its first failed part, or 0 */
    const char *text; /* describes the error, and lives as long as the part. It may be NULL or empty */
    bool refused;     /* the operation never began, and each of its parts has the error */
    /* task.c's */
    cnk_service_step *next, *cancel;
    void *op;
    chronik_timer *timer; /* NULL in an inner task */
    _Atomic uint64_t *calls_open;
    chronik_post post;
    chronik_job job;
    int (*work)(cnk_service_task *task);
};

/* Opens a task whose steps each run in a later turn of the loop, never inside one of these functions. It counts itself
 * in `calls_open`, so the node's stop waits until it is closed. Returns 0 or ENOMEM. */
int cnk_service_task_open(cnk_service_task *task, cnk_shard *shard, _Atomic uint64_t *calls_open);
/* Closes an open task. No operation may be under way, and no step may be due. */
void cnk_service_task_close(cnk_service_task *task);
/* Returns an inner task, for an owner that has its own turns and timers, and that a stop waits for already. Its next step
 * runs as soon as the operation ends, perhaps inside the starting or cancelling call. It needs no closing. */
cnk_service_task cnk_service_task_inner(cnk_shard *shard);

/* Returns true from an operation's start until its next step begins. */
static inline bool cnk_service_task_is_busy(const cnk_service_task *task) { return task->next != NULL; }
/* Cuts the operation under way short; the next step still follows. Does nothing during a computation, or if the
 * operation has ended. Later operations are not affected, so the owner notes why it has cancelled. */
void cnk_service_task_cancel(cnk_service_task *task);
/* Cancels the operation that an open task starts next, if that has not ended `ms` from now. */
void cnk_service_task_limit(cnk_service_task *task, int64_t ms);
/* Makes a sleep end `ms` from now. Does nothing if the task does not sleep. */
void cnk_service_task_wake(cnk_service_task *task, int64_t ms);

/* Begins an operation that is not listed below. `cancel` cuts it short, and is called once at most; it may be NULL. */
void cnk_service_task_begin(cnk_service_task *task, cnk_service_step *cancel, cnk_service_step *next);
/* Ends such an operation with this outcome. An inner task may be gone when this returns. */
void cnk_service_task_end(cnk_service_task *task, int error, const char *text);

/* Lets an open task sleep for `ms`. If that is negative, it sleeps until it is woken or cancelled. */
void cnk_service_sleep(cnk_service_task *task, int64_t ms, cnk_service_step *next);
/* Runs `work` on a thread of the lane COMPUTE. Its result is the task's error. */
void cnk_service_compute(cnk_service_task *task, const chronik_io *io, int (*work)(cnk_service_task *task),
                         cnk_service_step *next);

/* Finds the offsets that a scan covers. The task has no error: each part has its own. `patient` must be false. */
void cnk_service_find_bounds(cnk_service_task *task, cnk_service_bounds *op, cnk_service_step *next);
/* Reads once. Deleted records give EOFFSETRANGE. The caller calls cnk_service_scan_end, whatever the outcome. */
void cnk_service_read(cnk_service_task *task, cnk_service_scan *op, cnk_service_step *next);

/* Appends a batch to each part's partition. request/op_produce.h says which errors leave the outcome open. */
void cnk_service_produce(cnk_service_task *task, cnk_produce *op, cnk_service_step *next);
/* Finds offsets by kind or by timestamp. */
void cnk_service_list_offsets(cnk_service_task *task, cnk_list_offsets *op, cnk_service_step *next);
/* Deletes the oldest records of partitions. */
void cnk_service_delete_records(cnk_service_task *task, cnk_delete_records *op, cnk_service_step *next);
/* Describes partitions. The caller calls cnk_broker_describe_end, whatever the outcome. */
void cnk_service_describe(cnk_service_task *task, cnk_describe *op, cnk_service_step *next);
/* Measures partitions. */
void cnk_service_measure(cnk_service_task *task, cnk_measure *op, cnk_service_step *next);
/* Asks all coordinators for their groups; each call has its own error. Unless the task has ENOMEM, the caller calls
 * cnk_request_group_list_end. */
void cnk_service_list_groups(cnk_service_task *task, const cnk_context *context, cnk_arena *arena, cnk_group_list *list,
                             cnk_service_step *next);
/* Asks a group's coordinator. The caller calls cnk_broker_group_end, whatever the outcome. */
void cnk_service_group(cnk_service_task *task, cnk_group_call *op, cnk_service_step *next);
/* Asks a transaction's coordinator. The caller calls cnk_broker_txn_end, whatever the outcome. */
void cnk_service_txn(cnk_service_task *task, cnk_txn_call *op, cnk_service_step *next);
/* Creates topics. */
void cnk_service_create_topics(cnk_service_task *task, cnk_create_topics *op, cnk_service_step *next);
/* Creates a topic on first use. */
void cnk_service_ensure_topic(cnk_service_task *task, cnk_ensure_topic *op, cnk_service_step *next);
/* Adds partitions to topics. */
void cnk_service_create_partitions(cnk_service_task *task, cnk_create_partitions *op, cnk_service_step *next);
/* Deletes topics. */
void cnk_service_delete_topics(cnk_service_task *task, cnk_delete_topics *op, cnk_service_step *next);
/* Restores a deleted topic. */
void cnk_service_restore_topic(cnk_service_task *task, cnk_restore_topic *op, cnk_service_step *next);
/* Removes deleted topics for good. */
void cnk_service_purge_topics(cnk_service_task *task, cnk_purge_topics *op, cnk_service_step *next);
/* Changes the options of topics. */
void cnk_service_alter_configs(cnk_service_task *task, cnk_alter_configs *op, cnk_service_step *next);
/* Gives partitions other replicas. */
void cnk_service_reassign(cnk_service_task *task, cnk_reassign *op, cnk_service_step *next);
/* Adds and removes ACLs. */
void cnk_service_alter_acls(cnk_service_task *task, cnk_alter_acls *op, cnk_service_step *next);
/* Changes quotas. */
void cnk_service_alter_quotas(cnk_service_task *task, cnk_alter_quotas *op, cnk_service_step *next);

#endif
