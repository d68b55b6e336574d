/* Tables and joins. */
#include "sql/command.h"
#include "sql/parser.h"

static const struct {
    const char *head, *usage;
} forms[] = {
    [CNK_SQL_TOPIC] = {"topic (", "Write topic('name')"},
    [CNK_SQL_LATEST] = {"latest (", "Write latest(topic)"},
    [CNK_SQL_TUMBLE] =
        {"tumble (", "Write tumble(topic, time column, size[, offset][, zone]), as in tumble(logs, _timestamp, '1m')"},
    [CNK_SQL_HOP] =
        {"hop (",
         "Write hop(topic, time column, step, size[, offset][, zone]), as in hop(logs, _timestamp, '10s', '1m')"},
    [CNK_SQL_SESSION] = {"session (", "Write session(topic, time column, gap, up to 16 key columns), as in "
                                      "session(clicks, _timestamp, '5m', user)"},
};

static bool take_column(sql_parser *p, const char **ret_name) {
    *ret_name = NULL;
    do {
        if (p->l.kind == SQL_END || p->l.kind == SQL_SIGN) return false;
        const char *part = cnk_sql_parse_token(p);
        *ret_name = *ret_name ? cnk_sql_tree_print(p->tree, "%s.%s", *ret_name, part) : part;
    } while (strlen(*ret_name) <= SQL_NAME_BYTES_MAX && cnk_sql_take(p, "."));
    return true;
}

static bool take_length(sql_parser *p, int64_t *ret_ms) {
    return cnk_sql_take(p, ",") && cnk_sql_duration_take(&p->l, ret_ms) && *ret_ms > 0;
}

static bool take_window(sql_parser *p, sql_table_call *it) {
    if (!cnk_sql_take(p, ",") || !take_column(p, &it->time) || !take_length(p, &it->step_ms)) return false;
    it->size_ms = it->step_ms;
    while (it->kind == CNK_SQL_SESSION && it->key_count < SQL_SESSION_KEYS_MAX && cnk_sql_take(p, ","))
        if (!take_column(p, &it->keys[it->key_count++])) return false;
    if (it->kind == CNK_SQL_HOP && !take_length(p, &it->size_ms)) return false;
    for (size_t i = 0; i < 2 && it->kind != CNK_SQL_SESSION && cnk_sql_take(p, ","); i++) {
        if (p->l.kind != SQL_STRING) return false;
        it->alignment[i] = cnk_sql_parse_token(p);
    }
    return true;
}

static bool take_arguments(sql_parser *p, sql_table_call *it) {
    const bool is_nested = cnk_sql_take(p, forms[CNK_SQL_TOPIC].head);
    cnk_text topic;
    it->is_exact = is_nested || it->kind == CNK_SQL_TOPIC || p->l.kind == SQL_STRING;
    if (!cnk_sql_lex_topic(&p->l, &topic) || (is_nested && !cnk_sql_take(p, ")"))) return false;
    it->topic = cnk_sql_tree_text(p->tree, topic);
    if (it->kind == CNK_SQL_LATEST) {
        it->keys[it->key_count++] = "_key";
        it->keys[it->key_count++] = "_partition";
    }
    if (it->kind >= CNK_SQL_TUMBLE && !take_window(p, it)) return false;
    it->end = p->l.next;
    return cnk_sql_take(p, ")");
}

static sql_from *parse_table_call(sql_parser *p, cnk_sql_kind kind) {
    sql_from *f = cnk_sql_from(p->tree, FROM_TABLE, p->l.begin);
    sql_table_call **end = &p->tree->calls;
    while (*end) end = &(*end)->next;
    f->call = *end = cnk_sql_pool_take(p->tree->budget, &p->tree->pool, sizeof *f->call);
    if (!f->call) return f;
    *f->call = (sql_table_call){.kind = kind, .begin = p->l.begin};
    if (!cnk_sql_take(p, forms[kind].head) || !take_arguments(p, f->call)) cnk_sql_syntax_error(p, forms[kind].usage);
    return f;
}

sql_from *cnk_sql_parse_table(sql_parser *p) {
    for (cnk_sql_kind kind = CNK_SQL_TOPIC; kind <= CNK_SQL_SESSION; kind++)
        if (cnk_sql_sees(p, forms[kind].head)) return parse_table_call(p, kind);
    if (cnk_sql_sees(p, "TABLE (")) cnk_sql_syntax_error(p, forms[CNK_SQL_TUMBLE].usage);
    sql_from *f = cnk_sql_from(p->tree, FROM_NAME, p->l.begin);
    (void)cnk_sql_take(p, "public .");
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
        f->first = cnk_sql_parse_from(p);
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
    const char *alias = cnk_sql_parse_alias(p);
    const bool names_columns = alias && cnk_sql_sees(p, "(");
    if (alias && (f->kind == FROM_GROUP || (names_columns && f->kind != FROM_QUERY && f->kind != FROM_FUNCTION)))
        f = as_subquery(p->tree, f);
    if (alias) f->alias = alias;
    if (names_columns) cnk_sql_parse_names(p, f->query ? &f->query->column_names : &f->column_names);
    (void)cnk_sql_take(p, "NOT INDEXED");
    return f;
}

/* As in SQLite, the words before JOIN may stand in any order. */
static bool take_join(sql_parser *p, sql_join_kind *ret_kind, bool *ret_is_natural) {
    bool is_left = false, is_right = false, is_cross = false, has_words = false;
    *ret_kind = JOIN_INNER;
    *ret_is_natural = false;
    if (cnk_sql_take(p, ",")) return true;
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

sql_from *cnk_sql_parse_from(sql_parser *p) {
    (void)cnk_sql_parser_goes_on(p);
    sql_from *first = parse_item(p), *last = first;
    sql_join_kind kind;
    for (bool is_natural; take_join(p, &kind, &is_natural);) {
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
