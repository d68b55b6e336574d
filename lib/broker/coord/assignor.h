/* Assignors: pure functions from subscriptions and the last target to the next target. Any thread. */
#ifndef CNK_COORD_ASSIGNOR_H
#define CNK_COORD_ASSIGNOR_H

#include "broker/coord/assignment.h"

#define CNK_ASSIGN_NOBODY UINT32_MAX

typedef struct cnk_assign_topic {
    cnk_uuid id;
    uint32_t partitions;
    uint32_t first; /* the sum of the partitions of the topics before it */
} cnk_assign_topic;

typedef struct cnk_assign_member {
    cnk_text id, instance_id;
    uint32_t *topics; /* its subscription, as ascending indexes */
    uint32_t topic_count;
    cnk_assignment old; /* may have partitions that are gone, or not subscribed any more */
    cnk_assignment target;
} cnk_assign_member;

typedef struct cnk_assign {
    cnk_copier memory;          /* for the targets, and for scratch */
    cnk_assign_topic *topics;   /* sorted by id. A topic may lack subscribers */
    cnk_assign_member *members; /* static ones by instance id, then the others by id */
    uint32_t topic_count, member_count, partition_count;
} cnk_assign;

/* Fills each member's target. 0 or ENOMEM. */
typedef int (*cnk_assignor)(cnk_assign *a);
int cnk_assign_uniform(cnk_assign *a);
int cnk_assign_range(cnk_assign *a);
int cnk_assign_simple(cnk_assign *a); /* of share groups: a partition may get several members */

void cnk_assign_sort_members(cnk_assign *a);
uint32_t cnk_assign_topic_index(const cnk_assign *a, const cnk_uuid *id); /* or CNK_ASSIGN_NOBODY */
/* An array with a member's index for each partition, at its topic's `first` plus its number. It begins with nobody. NULL: no memory. */
uint32_t *cnk_assign_owners(cnk_assign *a);
int cnk_assign_targets(cnk_assign *a, const uint32_t *owners); /* 0 or ENOMEM */

#endif
