/* A reading has up to three steps: JSON gives up its value, the value is converted, and its key is made.
 * Each as_ function takes the value in the form of the type `source`, which is never any. */
#include "sql/engine/reading.h"

#include <math.h>
#include <stdio.h>

#include "platform/base/ascii.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"
#include "sql/engine/keys.h"
#include "sql/engine/nested.h"

typedef struct reader {
    sql_reading how;
    sql_type source;
    cnk_sql_value value;
    sql_room room;
} reader;

static bool makes_key(sql_reading how) { return how.use == SQL_USE_EQUAL || how.use == SQL_USE_ORDER; }
static bool is_cast(sql_reading how) { return how.use == SQL_USE_CAST || how.use == SQL_USE_TRY; }
static bool is_dynamic(sql_type type) { return type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT; }

static sql_outcome give(reader *r, cnk_sql_value value) {
    r->value = value;
    return SQL_READ;
}

static sql_outcome give_copy(reader *r, cnk_text text, cnk_sql_type type) {
    cnk_sql_room_add(&r->room, text);
    return give(r, cnk_sql_room_value(&r->room, type));
}

/* ---- numbers -------------------------------------------------------------------------------------------------------- */

static sql_outcome give_decimal(reader *r, sql_decimal d) {
    char text[SQL_NUMBER_BYTES];
    const cnk_sql_value v = cnk_sql_decimal_value(d, text);
    return v.type == CNK_SQL_BLOB ? give_copy(r, v.text, CNK_SQL_BLOB) : give(r, v);
}

static sql_outcome as_number(reader *r) {
    const cnk_text text = r->value.text;
    sql_decimal d;
    bool is_rounded;
    if (r->source != SQL_TYPE_TEXT) return cnk_sql_counts(r->source) ? SQL_READ : SQL_UNREADABLE;
    if (!cnk_sql_number_read(text, &r->value, &is_rounded)) return SQL_UNREADABLE;

    const bool wants_digits = r->how.is_exact && r->how.to != SQL_TYPE_FLOAT && r->value.type == CNK_SQL_REAL;
    if (!wants_digits || !cnk_sql_is_too_long(text)) return is_rounded ? SQL_ROUNDED : SQL_READ;
    return cnk_sql_decimal_read(cnk_sql_trimmed(text), &d) ? give_decimal(r, d) : SQL_UNREADABLE;
}

static sql_outcome as_integer(reader *r) {
    /* The digits 5.00 of a result fit a column of integers. */
    sql_decimal d;
    if (cnk_sql_counts(r->source) && cnk_sql_is_long_fraction(&r->value) && cnk_sql_decimal_of(&r->value, &d))
        (void)give_decimal(r, is_cast(r->how) ? cnk_sql_decimal_round(d, 0, SQL_NEAREST) : d);

    if (as_number(r) != SQL_READ) return SQL_UNREADABLE;
    if (r->value.type == CNK_SQL_REAL && is_cast(r->how) && (r->source != SQL_TYPE_TEXT || r->how.cuts)) {
        const double rounded = r->source == SQL_TYPE_FLOAT ? rint(r->value.real) : round(r->value.real);
        r->value.real = r->how.cuts ? trunc(r->value.real) : rounded;
    }
    r->value = cnk_sql_value_canonical(r->value);
    if (r->how.length && (r->value.integer < INT16_MIN || r->value.integer > INT16_MAX)) return SQL_UNREADABLE;
    return r->value.type != CNK_SQL_INTEGER ? SQL_UNREADABLE : SQL_READ;
}

static sql_outcome as_float(reader *r) {
    const cnk_text text = r->source == SQL_TYPE_TEXT ? cnk_sql_trimmed(r->value.text) : (cnk_text){"", 0};
    if (text.len > 0 && cnk_sql_is_among(text, "infinity +infinity -infinity inf +inf -inf"))
        return give(r, cnk_sql_real(text.p[0] == '-' ? -INFINITY : INFINITY));
    if (as_number(r) == SQL_UNREADABLE) return SQL_UNREADABLE;
    return r->value.type == CNK_SQL_INTEGER && !is_cast(r->how) ? SQL_READ
                                                                : give(r, cnk_sql_real(cnk_sql_real_of(&r->value)));
}

