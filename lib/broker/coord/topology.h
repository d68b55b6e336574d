/* The topology of a streams group: its subtopologies and their topics. Any thread.
 *
 * A task is a subtopology and a partition's number. It is held as a cnk_assigned, with the subtopology's key in the
 * place of a topic's id. */
#ifndef CNK_COORD_TOPOLOGY_H
#define CNK_COORD_TOPOLOGY_H

#include "broker/coord/assignment.h"

#define CNK_TOPOLOGY_BYTES_MAX (1u << 20)
#define CNK_TOPOLOGY_SUBTOPOLOGIES_MAX 2000
#define CNK_TOPOLOGY_TASKS_MAX 100000
#define CNK_STREAMS_DETAIL_BYTES 640 /* of a status */

/* Kafka's codes. */
typedef enum cnk_streams_status {
    CNK_STREAMS_READY = -1,
    CNK_STREAMS_STALE_TOPOLOGY,
    CNK_STREAMS_MISSING_SOURCE,
    CNK_STREAMS_WRONG_PARTITIONS,
    CNK_STREAMS_MISSING_INTERNAL,
    CNK_STREAMS_SHUTDOWN,
    CNK_STREAMS_DELAYED,
    CNK_STREAMS_MISSING_TAGS,
    CNK_STREAMS_STATUSES
} cnk_streams_status;

typedef struct cnk_key_value {
    cnk_text key, value;
} cnk_key_value;

typedef struct cnk_key_values {
    cnk_key_value *at;
    size_t count;
} cnk_key_values;

/* A subtopology reads the topics of the first two uses. The broker creates those of the middle two. */
enum { CNK_USE_SOURCE, CNK_USE_REPARTITION, CNK_USE_CHANGELOG, CNK_USE_SINK, CNK_USES };

/* One for each name. cnk_topology_resolve fills it. */
typedef struct cnk_topology_size {
    int32_t partitions;                       /* 0: unknown */
    bool fixed;                               /* by the application, or because it is a source */
    const struct cnk_topology_topic *missing; /* the definition of an internal topic that has to be created */
} cnk_topology_size;

typedef struct cnk_topology_topic {
    cnk_text name;
    int32_t partitions;  /* as asked; 0: derived */
    int16_t replication; /* 0: the broker's default */
    cnk_key_values configs;
    cnk_topology_size *size;
} cnk_topology_topic;

typedef struct cnk_topology_topics {
    cnk_topology_topic *at;
    size_t count;
} cnk_topology_topics;

typedef struct cnk_copartition { /* topics that need the same number of partitions */
    const cnk_topology_topic **at;
    size_t count;
} cnk_copartition;

typedef struct cnk_subtopology {
    cnk_uuid key;
    cnk_text id, bytes;
    cnk_topology_topics topics[CNK_USES];
    cnk_copartition *copartitions;
    size_t copartition_count;
    int32_t tasks; /* resolved */
} cnk_subtopology;

typedef struct cnk_topology {
    cnk_text bytes;
    int32_t epoch;
    cnk_subtopology *at, **by_key;
    size_t count;
    bool has_expression, reads_twice;
    cnk_names names;                 /* of all topics */
    cnk_topology_size *sizes;        /* parallel to names */
    const cnk_subtopology **readers; /* parallel to names; NULL for a topic that is no input */
    /* resolved */
    cnk_streams_status status;
    char detail[CNK_STREAMS_DETAIL_BYTES];
} cnk_topology;

/* Decodes Kafka's structure, which is the same in a heartbeat and in a record. The result borrows the bytes.
 * NULL: no memory, bad bytes, a limit is exceeded, an id comes twice, or an index is out of range. */
cnk_topology *cnk_topology_read(cnk_text bytes, cnk_copier *memory);
/* Returns whether both have the same epoch and the same subtopologies, in any order. */
bool cnk_topology_equal(const cnk_topology *a, const cnk_topology *b);
/* Returns a subtopology's key: a hash of its id that is the same on every node. */
cnk_uuid cnk_topology_key(cnk_text subtopology_id);
/* Returns the subtopology with this key, or NULL. `t` may be NULL. */
const cnk_subtopology *cnk_topology_find(const cnk_topology *t, const cnk_uuid *key);
/* Reads an array of keys and values, which borrow the reader's bytes. Errors stay in the reader and the copier. */
cnk_key_values cnk_topology_pairs_read(cnk_reader *r, cnk_copier *memory);

/* topology_sizes.c */
struct cnk_meta_image;
/* Returns whether the topology could run on any cluster. After false, `detail` has the reason. */
bool cnk_topology_validate(cnk_topology *t);
/* Derives the sizes of the internal topics and the numbers of tasks, and sets the status. */
void cnk_topology_resolve(cnk_topology *t, const struct cnk_meta_image *image);

#endif
