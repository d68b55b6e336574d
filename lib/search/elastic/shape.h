/* The parameters filter_path and pretty of Elasticsearch's API. Any thread. */
#ifndef CNK_ELASTIC_SHAPE_H
#define CNK_ELASTIC_SHAPE_H

#include "platform/base/bytes.h"

/* `query` is the request's address behind the '?'. Returns whether it has one of the two. */
bool cnk_elastic_wants_shape(const char *query);
/* Rewrites the JSON in `answer` as the query asks. An error is not filtered. The writer keeps ENOMEM and ETOOLARGE. */
void cnk_elastic_shape(const char *query, int status, cnk_writer *answer);

#endif
