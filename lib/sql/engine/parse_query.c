/* WITH, SELECT, FROM, VALUES and their combinations. */
#include "sql/engine/parser.h"
#include "sql/engine/pg_forms.h"

static sql_from *parse_from(sql_parser *p);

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

/* ---- FROM ---------------------------------------------------------------------------------------------------------- */

sql_from *cnk_sql_parse_table(sql_parser *p) {
    sql_from *call = cnk_sql_parse_table_call(p);
    if (call) return call;
    sql_from *f = cnk_sql_from(p->tree, FROM_NAME, p->l.begin);
    f->schema = cnk_sql_pg_schema(p);
    f->name = cnk_sql_parse_name(p);
    if (cnk_sql_sees(p, ".")) cnk_sql_syntax_error(p, "Write a name with . in quotes, or with _");
    if (!cnk_sql_take(p, "(")) return f;
    f->kind = FROM_FUNCTION;
    if (!cnk_sql_sees(p, ")")) cnk_sql_parse_exprs(p, &f->args);
    cnk_sql_expect(p, ")");
    return f;
}

static sql_from *as_subquery(sql_tree *t, sql_from *inner) {
    sql_from *f = cnk_sql_from(t, FROM_QUERY, inner->at);
    f->query = cnk_sql_query_over(t, inner);
    return f;
}

/* ((SELECT …) UNION …) is a query, and ((SELECT …) a JOIN …) is not. */
static bool sees_combined_query(const sql_parser *p) {
    sql_parser ahead = *p;
    int depth = 0;
    if (!cnk_sql_sees(p, "(")) return false;
    do {
        depth += cnk_sql_sees(&ahead, "(") - cnk_sql_sees(&ahead, ")");
        cnk_sql_lex_next(&ahead.l);
    } while (depth > 0 && ahead.l.kind != SQL_END && cnk_sql_work(p->tree->budget, 20));
    return cnk_sql_sees_one_of(&ahead, "UNION EXCEPT INTERSECT ORDER LIMIT");
}

static sql_from *parse_parenthesized(sql_parser *p) {
    sql_from *f = cnk_sql_from(p->tree, FROM_QUERY, p->l.begin);
    if (cnk_sql_sees_query(p) || sees_combined_query(p)) {
        f->query = cnk_sql_parse_query(p);
    } else {
        f->kind = FROM_GROUP;
        f->first = parse_from(p);
        if (!f->first->next) f = f->first;
    }
    cnk_sql_expect(p, ")");
    return f;
}

static sql_from *parse_item(sql_parser *p) {
    sql_parser ahead = *p;
    if (cnk_sql_take(&ahead, "LATERAL") && cnk_sql_sees(&ahead, "("))
        cnk_sql_syntax_error(p, "Write the subquery among the results, or join it and use QUALIFY row_number()");
    if (cnk_sql_sees(p, "LATERAL") && cnk_sql_sees_name(&ahead)) {
        cnk_sql_lex_next(&ahead.l);
        if (cnk_sql_sees(&ahead, "(")) cnk_sql_lex_next(&p->l);
    }
    sql_from *f = cnk_sql_take(p, "(") ? parse_parenthesized(p) : cnk_sql_parse_table(p);
    const bool is_join_word = cnk_sql_sees_one_of(p, "ANTI ASOF POSITIONAL SEMI");
    const char *alias = cnk_sql_parse_alias(p);
    if (is_join_word && cnk_sql_sees_one_of(p, "JOIN LEFT")) p->tree->catalog->has_odd_join = true;
    const bool names_columns = alias && cnk_sql_sees(p, "(");
    if (alias && (f->kind == FROM_GROUP || (names_columns && f->kind != FROM_QUERY && f->kind != FROM_FUNCTION)))
        f = as_subquery(p->tree, f);
    if (alias) f->alias = alias;
    if (names_columns) cnk_sql_parse_names(p, f->query ? &f->query->column_names : &f->column_names);
    (void)cnk_sql_take(p, "NOT INDEXED");
    return f;
}

/* As in SQLite, the words before JOIN may stand in any order. */
static bool take_join(sql_parser *p, bool takes_comma, sql_join_kind *ret_kind, bool *ret_is_natural) {
    bool is_left = false, is_right = false, is_cross = false, has_words = false;
    *ret_kind = JOIN_INNER;
    *ret_is_natural = false;
    if (takes_comma && cnk_sql_take(p, ",")) return true;
    for (; cnk_sql_sees_one_of(p, "CROSS FULL INNER LEFT NATURAL OUTER RIGHT"); cnk_sql_lex_next(&p->l)) {
        has_words = true;
        is_left |= cnk_sql_sees_one_of(p, "LEFT FULL");
        is_right |= cnk_sql_sees_one_of(p, "RIGHT FULL");
        is_cross |= cnk_sql_sees(p, "CROSS");
        *ret_is_natural |= cnk_sql_sees(p, "NATURAL");
    }
    if (!has_words && !cnk_sql_sees(p, "JOIN")) return false;
    cnk_sql_expect(p, "JOIN");
    if (is_cross) *ret_kind = JOIN_CROSS;
    if (is_left || is_right) *ret_kind = !is_right ? JOIN_LEFT : !is_left ? JOIN_RIGHT : JOIN_FULL;
    return true;
}

