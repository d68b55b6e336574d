/* The rows of the catalog, from the topics that the user may describe. They reach SQLite as one JSON list of lists.
 *
 * A topic's columns cost a sample. So a condition on the topic's name or oid spares the other topics. SQLite still checks it. */
#include "platform/base/crc32c.h"
#include "platform/base/json_writer.h"
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/binder.h"
#include "sql/engine/declared.h"
#include "sql/engine/pg_forms.h"
#include "sql/engine/typer.h"

enum { OID_OF_COLLATION_C = 950 };

/* These name the places of a row. */
static const char *const columns_of[] = {
    [SQL_PG_TOPICS] = "(value->>0)::bigint oid, (value->>1)::text topic",
    [SQL_PG_VERSIONS] = "(value->>0)::bigint oid, (value->>1)::text topic, (value->>2)::bigint checksum",
    [SQL_PG_COLUMNS] = "(value->>0)::bigint oid, (value->>1)::text topic, (value->>2)::text name, "
                       "(value->>3)::bigint number, (value->>4)::bool never_null, (value->>5)::bigint type_oid, "
                       "(value->>6)::text type_title, (value->>7)::text type_name, (value->>8)::bigint bytes, "
                       "(value->>9)::bigint collation",
    [SQL_PG_TYPES] = "(value->>0)::bigint oid, (value->>1)::text name, (value->>2)::bigint bytes, "
                     "(value->>3)::bigint array_oid, (value->>4)::bigint element, (value->>5)::bigint collation, "
                     "(value->>6)::text category",
    [SQL_PG_SETTINGS] = "(value->>0)::text name, (value->>1)::text setting",
    [SQL_PG_CURSORS] = "value::text name"};

/* ---- conditions that spare topics ----------------------------------------------------------------------------------- */

static bool is_column(const sql_expr *e, const sql_from *f, const char *name) {
    if (e->kind != EXPR_NAME) return false;
    if (!e->number) return cnk_sql_names_match(e->name, name);
    return cnk_sql_same_name((cnk_text){e->name, e->number}, cnk_text_of(f->alias ? f->alias : f->name)) &&
           cnk_sql_names_match(e->name + e->number + 1, name);
}

/* It compares only up to the first %. */
static bool may_be_like(const char *name, const char *pattern) {
    for (; *pattern && *pattern != '%'; pattern++, name++) {
        const bool is_any = *pattern == '_';
        pattern += *pattern == '\\' && pattern[1];
        if (!*name || (!is_any && *name != *pattern)) return false;
    }
    return *pattern || !*name;
}

/* `name` is NULL if the condition is on the oid. */
static bool may_equal(sql_tree *t, const sql_expr *e, const char *name, uint32_t oid, bool is_like) {
    const char *text = cnk_sql_pg_constant(t, e);
    int64_t number;
    if (!text) return !cnk_sql_pg_is_null(t, e);
    if (!name) return is_like || !cnk_sql_integer_read(cnk_text_of(text), &number) || number == oid;
    if (cnk_sql_integer_read(cnk_text_of(text), &number) || e->kind == EXPR_NUMBER) return true; /* 7 equals '007' */
    return is_like ? may_be_like(name, text) : strcmp(name, text) == 0;
}

/* Returns false if quote_ident(name) surely differs from a constant, or from an element of parse_ident(). */
static bool may_equal_quoted(const sql_expr *e, const char *name) {
    int64_t place;
    if (cnk_sql_expr_is(e, EXPR_INFIX, "[]") && cnk_sql_names_match(e->args.at[0]->label, "parse_ident") &&
        e->args.at[1]->kind == EXPR_NUMBER && cnk_sql_integer_read(cnk_text_of(e->args.at[1]->name), &place)) {
        const sql_exprs *parts = &e->args.at[0]->args;
        if (place < 1 || (uint64_t)place > parts->count) return false;
        e = parts->at[place - 1];
    }

    if (e->kind != EXPR_STRING) return true;
    const char *bare = e->name + (e->name[0] == '"');
    return cnk_text_is((cnk_text){bare, strcspn(bare, "\"")}, name);
}

/* Returns false if WHERE surely drops the rows of this item that belong to the topic. */
static bool may_pass(sql_tree *t, const sql_expr *where, const sql_from *f, const char *const columns[2],
                     const cnk_sql_topic *topic) {
    if (!where || !cnk_sql_tree_goes_on(t)) return true;
    if (cnk_sql_expr_is(where, EXPR_INFIX, "AND"))
        return may_pass(t, where->args.at[0], f, columns, topic) && may_pass(t, where->args.at[1], f, columns, topic);
    if (where->kind == EXPR_CASE && where->args.count == 3)
        return may_pass(t, where->args.at[1], f, columns, topic) || may_pass(t, where->args.at[2], f, columns, topic);

    if (cnk_sql_expr_is(where, EXPR_INFIX, "=") && cnk_sql_expr_is(where->args.at[0], EXPR_CALL, "quote_ident")) {
        const sql_exprs *quoted = &where->args.at[0]->args;
        return quoted->count != 1 || !is_column(quoted->at[0], f, columns[1]) ||
               may_equal_quoted(where->args.at[1], topic->name);
    }

    const bool is_like = cnk_sql_expr_is(where, EXPR_INFIX, "LIKE") && where->args.count == 2;
    if (!is_like && !cnk_sql_expr_is(where, EXPR_INFIX, "=") && (where->kind != EXPR_IN || where->query)) return true;
    const bool is_name = is_column(where->args.at[0], f, columns[1]);
    if (!is_name && !is_column(where->args.at[0], f, columns[0])) return true;
    for (size_t i = 1; i < where->args.count; i++)
        if (may_equal(t, where->args.at[i], is_name ? topic->name : NULL, topic->oid, is_like)) return true;
    return false;
}

