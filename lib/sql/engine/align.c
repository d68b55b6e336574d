/* Reads the offset and the time zone of windows. grid.h says what they mean. */
#include "sql/engine/align.h"

#include "search/match/zone.h"

/* In a zone, the end of a window is found step by step and period by period. These limits bound that work. */
enum { ZONE_STEPS_MAX = 1000, ZONE_DAYS_MAX = 3660, DAY_MS = 86400000 };

static bool load_zone(sql_budget *b, sql_pool *pool, cnk_sql_table *about, cnk_text name) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const time_zone *zone = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    if (cnk_sql_accept(b, cnk_zone_load(name, &arena, &why, &zone), &why) && zone) {
        const size_t bytes = sizeof *zone + zone->count * sizeof *zone->periods;
        void *copy = cnk_sql_pool_take(b, pool, bytes);
        about->zone = copy ? memcpy(copy, zone, bytes) : NULL;
    }
    cnk_arena_free(&arena);
    about->zone_name = cnk_sql_ok(b) ? cnk_sql_pool_text(b, pool, name) : NULL;
    return cnk_sql_ok(b);
}

bool cnk_sql_windows_align(sql_budget *b, sql_pool *pool, cnk_sql_table *about, cnk_text argument) {
    const bool minus = argument.len > 0 && argument.p[0] == '-';
    int64_t ms;
    const bool is_offset = cnk_sql_duration_read((cnk_text){argument.p + minus, argument.len - minus}, &ms);
    if (is_offset ? about->offset_ms != 0 : about->zone_name != NULL)
        return cnk_sql_fail(b, CHRONIK_EINVAL,
                            "windows take one offset, such as '6h', and one time zone, such as 'Europe/Berlin'");
    if (is_offset) {
        about->offset_ms = (minus ? about->step_ms - ms % about->step_ms : ms) % about->step_ms;
        return true;
    }
    if (about->size_ms % about->step_ms != 0 || about->size_ms / about->step_ms > ZONE_STEPS_MAX ||
        about->size_ms / DAY_MS > ZONE_DAYS_MAX)
        return cnk_sql_fail(b, CHRONIK_EINVAL,
                            "windows in a time zone need a size of 1 to %d whole steps, and of 10 years at most",
                            ZONE_STEPS_MAX);
    return load_zone(b, pool, about, argument);
}
