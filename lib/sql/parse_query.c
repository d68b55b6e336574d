/* WITH, SELECT, VALUES and their combinations. */
#include "sql/parser.h"

sql_query *cnk_sql_query_over(sql_tree *t, sql_from *from) {
    sql_select *s = cnk_sql_select(t, from->at);
    s->from = from;
    cnk_sql_exprs_add(t, &s->results, cnk_sql_expr(t, EXPR_STAR, from->at, NULL));
    return cnk_sql_query_of(t, s);
}

static sql_select *select_over(sql_tree *t, sql_query *q) {
    sql_from *from = cnk_sql_from(t, FROM_QUERY, q->first->at);
    from->query = q;
    return cnk_sql_query_over(t, from)->first;
}

static sql_expr *parse_star(sql_parser *p) {
    sql_parser ahead = *p;
    if (cnk_sql_take(p, "*")) return cnk_sql_expr(p->tree, EXPR_STAR, ahead.l.begin, NULL);
    cnk_sql_lex_next(&ahead.l);
    if (!cnk_sql_take(&ahead, ". *")) return NULL;
    const char *at = p->l.begin;
    sql_expr *star = cnk_sql_expr(p->tree, EXPR_STAR, at, cnk_sql_parse_name(p));
    p->l = ahead.l;
    return star;
}

/* Without an alias, a result is called as it is written. */
static sql_expr *parse_result(sql_parser *p) {
    const char *begin = p->l.begin;
    sql_expr *star = parse_star(p);
    if (star) return star;
    sql_expr *value = cnk_sql_parse_expr(p);
    cnk_text written = {begin, (size_t)(p->l.begin - begin)};
    while (written.len > 0 && strchr(" \t\n\v\f\r", written.p[written.len - 1])) written.len--;
    const char *alias = cnk_sql_parse_alias(p);
    sql_expr *result = cnk_sql_expr_result(p->tree, value, alias ? alias : cnk_sql_tree_text(p->tree, written));
    result->at = begin;
    result->is_alias = alias != NULL;
    return result;
}

static void parse_groups(sql_parser *p, sql_select *s) {
    if (cnk_sql_sees(p, "ROLLUP (") || cnk_sql_sees(p, "CUBE (") || cnk_sql_sees(p, "GROUPING SETS"))
        cnk_sql_syntax_error(p, "Write a SELECT for each grouping, and combine them with UNION ALL");
    s->groups_by_all = cnk_sql_take(p, "ALL");
    if (!s->groups_by_all) cnk_sql_parse_exprs(p, &s->groups);
    if (s->groups.count == 1 && s->groups.at[0]->kind == EXPR_ROW) s->groups = s->groups.at[0]->args;
}

static void parse_windows(sql_parser *p, sql_select *s) {
    do {
        if (cnk_sql_sees(p, "TUMBLING (") || cnk_sql_sees(p, "HOPPING (") || cnk_sql_sees(p, "SESSION ("))
            cnk_sql_syntax_error(p, NULL);
        const char *name = cnk_sql_parse_name(p);
        cnk_sql_expect(p, "AS");
        sql_expr *window = cnk_sql_parse_window(p);
        window->label = name;
        cnk_sql_exprs_add(p->tree, &s->windows, window);
    } while (cnk_sql_take(p, ","));
}

/* SELECT unnest(list) FROM t is SELECT element FROM t, unnest(list) AS element. */
static void join_unnest(sql_tree *t, sql_select *s) {
    sql_from **end = &s->from;
    while (*end && cnk_sql_ok(t->budget)) end = &(*end)->next;
    for (size_t i = 0; i < s->results.count && cnk_sql_ok(t->budget); i++) {
        sql_expr *result = s->results.at[i];
        const sql_expr *call = result->kind == EXPR_RESULT ? result->args.at[0] : result;
        if (call->kind != EXPR_CALL || !cnk_sql_is_among(cnk_text_of(call->name), SQL_UNNEST_NAMES)) continue;
        if (*end)
            cnk_sql_refuse(t, call->at,
                           "a SELECT has a second unnest()" SQL_PLACE ". Write FROM t, unnest(a) x, unnest(b) y");
        *end = cnk_sql_from(t, FROM_FUNCTION, call->at);
        **end = (sql_from){FROM_FUNCTION, call->at, "unnest", " unnest", .args = call->args};
        result->args.at[0] = cnk_sql_expr(t, EXPR_NAME, call->at, " unnest. unnest");
        result->args.at[0]->number = strlen(" unnest");
        if (!result->is_alias) result->name = result->label = call->name;
        result->is_alias = true;
    }
}

