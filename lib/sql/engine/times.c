/* search/match/date.h reads only milliseconds, and does not tell a text's offset. So the digits are read here. */
#include "sql/engine/times.h"

#include <math.h>
#include <stdio.h>

#include "platform/base/ascii.h"
#include "search/match/date.h"
#include "sql/engine/datum.h"
#include "sql/engine/decimal.h"

#define TIME_MIN (INT64_C(-719162) * SQL_DAY)
#define TIME_END (INT64_C(2932897) * SQL_DAY)

static const char usual_form[] = "0000-00-00T00:00:00";

bool cnk_sql_time_is_valid(int64_t time) { return time >= TIME_MIN && time < TIME_END; }

bool cnk_sql_date_make(int64_t year, int64_t month, int64_t day, int64_t *ret) {
    if (year < 1 || year > 9999 || month < 1 || month > 12 || day < 1) return false;
    const int64_t first = cnk_date_days(year, month, 1);
    if (day > 28 && day > cnk_date_days(year, month + 1, 1) - first) return false;
    *ret = (first + day - 1) * SQL_DAY;
    return true;
}

sql_calendar cnk_sql_calendar_of(int64_t time) {
    sql_calendar c = {.days = cnk_sql_floor(time, SQL_DAY) / SQL_DAY};
    int64_t month, day;
    c.clock = time - c.days * SQL_DAY;
    cnk_date_of_days(c.days, &c.year, &c.month, &c.day);
    c.weekday = (c.days % 7 + 10) % 7 + 1;
    c.year_day = c.days - cnk_date_days(c.year, 1, 1) + 1;
    const int64_t thursday = c.days + 4 - c.weekday; /* a week belongs to the year of its Thursday */
    cnk_date_of_days(thursday, &c.iso_year, &month, &day);
    c.iso_week = (thursday - cnk_date_days(c.iso_year, 1, 1)) / 7 + 1;
    return c;
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

static bool take(cnk_text *text, char wanted) {
    if (text->len == 0 || tolower(text->p[0]) != wanted) return false;
    *text = cnk_sql_behind(*text, 1);
    return true;
}

static bool take_number(cnk_text *text, size_t digits_min, size_t digits_max, int64_t *ret) {
    size_t len = 0;
    for (*ret = 0; len < text->len && len < digits_max && isdigit(text->p[len]); len++)
        *ret = *ret * 10 + (text->p[len] - '0');
    *text = cnk_sql_behind(*text, len);
    return len >= digits_min;
}

static cnk_text take_digits(cnk_text *text) {
    cnk_text digits = {text->p, 0};
    while (digits.len < text->len && isdigit(text->p[digits.len])) digits.len++;
    *text = cnk_sql_behind(*text, digits.len);
    return digits;
}

static bool take_clock(cnk_text *text, sql_spelled_time *t) {
    int64_t hour, minute, second = 0;
    if (!take_number(text, 1, 2, &hour) || !take(text, ':') || !take_number(text, 1, 2, &minute)) return false;
    if (take(text, ':')) {
        if (!take_number(text, 1, 2, &second)) return false;
        if (take(text, '.') || take(text, ',')) t->fraction = take_digits(text);
    }
    const cnk_text rest = cnk_sql_trimmed(*text);
    if (rest.len >= 2 && cnk_sql_is_among((cnk_text){rest.p, 2}, "am pm")) {
        if (hour > 12) return false;
        hour = hour % 12 + (tolower(rest.p[0]) == 'p' ? 12 : 0);
        *text = cnk_sql_behind(rest, 2);
    }
    const int64_t clock = hour * SQL_HOUR + minute * SQL_MINUTE + second * SQL_SECOND;
    t->local += clock;
    t->has_clock = true;
    return minute < 60 && second <= 60 && clock <= SQL_DAY;
}

static bool read_offset(cnk_text text, int64_t *ret) {
    int64_t ms = 0;
    text = cnk_sql_trimmed(text);
    if (text.len > 0 && !cnk_zone_read(text, &ms) && !cnk_sql_is_among(text, "z utc gmt")) return false;
    *ret = ms * 1000;
    return true;
}

static int64_t pair_at(const char *p) { return (p[0] - '0') * 10 + (p[1] - '0'); }

/* Reads the spelling that nearly all records have, without a branch for each digit. */
static bool read_usual(cnk_text text, sql_spelled_time *t) {
    const char *p = text.p;
    unsigned wrong = 0;
    if (text.len < sizeof usual_form - 1) return false;
#pragma GCC unroll 19
    for (size_t i = 0; i < sizeof usual_form - 1; i++)
        wrong |= (uint8_t)(p[i] - usual_form[i]) > (usual_form[i] == '0' ? 9 : 0);
    if (wrong || pair_at(p + 11) > 23 || pair_at(p + 14) > 59 || pair_at(p + 17) > 59 ||
        !cnk_sql_date_make(pair_at(p) * 100 + pair_at(p + 2), pair_at(p + 5), pair_at(p + 8), &t->date))
        return false;
    t->local = t->date + pair_at(p + 11) * SQL_HOUR + pair_at(p + 14) * SQL_MINUTE + pair_at(p + 17) * SQL_SECOND;
    t->has_clock = t->is_regular = true;
    text = cnk_sql_behind(text, sizeof usual_form - 1);
    if (take(&text, '.')) t->fraction = take_digits(&text);
    return text.len == 0 || (text.len == 1 && text.p[0] == 'Z') || read_offset(text, &t->offset);
}

bool cnk_sql_time_read(cnk_text text, sql_spelled_time *ret) {
    sql_spelled_time t = {0};
    int64_t year, month, day;
    *ret = t;
    if (read_usual(text, ret)) return true;
    text = cnk_sql_trimmed(text);
    if (!take_number(&text, 4, 4, &year) || !take(&text, '-') || !take_number(&text, 1, 2, &month) ||
        !take(&text, '-') || !take_number(&text, 1, 2, &day) || !cnk_sql_date_make(year, month, day, &t.date))
        return false;
    t.local = t.date;
    if (text.len > 0 &&
        (!(take(&text, 't') || take(&text, ' ')) || !take_clock(&text, &t) || !read_offset(text, &t.offset)))
        return false;
    *ret = t;
    return true;
}

/* The result has no fraction, since that would point into the copy. */
bool cnk_sql_time_read_leniently(cnk_text text, const int64_t *now_ms, sql_spelled_time *ret) {
    char copy[40];
    if (cnk_sql_time_read(text, ret)) return true;
    text = cnk_sql_trimmed(text);
    if (now_ms && cnk_sql_is_among(text, "now today yesterday tomorrow")) {
        const int64_t date = cnk_sql_floor(*now_ms * 1000, SQL_DAY) +
                             SQL_DAY * (cnk_sql_is_among(text, "tomorrow") - cnk_sql_is_among(text, "yesterday"));
        *ret = (sql_spelled_time){.date = date, .local = cnk_sql_is_among(text, "now") ? *now_ms * 1000 : date};
        return true;
    }
    if (cnk_sql_is_among(text, "epoch")) return cnk_sql_time_read(cnk_text_of("1970-01-01"), ret);
    if (text.len < 8 || text.len + 3 > sizeof copy || memchr(text.p, '.', text.len) || memchr(text.p, ',', text.len))
        return false;
    if (text.len == 8 && text.p[4] != '/')
        snprintf(copy, sizeof copy, "%.4s-%.2s-%.2s", text.p, text.p + 4, text.p + 6);
    else
        snprintf(copy, sizeof copy, "%.*s", (int)text.len, text.p);
    for (char *p = copy; (p = strchr(p, '/')) != NULL;) *p = '-';
    return cnk_sql_time_read(cnk_text_of(copy), ret);
}

bool cnk_sql_begins_time(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (i >= sizeof usual_form - 1 || (usual_form[i] == '0' ? !isdigit(text.p[i]) : text.p[i] != usual_form[i]))
            return false;
    return true;
}

bool cnk_sql_may_mean_time(cnk_text text) {
    size_t digits = 0, first = 0;
    for (size_t i = 0; i < text.len; i++) digits += isdigit(text.p[i]);
    if (digits < 4) return cnk_sql_is_among(text, "infinity -infinity");
    while (first < text.len && isdigit(text.p[first])) first++;
    if (first > 0) return (first == text.len || !isxdigit(text.p[first])) && !cnk_sql_begins_time(text);
    return cnk_sql_is_among((cnk_text){text.p, 3},
                            "jan feb mar apr may jun jul aug sep oct nov dec mon tue wed thu fri sat sun");
}

int64_t cnk_sql_time_local(const sql_spelled_time *t) {
    int64_t tenths = 0; /* of a microsecond */
    bool has_more = false;
    if (t->fraction.len == 0) return t->local;
    for (size_t i = 0; i < 7; i++) tenths = tenths * 10 + (i < t->fraction.len ? t->fraction.p[i] - '0' : 0);
    for (size_t i = 7; i < t->fraction.len; i++) has_more |= t->fraction.p[i] != '0';
    return t->local + (tenths + 4 + (has_more || tenths / 10 % 2)) / 10; /* a half goes to the even neighbour */
}

bool cnk_sql_clock_read(cnk_text text, int64_t *ret) {
    sql_spelled_time t = {0};
    text = cnk_sql_trimmed(text);
    if (!take_clock(&text, &t) || !read_offset(text, &t.offset) || cnk_sql_time_local(&t) > SQL_DAY) return false;
    *ret = cnk_sql_time_local(&t);
    return true;
}

bool cnk_sql_time_of_number(const cnk_sql_value *number, int64_t unit, int64_t *ret) {
    const double real = cnk_sql_real_of(number), whole = floor(real);
    if (!(fabs(real) * (double)unit < 1e18)) return false;
    const int64_t time = (int64_t)whole * unit + (int64_t)rint((real - whole) * (double)unit);
    if (!cnk_sql_time_is_valid(time)) return false;
    *ret = time;
    return true;
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

static char *put_number(char *to, int64_t n, int width, char behind) {
    for (int i = width; i-- > 0; n /= 10) to[i] = (char)('0' + n % 10);
    to[width] = behind;
    return to + width + 1;
}

cnk_text cnk_sql_time_text(int64_t time, sql_type type, bool as_iso, char room[SQL_TIME_BYTES]) {
    const int64_t midnight = type == SQL_TYPE_TIME ? 0 : cnk_sql_floor(time, SQL_DAY), clock = time - midnight;
    char *p = room;
    if (type != SQL_TYPE_TIME) {
        int64_t year, month, day;
        cnk_date_of_days(midnight / SQL_DAY, &year, &month, &day);
        p = put_number(put_number(put_number(p, year, year > 9999 ? 5 : 4, '-'), month, 2, '-'), day, 2,
                       as_iso ? 'T' : ' ');
    }
    if (type == SQL_TYPE_DATE) return (cnk_text){room, (size_t)(p - 1 - room)};
    p = put_number(put_number(p, clock / SQL_HOUR, 2, ':'), clock / SQL_MINUTE % 60, 2, ':');
    p = put_number(put_number(p, clock / SQL_SECOND % 60, 2, '.'), clock % SQL_SECOND, 6, 0) - 1;
    while (p[-1] == '0') p--;
    p -= p[-1] == '.';
    if (type == SQL_TYPE_TIMESTAMPTZ) p = stpcpy(p, as_iso ? "Z" : "+00");
    return (cnk_text){room, (size_t)(p - room)};
}