static sql_outcome as_decimal(reader *r) {
    sql_decimal d;
    const sql_outcome outcome = as_number(r);
    if (outcome == SQL_UNREADABLE || !is_cast(r->how)) return outcome;
    if (!r->how.has_scale && r->source != SQL_TYPE_FLOAT) return outcome == SQL_READ ? SQL_READ : SQL_UNREADABLE;
    if (!cnk_sql_decimal_of(&r->value, &d)) return SQL_UNREADABLE;
    if (r->source == SQL_TYPE_FLOAT) /* PostgreSQL trusts 15 digits of a float */
        d = cnk_sql_decimal_round(d, SQL_EXACT_DIGITS - cnk_sql_decimal_length(d) - d.exponent, SQL_NEAREST);
    const bool is_inexact =
        outcome == SQL_ROUNDED || cnk_sql_decimal_length(cnk_sql_decimal_shortest(d)) > SQL_EXACT_DIGITS;
    if (r->how.has_scale) d = cnk_sql_decimal_round(d, r->how.scale, SQL_NEAREST);
    const int whole_digits = d.digits ? cnk_sql_decimal_length(d) + d.exponent : -SQL_DIGITS_MAX;
    if (r->how.has_scale && whole_digits > r->how.length - r->how.scale) return SQL_UNREADABLE;
    if (r->value.type == CNK_SQL_REAL)
        return is_inexact && whole_digits + r->how.scale > SQL_EXACT_DIGITS
                   ? SQL_UNREADABLE
                   : give(r, cnk_sql_real(cnk_sql_decimal_real(d)));

    r->room.buffer->len = 0; /* it may hold the digits before the rounding */
    return give_decimal(r, d);
}

static sql_outcome as_boolean(reader *r) {
    bool truth;
    if (r->source == SQL_TYPE_TEXT)
        return cnk_sql_boolean_read(r->value.text, &truth) ? give(r, cnk_sql_integer(truth)) : SQL_UNREADABLE;
    if (!cnk_sql_counts(r->source)) return SQL_UNREADABLE;
    const double real = cnk_sql_real_of(&r->value);
    return makes_key(r->how) && real != 0 && real != 1 ? SQL_UNREADABLE : give(r, cnk_sql_integer(real != 0));
}

/* ---- times ---------------------------------------------------------------------------------------------------------- */

static bool is_time(const cnk_sql_value *v) {
    return v->type == CNK_SQL_TEXT && cnk_sql_time_read(v->text, &(sql_spelled_time){0});
}

static bool is_early(const cnk_sql_value *number) { return cnk_sql_real_of(number) < (double)SQL_EARLY_MS; }

/* A field is an instant, so its offset counts. PostgreSQL drops the offset of a text that becomes a local time. */
static bool read_instant(reader *r, int64_t *ret) {
    sql_spelled_time t;
    if (cnk_sql_is_instant(r->source)) {
        *ret = r->value.integer;
        return true;
    }
    const int64_t *now_ms = r->how.from == SQL_TYPE_LITERAL && r->room.budget ? &r->room.budget->now_ms : NULL;
    if (r->source == SQL_TYPE_TEXT && cnk_sql_time_read_leniently(r->value.text, now_ms, &t)) {
        const bool is_text = r->how.from == SQL_TYPE_TEXT || r->how.from == SQL_TYPE_LITERAL || r->how.is_local;
        const bool is_local = is_text && r->how.to != SQL_TYPE_TIMESTAMPTZ && r->how.to != SQL_TYPE_MILLIS;
        *ret = is_local && r->how.to == SQL_TYPE_DATE ? t.date : cnk_sql_time_local(&t) - (is_local ? 0 : t.offset);
        return cnk_sql_time_is_valid(*ret);
    }
    return r->source != SQL_TYPE_BOOLEAN && as_number(r) != SQL_UNREADABLE &&
           (r->source == SQL_TYPE_MILLIS || !is_early(&r->value)) && cnk_sql_time_of_number(&r->value, 1000, ret);
}

/* Halves go away from the origin, which is the year 2000 for PostgreSQL's timestamps. */
static int64_t round_to_scale(const reader *r, int64_t time, int64_t origin) {
    const int64_t unit =
        r->how.has_scale && r->how.scale >= 0 && r->how.scale < 6 ? cnk_exact_powers[6 - r->how.scale] : 1;
    return unit == 1 ? time : origin + (time - origin + (time < origin ? -unit : unit) / 2) / unit * unit;
}

static sql_outcome as_instant(reader *r) {
    int64_t time;
    if (!read_instant(r, &time) || (r->how.to == SQL_TYPE_DATE && !is_cast(r->how) && time % SQL_DAY != 0))
        return SQL_UNREADABLE;
    return give(r, cnk_sql_integer(r->how.to == SQL_TYPE_DATE ? cnk_sql_floor(time, SQL_DAY)
                                                              : round_to_scale(r, time, 10957 * SQL_DAY)));
}

