/* Time zones: an offset such as +01:00, or a name of the system's time zone database, such as Europe/Berlin. */
#ifndef CNK_SEARCH_ZONE_H
#define CNK_SEARCH_ZONE_H

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/base/mem.h"

typedef struct zone_period {
    int64_t from_ms;   /* the first period begins at INT64_MIN */
    int64_t offset_ms; /* east of Greenwich */
} zone_period;

typedef struct time_zone {
    size_t count;
    zone_period periods[];
} time_zone;

/* Reads a name's file from $TZDIR or /usr/share/zoneinfo. The zone lives in the arena. EINVAL with a sentence, ENOMEM. */
int cnk_zone_load(cnk_text name, cnk_arena *arena, chronik_error *err, const time_zone **ret_zone);
/* Parses a TZif file of version 2 or later (RFC 8536). Its rule for the future is applied until 2200. EINVAL,
 * ENOMEM. */
int cnk_zone_parse(cnk_text file, cnk_arena *arena, const time_zone **ret_zone);

/* Returns the period that contains a time. A zone that is NULL is UTC. */
static inline const zone_period *cnk_zone_period(const time_zone *zone, int64_t ms) {
    static const zone_period utc = {INT64_MIN, 0};
    const zone_period *at = zone ? zone->periods : &utc;
    for (size_t left = zone ? zone->count : 1; left > 1; left -= left / 2)
        if (at[left / 2].from_ms <= ms) at += left / 2;
    return at;
}

/* Converts UTC to the zone's local time. */
static inline int64_t cnk_zone_local(const time_zone *zone, int64_t ms) {
    return ms + cnk_zone_period(zone, ms)->offset_ms;
}

/* Converts the zone's local time to UTC. A local time that occurs twice is the earlier one. One that is skipped moves
 * forward by the length of the gap. */
static inline int64_t cnk_zone_utc(const time_zone *zone, int64_t local_ms) {
    const zone_period *before = cnk_zone_period(zone, local_ms - 86400000),
                      *at = cnk_zone_period(zone, local_ms - before->offset_ms);
    return local_ms - (local_ms - at->offset_ms >= at->from_ms ? at : before)->offset_ms;
}

#endif