static sql_select *parse_select(sql_parser *p) {
    sql_select *s = cnk_sql_select(p->tree, p->l.begin);
    cnk_sql_expect(p, "SELECT");
    if (cnk_sql_take(p, "DISTINCT ON (")) {
        cnk_sql_parse_exprs(p, &s->distinct_on);
        cnk_sql_expect(p, ")");
    } else if (!cnk_sql_take(p, "ALL")) {
        s->is_distinct = cnk_sql_take(p, "DISTINCT");
    }
    do cnk_sql_exprs_add(p->tree, &s->results, parse_result(p));
    while (cnk_sql_take(p, ","));
    if (cnk_sql_take(p, "FROM")) s->from = cnk_sql_parse_from(p);
    if (cnk_sql_take(p, "WHERE")) s->where = cnk_sql_parse_expr(p);
    if (cnk_sql_take(p, "GROUP BY")) parse_groups(p, s);
    if (cnk_sql_take(p, "HAVING")) s->having = cnk_sql_parse_expr(p);
    if (cnk_sql_take(p, "WINDOW")) parse_windows(p, s);
    if (cnk_sql_take(p, "QUALIFY")) s->qualify = cnk_sql_parse_expr(p);
    if (p->tree->dialect != CNK_SQL_UNTYPED) join_unnest(p->tree, s);
    return s;
}

static sql_select *parse_values(sql_parser *p) {
    sql_from *rows = cnk_sql_from(p->tree, FROM_VALUES, p->l.begin);
    cnk_sql_expect(p, "VALUES");
    do {
        sql_expr *row = cnk_sql_expr(p->tree, EXPR_ROW, p->l.begin, "");
        cnk_sql_expect(p, "(");
        cnk_sql_parse_exprs(p, &row->args);
        cnk_sql_expect(p, ")");
        if (rows->args.count > 0 && row->args.count != rows->args.at[0]->args.count)
            cnk_sql_refuse(p->tree, row->at, "a row of VALUES has another length than the first" SQL_PLACE);
        cnk_sql_exprs_add(p->tree, &rows->args, row);
    } while (cnk_sql_take(p, ","));
    return cnk_sql_query_over(p->tree, rows)->first;
}

static sql_select *parse_part(sql_parser *p) {
    if (cnk_sql_sees(p, "VALUES")) return parse_values(p);
    if (!cnk_sql_take(p, "(")) return parse_select(p);
    sql_query *q = cnk_sql_parse_query(p);
    cnk_sql_expect(p, ")");
    return select_over(p->tree, q);
}

static const char *take_combiner(sql_parser *p, bool only_intersect) {
    static const char *const combiners[] = {"INTERSECT", "EXCEPT", "UNION ALL", "UNION"};
    for (size_t i = 0; i < (only_intersect ? 1 : sizeof combiners / sizeof *combiners); i++) {
        if (!cnk_sql_take(p, combiners[i])) continue;
        if (cnk_sql_sees(p, "ALL"))
            cnk_sql_syntax_error(p, "Number equal rows on both sides with row_number(), and leave out ALL");
        (void)cnk_sql_take(p, "DISTINCT");
        return combiners[i];
    }
    return NULL;
}

/* SQLite combines from left to right. In PostgreSQL, INTERSECT binds more tightly than UNION and EXCEPT. */
static void parse_combined(sql_parser *p, sql_select *last, bool only_intersect) {
    for (const char *combiner; (combiner = take_combiner(p, only_intersect)) != NULL;) {
        sql_select *next = parse_part(p);
        if (p->tree->dialect != CNK_SQL_UNTYPED && strcmp(combiner, "INTERSECT") != 0 && cnk_sql_sees(p, "INTERSECT")) {
            parse_combined(p, next, true);
            next = select_over(p->tree, cnk_sql_query_of(p->tree, next));
        }
        next->combiner = combiner;
        last = last->next = next;
    }
}

