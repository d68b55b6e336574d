/* The further arguments of calls for streams groups (KIP-1071): cnk_group_request.more. They are not forwarded.
 * Answers lie in the call's arena. */
#ifndef CNK_COORD_STREAMS_REQUEST_H
#define CNK_COORD_STREAMS_REQUEST_H

#include "broker/coord/group_request.h"
#include "broker/coord/topology.h"

enum { CNK_TASK_ACTIVE, CNK_TASK_STANDBY, CNK_TASK_WARMUP, CNK_TASK_ROLES }; /* no warm-up task is assigned */
enum { CNK_TASK_OFFSET, CNK_TASK_END_OFFSET, CNK_TASK_OFFSET_KINDS };

typedef struct cnk_numbered { /* a subtopology and tasks, or a topic and partitions */
    cnk_text name;
    int32_t *numbers;
    int32_t count;
} cnk_numbered;

typedef struct cnk_numbered_list {
    cnk_numbered *at;
    size_t count;
} cnk_numbered_list;

typedef struct cnk_task_offset { /* the sum over the task's changelogs */
    cnk_assigned task;
    int64_t offset;
} cnk_task_offset;

typedef struct cnk_task_offsets {
    cnk_task_offset *at;
    size_t count;
} cnk_task_offsets;

/* The process in which a member runs. */
typedef struct cnk_streams_process {
    cnk_text id;
    cnk_text host; /* for interactive queries; may be null */
    uint16_t port;
    cnk_key_values tags;
    int32_t topology_epoch;
} cnk_streams_process;

typedef struct cnk_streams_endpoint {
    cnk_text host;
    uint16_t port;
    cnk_numbered_list active, standby; /* partitions */
} cnk_streams_endpoint;

/* MEMBER_HEARTBEAT. Of cnk_group_heartbeat, it uses rack, ret_has_assignment and ret_interval_ms. */
typedef struct cnk_streams_heartbeat {
    /* A null text or array means "unchanged". */
    cnk_text topology;           /* encoded, for cnk_topology_read */
    cnk_streams_process process; /* without topology_epoch */
    cnk_assignment owned[CNK_TASK_ROLES];
    cnk_task_offsets offsets[CNK_TASK_OFFSET_KINDS];
    int32_t endpoint_epoch;
    bool shutdown;
    struct cnk_streams_answer {
        cnk_text status[CNK_STREAMS_STATUSES]; /* a sentence for each one that applies */
        cnk_numbered_list tasks[CNK_TASK_ROLES];
        int32_t endpoint_epoch;
        cnk_streams_endpoint *endpoints; /* NULL: unchanged */
        size_t endpoint_count;
        const cnk_topology *incomplete; /* or NULL. The caller creates its missing topics */
    } ret;
    /* the coordinator's, between steps */
    cnk_topology *decoded;
    bool moved;
} cnk_streams_heartbeat;

typedef struct cnk_streams_member_description {
    cnk_streams_process process;
    cnk_task_offsets offsets[CNK_TASK_OFFSET_KINDS]; /* only of the topology's subtopologies */
    cnk_numbered_list assigned[CNK_TASK_ROLES], target[CNK_TASK_ROLES];
} cnk_streams_member_description;

/* MEMBER_DESCRIBE; optional. The call's ret_description has the input partitions of each member's active tasks. */
typedef struct cnk_streams_description {
    const cnk_topology *topology;            /* resolved; may be NULL */
    cnk_streams_member_description *members; /* parallel to ret_description.members */
} cnk_streams_description;

#endif
