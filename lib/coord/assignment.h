/* Sorted sets of partitions and of topic names. Any thread. */
#ifndef CNK_COORD_ASSIGNMENT_H
#define CNK_COORD_ASSIGNMENT_H

#include "base/bytes.h"
#include "base/mem.h"
#include "base/uuid.h"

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

void cnk_assignment_sort(cnk_assignment *set);                                      /* and removes duplicates */
const cnk_assigned *cnk_assignment_find(cnk_assignment set, const cnk_assigned *p); /* NULL: it is not in the set */
size_t cnk_assignment_common(cnk_assignment a, cnk_assignment b);                   /* counts the intersection */
bool cnk_assignment_equal(cnk_assignment a, cnk_assignment b);
size_t cnk_assignment_topic_end(cnk_assignment set, size_t from); /* the index of the next topic's first partition */
size_t cnk_assignment_topic_count(cnk_assignment set);

int cnk_names_compare(cnk_text a, cnk_text b);
void cnk_names_sort(cnk_names *names); /* and removes duplicates */
bool cnk_names_equal(cnk_names a, cnk_names b);
const cnk_text *cnk_names_find(cnk_names names, cnk_text name); /* NULL: it is not there */

/* Allocates in an arena, with a sticky error: after ENOMEM the results are empty. */
typedef struct cnk_copier {
    cnk_arena *arena;
    int error;
} cnk_copier;

void *cnk_copier_array(cnk_copier *c, size_t count, size_t size); /* zeroed; NULL only after an error */
cnk_text cnk_copier_text(cnk_copier *c, cnk_text text);           /* null stays null */
cnk_names cnk_copier_names(cnk_copier *c, cnk_names names);
cnk_assignment cnk_copier_assignment(cnk_copier *c, cnk_assignment set);

#endif
