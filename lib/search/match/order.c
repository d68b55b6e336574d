/* The order of hits by fields and scores. A record's rank has one value for each key:
 *
 *     kind 1, length 2, then: a score, 4 bytes of a float; any other value, as it is written; nothing where the field is missing
 *
 * Numbers and times come first, then IP addresses, then texts. Beside a number, a time counts as milliseconds since 1970.
 * A missing value comes last in both directions. Of several values the one that comes first counts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/list.h"
#include "search/match/date.h"
#include "search/match/values.h"

enum { RANK_SCORE, RANK_NUMBER, RANK_TIME, RANK_ADDRESS, RANK_TEXT, RANK_MISSING };
enum { VALUE_HEAD = 3 };

typedef struct order_value {
    uint8_t kind;
    bool stands_in; /* it is of the field's `instead` */
    uint16_t len;
    char bytes[CNK_ORDER_TEXT_MAX];
} order_value;

typedef struct order_key {
    bool score, descending;
    bool millis; /* a time becomes a number, and so do true and false */
    cnk_text name;
    search_field field;
    order_value value, before_json; /* of the record at hand */
} order_key;

struct cnk_order {
    cnk_query names; /* for its arena and its differences */
    order_key keys[CNK_ORDER_KEYS_MAX];
    size_t count;
    search_walk walk;
    uint8_t rank[CNK_ORDER_KEYS_MAX * (VALUE_HEAD + CNK_ORDER_TEXT_MAX)];
};

static int add(cnk_order **order, cnk_text name, bool descending, bool documents, chronik_error *err) {
    if (!*order) {
        *order = cnk_calloc(1, sizeof **order);
        if (!*order) return CHRONIK_ENOMEM;
        cnk_arena_init(&(*order)->names.arena, 256, 0);
    }
    cnk_order *o = *order;
    search_builder b = {.query = &o->names, .err = err, .documents = documents};
    if (o->count == CNK_ORDER_KEYS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "hits are sorted by up to %d keys", CNK_ORDER_KEYS_MAX);
    order_key *key = &o->keys[o->count];
    char *copy = cnk_arena_alloc(&o->names.arena, name.len + 1);
    if (!copy) return CHRONIK_ENOMEM;
    key->name = (cnk_text){memcpy(copy, name.p, name.len), name.len};
    key->descending = descending;
    key->millis = documents;
    key->score = cnk_text_equal(name, (cnk_text){"_score", 6});
    if (!key->score && cnk_search_field_read(&b, name, &key->field) && key->field.part == PART_ANY)
        cnk_search_refuse(&b, "sorting by '%.*s' is not offered", (int)name.len, name.p);
    o->count += !b.error;
    return b.error;
}

int cnk_order_add(cnk_order **order, cnk_text name, bool descending, chronik_error *err) {
    return add(order, name, descending, false, err);
}

int cnk_order_add_for_documents(cnk_order **order, cnk_text name, bool descending, chronik_error *err) {
    return add(order, name, descending, true, err);
}

int cnk_order_fork(const cnk_order *parent, cnk_order **ret_order) {
    cnk_order *o = cnk_calloc(1, sizeof *o);
    if (!o) return CHRONIK_ENOMEM;
    for (const order_key *key = parent->keys; key < parent->keys + parent->count; key++)
        o->keys[o->count++] =
            (order_key){.score = key->score, .descending = key->descending, .millis = key->millis, .field = key->field};
    *ret_order = o;
    return 0;
}

void cnk_order_free(cnk_order *o) {
    if (o) cnk_arena_free(&o->names.arena);
    cnk_free(o);
}

cnk_order_kind cnk_order_kind_of(const cnk_order *o) {
    const order_key *first = &o->keys[0];
    cnk_order_kind kind = {.keys = o->count,
                           .by_score = first->score,
                           .by_time = !first->score && first->field.part == PART_TIMESTAMP,
                           .descending = first->descending};
    for (size_t i = 0; i < o->count; i++) kind.scores |= o->keys[i].score;
    return kind;
}

unsigned cnk_order_differences(const cnk_order *o) { return atomic_load(&o->names.differences); }

bool cnk_order_fields(const cnk_order *o, search_field_visit *visit, void *arg) {
    for (const order_key *key = o->keys; key < o->keys + o->count; key++)
        if (key->score || !visit(arg, &key->field, NULL)) return false;
    return true;
}

