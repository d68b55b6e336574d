#include "platform/base/date.h"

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
