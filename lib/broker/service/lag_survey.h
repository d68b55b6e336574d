/* Measures the lag of groups, from any node. The task's shard.
 *
 *     add rows: those of groups, and single partitions ─► measure all rows at once
 *
 * The commits are read before the ends, so a lag of 0 has been true at some moment. A leader that does not respond
 * costs one wait, however many groups read from it. */
#ifndef CNK_SERVICE_LAG_SURVEY_H
#define CNK_SERVICE_LAG_SURVEY_H

#include "broker/service/queue_survey.h"
#include "platform/base/lag.h"

/* One group in one partition. */
typedef struct cnk_group_lag {
    cnk_text topic; /* with a NUL */
    int32_t partition;
    int64_t commit, commit_ms;     /* -1: none. In a share group, the oldest unfinished offset, without a time */
    cnk_text metadata;             /* of the commit */
    const cnk_share_counts *queue; /* of a share group, whose own count is the lag; else NULL */
    /* measured */
    int error;                  /* the figures are not known */
    int32_t node;               /* the leader that was asked; -1: none */
    int64_t start, end, stable; /* end -1: not known */
    cnk_lag lag;
} cnk_group_lag;

typedef struct cnk_lag_survey {
    /* asked; the rest is zeroed */
    cnk_context *context; /* with patience_ms, each step sets its deadline */
    uint32_t patience_ms;
    cnk_arena *arena;
    size_t row_bytes;         /* of the caller's rows, which begin with a cnk_group_lag; 0: they have nothing else */
    size_t rows_max;          /* 0: the arena's limit */
    cnk_text only_topic;      /* p NULL: all */
    const int32_t *partition; /* only the partition of this number; NULL: all */
    bool whole_topics;        /* a topic with a commit gets a row for each partition, and a deleted one gets none */
    bool with_metadata, with_stable;
    bool with_skipped;      /* needs an open task */
    cnk_queue_survey queue; /* of the last share group. The caller sets only its options */
    /* answered */
    void *rows; /* in the arena. They move when rows are added */
    size_t count;
    bool cut;            /* rows_max has left out some rows of the last group */
    int32_t coordinator; /* the node that was asked for the last commits; -1: none. A share group leaves it as it is */
    /* private */
    size_t capacity, at;
    int64_t distance; /* of the next read from the position of the row `at` */
    cnk_service_step *next;
    union {
        cnk_group_call commits;
        cnk_list_offsets bounds;
        cnk_service_scan scan;
    } op;
} cnk_lag_survey;

/* Returns the offset that the group reads next: its commit, or the partition's start if that is greater. */
static inline int64_t cnk_service_lag_next(const cnk_group_lag *row) {
    return row->commit < row->start ? row->start : row->commit;
}

/* Adds a row for each commit of a group, or for each partition of a share group, sorted by topic and partition. It leaves out
 * the topics that the user may not describe. The caller checks the right to describe the group, and keeps its name until `next`. */
void cnk_service_lag_add_group(cnk_service_task *task, cnk_lag_survey *survey, cnk_text group, cnk_group_type type,
                               cnk_service_step *next);
/* Adds a row without a commit, and borrows the topic. Returns NULL without memory. The caller observes rows_max. */
cnk_group_lag *cnk_service_lag_add(cnk_lag_survey *survey, cnk_text topic, int32_t partition);
/* Measures all rows; those of a share group have their lag and end already.
 * Each row has its own error, and the task has 0 or ENOMEM. */
void cnk_service_lag_measure(cnk_service_task *task, cnk_lag_survey *survey, cnk_service_step *next);
/* Compares two rows by topic and partition, for qsort. */
int cnk_service_lag_compare(const void *a, const void *b);
/* Writes the JSON member "lag", which is null unless it is `known`, and its parts "deleted" and "skipped" if it has them. */
void cnk_service_lag_put(cnk_writer *to, bool known, cnk_lag lag);

#endif
