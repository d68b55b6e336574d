/* See round.h. */
#include "sql/view/round.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "sql/view/windows.h"

static const view_windows *windows_of(const view_state *s) {
    return s->rules.kind == VIEW_SESSIONS ? cnk_view_sessions() : cnk_view_panes();
}

void cnk_view_state_init(view_state *s, const view_rules *rules) {
    *s = (view_state){.rules = *rules,
                      .closed_ms = -VIEW_NEVER,
                      .spoiled_ms = -VIEW_NEVER,
                      .from_ms = -VIEW_NEVER,
                      .caught_up_ms = -VIEW_NEVER,
                      .tombstones_ms = VIEW_NEVER,
                      .least_tombstones_ms = VIEW_NEVER};
    cnk_list_init(&s->sessions);
}

void cnk_view_state_free(view_state *s) {
    const view_rules rules = s->rules;
    windows_of(s)->drop(s, VIEW_NEVER);
    for (size_t i = 0; i < s->input_count; i++) {
        cnk_free(s->inputs[i].panes);
        cnk_free(s->inputs[i].hidden.at);
        cnk_free(s->inputs[i].chosen.at);
    }
    cnk_free(s->inputs);
    cnk_map_free(&s->places);
    cnk_map_free(&s->keys);
    cnk_view_state_init(s, &rules);
}

bool cnk_view_round_observe(view_state *s, view_input *in, const view_bounds *b) {
    if (b->end < in->cut) return false;
    if (s->output_end == 0 || s->caught_up_ms > s->wall_ms) s->caught_up_ms = s->wall_ms; /* no row can be stale yet */
    if (b->end != in->end && b->answered_ms - in->quiet_since_ms >= s->rules.idle_ms)
        in->silence_ms = b->answered_ms - in->quiet_since_ms;
    /* A checkpoint of version 1 has only the greatest time, which may be ahead. */
    if (in->time_ms > s->wall_ms + VIEW_AHEAD_MIN_MS) in->time_ms = -VIEW_NEVER;
    if (b->high_watermark > b->end) /* a transaction is open */
        in->quiet_since_ms = VIEW_NEVER;
    else if (b->end != in->end || b->leader_epoch != in->leader_epoch || in->quiet_since_ms == VIEW_NEVER)
        in->quiet_since_ms = b->answered_ms;
    in->start = b->start;
    in->end = b->end;
    in->leader_epoch = b->leader_epoch;
    in->caught_up |= in->position == in->end;
    if (in->position >= in->start) return true;
    in->lost = s->rules.kind != VIEW_PLAIN;
    s->counts.left_out += in->lost ? 1 : (uint64_t)(in->start - in->position); /* of windows, at least one */
    cnk_view_round_advance(s, in, in->start);
    return true;
}

