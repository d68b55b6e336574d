/* The Gregorian calendar. No state; any thread. */
#ifndef CNK_BASE_DATE_H
#define CNK_BASE_DATE_H

#include <stdint.h>

/* Days since 1970 of a date in the Gregorian calendar, and back. Months may lie outside of 1 to 12. */
int64_t cnk_date_days(int64_t year, int64_t month, int64_t day);
void cnk_date_of_days(int64_t days, int64_t *year, int64_t *month, int64_t *day);

#endif
