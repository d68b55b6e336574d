/* A take locks jobs of a share group for a caller that has no worker of its own, such as an HTTP request. The caller
 * then owns the locks, and acknowledges them with cnk_broker_share on any node. For the thread of the task's shard.
 *
 * The takes of one user, group and topic share a worker on each shard. It stores a worker's defaults, keeps a member
 * in the group, and watches the partitions. It makes no topic of jobs. It ends a lock's time after the last take. */
#ifndef CNK_CLIENT_TAKE_H
#define CNK_CLIENT_TAKE_H

#include "broker/delivery/op_share.h"
#include "broker/service/task.h"
#include "node/runtime/caller.h"

enum {
    CNK_CLIENT_SHARED_WORKERS_MAX = 1024, /* on one shard */
    CNK_CLIENT_TAKE_PATIENCE_MS = 10000   /* beyond the wait, for a coordinator or a leader */
};

typedef struct cnk_client_take {
    /* asked */
    const cnk_runtime_caller *caller; /* needs READ on the group and the topic */
    const char *group, *topic;
    /* The group's dead-letter topic, which gets copies of the records; NULL: the group keeps its options. A change needs
     * ALTER_CONFIGS on the group, WRITE on this topic, and CREATE if it is missing. */
    const char *letters;
    bool from_start; /* a new group starts at the oldest record, unless it has share.auto.offset.reset */
    uint64_t holder;
    int32_t records_max;
    uint32_t bytes_max;
    uint64_t until_ns; /* the end of the wait for jobs, on the loop's clock */
    /* answered */
    cnk_uuid topic_id; /* zero at first, and while this node knows no such topic */
    cnk_share_part
        part;        /* the jobs, all of one partition. Without an error, none means that every partition was empty */
    cnk_share_op op; /* has `lock_ms` */
    chronik_error error;
    /* worker_take.c's */
    cnk_list node;
    cnk_service_task *task;
    struct client_worker *worker;
    struct worker_source *source; /* NULL: the take waits */
    uint64_t number;
    bool canceled;
} cnk_client_take;

/* Runs a take as an operation of an open task. Cancelling ends the wait, but never a fetch: a take that still answers
 * jobs holds their locks. The task's error is EAGAIN if the shard has too many workers, EBUSY if the tenant has, and ESHUTDOWN during a stop.
 * It is EUNKNOWNTOPIC if the topic is missing, or has been deleted since the take first ran. */
void cnk_client_take_jobs(cnk_service_task *task, cnk_runtime_shard *shard, cnk_client_take *take,
                          cnk_service_step *next);
/* Frees the answer, whatever the outcome. The struct may then be used again. It accepts a take that never ran. */
void cnk_client_take_end(cnk_client_take *take);

#endif