/* The key of a time between two milliseconds lies between them too. */
static sql_outcome as_millis(reader *r) {
    int64_t time;
    if (as_number(r) != SQL_UNREADABLE) {
        r->source = SQL_TYPE_NUMBER;
        if (!makes_key(r->how)) return as_integer(r);
        if (r->value.type == CNK_SQL_BLOB) r->value = cnk_sql_real(cnk_sql_real_of(&r->value));
        const double ms = cnk_sql_real_of(&r->value);
        const bool is_odd = ms < (double)SQL_EARLY_MS || ms >= (double)SQL_LATE_MS;
        const bool is_field = r->how.from == SQL_TYPE_ANY || r->how.from == SQL_TYPE_JSON ||
                              (r->how.from == SQL_TYPE_TEXT && r->how.is_exact);
        return is_field && is_odd ? SQL_ODD_TIME : SQL_READ;
    }
    if (!read_instant(r, &time)) return SQL_UNREADABLE;
    const int64_t ms = cnk_sql_floor(time, 1000) / 1000;
    return give(r, makes_key(r->how) && time % 1000 ? cnk_sql_real((double)ms + 0.5) : cnk_sql_integer(ms));
}

static sql_outcome as_time(reader *r) {
    int64_t time;
    if (r->source == SQL_TYPE_TIME)
        time = r->value.integer;
    else if (r->source != SQL_TYPE_TEXT || !cnk_sql_clock_read(r->value.text, &time)) {
        if (r->source == SQL_TYPE_INTERVAL)
            time = cnk_sql_interval_of(&r->value).clock;
        else if (!is_cast(r->how) || !read_instant(r, &time))
            return SQL_UNREADABLE;
        time -= cnk_sql_floor(time, SQL_DAY);
    }
    return give(r, cnk_sql_integer(round_to_scale(r, time, 0)));
}

static sql_outcome as_interval(reader *r) {
    sql_interval i = {0};
    if (r->source == SQL_TYPE_INTERVAL) return SQL_READ;
    if (r->source == SQL_TYPE_TIME)
        i.clock = r->value.integer;
    else if (r->source != SQL_TYPE_TEXT || !cnk_sql_interval_read(r->value.text, &i))
        return SQL_UNREADABLE;
    return give(r, cnk_sql_interval_value(i, &r->room));
}

/* ---- texts ---------------------------------------------------------------------------------------------------------- */

/* A key has one spelling for 7 and 7.0. */
static cnk_text number_text(const reader *r, char room[SQL_NUMBER_BYTES]) {
    if (r->source == SQL_TYPE_FLOAT) return cnk_sql_real_text(cnk_sql_real_of(&r->value), room);

    const bool has_point = r->value.type == CNK_SQL_REAL && fabs(r->value.real) < 1e15 && !makes_key(r->how);
    return cnk_sql_number_text(&r->value, r->how.has_scale ? r->how.scale : has_point, room);
}

static sql_outcome spell(reader *r, bool as_iso) {
    char room[SQL_NUMBER_BYTES];
    if (r->source == SQL_TYPE_BOOLEAN && !r->how.cuts) {
        const cnk_text word = cnk_sql_datum_boolean(r->value.integer).text;
        return give(r, cnk_sql_text(word.p, r->how.is_brief ? 1 : word.len));
    }
    if (cnk_sql_counts(r->source)) return give_copy(r, number_text(r, room), CNK_SQL_TEXT);
    if (r->source == SQL_TYPE_INTERVAL)
        return give_copy(r, cnk_sql_interval_text(cnk_sql_interval_of(&r->value), room), CNK_SQL_TEXT);
    if (r->value.type == CNK_SQL_INTEGER)
        return give_copy(r, cnk_sql_time_text(r->value.integer, r->source, as_iso, room), CNK_SQL_TEXT);
    if (is_cast(r->how)) return give(r, cnk_sql_string(r->value.text));
    return r->source == SQL_TYPE_BYTES ? give(r, cnk_sql_value_of_bytes(r->value.text.p, r->value.text.len)) : SQL_READ;
}

/* It may stand in braces, and have a hyphen behind any group of four digits. */
static sql_outcome as_uuid(reader *r) {
    enum { DIGITS = 32 };
    char uuid[DIGITS + 4];
    size_t len = 0, digits = 0, i = 0;
    if (r->source != SQL_TYPE_TEXT) return SQL_UNREADABLE;
    cnk_text text = r->value.text;
    if (text.len > 2 && text.p[0] == '{' && text.p[text.len - 1] == '}') text = (cnk_text){text.p + 1, text.len - 2};
    for (; i < text.len && digits < DIGITS && isxdigit(text.p[i]); i++) {
        uuid[len++] = (char)tolower(text.p[i]);
        if (++digits % 4 != 0 || digits == DIGITS) continue;
        if (digits >= 8 && digits <= 20) uuid[len++] = '-';
        i += i + 1 < text.len && text.p[i + 1] == '-';
    }
    return digits == DIGITS && i == text.len ? give_copy(r, (cnk_text){uuid, len}, CNK_SQL_TEXT) : SQL_UNREADABLE;
}

