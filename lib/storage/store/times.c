/* Times as stores write and read them, always UTC. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "storage/store/internal.h"

static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec", days[] = "SunMonTueWedThuFriSat";

int64_t cnk_store_now_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static int64_t ms_of(struct tm *tm, int year, int month) {
    if (year < 1970 || year > 9999 || month < 1 || month > 12 || tm->tm_mday < 1 || tm->tm_mday > 31 ||
        tm->tm_hour < 0 || tm->tm_hour > 23 || tm->tm_min < 0 || tm->tm_min > 59 || tm->tm_sec < 0 || tm->tm_sec > 60)
        return -1;
    tm->tm_year = year - 1900, tm->tm_mon = month - 1;
    return (int64_t)timegm(tm) * 1000;
}

int64_t cnk_store_time_iso(const char *text) {
    struct tm tm = {0};
    int year, month, at = 0, ms = 0;
    if (sscanf(text, "%4d-%2d-%2dT%2d:%2d:%2d%n", &year, &month, &tm.tm_mday, &tm.tm_hour, &tm.tm_min, &tm.tm_sec,
               &at) != 6)
        return -1;
    if (text[at] == '.') {
        int digits = 0;
        for (at++; text[at] >= '0' && text[at] <= '9'; at++, digits++)
            if (digits < 3) ms = ms * 10 + (text[at] - '0');
        for (; digits < 3; digits++) ms *= 10;
    }
    const int64_t time = strcmp(text + at, "Z") == 0 ? ms_of(&tm, year, month) : -1;
    return time < 0 ? -1 : time + ms;
}

int64_t cnk_store_time_http(const char *text) {
    struct tm tm = {0};
    int year, at = 0;
    char name[4];
    if (sscanf(text, "%*3s, %2d %3s %4d %2d:%2d:%2d GMT%n", &tm.tm_mday, name, &year, &tm.tm_hour, &tm.tm_min,
               &tm.tm_sec, &at) != 6 ||
        !at)
        return -1;
    const char *month = strlen(name) == 3 ? strstr(months, name) : NULL;
    return month && (month - months) % 3 == 0 ? ms_of(&tm, year, (int)(month - months) / 3 + 1) : -1;
}

void cnk_store_time_amz(int64_t time_ms, char ret_text[CNK_STORE_TIME_BYTES]) {
    const time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm;
    gmtime_r(&seconds, &tm);
    strftime(ret_text, CNK_STORE_TIME_BYTES, "%Y%m%dT%H%M%SZ", &tm);
}

/* Not by strftime, whose names follow the host's locale. */
void cnk_store_date_http(int64_t time_ms, char ret_text[CNK_STORE_DATE_BYTES]) {
    struct tm tm;
    gmtime_r(&(time_t){(time_t)(time_ms / 1000)}, &tm);
    snprintf(ret_text, CNK_STORE_DATE_BYTES, "%.3s, %02d %.3s %d %02d:%02d:%02d GMT", &days[3 * (size_t)tm.tm_wday],
             tm.tm_mday, &months[3 * (size_t)tm.tm_mon], tm.tm_year + 1900, tm.tm_hour, tm.tm_min, tm.tm_sec);
}
