/* The bytes of a subquery, and of its response. */
#ifndef CNK_QUERY_RPC_H
#define CNK_QUERY_RPC_H

#include "search/query/query.h"

void cnk_query_subquery_ask(const query_search *s, const search_share *share, int64_t timeout_ms, cnk_writer *to);
/* From behind its number. Its targets lack their topics' names. */
int cnk_query_subquery_read(query_search *s, cnk_reader *question);
void cnk_query_subquery_answer(const query_search *s, cnk_writer *to);
/* EPROTO, ENOMEM, ETOOLARGE. */
int cnk_query_subquery_take(query_search *s, const search_share *share, cnk_reader *answer);

#endif