static sql_outcome as_text(reader *r) {
    if (r->how.is_uuid) return as_uuid(r);
    if (r->how.use == SQL_USE_ORDER && r->source != SQL_TYPE_TEXT && r->source != SQL_TYPE_DATE) return SQL_UNREADABLE;
    const sql_outcome outcome = spell(r, false);
    if (r->how.length > 0) r->value.text.len = cnk_sql_prefix_bytes(r->value.text, r->how.length);
    return outcome;
}

static sql_outcome as_bytes(reader *r) {
    if (r->source != SQL_TYPE_TEXT && r->source != SQL_TYPE_BYTES) (void)spell(r, false);
    const cnk_text text = r->value.text;
    if (r->how.from != SQL_TYPE_LITERAL || text.len < 2 || memcmp(text.p, "\\x", 2) != 0)
        return give(r, cnk_sql_blob(text));
    return cnk_sql_room_unhex(&r->room, cnk_sql_behind(text, 2)) ? give(r, cnk_sql_room_value(&r->room, CNK_SQL_BLOB))
                                                                 : SQL_UNREADABLE;
}

/* A field's string is a string of JSON, even "200". Only a cast parses it, unless it spells an object or a list. */
static bool is_json_string(const reader *r) {
    if (r->source != SQL_TYPE_TEXT || r->how.from != SQL_TYPE_ANY || !r->how.is_exact || is_cast(r->how)) return false;

    const cnk_text text = cnk_sql_trimmed(r->value.text);
    return text.len == 0 || (text.p[0] != '{' && text.p[0] != '[');
}

static sql_outcome as_json(reader *r) {
    if (r->source == SQL_TYPE_JSON) return SQL_READ;
    if (cnk_sql_counts(r->source)) return spell(r, true);
    if (is_json_string(r)) {
        cnk_sql_json_add(&r->room, r->value);
        return give(r, cnk_sql_room_value(&r->room, CNK_SQL_TEXT));
    }

    if (r->value.type < CNK_SQL_TEXT || !cnk_sql_json_is_valid(r->value.text)) return SQL_UNREADABLE;
    return give(r, cnk_sql_string(r->value.text));
}

/* ---- any ------------------------------------------------------------------------------------------------------------ */

static sql_outcome as_any(reader *r) {
    if (r->source == SQL_TYPE_BOOLEAN) return give(r, cnk_sql_datum_boolean(r->value.integer));
    if (r->source == SQL_TYPE_JSON) return give(r, cnk_sql_blob(r->value.text));
    if (cnk_sql_is_instant(r->source) || r->source == SQL_TYPE_TIME) return spell(r, true);
    if (r->value.type != CNK_SQL_BLOB || (r->source != SQL_TYPE_TEXT && r->source != SQL_TYPE_BYTES)) return SQL_READ;
    cnk_sql_room_put(&r->room, SQL_TAG_BYTES);
    return give_copy(r, r->value.text, CNK_SQL_BLOB);
}

static sql_outcome as_amount(reader *r) {
    if (r->source == SQL_TYPE_INTERVAL || (r->source == SQL_TYPE_TEXT && is_time(&r->value))) return SQL_READ;
    return cnk_sql_is_instant(r->source) ? spell(r, true) : as_number(r);
}

/* Beside a literal that can only be text, a value must be one. */
static sql_outcome as_literal(reader *r) {
    return r->source != SQL_TYPE_TEXT || (r->how.doubts_times && is_time(&r->value)) ? SQL_UNREADABLE : SQL_READ;
}

/* ---- the steps ------------------------------------------------------------------------------------------------------ */

static sql_outcome unwrap(reader *r) {
    const cnk_text json = cnk_sql_trimmed(r->value.text);
    const cnk_sql_value v = cnk_sql_json_unwrap(json, &r->room);

    r->source = SQL_TYPE_ANY;
    return give(r, r->how.is_exact && v.type == CNK_SQL_REAL && cnk_sql_is_too_long(json) ? cnk_sql_blob(json) : v);
}

