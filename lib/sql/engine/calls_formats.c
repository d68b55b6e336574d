/* to_char(), to_timestamp() and to_date() with PostgreSQL's templates. A part of a template that is not offered is an error. */
#include <inttypes.h>

#include "platform/base/ascii.h"
#include "sql/engine/arithmetic.h"
#include "sql/engine/call.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"

typedef enum part {
    YEAR,
    SHORT_YEAR,
    ISO_YEAR,
    CENTURY,
    QUARTER,
    MONTH,
    YEAR_DAY,
    DAY,
    WEEKDAY,
    ISO_WEEKDAY,
    ISO_WEEK,
    YEAR_WEEK,
    MONTH_WEEK,
    JULIAN_DAY,
    HOUR,
    HALF_DAY_HOUR,
    MINUTE,
    SECOND,
    DAY_SECOND,
    ZONE_HOUR,
    ZONE_MINUTE,
    FRACTION,
    MONTH_NAME,
    DAY_NAME,
    MERIDIEM,
    ZONE_NAME,
    LITERAL,
    NOT_OFFERED,
    PART_COUNT
} part;

typedef struct keyword {
    const char *word;
    part part;
    int width; /* digits, or letters of a name */
} keyword;

/* Of two words that begin alike, the longer comes first. */
/* clang-format off */
static const keyword keywords[] = {
    {"YYYY", YEAR, 4}, {"YYY", NOT_OFFERED, 0}, {"YY", SHORT_YEAR, 2}, {"IYYY", ISO_YEAR, 4}, {"CC", CENTURY, 2},
    {"Q", QUARTER, 1}, {"MM", MONTH, 2}, {"MONTH", MONTH_NAME, 9}, {"MON", MONTH_NAME, 3}, {"DDD", YEAR_DAY, 3},
    {"DD", DAY, 2}, {"DAY", DAY_NAME, 9}, {"DY", DAY_NAME, 3}, {"D", WEEKDAY, 1}, {"IDDD", NOT_OFFERED, 0},
    {"ID", ISO_WEEKDAY, 1}, {"IW", ISO_WEEK, 2}, {"WW", YEAR_WEEK, 2}, {"W", MONTH_WEEK, 1}, {"J", JULIAN_DAY, 1},
    {"HH24", HOUR, 2}, {"HH12", HALF_DAY_HOUR, 2}, {"HH", HALF_DAY_HOUR, 2}, {"MI", MINUTE, 2},
    {"SSSSS", DAY_SECOND, 1}, {"SSSS", DAY_SECOND, 1}, {"SS", SECOND, 2}, {"MS", FRACTION, 3}, {"US", FRACTION, 6},
    {"FF1", FRACTION, 1}, {"FF2", FRACTION, 2}, {"FF3", FRACTION, 3}, {"FF4", FRACTION, 4}, {"FF5", FRACTION, 5},
    {"FF6", FRACTION, 6}, {"AM", MERIDIEM, 2}, {"PM", MERIDIEM, 2}, {"TZH", ZONE_HOUR, 2}, {"TZM", ZONE_MINUTE, 2},
    {"TZ", ZONE_NAME, 3}, {"OF", ZONE_HOUR, 2}, {"Y", NOT_OFFERED, 0}, {"I", NOT_OFFERED, 0}, {"RM", NOT_OFFERED, 0},
    {"AD", NOT_OFFERED, 0}, {"BC", NOT_OFFERED, 0}, {"A.", NOT_OFFERED, 0}, {"P.M.", NOT_OFFERED, 0},
    {"B.C.", NOT_OFFERED, 0}, {"TM", NOT_OFFERED, 0}, {"FX", NOT_OFFERED, 0}};

static const char *const month_names[] = {"January", "February", "March", "April", "May", "June", "July", "August",
                                          "September", "October", "November", "December"};
static const char *const day_names[] = {"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"};
/* clang-format on */
static const char *const meridiems[] = {"AM", "PM"};

/* ---- templates ------------------------------------------------------------------------------------------------------ */

