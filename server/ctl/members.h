/* A group of any type, with its members, as its coordinator describes it. */
#ifndef CTL_MEMBERS_H
#define CTL_MEMBERS_H

#include "admin.h"

typedef struct ctl_member {
    const char *id, *instance, *client, *host; /* instance: "" unless the member is static */
    int32_t epoch;
    ctl_spots assigned, target; /* sorted; in a streams group, the inputs of its active tasks */
    ctl_spots doubtful;         /* it or another member has yet to give these up */
} ctl_member;

typedef struct ctl_reader { /* a partition and its member */
    ctl_spot spot;
    const char *client, *host;
} ctl_reader;

typedef struct ctl_group {
    const char *name, *state, *type, *assignor;
    int32_t node, epoch, target_epoch;
    bool share;
    int members, reader_count;
    ctl_member *member_list; /* NULL: a classic group */
    ctl_member *classic_members;
    ctl_reader *readers; /* sorted by topic and partition */
    ctl_spots topology;  /* of a streams group: topics, with the index of the subtopology that reads each, or -1 */
    const char **subtopologies;
    const char *own_id; /* NULL, unless this program is a member */
    int32_t own_generation;
} ctl_group;

ctl_group ctl_members_ask(const char *name);
bool ctl_members_gone(const ctl_group *g); /* the coordinator knows no such group */
/* Prints the members' epochs, and the partitions that have yet to move. Notes a topology's missing topics. */
void ctl_members_print(const ctl_group *g);

#endif
