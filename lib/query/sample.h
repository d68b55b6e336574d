/* Reads the records from which scores learn. */
#ifndef CNK_QUERY_SAMPLE_H
#define CNK_QUERY_SAMPLE_H

#include "query/query.h"

/* True: it reads, and then goes on with the walk; false: the scorer is settled. */
bool cnk_query_sample(query_search *s);

#endif
