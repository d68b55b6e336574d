/* Decides which waiting search runs next. Shard 0's thread. */
#ifndef CNK_QUERY_TURNS_H
#define CNK_QUERY_TURNS_H

#include "search/query/query.h"

/* Moves the oldest search whose holder may run one more from `waiting` to `running`. Returns it, or NULL. */
query_search *cnk_query_turn_next(cnk_query_service *service);

#endif