/* ---- values ----------------------------------------------------------------------------------------------------------- */

static void find_type(const order_key *key, order_value *v) {
    const cnk_text text = {v->bytes, v->len};
    char room[CNK_DIGITS_MAX];
    uint8_t ip[IP_BYTES];
    int64_t number = cnk_text_is(text, "true");
    if (!(key->millis ? number || cnk_text_is(text, "false") || cnk_date_of_document(text, &number)
                      : cnk_date_of_iso(text, &number))) {
        v->kind = cnk_ip_read(text, ip) ? RANK_ADDRESS : RANK_TEXT;
        return;
    }
    v->kind = key->millis ? RANK_NUMBER : RANK_TIME;
    if (!key->millis) return;
    const cnk_text digits = cnk_digits(number, room);
    memcpy(v->bytes, digits.p, digits.len);
    v->len = (uint16_t)digits.len;
}

/* As much of it as is UTF-8 and fits: a client gets that as JSON, and sends the same back. */
static void value_set(const order_key *key, order_value *v, cnk_text text) {
    const uint8_t *from = (const uint8_t *)text.p, *p = from, *end = p + text.len;
    cnk_decimal number;
    v->len = 0;
    while (p < end && cnk_utf8_next(&p, end) >= 0 && p - from <= CNK_ORDER_TEXT_MAX) v->len = (uint16_t)(p - from);
    if (v->len) memcpy(v->bytes, from, v->len);
    v->kind = !key->field.as_text && cnk_decimal_read((cnk_text){v->bytes, v->len}, &number) ? RANK_NUMBER : RANK_TEXT;
    if (v->kind == RANK_TEXT && !key->field.whole) find_type(key, v);
}

static void score_set(order_value *v, float score) {
    v->kind = RANK_SCORE;
    v->len = sizeof score;
    memcpy(v->bytes, &score, sizeof score);
}

static float score_in(cnk_text value) {
    float score;
    memcpy(&score, value.p, sizeof score);
    return score;
}

/* A number as it is; a time as milliseconds, with the finer digits that it has. */
static cnk_text number_of(uint8_t kind, cnk_text value, char room[2 * CNK_DIGITS_MAX]) {
    int64_t ms;
    if (kind != RANK_TIME || !cnk_date_of_iso(value, &ms)) return value;
    cnk_text number = cnk_digits(ms, room);
    size_t at = strlen("2026-12-24T18:30:00."), len = 0;
    if (ms < 0 || value.len <= at || (value.p[at - 1] != '.' && value.p[at - 1] != ',')) return number;
    while (at + len < value.len && len < CNK_DIGITS_MAX && value.p[at + len] >= '0' && value.p[at + len] <= '9') len++;
    if (len <= 3) return number;
    room[CNK_DIGITS_MAX] = '.';
    memcpy(room + CNK_DIGITS_MAX + 1, value.p + at + 3, len - 3);
    number.len += len - 2;
    return number;
}

/* Digits alone, without a leading zero. */
static bool is_natural(cnk_text number) {
    size_t len = 0;
    while (len < number.len && number.p[len] >= '0' && number.p[len] <= '9') len++;
    return len == number.len && len > 0 && number.p[0] != '0';
}

static int compare_naturals(cnk_text a, cnk_text b) {
    size_t at = 0;
    if (a.len != b.len) return a.len < b.len ? -1 : 1;

    while (at + 1 < a.len && a.p[at] == b.p[at]) at++;
    return a.p[at] - b.p[at];
}

static int compare_alike(uint8_t kind, cnk_text a, cnk_text b) {
    cnk_decimal x, y;
    if (kind == RANK_NUMBER && is_natural(a) && is_natural(b)) return compare_naturals(a, b);
    if (kind == RANK_SCORE) return (score_in(a) > score_in(b)) - (score_in(a) < score_in(b));
    if (kind == RANK_NUMBER && cnk_decimal_read(a, &x) && cnk_decimal_read(b, &y)) return cnk_decimal_compare(&x, &y);
    return kind == RANK_ADDRESS ? cnk_ip_compare(a, b) : cnk_search_compare_texts(a, b);
}