void cnk_view_round_interrupt(view_state *s) {
    for (size_t i = 0; i < s->input_count; i++) s->inputs[i].quiet_since_ms = VIEW_NEVER;
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

static int64_t time_of(const view_input *in) { return cnk_view_max(in->time_ms, in->ahead_ms); }

view_input *cnk_view_round_unread(const view_state *s) {
    view_input *found = NULL;
    for (size_t i = 0; i < s->input_count; i++) {
        view_input *in = &s->inputs[i];
        if (in->position >= in->end) continue;
        if (in->position < in->cut || in->lost) return in;
        if (!found || time_of(in) < time_of(found)) found = in;
    }
    return found;
}

/* The times of deleted records are unknown. If they came in time, none is later than its successor plus the grace. */
static void spoil(view_state *s, view_input *in, int64_t successor_ms) {
    s->spoiled_ms = cnk_view_max(s->spoiled_ms, cnk_view_max(in->max_ms, successor_ms + s->rules.grace_ms));
    in->lost = false;
}

static int hide(view_state *s, view_input *in, int64_t offset) {
    if (in->hidden.count >= VIEW_HIDDEN_MAX) cnk_view_firsts_find(s);
    if (in->hidden.count >= VIEW_HIDDEN_MAX) return CHRONIK_ETOOLARGE;
    return cnk_view_ranges_add(&in->hidden, (view_range){offset, offset + 1});
}

/* V16. A clock that is always fast moves the time. The next record that is not ahead takes that back. */
static void move_time(const view_state *s, view_input *in, int64_t ms) {
    const bool ahead = ms > s->wall_ms + VIEW_AHEAD_MIN_MS;
    if (!ahead) {
        in->time_ms = cnk_view_max(in->time_ms, ms);
        in->ahead_ms = -VIEW_NEVER;
    } else if (in->was_ahead && ms <= s->wall_ms + VIEW_AHEAD_MAX_MS) {
        in->ahead_ms = cnk_view_max(in->ahead_ms, ms);
    }
    in->was_ahead = ahead;
}

/* V15. If the partition had not passed the window, it had been idle. A grace that reaches the clock always suffices. */
static void count_late(view_state *s, const view_input *in, int64_t ms) {
    view_counts *c = &s->counts;
    if (ms < s->from_ms && s->closed_ms <= s->from_ms && !in->caught_up) return; /* it is older than the definition */
    const int64_t end_ms = cnk_view_step_after(&s->rules, ms);
    const bool passed = time_of(in) >= end_ms + s->rules.grace_ms;
    c->late++;
    if (!passed && in->silence_ms > 0)
        c->idle_ms = cnk_view_max(c->idle_ms, in->silence_ms + 1);
    else
        c->grace_ms =
            cnk_view_max(c->grace_ms, cnk_view_min(passed ? time_of(in) : VIEW_NEVER, s->wall_ms) - end_ms + 1);
}

int cnk_view_round_record(view_state *s, view_input *in, int64_t offset, int64_t ms, cnk_text key) {
    const bool is_new = offset >= in->cut, timed = ms > -VIEW_NEVER / 2 && ms < VIEW_NEVER / 2;
    const bool ahead = ms > s->wall_ms + VIEW_AHEAD_MAX_MS, late = timed && ms < s->closed_ms;
    in->position = offset;
    s->counts.untimed += is_new && (!timed || ahead);
    if (is_new && late) count_late(s, in, ms);
    if (is_new && timed) move_time(s, in, ms);
    if (!timed || ms < s->from_ms) return 0;
    if (s->rules.kind != VIEW_SESSIONS) {
        if (ahead && ms > in->max_ms) return 0;
    } else if (is_new ? ahead || late : cnk_view_ranges_have(&in->hidden, offset)) {
        return is_new ? hide(s, in, offset) : 0;
    }
    if (in->lost && !late) spoil(s, in, ms);
    in->max_ms = cnk_view_max(in->max_ms, ms);
    s->knows_next = false;
    return s->open_bytes < VIEW_OPEN_BYTES_MAX ? windows_of(s)->add(s, in, offset, ms, key) : CHRONIK_ETOOLARGE;
}

void cnk_view_round_advance(view_state *s, view_input *in, int64_t offset) {
    in->position = cnk_view_max(in->position, cnk_view_min(offset, in->end));
    in->cut = cnk_view_max(in->cut, in->position);
    in->caught_up |= in->position == in->end;
    if (in->lost && in->position == in->end) spoil(s, in, s->wall_ms);
}

void cnk_view_round_abandon(view_state *s) {
    s->knows_next = false;
    windows_of(s)->drop(s, VIEW_NEVER);
    s->counts.left_out++;
    for (size_t i = 0; i < s->input_count; i++) {
        view_input *in = &s->inputs[i];
        cnk_view_round_advance(s, in, in->cut);
        in->hidden.count = 0;
        s->spoiled_ms = cnk_view_max(s->spoiled_ms, in->max_ms);
    }
}

/* ---- closing -------------------------------------------------------------------------------------------------------- */

int64_t cnk_view_round_next_end(view_state *s) {
    if (s->knows_next) return s->next_end_ms;
    s->next_end_ms = s->rules.kind == VIEW_PLAIN ? VIEW_NEVER : windows_of(s)->next_end(s);
    if (s->next_end_ms != VIEW_NEVER) s->next_arrived_ms = windows_of(s)->arrived(s, s->next_end_ms);
    s->knows_next = true;
    return s->next_end_ms;
}

static bool is_crowded(const view_state *s) {
    for (size_t i = 0; i < s->input_count; i++)
        if (s->inputs[i].pane_end - s->inputs[i].pane_first >= VIEW_PANES_MAX / 2) return true;
    return s->open_bytes >= VIEW_OPEN_BYTES_MAX / 2;
}

enum { LINK_POLL_MS = 500 }; /* no event tells that a link has caught up */

/* V3, V15. If the window's last record arrived when the clock had passed it, more may be on their way to any partition. */
static int64_t wait_for(const view_state *s, int64_t end_ms, int64_t arrived_ms, bool is_reading) {
    const int64_t due_ms = end_ms + s->rules.grace_ms;
    const bool overdue = s->wall_ms - (s->now_ms - arrived_ms) >= due_ms;
    int64_t wait_ms = cnk_view_max(due_ms - s->wall_ms, 0);
    for (size_t i = 0; i < s->input_count; i++) {
        const view_input *in = &s->inputs[i];
        if (time_of(in) >= due_ms || (is_reading && in->position == in->end)) continue;
        if (in->position < in->end || in->quiet_since_ms == VIEW_NEVER || s->rules.idle_ms == VIEW_NEVER)
            return VIEW_NEVER;
        const int64_t since_ms = overdue ? cnk_view_max(in->quiet_since_ms, arrived_ms) : in->quiet_since_ms;
        const int64_t idle_in_ms = since_ms + s->rules.idle_ms - s->now_ms;
        if (s->rules.idle_ms > 0) wait_ms = cnk_view_max(wait_ms, idle_in_ms);
        if (in->behind_ms > 0 && cnk_view_max(idle_in_ms, due_ms - s->wall_ms) + in->behind_ms > 0)
            wait_ms = cnk_view_max(wait_ms, LINK_POLL_MS);
    }
    return wait_ms;
}

int64_t cnk_view_round_wait_ms(view_state *s) {
    const view_input *unread = cnk_view_round_unread(s);
    if (s->rules.kind == VIEW_PLAIN) return unread ? 0 : VIEW_NEVER;
    if (unread && (unread->position < unread->cut || unread->lost || !is_crowded(s))) return VIEW_NEVER;
    const int64_t end_ms = cnk_view_round_next_end(s);
    return end_ms == VIEW_NEVER ? VIEW_NEVER : wait_for(s, end_ms, s->next_arrived_ms, unread != NULL);
}

bool cnk_view_round_is_due(view_state *s) { return cnk_view_round_wait_ms(s) == 0; }

static int choose_new(view_state *s, int64_t span) {
    for (size_t i = 0; i < s->input_count; i++) {
        view_input *in = &s->inputs[i];
        const int64_t count = cnk_view_min(in->end - in->position, cnk_view_max(span, 1));
        if (count <= 0) continue;
        const int rc = cnk_view_ranges_add(&in->chosen, (view_range){in->position, in->position + count});
        if (rc != 0 || span == 0) return rc;
    }
    return 0;
}

int cnk_view_round_choose(view_state *s, int64_t span, int64_t *ret_end_ms) {
    for (size_t i = 0; i < s->input_count; i++) s->inputs[i].chosen.count = 0;
    *ret_end_ms = cnk_view_round_next_end(s);
    int rc = s->rules.kind == VIEW_PLAIN ? choose_new(s, span) : windows_of(s)->choose(s, *ret_end_ms);
    for (size_t i = 0; i < s->input_count && rc == 0; i++) rc = s->inputs[i].chosen.count > 0;
    return rc;
}

void cnk_view_round_close(view_state *s, int64_t end_ms) {
    if (s->rules.kind != VIEW_PLAIN) {
        CNK_ASSERT(end_ms > s->closed_ms); /* a window closes once */
        s->closed_ms = end_ms;
        s->knows_next = false;
        windows_of(s)->drop(s, end_ms);
        return;
    }
    for (size_t i = 0; i < s->input_count; i++)
        if (s->inputs[i].chosen.count > 0) cnk_view_round_advance(s, &s->inputs[i], s->inputs[i].chosen.at[0].to);
    cnk_view_round_catch_up(s);
}

static double length_of(view_range r) { return r.to > r.from ? (double)(r.to - r.from) : 0; }

/* Sorted records are read once for each of their windows. A shared pass costs about two more readings. */
bool cnk_view_round_share(view_state *s, int64_t min_saved_offsets, size_t *windows, int64_t *ret_end_ms) {
    const view_rules *rules = &s->rules;
    const size_t windows_max = *windows;
    const int64_t first_end_ms = cnk_view_round_next_end(s);
    double alone = 0, shared = 0; /* offsets to read */
    *windows = 0;
    *ret_end_ms = first_end_ms;
    if (rules->kind != VIEW_WINDOWS || cnk_view_round_unread(s)) return false;
    for (int64_t end_ms = first_end_ms; *windows < windows_max && end_ms != VIEW_NEVER &&
                                        wait_for(s, end_ms, windows_of(s)->arrived(s, end_ms), false) == 0;
         end_ms = cnk_view_panes_end_after(s, end_ms), ++*windows) {
        const int64_t start_ms = cnk_view_start_of(rules, end_ms);
        for (size_t i = 0; i < s->input_count; i++)
            alone += length_of(cnk_view_panes_range(&s->inputs[i], start_ms, end_ms));
        *ret_end_ms = end_ms;
    }
    for (view_input *in = s->inputs; in < s->inputs + s->input_count; in++) {
        in->unspooled = cnk_view_panes_range(in, -VIEW_NEVER, *ret_end_ms);
        in->unspooled.from = cnk_view_max(in->unspooled.from, in->start);
        shared += length_of(in->unspooled);
    }
    const int64_t readings = rules->size_ms / rules->step_ms + 2;
    return alone > shared * (double)readings + (double)min_saved_offsets;
}

/* ---- tombstones (V32) ----------------------------------------------------------------------------------------------- */

bool cnk_view_round_limit_tombstones(view_state *s, int64_t ms) {
    const bool is_least = ms < s->least_tombstones_ms;
    s->tombstones_ms = cnk_view_min(ms, VIEW_NEVER);
    if (is_least) s->least_tombstones_ms = ms;
    return is_least;
}

void cnk_view_round_catch_up(view_state *s) {
    if (cnk_view_round_unread(s)) return;

    s->caught_up_ms = s->wall_ms;
    s->least_tombstones_ms = s->tombstones_ms;
}

/* An unread tombstone became stable after the view had caught up, and its time begins no earlier. */
bool cnk_view_round_outlasts_tombstones(const view_state *s, int64_t now_ms) {
    const int64_t wall_ms = s->wall_ms + now_ms - s->now_ms;
    return s->least_tombstones_ms < VIEW_NEVER && wall_ms - s->caught_up_ms >= s->least_tombstones_ms;
}

/* ---- checkpoints ---------------------------------------------------------------------------------------------------- */

void cnk_view_firsts_find(view_state *s) {
    for (size_t i = 0; i < s->input_count; i++) s->inputs[i].first = s->inputs[i].position;
    windows_of(s)->lower_firsts(s);
    for (size_t i = 0; i < s->input_count; i++) {
        view_ranges *hidden = &s->inputs[i].hidden;
        size_t kept = 0;
        for (size_t n = 0; n < hidden->count; n++)
            if (hidden->at[n].to > s->inputs[i].first) hidden->at[kept++] = hidden->at[n];
        hidden->count = kept;
    }
}
