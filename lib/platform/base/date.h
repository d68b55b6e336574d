/* Converts between dates of the Gregorian calendar and days since 1970. No state; any thread. */
#ifndef CNK_BASE_DATE_H
#define CNK_BASE_DATE_H

#include <stdint.h>

/* Returns the days from 1970-01-01 to a date. The month may lie outside of 1 to 12. */
int64_t cnk_date_days(int64_t year, int64_t month, int64_t day);
/* Converts days since 1970-01-01 to a date. Months and days count from 1. */
void cnk_date_of_days(int64_t days, int64_t *year, int64_t *month, int64_t *day);

#endif
