/* SQLite's names ignore case, and JSON's do not. A field whose name is taken becomes the column "name:1". */
#include "sql/catalog.h"

#include <stdio.h>

#include "base/edit_distance.h"
#include "sql/feed.h"
#include "sql/fields.h"
#include "sql/lexer.h"

static bool fits(cnk_text name, const char *topic) {
    if (strlen(topic) != name.len) return false;
    for (size_t i = 0; i < name.len; i++)
        if (cnk_sql_lower(name.p[i]) != cnk_sql_lower(topic[i]) && !(name.p[i] == '_' && strchr("-.", topic[i])))
            return false;
    return true;
}

static void refuse_topic(sql_budget *b, cnk_text name) {
    char wanted[SQL_NAME_BYTES_MAX + 1], hint[2 * SQL_NAME_BYTES_MAX] = "A table is a topic";
    const char *topic;
    snprintf(wanted, sizeof wanted, "%.*s", (int)name.len, name.p);
    for (size_t i = 0, best = 3; (topic = b->host->topic(b->arg, i)) != NULL; i++) {
        const size_t distance = cnk_edit_distance(wanted, topic, best);
        if (distance < best) snprintf(hint, sizeof hint, "Did you mean \"%s\"?", topic);
        best = distance;
    }
    cnk_sql_fail(b, CHRONIK_EUNKNOWNTOPIC, "no such table: %s. %s", wanted, hint);
}

const char *cnk_sql_catalog_topic(sql_catalog *c, cnk_text name, bool exact) {
    sql_budget *b = c->budget;
    const char *found = NULL, *topic;
    for (size_t i = 0; cnk_sql_work(b, 20) && (topic = b->host->topic(b->arg, i)) != NULL; i++) {
        if (exact ? !cnk_text_is(name, topic) : !fits(name, topic)) continue;
        if (found)
            cnk_sql_fail(b, CHRONIK_EINVAL, "%.*s fits two topics. Write topic('%s') or topic('%s')", (int)name.len,
                         name.p, found, topic);
        found = cnk_sql_pool_text(b, &c->pool, cnk_text_of(topic));
    }
    if (!found) refuse_topic(b, name);
    return cnk_sql_ok(b) ? found : NULL;
}

sql_table *cnk_sql_catalog_find(const sql_catalog *c, cnk_text name) {
    for (size_t i = 0; i < c->count; i++)
        if (cnk_sql_same_name(name, cnk_text_of(c->tables[i]->name))) return c->tables[i];
    return NULL;
}

int cnk_sql_catalog_column(const sql_table *t, cnk_text name) {
    for (size_t i = 0; i < t->column_count; i++)
        if (t->columns[i].name && cnk_sql_same_name(name, cnk_text_of(t->columns[i].name))) return (int)i;
    return -1;
}

static int field_of(const sql_table *t, cnk_text path) {
    for (size_t i = SQL_FIRST_FIELD; i < t->column_count; i++)
        if (cnk_text_is(path, t->columns[i].path)) return (int)i;
    return -1;
}

/* Of two fields, the one that the statement spells keeps the plain name. */
static void settle_names(sql_catalog *c, sql_table *t, sql_column *added, sql_column *holder) {
    char name[SQL_NAME_BYTES_MAX + 16];
    const bool yields =
        holder->path && cnk_sql_lex_spells(c->text, added->path) && !cnk_sql_lex_spells(c->text, holder->path);
    sql_column *renamed = yields ? holder : added;
    unsigned n = 0;
    do snprintf(name, sizeof name, "%s:%u", renamed->path, ++n);
    while (cnk_sql_work(c->budget, 10 * t->column_count) && cnk_sql_catalog_column(t, cnk_text_of(name)) >= 0);
    renamed->name = cnk_sql_pool_text(c->budget, &c->pool, cnk_text_of(name));
}

static bool is_name(cnk_text path) {
    return path.len > 0 && path.len <= SQL_NAME_BYTES_MAX && !memchr(path.p, 0, path.len);
}

