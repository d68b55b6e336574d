/* Reads the state of consumer groups from their coordinators, and their lag from the leaders. The thread of the only shard.
 *
 *     all nodes' facts ─► list the groups ─► for each: describe ─► committed offsets ─► the partitions' bounds ─► skip trailing markers */
#ifndef CNK_CONTROLS_SURVEY_H
#define CNK_CONTROLS_SURVEY_H

#include "broker/core/broker.h"
#include "broker/service/lag_survey.h"
#include "testkit/controls/control.h"

typedef struct testkit_partition {
    cnk_text topic;
    int32_t number;
    uint64_t stream;
    bool is_read;                   /* a member has it or subscribes to its topic, or a client reads it and commits */
    const cnk_coord_member *member; /* NULL: it is not assigned */
    /* These are known only in a survey with lag. */
    int64_t committed; /* -1: none. In a share group, the oldest unfinished offset */
    int64_t start, high_watermark;
    /* The lag without its deleted part. It is 0 if only markers and aborted records are left, or if the group has had
     * neither members nor a commit here. */
    int64_t lag;
} testkit_partition;

typedef struct testkit_group {
    cnk_text id;
    cnk_group_type type;
    cnk_coord_state state; /* DEAD: there is no such group */
    cnk_coord_member *members;
    size_t member_count;
    bool had_members;
    bool has_reader;  /* a member, or with lag also a client that assigns partitions itself */
    cnk_text missing; /* a subscribed topic that does not exist; null: none */
    testkit_partition
        *partitions; /* all of each topic that it reads. With lag also of those that it has read or committed in */
    size_t partition_count, partition_capacity;
} testkit_group;

/* The head of a control that surveys. */
typedef struct testkit_survey {
    testkit_control control;
    testkit_group *groups; /* they live until the next survey. Reserved groups are left out */
    size_t count;
    testkit_facts facts;  /* of the clients of all nodes */
    bool is_writing;      /* a Produce that a fault has hit, or its retry, may still arrive */
    cnk_writer open_txns; /* the ids of open transactions, each with a NUL behind it */
    /* survey.c's */
    bool has_facts;
    cnk_lag_survey commits;
    cnk_txn_call txn;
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
/* Renews only `facts` and `is_writing`. */
void cnk_testkit_survey_facts(testkit_survey *survey, cnk_service_step *next);
/* Renews only `open_txns`. */
void cnk_testkit_survey_txns(testkit_survey *survey, cnk_service_step *next);
/* Runs a call at a coordinator of transactions; with partition -1, at that of its id. `next` calls cnk_broker_txn_end for `txn`. */
void cnk_testkit_survey_ask_txn(testkit_survey *survey, int32_t partition, const cnk_txn_request *request,
                                cnk_service_step *next);
/* Frees the groups and the replies, as a handler's `free`. */
void cnk_testkit_survey_free(cnk_api_call *call);
/* Returns a call without a member, to which the caller may add arguments. */
cnk_group_call cnk_testkit_group_call(const cnk_context *context, cnk_group_kind kind, cnk_text group);
/* Runs a call at its coordinator, for TESTKIT_OPERATION_MS at most. The caller calls cnk_broker_group_end. */
void cnk_testkit_group_ask(cnk_service_task *task, cnk_group_call *op, cnk_service_step *next);
/* Returns the time from which the member counts as dead. Returns 0 if it has a connection, or if no node has seen one. */
int64_t cnk_testkit_dead_from_ns(const testkit_survey *survey, const testkit_group *group,
                                 const cnk_coord_member *member);
/* Returns the first partition at which the group lags, or NULL. With `only_read`, it skips those that nobody reads now. */
const testkit_partition *cnk_testkit_group_lagging(const testkit_group *group, bool only_read);

#endif
