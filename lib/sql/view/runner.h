/* Runs one view. Shard 0's thread; a job or an execution borrows the runner's second half. */
#ifndef CNK_VIEW_RUNNER_H
#define CNK_VIEW_RUNNER_H

#include "sql/view/absences.h"
#include "sql/view/copies.h"
#include "sql/view/moved_keys.h"
#include "sql/view/progress.h"
#include "sql/view/spool.h"
#include "sql/view/views.h"
#include "sql/view/watches.h"

enum { VIEW_RUN_NAME_BYTES = 96 };

typedef struct view_pass { /* the pass that due windows share (V19) */
    view_spool spool;
    void *file; /* NULL: none */
    bool filling, ready;
    int64_t end_ms; /* of the last window for which it was decided whether to share */
    size_t windows, windows_max;
} view_pass;

typedef struct view_runner {
    view_task task;
    cnk_list link;
    cnk_views *views;
    cnk_uuid id;
    char name[CNK_TOPIC_NAME_MAX + 1];
    cnk_runtime_caller owner;
    view_watches watches;
    bool loaded, retired, waiting; /* waiting: it has failed for a while, and the log has said so */
    bool told;                     /* the log has the reason of its pause */
    bool changed;                  /* a source or the metadata, since the round began */
    bool missed_source;            /* since then, so another topic may have had its name */
    bool is_slow;                  /* its last run was (Q62) */
    bool uncommitted;              /* the group's checkpoint is behind */
    unsigned failures;             /* in a row */
    int64_t round_ms, commit_ms;   /* monotonic: the start of the last round; of the last commit */
    view_counts counts;            /* these three are for the metrics */
    uint64_t rows;
    int64_t closed_ms;
    int64_t number;               /* of the definition that it runs, or has tried to load; -1: none */
    view_counts shown;            /* a copy of the state's, for SHOW VIEWS */
    bool has_shown, has_news;     /* has_news: the log lacks some of these counts */
    int64_t news_ms;              /* monotonic: when the log last got them */
    int64_t throttled_until_ms;   /* monotonic: when the owner's debt after the view's last work is paid (V22) */
    int64_t throttle_told_ms;     /* monotonic: when the log last told of such a wait */
    char failure[VIEW_GAP_BYTES]; /* for which it is waiting; "": none */
    bool has_stored_wait;         /* the group's checkpoint tells of a wait (V33) */
    view_progress progress;
    view_copies copies;

    /* borrowed by jobs and executions */
    view_definition definition;
    view_state state;
    view_pass pass;
    view_moved_keys moved_keys; /* since the view last had no unread records */
    view_absences absences;
    unsigned absence_queries;                  /* in this turn */
    bool passes_deletions;                     /* V14 */
    cnk_sql_probe *probes[CNK_SQL_TABLES_MAX]; /* by their slots */
    view_input *reading;
    cnk_decode_session session; /* of the probes in this round */
    char *value_schema;         /* of the table that the task's decoder reads */
    uint32_t decoded_table;
    bool needs_schema;                                 /* the probe has ended early for one */
    const cnk_sql_table *followed[CNK_SQL_TABLES_MAX]; /* of the present statement, by the definition's order */
    int64_t end_ms;                                    /* of the present run's window */
    bool is_compacted;                                 /* the view's own topic */
    int64_t span;                                      /* of cnk_view_round_choose */
    cnk_writer batch;
    cnk_reservation loan; /* for its rows (V29) */
    int64_t batch_offset;
    chronik_error run_error;        /* of the run after those of the batch */
    char run[VIEW_RUN_NAME_BYTES];  /* names the run under way, or the one that failed; "": none */
    char skip[VIEW_RUN_NAME_BYTES]; /* the option view.skip */
} view_runner;

static inline view_runner *cnk_view_runner_of(view_task *task) { return CNK_CONTAINER(task, view_runner, task); }

/* Returns the runner of this view, or NULL if another node runs it. */
const view_runner *cnk_view_runner_find(const cnk_views *views, const cnk_uuid *id);
/* Replaces the wait in the counts by the runner's present one, if it has one (V33). */
void cnk_view_runner_note_wait(const view_runner *runner, view_counts *counts);
int cnk_view_runner_start(cnk_views *views, const cnk_meta_topic *topic); /* ENOMEM */
void cnk_view_runner_wake(view_runner *runner);
void cnk_view_runner_metadata_changed(view_runner *runner); /* wakes it, too */
void cnk_view_runner_retire(view_runner *runner);           /* it leaves the list at once, and frees itself later */

#endif
