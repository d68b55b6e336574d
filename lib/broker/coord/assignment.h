/* Sorted sets of partitions and of topic names. Any thread. */
#ifndef CNK_COORD_ASSIGNMENT_H
#define CNK_COORD_ASSIGNMENT_H

#include "platform/base/bytes.h"
#include "platform/base/mem.h"
#include "platform/base/uuid.h"

typedef struct cnk_assigned {
    cnk_uuid topic;
    int32_t partition;
    int32_t epoch; /* the member has owned it since this epoch; comparisons ignore it */
} cnk_assigned;

typedef struct cnk_assignment { /* sorted by topic id, then by partition */
    cnk_assigned *at;
    size_t count;
} cnk_assignment;

typedef struct cnk_names { /* sorted bytewise */
    cnk_text *at;
    size_t count;
} cnk_names;

/* Sorts the set in place, and removes duplicates. */
void cnk_assignment_sort(cnk_assignment *set);
/* Returns the set's entry for this topic and partition, or NULL. */
const cnk_assigned *cnk_assignment_find(cnk_assignment set, const cnk_assigned *p);
/* Counts the partitions that are in both sets. */
size_t cnk_assignment_common(cnk_assignment a, cnk_assignment b);
/* Returns whether both sets have the same partitions. Epochs are ignored. */
bool cnk_assignment_equal(cnk_assignment a, cnk_assignment b);
/* Returns the index behind the last partition of the topic at index `from`. */
size_t cnk_assignment_topic_end(cnk_assignment set, size_t from);
/* Counts the different topics in the set. */
size_t cnk_assignment_topic_count(cnk_assignment set);

/* Compares two names byte by byte, like memcmp. A prefix comes before the longer name. */
int cnk_names_compare(cnk_text a, cnk_text b);
/* Sorts the names in place, and removes duplicates. */
void cnk_names_sort(cnk_names *names);
/* Returns whether both sets have the same names. */
bool cnk_names_equal(cnk_names a, cnk_names b);
/* Returns the set's entry for this name, or NULL. */
const cnk_text *cnk_names_find(cnk_names names, cnk_text name);

/* Allocates in an arena, with a sticky error: after ENOMEM the results are empty. */
typedef struct cnk_copier {
    cnk_arena *arena;
    int error;
} cnk_copier;

/* Allocates a zeroed array. Returns NULL only after an error. */
void *cnk_copier_array(cnk_copier *c, size_t count, size_t size);
/* Copies a text, and adds no NUL. A null text stays null. */
cnk_text cnk_copier_text(cnk_copier *c, cnk_text text);
/* Copies a set of names with their bytes. */
cnk_names cnk_copier_names(cnk_copier *c, cnk_names names);
/* Copies a set of partitions. */
cnk_assignment cnk_copier_assignment(cnk_copier *c, cnk_assignment set);

#endif
