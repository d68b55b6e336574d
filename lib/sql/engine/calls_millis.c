/* The functions on times that come from SQLite, and those on milliseconds. They give NULL for a value that is no time, and
 * warn. SQLite's own get their first argument through here, since they know neither milliseconds nor our types. */
#include "platform/base/ascii.h"
#include "sql/engine/call.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"

#define JULIAN_DAY_MAX 5373484.5
#define UNIX_SECONDS_MAX 253402300800.0

/* A checked statement fails. A pinned view warns, and has NULL for a value that is no time. */
static void doubt_value(sql_call *c, const char *rest) {
    char quoted[SQL_QUOTE_BYTES];
    if (c->budget->is_checked)
        cnk_sql_reject(c, "%s %s", cnk_sql_datum_quote(c->args[0], quoted), rest);
    else if (cnk_sql_would_warn(c->shared, (uintptr_t)rest))
        cnk_sql_warn_of(c->shared, (uintptr_t)rest, "The value %s %s", cnk_sql_datum_quote(c->args[0], quoted), rest);
}

static void doubt_no_time(sql_call *c) {
    doubt_value(c, "is not a time. For other spellings, write to_timestamp(x, 'DD.MM.YYYY').");
}

static void doubt_early(sql_call *c) {
    doubt_value(c, "is before 1973 as milliseconds. Write to_timestamp(x) for seconds, or millis(x) if that is meant.");
}

/* The variant is 1 if the call states the unit. */
static void millis(sql_call *c) {
    sql_spelled_time t;
    int64_t ms;
    const cnk_sql_value v =
        cnk_sql_is_long_fraction(&c->args[0]) ? cnk_sql_real(cnk_sql_real_of(&c->args[0])) : c->args[0];
    if (cnk_sql_value_time(&v, &ms))
        c->result = cnk_sql_integer(ms);
    else if (c->args[0].type == CNK_SQL_TEXT && cnk_sql_time_read(c->args[0].text, &t))
        c->result = cnk_sql_integer(cnk_sql_floor(cnk_sql_time_local(&t) - t.offset, 1000) / 1000);
    else
        doubt_no_time(c);
    if (!c->variant && cnk_sql_is_number(&v) && c->result.type != CNK_SQL_NULL && c->result.integer < SQL_EARLY_MS)
        doubt_early(c);
    if (c->result.type != CNK_SQL_NULL && c->result.integer >= SQL_LATE_MS)
        doubt_value(c, "is after 9999 as milliseconds. For microseconds, write x / 1000.");
}

static void ago(sql_call *c) {
    const int64_t now = c->budget->now_ms * 1000;
    c->result = cnk_sql_integer(
        cnk_sql_floor(
            cnk_sql_time_move(now, cnk_sql_interval_add((sql_interval){0}, cnk_sql_interval_of(&c->args[0]), -1)),
            1000) /
        1000);
}

/* Returns whether SQLite knows the modifier: a word of its own, an amount with a unit, or a time of day. */
static bool is_modifier(cnk_text text) {
    static const char *const phrases[] = {"start of day", "start of month", "start of year"};
    cnk_text unit = text;
    while (unit.len > 0 && unit.p[0] && strchr("+-.: 0123456789", unit.p[0])) unit = cnk_sql_behind(unit, 1);
    if (unit.len < text.len)
        return unit.len == 0
                   ? memchr(text.p, ':', text.len) != NULL
                   : unit.p[-1] == ' ' && cnk_sql_is_among(unit, "second seconds minute minutes hour hours day days "
                                                                 "month months year years");
    for (size_t i = 0; i < sizeof phrases / sizeof *phrases; i++)
        if (text.len == strlen(phrases[i]) && strncasecmp(text.p, phrases[i], text.len) == 0) return true;
    if (text.len == strlen("weekday 0") && strncasecmp(text.p, "weekday ", text.len - 1) == 0)
        return text.p[text.len - 1] >= '0' && text.p[text.len - 1] <= '6';
    return cnk_sql_is_among(text, "unixepoch julianday auto localtime utc");
}

/* SQLite rounds to milliseconds, which must not reach the next second. */
static void give_iso(sql_call *c, int64_t time) {
    char text[SQL_TIME_BYTES];
    const int64_t last = cnk_sql_floor(time, SQL_SECOND) + SQL_SECOND - 1000;
    if (time > last) time = last;
    cnk_sql_room_add(&c->room, cnk_sql_time_text(time, SQL_TYPE_TIMESTAMP, true, text));
    cnk_sql_give_text(c);
}

