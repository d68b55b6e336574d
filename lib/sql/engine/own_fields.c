/* The reader lists a record's nulls in the column SQL_NULLS, and that column travels beside the fields to the result. */
#include "sql/engine/own_fields.h"

struct sql_own_field {
    size_t column; /* in its table. 0: the result is no field of a record's `*` */
    size_t nulls;  /* the result that has SQL_NULLS of that record */
};

/* A row of DISTINCT or of a group stands for several records. The columns of a UNION are matched by their places. */
static bool keeps_records(sql_tree *t, const sql_query *q) {
    const sql_select *s = q->first;
    bool keeps = !s->next && !s->is_distinct && !s->groups.count && !s->having &&
                 !(s->qualify && cnk_sql_has_aggregate(t, s->qualify));
    for (size_t i = 0; keeps && i < s->results.count; i++)
        keeps = s->results.at[i]->is_starred || !cnk_sql_has_aggregate(t, s->results.at[i]);
    for (size_t i = 0; keeps && i < q->order.count; i++) keeps = !cnk_sql_has_aggregate(t, q->order.at[i]);
    return keeps;
}

/* Returns the place of the result that is this column, which it appends if need be. */
static size_t carry(sql_tree *t, const sql_query *q, sql_from *leaf, size_t number) {
    sql_exprs *results = &q->first->results;
    for (size_t i = results->count; i-- > 0;) {
        const sql_expr *e = cnk_sql_expr_value(results->at[i]);
        if (e->kind == EXPR_COLUMN && e->from == leaf && e->number == number) return i;
    }
    sql_expr *result = cnk_sql_expr_result(t, cnk_sql_expr_column(t, leaf->at, leaf, number), " nulls");
    result->is_hidden = q != t->query;
    cnk_sql_exprs_add(t, results, result);
    return results->count - 1;
}

static struct sql_own_field trace(sql_tree *t, const sql_query *q, size_t place) {
    struct sql_own_field found = {0};
    sql_expr *result = q->first->results.at[place], *e = cnk_sql_expr_value(result);
    if (!cnk_sql_work(t->budget, 5 * q->first->results.count) || !cnk_sql_tree_goes_on(t) || !result->is_starred ||
        e->kind != EXPR_COLUMN || !keeps_records(t, q))
        return found;
    if (e->from->table && e->number >= SQL_FIRST_FIELD) found = (struct sql_own_field){e->number, SQL_NULLS};
    if (e->from->query) found = trace(t, e->from->query, e->number);
    if (found.column && cnk_sql_ok(t->budget)) found.nulls = carry(t, q, e->from, found.nulls);
    return found;
}

bool cnk_sql_own_fields_add(sql_tree *t) {
    if (!t->request->marks_absent) return true;
    t->own_fields = cnk_sql_pool_take(t->budget, &t->pool, t->view.shown_count * sizeof *t->own_fields);
    for (size_t i = 0; i < t->view.shown_count && cnk_sql_ok(t->budget); i++) t->own_fields[i] = trace(t, t->query, i);
    return cnk_sql_ok(t->budget);
}

void cnk_sql_own_fields_mark(const sql_tree *t, cnk_sql_value *row) {
    for (size_t i = 0; i < t->view.shown_count; i++) {
        const struct sql_own_field *it = &t->own_fields[i];
        if (!it->column || row[i].type != CNK_SQL_NULL) continue;
        const cnk_text nulls = row[it->nulls].type == CNK_SQL_BLOB ? row[it->nulls].text : (cnk_text){0};
        if (it->column / 8 >= nulls.len || !((uint8_t)nulls.p[it->column / 8] >> it->column % 8 & 1))
            row[i].form = CNK_SQL_AS_ABSENT;
    }
}
