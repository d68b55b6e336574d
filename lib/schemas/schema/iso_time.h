/* Dates and times in ISO 8601, to the nanosecond, for the years 0 to 9999. */
#ifndef CNK_SCHEMA_ISO_TIME_H
#define CNK_SCHEMA_ISO_TIME_H

#include "schemas/schema/walk.h"

/* The parts of a text. */
enum { CNK_SCHEMA_DATE = 1, CNK_SCHEMA_CLOCK = 2, CNK_SCHEMA_ZONE = 4, CNK_SCHEMA_INSTANT = 7 };
enum { CNK_SCHEMA_DAY_SECONDS = 86400, CNK_SCHEMA_SECOND_NANOS = 1000000000 };

typedef struct cnk_schema_time {
    int64_t seconds, nanos; /* since 1970; without a date, since midnight */
} cnk_schema_time;

/* Writes a JSON string with `digits` behind the second. Returns false, and writes nothing, for a time out of range. */
bool cnk_schema_put_time(cnk_writer *to, cnk_schema_time time, unsigned parts, int digits);
/* Reads such a string. Its zone may also be an offset like +01:00. */
cnk_schema_time cnk_schema_take_time(cnk_schema_walk *w, const cnk_json_value *value, unsigned parts);

#endif
