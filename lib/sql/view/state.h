/* All that a view knows of its sources and its open windows. No I/O; one thread at a time. */
#ifndef CNK_VIEW_STATE_H
#define CNK_VIEW_STATE_H

#include "platform/base/bytes.h"
#include "platform/base/list.h"
#include "platform/base/map.h"
#include "sql/engine/grid.h"

enum {
    VIEW_PARTITIONS_MAX = 1000,
    VIEW_STEP_MIN_MS = 1000,  /* also the step of sessions */
    VIEW_STEPS_MAX = 60,      /* of one window */
    VIEW_AHEAD_MIN_MS = 1000, /* a time counts as ahead of the clock from here on */
    VIEW_AHEAD_MAX_MS = 3600000,
    VIEW_UNSEEN_BYTES = 512,
    VIEW_WARNINGS_BYTES = 1024,
    VIEW_GAP_BYTES = 400,
    VIEW_HIDDEN_MAX = 1000, /* ranges, in one partition */
    /* From half of either on, a backfill closes windows before it has read to the end. */
    VIEW_PANES_MAX = 131072, /* of one partition */
    VIEW_OPEN_BYTES_MAX = 128 << 20
};

#define VIEW_LENGTH_MAX_MS (INT64_C(3660) * 86400000) /* of a window, the grace, and the idle time */
#define VIEW_NEVER (INT64_C(1) << 60) /* all times lie between its negative and it, so their sums cannot overflow */

typedef enum view_kind { VIEW_PLAIN, VIEW_WINDOWS, VIEW_SESSIONS } view_kind;

typedef struct view_rules {
    view_kind kind;
    int64_t size_ms, step_ms; /* of sessions: the gap, and VIEW_STEP_MIN_MS */
    int64_t grace_ms, idle_ms;
    int64_t offset_ms;
    const time_zone *zone; /* borrowed; NULL: UTC */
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
    int64_t arrived_ms; /* monotonic: the round that read its last record */
} view_pane;

/* One partition of a table that the view follows. */
typedef struct view_input {
    uint32_t table;
    int32_t partition;
    int64_t position;     /* the next offset to read */
    int64_t cut;          /* records below it have been judged. After a load they are read again */
    int64_t first;        /* that an open window needs, as of cnk_view_firsts_find */
    int64_t max_ms;       /* the greatest time */
    int64_t time_ms;      /* the greatest time that was not ahead of the clock (V16) */
    int64_t ahead_ms;     /* the greatest time since the last two records have been ahead; else -VIEW_NEVER */
    bool was_ahead;       /* the last record was */
    bool caught_up;       /* it has been read to its end since the load */
    bool lost;            /* retention took the records just before `position` */
    bool has_leapt;       /* its end has moved as after a recovery, and `cut` is not checked yet (V27) */
    view_ranges hidden;   /* records that belong to no session */
    view_ranges chosen;   /* the records of the present run */
    view_range unspooled; /* the offsets that the shared pass has yet to read */
    view_pane *panes;     /* ascending; those before `pane_first` are closed */
    size_t pane_first, pane_end, pane_capacity;
    /* as its leader last confirmed */
    int64_t start, end;
    int32_t leader_epoch;
    int64_t quiet_since_ms; /* monotonic; VIEW_NEVER: it is not quiet */
    int64_t silence_ms;     /* the length of the last pause that made it idle */
    int64_t behind_ms;      /* a link copies it, and had all of its source so long ago; else 0 */
} view_input;

typedef enum view_gap {
    VIEW_GAP_RECOVERY,   /* it has read records that a recovery has lost (V27) */
    VIEW_GAP_TOMBSTONES, /* compaction has overtaken it (V32) */
    VIEW_GAP_SOURCE,     /* another topic has taken the place of a source */
    VIEW_GAP_FIELDS,     /* its newest records lack a field (V31) */
    VIEW_GAP_KEYS,       /* a key that it passes on had unread records in several partitions (V26) */
    VIEW_GAP_WAIT,       /* only the group's checkpoint has this one (V33) */
    VIEW_GAPS
} view_gap;

/* All causes for which the view may differ from its query (V15, V30). The counts begin with its present sources. */
typedef struct view_counts {
    uint64_t late, untimed, unreadable, left_out;
    int64_t grace_ms, idle_ms; /* with these options no record would have been late */
    bool knows_fields;         /* a run has filled `unseen` */
    size_t unseen_len;
    char unseen[VIEW_UNSEEN_BYTES];       /* fields that no run has met: the topic and the path, each with a NUL */
    char gaps[VIEW_GAPS][VIEW_GAP_BYTES]; /* "": it has none of this kind */
    uint32_t query_crc;
    char warnings[VIEW_WARNINGS_BYTES]; /* a line for each warning that the runs of that query have raised */
} view_counts;

typedef struct view_state { /* must not move */
    view_rules rules;
    int64_t wall_ms, now_ms; /* both clocks, read before the leaders were asked */
    int64_t closed_ms;       /* the end of the newest closed window */
    int64_t spoiled_ms;      /* records up to this time may be missing */
    int64_t from_ms;         /* a new definition or a new source has given up the times before it */
    int64_t number;          /* of the definition (V18) */
    int version;             /* of the checkpoint that was read, or that is to be written */
    int64_t output_end;      /* of the view's topic, with the rows of all closed windows */
    view_input *inputs;
    size_t input_count, input_capacity;
    cnk_map places; /* table and partition → index of the input, plus 1 */
    cnk_map keys;   /* sessions.c */
    cnk_list sessions;
    size_t open_bytes;
    bool knows_next; /* finding the next end visits all sessions, so it is remembered */
    int64_t next_end_ms, next_arrived_ms;
    /* only without windows (V32) */
    int64_t caught_up_ms;        /* the wall clock when it last had read all records; -VIEW_NEVER: unknown */
    int64_t tombstones_ms;       /* so long its source keeps a tombstone; VIEW_NEVER: it is not compacted */
    int64_t least_tombstones_ms; /* since it caught up */
    view_counts counts;
} view_state;

view_input *cnk_view_input_find(const view_state *state, uint32_t table, int32_t partition); /* NULL: none */
/* Finds it, or adds it at offset 0; other inputs may move. NULL: no memory. */
view_input *cnk_view_input_add(view_state *state, uint32_t table, int32_t partition);

/* Removes the inputs of a table. They must have no open windows, and sessions none at all. ENOMEM. */
int cnk_view_inputs_remove(view_state *state, uint32_t table);

int cnk_view_ranges_add(view_ranges *ranges, view_range range); /* at the end; ENOMEM */
bool cnk_view_ranges_have(const view_ranges *ranges, int64_t offset);

static inline int64_t cnk_view_min(int64_t a, int64_t b) { return a < b ? a : b; }
static inline int64_t cnk_view_max(int64_t a, int64_t b) { return a > b ? a : b; }

static inline cnk_sql_grid cnk_view_grid(const view_rules *r) {
    return (cnk_sql_grid){r->step_ms, r->offset_ms, r->zone};
}
static inline int64_t cnk_view_step_after(const view_rules *r, int64_t ms) {
    return cnk_sql_grid_move(cnk_view_grid(r), ms, 1);
}

/* Returns the start of the tumbling or hopping window with this end. */
static inline int64_t cnk_view_start_of(const view_rules *r, int64_t end_ms) {
    return cnk_sql_grid_move(cnk_view_grid(r), end_ms, -(r->size_ms / r->step_ms));
}

#endif
