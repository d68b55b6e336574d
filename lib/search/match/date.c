#include "search/match/date.h"

#include <string.h>

#include "search/match/text.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR };
enum { AMOUNT_MAX = 100000, YEAR_MAX = 9999 };

typedef struct cursor {
    const char *p, *end;
} cursor;

/* Exactly `width` digits. */
static bool number(cursor *c, int width, int64_t low, int64_t high, int64_t *ret) {
    int64_t n = 0;
    if (c->end - c->p < width) return false;
    for (int i = 0; i < width; i++) {
        if (c->p[i] < '0' || c->p[i] > '9') return false;
        n = n * 10 + (c->p[i] - '0');
    }
    c->p += width;
    *ret = n;
    return n >= low && n <= high;
}

static bool take(cursor *c, char wanted) {
    if (c->p == c->end || *c->p != wanted) return false;
    c->p++;
    return true;
}

static bool read_zone(cursor *c, int64_t *ret_ms) {
    int64_t hours, minutes = 0;
    if (take(c, 'Z')) {
        *ret_ms = 0;
        return true;
    }
    const bool west = c->p < c->end && *c->p == '-';
    if (!west && (c->p == c->end || *c->p != '+')) return false;
    c->p++;
    if (!number(c, 2, 0, 18, &hours)) return false;
    const bool more = take(c, ':') || c->p < c->end;
    if (more && !number(c, 2, 0, 59, &minutes)) return false;
    *ret_ms = (hours * HOUR + minutes * MINUTE) * (west ? -1 : 1);
    return true;
}

bool cnk_zone_read(cnk_text text, int64_t *ret_ms) {
    cursor c = {text.p, text.p + text.len};
    return (cnk_text_equal(text, (cnk_text){"UTC", 3}) && (*ret_ms = 0, true)) ||
           (read_zone(&c, ret_ms) && c.p == c.end);
}

/* The time of day, as far as it is there: milliseconds. */
static bool read_clock(cursor *c, bool up, int64_t *ret) {
    int64_t hour, minute = 0, second = 0, ms = 0;
    if (!number(c, 2, 0, 24, &hour)) return false;
    if (!take(c, ':')) {
        *ret = hour * HOUR + (up ? HOUR - 1 : 0);
        return true;
    }
    if (!number(c, 2, 0, 59, &minute)) return false;
    if (!take(c, ':')) {
        *ret = hour * HOUR + minute * MINUTE + (up ? MINUTE - 1 : 0);
        return true;
    }
    if (!number(c, 2, 0, 60, &second)) return false;
    if (take(c, '.') || take(c, ',')) {
        int digits = 0;
        for (; c->p < c->end && *c->p >= '0' && *c->p <= '9'; c->p++, digits++)
            if (digits < 3) ms = ms * 10 + (*c->p - '0');
        if (digits == 0) return false;
        for (; digits < 3; digits++) ms *= 10;
    } else if (up) {
        ms = SECOND - 1;
    }
    *ret = hour * HOUR + minute * MINUTE + second * SECOND + ms;
    return true;
}

static bool read_iso(cursor *c, const cnk_date_rules *rules, int64_t *ret_ms) {
    int64_t year, month = 1, day = 1, clock = rules->up ? DAY - 1 : 0, zone = INT64_MIN;
    if (!number(c, 4, 0, YEAR_MAX, &year)) return false;
    if (take(c, '-')) {
        if (!number(c, 2, 1, 12, &month)) return false;
        if (take(c, '-')) {
            if (!number(c, 2, 1, cnk_date_days(year, month + 1, 1) - cnk_date_days(year, month, 1), &day)) return false;
            if (take(c, 'T') || (c->end - c->p > 1 && take(c, ' '))) {
                if (!read_clock(c, rules->up, &clock)) return false;
                if (c->p < c->end && *c->p != '|' && !read_zone(c, &zone)) return false;
            }
        }
    }
    const int64_t local = cnk_date_days(year, month, day) * DAY + clock;
    *ret_ms = zone == INT64_MIN ? cnk_zone_utc(rules->zone, local) : local - zone;
    return true;
}

static int64_t floor_to(int64_t ms, int64_t unit) {
    return ms >= 0 ? ms / unit * unit : -((-ms + unit - 1) / unit * unit);
}

/* `count` units later; a month's last days stay within it. */
int64_t cnk_date_move(int64_t ms, char unit, int64_t count) {
    int64_t year, month, day;
    const int64_t start = floor_to(ms, DAY);
    switch (unit) {
    case 's': return ms + count * SECOND;
    case 'm': return ms + count * MINUTE;
    case 'h': return ms + count * HOUR;
    case 'd': return ms + count * DAY;
    case 'w': return ms + count * 7 * DAY;
    default: break;
    }
    cnk_date_of_days(start / DAY, &year, &month, &day);
    month += unit == 'y' ? 12 * count : count;
    const int64_t first = cnk_date_days(year, month, 1), days = cnk_date_days(year, month + 1, 1) - first;
    return (first + (day < days ? day : days) - 1) * DAY + (ms - start);
}

