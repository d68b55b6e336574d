/* Binds the items of FROM to topics, tables of WITH and functions, and turns USING and NATURAL into ON. */
#include "sql/engine/align.h"
#include "sql/engine/binder.h"
#include "sql/engine/remedies.h"
#include "sql/engine/grid.h"
#include "sql/engine/pg_forms.h"
#include "sql/engine/sample.h"

/* ---- topics --------------------------------------------------------------------------------------------------------- */

static bool is_table_of(const sql_table *table, const sql_table_call *call, const cnk_sql_table *about) {
    const cnk_sql_table *a = &table->about;
    bool same = !table->name && a->kind == call->kind && strcmp(a->topic, about->topic) == 0 &&
                cnk_sql_windows_are_same(a, about) && cnk_text_is(cnk_text_of(call->time), a->time) &&
                table->key_count == call->key_count && table->in_seconds == call->in_seconds &&
                table->states_unit == call->states_unit && table->skips_unreadable == call->skips_unreadable;
    for (size_t i = 0; same && i < call->key_count; i++) same = cnk_sql_names_match(call->keys[i], table->key_names[i]);
    return same;
}

static sql_table *table_of_call(sql_catalog *c, const sql_table_call *call) {
    const char *topic = cnk_sql_catalog_topic(c, cnk_text_of(call->topic), call->is_exact);
    cnk_sql_table about = {.topic = topic, .size_ms = call->size_ms, .step_ms = call->step_ms};
    for (size_t i = 0; topic && i < 2 && call->alignment[i]; i++)
        if (!cnk_sql_windows_align(c->budget, &c->pool, &about, cnk_text_of(call->alignment[i]))) return NULL;
    for (size_t i = 0; topic && i < c->count; i++)
        if (is_table_of(c->tables[i], call, &about)) return c->tables[i];
    sql_table *table = topic ? cnk_sql_catalog_add(c, topic, call->kind) : NULL;
    if (!table) return NULL;
    table->in_seconds = call->in_seconds;
    table->states_unit = call->states_unit;
    table->skips_unreadable = call->skips_unreadable;
    table->about.size_ms = call->size_ms;
    table->about.step_ms = call->step_ms;
    table->about.offset_ms = about.offset_ms;
    table->about.zone = about.zone;
    table->about.zone_name = about.zone_name;
    if (call->time) table->about.time = cnk_sql_pool_text(c->budget, &c->pool, cnk_text_of(call->time));
    for (table->key_count = 0; table->key_count < call->key_count; table->key_count++)
        table->key_names[table->key_count] =
            cnk_sql_pool_text(c->budget, &c->pool, cnk_text_of(call->keys[table->key_count]));
    return cnk_sql_ok(c->budget) ? table : NULL;
}

/* Returns whether the call would read all records of a compacted topic, whose number depends on the cleaner. A view
 * follows the changes of a topic on purpose, and a pinned one keeps its meaning. */
static bool reads_history_unasked(const sql_tree *t, const sql_table_call *call) {
    const bool is_followed = t->passes_records || (t->request->for_view && call->kind != CNK_SQL_TOPIC);
    if (call->is_history || call->kind == CNK_SQL_LATEST || is_followed || !t->budget->is_checked) return false;

    const char *topic = cnk_sql_catalog_topic(t->catalog, cnk_text_of(call->topic), call->is_exact);
    return topic && cnk_sql_topic_named(t->budget, topic).is_compacted;
}

static void bind_call(sql_tree *t, sql_table_call *call) {
    if (reads_history_unasked(t, call)) {
        if (call->kind != CNK_SQL_TOPIC)
            cnk_sql_refuse(t, call->begin,
                           "%.60s is compacted, so its older records may be gone" SQL_PLACE ". For those that are "
                           "left, write history('%.60s') in its place",
                           call->topic, call->topic);
        call->kind = CNK_SQL_LATEST;
    }
    if (call->kind == CNK_SQL_LATEST) {
        call->key_count = 2;
        call->keys[0] = "_key";
        call->keys[1] = "_partition";
    }

    sql_table *table = call->table = cnk_sql_ok(t->budget) ? table_of_call(t->catalog, call) : NULL;
    if (table && call->time) table->time = (uint16_t)cnk_sql_lookup_column(t, table, call->begin, call->time, true);
    if (table && call->in_seconds && table->time == SQL_TIMESTAMP)
        cnk_sql_refuse(t, call->begin, "_timestamp is a time already" SQL_PLACE ". Leave out to_timestamp()");
    for (size_t i = 0; table && i < call->key_count; i++)
        table->keys[i] = (uint16_t)cnk_sql_lookup_column(t, table, call->begin, table->key_names[i], true);
}

