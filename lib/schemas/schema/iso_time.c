#include "schemas/schema/iso_time.h"

#include "platform/base/date.h"

#define YEAR_0_SECONDS INT64_C(-62167219200)
#define YEAR_10000_SECONDS INT64_C(253402300800)

static char *put_part(char *p, char before, int width, int64_t value) {
    *p = before;
    for (int i = width; i > 0; i--, value /= 10) p[i] = (char)('0' + value % 10);
    return p + 1 + width;
}

bool cnk_schema_put_time(cnk_writer *to, cnk_schema_time time, unsigned parts, int digits) {
    const bool dated = parts & CNK_SCHEMA_DATE;
    char text[40], *p = text;
    if (time.seconds < (dated ? YEAR_0_SECONDS : 0) || time.nanos < 0 || time.nanos >= CNK_SCHEMA_SECOND_NANOS)
        return false;
    if (time.seconds >= (dated ? YEAR_10000_SECONDS : CNK_SCHEMA_DAY_SECONDS)) return false;
    const int64_t clock = (time.seconds - YEAR_0_SECONDS) % CNK_SCHEMA_DAY_SECONDS;
    if (dated) {
        int64_t year, month, day;
        cnk_date_of_days((time.seconds - clock) / CNK_SCHEMA_DAY_SECONDS, &year, &month, &day);
        p = put_part(p, '"', 4, year);
        p = put_part(p, '-', 2, month);
        p = put_part(p, '-', 2, day);
    }
    if (parts & CNK_SCHEMA_CLOCK) {
        p = put_part(p, dated ? 'T' : '"', 2, clock / 3600);
        p = put_part(p, ':', 2, clock / 60 % 60);
        p = put_part(p, ':', 2, clock % 60);
        if (digits) p = put_part(p, '.', 9, time.nanos) - (9 - digits);
    }
    if (parts & CNK_SCHEMA_ZONE) *p++ = 'Z';
    *p++ = '"';
    cnk_write_bytes(to, text, (size_t)(p - text));
    return true;
}

static bool skip(cnk_reader *r, char c) { return r->p < r->end && *r->p == (uint8_t)c && cnk_read_u8(r); }
static bool at_digit(const cnk_reader *r) { return r->p < r->end && *r->p >= '0' && *r->p <= '9'; }

static int64_t read_part(cnk_reader *r, char before, int width, int64_t least, int64_t most) {
    int64_t value = 0;
    if (before && !skip(r, before)) cnk_reader_fail(r);
    for (; width > 0 && at_digit(r); width--) value = value * 10 + (cnk_read_u8(r) - '0');
    if (width || value < least || value > most) cnk_reader_fail(r);
    return value;
}

static int64_t read_days(cnk_reader *r) {
    const int64_t year = read_part(r, 0, 4, 0, 9999), month = read_part(r, '-', 2, 1, 12);
    const int64_t first = cnk_date_days(year, month, 1);
    return first + read_part(r, '-', 2, 1, cnk_date_days(year, month + 1, 1) - first) - 1;
}

/* Reads hours and minutes, and returns seconds. */
static int64_t read_minutes(cnk_reader *r, char before) {
    const int64_t hours = read_part(r, before, 2, 0, 23);
    return (hours * 60 + read_part(r, ':', 2, 0, 59)) * 60;
}

cnk_schema_time cnk_schema_take_time(cnk_schema_walk *w, const cnk_json_value *value, unsigned parts) {
    static const char *const examples[] = {[CNK_SCHEMA_DATE] = "2026-12-24",
                                           [CNK_SCHEMA_CLOCK] = "18:30:00",
                                           [CNK_SCHEMA_DATE | CNK_SCHEMA_CLOCK] = "2026-12-24T18:30:00",
                                           [CNK_SCHEMA_INSTANT] = "2026-12-24T18:30:00Z"};
    cnk_reader r = cnk_reader_of(value->text.p, value->text.len);
    cnk_schema_time time = {0};
    if (parts & CNK_SCHEMA_DATE) time.seconds = read_days(&r) * CNK_SCHEMA_DAY_SECONDS;
    if (parts & CNK_SCHEMA_CLOCK) {
        time.seconds += read_minutes(&r, parts & CNK_SCHEMA_DATE ? 'T' : 0);
        time.seconds += read_part(&r, ':', 2, 0, 59);
        if (skip(&r, '.'))
            for (int64_t unit = CNK_SCHEMA_SECOND_NANOS / 10; unit && at_digit(&r); unit /= 10)
                time.nanos += unit * (cnk_read_u8(&r) - '0');
    }
    if (parts & CNK_SCHEMA_ZONE && !skip(&r, 'Z'))
        time.seconds += skip(&r, '-') ? read_minutes(&r, 0) : -read_minutes(&r, '+');
    if (r.error || r.p < r.end) cnk_schema_fail(w, "expected a time like \"%s\"", examples[parts]);
    return time;
}
