#include "sql/engine/interval.h"

#include <inttypes.h>
#include <math.h>

#include "platform/base/ascii.h"
#include "platform/base/put.h"
#include "search/match/date.h"

#define PART_MAX INT64_C(2900000000000000000) /* microseconds */
enum { MONTH_DAYS = 30, PACKED_BYTES = 17, TEXT_BYTES_MAX = 256 };

static const struct {
    const char *names;
    sql_interval length;
} units[SQL_NO_UNIT] = {
    {"us usec usecs microsecond microseconds", {0, 0, 1}},
    {"ms msec msecs millisecond milliseconds", {0, 0, 1000}},
    {"s sec secs second seconds", {0, 0, SQL_SECOND}},
    {"m min mins minute minutes", {0, 0, SQL_MINUTE}},
    {"h hr hrs hour hours", {0, 0, SQL_HOUR}},
    {"d day days", {0, 1, 0}},
    {"w week weeks", {0, 7, 0}},
    {"mon mons month months", {1, 0, 0}},
    {"qtr quarter quarters", {3, 0, 0}},
    {"y yr yrs year years", {12, 0, 0}},
    {"dec decs decade decades", {120, 0, 0}},
    {"c cent century centuries", {1200, 0, 0}},
    {"mil mils millennium millennia", {12000, 0, 0}},
};

sql_unit cnk_sql_unit_find(cnk_text name) {
    sql_unit unit = 0;
    while (unit < SQL_NO_UNIT && !cnk_sql_is_among(name, units[unit].names)) unit++;
    return unit;
}

sql_interval cnk_sql_unit_length(sql_unit unit) { return units[unit].length; }

/* ---- computing ------------------------------------------------------------------------------------------------------ */

bool cnk_sql_interval_is_valid(sql_interval i) {
    return imaxabs(i.months) <= PART_MAX / SQL_DAY / MONTH_DAYS && imaxabs(i.days) <= PART_MAX / SQL_DAY &&
           i.clock >= -PART_MAX && i.clock <= PART_MAX;
}

int64_t cnk_sql_interval_length(sql_interval i) { return (i.months * MONTH_DAYS + i.days) * SQL_DAY + i.clock; }

sql_interval cnk_sql_interval_add(sql_interval a, sql_interval b, int sign) {
    return (sql_interval){a.months + sign * b.months, a.days + sign * b.days, a.clock + sign * b.clock};
}

/* Removes the error of a double, so that a third of three months leaves no rest. */
static double tidy(double real) { return rint(real * 1e6) / 1e6; }

bool cnk_sql_interval_scale(sql_interval i, double factor, double divisor, sql_interval *ret) {
    const double months = (double)i.months * factor / divisor, days = (double)i.days * factor / divisor;
    const double clock = (double)i.clock * factor / divisor;
    if (!(fabs(months) < 1e9 && fabs(days) < 1e9 && fabs(clock) < 4e18)) return false;
    const double more_days = tidy((months - trunc(months)) * (double)MONTH_DAYS);
    const double seconds = tidy((days - trunc(days) + more_days - trunc(more_days)) * 86400);
    const double carried = trunc(seconds / 86400);
    *ret = (sql_interval){(int64_t)months, (int64_t)days + (int64_t)more_days + (int64_t)carried,
                          (int64_t)rint(clock + (seconds - carried * 86400) * 1e6)};
    return cnk_sql_interval_is_valid(*ret);
}

int64_t cnk_sql_time_move(int64_t time, sql_interval i) {
    const int64_t midnight = cnk_sql_floor(time, SQL_DAY);
    if (i.months) time += cnk_date_move(midnight / 1000, 'M', i.months) * 1000 - midnight;
    return time + i.days * SQL_DAY + i.clock;
}

