/* Streams groups (KIP-1071), shared by their source files. Owner: the instance's shard. */
#ifndef CNK_COORD_STREAMS_H
#define CNK_COORD_STREAMS_H

#include "broker/coord/members.h"
#include "broker/coord/streams_records.h"

typedef struct cnk_streams_member {
    cnk_part_member head;
    /* From its three records; zero where one is missing. */
    cnk_streams_process process;
    cnk_streams_tasks target, current;
    uint64_t process_hash;
    /* In memory only; owned. */
    cnk_task_offsets offsets[CNK_TASK_OFFSET_KINDS];
} cnk_streams_member;

typedef struct cnk_streams_group {
    cnk_part part;
    cnk_topology *topology; /* in its record, or NULL */
    cnk_streams_basis basis;
    uint64_t endpoints_hash; /* of all endpoints and their tasks */
    /* In memory only. */
    bool resolved;
    uint64_t resolved_hash; /* of the topics for which the topology is resolved */
    uint64_t delayed_until_ns;
    char shutdown[160]; /* the sentence for all members, or "" */
} cnk_streams_group;

static inline cnk_streams_group *cnk_streams_group_of(const cnk_part *part) {
    return CNK_CONTAINER(part, cnk_streams_group, part);
}

static inline cnk_streams_member *cnk_streams_member_at(const cnk_list *node) {
    return CNK_CONTAINER(node, cnk_streams_member, head.node);
}

extern const cnk_part_kind cnk_streams_kind;

/* streams_heartbeat.c */
int cnk_streams_heartbeat_step(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);

/* streams_target.c. Resolves the topology, and takes one step as cnk_target_advance does.
 * ECOORDINATORLOADING: the topics have changed, or this node's image is old. */
int cnk_streams_target_advance(cnk_streams_group *group, cnk_coord_out *out);

/* streams_tasks.c */
int cnk_streams_tasks_count(const cnk_streams_member *member, int change); /* for its process; 0 or ENOMEM */
bool cnk_streams_tasks_clash(const cnk_streams_member *member, cnk_text other_process); /* that has one of its tasks */
bool cnk_streams_tasks_have(const cnk_assignment sets[CNK_TASK_ROLES], const cnk_assigned *task);
bool cnk_streams_tasks_equal(const cnk_assignment a[CNK_TASK_ROLES], const cnk_assignment b[CNK_TASK_ROLES]);
/* Moves the member towards its target. Sets the call's ret_has_assignment if its tasks change. */
int cnk_streams_tasks_reconcile(const cnk_streams_member *member, cnk_group_request *call, cnk_coord_out *out);

/* streams_describe.c */
void cnk_streams_describe_tasks(const cnk_topology *t, const cnk_streams_tasks *tasks, cnk_copier *memory,
                                cnk_numbered_list ret_lists[CNK_TASK_ROLES]);
cnk_assignment cnk_streams_describe_inputs(const cnk_part *part, cnk_assignment tasks, cnk_copier *memory);
const cnk_topology *cnk_streams_describe_topology(const cnk_streams_group *group,
                                                  cnk_copier *memory); /* a resolved copy */
cnk_task_offsets cnk_streams_describe_offsets(cnk_task_offsets offsets, const cnk_topology *t, cnk_copier *memory);
void cnk_streams_describe_endpoints(const cnk_streams_group *group, cnk_copier *memory, cnk_streams_heartbeat *h);
int cnk_streams_describe_step(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);

#endif