static int add_field(sql_catalog *c, sql_table *t, cnk_text path, bool hidden) {
    const char *copy = cnk_sql_pool_text(c->budget, &c->pool, path);
    sql_column *columns = copy ? cnk_sql_resize(c->budget, t->columns, (t->column_count + 1) * sizeof *columns) : NULL;
    if (!columns) return -1;
    t->columns = columns;
    t->is_declared = false;
    const int holder = cnk_sql_catalog_column(t, path), added = (int)t->column_count++;
    columns[added] = (sql_column){.name = copy, .path = copy, .hidden = hidden};
    if (holder >= 0) settle_names(c, t, &columns[added], &columns[holder]);
    return cnk_sql_ok(c->budget) ? added : -1;
}

int cnk_sql_catalog_need(sql_catalog *c, sql_table *t, cnk_text name) {
    int column = cnk_sql_catalog_column(t, name);
    if (column == SQL_WINDOW_START || column == SQL_WINDOW_END) column = field_of(t, name);
    if (column >= 0) return column;
    if (!is_name(name))
        cnk_sql_fail(c->budget, CHRONIK_EINVAL,
                     "the name of a column has 1 to %d bytes. Read other fields with _value ->> 'name'",
                     SQL_NAME_BYTES_MAX);
    if (t->column_count == SQL_COLUMNS_MAX)
        cnk_sql_fail(c->budget, CHRONIK_EINVAL, "the query names too many fields of %s", t->about.topic);
    return cnk_sql_ok(c->budget) ? add_field(c, t, name, true) : -1;
}

/* ---- the columns of `*` ---------------------------------------------------------------------------------------------- */

static void show_field(sql_catalog *c, sql_table *t, cnk_text path, unsigned types) {
    int column = field_of(t, path);
    if (column < 0 && is_name(path) && t->column_count < SQL_FIRST_FIELD + SQL_STAR_FIELDS_MAX)
        column = add_field(c, t, path, false);
    if (column >= 0)
        t->columns[column].sampled |= (uint8_t)types;
    else
        t->lacks_fields = true;
}

static unsigned type_bit(cnk_json_type type, cnk_text text) {
    switch (type) {
    case CNK_JSON_NULL: return 1 << CNK_SQL_NULL;
    case CNK_JSON_STRING: return 1 << CNK_SQL_TEXT;
    case CNK_JSON_NUMBER: return 1u << cnk_sql_value_of_number(text).type;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: return 1 << CNK_SQL_INTEGER;
    default: return SQL_SEEN_JSON;
    }
}

static void show_members(sql_catalog *c, sql_table *t, cnk_text valid) {
    uint8_t room[6 * SQL_NAME_BYTES_MAX];
    cnk_json json;
    cnk_json_open(&json, valid.p, valid.len);
    for (cnk_json_type type;
         cnk_sql_work(c->budget, 2 * t->column_count) && (type = cnk_json_next(&json)) > CNK_JSON_END;) {
        if (type != CNK_JSON_NAME || json.depth != 1) continue;
        cnk_text name = json.text;
        if (json.escaped && name.len <= sizeof room)
            name = (cnk_text){(const char *)room, cnk_json_unescape(name, room)};
        type = cnk_json_next(&json);
        show_field(c, t, name, type_bit(type, json.text));
    }
}

static void read_sample(sql_catalog *c, sql_table *t) {
    static const uint16_t value = SQL_DECODED_VALUE;
    /* Readers get a table of their own, since `t` grows while they run. */
    sql_column columns[SQL_FIRST_FIELD] = {0};
    sql_table plain = {.about = {.topic = t->about.topic}, .columns = columns, .column_count = SQL_FIRST_FIELD};
    sql_feed feed = {.budget = c->budget, .scan = cnk_sql_scan_of(&plain, (sql_columns){&value, 1})};
    cnk_sql_value row[SQL_FIRST_FIELD] = {0};
    sql_fields none = {0};
    feed.scan.about.sample = true;
    if (!cnk_sql_feed_open(&feed)) return;
    while (cnk_sql_feed_next(&feed, row)) {
        const int rc = row[value].type == CNK_SQL_NULL ? 0 : cnk_sql_fields_read(&none, row[value].text);
        if (cnk_sql_accept(c->budget, rc, NULL) && rc == 1) show_members(c, t, cnk_sql_behind_schema(row[value].text));
    }
    cnk_sql_fields_free(&none);
    cnk_sql_feed_close(&feed);
}