static bool joins(sql_tree *t, const sql_expr *e, const sql_from *attribute, const sql_from *class) {
    if (!e || !cnk_sql_tree_goes_on(t)) return false;
    if (cnk_sql_expr_is(e, EXPR_INFIX, "AND"))
        return joins(t, e->args.at[0], attribute, class) || joins(t, e->args.at[1], attribute, class);
    for (size_t i = 0; i < 2 && cnk_sql_expr_is(e, EXPR_INFIX, "="); i++)
        if (is_column(e->args.at[i], attribute, "attrelid") && is_column(e->args.at[1 - i], class, "oid")) return true;
    return false;
}

static bool is_wanted(sql_tree *t, const sql_select *s, const sql_from *f, const cnk_sql_topic *topic) {
    static const char *const of_attribute[] = {"attrelid", NULL}, *const of_columns[] = {NULL, "table_name"},
                             *const of_class[] = {"oid", "relname"};
    const bool is_attribute = cnk_sql_names_match(f->name, "pg_attribute");
    bool is_item = false, passes = may_pass(t, s->where, f, is_attribute ? of_attribute : of_columns, topic);
    for (const sql_from *k = s->from; k; k = k->next) {
        is_item |= k == f;
        if (k->join == JOIN_RIGHT || k->join == JOIN_FULL) return true;
        const bool is_class =
            !k->call && cnk_sql_names_match(k->name, "pg_class") && !(k->schema && strcmp(k->schema, "public") == 0);
        if (is_attribute && is_class && (joins(t, s->where, f, k) || joins(t, f->on, f, k) || joins(t, k->on, f, k)))
            passes &= may_pass(t, s->where, k, of_class, topic);
    }
    return passes || !is_item;
}

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

static void begin_row(const cnk_sql_topic *topic, cnk_writer *to) {
    cnk_json_array(to, NULL);
    cnk_json_int(to, NULL, topic->oid);
    cnk_json_string(to, NULL, topic->name);
}

static int collation_of(const sql_pg_type *type) {
    return cnk_sql_is_among(cnk_text_of(type->name), "text varchar bpchar name") ? OID_OF_COLLATION_C : 0;
}

static const char *category_of(const sql_pg_type *type) {
    static const char *const categories[][2] = {{"B", "bool"},
                                                {"D", "date time timestamp timestamptz"},
                                                {"N", "int2 int4 int8 oid numeric float4 float8"},
                                                {"S", "text varchar bpchar name"},
                                                {"T", "interval"},
                                                {"X", "unknown"},
                                                {"Z", "char"}};
    for (size_t i = 0; i < sizeof categories / sizeof *categories; i++)
        if (cnk_sql_is_among(cnk_text_of(type->name), categories[i][1])) return categories[i][0];
    return "U";
}

static void put_column(sql_tree *t, const sql_expr *result, size_t number, cnk_writer *to) {
    const sql_expr *column = result->args.at[0];
    const sql_pg_type *type = cnk_sql_is_declared_uuid(column->from->table, column->number)
                                  ? cnk_sql_pg_type_of_oid(SQL_OID_UUID)
                                  : cnk_sql_pg_type_for(cnk_sql_shown_type(
                                        t, cnk_sql_typed_column(t, column->at, column->from, column->number)));
    cnk_json_string(to, NULL, result->label);
    cnk_json_int(to, NULL, (int64_t)number);
    cnk_json_int(to, NULL, column->number <= SQL_TIMESTAMP);
    cnk_json_int(to, NULL, type->oid);
    cnk_json_string(to, NULL, type->title);
    cnk_json_string(to, NULL, type->name);
    cnk_json_int(to, NULL, type->bytes);
    cnk_json_int(to, NULL, collation_of(type));
    cnk_json_array_end(to);
}

/* They are those of `*`. The topic gets a catalog and a tree of its own, so that neither keeps its memory. */
static void put_columns(const sql_tree *outer, const cnk_sql_topic *topic, cnk_writer *to) {
    sql_budget *b = outer->budget;
    sql_catalog catalog = {.budget = b, .is_typed = true, .has_session = true, .only_lists = true};
    sql_tree t = {
        .budget = b, .catalog = &catalog, .text = outer->text, .dialect = outer->dialect, .request = outer->request};
    sql_from leaf = {.kind = FROM_TABLE, .table = cnk_sql_catalog_add(&catalog, topic->name, CNK_SQL_TOPIC)};
    sql_exprs results = {0};
    if (leaf.table) cnk_sql_star_of(&t, &leaf, t.text.p, &results);
    for (size_t i = 0; i < results.count && cnk_sql_ok(b); i++) {
        begin_row(topic, to);
        put_column(&t, results.at[i], i + 1, to);
    }
    cnk_sql_pool_free(b, &t.pool);
    cnk_sql_catalog_free(&catalog);
}

