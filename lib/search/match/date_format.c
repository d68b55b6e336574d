#include "search/match/date_format.h"

#include <string.h>

#include "platform/base/put.h"
#include "search/match/text.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR };

static const char iso[] = "yyyy-MM-dd'T'HH:mm:ss.SSSXXX";
static const char *const months[] = {"January", "February",  "March",   "April",    "May",      "June", "July",
                                     "August",  "September", "October", "November", "December", NULL};
static const char *const weekdays[] = {"Thursday", "Friday",  "Saturday",  "Sunday",
                                       "Monday",   "Tuesday", "Wednesday", NULL}; /* 1970 began on a Thursday */
static const char *const halves[] = {"AM", "PM", NULL};

/* ---- formats ---------------------------------------------------------------------------------------------------------- */

/* Takes the first of several formats, and gives a name's pattern. */
static cnk_text take_format(cnk_text *list) {
    static const char *const names[][2] = {{"", iso},
                                           {"date_optional_time", iso},
                                           {"date_optional_time_nanos", iso},
                                           {"iso8601", iso},
                                           {"date_time", iso},
                                           {"date_time_no_millis", "yyyy-MM-dd'T'HH:mm:ssXXX"},
                                           {"date", "yyyy-MM-dd"},
                                           {"year_month_day", "yyyy-MM-dd"},
                                           {"year_month", "yyyy-MM"},
                                           {"year", "yyyy"},
                                           {"date_hour", "yyyy-MM-dd'T'HH"},
                                           {"date_hour_minute", "yyyy-MM-dd'T'HH:mm"},
                                           {"date_hour_minute_second", "yyyy-MM-dd'T'HH:mm:ss"},
                                           {"date_hour_minute_second_millis", "yyyy-MM-dd'T'HH:mm:ss.SSS"},
                                           {"basic_date", "yyyyMMdd"},
                                           {"basic_date_time", "yyyyMMdd'T'HHmmss.SSSXXX"},
                                           {"basic_date_time_no_millis", "yyyyMMdd'T'HHmmssXXX"},
                                           {"hour", "HH"},
                                           {"hour_minute", "HH:mm"},
                                           {"hour_minute_second", "HH:mm:ss"}};
    const char *bars = list->len > 0 ? memmem(list->p, list->len, "||", 2) : NULL;
    const cnk_text format = {list->len > 0 ? list->p : "", bars ? (size_t)(bars - list->p) : list->len};
    const size_t strict = format.len > 7 && memcmp(format.p, "strict_", 7) == 0 ? 7 : 0;
    *list = bars ? (cnk_text){bars + 2, list->len - format.len - 2} : (cnk_text){NULL, 0};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (cnk_text_is((cnk_text){format.p + strict, format.len - strict}, names[i][0]))
            return cnk_text_of(names[i][1]);
    return format;
}

static bool is_epoch(cnk_text format) {
    return cnk_text_is(format, "epoch_millis") || cnk_text_is(format, "epoch_second");
}

typedef struct pattern {
    const char *p, *end;
    bool quoted;
    char letter; /* of the part at hand; with a width of 0 it stands for itself */
    int width;
} pattern;

static pattern pattern_of(cnk_text format) { return (pattern){.p = format.p, .end = format.p + format.len}; }

static bool next_part(pattern *f) {
    for (; f->p < f->end && *f->p == '\''; f->p++) {
        if (f->p + 1 < f->end && f->p[1] == '\'') {
            f->p++;
            break;
        }
        f->quoted = !f->quoted;
    }
    if (f->p == f->end) return false;
    f->letter = *f->p++;
    f->width = !f->quoted && (((f->letter | 32) >= 'a' && (f->letter | 32) <= 'z') || strchr("[]{}#", f->letter));
    for (; f->width > 0 && f->p < f->end && *f->p == f->letter; f->p++) f->width++;
    return true;
}

static bool is_pattern(cnk_text format) {
    static const char letters[] = "yuMdDEaHhmsSXxZ", widths[] = "444234122229333";
    pattern f = pattern_of(format);
    bool any = false;
    while (next_part(&f)) {
        const char *known = memchr(letters, f.letter, sizeof letters - 1);
        if (f.width > (known ? widths[known - letters] - '0' : 0)) return false;
        any |= f.width > 0;
    }
    return any && !f.quoted;
}

bool cnk_date_format_is_known(cnk_text list) {
    if (list.len == 0 || list.len > DATE_FORMAT_MAX) return false;
    while (list.p) {
        const cnk_text format = take_format(&list);
        if (!is_epoch(format) && !is_pattern(format)) return false;
    }
    return true;
}

/* ---- a time's parts ----------------------------------------------------------------------------------------------------- */

typedef struct parts {
    int64_t year, month, day, day_of_year, weekday, half, hour, minute, second, ms, offset_ms;
} parts;

