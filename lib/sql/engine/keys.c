/*     value                       key
 *     a boolean                   0 or 1
 *     a number from 2^63 on       a tag, the count of digits in 8 bytes, and the digits without the zeros at their end.
 *                                 SQLite sorts blobs behind all numbers
 *     a number below -2^63        for equality the same, with its minus
 *     a long fraction             for equality: a tag and its digits. For order: a double that lies on the same side of each
 *                                 number of up to 15 digits. So it serves only beside such a constant
 *     a number of the type any    for order: a tag, its nearest double, and its side of that with its digits. So all numbers are exact
 *     a text that is an ISO time  the time in UTC, or only its date at midnight. It sorts among other texts
 *     an object or a list         its canonical text, as a blob. For order: [, and each part behind the rank of its type
 *     an interval                 its length; in the type any, behind a tag */
#include "sql/engine/keys.h"

#include <math.h>
#include <stdlib.h>

#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"
#include "sql/engine/nested.h"

enum { DATE_BYTES = 10, TIME_BYTES = 19, RANKED_BYTES_MAX = 256 << 10, ARENA_CHUNK_BYTES = 4096 };

bool cnk_sql_is_own_key(sql_type type) {
    return type != SQL_TYPE_ANY && type != SQL_TYPE_AMOUNT && type != SQL_TYPE_NUMBER && type != SQL_TYPE_DECIMAL &&
           type != SQL_TYPE_JSON && type != SQL_TYPE_INTERVAL;
}

static void add_tagged(sql_room *room, char tag, uint64_t n) {
    char *to = cnk_sql_room_take(room, 1 + sizeof n);
    if (to) to[0] = tag;
    for (size_t i = 1; to && i <= sizeof n; i++) to[i] = (char)(n >> (64 - 8 * i));
}

/* Returns the side on which a decimal lies of the number that its nearest double stands for: -1, 0 or 1. That number is an
 * integer or has up to 15 digits. If there is none, only the order among such decimals matters. */
static int side_of(sql_decimal d, const cnk_sql_value *nearest) {
    const double size = fabs(nearest->real);
    sql_decimal other = {0};

    if (size >= 0x1p53 ? !cnk_sql_decimal_of(nearest, &other) : !cnk_sql_decimal_of_exact(nearest, &other))
        other = (sql_decimal){(exact_int)nearest->real, 0};
    if (size >= 0x1p53 && size <= 0x1p63) other = (sql_decimal){(exact_int)nearest->real, 0};

    if (!cnk_sql_decimal_add(d, cnk_sql_decimal_negated(other), &other)) other = d;
    return (other.digits > 0) - (other.digits < 0);
}

static sql_outcome key_of_number(sql_use use, cnk_sql_value *v, sql_room *room);

static sql_outcome key_of_fraction(sql_use use, cnk_sql_value *v, sql_room *room) {
    char text[SQL_NUMBER_BYTES];
    sql_decimal d;
    const bool fits = cnk_sql_decimal_of(v, &d);
    cnk_sql_value shortest = fits ? cnk_sql_decimal_value(d, text) : *v;

    if (!cnk_sql_is_long_fraction(&shortest)) {
        const sql_outcome outcome = key_of_number(use, &shortest, room);
        *v = shortest;
        return outcome;
    }

    if (use == SQL_USE_EQUAL) {
        add_tagged(room, SQL_TAG_NUMBER_KEY, 0);
        cnk_sql_room_add(room, shortest.text);
        *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
        return SQL_READ;
    }

    if (!fits) return SQL_ROUNDED;
    *v = cnk_sql_real(cnk_sql_decimal_real(d));
    if (!cnk_sql_is_inexact(v)) v->real = nextafter(v->real, side_of(d, v) < 0 ? -INFINITY : INFINITY);
    return key_of_number(use, v, room);
}

static sql_outcome key_of_number(sql_use use, cnk_sql_value *v, sql_room *room) {
    char text[SQL_NUMBER_BYTES];
    sql_decimal d;
    if (v->type == CNK_SQL_INTEGER || (v->type == CNK_SQL_REAL && v->real >= -0x1p63 && v->real < 0x1p63))
        return SQL_READ;
    if (cnk_sql_is_long_fraction(v)) return key_of_fraction(use, v, room);

    const double real = cnk_sql_real_of(v);
    if (real < 0 && (use == SQL_USE_ORDER || (v->type == CNK_SQL_REAL && isinf(real)))) {
        const cnk_sql_value nearest = cnk_sql_real(real);
        const bool is_rounded = v->type == CNK_SQL_BLOB && !(cnk_sql_decimal_of(&nearest, &d) &&
                                                             cnk_text_equal(cnk_sql_decimal_text(d, 0, text), v->text));
        *v = cnk_sql_real(real < -0x1p63 ? real : nextafter(real, -INFINITY));
        return is_rounded ? SQL_ROUNDED : SQL_READ;
    }
    cnk_text digits = v->type != CNK_SQL_REAL     ? v->text
                      : cnk_sql_decimal_of(v, &d) ? cnk_sql_decimal_text(d, 0, text)
                                                  : (cnk_text){"", 0};
    add_tagged(room, SQL_TAG_NUMBER_KEY, digits.len ? digits.len : UINT32_MAX);
    while (digits.len > 0 && digits.p[digits.len - 1] == '0') digits.len--;
    cnk_sql_room_add(room, digits);
    *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
    return SQL_READ;
}

