/* Operators and functions on times and intervals. The session's zone is UTC. */
#include <math.h>
#include <stdlib.h>

#include "platform/base/ascii.h"
#include "search/match/date.h"
#include "sql/engine/arithmetic.h"
#include "sql/engine/interval.h"

enum { ZONE_RULES_END = 2200, ZONE_LOAD_NS = 200000 };

static sql_interval interval_at(const sql_call *c, size_t i) { return cnk_sql_interval_of(&c->args[i]); }

static void give_time(sql_call *c, int64_t time) {
    c->result = cnk_sql_integer(time);
    if (!cnk_sql_time_is_valid(time)) cnk_sql_reject(c, "a time is out of range: it must lie in the years 1 to 9999");
}

static void give_interval(sql_call *c, sql_interval i) {
    c->result = cnk_sql_interval_value(i, &c->room);
    if (!cnk_sql_interval_is_valid(i))
        cnk_sql_reject(c, "an interval is out of range: it must stay below 90,000 years");
}

static bool is_interval(cnk_sql_value v) { return cnk_sql_datum_type(v) == SQL_TYPE_INTERVAL; }

/* Reads an amount that is no interval. */
static bool read_instant(sql_call *c, cnk_sql_value v, int64_t *ret) {
    const sql_reading how = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TIMESTAMPTZ};
    if (!cnk_sql_read_or_fail(c->shared, how, (cnk_text){"", 0}, &v, &c->shared->keys[0])) return false;
    *ret = v.integer;
    return true;
}

/* ---- arithmetic ----------------------------------------------------------------------------------------------------- */

/* The variants of the operators: 1 adds, -1 subtracts, and SWAPPED adds the first argument to the second. */
enum { SWAPPED = 2 };
static size_t first_of(const sql_call *c) { return c->variant == SWAPPED; }
static int sign_of(const sql_call *c) { return c->variant < 0 ? -1 : 1; }

static sql_interval step_of(const sql_call *c) {
    return cnk_sql_interval_add((sql_interval){0}, interval_at(c, 1 - first_of(c)), sign_of(c));
}

static void move_time(sql_call *c) { give_time(c, cnk_sql_time_move(cnk_sql_integer_at(c, first_of(c)), step_of(c))); }

static void move_clock(sql_call *c) {
    const int64_t time = cnk_sql_integer_at(c, first_of(c)) + step_of(c).clock;
    c->result = cnk_sql_integer(time - cnk_sql_floor(time, SQL_DAY));
}

static int64_t days_later(int64_t date, int64_t days, int sign) {
    return days < -INT32_MAX / 100 || days > INT32_MAX / 100 ? INT64_MAX : date + sign * days * SQL_DAY;
}

static void move_date(sql_call *c) {
    give_time(c, days_later(cnk_sql_integer_at(c, first_of(c)), cnk_sql_integer_at(c, 1 - first_of(c)), sign_of(c)));
}

static void move_millis(sql_call *c) { cnk_sql_operate(c, (char)c->variant, SQL_TYPE_INTEGER, c->args[0], c->args[1]); }
static int64_t span_of(const sql_call *c) { return cnk_sql_integer_at(c, 0) - cnk_sql_integer_at(c, 1); }
static void give_span(sql_call *c, int64_t span) {
    give_interval(c, (sql_interval){0, span / SQL_DAY, span % SQL_DAY});
}
static void subtract_times(sql_call *c) { give_span(c, span_of(c)); }
static void subtract_clocks(sql_call *c) { give_interval(c, (sql_interval){0, 0, span_of(c)}); }
static void subtract_dates(sql_call *c) { c->result = cnk_sql_integer(span_of(c) / SQL_DAY); }
static void add_intervals(sql_call *c) {
    give_interval(c, cnk_sql_interval_add(interval_at(c, 0), interval_at(c, 1), c->variant));
}
static void negate(sql_call *c) {
    if (c->args[0].type == CNK_SQL_TEXT)
        cnk_sql_reject(c, "a time has no sign. Write -extract(epoch FROM x), or ORDER BY x DESC");
    else if (is_interval(c->args[0]))
        give_interval(c, cnk_sql_interval_add((sql_interval){0}, interval_at(c, 0), -1));
    else
        cnk_sql_operate(c, '-', SQL_TYPE_NUMBER, cnk_sql_integer(0), c->args[0]);
}

