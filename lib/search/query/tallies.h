/* Keeps what scores have learnt from a partition, between searches. Keys and rows are sample.c's bytes. Shard 0's thread. */
#ifndef CNK_QUERY_TALLIES_H
#define CNK_QUERY_TALLIES_H

#include "search/query/query.h"

/* Appends the rows that are kept for the key, if there are any. */
void cnk_query_tallies_copy(const cnk_query_service *service, const cnk_writer *key, cnk_writer *rows);
/* Copies the rows, which replace those of the key. Without memory, or after a writer's error, nothing is kept. */
void cnk_query_tallies_keep(cnk_query_service *service, const cnk_writer *key, const cnk_writer *rows);

#endif
