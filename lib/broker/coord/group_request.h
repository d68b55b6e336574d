/* The requests to a coordinator of consumer groups. coord.h has the rules of all calls. */
#ifndef CNK_COORD_GROUP_REQUEST_H
#define CNK_COORD_GROUP_REQUEST_H

#include "broker/coord/assignment.h"
#include "broker/coord/coord.h"

#define CNK_GROUP_TOPICS_MAX 10000     /* names in one member's subscription */
#define CNK_GROUP_REGEX_BYTES_MAX 1024 /* of its expression */

typedef enum cnk_group_type {
    CNK_GROUP_CLASSIC,
    CNK_GROUP_CONSUMER, /* KIP-848 */
    CNK_GROUP_SHARE,    /* KIP-932 */
    CNK_GROUP_STREAMS,  /* KIP-1071 */
    CNK_GROUP_TYPES
} cnk_group_type;

extern const char *const cnk_group_type_names[CNK_GROUP_TYPES]; /* "consumer" */

typedef enum cnk_group_kind {
    CNK_GROUP_OFFSET_COMMIT,
    CNK_GROUP_OFFSET_FETCH,
    CNK_GROUP_OFFSET_DELETE,
    CNK_GROUP_JOIN,
    CNK_GROUP_SYNC,
    CNK_GROUP_HEARTBEAT,
    CNK_GROUP_LEAVE,
    CNK_GROUP_DESCRIBE,
    CNK_GROUP_LIST,
    CNK_GROUP_DELETE,
    CNK_GROUP_MEMBER_HEARTBEAT, /* this and all later ones are for the call's `type`, which is not classic */
    CNK_GROUP_MEMBER_DESCRIBE,
    CNK_GROUP_SHARE_TOPICS, /* with all_topics: answers the partitions that have a state, without offsets */
    CNK_GROUP_SHARE_RESET,  /* sets the start offsets in `topics`; creates the group if there is none */
    CNK_GROUP_SHARE_FORGET, /* deletes the state of `topics`. Each has one offset, for its error */
    CNK_GROUP_KINDS
} cnk_group_kind;

typedef struct cnk_coord_offset { /* of a partition: to be stored, or as stored */
    int32_t partition;
    int32_t leader_epoch; /* -1: none */
    int64_t offset;       /* -1: none */
    int64_t timestamp_ms; /* of a commit; to be stored, -1: now */
    cnk_text metadata;
    cnk_uuid topic_id; /* as stored: the topic that it was stored for; zero: not known */
    int error;
} cnk_coord_offset;

typedef struct cnk_coord_topic {
    cnk_text name;
    cnk_uuid id; /* zero: unknown */
    cnk_coord_offset *offsets;
    size_t offset_count;
} cnk_coord_topic;

typedef enum cnk_coord_state { /* Kafka's names for a group's state */
                               CNK_COORD_EMPTY = 0,
                               CNK_COORD_PREPARING_REBALANCE,
                               CNK_COORD_COMPLETING_REBALANCE,
                               CNK_COORD_STABLE,
                               CNK_COORD_DEAD,
                               CNK_COORD_ASSIGNING,
                               CNK_COORD_RECONCILING,
                               CNK_COORD_NOT_READY,
                               CNK_COORD_STATES
} cnk_coord_state;

extern const char *const cnk_coord_state_names[CNK_COORD_STATES]; /* "PreparingRebalance" */

typedef struct cnk_coord_protocol {
    cnk_text name, metadata;
} cnk_coord_protocol;

typedef struct cnk_coord_member { /* a member: to be removed, told an assignment, or described */
    cnk_text id, instance_id;
    cnk_text client_id, client_host;
    cnk_text metadata, assignment; /* bytes */
    int error;
} cnk_coord_member;

typedef struct cnk_coord_listed {
    cnk_text id, protocol_type;
    cnk_coord_state state;
    cnk_group_type type;
    cnk_uuid topic; /* in a list of workers: a topic of the group; zero: it may have any */
} cnk_coord_listed;

/* ---- members of consumer, share and streams groups -------------------------------------------------------------- */

enum { CNK_MEMBER_JOINS = 0, CNK_MEMBER_LEAVES = -1, CNK_MEMBER_PAUSES = -2 }; /* in the place of an epoch */

typedef struct cnk_member_info {
    cnk_text instance_id, rack, regex, assignor; /* may be null */
    cnk_text client_id, client_host;
    cnk_names topics;
    int32_t rebalance_timeout_ms;
    /* Only of a member that uses the classic protocol. It has at least one protocol. */
    int32_t session_timeout_ms;
    const cnk_coord_protocol *protocols;
    size_t protocol_count;
} cnk_member_info;

typedef enum cnk_member_state {
    CNK_MEMBER_STABLE,
    CNK_MEMBER_UNREVOKED, /* it has to give up partitions */
    CNK_MEMBER_UNRELEASED /* it waits for partitions that others have to give up */
} cnk_member_state;

typedef struct cnk_member_current {
    int32_t epoch, previous_epoch;
    cnk_member_state state;
    cnk_assignment assigned, revoking;
} cnk_member_current;

typedef struct cnk_member_description {
    cnk_text id;
    bool classic;
    cnk_member_info info; /* without protocols */
    cnk_member_current current;
    cnk_assignment target;
} cnk_member_description;

/* MEMBER_HEARTBEAT. It also uses the call's member_id, instance_id, generation (the epoch), client_id, client_host,
 * rebalance_timeout_ms (-1: unchanged), ret_member_id and ret_generation. The coordinator sorts the lists. */
