/* Creates and deletes topics, and adds and moves their partitions. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_TOPICS_H
#define CNK_ADMIN_OP_TOPICS_H

#include "broker/shard/context.h"

typedef struct cnk_topic_setting {
    cnk_text name, value;
} cnk_topic_setting; /* value.p NULL: null */
typedef struct cnk_topic_assignment {
    int32_t partition;
    const int32_t *nodes;
    size_t node_count;
} cnk_topic_assignment;

typedef struct cnk_create_topic {
    /* asked */
    cnk_text name;
    int32_t partitions;                      /* -1: the broker's default */
    int16_t replication;                     /* -1: the broker's default */
    const cnk_topic_assignment *assignments; /* then partitions and replication are -1 */
    size_t assignment_count;
    const cnk_topic_setting *settings;
    size_t setting_count;
    /* answered */
    int error;
    char error_text[248]; /* "": none */
    cnk_uuid topic_id;    /* zero with validate_only */
    int32_t partitions_made;
    int16_t replication_made;
} cnk_create_topic;

typedef struct cnk_create_topics cnk_create_topics;
struct cnk_create_topics {
    const cnk_context *context;
    int32_t timeout_ms;
    bool validate_only;
    bool automatic; /* from Metadata: EUNKNOWNTOPIC where topics are not made automatically; one that exists is fine */
    bool coordinator; /* besides: an internal topic, made whether or not topics are made automatically */
    bool index;       /* from PUT /{index}: the settings may have CNK_TOPIC_MAPPINGS */
    cnk_create_topic *topics;
    size_t topic_count;
    bool lenient;         /* over controller_mutation_rate, topics are not refused with EBUSY */
    uint64_t throttle_ns; /* answered: the time that this quota makes the client wait */
    void (*done)(cnk_create_topics *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Creates topics, and is done when every topic is refused, or committed, made durable and known to every shard (K10).
 * After the timeout: ETIMEDOUT, and the topics may still appear. The same name twice in the request: EINVALIDREQUEST
 * for both. */
int cnk_broker_create_topics(cnk_shard *shard, cnk_create_topics *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_create_topics_cancel(cnk_create_topics *op);

typedef struct cnk_delete_topic {
    cnk_text name;     /* by name; p NULL: by id */
    cnk_uuid topic_id; /* answered too */
    int error;
    char name_found[CNK_TOPIC_NAME_MAX + 1]; /* answered: "" where the topic is unknown */
    const char *error_text;                  /* constant or NULL */
    int64_t restorable_until_ms;             /* answered, Unix time; 0: the deletion is final */
    const char *final;                       /* answered: a constant sentence that says why it is final, or NULL */
} cnk_delete_topic;

typedef struct cnk_delete_topics cnk_delete_topics;
struct cnk_delete_topics {
    const cnk_context *context;
    int32_t timeout_ms;
    cnk_delete_topic *topics;
    size_t topic_count;
    bool purge;           /* the topics go for good, whatever undo.ms says */
    bool lenient;         /* as in cnk_create_topics */
    uint64_t throttle_ns; /* answered, as in cnk_create_topics */
    void (*done)(cnk_delete_topics *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Deletes topics. The caller checks the rights. A restorable deletion records the context's
 * principal. */
int cnk_broker_delete_topics(cnk_shard *shard, cnk_delete_topics *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_delete_topics_cancel(cnk_delete_topics *op);

typedef struct cnk_reassign_part {
    cnk_text topic;
    int32_t partition;
    const int32_t *nodes; /* the first is to lead */
    size_t node_count;
    bool cancel; /* instead: it goes back to where it comes from */
    int error;   /* ENOTFOUND: there is nothing to cancel */
    char error_text[248];
} cnk_reassign_part;

typedef struct cnk_reassign cnk_reassign;
struct cnk_reassign {
    const cnk_context *context;
    int32_t timeout_ms;
    cnk_reassign_part *parts;
    size_t part_count;
    void (*done)(cnk_reassign *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Assigns partitions to other nodes, and is done when the metadata says so. The partitions move afterwards, as
 * cnk_meta_move_of shows. */
int cnk_broker_reassign(cnk_shard *shard, cnk_reassign *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_reassign_cancel(cnk_reassign *op);

typedef struct cnk_grow_topic {
    /* asked */
    cnk_text name;
    cnk_uuid id;   /* the topic must have it; zero fits any */
    int32_t count; /* of partitions, with those that are there */
    bool assigned; /* `assignments` are the new ones' nodes, in order */
    const cnk_topic_assignment *assignments;
    size_t assignment_count;
    /* answered */
    int error;
    char error_text[248]; /* "": none */
} cnk_grow_topic;

typedef struct cnk_create_partitions cnk_create_partitions;
struct cnk_create_partitions {
    const cnk_context *context;
    int32_t timeout_ms;
    bool validate_only;
    cnk_grow_topic *topics;
    size_t topic_count;
    bool lenient;         /* as in cnk_create_topics */
    uint64_t throttle_ns; /* answered, as in cnk_create_topics */
    void (*done)(cnk_create_partitions *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Adds partitions to topics. As with cnk_broker_create_topics, a partition that is answered as made has a leader, and
 * is known to every shard. */
int cnk_broker_create_partitions(cnk_shard *shard, cnk_create_partitions *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_create_partitions_cancel(cnk_create_partitions *op);

#endif