static int64_t *part_of(parts *t, char letter) {
    switch (letter) {
    case 'M': return &t->month;
    case 'd': return &t->day;
    case 'D': return &t->day_of_year;
    case 'E': return &t->weekday;
    case 'a': return &t->half;
    case 'H':
    case 'h': return &t->hour;
    case 'm': return &t->minute;
    case 's': return &t->second;
    case 'S': return &t->ms;
    default: return &t->year;
    }
}

/* NULL: the part is written in digits. */
static const char *const *names_of(const pattern *f) {
    return f->letter == 'E' ? weekdays : f->letter == 'a' ? halves : f->letter == 'M' && f->width > 2 ? months : NULL;
}

static cnk_text name_text(const pattern *f, const char *name) {
    return (cnk_text){name, f->width < 4 && strlen(name) > 3 ? 3 : strlen(name)};
}

static bool is_offset(const pattern *f) { return f->letter == 'X' || f->letter == 'x' || f->letter == 'Z'; }
static bool is_year(const pattern *f) { return f->letter == 'y' || f->letter == 'u'; }

/* ---- writing ---------------------------------------------------------------------------------------------------------- */

static void put_offset(cnk_writer *w, const pattern *f, int64_t ms) {
    const int minutes = (int)((ms < 0 ? -ms : ms) / MINUTE), width = f->letter == 'Z' ? 2 : f->width;
    if (f->letter == 'X' && minutes == 0) {
        cnk_put(w, "Z");
        return;
    }
    cnk_putf(w, "%c%02d", ms < 0 ? '-' : '+', minutes / 60);
    if (width > 1 || minutes % 60) cnk_putf(w, "%s%02d", width == 3 ? ":" : "", minutes % 60);
}

static void put_part(cnk_writer *w, const pattern *f, parts *t) {
    const char *const *names = names_of(f);
    int64_t n = *part_of(t, f->letter);
    if (names) {
        const cnk_text name = name_text(f, names[n - (names == months)]);
        cnk_write_bytes(w, name.p, name.len);
        return;
    }
    if (f->letter == 'h') n = (n + 11) % 12 + 1;
    if (is_year(f) && f->width == 2) n %= 100;
    for (int i = 3; f->letter == 'S' && i != f->width; i += i < f->width ? 1 : -1) n = i < f->width ? n * 10 : n / 10;
    cnk_putf(w, "%s%0*lld", is_year(f) && f->width == 4 && n > 9999 ? "+" : "", f->width, (long long)n);
}

static parts parts_of(const time_zone *zone, int64_t ms) {
    const int64_t local = cnk_zone_local(zone, ms), days = cnk_date_start(local, 'd') / DAY, clock = local - days * DAY;
    parts t = {.weekday = (days % 7 + 7) % 7,
               .half = clock / HOUR / 12,
               .hour = clock / HOUR,
               .minute = clock / MINUTE % 60,
               .second = clock / SECOND % 60,
               .ms = clock % SECOND,
               .offset_ms = local - ms};
    cnk_date_of_days(days, &t.year, &t.month, &t.day);
    t.day_of_year = days - cnk_date_days(t.year, 1, 1) + 1;
    return t;
}

static cnk_text epoch_text(int64_t ms, bool seconds, char room[CNK_DIGITS_MAX]) {
    uint64_t digits = ms < 0 ? 0 - (uint64_t)ms : (uint64_t)ms, places = seconds ? 3 : 0;
    for (; places > 0 && digits % 10 == 0; places--) digits /= 10;
    return cnk_digits_of(digits, places, ms < 0, room);
}

cnk_text cnk_date_format_write(cnk_text list, const time_zone *zone, int64_t ms, char room[DATE_TEXT_BYTES]) {
    const cnk_text format = take_format(&list);
    if (is_epoch(format)) return epoch_text(ms, cnk_text_is(format, "epoch_second"), room);
    parts t = parts_of(zone, ms);
    cnk_writer w;
    cnk_writer_fixed(&w, room, DATE_TEXT_BYTES);
    for (pattern f = pattern_of(format); next_part(&f);)
        if (f.width == 0)
            cnk_write_u8(&w, (uint8_t)f.letter);
        else if (is_offset(&f))
            put_offset(&w, &f, t.offset_ms);
        else
            put_part(&w, &f, &t);
    return (cnk_text){room, w.len};
}

/* ---- reading ---------------------------------------------------------------------------------------------------------- */

static bool skip(cnk_text *text, cnk_text wanted) {
    if (text->len < wanted.len || memcmp(text->p, wanted.p, wanted.len) != 0) return false;
    *text = (cnk_text){text->p + wanted.len, text->len - wanted.len};
    return true;
}

