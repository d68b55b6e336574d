/* Notes the fields that a view never meets, and puts its counts and gaps into words (V15, V30). No I/O; one thread at a time. */
#ifndef CNK_VIEW_COUNTS_H
#define CNK_VIEW_COUNTS_H

#include "sql/view/state.h"

enum { VIEW_TIME_TEXT_BYTES = 40, VIEW_SENTENCE_BYTES = 1024, VIEW_SUMMARY_MAX = VIEW_GAPS + 4 };

/* Takes the fields that the statement's run has met or missed. */
void cnk_view_counts_note_fields(view_counts *counts, const cnk_sql *sql);
bool cnk_view_counts_never_met(const view_counts *counts, const char *topic, const char *path);
/* Keeps a warning of the run with this name, unless an earlier run had it. The sentence may be NULL. */
void cnk_view_counts_note_warning(view_counts *counts, const char *run, const char *sentence);
/* Lists constant texts for a SELECT, which go on from "The view NAME ". They tell nothing of the view's sources, which the
 * caller may not know. Returns their number. */
size_t cnk_view_counts_summarize(const view_counts *counts, const char *ret_texts[VIEW_SUMMARY_MAX]);
/* Calls `tell` with each warning about the view of that name. */
void cnk_view_counts_tell(const view_counts *counts, const char *name, const view_rules *rules,
                          void (*tell)(void *arg, const char *sentence), void *arg);
const char *cnk_view_time_text(int64_t ms, char text[VIEW_TIME_TEXT_BYTES]); /* ISO 8601, in whole seconds */

#endif
