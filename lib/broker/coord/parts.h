/* A part is the state of a consumer, share or streams group, without its offsets: the newest record of each of its keys.
 * It exists while it has a record, and so does a member. Steps only write records; cnk_parts_apply changes the state.
 *
 * Owner: the instance's shard. */
#ifndef CNK_COORD_PARTS_H
#define CNK_COORD_PARTS_H

#include "broker/coord/assignor.h"
#include "broker/coord/groups.h"
#include "broker/coord/part_records.h"
#include "replication/meta/meta.h"

#define CNK_PART_FIRST_EPOCH 1 /* of a new group and its empty target; a member's epoch 0 means "join" */

typedef struct cnk_part cnk_part;

typedef struct cnk_part_timeout {
    cnk_coord_timer timer;
    uint64_t stalled_ns; /* cnk_coord_stalled_ns when it was set */
} cnk_part_timeout;

typedef struct cnk_part_member {
    cnk_list node; /* in part->members */
    cnk_part *part;
    cnk_text id;
    /* From its three records; zero where one is missing. */
    cnk_member_info info;
    cnk_assignment target;
    cnk_member_current current;
    /* In memory only. */
    cnk_part_timeout session, rebalance;
    uint64_t waits_since_ns; /* for partitions; 0: it does not wait */
} cnk_part_member;

typedef struct cnk_part_topic { /* a subscribed name */
    size_t refs;
    cnk_text name;
} cnk_part_topic;

typedef int (*cnk_group_step)(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);

/* One type of group. */
struct cnk_part_writer;

typedef struct cnk_part_kind {
    cnk_group_type type;
    uint16_t keys[CNK_PART_ROLES]; /* Kafka's numbers */
    size_t part_size, member_size; /* of structs that begin with cnk_part and cnk_part_member */
    void (*read)(cnk_part_record *record, cnk_reader *r);
    cnk_group_step heartbeat, describe;
    /* The rest may be NULL. */
    cnk_group_step steps[CNK_GROUP_KINDS]; /* take the place of the usual steps, for a group that has this part */
    /* A record has replaced another one; either may be NULL. So is `member`, unless the key names one. 0 or ENOMEM. */
    int (*applied)(cnk_part *part, cnk_part_member *member, const cnk_part_record *old, const cnk_part_record *record);
    int (*loaded)(cnk_part *part, cnk_coord_out *out);
    /* Before a new group's first records. It may refuse the call, and then returns false; or it adds records of its own. */
    bool (*make)(cnk_groups *m, cnk_group_request *call, struct cnk_part_writer *w);
    void (*free)(cnk_part *part); /* only the type's own fields */
    void (*member_free)(cnk_part_member *member);
    bool (*not_ready)(const cnk_part *part);
    uint32_t (*epoch_tags)(const cnk_part *part, cnk_writer *w); /* writes tags for an EPOCH record, and counts them */
    /* The member's entry that lets it commit the partition, or NULL. Without this hook, the partition's own. */
    const cnk_assigned *(*owned)(const cnk_part_member *member, const cnk_coord_topic *topic, int32_t partition);
    /* For descriptions: the partitions that a member's set stands for. Without this hook, the set itself. */
    cnk_assignment (*partitions)(const cnk_part *part, cnk_assignment set, cnk_copier *memory);
    /* For cnk_target_advance. */
    cnk_assignor (*assignor)(const cnk_part *part, const char **ret_name);
    int32_t (*assignable)(const cnk_part *part, const cnk_meta_topic *topic); /* its first so many; without: all */
    /* For cnk_heartbeat_step, before the target. After records, the heartbeat begins again. It may refuse the call. */
    int (*prepare)(cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out);
} cnk_part_kind;

/* Work on the COMPUTE lane. It begins a struct from cnk_calloc, and reads nothing of the part. */
typedef struct cnk_part_job {
    cnk_coord_job job;
    cnk_arena arena;
    cnk_meta_image *image;                                       /* a reference, or NULL */
    void (*run)(struct cnk_part_job *job);                       /* on another thread */
    int (*finish)(struct cnk_part_job *job, cnk_coord_out *out); /* a clean step, unless the part is gone */
    cnk_part *part;
    struct cnk_part_job **slot;
    cnk_coord_timer timer;
} cnk_part_job;

