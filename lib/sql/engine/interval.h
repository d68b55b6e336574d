/* Intervals as PostgreSQL has them. Months and days stay apart from the clock, since their lengths vary. */
#ifndef CNK_SQL_INTERVAL_H
#define CNK_SQL_INTERVAL_H

#include "sql/engine/datum.h"
#include "sql/engine/times.h"

typedef struct sql_interval {
    int64_t months, days, clock; /* the clock counts microseconds */
} sql_interval;

typedef enum sql_unit {
    SQL_MICROSECONDS,
    SQL_MILLISECONDS,
    SQL_SECONDS,
    SQL_MINUTES,
    SQL_HOURS,
    SQL_DAYS,
    SQL_WEEKS,
    SQL_MONTHS,
    SQL_QUARTERS,
    SQL_YEARS,
    SQL_DECADES,
    SQL_CENTURIES,
    SQL_MILLENNIA,
    SQL_NO_UNIT
} sql_unit;

/* Finds a unit by one of PostgreSQL's spellings, such as h, hr, hour and hours. */
sql_unit cnk_sql_unit_find(cnk_text name);
/* Returns one of the unit. */
sql_interval cnk_sql_unit_length(sql_unit unit);

/* Reads '1 day 2 hours', '1.5h', '1 day 02:00:00', '3 days ago' or 'P1DT2H'. */
bool cnk_sql_interval_read(cnk_text text, sql_interval *ret);
/* Writes it as PostgreSQL does. */
cnk_text cnk_sql_interval_text(sql_interval i, char room[SQL_TIME_BYTES]);

/* Unpacks an interval from a tagged blob. A value that is no interval gives zero. */
sql_interval cnk_sql_interval_of(const cnk_sql_value *value);
/* Packs an interval into a tagged blob in `room`. The value is NULL if the room fails. */
cnk_sql_value cnk_sql_interval_value(sql_interval i, sql_room *room);

/* Returns whether each part is within about 90,000 years, so that a moved time fits 64 bits. The other functions take
 * valid intervals. */
bool cnk_sql_interval_is_valid(sql_interval i);
/* Returns the microseconds, with 30 days for a month. Intervals compare by this length. */
int64_t cnk_sql_interval_length(sql_interval i);
/* Adds `b` times the sign, which is 1 or -1. The result may not be valid. */
sql_interval cnk_sql_interval_add(sql_interval a, sql_interval b, int sign);
/* Multiplies by `factor` and divides by `divisor`. Fractions of months become days, and those of days go to the clock.
 * Returns false if the result is not valid. */
bool cnk_sql_interval_scale(sql_interval i, double factor, double divisor, sql_interval *ret);
/* Returns the time that much later. It may not be valid. */
int64_t cnk_sql_time_move(int64_t time, sql_interval i);

/* Reads a text that is spelled like 09:30 or PT2H, and gives its length. */
bool cnk_sql_span_read(cnk_text text, int64_t *ret);

#endif
