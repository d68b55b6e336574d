/* The causes for which a view may differ from its query, beyond those that it counts (V30). No I/O; one thread at a time. */
#ifndef CNK_VIEW_GAPS_H
#define CNK_VIEW_GAPS_H

#include <chronik/error.h>

#include "sql/view/state.h"

/* Ends the warnings of runs if they do not all fit. */
#define VIEW_MORE_WARNINGS "then of more. Run its SELECT as a query to see all warnings.\n"

/* Records a gap, unless one of its kind is recorded. The text goes on from "The view NAME ", and quotes no record. */
CHRONIK_PRINTF(3, 4) void cnk_view_gap_note(view_counts *counts, view_gap gap, const char *format, ...);
static inline void cnk_view_gap_end(view_counts *counts, view_gap gap) { counts->gaps[gap][0] = 0; }
/* Returns a constant text for a SELECT, which names no source. */
const char *cnk_view_gap_summary(view_gap gap);
/* Returns that text of a gap that fails a SELECT, or NULL. */
const char *cnk_view_gaps_refusal(const view_counts *counts);

/* Forgets the warnings and gaps that belong to another query. */
void cnk_view_gaps_take_query(view_counts *counts, const char *query);
/* Copies the gaps that have left wrong rows, since a new start keeps these rows. */
void cnk_view_gaps_inherit(view_counts *counts, const view_counts *earlier);

/* Writes the gaps and the warnings of runs as a checkpoint has them. The text is empty without any. */
void cnk_view_gaps_write(const view_counts *counts, char ret_text[VIEW_WARNINGS_BYTES]);
/* Reads such a text, which ends with a newline and is shorter than VIEW_WARNINGS_BYTES. */
void cnk_view_gaps_read(view_counts *counts, cnk_text text);

#endif
