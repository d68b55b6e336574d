#include "search/match/zone.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "search/match/date.h"

enum { NAME_BYTES_MAX = 64, FILE_BYTES_MAX = 16384, TYPE_BYTES = 6, FIRST_YEAR = 1970, LAST_YEAR = 2200 };
enum { HOUR = 3600000, DAY = 24 * HOUR };
#define SECONDS_MAX (INT64_C(1) << 44)

static time_zone *zone_new(cnk_arena *arena, size_t changes, int64_t offset_ms) {
    time_zone *zone = cnk_arena_alloc(arena, sizeof *zone + (changes + 1) * sizeof(zone_period));
    if (!zone) return NULL;
    zone->count = 1;
    zone->periods[0] = (zone_period){INT64_MIN, offset_ms};
    return zone;
}

/* Leaves out a change that is not later than all others. */
static void add_change(time_zone *zone, zone_period change) {
    if (change.from_ms > zone->periods[zone->count - 1].from_ms) zone->periods[zone->count++] = change;
}

/* ---- the rule for the future, such as CET-1CEST,M3.5.0,M10.5.0/3 -------------------------------------------------------- */

typedef struct yearly_change {
    int64_t month, week, weekday, clock_ms; /* week 5 is the last; weekday 0 is Sunday */
} yearly_change;

static int peek(const cnk_reader *r) { return r->p < r->end ? *r->p : 0; }
static bool take(cnk_reader *r, char wanted) { return peek(r) == wanted && cnk_read_u8(r); }
static bool is_letter(int c) { return (c | 32) >= 'a' && (c | 32) <= 'z'; }
static bool is_digit(int c) { return c >= '0' && c <= '9'; }

static int64_t read_number(cnk_reader *r) {
    int64_t n = 0;
    if (!is_digit(peek(r))) cnk_reader_fail(r);
    while (n < 100 && is_digit(peek(r))) n = n * 10 + cnk_read_u8(r) - '0';
    return n;
}

static int64_t read_clock(cnk_reader *r) {
    const bool minus = !take(r, '+') && take(r, '-');
    int64_t ms = read_number(r) * HOUR;
    for (int64_t unit = HOUR / 60; unit >= 1000 && take(r, ':'); unit /= 60) ms += read_number(r) * unit;
    return minus ? -ms : ms;
}

static bool skip_abbreviation(cnk_reader *r) {
    const uint8_t *from = r->p;
    if (take(r, '<'))
        while (!r->error && cnk_read_u8(r) != '>') continue;
    while (is_letter(peek(r))) r->p++;
    return r->p != from;
}

static int64_t number_behind(cnk_reader *r, const char *mark) {
    for (; *mark; mark++)
        if (!take(r, *mark)) cnk_reader_fail(r);
    return read_number(r);
}

static yearly_change read_change(cnk_reader *r) {
    yearly_change c = {.month = number_behind(r, ",M")};
    c.week = number_behind(r, ".");
    c.weekday = number_behind(r, ".");
    c.clock_ms = take(r, '/') ? read_clock(r) : INT64_C(2) * HOUR;
    return c;
}

static int64_t local_time_of(const yearly_change *c, int64_t year) {
    const int64_t first = cnk_date_days(year, c->month, 1), weekday_of_first = (first + 4) % 7;
    const int64_t day = first + (c->weekday - weekday_of_first + 7) % 7 + (c->week - 1) * 7;
    return (day < cnk_date_days(year, c->month + 1, 1) ? day : day - 7) * DAY + c->clock_ms;
}

static void apply_rule(time_zone *zone, cnk_reader *r) {
    if (!take(r, '\n') || !skip_abbreviation(r)) return;
    const int64_t standard = -read_clock(r);
    if (!skip_abbreviation(r)) return;
    const int64_t summer = peek(r) == ',' ? standard + HOUR : -read_clock(r);
    const yearly_change begin = read_change(r), end = read_change(r);
    for (int64_t year = FIRST_YEAR; year <= LAST_YEAR && !r->error; year++) {
        const zone_period on = {local_time_of(&begin, year) - standard, summer};
        const zone_period off = {local_time_of(&end, year) - summer, standard};
        add_change(zone, on.from_ms < off.from_ms ? on : off);
        add_change(zone, on.from_ms < off.from_ms ? off : on);
    }
}

/* ---- files ------------------------------------------------------------------------------------------------------------ */

typedef struct tzif_data {
    size_t changes, types;
    const uint8_t *times, *type_of_change, *type_rows;
} tzif_data;