int64_t cnk_date_start(int64_t ms, char unit) {
    int64_t year, month, day;
    switch (unit) {
    case 's': return floor_to(ms, SECOND);
    case 'm': return floor_to(ms, MINUTE);
    case 'h': return floor_to(ms, HOUR);
    case 'd': return floor_to(ms, DAY);
    case 'w': return floor_to(ms - 4 * DAY, 7 * DAY) + 4 * DAY; /* weeks begin on Monday, and 1970 did on a Thursday */
    default: break;
    }
    cnk_date_of_days(floor_to(ms, DAY) / DAY, &year, &month, &day);
    return cnk_date_days(year, unit == 'y' ? 1 : month, 1) * DAY;
}

/* +1d, -2h, /d, one behind the other. */
static bool read_math(cursor *c, const cnk_date_rules *rules, int64_t *ms) {
    while (c->p < c->end) {
        const char what = *c->p++;
        int64_t count = 0, digits = 0;
        if (what != '+' && what != '-' && what != '/') return false;
        for (; what != '/' && c->p < c->end && *c->p >= '0' && *c->p <= '9'; c->p++, digits++)
            if ((count = count * 10 + (*c->p - '0')) > AMOUNT_MAX) return false;
        if (c->p == c->end || !memchr("yMwdhHms", *c->p, 8)) return false;
        const char unit = (char)(*c->p == 'H' ? 'h' : *c->p);
        c->p++;
        const int64_t local = cnk_zone_local(rules->zone, *ms);
        const int64_t moved = what == '/' ? cnk_date_move(cnk_date_start(local, unit), unit, rules->up)
                                          : cnk_date_move(local, unit, (digits ? count : 1) * (what == '-' ? -1 : 1));
        /* Days and longer units follow the local calendar, also where the clocks change. */
        *ms = memchr("hms", unit, 3) ? *ms + (moved - local) : cnk_zone_utc(rules->zone, moved);
        *ms -= what == '/' && rules->up;
    }
    return true;
}

bool cnk_date_math(cnk_text text, const cnk_date_rules *rules, int64_t *ms) {
    return read_math(&(cursor){text.p, text.p + text.len}, rules, ms);
}

bool cnk_date_read(cnk_text text, const cnk_date_rules *rules, int64_t *ret_ms) {
    cursor c = {text.p, text.p + text.len};
    int64_t ms = 0;
    size_t digits = text.len > 0 && text.p[0] == '-';
    const size_t sign = digits;
    while (digits < text.len && text.p[digits] >= '0' && text.p[digits] <= '9') digits++;
    if (digits == text.len && digits > 4 && digits < 17) {
        for (size_t i = sign; i < digits; i++) ms = ms * 10 + (text.p[i] - '0');
        *ret_ms = sign ? -ms : ms;
        return true;
    }
    if (rules->math && text.len >= 3 && memcmp(text.p, "now", 3) == 0) {
        ms = rules->now_ms;
        c.p += 3;
    } else {
        if (!read_iso(&c, rules, &ms)) return false;
        const bool more = take(&c, '|') && take(&c, '|');
        if (c.p < c.end && (!more || !rules->math)) return false;
    }
    if (!read_math(&c, rules, &ms)) return false;
    *ret_ms = ms;
    return true;
}

/* The number times ten to `shift`, without its fraction. False: it is too large. */
static bool shifted(const cnk_decimal *d, int shift, int64_t *ret) {
    const char *p = d->digits;
    int64_t n = 0;
    if (d->exponent + shift > 18) return false;
    for (int64_t i = 0; i < d->exponent + shift; i++) {
        if (p < d->end && *p == '.') p++;
        n = n * 10 + (p < d->end ? *p++ - '0' : 0);
    }
    *ret = d->negative ? -n : n;
    return true;
}

bool cnk_date_of_value(cnk_text text, int64_t *ret_ms) {
    cnk_decimal d;
    if (!cnk_decimal_read(text, &d) || d.negative || d.exponent < 9 || d.exponent > 19)
        return cnk_date_read(text, &(cnk_date_rules){0}, ret_ms);
    return shifted(&d, d.exponent <= 10 ? 3 : d.exponent <= 14 ? 0 : d.exponent <= 17 ? -3 : -6, ret_ms);
}

bool cnk_date_of_epoch(cnk_text text, bool seconds, int64_t *ret_ms) {
    cnk_decimal d;
    return cnk_decimal_read(text, &d) && shifted(&d, seconds ? 3 : 0, ret_ms);
}

bool cnk_date_is_meant(cnk_text text) {
    cursor c = {text.p, text.p + text.len};
    int64_t n;
    if (text.len > 3 && memcmp(text.p, "now", 3) == 0) return memchr("+-/", text.p[3], 3) != NULL;
    return number(&c, 4, 0, YEAR_MAX, &n) && take(&c, '-') && (number(&c, 2, 0, 99, &n) || number(&c, 1, 0, 9, &n)) &&
           (c.p == c.end || take(&c, '-'));
}

cnk_text cnk_date_dashed(cnk_text text, char room[DATE_DASHED_BYTES]) {
    if (text.len < strlen("2026/12/24") || text.len > DATE_DASHED_BYTES || text.p[4] != '/' || text.p[7] != '/')
        return text;
    memcpy(room, text.p, text.len);
    room[4] = room[7] = '-';
    return (cnk_text){room, text.len};
}

bool cnk_date_of_document(cnk_text text, int64_t *ret_ms) {
    char room[DATE_DASHED_BYTES];
    return cnk_date_of_iso(cnk_date_dashed(text, room), ret_ms);
}
