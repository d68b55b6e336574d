/* All that a view knows of its sources and its open windows. No I/O; one thread at a time. */
#ifndef CNK_VIEW_STATE_H
#define CNK_VIEW_STATE_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/map.h"

enum {
    VIEW_PARTITIONS_MAX = 1000,
    VIEW_STEP_MIN_MS = 1000, /* also the step of sessions */
    VIEW_STEPS_MAX = 60,     /* of one window */
    VIEW_AHEAD_MAX_MS = 3600000,
    VIEW_HIDDEN_MAX = 1000, /* ranges, in one partition */
    /* From half of either on, a backfill closes windows before it has read to the end. */
    VIEW_PANES_MAX = 131072, /* of one partition */
    VIEW_OPEN_BYTES_MAX = 128 << 20
};

#define VIEW_NEVER (INT64_C(1) << 60) /* all times lie between its negative and it, so their sums cannot overflow */

typedef enum view_kind { VIEW_PLAIN, VIEW_WINDOWS, VIEW_SESSIONS } view_kind;

typedef struct view_rules {
    view_kind kind;
    int64_t size_ms, step_ms; /* of sessions: the gap, and VIEW_STEP_MIN_MS */
    int64_t grace_ms, idle_ms;
} view_rules;

typedef struct view_range {
    int64_t from, to; /* offsets; `to` is outside */
} view_range;

typedef struct view_ranges { /* ascending */
    view_range *at;
    size_t count, capacity;
} view_ranges;

typedef struct view_pane { /* one step of time in one partition */
    int64_t start_ms;
    view_range offsets;
} view_pane;

/* One partition of a table that the view follows. */
typedef struct view_input {
    uint32_t table;
    int32_t partition;
    int64_t position;   /* the next offset to read */
    int64_t cut;        /* records below it have been judged. After a load they are read again */
    int64_t first;      /* that an open window needs, as of cnk_view_firsts_find */
    int64_t max_ms;     /* the greatest time */
    bool lost;          /* retention took the records just before `position` */
    view_ranges hidden; /* records that belong to no session */
    view_ranges chosen; /* the records of the present run */
    view_pane *panes;   /* ascending; those before `pane_first` are closed */
    size_t pane_first, pane_end, pane_capacity;
    /* as its leader last confirmed */
    int64_t start, end;
    int32_t leader_epoch;
    int64_t quiet_since_ms; /* monotonic; VIEW_NEVER: it is not quiet */
} view_input;

typedef struct view_counts {
    uint64_t late, untimed, left_out;
} view_counts;

typedef struct view_state { /* must not move */
    view_rules rules;
    int64_t wall_ms, now_ms; /* both clocks, read before the leaders were asked */
    int64_t closed_ms;       /* the end of the newest closed window */
    int64_t spoiled_ms;      /* records up to this time may be missing */
    int64_t output_end;      /* of the view's topic, with the rows of all closed windows */
    view_input *inputs;
    size_t input_count, input_capacity;
    cnk_map places; /* table and partition → index of the input, plus 1 */
    cnk_map keys;   /* sessions.c */
    cnk_list sessions;
    size_t open_bytes;
    bool knows_next; /* finding the next end visits all sessions, so it is remembered */
    int64_t next_end_ms;
    view_counts counts; /* the owner takes them */
} view_state;

view_input *cnk_view_input_find(const view_state *state, uint32_t table, int32_t partition); /* NULL: none */
/* Finds it, or adds it at offset 0; other inputs may move. NULL: no memory. */
view_input *cnk_view_input_add(view_state *state, uint32_t table, int32_t partition);

int cnk_view_ranges_add(view_ranges *ranges, view_range range); /* at the end; ENOMEM */
bool cnk_view_ranges_have(const view_ranges *ranges, int64_t offset);

static inline int64_t cnk_view_min(int64_t a, int64_t b) { return a < b ? a : b; }
static inline int64_t cnk_view_max(int64_t a, int64_t b) { return a > b ? a : b; }
static inline int64_t cnk_view_floor(int64_t ms, int64_t step_ms) { return ms - (ms % step_ms + step_ms) % step_ms; }

#endif