static sql_from *parse_joins(sql_parser *p, bool takes_comma) {
    (void)cnk_sql_parser_goes_on(p);
    sql_from *first = parse_item(p), *last = first;
    sql_join_kind kind;
    for (bool is_natural; take_join(p, takes_comma, &kind, &is_natural);) {
        last = last->next = parse_item(p);
        last->join = kind;
        last->is_natural = is_natural;
        if (is_natural) continue;
        if (cnk_sql_take(p, "ON"))
            last->on = cnk_sql_parse_expr(p);
        else if (cnk_sql_take(p, "USING"))
            cnk_sql_parse_names(p, &last->using_names);
    }
    return first;
}

static bool depends_on_its_left(const sql_from *f) {
    while (f && f->join != JOIN_RIGHT && f->join != JOIN_FULL && !f->is_natural && !f->using_names.count) f = f->next;
    return f != NULL;
}

/* To SQLite a comma is one more join. In PostgreSQL it binds less tightly, which matters to RIGHT, FULL and USING. */
static sql_from *parse_from(sql_parser *p) {
    sql_from *first = parse_joins(p, p->tree->dialect != CNK_SQL_POSTGRES), *last = first;
    while (cnk_sql_take(p, ",") && cnk_sql_parser_goes_on(p)) {
        while (last->next) last = last->next;
        sql_from *joins = last->next = parse_joins(p, false);
        if (!cnk_sql_ok(p->tree->budget) || !depends_on_its_left(joins)) continue;
        last->next = cnk_sql_from(p->tree, FROM_GROUP, joins->at);
        last->next->first = joins;
    }
    return first;
}

/* ---- SELECT -------------------------------------------------------------------------------------------------------- */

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

/* Without an alias, a result is called as it is written. In a session it gets PostgreSQL's name. */
static sql_expr *parse_result(sql_parser *p) {
    const char *begin = p->l.begin;
    sql_expr *star = parse_star(p);
    if (star) return star;
    sql_expr *value = cnk_sql_parse_expr(p);
    cnk_text written = {begin, (size_t)(p->l.begin - begin)};
    while (written.len > 0 && strchr(" \t\n\v\f\r", written.p[written.len - 1])) written.len--;
    sql_lexer name = p->l;
    (void)cnk_sql_lex_take(&name, "AS");
    const char *alias = cnk_sql_parse_alias(p);
    if (p->tree->request->session && cnk_sql_ok(p->tree->budget)) {
        written = cnk_text_of(cnk_sql_pg_name(value));
        if (alias && name.kind == SQL_WORD) alias = cnk_sql_lowered(p->tree, alias);
    }
    sql_expr *result = cnk_sql_expr_result(p->tree, value, alias ? alias : cnk_sql_tree_text(p->tree, written));
    result->at = begin;
    result->is_alias = alias != NULL;
    return result;
}

/* Reads a term, or several in parentheses. */
static void parse_group_terms(sql_parser *p, sql_select *s, size_t level) {
    if (cnk_sql_sees(p, "ROLLUP (") || cnk_sql_sees(p, "CUBE (") || cnk_sql_sees(p, "GROUPING SETS"))
        cnk_sql_syntax_error(p, "GROUP BY takes one ROLLUP. For other groupings, write a SELECT for each, and combine "
                                "them with UNION ALL");

    sql_expr *e = cnk_sql_parse_expr(p), *place = cnk_sql_expr(p->tree, EXPR_NULL, e->at, "");
    const sql_exprs terms = e->kind == EXPR_ROW ? e->args : (sql_exprs){&e, 1};
    place->number = level;
    for (size_t i = 0; i < terms.count; i++) {
        cnk_sql_exprs_add(p->tree, &s->groups, terms.at[i]);
        cnk_sql_exprs_add(p->tree, &s->group_levels, place);
    }
}

static void parse_rollup(sql_parser *p, sql_select *s) {
    size_t level = 0;
    s->rolls_up = true;
    do parse_group_terms(p, s, ++level);
    while (cnk_sql_take(p, ","));
    cnk_sql_expect(p, ")");
}