/* Numbers with the same nearest double, and on the same side of it, have the same magnitude. So their digits decide. */
static sql_outcome rank_of_number(cnk_sql_value *v, sql_room *room) {
    const cnk_sql_value nearest = cnk_sql_real(cnk_sql_real_of(v) + 0.0);
    const bool may_differ = v->type == CNK_SQL_BLOB || (v->type == CNK_SQL_INTEGER && fabs(nearest.real) >= 0x1p53);
    sql_decimal d = {0};
    uint64_t bits;
    if (may_differ && !cnk_sql_decimal_of(v, &d)) return SQL_ROUNDED;

    memcpy(&bits, &nearest.real, sizeof bits);
    add_tagged(room, SQL_TAG_NUMBER_KEY, nearest.real < 0 ? ~bits : bits | UINT64_C(1) << 63);

    const int side = may_differ ? side_of(d, &nearest) : 0;
    if (side == 0) {
        cnk_sql_room_put(room, 1);
    } else {
        for (int length = cnk_sql_decimal_length(d); length < SQL_DIGITS_MAX; length++) d.digits *= 10;
        add_tagged(room, (char)(1 + side), (uint64_t)((exact_uint)d.digits >> 64));
        add_tagged(room, 0, (uint64_t)d.digits);
    }

    *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
    return SQL_READ;
}

/* The fraction keeps all its digits, so times that differ by nanoseconds stay apart. */
cnk_text cnk_sql_key_of_text(cnk_text given, sql_room *room) {
    char text[SQL_TIME_BYTES];
    sql_spelled_time t;
    if (!cnk_sql_may_be_time(given) || !cnk_sql_time_read(given, &t) || !cnk_sql_time_is_valid(t.local - t.offset))
        return given;
    while (t.fraction.len > 0 && t.fraction.p[t.fraction.len - 1] == '0') t.fraction.len--;
    const bool is_midnight = (t.local - t.offset) % SQL_DAY == 0 && t.fraction.len == 0;
    if (t.is_regular && t.offset == 0)
        return (cnk_text){given.p, is_midnight ? DATE_BYTES : TIME_BYTES + (t.fraction.len ? 1 + t.fraction.len : 0)};
    cnk_sql_room_add(
        room, cnk_sql_time_text(t.local - t.offset, is_midnight ? SQL_TYPE_DATE : SQL_TYPE_TIMESTAMP, true, text));
    if (t.fraction.len > 0) cnk_sql_room_put(room, '.');
    cnk_sql_room_add(room, t.fraction);
    return cnk_sql_room_value(room, CNK_SQL_TEXT).text;
}

/* ---- the order of JSON ---------------------------------------------------------------------------------------------- */

enum { END, EMPTY_DOCUMENT, JSON_NULL, STRING, NUMBER, FALSE_VALUE, TRUE_VALUE, LIST, OBJECT, ARRAY_NULL };

typedef struct ranking {
    sql_room *room;
    cnk_arena arena;
    bool is_document;
} ranking;

static void add_value(ranking *r, const cnk_json_value *v);

/* The bytes 0 and 1 take two, so that END sorts before every text. */
static void add_string(sql_room *room, cnk_text text) {
    for (size_t i = 0; i < text.len; i++) {
        if ((uint8_t)text.p[i] < 2) cnk_sql_room_put(room, 1);
        cnk_sql_room_put(room, (char)(text.p[i] + ((uint8_t)text.p[i] < 2)));
    }
    cnk_sql_room_put(room, END);
}

/* In jsonb, shorter names come first. */
static int compare_names(const void *left, const void *right) {
    const cnk_text a = ((const cnk_json_value *)left)->name, b = ((const cnk_json_value *)right)->name;
    return a.len != b.len ? (a.len > b.len) - (a.len < b.len) : memcmp(a.p, b.p, a.len);
}

static void add_object(ranking *r, const cnk_json_value *v) {
    cnk_json_value *members = cnk_arena_alloc(&r->arena, (v->count + 1) * sizeof *members);
    size_t count = 0;
    if (!members) {
        r->room->has_failed = !cnk_sql_accept(r->room->budget, CHRONIK_ENOMEM, NULL);
        return;
    }
    for (const cnk_json_value *it = v->first; it; it = it->next) members[count++] = *it;
    qsort(members, count, sizeof *members, compare_names);
    add_tagged(r->room, OBJECT, count);
    const bool was_document = r->is_document;
    r->is_document = true;
    for (size_t i = 0; i < count; i++) {
        add_string(r->room, members[i].name);
        add_value(r, &members[i]);
    }
    r->is_document = was_document;
}

