/* A view runs its SELECT over one window or a few records at a time. Whatever depends on other runs is refused here. */
#include "sql/engine/for_view.h"

#include "sql/engine/binder.h"
#include "sql/engine/guess.h"
#include "sql/engine/view_runs.h"

/* ---- `*` -------------------------------------------------------------------------------------------------------------- */

static void check_joins(sql_tree *t, const sql_from *first) {
    for (const sql_from *f = first; f && cnk_sql_tree_goes_on(t); f = f->next) {
        if (f->is_natural)
            cnk_sql_refuse(t, f->at,
                           "a view cannot know the columns of a NATURAL JOIN" SQL_PLACE ". Write USING or ON");
        check_joins(t, f->first);
    }
}

static void check_stars(sql_tree *t, const sql_query *q) {
    for (const sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) {
        check_joins(t, s->from);
        for (size_t i = 0; i < s->results.count && (q->first->next || q->column_names.count); i++)
            if (s->results.at[i]->kind == EXPR_STAR)
                cnk_sql_refuse(
                    t, s->results.at[i]->at,
                    "in a view, * has each record's own fields, so they cannot be matched by their places" SQL_PLACE
                    ". Name the columns");
    }
}

bool cnk_sql_view_begin(sql_tree *t) {
    t->passes_records = t->request->for_view;
    for (const sql_table_call *call = t->calls; call; call = call->next) {
        t->passes_records &= call->kind < CNK_SQL_TUMBLE;
        t->view.reads_history |= call->is_history;
    }
    for (const sql_query *q = t->queries; q && t->passes_records; q = q->next) check_stars(t, q);
    return cnk_sql_ok(t->budget);
}

static bool has_star_of_topic(sql_tree *t, const sql_query *q) {
    for (const sql_from *leaf = q->first->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf)
        if (leaf->is_starred &&
            (leaf->table || (leaf->query && !leaf->query->is_recursive && has_star_of_topic(t, leaf->query))))
            return true;
    return false;
}

static void mark_starred(sql_tree *t, const sql_query *q) {
    for (const sql_from *leaf = q->first->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf) {
        if (leaf->is_starred && leaf->table) leaf->table->is_starred = true;
        if (leaf->is_starred && leaf->query && !leaf->query->is_recursive) mark_starred(t, leaf->query);
    }
}

static void list_records(sql_tree *t) {
    const sql_exprs *results = &t->query->first->results;
    if (t->budget->is_checked) mark_starred(t, t->query);

    bool *has_fields = cnk_sql_pool_take(t->budget, &t->pool, results->count * sizeof *has_fields);
    for (size_t i = 0; has_fields && i < results->count; i++)
        if ((has_fields[i] = results->at[i]->is_record)) t->view.has_fields = has_fields;
}

static void list_merged_names(sql_tree *t) {
    sql_exprs all = {0};
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_merge *m = q->first->merges; m && cnk_sql_ok(t->budget); m = m->next)
            cnk_sql_exprs_add(t, &all, cnk_sql_expr(t, EXPR_NAME, NULL, m->name));
    const char **names = cnk_sql_pool_take(t->budget, &t->pool, (all.count + 1) * sizeof *names);
    for (size_t i = 0; names && i < all.count; i++) names[i] = all.at[i]->name;
    t->view.merged = names;
}

/* ---- the record behind a row's key ---------------------------------------------------------------------------------- */

/* Returns SQL_KEY or SQL_DECODED_KEY if the result is plainly that column of a topic, in all SELECTs that feed it. Else -1. */
static int key_column_of(sql_tree *t, const sql_query *q, size_t place) {
    int found = -1;
    for (const sql_select *s = q->first; s; s = s->next) {
        const sql_expr *e = cnk_sql_expr_value(s->results.at[place]);
        int column = -1;
        if (!cnk_sql_tree_goes_on(t) || q->is_recursive || e->kind != EXPR_COLUMN) return -1;
        if (e->from->table && e->from->table->about.kind == CNK_SQL_TOPIC) column = (int)e->number;
        if (e->from->query) column = key_column_of(t, e->from->query, e->number);
        if ((column != SQL_KEY && column != SQL_DECODED_KEY) || (s != q->first && column != found)) return -1;
        found = column;
    }
    return found;
}

/* Appends a result with another column of the record that has the key. Returns its place. */
static size_t add_beside(sql_tree *t, const sql_query *q, size_t place, size_t column) {
    const size_t added = q->first->results.count;
    for (sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) {
        const sql_expr *key = cnk_sql_expr_value(s->results.at[place]);
        const size_t number = key->from->table ? column : add_beside(t, key->from->query, key->number, column);
        sql_expr *result = cnk_sql_expr_result(t, cnk_sql_expr_column(t, key->at, key->from, number), " origin");
        result->is_hidden = q != t->query;
        cnk_sql_exprs_add(t, &s->results, result);
    }
    return added;
}

