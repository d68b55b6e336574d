/* Puts a run's rows into the order of their records, with tombstones among them (V14). No I/O; one thread at a time. */
#ifndef CNK_VIEW_DELETIONS_H
#define CNK_VIEW_DELETIONS_H

#include "sql/view/moved_keys.h"
#include "sql/view/rows.h"

enum { VIEW_DELETIONS_QUERY_BYTES = 512 };

typedef struct view_deletions {
    view_rows held; /* the run's rows, until their records come */
    struct view_origin *origins;
    size_t count, capacity, next;
    bool stamps; /* rows have their records' timestamps */
} view_deletions;

void cnk_view_deletions_init(view_deletions *deletions);
void cnk_view_deletions_free(view_deletions *deletions); /* leaves it as new */

/* Takes the present row of a statement whose view has a `key`, as cnk_view_rows_add does. ENOMEM. */
int cnk_view_deletions_hold(view_deletions *deletions, const cnk_sql *sql, int64_t timestamp);
/* Ends that statement, and writes the query for the records that may delete a key. In a compacted view these are all with a key. */
void cnk_view_deletions_query(view_deletions *deletions, const cnk_sql *sql, const char *topic, bool is_compacted,
                              char ret_text[VIEW_DELETIONS_QUERY_BYTES]);
/* Takes a row of that query, or NULL behind the last one. Adds the rows up to its record. ENOMEM. */
int cnk_view_deletions_merge(view_deletions *deletions, const cnk_sql_value *record, int64_t timestamp, view_rows *to);
/* Adds the key of such a row to `keys`. ENOMEM. */
int cnk_view_deletions_watch(const cnk_sql_value *record, view_moved_keys *keys);

#endif