static void parse_groups(sql_parser *p, sql_select *s) {
    s->groups_by_all = cnk_sql_take(p, "ALL");
    if (s->groups_by_all) return;

    do {
        if (!s->rolls_up && cnk_sql_take(p, "ROLLUP ("))
            parse_rollup(p, s);
        else
            parse_group_terms(p, s, 0);
    } while (cnk_sql_take(p, ","));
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
                           "a SELECT has a second unnest()" SQL_PLACE
                           ". If a is the longer list, write SELECT e.value, b[e.key::int + 1] FROM t, json_each(a) e");
        *end = cnk_sql_from(t, FROM_FUNCTION, call->at);
        **end = (sql_from){FROM_FUNCTION, call->at, call->name, SQL_UNNEST_ALIAS, .args = call->args};
        result->args.at[0] = cnk_sql_expr(t, EXPR_NAME, call->at, SQL_UNNEST_ALIAS "." SQL_UNNEST_ALIAS);
        result->args.at[0]->number = strlen(SQL_UNNEST_ALIAS);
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
    if (cnk_sql_take(p, "FROM")) s->from = parse_from(p);
    if (cnk_sql_take(p, "WHERE")) s->where = cnk_sql_parse_expr(p);
    if (cnk_sql_take(p, "GROUP BY")) parse_groups(p, s);
    if (cnk_sql_take(p, "HAVING")) s->having = cnk_sql_parse_expr(p);
    if (cnk_sql_take(p, "WINDOW")) parse_windows(p, s);
    if (cnk_sql_take(p, "QUALIFY")) s->qualify = cnk_sql_parse_expr(p);
    cnk_sql_pg_prune(p->tree, s);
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

/* ---- queries ------------------------------------------------------------------------------------------------------- */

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
    q->says_limit |= cnk_sql_sees_one_of(p, "LIMIT FETCH");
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
        cnk_sql_pg_check_with(p->tree, at, it->name);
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
    const bool is_enclosed = cnk_sql_sees(p, "(");
    sql_query *q = cnk_sql_query_of(p->tree, parse_part(p));
    q->with = with;
    q->says_recursive = says_recursive;
    parse_combined(p, q->first, false);
    q->says_limit = is_enclosed && cnk_sql_ok(p->tree->budget) && !q->first->next && q->first->from->query->says_limit;
    if (cnk_sql_take(p, "ORDER BY")) cnk_sql_parse_order(p, &q->order);
    if (q->first->has_no_rows && !q->first->next) q->order.count = 0;
    parse_limits(p, q);
    return q;
}

/* ---- statements ---------------------------------------------------------------------------------------------------- */

/* SELECT column1 AS name FROM (VALUES (NULL), ('a'), …) WHERE column1 IS NOT NULL ORDER BY 1 */
static sql_query *list_topics(sql_tree *t) {
    const char *at = t->text.p, *topic;
    sql_expr *none = cnk_sql_expr(t, EXPR_NULL, at, ""), *name = cnk_sql_expr(t, EXPR_NAME, at, "column1");
    sql_from *rows = cnk_sql_from(t, FROM_VALUES, at);
    cnk_sql_exprs_add(t, &rows->args, cnk_sql_expr_of(t, EXPR_ROW, "", none, NULL));
    for (size_t i = 0; cnk_sql_tree_goes_on(t) && (topic = t->budget->host->topic(t->budget->arg, i)) != NULL; i++) {
        sql_expr *text = cnk_sql_expr(t, EXPR_STRING, at, cnk_sql_tree_text(t, cnk_text_of(topic)));
        cnk_sql_exprs_add(t, &rows->args, cnk_sql_expr_of(t, EXPR_ROW, "", text, NULL));
    }
    sql_query *q = cnk_sql_query_over(t, rows);
    q->first->where = cnk_sql_expr_of(t, EXPR_INFIX, "IS NOT", name, none);
    cnk_sql_exprs_add(t, &q->column_names, cnk_sql_expr(t, EXPR_NAME, at, "name"));
    cnk_sql_exprs_add(t, &q->order, cnk_sql_expr_of(t, EXPR_ORDER, "", cnk_sql_expr(t, EXPR_NUMBER, at, "1"), NULL));
    return q;
}

bool cnk_sql_parse(sql_tree *t) {
    static const char one_select[] = "a query is one SELECT. To change a topic, produce to it";
    sql_parser p = {.tree = t, .l = cnk_sql_lex(t->text)};
    if (cnk_sql_take(&p, "SHOW TABLES") || cnk_sql_take(&p, "SHOW TOPICS"))
        t->query = list_topics(t);
    else if (cnk_sql_sees_one_of(&p, "SELECT VALUES WITH ("))
        t->query = cnk_sql_parse_query(&p);
    else if (cnk_sql_sees_one_of(&p, "DESC DESCRIBE"))
        return cnk_sql_refuse(t, NULL, "a query is one SELECT. To see the columns, write SELECT * FROM topic LIMIT 1");
    else if (cnk_sql_sees(&p, "TABLE"))
        return cnk_sql_refuse(t, NULL, "a query is one SELECT. Write SELECT * FROM topic");
    else if (cnk_sql_sees(&p, "EXPLAIN"))
        return cnk_sql_refuse(t, NULL, "a query is one SELECT. For its plan, use --explain or POST /_sql/explain");
    else
        return cnk_sql_refuse(t, NULL, one_select);
    if (cnk_sql_take(&p, ";") && p.l.kind != SQL_END) return cnk_sql_refuse(t, NULL, one_select);
    if (p.l.kind != SQL_END) cnk_sql_syntax_error(&p, NULL);
    t->says_limit = t->query->says_limit;
    return cnk_sql_ok(t->budget);
}
