/* Carries the checkpoint of an earlier definition over to the present one (V18). No I/O; one thread at a time. */
#ifndef CNK_VIEW_SUCCESSION_H
#define CNK_VIEW_SUCCESSION_H

#include "sql/view/state.h"

typedef struct view_lineage {
    int64_t number; /* of the present definition */
    /* The first checkpoint with the present sources and windows. It has the number of the definition that chose them. */
    const char *start;
    int64_t since[CNK_SQL_TABLES_MAX]; /* by an input's `table`: the definition that took a topic which was made anew */
    const char *topics[CNK_SQL_TABLES_MAX]; /* likewise: its name; may be NULL */
} view_lineage;

/* Takes a state that has just been loaded. EAGAIN: its checkpoint is of a later definition. Else as cnk_view_checkpoint_read. */
int cnk_view_succeed(view_state *state, const view_lineage *lineage);

#endif
