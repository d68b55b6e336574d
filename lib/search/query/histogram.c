/* How many hits there are over time, as bars. Nobody knows beforehand which time they cover, so the bars become wider as it grows, by steps that
 * people count in: each is a multiple of the one before it.
 *
 * Clocks go wrong. One record of 1970 would leave a single bar for all others, so times before 2000 and after tomorrow are counted apart. */
#include "search/query/histogram.h"

#include <string.h>

#include "platform/base/json_writer.h"
#include "search/query/query.h"

#define SECOND 1000
#define HOUR (INT64_C(3600) * SECOND)
#define DAY (24 * HOUR)
#define YEAR_2000 INT64_C(946684800000)
#define YEAR_2100 INT64_C(4102444800000) /* the widest bars reach so far */

static const int64_t steps[] = {1,           5,           10,        50,        100,      500,      SECOND, 5 * SECOND,
                                10 * SECOND, 30 * SECOND, HOUR / 60, HOUR / 12, HOUR / 6, HOUR / 2, HOUR,   3 * HOUR,
                                6 * HOUR,    12 * HOUR,   DAY,       7 * DAY,   28 * DAY, 364 * DAY};

static void widen(search_bars *b) {
    const int64_t factor = steps[b->step + 1] / steps[b->step], first = b->first / factor;
    uint64_t wider[SEARCH_BARS] = {0};
    for (int64_t i = 0; i < b->count; i++) wider[(b->first + i) / factor - first] += b->hits[i];
    b->count = (b->first + b->count - 1) / factor - first + 1;
    b->first = first;
    b->step++;
    memcpy(b->hits, wider, sizeof wider);
}

static void add(search_bars *b, int64_t time_ms, uint64_t hits) {
    for (;; widen(b)) {
        const int64_t at = time_ms / steps[b->step];
        const int64_t first = b->count == 0 || at < b->first ? at : b->first;
        const int64_t end = b->count == 0 || at >= b->first + b->count ? at + 1 : b->first + b->count;
        if (end - first > SEARCH_BARS) continue;
        if (b->count > 0 && first < b->first) {
            const size_t more = (size_t)(b->first - first);
            memmove(b->hits + more, b->hits, (size_t)b->count * sizeof b->hits[0]);
            memset(b->hits, 0, more * sizeof b->hits[0]);
        }
        b->first = first;
        b->count = end - first;
        b->hits[at - first] += hits;
        return;
    }
}

bool cnk_query_histogram_add(search_bars *b, int64_t from_ms, int64_t to_ms, uint64_t hits, int64_t now_ms) {
    const int64_t last_ms = now_ms + DAY < YEAR_2100 ? now_ms + DAY : YEAR_2100 - 1;
    if (to_ms < YEAR_2000 || from_ms > last_ms) {
        b->others += hits;
        return true;
    }
    if (from_ms < YEAR_2000 || to_ms > last_ms || from_ms / steps[b->step] != to_ms / steps[b->step]) return false;
    add(b, from_ms, hits);
    return true;
}

void cnk_query_histogram_join(search_bars *b, const search_bars *part) {
    b->others += part->others;
    if (b->count == 0) b->step = part->step;
    while (b->step < part->step) widen(b);
    for (int64_t i = 0; i < part->count; i++) add(b, (part->first + i) * steps[part->step], part->hits[i]);
}

/* u64 others · u8 step · u64 first · u8 count · u64 hits of each. */
void cnk_query_histogram_write(const search_bars *b, cnk_writer *w) {
    cnk_write_le64(w, b->others);
    cnk_write_u8(w, (uint8_t)b->step);
    cnk_write_le64(w, (uint64_t)b->first);
    cnk_write_u8(w, (uint8_t)b->count);
    for (int64_t i = 0; i < b->count; i++) cnk_write_le64(w, b->hits[i]);
}

void cnk_query_histogram_take(search_bars *b, cnk_reader *r) {
    b->others += cnk_read_le64(r);
    const size_t step = cnk_read_u8(r);
    const uint64_t first = cnk_read_le64(r), count = cnk_read_u8(r);
    if (count == 0) return;
    if (step >= sizeof steps / sizeof steps[0] || first < (uint64_t)(YEAR_2000 / steps[step]) || first > YEAR_2100 ||
        first + count - 1 > (uint64_t)(YEAR_2100 / steps[step]))
        cnk_reader_fail(r);
    if (b->count == 0 && !r->error) b->step = step;
    while (b->step < step && !r->error) widen(b);
    for (uint64_t i = 0; i < count && !r->error; i++) add(b, (int64_t)(first + i) * steps[step], cnk_read_le64(r));
}

void cnk_query_histogram_put(cnk_writer *w, const search_bars *b) {
    cnk_json_object(w, "bars");
    cnk_json_int(w, "from", b->first * steps[b->step]);
    cnk_json_int(w, "step", steps[b->step]);
    cnk_json_uint(w, "others", b->others);
    cnk_json_array(w, "hits");
    for (int64_t i = 0; i < b->count; i++) cnk_json_uint(w, NULL, b->hits[i]);
    cnk_json_array_end(w);
    cnk_json_object_end(w);
}