sql_interval cnk_sql_interval_of(const cnk_sql_value *v) {
    if (v->type != CNK_SQL_BLOB || v->text.len != PACKED_BYTES) return (sql_interval){0};
    const char *p = v->text.p;
    const sql_interval i = {(int32_t)cnk_load_le32(p + 1), (int32_t)cnk_load_le32(p + 5),
                            (int64_t)cnk_load_le64(p + 9)};
    return cnk_sql_interval_is_valid(i) ? i : (sql_interval){0};
}

cnk_sql_value cnk_sql_interval_value(sql_interval i, sql_room *room) {
    char *p = cnk_sql_room_take(room, PACKED_BYTES);
    cnk_writer to;
    if (!p) return (cnk_sql_value){0};
    cnk_writer_fixed(&to, p, PACKED_BYTES);
    cnk_write_u8(&to, SQL_TAG_INTERVAL);
    cnk_write_le32(&to, (uint32_t)i.months);
    cnk_write_le32(&to, (uint32_t)i.days);
    cnk_write_le64(&to, (uint64_t)i.clock);
    return cnk_sql_blob((cnk_text){p, PACKED_BYTES});
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

typedef struct amount {
    int sign;
    int64_t whole;
    double fraction;
} amount;

static void skip_blanks(const char **p) {
    while (isspace(**p) || **p == ',') ++*p;
}

static bool take_amount(const char **p, amount *ret) {
    amount a = {.sign = **p == '-' ? -1 : 1};
    int digits = 0;
    if (**p == '-' || **p == '+') ++*p;
    for (skip_blanks(p); isdigit(**p) && digits < 18; ++*p, digits++) a.whole = a.whole * 10 + (**p - '0');
    if (isdigit(**p)) return false;
    if (**p == '.') {
        double numerator = 0, denominator = 1;
        for (++*p; isdigit(**p); ++*p, digits++) {
            numerator = numerator * 10 + (**p - '0');
            denominator *= 10;
        }
        a.fraction = numerator / denominator;
    }
    *ret = a;
    return digits > 0;
}

/* A fraction of a year is rounded to months. */
static bool add_amount(sql_interval *sum, amount a, sql_unit unit) {
    if (unit == SQL_NO_UNIT) return false;
    const sql_interval one = units[unit].length;
    sql_interval part = {(int64_t)rint(a.fraction * (double)one.months), 0, 0};
    if (a.whole > PART_MAX / cnk_sql_interval_length(one) ||
        (unit < SQL_YEARS && !cnk_sql_interval_scale(one, a.fraction, 1, &part)))
        return false;
    part = cnk_sql_interval_add(part, (sql_interval){one.months * a.whole, one.days * a.whole, one.clock * a.whole}, 1);
    *sum = cnk_sql_interval_add(*sum, part, a.sign);
    return cnk_sql_interval_is_valid(*sum);
}

/* Reads what follows the hours of 1:30 or 1:30:15.5. In 1:30.5 the first number counts minutes. */
static bool take_clock(const char **p, amount first, sql_interval *sum) {
    amount parts[3] = {first};
    int count = 1;
    for (; count < 3 && **p == ':' && isdigit((*p)[1]); count++) {
        ++*p;
        if (!take_amount(p, &parts[count]) || parts[count].whole > 59 || parts[count - 1].fraction != 0) return false;
        parts[count].sign = first.sign;
    }
    const int greatest = count == 2 && parts[1].fraction != 0 ? SQL_MINUTES : SQL_HOURS;
    for (int i = 0; i < count; i++)
        if (!add_amount(sum, parts[i], (sql_unit)(greatest - i))) return false;
    return count > 1;
}

/* Reads what follows the years of 1-6. */
static bool take_months(const char **p, amount years, sql_interval *sum) {
    amount months;
    ++*p;
    if (!take_amount(p, &months) || months.whole > 11 || months.fraction != 0 || (**p && !isspace(**p))) return false;
    months.sign = years.sign;
    skip_blanks(p);
    return add_amount(sum, years, SQL_YEARS) && add_amount(sum, months, SQL_MONTHS);
}

static cnk_text take_word(const char **p) {
    cnk_text word = {*p, 0};
    for (; isalpha(**p); ++*p) word.len++;
    skip_blanks(p);
    return word;
}

static bool read_words(const char *p, sql_interval *sum) {
    p += *p == '@';
    skip_blanks(&p);
    do {
        amount a;
        if (!take_amount(&p, &a)) return false;
        if (*p == '-' && isdigit(p[1]) && a.fraction == 0) {
            if (!take_months(&p, a, sum)) return false;
            continue;
        }
        if (*p == ':') {
            if (!take_clock(&p, a, sum)) return false;
            skip_blanks(&p);
            continue;
        }
        skip_blanks(&p);
        const cnk_text word = take_word(&p);
        const bool before_clock = p[strspn(p, "+-0123456789")] == ':';
        const sql_unit unit = word.len       ? cnk_sql_unit_find(word)
                              : !*p          ? SQL_SECONDS
                              : before_clock ? SQL_DAYS
                                             : SQL_NO_UNIT;
        if (!add_amount(sum, a, unit)) return false;
    } while (*p && strcasecmp(p, "ago") != 0);
    if (*p) *sum = cnk_sql_interval_add((sql_interval){0}, *sum, -1);
    return true;
}

/* Reads what follows the P of ISO 8601. An M means months before the T, and minutes behind it. */
static bool read_iso(const char *p, sql_interval *sum) {
    bool in_clock = false;
    do {
        amount a;
        in_clock |= *p == 'T';
        p += *p == 'T';
        if (!take_amount(&p, &a) || !*p || !strchr(in_clock ? "HMS" : "YMWD", *p) ||
            !add_amount(sum, a, *p == 'M' && !in_clock ? SQL_MONTHS : cnk_sql_unit_find((cnk_text){p, 1})))
            return false;
    } while (*++p);
    return true;
}

bool cnk_sql_interval_read(cnk_text text, sql_interval *ret) {
    char copy[TEXT_BYTES_MAX] = "";
    sql_interval sum = {0};
    text = cnk_sql_trimmed(text);
    if (text.len == 0 || text.len >= sizeof copy || memchr(text.p, 0, text.len)) return false;
    memcpy(copy, text.p, text.len);
    if (!(copy[0] == 'P' ? read_iso(copy + 1, &sum) : read_words(copy, &sum))) return false;
    *ret = sum;
    return true;
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

cnk_text cnk_sql_interval_text(sql_interval i, char room[SQL_TIME_BYTES]) {
    static const char *const names[] = {"year", "mon", "day"};
    const int64_t parts[] = {i.months / 12, i.months % 12, i.days}, clock = imaxabs(i.clock);
    const char *plus = ""; /* behind a negative part, a positive one shows its sign */
    char minutes[SQL_TIME_BYTES];
    cnk_writer to;
    cnk_writer_fixed(&to, room, SQL_TIME_BYTES);
    for (size_t k = 0; k < 3; k++) {
        if (parts[k] == 0) continue;
        cnk_putf(&to, "%s%s%" PRId64 " %s%s", to.len ? " " : "", parts[k] > 0 ? plus : "", parts[k], names[k],
                 parts[k] == 1 ? "" : "s");
        plus = parts[k] < 0 ? "+" : "";
    }
    if (clock != 0 || to.len == 0) {
        const cnk_text rest = cnk_sql_behind(cnk_sql_time_text(clock % SQL_HOUR, SQL_TYPE_TIME, false, minutes), 2);
        cnk_putf(&to, "%s%s%02" PRId64 "%.*s", to.len ? " " : "", i.clock < 0 ? "-" : plus, clock / SQL_HOUR,
                 (int)rest.len, rest.p);
    }
    return (cnk_text){room, to.len};
}

bool cnk_sql_span_read(cnk_text text, int64_t *ret) {
    sql_interval i;
    const bool has_form = cnk_sql_may_be_span(text) || (text.len > 4 && text.p[2] == ':');
    if (!has_form || !cnk_sql_interval_read(text, &i)) return false;
    *ret = cnk_sql_interval_length(i);
    return true;
}
