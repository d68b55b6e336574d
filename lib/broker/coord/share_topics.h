/* The topics for which a share group has state, and the orders that are not done yet. Any thread. */
#ifndef CNK_COORD_SHARE_TOPICS_H
#define CNK_COORD_SHARE_TOPICS_H

#include "broker/coord/assignment.h"

#define CNK_SHARE_PURGED_MAX 1000 /* names that a group remembers */

typedef struct cnk_share_order {
    int64_t stamp; /* 0: it is done */
    int64_t start;
} cnk_share_order;

typedef struct cnk_share_topic {
    cnk_uuid id;
    cnk_text name;
    bool deleting;           /* its orders are DELETEs; else INITs */
    int32_t partitions;      /* the group has the topic's first so many */
    cnk_share_order *orders; /* one for each */
} cnk_share_topic;

typedef struct cnk_share_topics { /* sorted by id */
    cnk_share_topic *at;
    size_t count;
    uint64_t maker;   /* the tenant for whose limit the group counts; 0: none */
    cnk_text *purged; /* the names of purged topics for which it had state, the oldest first */
    size_t purged_count;
} cnk_share_topics;

cnk_share_topic *cnk_share_topics_find(cnk_share_topics topics, const cnk_uuid *id); /* NULL: it is not there */
/* Returns whether the group has state for a topic of this name, or had it until the topic's purge. */
bool cnk_share_topics_know(cnk_share_topics topics, cnk_text name);
/* Takes the name out of `purged`, if it is there. */
void cnk_share_topics_forget(cnk_share_topics *topics, cnk_text name);
/* Finds the topic, or adds it without partitions. The array must have room. */
cnk_share_topic *cnk_share_topics_add(cnk_share_topics *topics, const cnk_uuid *id, cnk_text name);
/* Adds partitions with this order until the topic has so many. */
void cnk_share_topic_grow(cnk_share_topic *topic, int32_t partitions, cnk_share_order order, cnk_copier *memory);
int32_t cnk_share_topic_done(const cnk_share_topic *topic); /* counts the partitions before the first open order */
int64_t cnk_share_topics_stamp(cnk_share_topics topics);    /* of the newest open order; 0: all are done */

/* The record's value behind its version. A deleted topic whose orders are done is left out. */
void cnk_share_topics_write(cnk_writer *w, cnk_share_topics topics);
/* Errors stay in the reader and in `memory`. Names are borrowed. */
cnk_share_topics cnk_share_topics_read(cnk_reader *r, cnk_copier *memory);

#endif