/* The usual spelling in UTC only loses its zone, which would change the meaning of the modifier 'utc'. */
static void moment_of_time(sql_call *c, cnk_text text, const sql_spelled_time *t) {
    enum { SECONDS_END = 19, PLACES_MAX = 6 };
    const bool is_late = t->fraction.len > 3 && memcmp(t->fraction.p, "999", 3) == 0;
    if (t->is_regular && t->offset == 0 && t->fraction.len <= PLACES_MAX && !is_late)
        c->result = cnk_sql_text(text.p, SECONDS_END + (t->fraction.len ? 1 + t->fraction.len : 0));
    else
        give_iso(c, cnk_sql_time_local(t) - t->offset);
}

/* To SQLite a number is a Julian day, or seconds before 'unixepoch'. A greater one is taken as milliseconds. */
static void moment_of_number(sql_call *c, cnk_sql_value number) {
    const double real = cnk_sql_real_of(&number);
    int64_t time;
    if (cnk_sql_is_among(cnk_sql_text_at(c, 1), "unixepoch auto")) {
        c->result = number;
        if (real >= UNIX_SECONDS_MAX)
            doubt_value(c, "is too great for seconds. Leave out 'unixepoch' for milliseconds.");
    } else if (c->type != SQL_TYPE_MILLIS && real >= 0 && real < JULIAN_DAY_MAX) {
        c->result = number;
    } else if (cnk_sql_time_of_number(&number, 1000, &time)) {
        give_iso(c, time);
        if (c->type != SQL_TYPE_MILLIS && real < (double)SQL_EARLY_MS) doubt_early(c);
    } else {
        doubt_no_time(c);
    }
}

/* Gives the first argument as SQLite reads it, and checks the modifiers behind it. */
static void moment(sql_call *c) {
    char quoted[SQL_QUOTE_BYTES];
    cnk_sql_value v = c->args[0];
    sql_spelled_time t;
    bool is_rounded;
    for (size_t i = 1; i < c->count; i++)
        if (!is_modifier(cnk_sql_text_at(c, i)))
            cnk_sql_reject(c,
                           "%s is not a modifier like '+1 day' or 'start of month'. For a zone, write x AT TIME ZONE "
                           "'Europe/Berlin'",
                           cnk_sql_datum_quote(cnk_sql_string(cnk_sql_text_at(c, i)), quoted));
    if (cnk_sql_is_instant(c->type)) {
        give_iso(c, v.integer);
        return;
    }
    (void)cnk_sql_show(c->budget, c->type, &v, &c->shared->keys[0]);
    if (!cnk_sql_is_number(&v) && cnk_sql_time_read(v.text, &t) && cnk_sql_time_is_valid(t.local - t.offset))
        moment_of_time(c, v.text, &t);
    else if (cnk_sql_is_number(&v) || cnk_sql_number_read(v.text, &v, &is_rounded))
        moment_of_number(c, v);
    else if (cnk_sql_is_among(v.text, "now") || cnk_sql_clock_read(v.text, &t.local))
        c->result = v;
    else
        doubt_no_time(c);
}

/* Takes the result of SQLite's unixepoch(). */
static void date(sql_call *c) {
    int64_t time;
    if (cnk_sql_time_of_number(&c->args[0], SQL_SECOND, &time))
        c->result = cnk_sql_integer(cnk_sql_floor(time, SQL_DAY));
    else
        doubt_value(c, "as seconds is not within the years 1 to 9999.");
}

/* Takes the format of strftime(). Later versions of SQLite know more letters, and earlier ones give NULL for these. */
static void check_format(sql_call *c) {
    const cnk_text format = cnk_sql_text_at(c, 0);
    for (size_t i = 0; i < format.len; i++)
        if (format.p[i] == '%' && (++i == format.len || !format.p[i] || !strchr("dfHjJmMsSwWY%", format.p[i])))
            cnk_sql_reject(c, "strftime() knows %%Y %%m %%d %%H %%M %%S %%f %%j %%J %%s %%w and %%W. For more, write "
                              "to_char(x, 'Mon YYYY')");
    if (!memchr(format.p, '%', format.len) && cnk_sql_time_read(format, &(sql_spelled_time){0}))
        cnk_sql_reject(c, "strftime() takes the format first: strftime('%%Y', x)");
    c->result = c->args[0];
}