static bool find_fields(sql_catalog *c, sql_table *t) {
    sql_budget *b = c->budget;
    const char *name;
    if (!b->host->field) read_sample(c, t);
    for (size_t i = 0; b->host->field && (name = b->host->field(b->arg, t->about.topic, i)) != NULL; i++)
        show_field(c, t, cnk_text_of(name), 0);
    const size_t count = t->column_count - SQL_FIRST_FIELD;
    const char **fields = cnk_sql_pool_take(b, &c->pool, count * sizeof *fields);
    for (size_t i = 0; fields && i < count; i++) fields[i] = t->columns[SQL_FIRST_FIELD + i].path;
    t->about.fields = fields;
    t->about.field_count = count;
    t->columns[SQL_VALUE].hidden = count > 0;
    return cnk_sql_ok(b);
}

sql_table *cnk_sql_catalog_add(sql_catalog *c, const char *name, const char *topic, cnk_sql_kind kind) {
    static const char *const names[SQL_FIRST_FIELD] = {"_topic",         "_partition",   "_offset",   "_timestamp",
                                                       "_key",           "_value",       "_headers",  "_decoded_key",
                                                       "_decoded_value", "window_start", "window_end"};
    sql_budget *b = c->budget;
    if (c->count == CNK_SQL_TABLES_MAX)
        cnk_sql_fail(b, CHRONIK_EINVAL, "a query may read %d tables at most", CNK_SQL_TABLES_MAX);
    sql_table *t = cnk_sql_ok(b) ? cnk_sql_pool_take(b, &c->pool, sizeof *t) : NULL;
    if (!t) return NULL;
    c->tables[c->count++] = t;
    *t = (sql_table){.about = {.kind = kind, .topic = topic},
                     .window_end_min = c->window_end_min,
                     .window_end_max = c->window_end_max};
    t->name = cnk_sql_pool_text(b, &c->pool, cnk_text_of(name));
    t->columns = cnk_sql_zeroed(b, SQL_FIRST_FIELD * sizeof *t->columns);
    if (!t->columns) return NULL;
    t->column_count = SQL_FIRST_FIELD;
    for (size_t i = 0; i < SQL_FIRST_FIELD; i++) {
        t->columns[i].name = i < SQL_WINDOW_START || cnk_sql_has_windows(t) ? names[i] : NULL;
        t->columns[i].hidden = i == SQL_TOPIC || (i >= SQL_HEADERS && i <= SQL_DECODED_VALUE);
    }
    return find_fields(c, t) ? t : NULL;
}

const char *cnk_sql_catalog_type(const sql_table *t, size_t column) {
    if (column == SQL_HEADERS) return "json";
    if (column < SQL_FIRST_FIELD)
        return column == SQL_TOPIC || (column >= SQL_KEY && column <= SQL_DECODED_VALUE) ? "text" : "integer";
    switch (t->columns[column].sampled & ~(1 << CNK_SQL_NULL)) {
    case 1 << CNK_SQL_INTEGER: return "integer";
    case 1 << CNK_SQL_INTEGER | 1 << CNK_SQL_REAL:
    case 1 << CNK_SQL_REAL: return "real";
    case 1 << CNK_SQL_TEXT: return "text";
    case SQL_SEEN_JSON: return "json";
    default: return "any";
    }
}

void cnk_sql_catalog_free(sql_catalog *c) {
    for (size_t i = 0; i < c->count; i++) cnk_sql_release(c->budget, c->tables[i]->columns);
    cnk_sql_pool_free(c->budget, &c->pool);
}