static void add_origin(sql_tree *t) {
    size_t place = 0;
    while (place < t->view.shown_count && strcmp(cnk_sql_query_label(t->query, place), "_key") != 0) place++;
    const int column = place < t->view.shown_count ? key_column_of(t, t->query, place) : -1;
    if (column < 0) return;
    t->view.key = column == SQL_KEY ? "_key" : "_decoded_key";
    (void)add_beside(t, t->query, place, SQL_PARTITION);
    (void)add_beside(t, t->query, place, SQL_OFFSET);
}

/* ---- refusals ------------------------------------------------------------------------------------------------------- */

static bool names_window(sql_tree *t, const sql_expr *e) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        if (!e->over && names_window(t, child)) return true;
    if (e->kind != EXPR_COLUMN || !cnk_sql_ok(t->budget)) return false;
    if (e->from->table) return e->number == SQL_WINDOW_START || e->number == SQL_WINDOW_END;
    return e->from->query && !e->from->query->is_recursive &&
           names_window(t, e->from->query->first->results.at[e->number]);
}

static bool any_names_window(sql_tree *t, const sql_exprs *list) {
    for (size_t i = 0; i < list->count; i++)
        if (names_window(t, list->at[i])) return true;
    return false;
}

static void check_over(sql_tree *t, const sql_expr *e) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++) check_over(t, child);
    if (e->over && cnk_sql_ok(t->budget) && any_names_window(t, &e->over->order) &&
        !any_names_window(t, &e->over->args))
        cnk_sql_refuse(t, e->at,
                       "a view sees one window at a time, so OVER cannot run across windows" SQL_PLACE
                       ". Store each window's rows, and write OVER in a query of the view");
}

static void check_overs(sql_tree *t, const sql_query *q) {
    for (const sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) {
        for (size_t i = 0; i < s->results.count; i++) check_over(t, s->results.at[i]);
        if (s->qualify) check_over(t, s->qualify);
    }
    for (size_t i = 0; i < q->order.count; i++) check_over(t, q->order.at[i]);
}

static bool is_followed(const sql_tree *t, const sql_table *table) {
    for (const sql_table_call *call = t->calls; call; call = call->next)
        if (call->kind >= CNK_SQL_TUMBLE) return cnk_sql_has_windows(table);
    return table->about.kind == CNK_SQL_TOPIC;
}

/* A pass over a topic decides such a name. It would see only some records of a topic that the view follows. */
static void check_names(sql_tree *t, const sql_table *table) {
    for (size_t i = 0; i < table->watch_count; i++)
        if (table->watches[i].must_decide && (!table->watches[i].yields || is_followed(t, table)))
            cnk_sql_refuse(t, NULL,
                           "the newest records do not tell which field %.60s means. Write its table before it, and "
                           "spell it as the records do",
                           table->watches[i].name);
}

static void recall_traits(sql_tree *t, sql_table *table) {
    for (size_t i = 0; i < t->request->traits_count && cnk_sql_work(t->budget, 5 * table->fact_count); i++) {
        const cnk_sql_traits *it = &t->request->traits[i];
        if (strcmp(it->topic, table->about.topic) == 0)
            (void)cnk_sql_fact_add_traits(t->budget, table, it->path, it->bits);
    }
}

bool cnk_sql_view_end(sql_tree *t) {
    t->view.shown_count = t->query->first->results.count;
    t->view.has_types = t->request->for_view;
    for (size_t i = 0; t->budget->host->field && i < t->catalog->count; i++)
        t->catalog->tables[i]->is_followed = is_followed(t, t->catalog->tables[i]);
    if (!t->request->for_view) return true;
    t->view.fixes_star = !t->passes_records && has_star_of_topic(t, t->query);
    for (const sql_query *q = t->queries; q && !t->passes_records; q = q->next)
        if (q->is_bound) check_overs(t, q);
    for (size_t i = 0; i < t->catalog->count && t->request->defines_view; i++) check_names(t, t->catalog->tables[i]);
    if (cnk_sql_ok(t->budget)) cnk_sql_view_check_runs(t);
    for (size_t i = 0; i < t->catalog->count; i++) recall_traits(t, t->catalog->tables[i]);
    if (!t->passes_records || t->spanning || !cnk_sql_ok(t->budget)) return cnk_sql_ok(t->budget);
    list_records(t);
    list_merged_names(t);
    add_origin(t);
    return cnk_sql_ok(t->budget);
}