/* The variant is * or /. Either argument may be the interval, and an amount may be a number. */
static void scale(sql_call *c) {
    const size_t at = c->variant == '*' && is_interval(c->args[1]);
    const double by = cnk_sql_real_of(&c->args[1 - at]);
    sql_interval i = {.clock = INT64_MIN};
    if (c->args[0].type == CNK_SQL_TEXT || c->args[1].type == CNK_SQL_TEXT) {
        cnk_sql_reject(c, "a time cannot be multiplied or divided. Write extract(epoch FROM x) for its seconds");
    } else if (!is_interval(c->args[at])) {
        cnk_sql_operate(c, (char)c->variant, c->type < SQL_TYPE_NUMBER ? SQL_TYPE_NUMBER : c->type, c->args[0],
                        c->args[1]);
    } else if (c->variant == '*' || by != 0) {
        (void)cnk_sql_interval_scale(interval_at(c, at), c->variant == '*' ? by : 1, c->variant == '*' ? 1 : by, &i);
        give_interval(c, i);
    } else {
        cnk_sql_differs(c->shared, SQL_DIFFERS_ZERO_DIVISOR);
    }
}

static bool is_date(cnk_sql_value v) {
    sql_spelled_time t;
    return v.type == CNK_SQL_TEXT && cnk_sql_time_read(v.text, &t) && !t.has_clock;
}

static void give_iso(sql_call *c, int64_t time, sql_type type) {
    char text[SQL_TIME_BYTES];
    give_time(c, time);
    if (cnk_sql_ok(c->budget)) cnk_sql_room_add(&c->room, cnk_sql_time_text(time, type, true, text));
    cnk_sql_give_text(c);
}

static void refuse_amounts(sql_call *c, const cnk_sql_value *v, char sign) {
    char first[SQL_QUOTE_BYTES], second[SQL_QUOTE_BYTES];
    cnk_sql_reject(c, "%s %c %s has no meaning. To add seconds to a time, write x + n * INTERVAL '1 second'",
                   cnk_sql_datum_quote(v[0], first), sign, cnk_sql_datum_quote(v[1], second));
}

/* At least one is a time or an interval. A number beside them is milliseconds, but a small one moves a date by days. */
static void combine_times(sql_call *c, const cnk_sql_value *given, int sign) {
    const bool swaps = sign > 0 && (is_interval(given[0]) || (given[0].type != CNK_SQL_TEXT && !is_interval(given[1])));
    const cnk_sql_value time = given[swaps], other = given[!swaps];
    const bool is_days = is_date(time) && other.type == CNK_SQL_INTEGER && other.integer < SQL_EARLY_MS;
    int64_t a = 0, b = 0;
    if (is_interval(time) || (sign > 0 && !is_days && !is_interval(other)))
        refuse_amounts(c, given, sign > 0 ? '+' : '-');
    else if (!read_instant(c, time, &a))
        return;
    else if (is_interval(other))
        give_iso(c, cnk_sql_time_move(a, cnk_sql_interval_add((sql_interval){0}, cnk_sql_interval_of(&other), sign)),
                 SQL_TYPE_TIMESTAMPTZ);
    else if (is_days)
        give_iso(c, days_later(a, other.integer, sign), SQL_TYPE_DATE);
    else if (read_instant(c, other, &b) && is_date(time) && is_date(other))
        c->result = cnk_sql_integer((a - b) / SQL_DAY);
    else if (cnk_sql_ok(c->budget))
        give_span(c, a - b);
}

/* Only the values tell what a sum or a difference with fields is. The variant is the sign, or twice that if the first
 * argument has the type date, or three times if the second has. */
static void combine(sql_call *c) {
    char date[SQL_TIME_BYTES];
    cnk_sql_value v[2] = {c->args[0], c->args[1]};
    const int place = abs(c->variant) - 2;
    if (place >= 0) v[place] = cnk_sql_string(cnk_sql_time_text(v[place].integer, SQL_TYPE_DATE, true, date));
    if ((cnk_sql_is_number(&v[0]) && cnk_sql_is_number(&v[1])) ||
        (cnk_sql_datum_type(v[0]) == SQL_TYPE_NUMBER && cnk_sql_datum_type(v[1]) == SQL_TYPE_NUMBER))
        cnk_sql_operate(c, c->variant > 0 ? '+' : '-', SQL_TYPE_NUMBER, v[0], v[1]);
    else if (is_interval(v[0]) && is_interval(v[1]))
        give_interval(c, cnk_sql_interval_add(interval_at(c, 0), interval_at(c, 1), sign_of(c)));
    else
        combine_times(c, v, sign_of(c));
}

/* Subtracts part by part. A month that is borrowed has the days of the earlier time's month. */
static void age(sql_call *c) {
    const int64_t a = c->count > 1 ? cnk_sql_integer_at(c, 0) : cnk_sql_floor(c->budget->now_ms * 1000, SQL_DAY);
    const int64_t b = cnk_sql_integer_at(c, c->count > 1);
    const sql_calendar to = cnk_sql_calendar_of(a < b ? b : a), from = cnk_sql_calendar_of(a < b ? a : b);
    sql_interval i = {(to.year - from.year) * 12 + to.month - from.month, to.day - from.day, to.clock - from.clock};
    if (i.clock < 0) i = (sql_interval){i.months, i.days - 1, i.clock + SQL_DAY};
    if (i.days < 0) {
        i.days += cnk_date_days(from.year, from.month + 1, 1) - cnk_date_days(from.year, from.month, 1);
        i.months--;
    }
    give_interval(c, cnk_sql_interval_add((sql_interval){0}, i, a < b ? -1 : 1));
}

