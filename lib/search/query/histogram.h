/* Counts hits over time. */
#ifndef CNK_QUERY_HISTOGRAM_H
#define CNK_QUERY_HISTOGRAM_H

#include "search/query/query.h"

/* Counts hits with times in [from_ms, to_ms]. False: they may belong to different bars, and none is counted. */
bool cnk_query_histogram_add(search_bars *bars, int64_t from_ms, int64_t to_ms, uint64_t hits, int64_t now_ms);
void cnk_query_histogram_join(search_bars *bars, const search_bars *part);
/* For another node, which adds them to its own. */
void cnk_query_histogram_write(const search_bars *bars, cnk_writer *to);
void cnk_query_histogram_take(search_bars *bars, cnk_reader *from); /* an error stays in the reader */
void cnk_query_histogram_put(cnk_writer *to, const search_bars *bars);

#endif
