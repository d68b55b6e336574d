/* Tumbling and hopping windows. A window is a row of panes. Its range of offsets may hold records of other windows too;
 * the statement drops these by their times. */
#include "platform/base/mem.h"
#include "sql/view/windows.h"

/* The first pane that starts at `start_ms` or later. */
static size_t find(const view_input *in, int64_t start_ms) {
    size_t low = in->pane_first, high = in->pane_end;
    if (low < high && in->panes[high - 1].start_ms == start_ms) return high - 1;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (in->panes[middle].start_ms < start_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Most records belong to the newest pane, which spares a division. */
static int64_t start_of(const view_state *s, const view_input *in, int64_t ms) {
    const int64_t newest_ms = in->pane_first < in->pane_end ? in->panes[in->pane_end - 1].start_ms : VIEW_NEVER;
    const bool is_newest = !s->rules.zone && ms >= newest_ms && ms - newest_ms < s->rules.step_ms;
    return is_newest ? newest_ms : cnk_sql_grid_floor(cnk_view_grid(&s->rules), ms);
}

/* Returns the start of the first window that ends behind that time. Earlier panes are in no such window. */
static int64_t first_start(const view_state *s, int64_t ms) { return cnk_view_start_of(&s->rules, ms + 1); }

static int add(view_state *s, view_input *in, int64_t offset, int64_t ms, cnk_text key) {
    (void)key;
    const int64_t start_ms = start_of(s, in, ms);
    if (start_ms < s->closed_ms && start_ms < first_start(s, s->closed_ms)) return 0;
    const size_t at = find(in, start_ms);
    if (at < in->pane_end && in->panes[at].start_ms == start_ms) {
        in->panes[at].offsets.to = offset + 1;
        in->panes[at].arrived_ms = s->now_ms;
        return 0;
    }
    if (in->pane_end - in->pane_first >= VIEW_PANES_MAX) return CHRONIK_ETOOLARGE;
    if (cnk_array_reserve((void **)&in->panes, &in->pane_capacity, in->pane_end + 1, sizeof *in->panes) != 0)
        return CHRONIK_ENOMEM;
    memmove(&in->panes[at + 1], &in->panes[at], (in->pane_end++ - at) * sizeof *in->panes);
    in->panes[at] = (view_pane){start_ms, {offset, offset + 1}, s->now_ms};
    s->open_bytes += sizeof *in->panes;
    return 0;
}

int64_t cnk_view_panes_end_after(const view_state *s, int64_t after_ms) {
    const int64_t from_ms = first_start(s, after_ms);
    int64_t oldest_ms = VIEW_NEVER;
    for (const view_input *in = s->inputs; in < s->inputs + s->input_count; in++) {
        const size_t at = find(in, from_ms);
        if (at < in->pane_end) oldest_ms = cnk_view_min(oldest_ms, in->panes[at].start_ms);
    }
    return oldest_ms == VIEW_NEVER ? VIEW_NEVER : cnk_view_step_after(&s->rules, cnk_view_max(oldest_ms, after_ms));
}

static int64_t next_end(const view_state *s) { return cnk_view_panes_end_after(s, s->closed_ms); }

static int64_t arrived(const view_state *s, int64_t end_ms) {
    const int64_t start_ms = cnk_view_start_of(&s->rules, end_ms);
    int64_t last_ms = -VIEW_NEVER;
    for (const view_input *in = s->inputs; in < s->inputs + s->input_count; in++)
        for (size_t i = find(in, start_ms); i < in->pane_end && in->panes[i].start_ms < end_ms; i++)
            last_ms = cnk_view_max(last_ms, in->panes[i].arrived_ms);
    return last_ms;
}

view_range cnk_view_panes_range(const view_input *in, int64_t from_ms, int64_t to_ms) {
    view_range all = {INT64_MAX, 0};
    for (size_t i = find(in, from_ms); i < in->pane_end && in->panes[i].start_ms < to_ms; i++) {
        all.from = cnk_view_min(all.from, in->panes[i].offsets.from);
        all.to = cnk_view_max(all.to, in->panes[i].offsets.to);
    }
    return all;
}

static int choose(view_state *s, int64_t end_ms) {
    const int64_t start_ms = cnk_view_start_of(&s->rules, end_ms);
    bool whole = start_ms > s->spoiled_ms;
    for (size_t i = 0; i < s->input_count; i++)
        if (cnk_view_panes_range(&s->inputs[i], start_ms, end_ms).from < s->inputs[i].start) whole = false;
    s->counts.left_out += !whole;
    for (size_t i = 0; i < s->input_count && whole; i++) {
        const view_range range = cnk_view_panes_range(&s->inputs[i], start_ms, end_ms);
        if (range.to > 0 && cnk_view_ranges_add(&s->inputs[i].chosen, range) != 0) return CHRONIK_ENOMEM;
    }
    return 0;
}

static void drop(view_state *s, int64_t end_ms) {
    for (size_t i = 0; i < s->input_count; i++) {
        view_input *in = &s->inputs[i];
        if (in->pane_end == 0) continue;
        const size_t first = find(in, first_start(s, end_ms)), left = in->pane_end - first;
        s->open_bytes -= (first - in->pane_first) * sizeof *in->panes;
        in->pane_first = first;
        if (first <= left) continue;
        memmove(in->panes, &in->panes[first], left * sizeof *in->panes);
        in->pane_first = 0;
        in->pane_end = left;
    }
}

static void lower_firsts(view_state *s) {
    for (size_t i = 0; i < s->input_count; i++)
        s->inputs[i].first =
            cnk_view_min(s->inputs[i].first, cnk_view_panes_range(&s->inputs[i], -VIEW_NEVER, VIEW_NEVER).from);
}

const view_windows *cnk_view_panes(void) {
    static const view_windows panes = {add, next_end, arrived, choose, drop, lower_firsts};
    return &panes;
}
