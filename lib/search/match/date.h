/* Times as queries and messages write them.
 *
 *     2026-12-24T18:30:00.250+01:00   ISO 8601; parts may be missing from the end, and a blank may stand for the T
 *     1798133400250                   milliseconds since 1970
 *     now-2h/d, 2026-12-24||+1M       date math: units y M w d h m s; /d rounds to the day */
#ifndef CNK_SEARCH_DATE_H
#define CNK_SEARCH_DATE_H

#include <stdbool.h>
#include <stdint.h>

#include "platform/base/date.h"
#include "search/match/zone.h"

typedef struct cnk_date_rules {
    int64_t now_ms;
    const time_zone *zone; /* where the text has none. NULL: UTC */
    bool up;               /* parts that are rounded off, or missing of the time of day, take their greatest value */
    bool math;             /* date math may be there */
} cnk_date_rules;

/* Reads a time in any of these forms. Returns false if the text is no time. */
bool cnk_date_read(cnk_text text, const cnk_date_rules *rules, int64_t *ret_ms);
/* Applies date math such as +1d/h to *ms. Returns false if the text is invalid. */
bool cnk_date_math(cnk_text text, const cnk_date_rules *rules, int64_t *ms);
/* Reads an offset from UTC: Z, UTC, +01:00 or -0500. Returns false for any other text. */
bool cnk_zone_read(cnk_text text, int64_t *ret_ms);

/* Reads the time in a record's value. The digits of a number tell its unit: 9 or 10 are seconds, which may have a
 * fraction; 15 to 17 are microseconds; 18 or 19 nanoseconds; others milliseconds. This is right from 1973 to 2286. */
bool cnk_date_of_value(cnk_text text, int64_t *ret_ms);
/* Reads seconds or milliseconds since 1970, in any spelling of a number. */
bool cnk_date_of_epoch(cnk_text text, bool seconds, int64_t *ret_ms);
/* Returns whether the text begins like a date, or like date math. */
bool cnk_date_is_meant(cnk_text text);
/* Reads a time in ISO 8601. Returns false for any other text, also for a number. */
static inline bool cnk_date_of_iso(cnk_text text, int64_t *ret_ms) {
    return cnk_date_is_meant(text) && cnk_date_read(text, &(cnk_date_rules){0}, ret_ms);
}

enum { DATE_DASHED_BYTES = 40 };
/* Returns 2026/12/24, with or without a time of day, with dashes in `room`. Any other text is returned as it is. */
cnk_text cnk_date_dashed(cnk_text text, char room[DATE_DASHED_BYTES]);

/* Reads a time like cnk_date_of_iso, but also with slashes, which Elasticsearch takes for a date in a document. */
bool cnk_date_of_document(cnk_text text, int64_t *ret_ms);

/* Returns the start of the unit (y M w d h m s) that contains the time. The time is in UTC, or is a local time given as
 * if it were. */
int64_t cnk_date_start(int64_t ms, char unit);
/* Returns the time `count` units later. A day that the new month lacks becomes that month's last. */
int64_t cnk_date_move(int64_t ms, char unit, int64_t count);

#endif
