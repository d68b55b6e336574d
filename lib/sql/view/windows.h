/* The open windows of a view, of either kind. */
#ifndef CNK_VIEW_WINDOWS_H
#define CNK_VIEW_WINDOWS_H

#include "sql/view/state.h"

typedef struct view_windows {
    /* Notes a record. ENOMEM; ETOOLARGE: a limit of state.h. */
    int (*add)(view_state *state, view_input *input, int64_t offset, int64_t ms, cnk_text key);
    int64_t (*next_end)(const view_state *state); /* the next step at which windows end; VIEW_NEVER: none is open */
    int64_t (*arrived)(const view_state *state, int64_t end_ms); /* when the last record of these windows was read */
    int (*choose)(view_state *state,
                  int64_t end_ms);                   /* fills `chosen`, but not for windows that lack records. ENOMEM */
    void (*drop)(view_state *state, int64_t end_ms); /* forgets the windows that end by then */
    void (*lower_firsts)(view_state *state);
} view_windows;

const view_windows *cnk_view_panes(void);
const view_windows *cnk_view_sessions(void);

/* Returns the end of the first open tumbling or hopping window that ends behind `after_ms`, or VIEW_NEVER. */
int64_t cnk_view_panes_end_after(const view_state *state, int64_t after_ms);
/* Returns the offsets of the panes that start from `from_ms` to before `to_ms`. Without any, `to` is 0. */
view_range cnk_view_panes_range(const view_input *input, int64_t from_ms, int64_t to_ms);

#endif