typedef struct layout {
    cnk_text rest;
    bool in_quotes;
    /* The piece that was taken last. */
    keyword keyword;
    cnk_text spelling, suffix; /* the suffix is TH or th */
    bool is_tight;             /* FM stands before it */
} layout;

/* A word counts in upper or in lower case. A name also counts with one capital. */
static bool begins_with(cnk_text text, const char *word, bool is_name) {
    const size_t len = strlen(word);
    if (text.len < len || strncasecmp(text.p, word, len) != 0) return false;
    for (size_t i = 1; i < len; i++)
        if (isalpha(word[i]) && isupper(text.p[i]) != isupper(text.p[i - 1]) &&
            !(is_name && i == 1 && isupper(text.p[0])) && isalpha(word[i - 1]))
            return false;
    return true;
}

static cnk_text take(cnk_text *text, size_t len) {
    const cnk_text first = {text->p, len};
    *text = cnk_sql_behind(*text, len);
    return first;
}

static bool take_keyword(layout *t) {
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++) {
        const keyword *k = &keywords[i];
        if (toupper(t->rest.p[0]) != k->word[0] ||
            !begins_with(t->rest, k->word, k->part == MONTH_NAME || k->part == DAY_NAME))
            continue;
        t->keyword = *k;
        t->spelling = take(&t->rest, strlen(k->word));
        t->suffix = take(&t->rest, begins_with(t->rest, "TH", false) ? 2 : 0);
        return true;
    }
    return false;
}

/* Takes a keyword or one byte. Returns false at the end, or after an error. */
static bool take_piece(sql_call *c, layout *t) {
    for (; t->rest.len > 0 && t->rest.p[0] == '"'; (void)take(&t->rest, 1)) t->in_quotes = !t->in_quotes;
    t->is_tight = !t->in_quotes && begins_with(t->rest, "FM", false);
    (void)take(&t->rest, t->is_tight ? 2 : 0);
    if (t->rest.len == 0 || !cnk_sql_work(c->budget, 100)) return false;
    if (t->in_quotes || !isalpha(t->rest.p[0]) || !take_keyword(t)) {
        (void)take(&t->rest, t->rest.len > 1 && t->rest.p[0] == '\\' && (t->in_quotes || t->rest.p[1] == '"'));
        t->keyword = (keyword){"", LITERAL, 0};
        t->spelling = take(&t->rest, 1);
    }
    return t->keyword.part != NOT_OFFERED || cnk_sql_reject(c,
                                                            "%s in a template is not offered. Write YYYY, MM, DD, "
                                                            "HH24, MI and SS, and other letters in double quotes",
                                                            t->keyword.word);
}

/* ---- writing times -------------------------------------------------------------------------------------------------- */

static void add_name(sql_call *c, const layout *t, const char *name) {
    const size_t len = strlen(name);
    for (size_t i = 0; i < (size_t)t->keyword.width && (i < len || !t->is_tight); i++)
        cnk_sql_room_put(&c->room, (char)(i >= len                        ? ' '
                                          : isupper(t->spelling.p[i > 0]) ? toupper(name[i])
                                                                          : tolower(name[i])));
}

static void add_suffix(sql_call *c, cnk_text suffix, int64_t n) {
    const char *letters = &"thstndrd"[n % 100 / 10 == 1 || n % 10 > 3 ? 0 : 2 * (n % 10)];
    for (size_t i = 0; i < suffix.len; i++)
        cnk_sql_room_put(&c->room, (char)(isupper(suffix.p[0]) ? toupper(letters[i]) : letters[i]));
}