static sql_outcome convert(reader *r) {
    static sql_outcome (*const readers[SQL_TYPE_COUNT])(reader * r) = {
        [SQL_TYPE_NULL] = as_any,          [SQL_TYPE_LITERAL] = as_literal,
        [SQL_TYPE_ANY] = as_any,           [SQL_TYPE_AMOUNT] = as_amount,
        [SQL_TYPE_BOOLEAN] = as_boolean,   [SQL_TYPE_INTEGER] = as_integer,
        [SQL_TYPE_NUMBER] = as_number,     [SQL_TYPE_DECIMAL] = as_decimal,
        [SQL_TYPE_FLOAT] = as_float,       [SQL_TYPE_TEXT] = as_text,
        [SQL_TYPE_BYTES] = as_bytes,       [SQL_TYPE_JSON] = as_json,
        [SQL_TYPE_MILLIS] = as_millis,     [SQL_TYPE_DATE] = as_instant,
        [SQL_TYPE_TIMESTAMP] = as_instant, [SQL_TYPE_TIMESTAMPTZ] = as_instant,
        [SQL_TYPE_TIME] = as_time,         [SQL_TYPE_INTERVAL] = as_interval};
    if (is_dynamic(r->source) && r->how.to == SQL_TYPE_ANY) return SQL_READ;
    if (is_dynamic(r->source)) r->source = cnk_sql_datum_open(&r->value);
    return r->source == SQL_TYPE_NULL ? SQL_READ : readers[r->how.to](r);
}

/* A field that is compared with a text is compared as a time if it is one. In JSON, null equals itself, and true is not 1. */
static sql_outcome make_key(reader *r) {
    const bool is_field = r->how.to == SQL_TYPE_TEXT && r->how.from == SQL_TYPE_ANY && r->value.type == CNK_SQL_TEXT;
    if (r->how.to == SQL_TYPE_JSON && r->value.type == CNK_SQL_NULL) return give(r, cnk_sql_blob(cnk_text_of("null")));
    if (r->how.to == SQL_TYPE_JSON && cnk_sql_datum_type(r->value) == SQL_TYPE_BOOLEAN) return SQL_READ;
    return cnk_sql_key_make(is_field ? SQL_TYPE_ANY : r->how.to, r->how.use, &r->value, &r->room);
}

/* Each step begins with an empty room. If the value lies in it, the step gets another. */
static inline sql_outcome take_step(reader *r, sql_outcome (*step)(reader *r)) {
    sql_buffer *buffer = r->room.buffer;
    if (!cnk_sql_lies_in(&r->value, buffer)) {
        buffer->len = 0;
        return step(r);
    }
    sql_buffer other = {0};
    r->room.buffer = &other;
    const sql_outcome outcome = step(r);
    r->room.buffer = buffer;
    if (cnk_sql_lies_in(&r->value, &other)) {
        cnk_sql_buffer_free(r->room.budget, buffer);
        *buffer = other;
    } else {
        cnk_sql_buffer_free(r->room.budget, &other);
    }
    return outcome;
}

/* Most values of fields already are what their use wants. If a time is ready, so is any text. */
static inline bool is_ready(sql_reading how, const cnk_sql_value *v) {
    if (v->type == CNK_SQL_NULL) return true;
    if (how.from != SQL_TYPE_ANY || is_cast(how) || how.is_uuid) return false;
    if (v->type == CNK_SQL_TEXT)
        return (how.to == SQL_TYPE_LITERAL && !(how.doubts_times && v->text.len > 4 && v->text.p[4] == '-')) ||
               ((how.to == SQL_TYPE_TEXT || how.to == SQL_TYPE_ANY) &&
                !(makes_key(how) && cnk_sql_may_be_time(v->text)));
    return (v->type == CNK_SQL_INTEGER || (v->type == CNK_SQL_REAL && fabs(v->real) < 0x1p63)) &&
           ((how.to >= SQL_TYPE_NUMBER && how.to <= SQL_TYPE_FLOAT) ||
            (is_dynamic(how.to) && how.use != SQL_USE_ORDER));
}

unsigned cnk_sql_reading_keeps(sql_reading how) {
    const cnk_sql_value integer = cnk_sql_integer(0), time = cnk_sql_string(cnk_text_of("2000-01-01T00:00:00Z"));
    return 1 << CNK_SQL_NULL | (unsigned)is_ready(how, &integer) << CNK_SQL_INTEGER |
           (unsigned)is_ready(how, &time) << CNK_SQL_TEXT;
}

/* Returns whether the value has the form that its type promises. */
static bool is_well_formed(sql_type type, const cnk_sql_value *v) {
    if (type == SQL_TYPE_TEXT || type == SQL_TYPE_BYTES || type == SQL_TYPE_JSON) return v->type >= CNK_SQL_TEXT;
    if (cnk_sql_is_instant(type) || type == SQL_TYPE_TIME) return v->type == CNK_SQL_INTEGER;
    return type != SQL_TYPE_BOOLEAN || v->type == CNK_SQL_INTEGER;
}

