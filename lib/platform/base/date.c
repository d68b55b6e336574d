#include "platform/base/date.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

int64_t cnk_date_days(int64_t year, int64_t month, int64_t day) {
    year += (month - 1 - (month < 1 ? 11 : 0)) / 12;
    month = ((month - 1) % 12 + 12) % 12 + 1;
    year -= month <= 2; /* years begin in March, so that the leap day comes last */
    const int64_t era = (year >= 0 ? year : year - 399) / 400, of_era = year - era * 400;
    const int64_t of_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;
    return era * 146097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year - 719468;
}

void cnk_date_of_days(int64_t days, int64_t *year, int64_t *month, int64_t *day) {
    days += 719468;
    const int64_t era = (days >= 0 ? days : days - 146096) / 146097, of_era = days - era * 146097;
    const int64_t year_of_era = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    const int64_t of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    const int64_t shifted = (5 * of_year + 2) / 153;
    *day = of_year - (153 * shifted + 2) / 5 + 1;
    *month = shifted + (shifted < 10 ? 3 : -9);
    *year = year_of_era + era * 400 + (*month <= 2);
}

enum { ZONE_HOURS_MAX = 18 }; /* as in Java; the real ones end at 14 */

/* Returns the end of the zone, or `text` if there is none. */
static const char *zone_read(const char *text, int64_t *ret_offset_s) {
    const char *p = text + (*text == ' ');
    int hours, minutes = 0, len = 0;
    if (*p == 'Z') return p + 1;
    if (strncmp(p, "UTC", 3) == 0) return p + 3;
    if (*p != '+' && *p != '-') return text;
    const size_t digits = strspn(p + 1, "0123456789");
    const bool read = (sscanf(p + 1, "%2d:%2d%n", &hours, &minutes, &len) == 2 && len == 5) ||
                      (digits == 4 && sscanf(p + 1, "%2d%2d%n", &hours, &minutes, &len) == 2) ||
                      (digits == 2 && sscanf(p + 1, "%2d%n", &hours, &len) == 1);
    if (!read || hours < 0 || hours > ZONE_HOURS_MAX || minutes < 0 || minutes > 59) return text;
    *ret_offset_s = (*p == '-' ? -1 : 1) * (hours * 3600 + minutes * 60);
    return p + 1 + len;
}

bool cnk_date_parse(const char *text, int64_t *ret_ms, bool *ret_has_zone) {
    struct tm tm = {0};
    const char *p = strptime(text, "%Y-%m-%d", &tm);
    int64_t ms = 0, offset_s = 0;
    const char *zone = p;
    if (p && strcmp(p, " UTC") == 0) p += 4;
    if (p && (*p == 'T' || *p == ' ')) {
        const char *with_seconds = strptime(p + 1, "%H:%M:%S", &tm);
        p = with_seconds ? with_seconds : strptime(p + 1, "%H:%M", &tm);
        if (p && *p == '.') {
            int64_t weight = 100;
            for (p++; *p >= '0' && *p <= '9'; p++, weight /= 10) ms += (*p - '0') * weight;
        }
        zone = p;
        if (p) p = zone_read(p, &offset_s);
    }
    struct tm day = {.tm_year = tm.tm_year, .tm_mon = tm.tm_mon, .tm_mday = tm.tm_mday};
    if (!p || *p) return false;
    (void)timegm(&day);
    if (day.tm_mday != tm.tm_mday) return false; /* February 30 */
    *ret_ms = ((int64_t)timegm(&tm) - offset_s) * 1000 + ms;
    *ret_has_zone = p != zone;
    return true;
}