/* The variant has 1 for hours that become days, and 2 for days that become months. All parts get the same sign. */
static void justify(sql_call *c) {
    sql_interval i = interval_at(c, 0);
    if (c->variant == 3) i = (sql_interval){0, 0, cnk_sql_interval_length(i)};
    if (c->variant & 1)
        i = (sql_interval){i.months, (i.days * SQL_DAY + i.clock) / SQL_DAY, (i.days * SQL_DAY + i.clock) % SQL_DAY};
    if (c->variant & 2) i = (sql_interval){(i.months * 30 + i.days) / 30, (i.months * 30 + i.days) % 30, i.clock};
    give_interval(c, i);
}

/* ---- zones ---------------------------------------------------------------------------------------------------------- */

/* PostgreSQL reads an offset as west of Greenwich, and these four names as winter time all year. Nobody expects that. */
static bool is_clear_zone(sql_call *c, cnk_text name) {
    if (name.len > 0 && (name.p[0] == '+' || name.p[0] == '-'))
        return cnk_sql_reject(c,
                              "an offset as a zone's name is ambiguous. Write AT TIME ZONE INTERVAL '+02:00' for two "
                              "hours east, or a name like 'Europe/Berlin'. PostgreSQL reads the name '+02:00' as "
                              "INTERVAL '-02:00'");
    return !cnk_sql_is_among(name, "cet eet met wet") ||
           cnk_sql_reject(c, "this zone's summer time is ambiguous. Write a name like 'Europe/Berlin'");
}

static bool find_zone(sql_call *c, cnk_text name, cnk_arena *arena, const time_zone **ret) {
    char quoted[SQL_QUOTE_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_zone_load(name, arena, &why, ret);
    if (rc != CHRONIK_EINVAL) return cnk_sql_accept(c->budget, rc, &why);
    return cnk_sql_reject(c,
                          "there is no zone %s. Write a name with its capitals, like 'America/Los_Angeles'. Names need "
                          "the package tzdata on the broker",
                          cnk_sql_datum_quote(cnk_sql_string(name), quoted));
}

static void load_zone(sql_call *c, cnk_text name, struct sql_kept_zone *kept) {
    const time_zone *zone = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 0, 0);
    const cnk_text known = cnk_sql_is_among(name, "utc gmt z") ? cnk_text_of("UTC") : name;
    if (cnk_sql_work(c->budget, ZONE_LOAD_NS) && find_zone(c, known, &arena, &zone)) {
        const size_t size = sizeof *zone + zone->count * sizeof *zone->periods;
        cnk_sql_release(c->budget, kept->zone);
        kept->zone = cnk_sql_resize(c->budget, NULL, size);
        kept->name.len = 0;
        if (kept->zone && cnk_sql_buffer_add(c->budget, &kept->name, name.p, name.len)) memcpy(kept->zone, zone, size);
    }
    cnk_arena_free(&arena);
}

/* Returns the zone for a time, or NULL after an error. */
static const time_zone *zone_for(sql_call *c, cnk_text name, int64_t time) {
    sql_shared *s = c->shared;
    struct sql_kept_zone *kept = NULL;
    for (size_t i = 0; i < s->zones_loaded && i < SQL_ZONES_KEPT && !kept; i++)
        if (cnk_text_equal(name, (cnk_text){(const char *)s->zones[i].name.p, s->zones[i].name.len}))
            kept = &s->zones[i];
    if (!kept && is_clear_zone(c, name)) load_zone(c, name, kept = &s->zones[s->zones_loaded++ % SQL_ZONES_KEPT]);
    if (!kept || !cnk_sql_ok(c->budget)) return NULL;
    const int64_t end = cnk_date_days(ZONE_RULES_END, 1, 1) * SQL_DAY;
    if (time < end || kept->zone->periods[kept->zone->count - 1].from_ms < (end - 366 * SQL_DAY) / 1000)
        return kept->zone;
    cnk_sql_reject(c, "a zone's summer time is known only before the year %d. Leave later times out with WHERE or CASE",
                   ZONE_RULES_END);
    return NULL;
}

static int64_t offset_at(const time_zone *zone, int64_t time) {
    return cnk_zone_period(zone, cnk_sql_floor(time, 1000) / 1000)->offset_ms * 1000;
}

