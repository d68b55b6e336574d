/* The catalog has two sides for each place. The second is empty if the values of the first are compared with each other. */
#include "sql/engine/equalities.h"

#include <stdio.h>

#include "sql/engine/key_formats.h"
#include "sql/engine/origins.h"
#include "sql/engine/runtime.h"
#include "sql/engine/sample.h"
#include "sql/engine/typer.h"

enum { TEXT = 1 << CNK_SQL_TEXT, BLOB = 1 << CNK_SQL_BLOB, NO_TEXT = CNK_SQL_HAS_NUMBERS | BLOB, NAME_BYTES = 140 };

typedef struct side {
    const sql_expr *value; /* the first. NULL: the side is empty */
    const char *name;
    sql_exprs origins;
    sql_exprs key_origins; /* in a comparison of a record's key, which has no other origins or traits */
    uint16_t seen;         /* the traits of the values that SQLite has read */
} side;

static size_t side_count(const sql_catalog *c) { return c->equalities.len / sizeof(side); }
static side *side_at(const sql_catalog *c, size_t n) { return &((side *)c->equalities.p)[n]; }

/* ---- typing --------------------------------------------------------------------------------------------------------- */

static bool is_read_in_sqlite(const sql_expr *key) {
    return cnk_sql_expr_is(key, EXPR_CALL, SQL_READ_FUNCTION) && key->args.count == 3;
}

static const sql_expr *value_of(const sql_expr *key) { return is_read_in_sqlite(key) ? key->args.at[0] : key; }

static void add_keys(sql_tree *t, size_t n, const sql_exprs *keys) {
    side *s = side_at(t->catalog, n);
    s->value = value_of(keys->at[0]);
    s->name = cnk_sql_describe(t, s->value);

    for (size_t i = 0; i < keys->count && cnk_sql_ok(t->budget); i++) {
        sql_expr *key = keys->at[i];
        if (is_read_in_sqlite(key))
            cnk_sql_expr_add(t, key, cnk_sql_constant(t, key->at, SQL_TYPE_INTEGER, cnk_sql_integer((int64_t)n)));
        else
            cnk_sql_origins_add(t, key, &s->origins);
    }
}

static bool add_place(sql_tree *t) {
    const side empty[2] = {{0}};
    return cnk_sql_ok(t->budget) && cnk_sql_buffer_add(t->budget, &t->catalog->equalities, empty, sizeof empty);
}

void cnk_sql_equality_between(sql_tree *t, sql_expr *left, const sql_exprs *right) {
    const size_t n = side_count(t->catalog);
    if (!add_place(t)) return;

    add_keys(t, n, &(sql_exprs){&left, 1});
    add_keys(t, n + 1, right);
}

/* Equal keys share a place, so that SQLite still sorts once for two windows with the same PARTITION BY. */
static size_t place_of(sql_tree *t, const sql_expr *key) {
    const sql_catalog *c = t->catalog;
    const sql_expr *value = value_of(key);

    for (size_t n = 0; is_read_in_sqlite(key) && n < side_count(c); n += 2) {
        const sql_expr *old = side_at(c, n)->value;
        if (side_at(c, n + 1)->value || (value->kind != EXPR_COLUMN && old->at != value->at)) continue;
        if (cnk_sql_expr_equals(t, old, value)) return n;
    }
    return side_count(c);
}

void cnk_sql_equality_among(sql_tree *t, sql_expr *key) {
    if (!cnk_sql_ok(t->budget) || key->type != SQL_TYPE_ANY) return;

    const size_t n = place_of(t, key);
    if (n < side_count(t->catalog) || add_place(t)) add_keys(t, n, &(sql_exprs){&key, 1});
}

/* ---- running -------------------------------------------------------------------------------------------------------- */

void cnk_sql_equality_note(const sql_catalog *c, size_t n, const cnk_sql_value *value) {
    if (n < side_count(c)) side_at(c, n)->seen |= cnk_sql_traits_of(value);
}

static unsigned traits_of(const side *s) {
    unsigned traits = s->seen;
    for (size_t i = 0; i < s->origins.count; i++) {
        const sql_column *field = cnk_sql_origin_field(s->origins.at[i]);
        traits |= field ? field->seen : cnk_sql_traits_of(&s->origins.at[i]->value);
    }
    return traits;
}

/* Among numbers, a text like "n/a" is rightly a value of its own. */
static bool is_mixed(unsigned traits) {
    if (traits & BLOB) return traits & TEXT;
    return traits & CNK_SQL_HAS_NUMBERS && traits & (SQL_SEEN_NUMERAL | SQL_SEEN_TIME | SQL_SEEN_DATE);
}

static const char *name_of_field(const sql_table *t, const sql_column *field, char room[NAME_BYTES]) {
    snprintf(room, NAME_BYTES, "\"%.60s\" of %.60s", field->path, t->about.topic);
    return room;
}

