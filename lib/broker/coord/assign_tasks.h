/* The assignor `sticky` of streams groups: a pure function. Any thread. */
#ifndef CNK_COORD_ASSIGN_TASKS_H
#define CNK_COORD_ASSIGN_TASKS_H

#include "broker/coord/streams_request.h"

#define CNK_ASSIGN_COPIES_MAX 500000 /* a group gets fewer standbys where tasks × (1 + standbys) would be more */

typedef struct cnk_task_member {
    cnk_text id, instance_id, process;
    cnk_assignment old[CNK_TASK_ROLES];
    cnk_task_offsets offsets;
    cnk_assignment target[CNK_TASK_ROLES]; /* the result */
} cnk_task_member;

typedef struct cnk_task_assign {
    cnk_copier memory;
    cnk_assignment tasks;
    bool *stateful;           /* parallel to tasks */
    size_t standbys;          /* wanted for each stateful task */
    cnk_task_member *members; /* the assignor sorts them */
    size_t member_count;
} cnk_task_assign;

void cnk_assign_tasks(cnk_task_assign *a); /* errors stay in a->memory */

#endif
