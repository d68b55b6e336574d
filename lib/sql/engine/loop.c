/* source ─► join, from the second pass on ─► groups, for GROUP BY ─► SQLite */
#include "sql/engine/loop.h"

#include "platform/base/put.h"
#include "sql/engine/pushdown.h"

static bool begin_first(sql_loop *l, const cnk_sql_value *values) {
    l->row = cnk_sql_pool_take(l->budget, &l->pool, l->table->column_count * sizeof *l->row);
    for (size_t i = 0; i < l->condition_count; i++) {
        cnk_sql_value *v = &l->conditions[i].value;
        *v = values[i];
        if (v->type >= CNK_SQL_TEXT) v->text.p = cnk_sql_pool_text(l->budget, &l->pool, v->text);
    }
    if (cnk_sql_ok(l->budget))
        l->source = cnk_sql_source_open(l->budget, l->table, l->columns, l->conditions, l->condition_count);
    return l->source != NULL;
}

static bool is_key(const sql_loop *l, size_t i) { return l->conditions[i].accepts == SQL_EQUAL && l->varying >> i & 1; }

static void copy_rows(sql_loop *l) {
    sql_condition constant[SQL_CONDITIONS_MAX] = {0};
    uint16_t keys[SQL_CONDITIONS_MAX];
    size_t constant_count = 0, key_count = 0;
    for (size_t i = 0; i < l->condition_count; i++) {
        if (!(l->varying >> i & 1)) constant[constant_count++] = l->conditions[i];
        if (is_key(l, i)) keys[key_count++] = l->conditions[i].column;
    }
    cnk_sql_join_free(l->join);
    sql_source *source = cnk_sql_source_open(l->budget, l->table, l->columns, constant, constant_count);
    l->join = source ? cnk_sql_join_new(l->budget, source, l->row, l->columns, (sql_columns){keys, key_count},
                                        !l->table->is_typed)
                     : NULL;
    cnk_sql_source_close(source);
}

static bool begin_again(sql_loop *l, const cnk_sql_value *values) {
    const uint32_t before = l->varying;
    for (size_t i = 0; i < l->condition_count; i++)
        if (cnk_sql_value_compare(&values[i], &l->conditions[i].value) != 0) l->varying |= 1u << i;
    if (!l->join || l->varying != before) copy_rows(l);
    if (!l->join) return false;

    sql_condition bounds[SQL_CONDITIONS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < l->condition_count; i++) {
        const sql_condition *c = &l->conditions[i];
        if (is_key(l, i)) l->row[c->column] = values[i];
        if (c->accepts & (SQL_LESS | SQL_GREATER) && l->varying >> i & 1)
            bounds[count++] = (sql_condition){c->column, c->accepts, .value = values[i]};
    }
    for (size_t i = l->condition_count; i < l->condition_count + l->hint_count; i++) {
        bounds[count] = (sql_condition){l->conditions[i].column, l->conditions[i].accepts, .value = values[i]};
        if (values[i].type == CNK_SQL_TEXT) bounds[count].value.type = CNK_SQL_BLOB; /* which rules out no row */
        count++;
    }
    return cnk_sql_join_seek(l->join, l->row, bounds, count);
}

bool cnk_sql_loop_begin(sql_loop *l, const cnk_sql_value *values) {
    cnk_sql_loop_end(l);
    if (!cnk_sql_ok(l->budget) || !(l->row ? begin_again(l, values) : begin_first(l, values))) return false;
    if (l->grouping.keys.count == 0 || (l->join && cnk_sql_join_is_single(l->join))) return true;

    sql_groups *groups = cnk_sql_groups_new(l->budget, &l->grouping);
    if (!groups) return false;
    while (cnk_sql_loop_next(l))
        if (!cnk_sql_groups_add(groups, l->row)) break;
    cnk_sql_loop_end(l);
    l->groups = groups;
    return cnk_sql_groups_sort(groups);
}

void cnk_sql_loop_end(sql_loop *l) {
    cnk_sql_source_close(l->source);
    cnk_sql_groups_free(l->groups);
    l->source = NULL;
    l->groups = NULL;
}

void cnk_sql_loop_free(sql_loop *l) {
    cnk_sql_loop_end(l);
    cnk_sql_join_free(l->join);
    cnk_sql_pool_free(l->budget, &l->pool);
}

void cnk_sql_loop_explain(const sql_loop *l, cnk_writer *to) {
    static const char *const kinds[] = {"topic", "latest", "tumble", "hop", "session"};
    static const char *const signs[] = {
        [SQL_LESS] = "<",    [SQL_LESS | SQL_EQUAL] = "<=", [SQL_EQUAL] = "=", [SQL_GREATER | SQL_EQUAL] = ">=",
        [SQL_GREATER] = ">", [SQL_MATCH] = "MATCH"};
    const sql_table *t = l->table;
    size_t pushed = 0;
    cnk_putf(to, "SCAN %s(%s)", kinds[t->about.kind], t->about.topic);
    for (size_t i = 0; i < l->condition_count; i++) {
        const sql_condition *c = &l->conditions[i];
        if (cnk_sql_may_push(t, c->column))
            cnk_putf(to, "%s%.300s %s ?", pushed++ ? ", " : "; pushed down: ", t->columns[c->column].name,
                     signs[c->accepts]);
    }
    for (size_t i = 0; i < l->grouping.keys.count; i++)
        cnk_putf(to, "%s%.300s", i ? ", " : "; grouped by: ", t->columns[l->grouping.keys.at[i]].name);
}