/* Of a local time that occurs twice, PostgreSQL takes the later one. */
static int64_t utc_of(const time_zone *zone, int64_t local) {
    const int64_t later = offset_at(zone, local + SQL_DAY), ms = cnk_sql_floor(local, 1000) / 1000;
    return offset_at(zone, local - later) == later ? local - later : local + (cnk_zone_utc(zone, ms) - ms) * 1000;
}

/* The variant is 1 for the way to the local time, and -1 for the way back. */
static void at_zone(sql_call *c) {
    const int64_t time = cnk_sql_integer_at(c, 1);
    const time_zone *zone = zone_for(c, cnk_sql_text_at(c, 0), time);
    if (zone) give_time(c, c->variant > 0 ? time + offset_at(zone, time) : utc_of(zone, time));
}

/* Takes the result of AT TIME ZONE, and the field that it has read. */
static void doubt_zone(sql_call *c) {
    const cnk_text text = cnk_sql_trimmed(cnk_sql_text_at(c, 1));
    size_t end = text.len;
    sql_spelled_time t;
    c->result = c->args[0];
    while (end > 0 && text.p[end - 1] && strchr("0123456789:.,", text.p[end - 1])) end--;
    if (end > 0 && strchr("Tt ", text.p[end - 1]) && isdigit(text.p[text.len - 1]) && cnk_sql_time_read(text, &t))
        cnk_sql_differs(c->shared, SQL_DIFFERS_LOCAL_TIME);
}

static void at_offset(sql_call *c) {
    const sql_interval i = interval_at(c, 0);
    if (i.months || i.days) cnk_sql_reject(c, "a zone's offset has no days or months. Write INTERVAL '+02:00'");
    give_time(c, cnk_sql_integer_at(c, 1) + c->variant * (i.clock / SQL_SECOND * SQL_SECOND));
}

/* ---- units and parts ------------------------------------------------------------------------------------------------ */

static void refuse_unit(sql_call *c, const char *of, const char *offered) {
    char quoted[SQL_QUOTE_BYTES];
    cnk_sql_reject(c, "%s is not a unit of %s. Write %s",
                   cnk_sql_datum_quote(cnk_sql_string(cnk_sql_text_at(c, 0)), quoted), of, offered);
}

static int64_t start_of(int64_t time, sql_unit unit) {
    const sql_interval one = cnk_sql_unit_length(unit);
    if (unit == SQL_WEEKS) return cnk_date_start(cnk_sql_floor(time, 1000) / 1000, 'w') * 1000;
    if (unit <= SQL_DAYS) return cnk_sql_floor(time, cnk_sql_interval_length(one));
    int64_t year, month, day;
    cnk_date_of_days(cnk_sql_floor(time, SQL_DAY) / SQL_DAY, &year, &month, &day);
    const int64_t origin = unit >= SQL_CENTURIES ? 12 : 0; /* a century begins with its year 1 */
    const int64_t months = cnk_sql_floor(year * 12 + month - 1 - origin, one.months) + origin;
    return cnk_date_days(months / 12, months % 12 + 1, 1) * SQL_DAY;
}

static void truncate_time(sql_call *c) {
    const sql_unit unit = cnk_sql_unit_find(cnk_sql_text_at(c, 0));
    const int64_t time = cnk_sql_integer_at(c, 1);
    const time_zone *zone = c->count > 2 ? zone_for(c, cnk_sql_text_at(c, 2), time) : NULL;
    if (unit == SQL_NO_UNIT) refuse_unit(c, "a time", "second, minute, hour, day, week, month, quarter or year");
    if (!cnk_sql_ok(c->budget)) return;
    const int64_t offset = offset_at(zone, time), start = start_of(time + offset, unit);
    give_time(c, zone && unit >= SQL_DAYS ? utc_of(zone, start) : start - offset);
}

static void truncate_interval(sql_call *c) {
    const sql_unit unit = cnk_sql_unit_find(cnk_sql_text_at(c, 0));
    const sql_interval i = interval_at(c, 1);
    if (unit == SQL_NO_UNIT || unit == SQL_WEEKS) {
        refuse_unit(c, "an interval", "second, minute, hour, day, month, quarter or year");
        return;
    }
    const sql_interval one = cnk_sql_unit_length(unit);
    give_interval(c, (sql_interval){one.months ? i.months / one.months * one.months : i.months, one.months ? 0 : i.days,
                                    one.clock ? i.clock / one.clock * one.clock : 0});
}

static void date_bin(sql_call *c) {
    const sql_interval stride = interval_at(c, 0);
    const int64_t origin = cnk_sql_integer_at(c, 2), length = cnk_sql_interval_length(stride);
    if (stride.months != 0 || length <= 0)
        cnk_sql_reject(c,
                       "date_bin() takes a positive interval without months. For months, write date_trunc('month', x)");
    else
        give_time(c, origin + cnk_sql_floor(cnk_sql_integer_at(c, 1) - origin, length));
}

