/* Notices the fields that a view's records have ceased to have (V31). No I/O; one thread at a time.
 *
 *     after a run: _suspect for each table ─► the query that it writes, over the same records ─► _confirm ─► _conclude */
#ifndef CNK_VIEW_ABSENCES_H
#define CNK_VIEW_ABSENCES_H

#include "sql/engine/sql.h"
#include "sql/view/state.h"

enum { VIEW_ABSENCES_MAX = 32, VIEW_ABSENCE_NAME_BYTES = 128 };

typedef struct view_absence {
    char name[VIEW_ABSENCE_NAME_BYTES]; /* of the field and its topic, as the gap has it */
    uint64_t records;                   /* that have lacked it since the last one that had it */
    uint64_t longest;                   /* of its earlier absences */
    uint64_t suspected;                 /* at most so many records of the present run lack it */
    bool is_gone;
} view_absence;

typedef struct view_absences { /* zeroed at first */
    view_absence at[VIEW_ABSENCES_MAX];
    size_t count;
} view_absences;

/* Takes a table of a run. If the run has missed a field, it appends a query with a NUL, and returns true. */
bool cnk_view_absences_suspect(view_absences *absences, const view_counts *counts, const cnk_sql_table *table,
                               cnk_writer *query);
/* Takes the table of that query, and the number of its rows. */
void cnk_view_absences_confirm(view_absences *absences, const cnk_sql_table *table, uint64_t rows);
/* Records or ends the gap. */
void cnk_view_absences_conclude(view_absences *absences, view_counts *counts);

#endif