struct cnk_part {
    const cnk_part_kind *kind;
    cnk_group *group;
    cnk_map records[CNK_PART_ROLES]; /* name → cnk_part_record */
    int32_t epoch, target_epoch;
    uint64_t topics_hash;
    int64_t epoch_ms, target_ms;
    cnk_list members;
    cnk_map by_id, by_instance;
    cnk_map topics;           /* name → cnk_part_topic */
    cnk_map owners;           /* see cnk_part_owners */
    size_t settled, classic;  /* members that are stable at the target's epoch; that use the classic protocol */
    size_t id_bytes;          /* of all members */
    uint64_t checked_version; /* of the image that has topics_hash; 0: unknown */
    cnk_part_job *assigning, *matching;
};

const cnk_part_kind *cnk_part_kind_of(cnk_group_type type); /* NULL: classic. Steps use cnk_groups.kind_of */
cnk_part *cnk_part_find(const cnk_groups *m, cnk_text group, cnk_group_type type);
cnk_part_record *cnk_part_record_of(const cnk_part *part, cnk_part_role role, cnk_text name); /* NULL: none */
cnk_part_member *cnk_part_member_of(const cnk_part *part, cnk_text id);
cnk_part_member *cnk_part_instance(const cnk_part *part, cnk_text instance_id);
/* Counts the members that have the partition, or still have to give it up. Always 0 in a share group. */
size_t cnk_part_owners(const cnk_part *part, const cnk_assigned *p);
const cnk_meta_image *cnk_part_image(const cnk_part *part);
cnk_member_settings cnk_part_settings(const cnk_part *part);
void cnk_part_state_update(cnk_part *part);
/* For `applied`: adds (+1) or removes (-1) a reference to each name in part->topics. 0 or ENOMEM. */
int cnk_part_subscribe(cnk_part *part, cnk_names names, int change);
int cnk_part_own(cnk_part *part, cnk_assignment set, int change);    /* likewise, in part->owners */
int cnk_part_names_count(cnk_map *names, cnk_text name, int change); /* likewise, in any map of cnk_part_topic */
void cnk_part_names_free(cnk_map *names);
int32_t cnk_part_next_epoch(const cnk_part *part);
bool cnk_part_key_has_name(cnk_group_type type, cnk_part_role role);

/* Writes one group's records, with a sticky error:
 *     cnk_part_target_write(cnk_part_value(&w), target);
 *     cnk_part_put(&w, CNK_PART_TARGET, member->id); */
typedef struct cnk_part_writer {
    const cnk_part_kind *kind;
    cnk_text group;
    cnk_coord_out *out;
    cnk_writer value;
    int error;
} cnk_part_writer;

cnk_part_writer cnk_part_writer_of(const cnk_part *part, cnk_coord_out *out);
cnk_writer *cnk_part_value(cnk_part_writer *w);                           /* begins a value with its version */
void cnk_part_put(cnk_part_writer *w, cnk_part_role role, cnk_text name); /* without a value, a tombstone */
void cnk_part_put_epoch(cnk_part_writer *w, const cnk_part *part, int32_t epoch, uint64_t hash); /* part may be NULL */
void cnk_part_put_next_epoch(cnk_part_writer *w, const cnk_part *part);
void cnk_part_put_target_epoch(cnk_part_writer *w, int32_t epoch);
int cnk_part_tombstones(const cnk_part *part, cnk_coord_out *out); /* of all its records */

/* Takes the job. `slot` is part->assigning or part->matching, which points to the job until it is over. */
void cnk_part_job_start(cnk_part *part, cnk_part_job **slot, cnk_part_job *job);
void cnk_part_job_free(cnk_part_job *job);    /* one that has not started */
void cnk_part_job_abandon(cnk_part_job *job); /* one that has; NULL-safe */

/* For the machine. A type of group has a row in `kinds`, in parts_apply.c. */
int cnk_parts_apply(cnk_groups *m, const cnk_record *record); /* 0, ENOMEM, ECORRUPT */
int cnk_parts_loaded(cnk_group *g, cnk_coord_out *out);
void cnk_parts_save(const cnk_group *g, cnk_coord_saver *saver);
void cnk_parts_free(cnk_group *g);

#endif
