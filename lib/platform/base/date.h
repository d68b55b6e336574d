/* Converts between dates of the Gregorian calendar and days since 1970, and reads dates. No state; any thread. */
#ifndef CNK_BASE_DATE_H
#define CNK_BASE_DATE_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the days from 1970-01-01 to a date. The month may lie outside of 1 to 12. */
int64_t cnk_date_days(int64_t year, int64_t month, int64_t day);
/* Converts days since 1970-01-01 to a date. Months and days count from 1. */
void cnk_date_of_days(int64_t days, int64_t *year, int64_t *month, int64_t *day);
/* Reads 2026-03-01, with or without a time such as T09:14, T09:14:07.250 or T09:14+01:00, as Unix time. Without a zone it is UTC.
 * A zone is Z, UTC, +01, +0100 or +01:00, and may follow a space. Returns false for any other text. */
bool cnk_date_parse(const char *text, int64_t *ret_ms, bool *ret_has_zone);

#endif