/* The tables of calls come first in the catalog, in the order of the text. Stored views count on that. */
void cnk_sql_bind_calls(sql_tree *t) {
    for (sql_table_call *call = t->calls; call && cnk_sql_tree_goes_on(t); call = call->next) bind_call(t, call);
}

/* Not inlined, since its call would lie in each frame of the recursion. */
__attribute__((noinline)) static sql_table *table_of_name(sql_tree *t, const sql_from *f) {
    sql_catalog *c = t->catalog;
    for (size_t i = 0; i < c->count; i++)
        if (cnk_sql_names_match(c->tables[i]->name, f->name)) return c->tables[i];

    sql_table_call call = {.kind = CNK_SQL_TOPIC, .begin = f->at, .topic = f->name};
    if (reads_history_unasked(t, &call)) {
        bind_call(t, &call);
        return call.table;
    }

    const char *topic = cnk_sql_catalog_topic(c, cnk_text_of(f->name), false);
    sql_table *table = topic ? cnk_sql_catalog_add(c, topic, CNK_SQL_TOPIC) : NULL;
    if (table) table->name = cnk_sql_pool_text(c->budget, &c->pool, cnk_text_of(f->name));
    return table;
}

/* ---- other leaves --------------------------------------------------------------------------------------------------- */

/* Returns whether the table stands before all that are being bound. */
static bool is_earlier(const sql_query *owner, const sql_with *with) {
    for (const sql_with *w = owner->with; w != with->next; w = w->next)
        if (w->number && !w->query->is_bound) return false;
    return true;
}

/* A table of WITH sees itself once its first SELECT is bound. In PostgreSQL that takes RECURSIVE, as does seeing a later one. */
static bool is_visible(const sql_tree *t, const sql_query *owner, const sql_with *with) {
    const bool is_binding = with->number && !with->query->is_bound;
    if (t->dialect != CNK_SQL_POSTGRES || owner->says_recursive) return !is_binding || with->query->first->is_bound;
    return is_earlier(owner, with);
}

/* A table of WITH is bound when it is first read. */
static bool bind_with(sql_tree *t, const sql_scope *scope, sql_from *f) {
    for (; scope; scope = scope->outer)
        for (sql_with *w = scope->select ? NULL : scope->query->with; w && cnk_sql_work(t->budget, 10); w = w->next) {
            if (!cnk_sql_names_match(w->name, f->name) || !is_visible(t, scope->query, w)) continue;
            f->kind = FROM_QUERY;
            f->with = w;
            f->query = w->query;
            w->query->is_recursive |= w->number && !w->query->is_bound;
            if (w->number) return true;
            w->number = ++t->numbered;
            cnk_sql_bind_query(t, scope, w->query);
            return true;
        }
    return false;
}

/* The label is the column's name in SQLite. */
static void add_column(sql_tree *t, sql_from *f, size_t place, const char *label, bool is_hidden) {
    if (place == f->column_names.count)
        cnk_sql_exprs_add(t, &f->column_names, cnk_sql_expr(t, EXPR_NAME, f->at, label));
    if (!cnk_sql_ok(t->budget)) return;
    f->column_names.at[place]->label = label;
    f->column_names.at[place]->is_hidden = is_hidden;
}

static const char *remedy_for(const char *function) {
    if (strstr(function, "series") || strstr(function, "range"))
        return "For 1 to 10, write WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 10)";
    if (strstr(function, "json")) return "Write json_each(x), which has the columns key and value";
    if (strstr(function, "split_to_table"))
        return "Write unnest(" SQL_REGEXP_SPLIT_REMEDY "), unless x or a match is empty";
    if (strstr(function, "to_table")) return "Write unnest(string_to_array(x, ','))";
    return "There are latest, history, readable, tumble, hop, session, generate_series, unnest, json_each and "
           "json_tree";
}

