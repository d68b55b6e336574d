/* A view's progress as text (V5 to V7). No I/O; one thread at a time. */
#ifndef CNK_VIEW_CHECKPOINT_H
#define CNK_VIEW_CHECKPOINT_H

#include "sql/view/state.h"

#define VIEW_CHECKPOINT_HEADER "chronik.view"

/* The state's `version` chooses the format. */
void cnk_view_checkpoint_write(view_state *state, cnk_writer *to);
/* Into a new state, which must be freed after an error too. Until records are read, its `next_end_ms` is the
 * stored one. ECORRUPT, EUNSUPPORTED (a later version), ENOMEM. */
int cnk_view_checkpoint_read(view_state *state, cnk_text text);
/* Reads the later of the last record's checkpoint and the group's; either may be empty. `output_end` is the committed
 * end of the view's topic. Errors as above; ENOTFOUND: there is none. */
int cnk_view_checkpoint_load(view_state *state, cnk_text of_record, cnk_text of_group, int64_t output_end);
/* Writes the checkpoint of a batch with so many rows. Returns the offset at which the batch must be appended. */
int64_t cnk_view_checkpoint_for_batch(view_state *state, int64_t rows, cnk_writer *to);

#endif
