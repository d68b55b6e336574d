/* Dates on a command line. */
#ifndef SERVER_DATE_H
#define SERVER_DATE_H

#include <stdbool.h>
#include <stdint.h>

/* Reads a date as cnk_date_parse does. Without a zone it is UTC. */
bool date_read(const char *text, int64_t *ret_ms);
/* Returns the length of the unit s, m, h, d or w; 0 for any other letter. */
int64_t date_unit_ms(char unit);
/* Reads an age such as 90s, 5m, 2h, 7d or 1w, as the Unix time so long before now_ms, or 0. */
bool date_age_read(const char *text, int64_t now_ms, int64_t *ret_ms);

#endif