static sql_type source_of(sql_type from, const cnk_sql_value *v) {
    if (from == SQL_TYPE_LITERAL) from = SQL_TYPE_TEXT;
    return from != SQL_TYPE_NULL && is_well_formed(from, v) ? from : SQL_TYPE_ANY;
}

__attribute__((noinline)) static sql_outcome read_in_steps(sql_budget *b, sql_reading how, cnk_sql_value *value,
                                                           sql_buffer *room) {
    reader r = {how, source_of(how.from, value), *value, {b, room, false}};
    if (r.source == SQL_TYPE_JSON && how.to != SQL_TYPE_JSON && how.to != SQL_TYPE_TEXT && how.to != SQL_TYPE_BYTES)
        (void)take_step(&r, unwrap);
    sql_outcome outcome = take_step(&r, convert);
    if (outcome != SQL_UNREADABLE && makes_key(how)) {
        if (how.to == SQL_TYPE_JSON) (void)take_step(&r, unwrap);
        if (take_step(&r, make_key) == SQL_ROUNDED) outcome = how.from == how.to ? SQL_UNREADABLE : SQL_ROUNDED;
    }
    if (r.room.has_failed) return SQL_NO_MEMORY;
    const bool is_spared = how.use == SQL_USE_TRY || how.use == SQL_USE_EQUAL;
    if (outcome == SQL_UNREADABLE && (!is_spared || (how.doubts_times && r.source == SQL_TYPE_TEXT))) return outcome;
    if (outcome != SQL_UNREADABLE) {
        *value = r.value;
        return outcome;
    }
    *value = how.use == SQL_USE_TRY ? (cnk_sql_value){0} : cnk_sql_blob((cnk_text){"", 1}); /* SQL_TAG_UNEQUAL */
    return how.use == SQL_USE_TRY ? SQL_READ : SQL_UNEQUAL;
}

/* The texts of fields have two short cuts, to a time and to a key. */
sql_outcome cnk_sql_read(sql_budget *b, sql_reading how, cnk_sql_value *value, sql_buffer *room) {
    sql_spelled_time t;
    if (is_ready(how, value)) return SQL_READ;
    if (how.from != SQL_TYPE_ANY || value->type != CNK_SQL_TEXT || how.has_scale || cnk_sql_lies_in(value, room))
        return read_in_steps(b, how, value, room);
    if (how.to == SQL_TYPE_ANY && makes_key(how)) {
        sql_room to = {b, room, false};
        room->len = 0;
        value->text = cnk_sql_key_of_text(value->text, &to);
        return to.has_failed ? SQL_NO_MEMORY : SQL_READ;
    }
    if (how.to != SQL_TYPE_TIMESTAMPTZ || !cnk_sql_time_read(value->text, &t) ||
        !cnk_sql_time_is_valid(cnk_sql_time_local(&t) - t.offset))
        return read_in_steps(b, how, value, room);
    *value = cnk_sql_integer(cnk_sql_time_local(&t) - t.offset);
    return SQL_READ;
}

/* ---- what a reading does -------------------------------------------------------------------------------------------- */

static bool keeps_form(sql_reading how) {
    const sql_type from = how.from, to = how.to;
    if (from == to) return !is_cast(how) || (to != SQL_TYPE_TEXT && to != SQL_TYPE_FLOAT);
    if (from == SQL_TYPE_LITERAL) return to == SQL_TYPE_TEXT || to == SQL_TYPE_ANY;
    if (from == SQL_TYPE_AMOUNT || from == SQL_TYPE_INTERVAL) return to == SQL_TYPE_ANY;
    if (cnk_sql_is_instant(from)) return to == SQL_TYPE_TIMESTAMP || to == SQL_TYPE_TIMESTAMPTZ;
    if (!cnk_sql_counts(from)) return from == SQL_TYPE_JSON && to == SQL_TYPE_TEXT;
    if (to == SQL_TYPE_ANY) return from != SQL_TYPE_BOOLEAN;
    if (to == SQL_TYPE_NUMBER || to == SQL_TYPE_AMOUNT) return true;
    if (to == SQL_TYPE_DECIMAL) return from != SQL_TYPE_FLOAT || !is_cast(how);
    const bool is_whole = from == SQL_TYPE_BOOLEAN || from == SQL_TYPE_INTEGER || from == SQL_TYPE_MILLIS;
    return is_whole && (to == SQL_TYPE_INTEGER || to == SQL_TYPE_MILLIS || (to == SQL_TYPE_FLOAT && !is_cast(how)));
}