static int compare_values(const order_key *key, uint8_t a_kind, cnk_text a, uint8_t b_kind, cnk_text b) {
    if (a_kind == RANK_MISSING || b_kind == RANK_MISSING) return a_kind - b_kind;
    char rooms[2][2 * CNK_DIGITS_MAX];
    a = number_of(a_kind, a, rooms[0]);
    b = number_of(b_kind, b, rooms[1]);
    if (a_kind == RANK_TIME) a_kind = RANK_NUMBER;
    if (b_kind == RANK_TIME) b_kind = RANK_NUMBER;
    const int order = a_kind != b_kind ? a_kind - b_kind : compare_alike(a_kind, a, b);
    return key->descending ? -order : order;
}

static void offer(order_key *key, cnk_text text, bool stands_in) {
    order_value v;
    value_set(key, &v, text);
    v.stands_in = stands_in;
    if (key->value.kind != RANK_MISSING && key->value.stands_in != stands_in) {
        if (!stands_in) key->value = v;
        return;
    }
    const cnk_text before = {key->value.bytes, key->value.len};
    if (compare_values(key, v.kind, (cnk_text){v.bytes, v.len}, key->value.kind, before) < 0) key->value = v;
}

static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_order *o = CNK_CONTAINER(w, cnk_order, walk);
    for (order_key *key = o->keys; key < o->keys + o->count && !piece; key++)
        if (key->field.part == part && cnk_text_equal(key->field.path, path))
            offer(key, value, false);
        else if (cnk_search_stands_in(&key->field, part, path))
            offer(key, value, true);
}

static void on_json(search_walk *w, bool begins) {
    cnk_order *o = CNK_CONTAINER(w, cnk_order, walk);
    for (order_key *key = o->keys; key < o->keys + o->count; key++)
        *(begins ? &key->before_json : &key->value) = begins ? key->value : key->before_json;
}

/* ---- ranks ------------------------------------------------------------------------------------------------------------ */

static cnk_text rank_made(cnk_order *o) {
    uint8_t *at = o->rank;
    for (const order_key *key = o->keys; key < o->keys + o->count; key++) {
        at[0] = key->value.kind;
        cnk_store_le16(at + 1, key->value.len);
        memcpy(at + VALUE_HEAD, key->value.bytes, key->value.len);
        at += VALUE_HEAD + key->value.len;
    }
    return (cnk_text){(const char *)o->rank, (size_t)(at - o->rank)};
}

static cnk_text rank_next(const char **rank, uint8_t *ret_kind) {
    const uint8_t *p = (const uint8_t *)*rank;
    const cnk_text value = {*rank + VALUE_HEAD, cnk_load_le16(p + 1)};
    *ret_kind = p[0];
    *rank = value.p + value.len;
    return value;
}

int cnk_order_rank(cnk_order *o, cnk_matcher *m, const cnk_search_place *place, const cnk_record *r,
                   const cnk_values *known, float score, cnk_text *ret) {
    unsigned parts = 0;
    for (order_key *key = o->keys; key < o->keys + o->count; key++) {
        const bool stands_in = key->field.instead.part != PART_ANY;
        const search_part part = stands_in ? key->field.instead.part : key->field.part;
        const int64_t number = part == PART_PARTITION ? place->partition
                               : part == PART_OFFSET  ? r->offset
                                                      : r->timestamp;
        char room[CNK_DIGITS_MAX];
        key->value.kind = RANK_MISSING;
        key->value.len = 0;
        parts |= 1u << part | 1u << key->field.part;
        if (key->score) score_set(&key->value, score);
        if (part == PART_TOPIC) offer(key, place->topic, stands_in);
        if (part == PART_PARTITION || part == PART_OFFSET || part == PART_TIMESTAMP)
            offer(key, cnk_digits(number, room), stands_in);
    }
    o->walk = (search_walk){.value = on_value, .json = on_json, .m = m};
    if (parts & 1u << PART_KEY) cnk_search_walk_key(&o->walk, r);
    if (parts & 1u << PART_HEADER) cnk_search_walk_headers(&o->walk, r);
    if (parts & 1u << PART_VALUE) cnk_search_walk_value(&o->walk, r);
    cnk_search_walk_known(&o->walk, known);
    for (const order_key *key = o->keys; key < o->keys + o->count; key++)
        if (key->value.kind != RANK_MISSING && key->value.stands_in)
            cnk_search_note(key->field.instead.differences, DIFFERS_IN_NAMES_OF_FIELDS);
    if (!o->walk.error) *ret = rank_made(o);
    return o->walk.error;
}