static void bind_function(sql_tree *t, sql_from *f) {
    static const char *const columns[] = {"key",    "value",   "type", "atom", "id",
                                          "parent", "fullkey", "path", "json", "root"};
    enum { COUNT = sizeof columns / sizeof *columns, SHOWN = COUNT - 2 };
    f->kind = FROM_FUNCTION;
    f->name = cnk_sql_lowered(t, f->name);
    const bool gives_elements =
        t->dialect != CNK_SQL_UNTYPED && cnk_sql_is_among(cnk_text_of(f->name), SQL_UNNEST_NAMES);
    const char *element = f->column_names.count ? f->column_names.at[0]->name : f->alias;
    if (gives_elements && (f->args.count != 1 || f->column_names.count > 1))
        cnk_sql_refuse(t, f->at,
                       "%s() takes one list, and gives one column" SQL_PLACE ". json_each(list) has its place as key",
                       f->name);
    f->is_unnest = strcmp(f->name, "unnest") == 0;
    if (gives_elements && !f->is_unnest && t->budget->is_checked)
        f->element_type = strstr(f->name, "_text") ? SQL_TYPE_TEXT : SQL_TYPE_JSON;
    if (gives_elements) f->name = "json_each";
    if (!cnk_sql_is_among(cnk_text_of(f->name), "json_each json_tree"))
        cnk_sql_refuse(t, f->at, "no such table function: %.60s" SQL_PLACE ". %s", f->name, remedy_for(f->name));
    if (f->args.count > 2 || f->column_names.count > SHOWN)
        cnk_sql_refuse(t, f->at, "%s() has too many arguments or columns" SQL_PLACE, f->name);

    /* PostgreSQL's json_each has only key and value. */
    const size_t shown = t->budget->is_checked && strcmp(f->name, "json_each") == 0 ? SQL_EACH_TYPE : SHOWN;
    for (size_t i = 0; i < COUNT && cnk_sql_ok(t->budget); i++) add_column(t, f, i, columns[i], i >= shown);
    for (size_t i = 0; gives_elements && i < COUNT && cnk_sql_ok(t->budget); i++) {
        f->column_names.at[i]->name = i == SQL_EACH_VALUE ? element : " ";
        f->column_names.at[i]->is_hidden = i != SQL_EACH_VALUE || element[0] == ' ';
    }
    if (gives_elements && cnk_sql_ok(t->budget))
        f->column_names.at[SQL_EACH_ATOM]->name = f->column_names.at[SQL_EACH_ATOM]->label = "value";
}

static void bind_values(sql_tree *t, const sql_scope *scope, sql_from *f) {
    for (size_t i = 0; i < f->args.count; i++) cnk_sql_bind_expr(t, scope, &f->args.at[i]);
    for (size_t i = 0; i < f->args.at[0]->args.count && cnk_sql_ok(t->budget); i++)
        add_column(t, f, i, cnk_sql_tree_print(t, "column%zu", i + 1), false);
}

/* The scope has no columns of this SELECT. */
static void bind_leaf(sql_tree *t, const sql_scope *scope, sql_from *f) {
    if (!f->alias) f->alias = f->call ? f->call->topic : f->name;
    if (f->kind == FROM_NAME && bind_with(t, scope, f)) return;
    if (f->kind == FROM_NAME && cnk_sql_is_among(cnk_text_of(f->name), "json_each json_tree")) f->kind = FROM_FUNCTION;
    if (f->kind == FROM_FUNCTION && t->dialect != CNK_SQL_UNTYPED && cnk_sql_names_match(f->name, "generate_series")) {
        cnk_sql_bind_series(t, scope, f);
        return;
    }
    if (f->kind == FROM_NAME) cnk_sql_pg_check_path(t, f);
    switch (f->kind) {
    case FROM_FUNCTION: bind_function(t, f); break;
    case FROM_VALUES: bind_values(t, scope, f); break;
    case FROM_QUERY: cnk_sql_bind_query(t, scope, f->query); break;
    default: f->kind = FROM_TABLE; f->table = f->call ? f->call->table : table_of_name(t, f);
    }
}

