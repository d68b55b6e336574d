/* See due.h. */
#include "platform/base/due.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/date.h"
#include "platform/base/error.h"

#define DIGITS "0123456789"
#define YEAR_2001_MS INT64_C(1000000000000)
enum { SECONDS_DIGITS = 10, MS_DIGITS = 13, AMOUNT_DIGITS_MAX = 12 };

/* A device without a clock may live in 1970. */
int cnk_due_check(int64_t due_ms, int64_t now_ms, chronik_error *err) {
    if (due_ms <= 0 || (due_ms < YEAR_2001_MS && now_ms >= YEAR_2001_MS))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the due time is before the year 2001. Check its unit, and that it is no delay");
    if (due_ms - now_ms > CNK_DUE_AHEAD_MAX_MS)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the due time is more than ten years ahead. Check its year or unit");
    return 0;
}

int cnk_due_time_read(const char *text, int64_t now_ms, chronik_error *err, int64_t *ret_due_ms) {
    const size_t digits = strspn(text, DIGITS);
    int64_t due_ms = 0;
    bool has_zone = true;

    if (!text[digits] && (digits == SECONDS_DIGITS || digits == MS_DIGITS))
        due_ms = strtoll(text, NULL, 10) * (digits == SECONDS_DIGITS ? 1000 : 1);
    else if (digits != strlen("2027") || !cnk_date_parse(text, &due_ms, &has_zone))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "'%.60s' is no time. Write it like 2030-12-24T18:30+01:00 or 2030-12-24T17:30Z, or as Unix "
                         "time in seconds or milliseconds",
                         text);

    if (!has_zone)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "'%.60s' has no time zone. End it with Z for UTC, or with an offset such as +01:00", text);

    const int rc = cnk_due_check(due_ms, now_ms, err);
    if (!rc) *ret_due_ms = due_ms;
    return rc;
}

/* Returns the unit's length, or 0. A capital M may mean months, so single letters must be small. */
static int64_t unit_ms(const char *word, size_t len) {
    static const struct {
        const char *names[5];
        int64_t ms;
    } units[] = {{{"ms"}, 1},
                 {{"s", "sec", "secs", "second", "seconds"}, 1000},
                 {{"m", "min", "mins", "minute", "minutes"}, 60000},
                 {{"h", "hr", "hrs", "hour", "hours"}, 3600000},
                 {{"d", "day", "days"}, 86400000},
                 {{"w", "week", "weeks"}, 604800000}};

    for (size_t u = 0; u < sizeof units / sizeof *units; u++) {
        for (size_t n = 0; n < sizeof units->names / sizeof *units->names && units[u].names[n]; n++) {
            const char *name = units[u].names[n];
            if (strlen(name) == len && (len == 1 ? *word == *name : strncasecmp(word, name, len) == 0))
                return units[u].ms;
        }
    }
    return 0;
}

/* Reads one amount with its unit, and moves `*at` behind it. Returns -1 if there is none. */
static double read_part(const char **at) {
    const char *p = *at;
    const size_t digits = strspn(p, DIGITS);
    if (digits == 0 || digits > AMOUNT_DIGITS_MAX) return -1;

    double amount = (double)strtoll(p, NULL, 10), weight = 1;
    p += digits;
    if (*p == '.')
        for (p++; *p >= '0' && *p <= '9'; p++) amount += (*p - '0') * (weight /= 10);

    p += strspn(p, " ");
    const size_t len = strcspn(p, DIGITS " ");
    const int64_t unit = unit_ms(p, len);
    *at = p + len + strspn(p + len, " ");
    return unit ? amount * (double)unit : -1;
}

int cnk_due_delay_read(const char *text, chronik_error *err, int64_t *ret_delay_ms) {
    const char *at = strcmp(text, "0") == 0 ? "0s" : text;
    double ms = 0.5; /* rounds to the nearest */

    do {
        const double part = read_part(&at);
        if (part < 0)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "'%.60s' is no delay. Write it like 90s, 1h30m or 2d, with the units ms, s, m, h, d or w",
                             text);
        ms += part;
    } while (*at);

    if (ms > (double)CNK_DUE_AHEAD_MAX_MS)
        return cnk_error(err, CHRONIK_EINVAL, 0, "'%.60s' is more than ten years. Give a shorter delay", text);
    *ret_delay_ms = (int64_t)ms;
    return 0;
}