bool cnk_order_is_rank(const cnk_order *o, cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    for (const order_key *key = o->keys; key < o->keys + o->count; key++) {
        const uint8_t kind = cnk_read_u8(&r);
        const size_t len = cnk_read_le16(&r);
        const cnk_text value = {(const char *)cnk_read_bytes(&r, len), len};
        if (r.error || kind > RANK_MISSING || (kind == RANK_SCORE) != key->score) return false;
        if (key->score && (len != sizeof(float) || !cnk_score_is_sound(score_in(value)))) return false;
    }
    return cnk_reader_left(&r) == 0;
}

int cnk_order_compare(const cnk_order *o, const char *a, const char *b) {
    int order = 0;
    for (const order_key *key = o->keys; key < o->keys + o->count && order == 0; key++) {
        uint8_t a_kind, b_kind;
        const cnk_text x = rank_next(&a, &a_kind), y = rank_next(&b, &b_kind);
        order = compare_values(key, a_kind, x, b_kind, y);
    }
    return order;
}

cnk_text cnk_order_name(const cnk_order *o, size_t key) { return o->keys[key].name; }

bool cnk_order_has_value(const char *rank, size_t key) {
    uint8_t kind = RANK_MISSING;
    for (size_t i = 0; i <= key; i++) (void)rank_next(&rank, &kind);
    return kind != RANK_MISSING;
}

cnk_text cnk_order_first_value(const char *rank) {
    uint8_t kind;
    const cnk_text value = rank_next(&rank, &kind);
    return kind == RANK_MISSING ? (cnk_text){NULL, 0} : value;
}

int cnk_order_compare_first(const cnk_order *o, cnk_text value, const char *rank) {
    order_value v;
    uint8_t kind;
    const cnk_text other = rank_next(&rank, &kind);
    value_set(&o->keys[0], &v, value);
    return compare_values(&o->keys[0], v.kind, (cnk_text){v.bytes, v.len}, kind, other);
}

/* Nine digits bring a float back exactly. No point is written, for the host's locale may want a comma. */
void cnk_score_put(cnk_writer *to, float score) {
    double scaled = (double)score;
    int exponent = 0;
    char text[40];
    for (; scaled > 0 && scaled < 1e8; exponent--) scaled *= 10;
    for (; scaled >= 1e9; exponent++) scaled /= 10;
    int len = snprintf(text, sizeof text, "%lld", (long long)(scaled + 0.5));
    const int whole = len + exponent;
    if (whole > 0 && whole < len) {
        memmove(text + whole + 1, text + whole, (size_t)(len++ - whole));
        text[whole] = '.';
    } else if (whole == 0) {
        cnk_write_bytes(to, "0.", 2);
    } else if (exponent != 0) {
        len += snprintf(text + len, sizeof text - (size_t)len, "e%d", exponent);
    }
    cnk_write_bytes(to, text, (size_t)len);
}

void cnk_order_put(const cnk_order *o, const char *rank, cnk_writer *to) {
    for (size_t i = 0; i < o->count; i++) {
        uint8_t kind;
        const cnk_text value = rank_next(&rank, &kind);
        cnk_json_key(to, NULL);
        if (kind == RANK_SCORE) cnk_score_put(to, score_in(value));
        if (kind == RANK_NUMBER) cnk_json_splice(to, value.p, value.len);
        if (kind >= RANK_TIME && kind <= RANK_TEXT) cnk_json_text(to, NULL, value);
        if (kind == RANK_MISSING) cnk_json_null(to, NULL);
    }
}

bool cnk_order_read(cnk_order *o, const cnk_json_value *v, cnk_text *ret) {
    for (order_key *key = o->keys; key < o->keys + o->count; key++, v = v->next) {
        double score;
        key->value = (order_value){.kind = RANK_MISSING};
        if (key->score && v->type == CNK_JSON_NUMBER && cnk_number_read(v->text, &score) && score >= 0 && score < 1e38)
            score_set(&key->value, (float)score);
        else if (!key->score && (v->type == CNK_JSON_NUMBER || v->type == CNK_JSON_STRING))
            value_set(key, &key->value, v->text);
        else if (key->score || v->type != CNK_JSON_NULL)
            return false;
    }
    *ret = rank_made(o);
    return true;
}