static void add_piece(sql_call *c, const layout *t, const sql_calendar *k) {
    const int64_t hour = k->clock / SQL_HOUR;
    const int64_t numbers[PART_COUNT] = {k->year,
                                         k->year % 100,
                                         k->iso_year,
                                         (k->year + 99) / 100,
                                         (k->month + 2) / 3,
                                         k->month,
                                         k->year_day,
                                         k->day,
                                         k->weekday % 7 + 1,
                                         k->weekday,
                                         k->iso_week,
                                         (k->year_day + 6) / 7,
                                         (k->day + 6) / 7,
                                         k->days + 2440588,
                                         hour,
                                         (hour + 11) % 12 + 1,
                                         k->clock / SQL_MINUTE % 60,
                                         k->clock / SQL_SECOND % 60,
                                         k->clock / SQL_SECOND};
    const int width = t->keyword.width;
    switch (t->keyword.part) {
    case LITERAL: cnk_sql_room_add(&c->room, t->spelling); break;
    case MONTH_NAME: add_name(c, t, month_names[k->month - 1]); break;
    case DAY_NAME: add_name(c, t, day_names[k->weekday - 1]); break;
    case MERIDIEM: add_name(c, t, meridiems[hour % 24 >= 12]); break;
    case ZONE_NAME:
        if (c->variant != SQL_TYPE_TIMESTAMP) add_name(c, t, "UTC");
        break;
    case ZONE_HOUR: cnk_sql_room_add(&c->room, cnk_text_of("+00")); break;
    case FRACTION:
        cnk_sql_room_putf(&c->room, "%0*" PRId64, width, k->clock % SQL_SECOND / cnk_exact_powers[6 - width]);
        break;
    default:
        cnk_sql_room_putf(&c->room, "%0*" PRId64, t->is_tight ? 1 : width, numbers[t->keyword.part]);
        add_suffix(c, t->suffix, numbers[t->keyword.part]);
    }
}

static void write_time(sql_call *c, int64_t time) {
    const sql_calendar k = cnk_sql_calendar_of(time);
    for (layout t = {.rest = cnk_sql_text_at(c, 1)}; take_piece(c, &t);) add_piece(c, &t, &k);
    if (c->args[1].text.len > 0) cnk_sql_give_text(c);
}

static void time_to_char(sql_call *c) { write_time(c, cnk_sql_integer_at(c, 0)); }

/* Its hours go on beyond 24, and its days do not count among them. */
static void write_interval(sql_call *c, sql_interval i) {
    const sql_calendar k = {.year = i.months / 12, .month = i.months % 12, .day = i.days, .clock = i.clock};
    for (layout t = {.rest = cnk_sql_text_at(c, 1)}; take_piece(c, &t);) {
        const part p = t.keyword.part;
        if (i.months < 0 || i.days < 0 || i.clock < 0 ||
            !(p == YEAR || p == MONTH || p == DAY || (p >= HOUR && p <= DAY_SECOND) || p == FRACTION || p == MERIDIEM ||
              p == LITERAL))
            cnk_sql_reject(c, "to_char() takes a time of day or an interval that is not negative, with YYYY, MM, DD, "
                              "HH24, MI, SS and MS. Else write CAST(x AS text)");
        else
            add_piece(c, &t, &k);
    }
    if (c->args[1].text.len > 0) cnk_sql_give_text(c);
}

static void interval_to_char(sql_call *c) { write_interval(c, cnk_sql_interval_of(&c->args[0])); }

/* ---- writing numbers ------------------------------------------------------------------------------------------------ */

typedef struct picture { /* such as FM$9,990.00 */
    cnk_text signs;
    bool is_tight;
    int before, behind; /* places for digits, around the point */
    int first_zero;     /* among all places; -1: none */
    int last_zero;
} picture;

static bool is_point(char sign) { return sign == '.' || toupper(sign) == 'D'; }
static bool is_comma(char sign) { return sign == ',' || toupper(sign) == 'G'; }
static bool is_place(char sign) { return sign == '9' || sign == '0'; }

static bool read_picture(cnk_text text, picture *ret) {
    picture p = {.is_tight = begins_with(text, "FM", false), .first_zero = -1, .last_zero = -1};
    int points = 0;
    p.signs = cnk_sql_behind(text, p.is_tight ? 2 : 0);
    for (size_t i = 0; i < p.signs.len; i++) {
        const char sign = p.signs.p[i];
        if ((isalpha(sign) && !is_point(sign) && !is_comma(sign)) || sign == '"' || sign == '\\') return false;
        points += is_point(sign);
        if (sign == '0') p.last_zero = p.before + p.behind;
        if (sign == '0' && p.first_zero < 0) p.first_zero = p.last_zero;
        *(points ? &p.behind : &p.before) += is_place(sign);
    }
    *ret = p;
    return points < 2 && p.before > 0 && p.before <= SQL_DIGITS_MAX && p.behind <= SQL_DIGITS_MAX &&
           (points == 0 || p.behind > 0);
}