enum { FAILS = SQL_CAN_FAIL };

/* clang-format off */
static const sql_function rows[] = {
    {" date", "integer -> date", date, 0, SQL_INTERNAL, "date(x)", NULL, NULL},
    {" format", "text -> text", check_format, 0, SQL_INTERNAL, "strftime(format, x)", NULL, NULL},
    {"ago", "text -> millis", NULL, 0, FAILS, "ago('1h') = now() - INTERVAL '1 hour'", "true", "ago($1)"},
    {"ago", "interval -> millis", ago, 0, 0, "ago(INTERVAL '1 hour') = ago('1h')", "true", NULL},
    {"millis", "any -> millis", millis, 1, FAILS, "millis('2026-12-24T18:30:00Z')", "1798137000000", NULL},
    {"iso", "any -> any", millis, 0, FAILS, "iso(1798137000000)", "2026-12-24T18:30:00.000Z", "iso(f($0,$1))"},
    {"iso", "millis -> any", NULL, 0, 0, "iso(millis('2026-12-24'))", "2026-12-24T00:00:00.000Z", "iso($1)"},
    {"current_timestamp", "-> any", NULL, 0, 0, "current_timestamp <= now()", "true", "current_timestamp"},
    {"current_time", "-> any", NULL, 0, 0, "current_time = time('now')", "true", "current_time"},
    {"date", "-> date", date, 0, 0, "date() = current_date", "true", "f($0,unixepoch())"},
    {"date", "all -> date", moment, 0, FAILS, "date('2026-12-24T18:30:00Z')", "2026-12-24", "f(${date},unixepoch(f($0,$1)))"},
    {"date", "all, text, text* -> date", moment, 0, FAILS, "date('2026-12-24', '+1 day')", "2026-12-25", "f(${date},unixepoch(f($0,$1+),$2+))"},
    {"time", "-> text", NULL, 0, 0, "time() = time('now')", "true", "time()"},
    {"time", "all -> text", moment, 0, FAILS, "time('2026-12-24T18:30:00Z')", "18:30:00", "time(f($0,$1))"},
    {"time", "all, text, text* -> text", moment, 0, FAILS, "time('18:30', '+1 hour')", "19:30:00", "time(f($0,$1+),$2+)"},
    {"datetime", "-> any", NULL, 0, 0, "datetime() = current_timestamp", "true", "datetime()"},
    {"datetime", "all -> any", moment, 0, FAILS, "datetime(1798137000000)", "2026-12-24 18:30:00", "datetime(f($0,$1))"},
    {"datetime", "all, text, text* -> any", moment, 0, FAILS, "datetime(1798137000, 'unixepoch')", "2026-12-24 18:30:00", "datetime(f($0,$1+),$2+)"},
    {"julianday", "-> float", NULL, 0, 0, "julianday() = julianday('now')", "true", "julianday()"},
    {"julianday", "all -> float", moment, 0, FAILS, "julianday('2026-12-24')", "2461398.5", "julianday(f($0,$1))"},
    {"julianday", "all, text, text* -> float", moment, 0, FAILS, "julianday('2026-12-24', '+1 day')", "2461399.5", "julianday(f($0,$1+),$2+)"},
    {"unixepoch", "-> integer", NULL, 0, 0, "unixepoch() = unixepoch('now')", "true", "unixepoch()"},
    {"unixepoch", "all -> integer", moment, 0, FAILS, "unixepoch('2026-12-24 18:30')", "1798137000", "unixepoch(f($0,$1))"},
    {"unixepoch", "all, text, text* -> integer", moment, 0, FAILS, "unixepoch('1970-01-01', '+1 day')", "86400", "unixepoch(f($0,$1+),$2+)"},
    {"strftime", "text -> text", check_format, 0, FAILS, "strftime('%Y') = strftime('%Y', 'now')", "true", "strftime(f($0,$1))"},
    {"strftime", "text, all -> text", moment, 0, FAILS, "strftime('%m/%Y', '2026-12-24')", "12/2026", "strftime(f(${format},$1),f($0,$2))"},
    {"strftime", "text, all, text, text* -> text", moment, 0, FAILS, "strftime('%d', '2026-12-24', '+1 day')", "25", "strftime(f(${format},$1),f($0,$2+),$3+)"},
};
/* clang-format on */

const sql_section cnk_sql_millis = SQL_SECTION("Milliseconds, and SQLite's times", rows);