typedef struct cnk_group_heartbeat {
    cnk_text rack, regex, assignor; /* null: unchanged */
    bool has_topics, has_owned;     /* false: unchanged */
    cnk_names topics;
    cnk_assignment owned;
    /* The broker's: an expression matches only topics that this user may describe. A null principal may describe all. */
    cnk_text principal, host;
    bool open; /* allow.everyone.if.no.acl.found */
    /* answered */
    bool ret_has_assignment;
    int32_t ret_interval_ms;
    cnk_assignment ret_assignment;
} cnk_group_heartbeat;

typedef struct cnk_group_description {
    int32_t epoch, target_epoch;
    cnk_text assignor;
    cnk_member_description *members;
    size_t member_count;
} cnk_group_description;

/* ---- the call --------------------------------------------------------------------------------------------------- */

typedef struct cnk_group_request { /* one call for one group */
    cnk_coord_call head;           /* key: the group's id */
    /* asked */
    int16_t version;                 /* of Kafka's request */
    cnk_text member_id, instance_id; /* instance_id.p NULL: a dynamic member */
    int32_t generation;              /* -1: none */
    cnk_coord_topic *topics;         /* OFFSET_*; answered for OFFSET_FETCH with all_topics */
    size_t topic_count;
    bool all_topics;        /* OFFSET_FETCH: all that the group has. LIST: also the producers' groups */
    bool stable;            /* OFFSET_FETCH: EUNSTABLEOFFSET where a transaction is not decided */
    bool transactional;     /* OFFSET_COMMIT: they count once the producer's transaction is committed */
    int16_t producer_epoch; /* of the transaction's producer */
    int64_t producer_id;
    int64_t retention_ms;                             /* OFFSET_COMMIT, versions 2 to 4; -1: the broker's */
    cnk_text client_id, client_host;                  /* JOIN */
    int32_t session_timeout_ms, rebalance_timeout_ms; /* JOIN */
    cnk_text protocol_type, protocol_name;            /* JOIN, SYNC; answered there and for DESCRIBE; may be null */
    const cnk_coord_protocol *protocols;              /* JOIN: the member's protocols, the preferred one first */
    size_t protocol_count;
    cnk_coord_member *members; /* SYNC: assignments. LEAVE: who leaves, errors are answered. Answered for JOIN (to the
                                  leader) and DESCRIBE */
    size_t member_count;
    cnk_group_type type; /* MEMBER_*; answered for DESCRIBE. LIST with SHARE: the workers, see cnk_share_list_workers */
    cnk_group_heartbeat heartbeat;
    uint64_t tenant;      /* the broker's: the asker's; 0: none */
    uint64_t user;        /* the broker's: the tenant, on a node that records the owners of groups; else 0 */
    bool is_restricted;   /* the broker's: it may change only its own groups */
    uint64_t client_hash; /* the broker's, for OFFSET_*: of the asker's client id and address; 0: it is no client */
    void *more;           /* further arguments of share and streams groups; not forwarded */
    /* OFFSET_COMMIT needs no member, and HEARTBEAT starts a rebalance. Only lib/testkit sets it, and it is not forwarded. */
    bool by_test;
    /* answered */
    cnk_text ret_message;                  /* MEMBER_*: explains the error; may be null */
    cnk_group_description ret_description; /* MEMBER_DESCRIBE, with ret_state; DESCRIBE, unless the group is classic */
    int32_t ret_generation;                /* JOIN; -1: none */
    cnk_text ret_member_id, ret_leader;    /* JOIN */
    bool ret_skip_assignment;              /* JOIN */
    cnk_text ret_assignment;               /* SYNC */
    cnk_coord_state ret_state;             /* DESCRIBE */
    bool ret_is_of_others;                 /* DESCRIBE, for a restricted caller: the group is not its own */
    cnk_coord_listed *ret_groups;          /* LIST */
    size_t ret_group_count;
    /* the coordinator's */
    int64_t stamp; /* of the orders that the call has written; 0: none yet */
} cnk_group_request;

#define CNK_GROUP_OF_OTHERS                                                                                            \
    "The group is not this user's own, and a user who was added at run time changes only its own groups. Ask an "      \
    "administrator, or name the user in super.users."

/* A reserved group holds the progress of a part of the broker. Clients may read it, and only that part changes it
 * (cnk_group_call.by_owner). Its id is a prefix, and the id of its owner. */
#define CNK_COORD_PRODUCER_GROUP "__producer."
#define CNK_COORD_VIEW_GROUP "__view."
/* Returns whether the id has the prefix of a reserved group. */
bool cnk_coord_group_is_reserved(cnk_text id);
/* Returns whether lists show the group. Lists leave out the groups of producers: a position is no offset, so tools
 * would show a false lag. */
bool cnk_coord_group_is_listed(cnk_text id);

/* Returns whether an offset was stored for another topic of the same name. An id of zero matches any topic. */
bool cnk_coord_other_topic(const cnk_uuid *asked, const cnk_uuid *stored);

typedef struct cnk_coord_stats {
    uint64_t groups[CNK_COORD_STATES], members; /* current counts, of coordinators that lead or load */
    uint64_t types[CNK_GROUP_TYPES];            /* the same groups, by type */
    uint64_t rebalances, offset_commits;        /* begun; offsets that members and others have stored */
    uint64_t txns_open;                         /* with those that are being ended */
    uint64_t txns_committed, txns_aborted;
    uint64_t txns_timed_out, txns_fenced; /* why they were aborted */
} cnk_coord_stats;
/* Copies the counters of the shard's coordinators. Any thread. */
void cnk_coord_stats_get(const cnk_coord_shard *shard, cnk_coord_stats *ret_stats);

#endif
