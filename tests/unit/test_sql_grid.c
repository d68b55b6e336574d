/* The starts of windows in a zone whose clocks change in awkward ways, against a walk through every quarter of an hour. */
#include <stdlib.h>

#include "sql/engine/grid.h"
#include "unit/sql_rig.h"

enum { QUARTER = 900000, HOUR = 4 * QUARTER, DAY = 24 * HOUR, END = 20 * DAY };

/* Midnight is skipped and repeated, then half an hour is, and then a whole day is skipped. */
static const zone_period periods[] = {{INT64_MIN, 0},       {2 * DAY, HOUR},
                                      {5 * DAY, 0},         {8 * DAY + HOUR, 2 * QUARTER},
                                      {11 * DAY + HOUR, 0}, {14 * DAY, DAY}};
static const int64_t steps[] = {QUARTER, HOUR, 2 * HOUR, 5 * QUARTER, DAY, 7 * DAY};

/* Lists the times at which the clock shows a point, or jumps over one. */
static size_t walk(cnk_sql_grid g, int64_t *points) {
    int64_t newest_local = -DAY - QUARTER;
    size_t count = 0;
    for (int64_t ms = -DAY, repeated = 0; ms < END; ms += QUARTER) {
        const int64_t local = cnk_zone_local(g.zone, ms);
        if (local + repeated <= newest_local) repeated = newest_local + QUARTER - local;
        bool is_point = (local - g.offset_ms) % g.step_ms == 0 && local <= newest_local && g.step_ms <= repeated;
        if (local > newest_local) repeated = 0;
        for (; newest_local < local; newest_local += QUARTER)
            is_point |= (newest_local + QUARTER - g.offset_ms) % g.step_ms == 0;
        if (is_point) points[count++] = ms;
    }
    return count;
}

START_TEST(points_are_those_of_the_local_clock) {
    time_zone *zone = malloc(sizeof *zone + sizeof periods);
    static int64_t points[(END + DAY) / QUARTER];
    ck_assert_ptr_nonnull(zone);
    zone->count = COUNT(periods);
    memcpy(zone->periods, periods, sizeof periods);
    const cnk_sql_grid g = {steps[_i / 4], _i % 2 * QUARTER % steps[_i / 4], _i % 4 < 2 ? zone : NULL};
    const size_t count = walk(g, points);
    bool right = count > 2 && cnk_sql_grid_move(g, points[0], (int64_t)count - 1) == points[count - 1];
    for (size_t i = 1; i < count && right; i++) {
        const int64_t start = points[i - 1], end = points[i];
        right = cnk_sql_grid_floor(g, start) == start && cnk_sql_grid_floor(g, end - 1) == start &&
                cnk_sql_grid_move(g, start, 1) == end && cnk_sql_grid_move(g, end - 1, 1) == end &&
                cnk_sql_grid_move(g, end, -1) == start && cnk_sql_grid_move(g, start + 1, -1) == start;
    }
    free(zone);
    ck_assert(right);
}
END_TEST

START_TEST(windows_take_an_offset_and_a_zone) {
    add("t", 0, 0, "k", "{}");
    ck_assert_str_eq(rows_of("SELECT window_start, window_end FROM tumble(t, _timestamp, '1w', '4d')"),
                     "[-259200000,345600000]");
    ck_assert_str_eq(rows_of("SELECT a.window_start, b.window_start FROM tumble(t, _timestamp, '1h', '-10m') a, "
                             "tumble(t, _timestamp, '1h', '+05:30') b"),
                     "[-600000,-1800000]");
    ck_assert_int_eq(host_run(&h, host_request(&h, "SELECT 1 FROM tumble(t, _timestamp, '1h', 'UTC', '+01:00')")),
                     CHRONIK_EINVAL);
    ck_assert_int_eq(host_run(&h, host_request(&h, "SELECT 1 FROM hop(t, _timestamp, '2s', '3s', '+01:00')")),
                     CHRONIK_EINVAL);
    contains(h.error.text, "whole steps");
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, NULL, clear);
    tcase_add_loop_test(t, points_are_those_of_the_local_clock, 0, 4 * COUNT(steps));
    tcase_add_test(t, windows_take_an_offset_and_a_zone);
    return run_with_sql("sql_grid", t);
}
