/* Opens `*` into results. */
#include "sql/engine/binder.h"

static sql_expr *add(sql_tree *t, sql_expr *column, const char *name, const char *label, sql_exprs *to) {
    column->name = name;
    sql_expr *result = cnk_sql_expr_result(t, column, name);
    result->label = label;
    result->is_starred = true;
    cnk_sql_exprs_add(t, to, result);
    return result;
}

static bool is_spelled(sql_tree *t, const char *path) {
    (void)cnk_sql_work(t->budget, 5 * t->names.count);
    for (size_t i = 0; i < t->names.count; i++) {
        const sql_expr *e = t->names.at[i];
        if (strcmp(e->name + (e->number ? e->number + 1 : 0), path) == 0) return true;
    }
    return false;
}

/* Of the fields that differ only in case, the first that the statement spells keeps its name, or else the first.
 * The others get numbers, as do all whose name a part of the record has. */
static const char *label_of(sql_tree *t, const sql_table *table, const sql_fact *fact) {
    const bool is_taken = cnk_sql_table_part(table, cnk_text_of(fact->path)) >= 0;
    const sql_fact *keeper = NULL;
    size_t earlier = 0;
    (void)cnk_sql_work(t->budget, 10 * table->fact_count);
    for (const sql_fact *f = table->facts; f < table->facts + table->fact_count; f++) {
        if (!f->is_shown || !cnk_sql_names_match(f->path, fact->path)) continue;
        earlier += f < fact;
        if (!is_taken && (!keeper || (is_spelled(t, f->path) && !is_spelled(t, keeper->path)))) keeper = f;
    }
    if (keeper == fact) return fact->path;
    return cnk_sql_tree_print(t, "%s:%zu", fact->path, earlier + !(keeper && keeper < fact));
}

static void star_of_table(sql_tree *t, sql_from *leaf, const char *at, sql_exprs *to) {
    sql_table *table = leaf->table;
    for (size_t i = SQL_PARTITION; i < SQL_FIRST_FIELD; i++) {
        const char *name = table->columns[i].name;
        if (name && (i <= SQL_KEY || i >= SQL_WINDOW_START ||
                     (i == SQL_VALUE && table->shown_count == 0 && !t->passes_records)))
            add(t, cnk_sql_expr_column(t, at, leaf, i), name, name, to);
    }
    if (t->passes_records) {
        add(t, cnk_sql_expr_column(t, at, leaf, SQL_DECODED_VALUE), " fields", " fields", to)->is_record = true;
        return;
    }
    for (size_t i = 0; i < table->fact_count && cnk_sql_tree_goes_on(t); i++) {
        const sql_fact *fact = &table->facts[i];
        const int column = fact->is_shown ? cnk_sql_table_field(t->budget, table, fact->path) : -1;
        if (column < 0) continue;
        const char *label = label_of(t, table, fact);
        const int part = cnk_sql_table_part(table, cnk_text_of(fact->path));
        const bool is_part = part >= 0 && strcmp(table->columns[part].name, fact->path) == 0;
        if (label != fact->path) table->columns[column].label = label;
        add(t, cnk_sql_expr_column(t, at, leaf, (size_t)column), is_part ? label : fact->path, label, to);
    }
}

void cnk_sql_star_of(sql_tree *t, sql_from *leaf, const char *at, sql_exprs *to) {
    const sql_query *q = leaf->query;
    if (leaf->table) star_of_table(t, leaf, at, to);
    for (size_t i = 0; q && i < q->first->results.count && !q->first->results.at[i]->is_hidden; i++)
        add(t, cnk_sql_expr_column(t, at, leaf, i), cnk_sql_query_name(q, i), cnk_sql_query_label(q, i), to)
            ->is_record = q->first->results.at[i]->is_record;
    for (size_t i = 0; i < leaf->column_names.count; i++) {
        const sql_expr *c = leaf->column_names.at[i];
        if (!c->is_hidden) add(t, cnk_sql_expr_column(t, at, leaf, i), c->name, c->name, to);
    }
}

/* Appends the columns of USING whose joins begin with this leaf: those of the outermost join first. */
static void add_merges(sql_tree *t, const sql_select *s, const sql_from *leaf, sql_exprs *to) {
    const sql_from *last = NULL;
    size_t begin = to->count;
    for (const sql_merge *m = s->merges; m && cnk_sql_tree_goes_on(t); m = m->next) {
        if (m->first != leaf || cnk_sql_merge_of(s, leaf, &(sql_search){.name = m->name}) != m) continue;
        if (m->last != last) begin = to->count;
        last = m->last;
        sql_expr *result = cnk_sql_expr_result(t, m->expr, m->name);
        result->is_starred = true;
        cnk_sql_exprs_add(t, to, result);
        if (!cnk_sql_ok(t->budget)) return;
        memmove(to->at + begin + 1, to->at + begin, (to->count - begin - 1) * sizeof(sql_expr *));
        to->at[begin] = result;
    }
}

/* A column of USING stands once: in the place of its left side, or in PostgreSQL's dialect before the joined tables. */
void cnk_sql_star_open(sql_tree *t, sql_select *s, const sql_expr *star, sql_exprs *to) {
    const bool merges_lead = t->dialect == CNK_SQL_POSTGRES && !star->name;
    bool is_found = false;
    for (sql_from *leaf = s->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf) {
        sql_exprs own = {0};
        if (star->name && !cnk_sql_names_match(star->name, leaf->alias)) continue;
        is_found = leaf->is_starred = true;
        if (merges_lead) add_merges(t, s, leaf, to);
        cnk_sql_star_of(t, leaf, star->at, &own);
        for (size_t i = 0; i < own.count && cnk_sql_ok(t->budget); i++) {
            const sql_merge *m = star->name ? NULL : cnk_sql_merge_of(s, leaf, &(sql_search){.name = own.at[i]->label});
            if (m) own.at[i]->args.at[0] = m->expr;
            if (!m || (m->shown_by == leaf && !merges_lead)) cnk_sql_exprs_add(t, to, own.at[i]);
        }
        if (to->count > SQL_RESULTS_MAX) return;
    }
    if (!is_found && star->name)
        cnk_sql_refuse(t, star->at, "no such table: %.60s" SQL_PLACE ". Write the members of a field one by one",
                       star->name);
    if (!is_found) cnk_sql_refuse(t, star->at, "* has no table" SQL_PLACE ". Write FROM and a topic");
}

void cnk_sql_star_watch(sql_tree *t, sql_query *q) {
    if (q->is_star_watched || t->budget->host->field || t->passes_records) return;
    q->is_star_watched = true;
    for (const sql_select *s = q->first; s; s = s->next)
        for (const sql_from *leaf = s->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf) {
            if (leaf->is_starred && leaf->table) {
                leaf->table->is_starred = true;
                leaf->table->watches_star = !leaf->table->lacks_fields;
            }
            if (leaf->is_starred && leaf->query) cnk_sql_star_watch(t, leaf->query);
        }
}
