/* Finds topics by their names, and keeps their tables from one run of a statement to the next. */
#include "sql/engine/catalog.h"

#include <stdio.h>

#include "platform/base/edit_distance.h"
#include "platform/sql_syntax/lexer.h"
#include "sql/engine/guess.h"
#include "sql/engine/sample.h"

static const char *const parts[SQL_FIRST_FIELD] = {"_topic",         "_partition", "_offset",      "_timestamp",
                                                   "_key",           "_value",     "_headers",     "_decoded_key",
                                                   "_decoded_value", "_value",     "window_start", "window_end"};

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

sql_table *cnk_sql_catalog_find(const sql_catalog *c, const char *module) {
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(module, c->tables[i]->module) == 0) return c->tables[i];
    return NULL;
}

static void begin_run(sql_table *t) {
    t->column_count = SQL_FIRST_FIELD;
    for (size_t i = 0; i < SQL_FIRST_FIELD; i++)
        t->columns[i] = (sql_column){.name = i < SQL_WINDOW_START || cnk_sql_has_windows(t) ? parts[i] : NULL};
    t->watch_count = 0;
    t->rows = 0;
    t->has_filters = false;
    t->not_json = t->timeless = t->unreadable = 0;
    t->watches_star = t->watches_traits = t->is_refuted = false;
    t->reads_key_as_text = t->reads_value_as_text = t->has_encoded_values = false;
    t->refuter = NULL;
}

void cnk_sql_catalog_restart(sql_catalog *c) {
    c->equalities.len = 0;
    for (size_t i = 0; i < c->count; i++) begin_run(c->tables[i]);
}

sql_table *cnk_sql_catalog_add(sql_catalog *c, const char *topic, cnk_sql_kind kind) {
    sql_budget *b = c->budget;
    if (c->count == CNK_SQL_TABLES_MAX)
        cnk_sql_fail(b, CHRONIK_EINVAL, "a query may read %d tables at most", CNK_SQL_TABLES_MAX);
    sql_table *t = cnk_sql_ok(b) ? cnk_sql_pool_take(b, &c->pool, sizeof *t) : NULL;
    if (!t) return NULL;
    *t = (sql_table){.about = {.kind = kind, .topic = topic},
                     .number = (uint8_t)c->count,
                     .is_typed = c->is_typed,
                     .is_checked = b->is_checked,
                     .fixes_star = c->has_session,
                     .is_per_partition = c->is_per_partition,
                     .nulls_unreadable = b->nulls_unreadable,
                     .window_end_min = c->window_end_min,
                     .window_end_max = c->window_end_max};
    snprintf(t->module, sizeof t->module, "x%u", t->number);
    c->tables[c->count++] = t;
    t->columns = cnk_sql_zeroed(b, SQL_FIRST_FIELD * sizeof *t->columns);
    if (!t->columns) return NULL;
    begin_run(t);
    return (c->is_typed ? cnk_sql_sample_declared(c, t) : cnk_sql_sample(b, t)) ? t : NULL;
}

int cnk_sql_table_part(const sql_table *t, cnk_text name) {
    for (int i = 0; i < SQL_FIRST_FIELD; i++)
        if (t->columns[i].name && cnk_sql_same_name(name, cnk_text_of(t->columns[i].name))) return i;
    return -1;
}

int cnk_sql_table_field(sql_budget *b, sql_table *t, const char *path) {
    if (!cnk_sql_work(b, 5 * t->column_count)) return -1;
    for (size_t i = SQL_FIRST_FIELD; i < t->column_count; i++)
        if (!t->columns[i].source && strcmp(path, t->columns[i].path) == 0) return (int)i;
    if (t->column_count == SQL_COLUMNS_MAX)
        cnk_sql_fail(b, CHRONIK_EINVAL, "the query names too many fields of %s", t->about.topic);
    const char *copy = cnk_sql_ok(b) ? cnk_sql_pool_text(b, &t->pool, cnk_text_of(path)) : NULL;
    sql_column *columns = copy ? cnk_sql_resize(b, t->columns, (t->column_count + 1) * sizeof *columns) : NULL;
    if (!columns) return -1;
    t->columns = columns;
    columns[t->column_count] = (sql_column){.name = copy, .path = copy, .is_known = cnk_sql_has_field(t, path)};
    return (int)t->column_count++;
}

const char *cnk_sql_table_type(const sql_table *t, size_t column) {
    if (column == SQL_HEADERS) return "json";
    if (column < SQL_FIRST_FIELD)
        return column == SQL_TOPIC || (column >= SQL_KEY && column <= SQL_SEARCHED) ? "text" : "integer";
    const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(t->columns[column].path));
    switch (fact ? fact->sampled & ~(1 << CNK_SQL_NULL) : 0) {
    case 1 << CNK_SQL_INTEGER: return "integer";
    case 1 << CNK_SQL_INTEGER | 1 << CNK_SQL_REAL:
    case 1 << CNK_SQL_REAL: return "real";
    case 1 << CNK_SQL_TEXT: return "text";
    case 1 << CNK_SQL_BLOB: return "json";
    default: return "any";
    }
}

void cnk_sql_catalog_free(sql_catalog *c) {
    for (size_t i = 0; i < c->count; i++) {
        sql_table *t = c->tables[i];
        cnk_sql_release(c->budget, t->columns);
        cnk_sql_release(c->budget, t->facts);
        cnk_sql_release(c->budget, t->watches);
        cnk_sql_pool_free(c->budget, &t->pool);
    }
    cnk_sql_buffer_free(c->budget, &c->equalities);
    cnk_sql_pool_free(c->budget, &c->pool);
}