static void give_scaled(sql_call *c, exact_int digits, int exponent) {
    const sql_decimal d = cnk_sql_decimal_shortest((sql_decimal){digits, exponent});
    if (d.exponent >= 0)
        cnk_sql_give_whole(c, d);
    else
        c->result = cnk_sql_real(cnk_sql_decimal_real(d));
}

static void give_clock_part(sql_call *c, sql_unit unit, int64_t clock) {
    if (unit <= SQL_SECONDS)
        give_scaled(c, clock % SQL_MINUTE, -3 * (int)unit);
    else
        c->result = cnk_sql_integer(unit == SQL_MINUTES ? clock / SQL_MINUTE % 60 : clock / SQL_HOUR);
}

static void part_of_interval(sql_call *c, sql_interval i) {
    const sql_unit unit = cnk_sql_unit_find(cnk_sql_text_at(c, 0));
    if (cnk_sql_is_among(cnk_sql_text_at(c, 0), "epoch")) /* a year has 365.25 days */
        give_scaled(
            c, (exact_int)cnk_sql_interval_length(i) + (exact_int)(i.months / 12) * (5 * SQL_DAY + 6 * SQL_HOUR), -6);
    else if (unit == SQL_NO_UNIT || unit == SQL_WEEKS)
        refuse_unit(c, "an interval", "epoch, second, minute, hour, day, month or year");
    else if (unit <= SQL_HOURS)
        give_clock_part(c, unit, i.clock);
    else
        c->result = cnk_sql_integer(unit == SQL_DAYS       ? i.days
                                    : unit == SQL_MONTHS   ? i.months % 12
                                    : unit == SQL_QUARTERS ? i.months % 12 / 3 + 1
                                                           : i.months / cnk_sql_unit_length(unit).months);
}

static void part_of_time(sql_call *c, int64_t time) {
    const cnk_text name = cnk_sql_text_at(c, 0);
    const sql_unit unit = cnk_sql_unit_find(name);
    const sql_calendar k = cnk_sql_calendar_of(time);
    const int64_t of_units[] = {
        k.day, k.iso_week, k.month, (k.month + 2) / 3, k.year, k.year / 10, (k.year + 99) / 100, (k.year + 999) / 1000};
    const struct {
        const char *names;
        int64_t value;
    } others[] = {{"dow", k.weekday % 7},
                  {"isodow", k.weekday},
                  {"doy", k.year_day},
                  {"isoyear", k.iso_year},
                  {"timezone timezone_hour timezone_minute", 0}};
    if (unit <= SQL_HOURS) give_clock_part(c, unit, k.clock);
    if (unit > SQL_HOURS && unit != SQL_NO_UNIT) c->result = cnk_sql_integer(of_units[unit - SQL_DAYS]);
    if (unit != SQL_NO_UNIT) return;
    if (cnk_sql_is_among(name, "epoch")) give_scaled(c, time, -6);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (cnk_sql_is_among(name, others[i].names)) c->result = cnk_sql_integer(others[i].value);
    if (c->result.type == CNK_SQL_NULL)
        refuse_unit(c, "a time",
                    "epoch, second, minute, hour, day, dow, isodow, doy, week, month, quarter, year or isoyear");
}

/* The variant is the type of the second argument. */
static void extract(sql_call *c) {
    int64_t time = cnk_sql_integer_at(c, 1);
    if (c->variant == SQL_TYPE_TIME && cnk_sql_unit_find(cnk_sql_text_at(c, 0)) > SQL_HOURS &&
        !cnk_sql_is_among(cnk_sql_text_at(c, 0), "epoch"))
        refuse_unit(c, "a time of day", "epoch, second, minute or hour");
    else if (c->variant == SQL_TYPE_TIME || is_interval(c->args[1]))
        part_of_interval(c, c->variant == SQL_TYPE_TIME ? (sql_interval){0, 0, time} : interval_at(c, 1));
    else if (c->variant != SQL_TYPE_AMOUNT || read_instant(c, c->args[1], &time))
        part_of_time(c, time);
}

/* ---- making times --------------------------------------------------------------------------------------------------- */

/* The variant is the result's type. */
static void now(sql_call *c) {
    const int64_t time = c->budget->now_ms * 1000, midnight = cnk_sql_floor(time, SQL_DAY);
    c->result = cnk_sql_integer(c->variant == SQL_TYPE_DATE   ? midnight
                                : c->variant == SQL_TYPE_TIME ? time - midnight
                                                              : time);
}

/* A day's number is far more often so small than a time in seconds. 0 stands for "never". */
static void warn_of_days(sql_call *c) {
    const double days_max = 100000; /* in the year 2243 */
    static const char text[] = "to_timestamp() takes seconds, and gave a time within two days of 1970-01-01. For a "
                               "number of days, write DATE '1970-01-01' + x.";
    const double n = cnk_sql_real_of(&c->args[0]);

    if (n != 0 && fabs(n) < days_max && n == trunc(n)) cnk_sql_warn(c->shared, text);
}

