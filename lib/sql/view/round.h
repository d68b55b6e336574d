/* Decides when windows close, and which records they get (V3, V4, V8, V10, V15, V16, V19, V32). No I/O; one thread at a time.
 *
 *     set the clocks → observe each input → read while cnk_view_round_unread names one → choose, run, close while it is due
 *
 * After ENOMEM the state is only good for cnk_view_state_free.
 */
#ifndef CNK_VIEW_ROUND_H
#define CNK_VIEW_ROUND_H

#include "sql/view/state.h"

void cnk_view_state_init(view_state *state, const view_rules *rules);
void cnk_view_state_free(view_state *state); /* leaves it as new */

typedef struct view_bounds { /* confirmed by the partition's leader */
    int64_t start, end, high_watermark;
    int32_t leader_epoch;
    int64_t answered_ms; /* monotonic */
} view_bounds;

/* False: the partition is shorter than the checkpoint. */
bool cnk_view_round_observe(view_state *state, view_input *input, const view_bounds *bounds);
void cnk_view_round_interrupt(view_state *state); /* a leader has not answered: idle time counts anew */

view_input *cnk_view_round_unread(const view_state *state); /* the one that is furthest behind in time; NULL: none */
/* The input's next record. `ms` is VIEW_NEVER if it has no time. ENOMEM; ETOOLARGE: a limit of state.h. */
int cnk_view_round_record(view_state *state, view_input *input, int64_t offset, int64_t ms, cnk_text key);
void cnk_view_round_advance(view_state *state, view_input *input, int64_t offset); /* no more records lie below it */
void cnk_view_round_abandon(view_state *state); /* leaves out all open windows; also after ETOOLARGE */

int64_t cnk_view_round_next_end(view_state *state); /* of the oldest open window; VIEW_NEVER: none is open */
bool cnk_view_round_is_due(view_state *state);
int64_t cnk_view_round_wait_ms(view_state *state); /* until it is due without new records; or VIEW_NEVER */
/* Fills each input's `chosen`. Without windows these are up to `span` offsets of each; span 0: one offset in all.
 * Returns 1; 0: no records are chosen; ENOMEM. */
int cnk_view_round_choose(view_state *state, int64_t span, int64_t *ret_end_ms);
void cnk_view_round_close(view_state *state, int64_t end_ms);

/* Looks at up to `*windows` tumbling or hopping windows that are due, and sets their number and the last one's end.
 * Returns true if they should share a pass, and then fills each input's `unspooled`. The next window must be due. */
bool cnk_view_round_share(view_state *state, int64_t min_saved_offsets, size_t *windows, int64_t *ret_end_ms);

/* Takes the time for which the source keeps a tombstone. Returns true if it is the least since the view caught up. */
bool cnk_view_round_limit_tombstones(view_state *state, int64_t ms);
void cnk_view_round_catch_up(view_state *state); /* notes the round's time, if no record is unread */
/* Returns whether compaction may have removed a tombstone that the view has not read. `now_ms` is monotonic. */
bool cnk_view_round_outlasts_tombstones(const view_state *state, int64_t now_ms);

void cnk_view_firsts_find(view_state *state);

#endif