void cnk_sql_parse_order(sql_parser *p, sql_exprs *to) {
    do {
        sql_expr *term = cnk_sql_expr_of(p->tree, EXPR_ORDER, "", cnk_sql_parse_expr(p), NULL);
        term->is_descending = !cnk_sql_take(p, "ASC") && cnk_sql_take(p, "DESC");
        if (cnk_sql_take(p, "NULLS FIRST"))
            term->nulls = SQL_NULLS_FIRST;
        else if (cnk_sql_take(p, "NULLS LAST"))
            term->nulls = SQL_NULLS_LAST;
        cnk_sql_exprs_add(p->tree, to, term);
    } while (cnk_sql_take(p, ","));
}

static bool take_rows(sql_parser *p) { return cnk_sql_take(p, "ROWS") || cnk_sql_take(p, "ROW"); }

static void parse_offset(sql_parser *p, sql_query *q) {
    if (q->offset || !cnk_sql_take(p, "OFFSET")) return;
    q->offset = cnk_sql_parse_expr(p);
    (void)take_rows(p);
}

static void parse_limits(sql_parser *p, sql_query *q) {
    parse_offset(p, q);
    if (cnk_sql_take(p, "FETCH FIRST") || cnk_sql_take(p, "FETCH NEXT")) {
        const bool is_one = cnk_sql_sees_one_of(p, "ROW ROWS");
        q->limit = is_one ? cnk_sql_expr(p->tree, EXPR_NUMBER, p->l.begin, "1") : cnk_sql_parse_expr(p);
        if (!take_rows(p) || !cnk_sql_take(p, "ONLY"))
            cnk_sql_syntax_error(p, "Write ROWS ONLY. For ties, write QUALIFY rank() OVER (ORDER BY x) <= n");
    } else if (!cnk_sql_take(p, "LIMIT ALL") && cnk_sql_take(p, "LIMIT")) {
        q->limit = cnk_sql_parse_expr(p);
        if (!q->offset && cnk_sql_take(p, ",")) {
            q->offset = q->limit;
            q->limit = cnk_sql_parse_expr(p);
        }
    }
    parse_offset(p, q);
}

static sql_with *parse_with(sql_parser *p) {
    sql_with *first = NULL, **end = &first;
    do {
        sql_exprs names = {0};
        sql_with *it = cnk_sql_pool_take(p->tree->budget, &p->tree->pool, sizeof *it);
        if (!it) break;
        const char *at = p->l.begin;
        it->name = cnk_sql_parse_name(p);
        for (const sql_with *w = first; w && cnk_sql_work(p->tree->budget, 5); w = w->next)
            if (cnk_sql_same_name(cnk_text_of(w->name), cnk_text_of(it->name)))
                cnk_sql_refuse(p->tree, at, "WITH has a second table %.60s" SQL_PLACE ". Rename it", it->name);
        if (cnk_sql_sees(p, "(")) cnk_sql_parse_names(p, &names);
        cnk_sql_expect(p, "AS");
        it->hint = cnk_sql_take(p, "MATERIALIZED")       ? "MATERIALIZED "
                   : cnk_sql_take(p, "NOT MATERIALIZED") ? "NOT MATERIALIZED "
                                                         : "";
        cnk_sql_expect(p, "(");
        it->query = cnk_sql_parse_query(p);
        it->query->column_names = names;
        cnk_sql_expect(p, ")");
        *end = it;
        end = &it->next;
    } while (cnk_sql_take(p, ","));
    return first;
}

sql_query *cnk_sql_parse_query(sql_parser *p) {
    (void)cnk_sql_parser_goes_on(p);
    const bool says_recursive = cnk_sql_take(p, "WITH RECURSIVE");
    sql_with *with = says_recursive || cnk_sql_take(p, "WITH") ? parse_with(p) : NULL;
    sql_query *q = cnk_sql_query_of(p->tree, parse_part(p));
    q->with = with;
    q->says_recursive = says_recursive;
    parse_combined(p, q->first, false);
    if (cnk_sql_take(p, "ORDER BY")) cnk_sql_parse_order(p, &q->order);
    parse_limits(p, q);
    return q;
}