bool cnk_sql_reading_changes(sql_reading how) {
    if (how.from == SQL_TYPE_NULL) return false;
    if (!keeps_form(how) || how.is_uuid || (is_cast(how) && (how.has_scale || how.length))) return true;
    const bool is_whole = how.from == SQL_TYPE_BOOLEAN || how.from == SQL_TYPE_INTEGER || how.from == SQL_TYPE_MILLIS;
    return makes_key(how) && !is_whole && !cnk_sql_is_own_key(how.to);
}

bool cnk_sql_reading_can_fail(sql_reading how) {
    if (how.doubts_times) return true;
    if (!cnk_sql_reading_changes(how) || how.use == SQL_USE_TRY || how.use == SQL_USE_EQUAL) return false;
    if (how.to == SQL_TYPE_TEXT) return how.use == SQL_USE_ORDER || how.is_uuid;
    const bool stays_number =
        cnk_sql_counts(how.from) && !is_cast(how) && how.to >= SQL_TYPE_NUMBER && how.to <= SQL_TYPE_FLOAT;
    return how.to != SQL_TYPE_ANY && !stays_number && (how.from != how.to || is_cast(how));
}

static const char *noun_for(sql_type type) {
    static const char *const nouns[SQL_TYPE_COUNT] = {[SQL_TYPE_LITERAL] = "a text",
                                                      [SQL_TYPE_AMOUNT] = "a number or a time",
                                                      [SQL_TYPE_BOOLEAN] = "a boolean",
                                                      [SQL_TYPE_INTEGER] = "an integer of 64 bits",
                                                      [SQL_TYPE_TEXT] = "a text",
                                                      [SQL_TYPE_BYTES] = "hexadecimal",
                                                      [SQL_TYPE_JSON] = "JSON",
                                                      [SQL_TYPE_DATE] = "a date like '2026-12-24'",
                                                      [SQL_TYPE_TIME] = "a time of day like '18:30:00'",
                                                      [SQL_TYPE_INTERVAL] = "an interval like '1 day 2 hours'"};
    const bool is_moment = type == SQL_TYPE_MILLIS || cnk_sql_is_instant(type);
    return nouns[type] ? nouns[type] : is_moment ? "a time like '2026-12-24 18:30:00'" : "a number";
}

static const char *cast_for(sql_type type) {
    return type == SQL_TYPE_LITERAL                             ? "text"
           : type == SQL_TYPE_MILLIS                            ? "timestamptz"
           : type == SQL_TYPE_NUMBER || type == SQL_TYPE_AMOUNT ? "decimal"
                                                                : cnk_sql_type_name(type);
}

