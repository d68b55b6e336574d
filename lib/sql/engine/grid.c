/* grid.h defines the points. Within one period of a zone they are evenly spaced. */
#include "sql/engine/grid.h"

static int64_t point_in(cnk_sql_grid g, const zone_period *p, int64_t ms) {
    const int64_t rest_ms = (ms + p->offset_ms - g.offset_ms) % g.step_ms;
    return ms - rest_ms - (rest_ms < 0 ? g.step_ms : 0);
}

/* Returns how far the clocks move forward when the period begins. */
static int64_t shift_of(const zone_period *p) { return p->from_ms == INT64_MIN ? 0 : p->offset_ms - p[-1].offset_ms; }

static bool is_dropped_repeat(cnk_sql_grid g, const zone_period *p, int64_t point_ms) {
    const int64_t repeated_ms = -shift_of(p);
    return repeated_ms > 0 && g.step_ms > repeated_ms && point_ms < p->from_ms + repeated_ms;
}

int64_t cnk_sql_grid_floor(cnk_sql_grid g, int64_t ms) {
    for (const zone_period *p = cnk_zone_period(g.zone, ms);; ms = p->from_ms - 1, p--) {
        const int64_t point_ms = point_in(g, p, ms);
        if (point_ms >= p->from_ms && !is_dropped_repeat(g, p, point_ms)) return point_ms;
        if (shift_of(p) > 0 && point_ms >= p->from_ms - shift_of(p)) return p->from_ms;
    }
}

static int64_t next_point(cnk_sql_grid g, int64_t ms) {
    const zone_period *last = &g.zone->periods[g.zone->count - 1];
    for (const zone_period *p = cnk_zone_period(g.zone, ms);; p++) {
        int64_t point_ms = point_in(g, p, ms) + g.step_ms;
        if (is_dropped_repeat(g, p, point_ms)) point_ms += g.step_ms;
        if (p == last || point_ms < p[1].from_ms) return point_ms;
        ms = p[1].from_ms;
        if (cnk_sql_grid_floor(g, ms) == ms) return ms;
    }
}

int64_t cnk_sql_grid_move(cnk_sql_grid g, int64_t ms, int64_t n) {
    if (!g.zone) return cnk_sql_grid_floor(g, ms - (n < 0)) + (n + (n < 0)) * g.step_ms;
    for (; n > 0; n--) ms = next_point(g, ms);
    for (; n < 0; n++) ms = cnk_sql_grid_floor(g, ms - 1);
    return ms;
}

bool cnk_sql_windows_are_same(const cnk_sql_table *a, const cnk_sql_table *b) {
    return a->size_ms == b->size_ms && a->step_ms == b->step_ms && a->offset_ms == b->offset_ms &&
           cnk_text_is(cnk_text_of(a->zone_name), b->zone_name);
}