static void put_checksum(const sql_tree *t, const cnk_sql_topic *topic, cnk_writer *to) {
    cnk_writer columns;
    cnk_writer_growing(&columns, CNK_SQL_VALUE_MAX);
    cnk_json_array(&columns, NULL);
    put_columns(t, topic, &columns);

    if (cnk_sql_accept(t->budget, columns.error, NULL))
        cnk_json_int(to, NULL, cnk_crc32c(0, columns.data, columns.len));
    cnk_writer_free(&columns);
}

static void put_topics(sql_tree *t, sql_pg_rows which, const sql_select *s, const sql_from *f, cnk_writer *to) {
    sql_budget *b = t->budget;
    cnk_sql_topic topic;
    for (size_t i = 0; !to->error && cnk_sql_tree_goes_on(t) && b->host->describe(b->arg, i, &topic); i++) {
        if (topic.is_internal) continue;
        if (which != SQL_PG_COLUMNS) {
            begin_row(&topic, to);
            if (which == SQL_PG_VERSIONS) put_checksum(t, &topic, to);
            cnk_json_array_end(to);
        } else if (is_wanted(t, s, f, &topic)) {
            put_columns(t, &topic, to);
        }
    }
}

static void put_type(const sql_pg_type *type, const char *name, bool is_array, cnk_writer *to) {
    cnk_json_array(to, NULL);
    cnk_json_int(to, NULL, is_array ? type->array_oid : type->oid);
    cnk_json_string(to, NULL, name);
    cnk_json_int(to, NULL, is_array ? -1 : type->bytes);
    cnk_json_int(to, NULL, is_array ? 0 : type->array_oid);
    cnk_json_int(to, NULL, is_array ? type->oid : 0);
    cnk_json_int(to, NULL, collation_of(type));
    cnk_json_string(to, NULL, is_array ? "A" : category_of(type));
    cnk_json_array_end(to);
}

static void put_types(sql_tree *t, cnk_writer *to) {
    const sql_pg_type *type;
    for (size_t i = 0; (type = cnk_sql_pg_type_at(i)) != NULL; i++) {
        put_type(type, type->name, false, to);
        if (type->array_oid) put_type(type, cnk_sql_tree_print(t, "_%s", type->name), true, to);
    }
}

static void put_settings(const sql_session *session, cnk_writer *to) {
    for (size_t i = 0; i < session->setting_count; i++) {
        cnk_json_array(to, NULL);
        cnk_json_string(to, NULL, session->settings[i].name);
        cnk_json_string(to, NULL, session->settings[i].value);
        cnk_json_array_end(to);
    }
}

static sql_expr *list_of(sql_tree *t, sql_pg_rows which, const sql_select *s, const sql_from *f) {
    cnk_writer rows;
    cnk_writer_growing(&rows, CNK_SQL_VALUE_MAX);
    cnk_json_array(&rows, NULL);
    if (which >= SQL_PG_TOPICS && which <= SQL_PG_COLUMNS && !s->has_no_rows) put_topics(t, which, s, f, &rows);
    if (which == SQL_PG_TYPES) put_types(t, &rows);
    if (which == SQL_PG_SETTINGS) put_settings(t->request->session, &rows);
    for (const char *const *name = t->request->session->cursors; which == SQL_PG_CURSORS && *name; name++)
        cnk_json_string(&rows, NULL, *name);
    cnk_json_array_end(&rows);
    if (rows.error == CHRONIK_ETOOLARGE)
        cnk_sql_refuse(t, f->at, "the topics have too many columns for one answer" SQL_PLACE ". Name a table in WHERE");
    const bool is_whole = cnk_sql_accept(t->budget, rows.error, NULL);
    const char *text = is_whole ? cnk_sql_tree_text(t, (cnk_text){(const char *)rows.data, rows.len}) : "";
    cnk_writer_free(&rows);
    return cnk_sql_expr(t, EXPR_STRING, f->at, text);
}

/* With the OFFSET, SQLite reads the rows once, and indexes them for a join. */
sql_from *cnk_sql_pg_rows(sql_tree *t, sql_pg_rows which, const sql_select *s, const sql_from *f) {
    const char *text = cnk_sql_tree_print(t, "SELECT %s FROM json_each($1) OFFSET 0", columns_of[which]);
    sql_expr *list = list_of(t, which, s, f);
    sql_from *rows = cnk_sql_from(t, FROM_QUERY, f->at);
    rows->query = cnk_sql_pg_query(t, text, &(sql_exprs){&list, 1});
    return rows;
}
