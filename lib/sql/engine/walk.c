/* Expressions and queries may be shared, so a walk can meet one several times. */
#include "sql/engine/walk.h"

struct sql_walk_scope {
    const sql_query *query;
    const struct sql_walk_scope *outer;
};

static void walk_list(sql_walk *w, const sql_exprs *list) {
    for (size_t i = 0; i < list->count; i++) cnk_sql_walk_expr(w, &list->at[i]);
}

void cnk_sql_walk_expr(sql_walk *w, sql_expr **slot) {
    if (!*slot || !cnk_sql_tree_goes_on(w->tree) || !w->visit(w, slot)) return;

    sql_expr *e = *slot;
    walk_list(w, &e->args);
    walk_list(w, &e->order);
    cnk_sql_walk_expr(w, &e->filter);
    cnk_sql_walk_expr(w, &e->over);
    if (e->query && w->enters_queries) cnk_sql_walk_query(w, e->query);
}

static void walk_items(sql_walk *w, sql_from *first) {
    for (sql_from *f = first; f && cnk_sql_tree_goes_on(w->tree); f = f->next) {
        cnk_sql_walk_item(w, f);
        cnk_sql_walk_expr(w, &f->on);
    }
}

void cnk_sql_walk_item(sql_walk *w, sql_from *item) {
    walk_items(w, item->first);
    walk_list(w, &item->args);
    if (item->query && w->enters_queries) cnk_sql_walk_query(w, item->query);
}

void cnk_sql_walk_outputs(sql_walk *w, const sql_query *q, sql_select *s) {
    walk_list(w, &s->results);
    cnk_sql_walk_expr(w, &s->having);
    cnk_sql_walk_expr(w, &s->qualify);
    walk_list(w, &s->distinct_on);
    if (!q->first->next) walk_list(w, &q->order);
}

void cnk_sql_walk_select(sql_walk *w, const sql_query *q, sql_select *s) {
    cnk_sql_walk_outputs(w, q, s);
    walk_items(w, s->from);
    cnk_sql_walk_expr(w, &s->where);
    walk_list(w, &s->groups);
}

void cnk_sql_walk_query(sql_walk *w, sql_query *q) {
    const struct sql_walk_scope scope = {q, w->scope};
    for (const struct sql_walk_scope *it = w->scope; it; it = it->outer)
        if (it->query == q) return; /* it is recursive */

    w->scope = &scope;
    for (sql_select *s = q->first; s && cnk_sql_tree_goes_on(w->tree); s = s->next) cnk_sql_walk_select(w, q, s);
    cnk_sql_walk_expr(w, &q->limit);
    cnk_sql_walk_expr(w, &q->offset);
    w->scope = scope.outer;
}

/* ---- dependencies --------------------------------------------------------------------------------------------------- */

bool cnk_sql_item_has(const sql_from *item, const sql_from *inner) {
    while (inner && inner != item) inner = inner->group;
    return inner != NULL;
}

bool cnk_sql_walk_is_free(const sql_walk *w, const sql_expr *e) {
    if (!e->from) return false;

    for (const struct sql_walk_scope *it = w->scope; it; it = it->outer)
        for (const sql_select *s = it->query->first; s && cnk_sql_work(w->tree->budget, 20); s = s->next)
            for (const sql_from *f = s->from; f; f = f->next)
                if (cnk_sql_item_has(f, e->from)) return false;
    return true;
}

typedef struct correlation {
    const sql_from *item;
    bool is_found;
} correlation;

static bool find_correlation(sql_walk *w, sql_expr **slot) {
    correlation *c = w->arg;
    c->is_found |= cnk_sql_walk_is_free(w, *slot) && !cnk_sql_item_has(c->item, (*slot)->from);
    return !c->is_found;
}

bool cnk_sql_item_is_correlated(sql_tree *t, sql_from *item) {
    correlation c = {item, false};
    cnk_sql_walk_item(&(sql_walk){t, find_correlation, &c, .enters_queries = true}, item);
    return c.is_found;
}

bool cnk_sql_query_is_correlated(sql_tree *t, sql_query *q) {
    return cnk_sql_item_is_correlated(t, &(sql_from){.query = q});
}

bool cnk_sql_query_is_endless(const sql_query *q) {
    while (q && !q->limit) {
        const sql_select *last = q->first;
        while (last->next) last = last->next;

        const sql_from *f = last->from;
        if (!f || (f->next && !f->next->stays_last)) return false;
        if (q->is_recursive)
            return f->query == q && !last->where && cnk_text_is(cnk_text_of("UNION ALL"), last->combiner);
        q = f->query;
    }
    return false;
}

void cnk_sql_conjuncts_add(sql_tree *t, sql_expr *e, sql_exprs *to) {
    if (!e || !cnk_sql_tree_goes_on(t)) return;
    if (!cnk_sql_expr_is(e, EXPR_INFIX, "AND")) {
        cnk_sql_exprs_add(t, to, e);
        return;
    }

    cnk_sql_conjuncts_add(t, e->args.at[0], to);
    cnk_sql_conjuncts_add(t, e->args.at[1], to);
}

/* ---- new tables ----------------------------------------------------------------------------------------------------- */

sql_from *cnk_sql_leaf_add(sql_tree *t, sql_select *s, sql_from_kind kind, sql_join_kind join, const sql_from *before) {
    sql_from *f = cnk_sql_from(t, kind, s->at), **item = &s->from, **leaf = &s->leaves;
    if (!cnk_sql_ok(t->budget)) return f;

    while (*item && *item != before) item = &(*item)->next;
    while (*leaf && *leaf != before) leaf = &(*leaf)->next_leaf;
    f->number = ++t->numbered;
    f->join = join;
    f->next = *item;
    f->next_leaf = *leaf;
    return *item = *leaf = f;
}

void cnk_sql_query_keep_apart(sql_tree *t, sql_query *q) {
    if (!q->offset) q->offset = cnk_sql_expr(t, EXPR_NUMBER, q->first->at, "0");
}

sql_with *cnk_sql_with_add(sql_tree *t, sql_query *owner, sql_query *q) {
    sql_with *with = cnk_sql_pool_take(t->budget, &t->pool, sizeof *with);
    if (!with) return NULL;

    *with = (sql_with){"", "MATERIALIZED ", q, ++t->numbered, owner->with};
    return owner->with = with;
}

sql_query *cnk_sql_with_read(sql_tree *t, sql_with *with) {
    const sql_select *source = with->query->first;
    sql_select *s = cnk_sql_select(t, source->at);
    sql_from *leaf = cnk_sql_leaf_add(t, s, FROM_QUERY, JOIN_INNER, NULL);
    leaf->with = with;
    leaf->query = with->query;

    for (size_t i = 0; i < cnk_sql_select_width(source) && cnk_sql_ok(t->budget); i++) {
        sql_expr *column = cnk_sql_expr_column(t, s->at, leaf, i);
        cnk_sql_exprs_add(t, &s->results, cnk_sql_expr_result(t, column, source->results.at[i]->name));
    }

    sql_query *q = cnk_sql_query_of(t, s);
    q->is_bound = true;
    return q;
}