/* ---- joins ---------------------------------------------------------------------------------------------------------- */

typedef struct sides {
    sql_from *first, *last_left, *last;
} sides;

static void merge(sql_tree *t, sql_select *s, sql_from *f, sides it, const sql_expr *name) {
    const sql_search in_left = {name->at, name->name, .first = it.first, .last = it.last_left};
    const sql_search in_right = {name->at, name->name, .first = it.last_left->next_leaf, .last = it.last};
    const sql_from *left_leaf = NULL, *right_leaf = NULL;
    sql_expr *left = cnk_sql_lookup_in(t, s, &in_left, &left_leaf),
             *right = cnk_sql_lookup_in(t, s, &in_right, &right_leaf);
    if (!left || !right) {
        cnk_sql_refuse(t, name->at, "one side of the join lacks the column %.60s" SQL_PLACE ". Join with ON",
                       name->name);
        return;
    }
    sql_merge *m = cnk_sql_pool_take(t->budget, &t->pool, sizeof *m);
    if (!m) return;
    *m = (sql_merge){name->name, f->join == JOIN_RIGHT ? right : left, it.first, it.last, left_leaf, s->merges};
    if (f->join == JOIN_FULL) m->expr = cnk_sql_expr_of(t, EXPR_CALL, "coalesce", left, right);
    s->merges = m;
    f->on = cnk_sql_expr_and(t, f->on, cnk_sql_expr_of(t, EXPR_INFIX, "=", left, right));
}

static void find_common_names(sql_tree *t, sql_from *f, sides it) {
    sql_exprs left = {0}, right = {0};
    for (sql_from *leaf = it.first; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf)
        cnk_sql_star_of(t, leaf, f->at, leaf->number <= it.last_left->number ? &left : &right);
    for (size_t i = 0; i < right.count && cnk_sql_work(t->budget, 10 * left.count); i++) {
        size_t k = 0;
        while (k < left.count && !cnk_sql_names_match(left.at[k]->label, right.at[i]->label)) k++;
        if (k == left.count) continue;

        cnk_sql_exprs_add(t, &f->using_names, right.at[i]);
        if (strcmp(right.at[i]->label, "_offset") == 0) cnk_sql_refuse_difference(t, f->at, SQL_DIFFERS_NATURAL_JOIN);
    }
}

/* Appends the leaves of a list of items to those of the SELECT. Returns its last leaf. */
static sql_from *bind_items(sql_tree *t, const sql_scope *scope, sql_from *items, sql_from **end) {
    sides it = {0};
    for (sql_from *f = items; f && cnk_sql_tree_goes_on(t); f = f->next) {
        if (f->kind == FROM_GROUP) {
            for (sql_from *inner = f->first; inner; inner = inner->next) inner->group = f;
            it.last = bind_items(t, scope, f->first, end);
        } else {
            f->number = ++t->numbered;
            cnk_sql_pg_bind(t, scope->select, f);
            bind_leaf(t, scope->outer, f);
            it.last = *end = f;
        }
        if (!cnk_sql_ok(t->budget) || !it.last) break;
        if (!it.first) it.first = *end;
        if (it.last_left && f->is_natural) find_common_names(t, f, it);
        for (size_t i = 0; it.last_left && i < f->using_names.count && cnk_sql_ok(t->budget); i++)
            merge(t, scope->select, f, it, f->using_names.at[i]);
        it.last_left = it.last;
        end = &it.last->next_leaf;
    }
    return it.last;
}

void cnk_sql_bind_from(sql_tree *t, const sql_scope *scope) {
    (void)bind_items(t, scope, scope->select->from, &scope->select->leaves);
}

void cnk_sql_bind_joins(sql_tree *t, const sql_scope *scope, sql_from *first) {
    for (sql_from *f = first; f && cnk_sql_tree_goes_on(t); f = f->next) {
        sql_scope without = *scope;
        without.excluded = f;
        cnk_sql_bind_joins(t, scope, f->first);
        if (!f->using_names.count) cnk_sql_bind_expr(t, scope, &f->on);
        for (size_t i = 0; f->kind == FROM_FUNCTION && i < f->args.count; i++)
            cnk_sql_bind_expr(t, &without, &f->args.at[i]);
    }
}
