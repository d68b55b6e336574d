/* Reads the state of consumer groups from their coordinators, and their lag from the leaders. The thread of the only shard.
 *
 *     list the groups ─► for each: describe ─► committed offsets ─► the partitions' bounds ─► skip trailing markers */
#ifndef CNK_CONTROLS_SURVEY_H
#define CNK_CONTROLS_SURVEY_H

#include "testkit/controls/control.h"

typedef struct testkit_partition {
    cnk_text topic;
    int32_t number;
    uint64_t stream;
    bool is_read;                   /* a member has it, or subscribes to its topic */
    const cnk_coord_member *member; /* NULL: it is not assigned */
    /* These are known only in a survey with lag. */
    int64_t committed; /* -1: none */
    int64_t start;
    int64_t lag; /* 0 if only markers and aborted records are left, or if the group does not use the partition */
} testkit_partition;

typedef struct testkit_group {
    cnk_text id;
    cnk_group_type type;
    cnk_coord_state state; /* DEAD: there is no such group */
    cnk_coord_member *members;
    size_t member_count;
    testkit_partition *partitions; /* all of each topic that it reads, or has offsets of */
    size_t partition_count, partition_capacity;
} testkit_group;

/* The head of a control that surveys. */
typedef struct testkit_survey {
    testkit_control control;
    testkit_group *groups; /* they live until the next survey. Reserved groups are left out */
    size_t count;
    /* survey.c's */
    cnk_arena arena;
    cnk_service_step *next;
    bool with_lag;
    size_t capacity, group, partition; /* the last two are its position */
    cnk_group_call op;
    cnk_service_bounds bounds;
    cnk_service_scan scan;
} testkit_survey;

/* Surveys one group, or all if `group` is null. `next` finds the outcome in the task's error. */
void cnk_testkit_survey(testkit_survey *survey, cnk_text group, bool with_lag, cnk_service_step *next);
/* Frees the groups and the replies, as a handler's `free`. */
void cnk_testkit_survey_free(cnk_api_call *call);
/* Returns a call without a member, to which the caller may add arguments. */
cnk_group_call cnk_testkit_group_call(const cnk_context *context, cnk_group_kind kind, cnk_text group);
/* Runs a call at its coordinator, for TESTKIT_OPERATION_MS at most. The caller calls cnk_broker_group_end. */
void cnk_testkit_group_ask(cnk_service_task *task, cnk_group_call *op, cnk_service_step *next);
/* Returns the first partition at which the group lags, or NULL. */
const testkit_partition *cnk_testkit_group_lagging(const testkit_group *group);

#endif
