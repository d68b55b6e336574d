/* Counts the records of a share group in each of its partitions, from any node. In an ordered group it can also list, retry or
 * skip keys there. The shard's thread. */
#ifndef CNK_SERVICE_QUEUE_SURVEY_H
#define CNK_SERVICE_QUEUE_SURVEY_H

#include "broker/delivery/op_share.h"
#include "broker/request/op_share_offsets.h"
#include "broker/service/task.h"
#include "platform/base/mem.h"

enum { CNK_SURVEY_LANES = 16, CNK_QUEUE_FIGURES = 7, CNK_SURVEY_KEYS_MS = 10000 };

typedef struct cnk_queue_row {
    cnk_text topic; /* with a NUL */
    int32_t partition;
    int32_t node; /* its leader; -1: unknown */
    int error;
    int64_t end;             /* -1: unknown */
    cnk_share_counts counts; /* start -1: the group has not begun here */
    bool opened;             /* by a leader, since the last reset. Until then a leader's counts are stale */
    cnk_share_key *keys;     /* these three are those of cnk_share_part. The list and its texts are in the arena */
    size_t key_count;
    int64_t keys_found;
} cnk_queue_row;

typedef struct cnk_queue_survey {
    /* asked */
    cnk_context *context; /* with patience_ms, each step sets its deadline */
    uint32_t patience_ms;
    cnk_arena *arena;
    cnk_text group;
    bool stored_only;   /* the leaders are not asked for their locks */
    bool counts_behind; /* the leaders of an ordered queue first read its keys, for a second at most */
    /* With an action, each leader that has unfinished jobs gets it, and a row's error may be that of the action. It needs READ
     * on the group and the topics. A wait ends after CNK_SURVEY_KEYS_MS, which is added to patience_ms. */
    cnk_share_keys keys;
    cnk_text keys_topic;    /* only this topic gets the action; p NULL: each does */
    int32_t keys_partition; /* with keys_topic: only this partition; -1: each */
    /* answered */
    cnk_shard *shard; /* the task's */
    int error;
    bool ordered, stops_keys; /* the group has share.order=key; and a job that fails for good stops its key */
    cnk_queue_row *rows;      /* sorted, in the arena; only topics that the user may describe */
    size_t count;
    /* private */
    cnk_service_task *task;
    cnk_share_offsets offsets;
    struct cnk_survey_lane {
        cnk_share_op op;
        cnk_share_part part;
        cnk_queue_row *row; /* NULL: idle */
    } lanes[CNK_SURVEY_LANES];
    size_t next, open;
    cnk_member_description *members; /* client/stalled_members.c */
    size_t member_count;
} cnk_queue_survey;

/* Runs the survey, or runs it again. Its error is also the task's.
 * A cancel gives ECANCELED. The caller checks the right to describe the group. */
void cnk_service_queue_survey(cnk_service_task *task, cnk_queue_survey *survey, cnk_service_step *next);

/* The parts of a queue's lag, and then the figures of an ordered queue, by the names that all answers use. */
extern const char *const cnk_service_queue_figure_names[CNK_QUEUE_FIGURES];
/* Returns how many of those names apply to the surveyed group. */
size_t cnk_service_queue_figure_count(const cnk_queue_survey *survey);
/* Returns the figure that has this index among those names. */
int64_t cnk_service_queue_figure(const cnk_share_counts *counts, size_t which);

#endif