/* Fills the places with digits, blanks where there is none, or # if the number is too long. */
static void fill_places(const picture *p, sql_decimal d, char *places) {
    char room[SQL_NUMBER_BYTES];
    const cnk_text text = cnk_sql_decimal_text(d.digits < 0 ? cnk_sql_decimal_negated(d) : d, p->behind, room);
    const int whole = (int)text.len - p->behind - (p->behind > 0),
              shown = text.p[0] == '0' && p->behind > 0 ? 0 : whole;
    memset(places, '#', (size_t)p->before + (size_t)p->behind);
    if (shown > p->before) return;
    for (int i = 0; i < p->before; i++)
        places[i] = (char)(i >= p->before - shown                     ? text.p[i - (p->before - shown)]
                           : p->first_zero >= 0 && i >= p->first_zero ? '0'
                                                                      : ' ');
    memcpy(places + p->before, text.p + whole + 1, (size_t)p->behind);
    for (int i = p->before + p->behind - 1; p->is_tight && i >= p->before && i > p->last_zero && places[i] == '0'; i--)
        places[i] = ' ';
    if (p->is_tight && p->before > 0 && places[p->before - 1] == ' ' && places[p->before] == ' ')
        places[p->before - 1] = '0';
}

/* A float is rounded as the binary number that it is. */
static cnk_sql_value rounded_float(double real, int places) {
    char text[SQL_NUMBER_BYTES];
    cnk_snprintf(text, sizeof text, "%.*f", places, real);
    return cnk_sql_real(strtod(text, NULL));
}

/* The sign, or a blank for it, stands before the first digit or the point. */
static void write_number(sql_call *c, const picture *p) {
    char places[2 * SQL_DIGITS_MAX];
    sql_decimal d;
    bool has_begun = false;
    const bool is_float = c->variant == SQL_TYPE_FLOAT;
    const cnk_sql_value number = is_float ? rounded_float(cnk_sql_real_of(&c->args[0]), p->behind) : c->args[0];
    if (!cnk_sql_decimal_of(&number, &d)) d = (sql_decimal){1, 2 * SQL_DIGITS_MAX};
    if (!is_float && number.type == CNK_SQL_REAL) cnk_sql_check_places(c, d, p->behind);
    d = cnk_sql_decimal_round(d, p->behind, SQL_NEAREST);
    const bool is_negative = is_float ? cnk_sql_real_of(&c->args[0]) < 0 : d.digits < 0;
    fill_places(p, d, places);
    for (size_t i = 0, at = 0; i < p->signs.len && !c->room.has_failed; i++) {
        const char sign = p->signs.p[i];
        const bool is_own = is_place(sign) || is_point(sign) || is_comma(sign);
        const char shown = (char)(is_place(sign)    ? places[at++]
                                  : is_point(sign)  ? '.'
                                  : !is_comma(sign) ? sign
                                  : has_begun       ? ','
                                                    : ' ');
        if (!has_begun && is_own && shown != ' ' && (is_negative || !p->is_tight))
            cnk_sql_room_put(&c->room, is_negative ? '-' : ' ');
        has_begun |= is_own && shown != ' ';
        if (shown != ' ' || !is_own || !p->is_tight) cnk_sql_room_put(&c->room, shown);
    }
    cnk_sql_give_text(c);
}

static void number_to_char(sql_call *c) {
    picture p;
    if (read_picture(cnk_sql_text_at(c, 1), &p))
        write_number(c, &p);
    else
        cnk_sql_reject(
            c, "a number's template takes FM at its start, then 9 or 0, commas and one point: 'FM9,990.00'. Add "
               "other letters with ||");
}

