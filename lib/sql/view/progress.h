/* Finds a view's checkpoint, and keeps a copy in its consumer group (V7). The operations are as in task.h. */
#ifndef CNK_VIEW_PROGRESS_H
#define CNK_VIEW_PROGRESS_H

#include "sql/view/definition.h"
#include "sql/view/task.h"

typedef struct view_progress { /* must not move */
    view_task *task;
    const cnk_context *context; /* reads the view's topic. At first it is the task's, which reads only on this node */
    cnk_uuid id;
    const view_definition *definition;
    view_state *state;
    view_step *after;
    char group[sizeof CNK_COORD_VIEW_GROUP + CNK_UUID_TEXT_SIZE];
    cnk_uuid holder;      /* the topic whose offsets got the last checkpoint */
    bool has_old_offsets; /* the group may have those of an earlier definition's sources */
    cnk_writer checkpoint;
    cnk_arena offsets;
    int64_t look_back;
} view_progress;

/* Borrows the task, the definition and the state. */
void cnk_view_progress_init(view_progress *progress, view_task *task, const cnk_uuid *id,
                            const view_definition *definition, view_state *state);
void cnk_view_progress_free(view_progress *progress); /* it may be zeroed */

void cnk_view_progress_load(view_progress *progress, view_step *next); /* into a new state */
/* Reads only the group's checkpoint, which may be behind, into a new state. ENOTFOUND: it has none. */
void cnk_view_progress_peek(view_progress *progress, view_step *next);
void cnk_view_progress_commit(view_progress *progress, view_step *next);
void cnk_view_progress_delete(view_progress *progress, view_step *next);
/* Returns true if the group's checkpoint has vanished with a source, or was never written. */
bool cnk_view_progress_is_lost(const view_progress *progress);

#endif
