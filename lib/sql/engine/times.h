/* Times in microseconds since 1970, from the year 1 to 9999: how they are read, written and taken apart. */
#ifndef CNK_SQL_TIMES_H
#define CNK_SQL_TIMES_H

#include "sql/engine/types.h"

#define SQL_SECOND INT64_C(1000000)
#define SQL_MINUTE (60 * SQL_SECOND)
#define SQL_HOUR (60 * SQL_MINUTE)
#define SQL_DAY (24 * SQL_HOUR)
/* A smaller number of milliseconds lies before March 1973, and probably counts seconds. */
#define SQL_EARLY_MS INT64_C(100000000000)
#define SQL_LATE_MS INT64_C(253402300800000) /* the year 10000 */

enum { SQL_TIME_BYTES = 96 };

typedef struct sql_spelled_time {
    int64_t date;      /* its midnight */
    int64_t local;     /* without the fraction of its second */
    int64_t offset;    /* east of Greenwich */
    cnk_text fraction; /* its digits */
    bool has_clock;
    bool is_regular; /* it is spelled 2026-12-24T18:30:00, with a point before its fraction */
} sql_spelled_time;

/* Reads 2026-12-24, and 2026-12-24T18:30:00.25+01:00 or a part of it. A blank may stand for the T. */
bool cnk_sql_time_read(cnk_text text, sql_spelled_time *ret);
/* Also reads 20261224, 2026/12/24 and epoch, which count only where a text must be a time. With `now_ms`, which may be
 * NULL, it reads now, today, yesterday and tomorrow too. */
bool cnk_sql_time_read_leniently(cnk_text text, const int64_t *now_ms, sql_spelled_time *ret);
/* Returns whether the text has the form of the first bytes of an ISO time, so that it sorts rightly among such times. */
bool cnk_sql_begins_time(cnk_text text);
/* Returns whether a text that is no ISO time may be meant as a time, such as '12/24/2026' or 'Dec 24 2026'. */
bool cnk_sql_may_mean_time(cnk_text text);
/* Returns the time that the text's own clock shows, rounded to microseconds. */
int64_t cnk_sql_time_local(const sql_spelled_time *t);
/* Reads a time of day, such as 18:30 or 18:30:00.25. */
bool cnk_sql_clock_read(cnk_text text, int64_t *ret);
/* Reads a number of so many microseconds each. Returns false if the time is out of range. */
bool cnk_sql_time_of_number(const cnk_sql_value *number, int64_t unit, int64_t *ret);
bool cnk_sql_time_is_valid(int64_t time);

/* Writes a date, a time, a timestamp or a timestamptz: as ISO 8601, or else as PostgreSQL casts it to text. */
cnk_text cnk_sql_time_text(int64_t time, sql_type type, bool as_iso, char room[SQL_TIME_BYTES]);

typedef struct sql_calendar {
    int64_t days; /* since 1970 */
    int64_t year, month, day;
    int64_t clock;                        /* microseconds since midnight */
    int64_t weekday;                      /* Monday is 1, and Sunday 7 */
    int64_t year_day, iso_year, iso_week; /* from 1 */
} sql_calendar;

sql_calendar cnk_sql_calendar_of(int64_t time);
/* Returns false if there is no such day. */
bool cnk_sql_date_make(int64_t year, int64_t month, int64_t day, int64_t *ret);

/* Rounds down to a multiple of the unit. */
static inline int64_t cnk_sql_floor(int64_t time, int64_t unit) {
    const int64_t rest = time % unit;
    return time - rest - (rest < 0 ? unit : 0);
}

#endif