/* A number is a time unless the template is a number's. */
static void field_to_char(sql_call *c) {
    const sql_reading how = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TIMESTAMPTZ};
    const cnk_text format = cnk_sql_text_at(c, 1);
    cnk_sql_value v = c->args[0];
    const sql_type type = cnk_sql_datum_open(&v);
    if (type == SQL_TYPE_INTERVAL)
        interval_to_char(c);
    else if (type == SQL_TYPE_NUMBER && (memchr(format.p, '9', format.len) || read_picture(format, &(picture){0})))
        number_to_char(c);
    else if (cnk_sql_read_or_fail(c->shared, how, (cnk_text){"", 0}, &v, &c->shared->keys[0]))
        write_time(c, v.integer);
}

/* ---- reading times -------------------------------------------------------------------------------------------------- */

static bool is_separator(char sign) { return !isalnum(sign) && (uint8_t)sign < 128; }

static bool take_name(cnk_text *text, const char *const *names, int count, size_t width, int64_t *ret) {
    for (int i = 0; i < count; i++) {
        const size_t len = strlen(names[i]) < width ? strlen(names[i]) : width;
        if (text->len < len || strncasecmp(text->p, names[i], len) != 0) continue;
        (void)take(text, len);
        *ret = i + 1;
        return true;
    }
    return false;
}

/* A number has its exact width only if another follows at once. */
static bool take_digits(sql_call *c, const layout *t, cnk_text *text, int64_t *ret) {
    layout next = *t;
    const bool is_fixed = !t->is_tight && t->suffix.len == 0 && take_piece(c, &next) &&
                          (next.keyword.part <= FRACTION || isdigit(next.spelling.p[0])) &&
                          next.keyword.part != ZONE_HOUR;
    int len = 0;
    for (*ret = 0; text->len > 0 && isdigit(text->p[0]) && len < (is_fixed ? t->keyword.width : 9); len++)
        *ret = *ret * 10 + (take(text, 1).p[0] - '0');
    if (t->keyword.part == FRACTION) *ret *= len <= t->keyword.width ? cnk_exact_powers[6 - len] : SQL_SECOND;
    if (t->keyword.part == SHORT_YEAR && len < 4) *ret += *ret < 70 ? 2000 : *ret < 100 ? 1900 : 10000;
    (void)take(text, t->suffix.len <= text->len ? t->suffix.len : 0);
    return is_fixed ? len == t->keyword.width : len > 0;
}

/* `parts` has a place for each kind of part. That of ZONE_NAME holds the offset's sign. */
static bool read_piece(sql_call *c, const layout *t, cnk_text *text, int64_t *parts) {
    const part p = t->keyword.part;
    const size_t width = (size_t)t->keyword.width;
    if (p == LITERAL) {
        (void)take(text, t->in_quotes || !is_separator(t->spelling.p[0]) || is_separator(text->p[0]));
        return true;
    }
    while (text->len > 1 && isspace(text->p[0])) (void)take(text, 1);
    if (p == ZONE_HOUR) {
        (void)take(text, text->p[0] == '+' || text->p[0] == '-');
        parts[ZONE_NAME] = text->p > c->args[0].text.p && text->p[-1] == '-' ? -1 : 1;
    }
    if (p == MONTH_NAME) return take_name(text, month_names, 12, width, &parts[MONTH]);
    if (p == DAY_NAME) return take_name(text, day_names, 7, width, &parts[p]);
    if (p == MERIDIEM) return take_name(text, meridiems, 2, width, &parts[p]);
    if (p == YEAR || p == SHORT_YEAR || p == MONTH || p == DAY || (p >= HOUR && p != DAY_SECOND && p <= FRACTION))
        return take_digits(c, t, text, &parts[p == SHORT_YEAR ? YEAR : p]);
    return cnk_sql_reject(c, "%s is not offered for reading a time. Write YYYY, MM, DD, HH24, MI, SS, US, TZH and TZM",
                          t->keyword.word);
}