static tzif_data read_data(cnk_reader *r, size_t time_bytes) {
    enum { UT_MARKS, STANDARD_MARKS, LEAPS, CHANGES, TYPES, LETTERS, COUNTS };
    const uint8_t *magic = cnk_read_bytes(r, 20);
    size_t counts[COUNTS];
    for (size_t i = 0; i < COUNTS; i++) counts[i] = cnk_read_be32(r);
    if (!magic || memcmp(magic, "TZif", 4) != 0 || counts[TYPES] == 0) cnk_reader_fail(r);
    tzif_data d = {.changes = counts[CHANGES], .types = counts[TYPES]};
    d.times = cnk_read_bytes(r, d.changes * time_bytes);
    d.type_of_change = cnk_read_bytes(r, d.changes);
    d.type_rows = cnk_read_bytes(r, d.types * TYPE_BYTES);
    (void)cnk_read_bytes(r, counts[LETTERS] + counts[LEAPS] * (time_bytes + 4) + counts[STANDARD_MARKS] +
                                counts[UT_MARKS]);
    return d;
}

static int64_t offset_of(const tzif_data *d, size_t type) {
    return (int32_t)cnk_load_be32(d->type_rows + type * TYPE_BYTES) * INT64_C(1000);
}

int cnk_zone_parse(cnk_text file, cnk_arena *arena, const time_zone **ret_zone) {
    cnk_reader r = cnk_reader_of(file.p, file.len);
    (void)read_data(&r, 4); /* of version 1 */
    const tzif_data d = read_data(&r, 8);
    if (r.error) return CHRONIK_EINVAL;
    time_zone *zone = zone_new(arena, d.changes + (size_t)2 * (LAST_YEAR - FIRST_YEAR + 1), offset_of(&d, 0));
    if (!zone) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < d.changes; i++) {
        const int64_t seconds = (int64_t)cnk_load_be64(d.times + i * 8);
        if (d.type_of_change[i] >= d.types) return CHRONIK_EINVAL;
        if (seconds > -SECONDS_MAX && seconds < SECONDS_MAX)
            add_change(zone, (zone_period){seconds * 1000, offset_of(&d, d.type_of_change[i])});
    }
    apply_rule(zone, &r);
    if (!r.error) *ret_zone = zone;
    return r.error ? CHRONIK_EINVAL : 0;
}

/* A name has no point, so it cannot leave the directory. */
static bool is_name(cnk_text name) {
    for (size_t i = 0; i < name.len; i++)
        if (!is_letter(name.p[i]) && (i == 0 || (!is_digit(name.p[i]) && !memchr("/_+-", name.p[i], 4)))) return false;
    return name.len > 0 && name.len <= NAME_BYTES_MAX;
}

static int load_file(cnk_text name, cnk_arena *arena, const time_zone **ret_zone) {
    CNK_DEFER_CANCEL();
    const char *directory = getenv("TZDIR");
    char path[1024], bytes[FILE_BYTES_MAX];
    const int path_len = snprintf(path, sizeof path, "%s/%.*s",
                                  directory && *directory ? directory : "/usr/share/zoneinfo", (int)name.len, name.p);
    if ((size_t)path_len >= sizeof path) return CHRONIK_EINVAL;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return errno == EMFILE || errno == ENFILE || errno == ENOMEM ? CHRONIK_ENOMEM : CHRONIK_EINVAL;
    const ssize_t len = read(fd, bytes, sizeof bytes);
    close(fd);
    return len > 0 ? cnk_zone_parse((cnk_text){bytes, (size_t)len}, arena, ret_zone) : CHRONIK_EINVAL;
}

int cnk_zone_load(cnk_text name, cnk_arena *arena, chronik_error *err, const time_zone **ret_zone) {
    int64_t offset_ms = 0;
    int rc = CHRONIK_EINVAL;
    if (name.len > 0 && (cnk_text_is(name, "utc") || cnk_zone_read(name, &offset_ms))) {
        *ret_zone = zone_new(arena, 0, offset_ms);
        rc = *ret_zone ? 0 : CHRONIK_ENOMEM;
    } else if (is_name(name)) {
        rc = load_file(name, arena, ret_zone);
    }
    if (rc == 0) return 0;
    if (rc == CHRONIK_ENOMEM)
        return cnk_error(err, rc, 0, "no memory or file descriptor is left to load the time zone");
    return cnk_error(err, rc, 0,
                     "unknown time_zone '%.*s': use UTC, an offset like +01:00, or a name like Europe/Berlin. Names "
                     "need the package tzdata on the broker",
                     (int)(name.len < NAME_BYTES_MAX ? name.len : NAME_BYTES_MAX), name.len ? name.p : "");
}
