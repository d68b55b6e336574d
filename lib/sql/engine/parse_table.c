/* The calls of topic(), history(), readable(), latest(), tumble(), hop() and session(). */
#include "sql/engine/command.h"
#include "sql/engine/parser.h"

static const struct {
    const char *head, *usage;
} forms[] = {
    [CNK_SQL_TOPIC] = {"topic (",
                       "Write topic('name'), history(topic) or readable(topic), as in latest(readable(orders))"},
    [CNK_SQL_LATEST] = {"latest (", "Write latest(topic)"},
    [CNK_SQL_TUMBLE] = {"tumble (", "Write tumble(topic, time column, size[, offset][, zone]), as in tumble(logs, "
                                    "_timestamp, '1m'). For months or years, group by date_trunc()"},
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
    if (!cnk_sql_take(p, ",")) return false;
    it->in_seconds = p->tree->dialect != CNK_SQL_UNTYPED && cnk_sql_take(p, "to_timestamp (");
    it->states_unit = it->in_seconds || cnk_sql_take(p, "millis (");
    if (!take_column(p, &it->time) || (it->states_unit && !cnk_sql_take(p, ")")) || !take_length(p, &it->step_ms))
        return false;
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

static bool take_source(sql_parser *p, sql_table_call *it) {
    cnk_text topic;
    size_t open = 0;
    for (;; open++) {
        if (!it->is_history && cnk_sql_take(p, "history ("))
            it->is_history = true;
        else if (!it->skips_unreadable && cnk_sql_take(p, "readable ("))
            it->skips_unreadable = true;
        else
            break;
    }

    const bool is_called = cnk_sql_take(p, forms[CNK_SQL_TOPIC].head);
    it->is_exact = is_called || p->l.kind == SQL_STRING;
    if (!cnk_sql_lex_topic(&p->l, &topic)) return false;
    it->topic = cnk_sql_tree_text(p->tree, topic);

    for (open += is_called; open > 0; open--) {
        it->end = p->l.next;
        if (!cnk_sql_take(p, ")")) return false;
    }
    return true;
}

static bool take_call(sql_parser *p, sql_table_call *it) {
    if (it->kind == CNK_SQL_TOPIC) return take_source(p, it);
    if (!cnk_sql_take(p, forms[it->kind].head) || !take_source(p, it)) return false;
    if (it->kind >= CNK_SQL_TUMBLE && !take_window(p, it)) return false;

    it->end = p->l.next;
    return cnk_sql_take(p, ")");
}

static sql_from *parse_call(sql_parser *p, cnk_sql_kind kind) {
    sql_from *f = cnk_sql_from(p->tree, FROM_TABLE, p->l.begin);
    sql_table_call **end = &p->tree->calls;
    while (*end) end = &(*end)->next;
    f->call = *end = cnk_sql_pool_take(p->tree->budget, &p->tree->pool, sizeof *f->call);
    if (!f->call) return f;
    *f->call = (sql_table_call){.kind = kind, .begin = p->l.begin};
    if (!take_call(p, f->call)) cnk_sql_syntax_error(p, forms[kind].usage);
    return f;
}

sql_from *cnk_sql_parse_table_call(sql_parser *p) {
    for (cnk_sql_kind kind = CNK_SQL_TOPIC; kind <= CNK_SQL_SESSION; kind++)
        if (cnk_sql_sees(p, forms[kind].head)) return parse_call(p, kind);
    if (cnk_sql_sees(p, "history (") || cnk_sql_sees(p, "readable (")) return parse_call(p, CNK_SQL_TOPIC);
    if (cnk_sql_sees(p, "TABLE (")) cnk_sql_syntax_error(p, forms[CNK_SQL_TUMBLE].usage);
    return NULL;
}
