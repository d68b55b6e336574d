/* Writes the members of a row whose `*` passes each record's own fields (V13). No I/O; one thread at a time. */
#ifndef CNK_VIEW_MEMBERS_H
#define CNK_VIEW_MEMBERS_H

#include "platform/base/map.h"
#include "sql/engine/sql.h"

typedef struct view_members { /* of one row */
    const cnk_sql_view *view;
    cnk_writer *to;
    cnk_map columns; /* a name → the column that has written it, plus 1 */
    cnk_arena names;
} view_members;

void cnk_view_members_begin(view_members *members, const cnk_sql_view *view, cnk_writer *to);
/* Writes a column, or the fields that it stands for. Borrows both until the end. Errors go to the writer. */
void cnk_view_members_put(view_members *members, size_t column, const char *name, const cnk_sql_value *value);
void cnk_view_members_end(view_members *members);

#endif
