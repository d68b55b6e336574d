/* All depends on the checkpoint and the lineage alone, so a runner that crashes comes to the same state again. */
#include "sql/view/succession.h"

#include "sql/view/checkpoint.h"
#include "sql/view/gaps.h"
#include "sql/view/round.h"

/* Windows that begin before this time are not written. */
static void give_up_before(view_state *s, int64_t ms) {
    if (ms == -VIEW_NEVER) return;
    s->from_ms = cnk_view_max(s->from_ms, ms);
    s->spoiled_ms = cnk_view_max(s->spoiled_ms, ms - 1);
}

/* Of the earlier definition, only the topic's end, the closed windows and the knowledge of stale rows remain. */
static int begin_anew(view_state *s, const char *start) {
    const view_state earlier = *s;
    const int64_t closed_ms = s->closed_ms;
    cnk_view_state_free(s);
    const int rc = cnk_view_checkpoint_read(s, cnk_text_of(start));

    s->closed_ms = closed_ms;
    s->output_end = earlier.output_end;
    give_up_before(s, closed_ms);

    const bool had_windows = earlier.closed_ms > -VIEW_NEVER;
    s->caught_up_ms = had_windows ? VIEW_NEVER : earlier.caught_up_ms;
    s->least_tombstones_ms = had_windows ? VIEW_NEVER : earlier.least_tombstones_ms;
    cnk_view_gaps_inherit(&s->counts, &earlier.counts);
    return rc;
}

/* The open windows that had records of the deleted topic are lost, and are counted up to the newest of them.
 * Its unread records cannot be counted. */
static int replace_source(view_state *s, uint32_t table, const char *topic) {
    int64_t max_ms = -VIEW_NEVER;
    cnk_view_gap_note(
        &s->counts, VIEW_GAP_SOURCE,
        "has moved to a new topic %.100s. It lacks the deleted one's unread records, and keeps the rows of "
        "the others.",
        topic ? topic : "of the same name");

    for (const view_input *in = s->inputs; in < s->inputs + s->input_count; in++)
        if (in->table == table && in->position < in->cut) max_ms = cnk_view_max(max_ms, in->max_ms);
    if (s->rules.kind != VIEW_PLAIN && max_ms > -VIEW_NEVER && max_ms >= s->from_ms) {
        const int64_t end_ms = cnk_view_step_after(&s->rules, max_ms), step_ms = s->rules.step_ms;
        const int64_t first_end_ms = cnk_view_min(cnk_view_max(s->next_end_ms, s->from_ms + step_ms), end_ms);
        s->counts.left_out +=
            1 + (s->rules.kind == VIEW_WINDOWS ? (uint64_t)((end_ms - first_end_ms + step_ms / 2) / step_ms) : 0);
        give_up_before(s, end_ms);
    }
    return cnk_view_inputs_remove(s, table);
}

static int number_of_start(const view_state *s, const char *start, int64_t *ret_number) {
    view_state first;
    cnk_view_state_init(&first, &s->rules);
    const int rc = cnk_view_checkpoint_read(&first, cnk_text_of(start));
    *ret_number = first.number;
    cnk_view_state_free(&first);
    return rc;
}

int cnk_view_succeed(view_state *s, const view_lineage *l) {
    if (s->number >= l->number) return s->number == l->number ? 0 : CHRONIK_EAGAIN;
    int64_t start_number;
    int rc = number_of_start(s, l->start, &start_number);
    if (rc == 0 && s->number < start_number) rc = begin_anew(s, l->start);
    for (uint32_t table = 0; table < CNK_SQL_TABLES_MAX && rc == 0; table++)
        if (s->number < l->since[table]) rc = replace_source(s, table, l->topics[table]);
    s->number = l->number;
    s->counts.knows_fields = false; /* the query may name others */
    s->counts.unseen_len = 0;
    return rc;
}
