/* Reads the dates that people give to the programs. */
#include "date.h"

#include <stdlib.h>

#include "platform/base/date.h"

bool date_read(const char *text, int64_t *ret_ms) { return cnk_date_parse(text, ret_ms, &(bool){false}); }

int64_t date_unit_ms(char unit) {
    switch (unit) {
    case 's': return 1000;
    case 'm': return 60000;
    case 'h': return 3600000;
    case 'd': return 86400000;
    case 'w': return 7 * INT64_C(86400000);
    default: return 0;
    }
}

bool date_age_read(const char *text, int64_t now_ms, int64_t *ret_ms) {
    char *end;
    const long long number = strtoll(text, &end, 10);
    const int64_t unit_ms = date_unit_ms(*end);
    if (end == text || number < 0 || !unit_ms || end[1] || number >= INT64_MAX / 1000 / unit_ms) return false;
    *ret_ms = number * unit_ms < now_ms ? now_ms - number * unit_ms : 0;
    return true;
}