static void of_seconds(sql_call *c) {
    int64_t time = INT64_MAX;
    warn_of_days(c);
    if (!cnk_sql_time_of_number(&c->args[0], SQL_SECOND, &time))
        cnk_sql_reject(c, "to_timestamp() takes seconds, and these lie beyond the year 9999. For milliseconds, write "
                          "CAST(x AS timestamptz)");
    give_time(c, time);
}

static bool make_clock(const sql_call *c, size_t at, int64_t *ret) {
    const int64_t hour = cnk_sql_integer_at(c, at), minute = cnk_sql_integer_at(c, at + 1);
    const double second = cnk_sql_real_of(&c->args[at + 2]);
    if (hour < 0 || hour > 24 || minute < 0 || minute > 59 || !(second >= 0 && second <= 60)) return false;
    *ret = hour * SQL_HOUR + minute * SQL_MINUTE + (int64_t)rint(second * 1e6);
    return *ret <= SQL_DAY;
}

/* The variant has 1 for a date, and 2 for a clock behind it. A zone may follow. */
static void make_time(sql_call *c) {
    int64_t date = 0, clock = 0;
    if ((c->variant & 1 &&
         !cnk_sql_date_make(cnk_sql_integer_at(c, 0), cnk_sql_integer_at(c, 1), cnk_sql_integer_at(c, 2), &date)) ||
        (c->variant & 2 && !make_clock(c, c->variant & 1 ? 3 : 0, &clock)))
        cnk_sql_reject(c,
                       "there is no such day or time of day. Check the order: year, month, day, hour, minute, second");
    const time_zone *zone = c->count > 6 ? zone_for(c, cnk_sql_text_at(c, 6), date) : NULL;
    give_time(c, utc_of(zone, date + clock));
}

static void make_interval(sql_call *c) {
    static const sql_unit units[] = {SQL_YEARS, SQL_MONTHS, SQL_WEEKS, SQL_DAYS, SQL_HOURS, SQL_MINUTES, SQL_SECONDS};
    sql_interval sum = {0}, part;
    for (size_t i = 0; i < c->count && cnk_sql_interval_is_valid(sum); i++)
        sum = cnk_sql_interval_scale(cnk_sql_unit_length(units[i]), cnk_sql_real_of(&c->args[i]), 1, &part)
                  ? cnk_sql_interval_add(sum, part, 1)
                  : (sql_interval){.clock = INT64_MIN};
    give_interval(c, sum);
}

enum { FAILS = SQL_CAN_FAIL };
#define DATE "DATE '2026-12-24'"
#define STAMP "TIMESTAMP '2026-12-24 18:30'"
#define INSTANT "TIMESTAMPTZ '2026-12-24 18:30Z'"

