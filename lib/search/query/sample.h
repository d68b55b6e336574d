/* Reads the records from which scores learn. */
#ifndef CNK_QUERY_SAMPLE_H
#define CNK_QUERY_SAMPLE_H

#include "search/query/query.h"

/* True: it reads, and then goes on with the walk; false: the scorer is settled. */
bool cnk_query_sample(query_search *s);

/* Frees its copies of tallies. It accepts a zeroed sample. */
static inline void cnk_query_sample_free(search_sample *sample) {
    cnk_writer_free(&sample->key);
    cnk_writer_free(&sample->kept);
    cnk_writer_free(&sample->rows);
}

#endif
