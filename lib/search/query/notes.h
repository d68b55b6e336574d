/* The notes of a search: sentences on why its result may be incomplete, or not the intended one. Each interface shows all of them.
 * For the thread that has the finished search. */
#ifndef CNK_QUERY_NOTES_H
#define CNK_QUERY_NOTES_H

#include "search/query/query.h"

/* Gives each note to `take`, which borrows it and may be NULL. Returns their number. */
size_t cnk_query_notes_each(const query_search *s, void (*take)(void *arg, const char *note), void *arg);
/* Writes the member `notes`, if there are any. */
void cnk_query_notes_put(cnk_writer *to, const query_search *s);

#endif