/* clang-format off */
static const sql_function rows[] = {
    {"+", "timestamptz, interval -> timestamptz", move_time, 1, FAILS, INSTANT " + INTERVAL '1 hour'", "2026-12-24T19:30:00Z", NULL},
    {"+", "interval, timestamptz -> timestamptz", move_time, SWAPPED, FAILS, "INTERVAL '1 day' + " INSTANT, "2026-12-25T18:30:00Z", NULL},
    {"+", "timestamp, interval -> timestamp", move_time, 1, FAILS, DATE " + INTERVAL '1 month'", "2027-01-24T00:00:00", NULL},
    {"+", "interval, timestamp -> timestamp", move_time, SWAPPED, FAILS, "INTERVAL '1 day' + " STAMP, "2026-12-25T18:30:00", NULL},
    {"+", "date, integer -> date", move_date, 1, FAILS, DATE " + 7", "2026-12-31", NULL},
    {"+", "integer, date -> date", move_date, SWAPPED, FAILS, "7 + " DATE, "2026-12-31", NULL},
    {"+", "time, interval -> time", move_clock, 1, 0, "TIME '23:30' + INTERVAL '1 hour'", "00:30:00", NULL},
    {"+", "interval, time -> time", move_clock, SWAPPED, 0, "INTERVAL '1 hour' + TIME '18:30'", "19:30:00", NULL},
    {"+", "interval, interval -> interval", add_intervals, 1, FAILS, "INTERVAL '1 day' + INTERVAL '2h'", "1 day 02:00:00", NULL},
    {"+", "millis, integer -> millis", move_millis, '+', FAILS, "millis('1980-01-01') + 1", "315532800001", NULL},
    {"+", "field, amount -> amount", combine, 1, FAILS, "sent + (paid - sent)", "2026-12-25T20:30:00Z", NULL},
    {"+", "amount, field -> amount", combine, 1, FAILS, "(x - x) + x", "4", NULL},
    {"+", "millis, amount -> amount", combine, 1, FAILS, "_timestamp + (paid - sent)", "2026-12-25T20:30:01Z", NULL},
    {"+", "amount, millis -> amount", combine, 1, FAILS, "(x - x) + _timestamp", "1798137001000", NULL},
    {"+", "date, amount -> amount", combine, 2, FAILS, DATE " + (due - due)", "2026-12-24", NULL},
    {"-", "timestamptz, interval -> timestamptz", move_time, -1, FAILS, INSTANT " - INTERVAL '1 hour'", "2026-12-24T17:30:00Z", NULL},
    {"-", "timestamp, interval -> timestamp", move_time, -1, FAILS, STAMP " - INTERVAL '1 week'", "2026-12-17T18:30:00", NULL},
    {"-", "date, integer -> date", move_date, -1, FAILS, DATE " - 7", "2026-12-17", NULL},
    {"-", "date, date -> integer", subtract_dates, 0, 0, DATE " - DATE '2026-12-01'", "23", NULL},
    {"-", "timestamptz, timestamptz -> interval", subtract_times, 0, 0, INSTANT " - '2026-12-23'", "1 day 18:30:00", NULL},
    {"-", "timestamp, timestamp -> interval", subtract_times, 0, 0, STAMP " - " DATE, "18:30:00", NULL},
    {"-", "time, interval -> time", move_clock, -1, 0, "TIME '18:30' - INTERVAL '1 hour'", "17:30:00", NULL},
    {"-", "time, time -> interval", subtract_clocks, 0, 0, "TIME '18:30' - TIME '08:00'", "10:30:00", NULL},
    {"-", "interval, interval -> interval", add_intervals, -1, FAILS, "INTERVAL '1 day' - INTERVAL '2h'", "1 day -02:00:00", NULL},
    {"-", "interval -> interval", negate, 0, 0, "-INTERVAL '2 days'", "-2 days", NULL},
    {"-", "amount -> amount", negate, 0, FAILS, "-(paid - sent)", "-1 days -02:00:00", NULL},
    {"-", "millis, integer -> millis", move_millis, '-', FAILS, "millis('1980-01-01') - 1", "315532799999", NULL},
    {"-", "millis, millis -> integer", move_millis, '-', FAILS, "ago('1s') - ago('3s')", "00:00:02", NULL},
    {"-", "field, field -> amount", combine, -1, FAILS, "paid - sent", "1 day 02:00:00", NULL},
    {"-", "millis, field -> amount", combine, -1, FAILS, "_timestamp - sent", "00:00:01", NULL},
    {"-", "field, millis -> amount", combine, -1, FAILS, "paid - _timestamp", "1 day 01:59:59", NULL},
    {"-", "date, field -> amount", combine, -2, FAILS, DATE " - due", "-7", NULL},
    {"-", "field, date -> amount", combine, -3, FAILS, "due - " DATE, "7", NULL},
    {"*", "interval, float -> interval", scale, '*', FAILS, "INTERVAL '1 day' * 1.5", "1 day 12:00:00", NULL},
    {"*", "float, interval -> interval", scale, '*', FAILS, "90 * INTERVAL '1 second'", "00:01:30", NULL},
    {"*", "amount, numeric -> amount", scale, '*', FAILS, "(paid - sent) * 2", "2 days 04:00:00", NULL},
    {"*", "numeric, amount -> amount", scale, '*', FAILS, "2 * (paid - sent)", "2 days 04:00:00", NULL},
    {"/", "interval, float -> interval", scale, '/', FAILS, "INTERVAL '1 hour' / 4", "00:15:00", NULL},
    {"/", "amount, numeric -> amount", scale, '/', FAILS, "(paid - sent) / 2", "13:00:00", NULL},
    {"now transaction_timestamp statement_timestamp", "-> timestamptz", now, SQL_TYPE_TIMESTAMPTZ, 0, "now() > ago('1s')", "true", NULL},
    {"localtimestamp", "-> timestamp", now, SQL_TYPE_TIMESTAMP, 0, "localtimestamp = now()", "true", NULL},
    {"current_date", "-> date", now, SQL_TYPE_DATE, 0, "current_date = now()::date", "true", NULL},
    {"localtime", "-> time", now, SQL_TYPE_TIME, 0, "localtime() = now()::time", "true", NULL},
    {"date_trunc", "text, timestamptz, text? -> timestamptz", truncate_time, 0, FAILS, "date_trunc('day', " INSTANT ", 'Europe/Berlin')", "2026-12-23T23:00:00Z", NULL},
    {"date_trunc", "text, date -> timestamptz", truncate_time, 0, FAILS, "date_trunc('week', " DATE ")", "2026-12-21T00:00:00Z", NULL},
    {"date_trunc", "text, timestamp -> timestamp", truncate_time, 0, FAILS, "date_trunc('month', " STAMP ")", "2026-12-01T00:00:00", NULL},
    {"date_trunc", "text, interval -> interval", truncate_interval, 0, FAILS, "date_trunc('hour', INTERVAL '90m')", "01:00:00", NULL},
    {"date_bin", "interval, timestamptz, timestamptz -> timestamptz", date_bin, 0, FAILS, "date_bin('4h', " INSTANT ", '2000-01-01')", "2026-12-24T16:00:00Z", NULL},
    {"date_bin", "interval, timestamp, timestamp -> timestamp", date_bin, 0, FAILS, "date_bin('20m', " STAMP ", '2000-01-01')", "2026-12-24T18:20:00", NULL},
    {"extract date_part", "text, timestamptz -> decimal", extract, SQL_TYPE_TIMESTAMPTZ, FAILS, "extract(isodow FROM " DATE ")", "4", NULL},
    {"extract date_part", "text, time -> decimal", extract, SQL_TYPE_TIME, FAILS, "date_part('hour', TIME '18:30')", "18", NULL},
    {"extract date_part", "text, interval -> decimal", extract, SQL_TYPE_INTERVAL, FAILS, "extract(epoch FROM INTERVAL '1h')", "3600", NULL},
    {"extract date_part", "text, amount -> decimal", extract, SQL_TYPE_AMOUNT, FAILS, "extract(epoch FROM paid - sent)", "93600", NULL},
    {"timezone", "text, timestamptz -> timestamp", at_zone, 1, FAILS, INSTANT " AT TIME ZONE 'Asia/Tokyo'", "2026-12-25T03:30:00", NULL},
    {"timezone", "text, date -> timestamp", at_zone, 1, FAILS, DATE " AT TIME ZONE 'Asia/Tokyo'", "2026-12-24T09:00:00", NULL},
    {"timezone", "text, timestamp -> timestamptz", at_zone, -1, FAILS, STAMP " AT TIME ZONE 'Asia/Tokyo'", "2026-12-24T09:30:00Z", NULL},
    {"timezone", "interval, timestamptz -> timestamp", at_offset, 1, FAILS, INSTANT " AT TIME ZONE INTERVAL '+02:00'", "2026-12-24T20:30:00", NULL},
    {"timezone", "interval, date -> timestamp", at_offset, 1, FAILS, DATE " AT TIME ZONE INTERVAL '+02:00'", "2026-12-24T02:00:00", NULL},
    {"timezone", "interval, timestamp -> timestamptz", at_offset, -1, FAILS, STAMP " AT TIME ZONE INTERVAL '+02:00'", "2026-12-24T16:30:00Z", NULL},
    {" zoned", "all, any -> all", doubt_zone, 0, SQL_INTERNAL, "at AT TIME ZONE 'UTC'", NULL, NULL},
    {"to_timestamp", "float -> timestamptz", of_seconds, 0, FAILS, "to_timestamp(1798137000)", "2026-12-24T18:30:00Z", NULL},
    {"make_date", "integer, integer, integer -> date", make_time, 1, FAILS, "make_date(2026, 12, 24)", "2026-12-24", NULL},
    {"make_time", "integer, integer, float -> time", make_time, 2, FAILS, "make_time(18, 30, 0.5)", "18:30:00.5", NULL},
    {"make_timestamp", "integer, integer, integer, integer, integer, float -> timestamp", make_time, 3, FAILS, "make_timestamp(2026, 12, 24, 18, 30, 0)", "2026-12-24T18:30:00", NULL},
    {"make_timestamptz", "integer, integer, integer, integer, integer, float, text? -> timestamptz", make_time, 3, FAILS, "make_timestamptz(2026, 12, 24, 18, 30, 0)", "2026-12-24T18:30:00Z", NULL},
    {"make_interval", "integer?, integer?, integer?, integer?, integer?, integer?, float? -> interval", make_interval, 0, FAILS, "make_interval(1, 2, 0, 3)", "1 year 2 mons 3 days", NULL},
    {"age", "timestamptz, timestamptz? -> interval", age, 0, 0, "age(" DATE ", '2000-01-31')", "26 years 10 mons 24 days", NULL},
    {"justify_hours", "interval -> interval", justify, 1, FAILS, "justify_hours('26h')", "1 day 02:00:00", NULL},
    {"justify_days", "interval -> interval", justify, 2, FAILS, "justify_days('35 days')", "1 mon 5 days", NULL},
    {"justify_interval", "interval -> interval", justify, 3, FAILS, "justify_interval('1 mon -1h')", "29 days 23:00:00", NULL},
};
/* clang-format on */

const sql_section cnk_sql_times = SQL_SECTION("Times and intervals", rows);