static bool read_offset(cnk_text *text, int64_t *ret_ms) {
    for (size_t len = text->len < 6 ? text->len : 6; len > 0; len--)
        if (cnk_zone_read((cnk_text){text->p, len}, ret_ms)) return skip(text, (cnk_text){text->p, len});
    return false;
}

static bool read_part(cnk_text *text, const pattern *f, parts *t) {
    const char *const *names = names_of(f);
    int64_t *n = part_of(t, f->letter);
    if (names) {
        size_t i = 0;
        while (names[i] && !skip(text, name_text(f, names[i]))) i++;
        *n = (int64_t)i + (names == months);
        return names[i] != NULL;
    }
    const bool fixed = f->letter == 'S' || (is_year(f) && f->width == 2);
    const int most = fixed ? f->width : is_year(f) ? 4 : f->letter == 'D' ? 3 : 2;
    int digits = 0;
    for (*n = 0; digits < most && (size_t)digits < text->len && text->p[digits] >= '0' && text->p[digits] <= '9';)
        *n = *n * 10 + (text->p[digits++] - '0');
    for (int i = digits; f->letter == 'S' && i != 3; i += i < 3 ? 1 : -1) *n = i < 3 ? *n * 10 : *n / 10;
    if (is_year(f) && f->width == 2) *n += 2000;
    return digits >= f->width && skip(text, (cnk_text){text->p, (size_t)digits});
}

static bool read_pattern(cnk_text format, cnk_text text, const cnk_date_rules *rules, int64_t *ret_ms) {
    parts t = {.year = 1970, .month = 1, .day = 1, .day_of_year = 1, .half = -1, .offset_ms = INT64_MIN};
    if (rules->up) t.hour = 23, t.minute = t.second = 59, t.ms = 999;
    for (pattern f = pattern_of(format); next_part(&f);)
        if (!(f.width == 0    ? skip(&text, (cnk_text){&f.letter, 1})
              : is_offset(&f) ? read_offset(&text, &t.offset_ms)
                              : read_part(&text, &f, &t)))
            return false;
    if (t.half >= 0) t.hour = t.hour % 12 + 12 * t.half;
    const int64_t days = cnk_date_days(t.year, t.month, 1) + t.day - 1;
    if (text.len > 0 || t.month < 1 || t.month > 12 || t.day < 1 || days >= cnk_date_days(t.year, t.month + 1, 1) ||
        t.day_of_year < 1 || t.day_of_year > 366 || t.hour > 23 || t.minute > 59 || t.second > 59)
        return false;
    const int64_t local =
        (days + t.day_of_year - 1) * DAY + t.hour * HOUR + t.minute * MINUTE + t.second * SECOND + t.ms;
    *ret_ms = t.offset_ms == INT64_MIN ? cnk_zone_utc(rules->zone, local) : local - t.offset_ms;
    return true;
}

static bool read_epoch(cnk_text text, bool seconds, const cnk_date_rules *rules, int64_t *ret_ms) {
    if (!cnk_date_of_epoch(text, seconds, ret_ms)) return false;
    if (seconds && rules->up && !memchr(text.p, '.', text.len)) *ret_ms += SECOND - 1;
    return true;
}

/* A time without date math. A number is milliseconds unless a format takes it, or all formats are patterns. */
static bool read_anchor(cnk_text list, cnk_text text, const cnk_date_rules *rules, int64_t *ret_ms) {
    cnk_decimal d;
    const bool number = cnk_decimal_read(text, &d);
    bool any_iso = false;
    do {
        const cnk_text format = take_format(&list);
        any_iso |= format.p == iso;
        if (format.p == iso    ? (!number || text.len == 4) && cnk_date_read(text, rules, ret_ms)
            : is_epoch(format) ? read_epoch(text, cnk_text_is(format, "epoch_second"), rules, ret_ms)
                               : read_pattern(format, text, rules, ret_ms))
            return true;
    } while (list.p);
    if (number) return any_iso && read_epoch(text, false, rules, ret_ms);
    return (any_iso || text.p[0] == 'n' || cnk_date_is_meant(text)) && cnk_date_read(text, rules, ret_ms);
}

bool cnk_date_format_read(cnk_text format, cnk_text text, const cnk_date_rules *rules, int64_t *ret_ms) {
    if (text.len == 0) return false;
    const char *bars = rules->math ? memmem(text.p, text.len, "||", 2) : NULL;
    if (!bars) return read_anchor(format, text, rules, ret_ms);
    const size_t len = (size_t)(bars - text.p);
    return len > 0 && read_anchor(format, (cnk_text){text.p, len}, &(cnk_date_rules){.zone = rules->zone}, ret_ms) &&
           cnk_date_math((cnk_text){bars + 2, text.len - len - 2}, rules, ret_ms);
}
