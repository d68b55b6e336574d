/* Asks shard 0 for a topic's offsets and batches (E16). The query thread. Each error comes with a sentence. */
#ifndef CNK_EXECUTOR_READ_H
#define CNK_EXECUTOR_READ_H

#include "broker/service/scan.h"
#include "search/index/index.h"
#include "sql/executor/run.h"

/* One fetch, copied: so a slow statement pins nothing of the log. Zeroed at first; its buffers are used again. */
typedef struct executor_read {
    executor_call call;
    cnk_service_scan fetch;
    const executor_topic *topic;
    int32_t partition;
    cnk_offsets offsets; /* asked; afterwards, those that have come */
    bool skips_expired;  /* asked: offsets below the log's start count as read, and `fetch.deleted` tells of them */
    bool overtaken;      /* a record beyond the scan's end may have replaced one that the scan needs */
    cnk_writer bytes, aborted;
    struct iovec slice;
    cnk_log_batch_reader batches;
} executor_read;

int cnk_executor_topic_open(executor_run *run, executor_topic *topic,
                            chronik_error *err); /* checks READ; finds its bounds */
/* Finds the present bounds of these partitions. Each part has its route, and gets its own error. */
int cnk_executor_bounds_find(executor_run *run, cnk_service_bound *parts, size_t count, chronik_error *err);
/* Raises offsets->from to the first record that is at least so late. */
int cnk_executor_time_find(executor_run *run, const executor_topic *topic, int32_t partition, int64_t timestamp,
                           cnk_offsets *offsets, chronik_error *err);

/* Set `topic`, `partition` and `offsets` first. `idle` is as in cnk_service_scan. */
void cnk_executor_read_send(executor_run *run, executor_read *read, uint32_t bytes, int idle);
int cnk_executor_read_wait(executor_read *read, chronik_error *err);
int cnk_executor_read_note_expired(executor_topic *topic, chronik_error *err); /* leaves a warning; ENOMEM */
void cnk_executor_read_free(executor_read *read);                              /* leaves it zeroed */

/* The statement's error for a partition's. `offset` -1: none. */
int cnk_executor_read_error(const executor_topic *topic, int32_t partition, int64_t offset, int error,
                            chronik_error *err);

#endif