void cnk_sql_reading_explain(sql_reading how, const cnk_sql_value *value, char ret_text[SQL_READING_TEXT_BYTES]) {
    char quoted[SQL_QUOTE_BYTES];
    cnk_sql_value v = *value;
    reader r = {how, source_of(how.from, value), *value, {0}};
    r.how.is_exact = false; /* it would need a room */
    if (r.source == SQL_TYPE_BYTES || (r.source == SQL_TYPE_TEXT && v.type == CNK_SQL_BLOB)) v.text.len = 0;
    if (r.source == SQL_TYPE_JSON) r.source = SQL_TYPE_TEXT;
    if (is_dynamic(r.source)) r.source = cnk_sql_datum_open(&r.value);
    cnk_sql_datum_quote(v, quoted);
    const bool is_number = r.source != SQL_TYPE_BOOLEAN && as_number(&r) != SQL_UNREADABLE;
    const bool wants_time = how.to == SQL_TYPE_MILLIS || cnk_sql_is_instant(how.to);
    const size_t size = SQL_READING_TEXT_BYTES;
    if (how.is_uuid)
        snprintf(ret_text, size, "%s is not a uuid. Write TRY_CAST(x AS uuid) to get NULL for such values", quoted);
    else if (is_number && how.to == SQL_TYPE_INTEGER && how.length)
        snprintf(ret_text, size, "%s is not a smallint, from -32768 to 32767. Write BIGINT, or TRY_CAST", quoted);
    else if (cnk_sql_counts(how.to) && value->type >= CNK_SQL_TEXT && how.from == SQL_TYPE_JSON && v.text.len > 0 &&
             v.text.p[0] == '[')
        snprintf(ret_text, size, "%s is a list. Write x ->> 0 for an element, or json_remove(x, '$[0]') to drop it",
                 quoted);
    else if (value->type == CNK_SQL_BLOB && how.from == SQL_TYPE_ANY && v.text.len > 0 && v.text.p[0] == '{')
        snprintf(ret_text, size, "%s is an object, and not %s. Name one of its members, as in x.name", quoted,
                 noun_for(how.to));
    else if (is_number && wants_time && how.from != SQL_TYPE_ANY && fabs(cnk_sql_real_of(&r.value)) < 1e6)
        snprintf(ret_text, size,
                 "%s is a number, and no time. Write a date in quotes, as in '2026-12-24', or an "
                 "interval, as in INTERVAL '7 days'",
                 quoted);
    else if (is_number && wants_time)
        snprintf(ret_text, size, "%s as milliseconds is %s. Write to_timestamp(x) for seconds, or divide x to get them",
                 quoted, is_early(&r.value) ? "before 1973" : "no valid time");
    else if (is_number && how.to == SQL_TYPE_DECIMAL && how.has_scale)
        snprintf(ret_text, size,
                 "%s does not fit DECIMAL(%d, %d), or is exact only to 15 digits. Choose "
                 "other digits, or DOUBLE PRECISION",
                 quoted, how.length, how.scale);
    else if (is_number && (how.to == SQL_TYPE_NUMBER || how.to == SQL_TYPE_DECIMAL || is_dynamic(how.to)))
        snprintf(ret_text, size,
                 "%s has more digits than are exact here. Write CAST(x AS DOUBLE PRECISION) to round it", quoted);
    else if (how.from != SQL_TYPE_LITERAL && (cnk_sql_counts(how.to) || how.to == SQL_TYPE_DATE) && is_time(&v))
        snprintf(ret_text, size, "%s is a time. Write x::date + 1, x + INTERVAL '1 hour' or extract(epoch FROM x)",
                 quoted);
    else if (how.from != SQL_TYPE_LITERAL && cnk_sql_counts(how.to) && r.source == SQL_TYPE_INTERVAL)
        snprintf(ret_text, size,
                 "%s is an interval. Write extract(epoch FROM x) for its seconds, or INTERVAL '1 hour' beside it",
                 quoted);
    else if (how.from == SQL_TYPE_LITERAL)
        snprintf(ret_text, size, "%s is not %s", quoted, noun_for(how.to));
    else if (how.doubts_times && is_time(&v))
        snprintf(ret_text, size, "%s " SQL_NO_ISO_TIME, quoted);
    else if (how.to == SQL_TYPE_LITERAL || how.to == SQL_TYPE_TEXT)
        snprintf(ret_text, size, "%s is not a text. Write CAST(x AS text) to compare it as one", quoted);
    else
        snprintf(ret_text, size, "%s is not %s. Write TRY_CAST(x AS %s) to get NULL for such values", quoted,
                 noun_for(how.to), cast_for(how.to));
}

/* ---- literals and results ------------------------------------------------------------------------------------------- */

sql_type cnk_sql_number_literal(cnk_text text, cnk_sql_value *ret) {
    bool is_rounded;
    if (text.len > 2 && text.len <= 18 && text.p[0] == '0' && tolower(text.p[1]) == 'x') {
        uint64_t n = 0;
        for (size_t i = 2; i < text.len; i++) {
            if (!isxdigit(text.p[i])) return SQL_TYPE_NULL;
            n = n << 4 | cnk_sql_hex_digit(text.p[i]);
        }
        *ret = cnk_sql_integer((int64_t)n);
        return SQL_TYPE_INTEGER;
    }
    if (!cnk_sql_number_read(text, ret, &is_rounded)) return SQL_TYPE_NULL;
    return ret->type == CNK_SQL_INTEGER ? SQL_TYPE_INTEGER : SQL_TYPE_DECIMAL;
}

sql_shape cnk_sql_show(sql_budget *b, sql_type type, cnk_sql_value *value, sql_buffer *room) {
    if (value->type == CNK_SQL_NULL || (value->type != CNK_SQL_BLOB && type < SQL_TYPE_DATE && type != SQL_TYPE_JSON))
        return SQL_SHAPE_PLAIN;
    reader r = {{0}, source_of(type, value), *value, {b, room, false}};
    const bool is_opened = is_dynamic(r.source);
    if (is_opened) r.source = cnk_sql_datum_open(&r.value);
    const bool is_digits = cnk_sql_counts(r.source) && r.value.type == CNK_SQL_BLOB;
    if (is_digits) r.value.type = CNK_SQL_TEXT;
    room->len = 0;
    if (r.source >= SQL_TYPE_DATE) (void)spell(&r, true);
    *value = r.value;
    return is_digits                                   ? SQL_SHAPE_DIGITS
           : r.source == SQL_TYPE_JSON                 ? SQL_SHAPE_JSON
           : r.source == SQL_TYPE_BOOLEAN && is_opened ? SQL_SHAPE_BOOLEAN
                                                       : SQL_SHAPE_PLAIN;
}