static const char *name_of(const side *s, unsigned traits, char room[NAME_BYTES]) {
    for (size_t i = 0; i < s->origins.count; i++) {
        const sql_column *field = cnk_sql_origin_field(s->origins.at[i]);
        if (field && field->seen & traits) return name_of_field(s->origins.at[i]->from->table, field, room);
    }
    return s->name;
}

static bool warn_of_sessions(const sql_table *t, char *text, size_t size) {
    char room[NAME_BYTES];
    for (size_t i = 0; t->is_typed && i < t->key_count; i++) {
        const sql_column *key = &t->columns[t->keys[i]];
        if (!is_mixed(key->seen)) continue;

        snprintf(text, size,
                 "The key %s has texts and other values. 1 does not equal \"1\", so each would have its own sessions. "
                 "Write them with one type.",
                 name_of_field(t, key, room));
        return true;
    }
    return false;
}

bool cnk_sql_equality_warning(const sql_catalog *c, char *ret_text, size_t size) {
    char rooms[2][NAME_BYTES];
    for (size_t n = 0; n < side_count(c); n++) {
        const side *texts = side_at(c, n), *others = side_at(c, n ^ 1);
        if (!others->value && is_mixed(traits_of(texts))) others = texts;
        if (!(traits_of(texts) & TEXT) || !(traits_of(others) & NO_TEXT)) continue;

        snprintf(ret_text, size,
                 "Texts in %s are compared with other values in %s, but 1 does not equal \"1\". Cast them to one type: "
                 "x::numeric for numbers, or else x::text.",
                 name_of(texts, TEXT, rooms[0]), name_of(others, NO_TEXT, rooms[1]));
        return true;
    }

    for (size_t i = 0; i < c->count; i++)
        if (warn_of_sessions(c->tables[i], ret_text, size)) return true;
    return false;
}

/* ---- the keys of records -------------------------------------------------------------------------------------------- */

static const sql_key_formats *formats_of_column(const sql_expr *e) {
    const sql_table *t = e->from->table;
    return &t->key_formats[cnk_sql_origin_field(e) == &t->columns[SQL_DECODED_KEY]];
}

/* Bytes and the empty text are meant as they are stored. */
static bool suits_all_keys(const sql_expr *e) {
    return e->type == SQL_TYPE_BYTES || (e->type == SQL_TYPE_LITERAL && e->value.text.len == 0);
}

void cnk_sql_equality_of_keys(sql_tree *t, const sql_expr *left, const sql_expr *right) {
    side sides[2] = {{.value = left}, {.value = right}};
    bool has_keys = false;
    if (suits_all_keys(left) || suits_all_keys(right)) return;

    for (size_t n = 0; n < 2; n++) {
        cnk_sql_key_origins_add(t, sides[n].value, &sides[n].key_origins);
        for (size_t i = 0; i < sides[n].key_origins.count; i++) {
            const sql_expr *e = sides[n].key_origins.at[i];
            if (e->kind != EXPR_COLUMN) continue;

            sql_table *table = e->from->table;
            has_keys = table->compares_keys = true;
            /* A search for a constant may pass no record on to the reader. */
            if (sides[!n].value->kind == EXPR_VALUE && !formats_of_column(e)->high &&
                cnk_sql_keys_are_encoded(table->key_formats[0]))
                cnk_sql_sample_decoded_keys(t->budget, table);
        }
    }
    if (has_keys) (void)cnk_sql_buffer_add(t->budget, &t->catalog->equalities, sides, sizeof sides);
}

/* Fields and computed values count as plain. */
static sql_key_formats formats_of(const side *s) {
    const cnk_sql_value plain = cnk_sql_integer(0);
    sql_key_formats all = {0};
    bool has_keys = false;

    for (size_t i = 0; i < s->key_origins.count; i++) {
        const sql_expr *e = s->key_origins.at[i];
        has_keys |= e->kind == EXPR_COLUMN;
        if (e->kind == EXPR_COLUMN)
            cnk_sql_key_formats_merge(&all, *formats_of_column(e));
        else
            cnk_sql_key_formats_add(&all, &e->value);
    }
    if (!has_keys && !all.high) cnk_sql_key_formats_add(&all, &plain);
    return all;
}

bool cnk_sql_key_warning(const sql_catalog *c, bool of_all_keys, char *ret_text, size_t size) {
    for (size_t n = 0; n < side_count(c); n++) {
        const sql_exprs *origins = &side_at(c, n)->key_origins;
        const sql_key_formats others = formats_of(side_at(c, n ^ 1));

        for (size_t i = 0; i < origins->count; i++) {
            const sql_expr *e = origins->at[i];
            const char *advice =
                e->kind == EXPR_COLUMN ? cnk_sql_key_formats_advice(*formats_of_column(e), others) : NULL;
            if (!advice || (of_all_keys && !cnk_sql_all_keys_are_encoded(*formats_of_column(e)))) continue;

            snprintf(ret_text, size, "Keys of %s are compared with values of another format. They %s.",
                     e->from->table->about.topic, advice);
            return true;
        }
    }
    return false;
}
