/* Tells whether a topic's keys may be in several partitions, without comparing the keys of these, which may be on several nodes.
 * If one partitioner explains the place of every key, no key has two places. Any thread. */
#ifndef CNK_QUERY_PARTITIONERS_H
#define CNK_QUERY_PARTITIONERS_H

#include "search/query/query.h"
#include "storage/record/client_hashes.h"

enum {                        /* nodes exchange these bits */
       PARTITIONER_INDEX = 2, /* Java's, among the partitions that an index was created with */
       PARTITIONERS_ALL = CNK_PARTITIONERS_CLIENTS | PARTITIONER_INDEX
};

/* Takes the topic's partition counts. Its recorded growth rules out the partitioners whose keys it has moved. */
void cnk_query_partitioners_begin(search_target *target, const cnk_meta_topic *topic);
/* Adds the partitioners that would put this key elsewhere to target->ruled_out. */
void cnk_query_partitioners_try(search_target *target, const uint8_t *key, size_t len);

#endif