static void add_value(ranking *r, const cnk_json_value *v) {
    sql_room *room = r->room;
    if (v->type == CNK_JSON_OBJECT) {
        add_object(r, v);
    } else if (v->type == CNK_JSON_ARRAY) {
        add_tagged(room, LIST, r->is_document ? v->count : 0);
        for (const cnk_json_value *it = v->first; it; it = it->next) add_value(r, it);
        cnk_sql_room_put(room, END);
    } else if (v->type == CNK_JSON_NUMBER) {
        cnk_sql_value number = cnk_sql_json_unwrap(v->text, room), nearest = cnk_sql_real(cnk_sql_real_of(&number));
        cnk_sql_room_put(room, NUMBER);
        if (rank_of_number(&number, room) != SQL_READ) (void)rank_of_number(&nearest, room);
    } else if (v->type == CNK_JSON_STRING) {
        cnk_sql_room_put(room, STRING);
        const size_t len = room->buffer->len; /* the key of a time may get there at once */
        const cnk_text key = r->is_document ? v->text : cnk_sql_key_of_text(v->text, room);
        add_string(room, room->buffer->len == len ? key : (cnk_text){"", 0});
    } else if (v->type == CNK_JSON_NULL) {
        cnk_sql_room_put(room, r->is_document ? JSON_NULL : ARRAY_NULL);
    } else {
        cnk_sql_room_put(room, v->type == CNK_JSON_TRUE ? TRUE_VALUE : FALSE_VALUE);
    }
}

void cnk_sql_key_add_json(sql_room *room, cnk_text json, bool is_document) {
    ranking r = {.room = room, .is_document = is_document};
    const cnk_json_value *tree = NULL;
    cnk_arena_init(&r.arena, ARENA_CHUNK_BYTES, 0);
    const int rc =
        json.len > RANKED_BYTES_MAX ? CHRONIK_EINVAL : cnk_json_tree(json.p, json.len, &r.arena, NULL, &tree);
    if (rc == CHRONIK_EINVAL)
        cnk_sql_fail(room->budget, rc, "JSON has an order only up to %d KiB. Write CAST(x AS text), or pick a part",
                     RANKED_BYTES_MAX >> 10);
    cnk_sql_room_put(room, '[');
    if (rc != 0)
        room->has_failed = !cnk_sql_accept(room->budget, rc, NULL);
    else if (is_document && tree->type == CNK_JSON_ARRAY && tree->count == 0)
        cnk_sql_room_put(room, EMPTY_DOCUMENT);
    else
        add_value(&r, tree);
    cnk_arena_free(&r.arena);
}

/* ---- all types ------------------------------------------------------------------------------------------------------ */

sql_outcome cnk_sql_key_make(sql_type type, sql_use use, cnk_sql_value *v, sql_room *room) {
    cnk_sql_value opened = *v;
    if (cnk_sql_is_own_key(type)) return SQL_READ;
    const sql_type own = cnk_sql_datum_open(&opened);
    if (use == SQL_USE_ORDER && (type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT) && cnk_sql_counts(own)) {
        *v = opened;
        return rank_of_number(v, room);
    }
    switch (own) {
    case SQL_TYPE_NUMBER: return key_of_number(use, v, room);
    case SQL_TYPE_TEXT: v->text = cnk_sql_key_of_text(v->text, room); break;
    case SQL_TYPE_BOOLEAN: *v = opened; break;
    case SQL_TYPE_JSON:
        if (use == SQL_USE_ORDER)
            cnk_sql_key_add_json(room, opened.text, false);
        else
            (void)cnk_sql_json_add_canonical(room, opened.text);
        *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
        break;
    case SQL_TYPE_INTERVAL:
        *v = cnk_sql_integer(cnk_sql_interval_length(cnk_sql_interval_of(v)));
        if (type == SQL_TYPE_INTERVAL) break;
        add_tagged(room, SQL_TAG_INTERVAL_KEY, (uint64_t)v->integer ^ UINT64_C(1) << 63);
        *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
        break;
    default: break;
    }
    return SQL_READ;
}

sql_type cnk_sql_key_kind(const cnk_sql_value *key) {
    if (key->type != CNK_SQL_BLOB) return key->type == CNK_SQL_TEXT ? SQL_TYPE_TEXT : SQL_TYPE_NUMBER;
    const int tag = key->text.len ? key->text.p[0] : SQL_TAG_BYTES;
    return tag == SQL_TAG_NUMBER_KEY     ? SQL_TYPE_NUMBER
           : tag == SQL_TAG_INTERVAL_KEY ? SQL_TYPE_INTERVAL
           : tag == SQL_TAG_BYTES        ? SQL_TYPE_BYTES
                                         : SQL_TYPE_JSON;
}