/* The variant is the result's type. */
static void read_time(sql_call *c) {
    char quoted[2][SQL_QUOTE_BYTES];
    int64_t parts[PART_COUNT] = {[MONTH] = 1, [DAY] = 1, [HALF_DAY_HOUR] = -1}, date = 0;
    cnk_text text = cnk_sql_trimmed(cnk_sql_text_at(c, 0));
    bool fits = true;
    for (layout t = {.rest = cnk_sql_trimmed(cnk_sql_text_at(c, 1))}; fits && text.len > 0 && take_piece(c, &t);)
        fits = read_piece(c, &t, &text, parts);
    if (parts[HALF_DAY_HOUR] >= 0 || parts[MERIDIEM]) {
        const int64_t hour = parts[HALF_DAY_HOUR] >= 0 ? parts[HALF_DAY_HOUR] : parts[HOUR];
        parts[HOUR] = hour < 1 || hour > 12 ? 24 : hour % 12 + (parts[MERIDIEM] == 2 ? 12 : 0);
    }
    if (fits && parts[HOUR] < 24 && parts[MINUTE] < 60 && parts[SECOND] < 60 && parts[FRACTION] < SQL_SECOND &&
        parts[ZONE_HOUR] < 16 && parts[ZONE_MINUTE] < 60 &&
        cnk_sql_date_make(parts[YEAR], parts[MONTH], parts[DAY], &date)) {
        const int64_t offset =
            (parts[ZONE_NAME] < 0 ? -1 : 1) * (parts[ZONE_HOUR] * SQL_HOUR + parts[ZONE_MINUTE] * SQL_MINUTE);
        const int64_t clock =
            parts[HOUR] * SQL_HOUR + parts[MINUTE] * SQL_MINUTE + parts[SECOND] * SQL_SECOND + parts[FRACTION];
        c->result = cnk_sql_integer(c->variant == SQL_TYPE_DATE ? date : date + clock - offset);
    }
    if (c->result.type == CNK_SQL_NULL || !cnk_sql_time_is_valid(c->result.integer))
        cnk_sql_reject(c, "%s is no time of the form %s. Leave such values out with WHERE or CASE",
                       cnk_sql_datum_quote(cnk_sql_string(cnk_sql_text_at(c, 0)), quoted[0]),
                       cnk_sql_datum_quote(cnk_sql_string(cnk_sql_text_at(c, 1)), quoted[1]));
}

enum { FAILS = SQL_CAN_FAIL };

/* clang-format off */
static const sql_function rows[] = {
    {"to_char", "timestamptz, text -> text", time_to_char, SQL_TYPE_TIMESTAMPTZ, FAILS, "to_char(DATE '2026-12-24', 'Dy, DD Mon YYYY')", "Thu, 24 Dec 2026", NULL},
    {"to_char", "date, text -> text", time_to_char, SQL_TYPE_TIMESTAMPTZ, FAILS, "to_char(DATE '2026-12-24', 'IYYY-\"W\"IW')", "2026-W52", NULL},
    {"to_char", "timestamp, text -> text", time_to_char, SQL_TYPE_TIMESTAMP, FAILS, "to_char(TIMESTAMP '2026-12-24 18:30', 'HH12:MI am')", "06:30 pm", NULL},
    {"to_char", "interval, text -> text", interval_to_char, 0, FAILS, "to_char(INTERVAL '90m', 'HH24:MI')", "01:30", NULL},
    {"to_char", "decimal, text -> text", number_to_char, 0, FAILS, "to_char(1234.5, 'FM9,990.00')", "1,234.50", NULL},
    {"to_char", "float, text -> text", number_to_char, SQL_TYPE_FLOAT, FAILS, "to_char(pi(), 'FM0.00')", "3.14", NULL},
    {"to_char", "field, text -> text", field_to_char, SQL_TYPE_TIMESTAMPTZ, FAILS, "to_char(sent, 'YYYY-MM')", "2026-12", NULL},
    {"to_timestamp", "text, text -> timestamptz", read_time, SQL_TYPE_TIMESTAMPTZ, FAILS, "to_timestamp('24.12.2026 18:30', 'DD.MM.YYYY HH24:MI')", "2026-12-24T18:30:00Z", NULL},
    {"to_date", "text, text -> date", read_time, SQL_TYPE_DATE, FAILS, "to_date('24 Dec 2026', 'DD Mon YYYY')", "2026-12-24", NULL},
};
/* clang-format on */

const sql_section cnk_sql_formats = SQL_SECTION("Templates", rows);
