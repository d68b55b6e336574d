/* Writes `_chronik.warnings`: objects with a `type` for programs and a `reason` for people. In the job that writes the response. */
#ifndef CNK_QUERY_WARNINGS_H
#define CNK_QUERY_WARNINGS_H

#include "search/query/query.h"

/* Writes the member `warnings` of a search or a count below /_documents, if there are any. */
void cnk_query_warnings_put(cnk_writer *to, const query_search *s);
/* Writes the member `_chronik` of a request for one record, if it has notes, or if another partition may have a newer record. */
void cnk_query_key_warning_put(cnk_writer *to, const query_search *s);

#endif
