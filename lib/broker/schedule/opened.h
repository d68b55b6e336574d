/* One read of a partition whose batches are opened into a list of items. A job opens the compressed ones. Any shard. */
#ifndef CNK_SCHEDULE_OPENED_H
#define CNK_SCHEDULE_OPENED_H

#include "broker/schedule/format.h"
#include "broker/service/task.h"

typedef struct cnk_schedule_opened {
    /* asked; the rest is zeroed */
    cnk_service_scan scan;
    bool whole; /* the items may begin before scan.offset, with their batch */
    /* answered */
    cnk_schedule_item *items; /* deleted records, and batches that are empty or unreadable, are holes */
    size_t count;
    int64_t next;           /* the offset to go on with; it may be the same */
    int64_t first_producer; /* the id in the first item's batch */
    /* opened.c's */
    cnk_service_task inner, *outer;
    size_t capacity;
    cnk_arena arena;
    bool has_batch;
} cnk_schedule_opened;

/* Reads once, as an operation of the task. cnk_schedule_opened_free follows, whatever the outcome. */
void cnk_schedule_read(cnk_service_task *task, cnk_schedule_opened *opened, cnk_service_step *next);
/* Frees the items, and zeroes the struct. */
void cnk_schedule_opened_free(cnk_schedule_opened *opened);

#endif
