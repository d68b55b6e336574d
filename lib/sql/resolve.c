/* SQLite's errors drive this: only SQLite knows whether a word is a table, a column or an alias. */
#include "sql/resolve.h"

#include <stdio.h>

#include "sql/command.h"

static const struct {
    const char *head, *usage;
} forms[] = {
    [CNK_SQL_TOPIC] = {"topic (", "topic('name')"},
    [CNK_SQL_LATEST] = {"latest (", "latest(topic)"},
    [CNK_SQL_TUMBLE] = {"tumble (", "tumble(topic, time column, size), as in tumble(logs, _timestamp, '1m')"},
    [CNK_SQL_HOP] = {"hop (", "hop(topic, time column, step, size), as in hop(logs, _timestamp, '10s', '1m')"},
    [CNK_SQL_SESSION] =
        {"session (",
         "session(topic, time column, gap, up to 16 key columns), as in session(clicks, _timestamp, '5m', user)"},
};

typedef struct call {
    cnk_sql_kind kind;
    cnk_text topic, time, keys[SQL_SESSION_KEYS_MAX];
    bool exact;
    size_t key_count;
    int64_t step_ms, size_ms;
} call;

static bool read_length(sql_lexer *l, int64_t *ret_ms) {
    return cnk_sql_lex_take(l, ",") && cnk_sql_duration_take(l, ret_ms) && *ret_ms > 0;
}

static bool read_window(sql_lexer *l, call *it) {
    if (!cnk_sql_lex_take(l, ",") || !cnk_sql_lex_name(l, &it->time) || !read_length(l, &it->step_ms)) return false;
    it->size_ms = it->step_ms;
    while (it->kind == CNK_SQL_SESSION && it->key_count < SQL_SESSION_KEYS_MAX && cnk_sql_lex_take(l, ","))
        if (!cnk_sql_lex_name(l, &it->keys[it->key_count++])) return false;
    return it->kind != CNK_SQL_HOP || read_length(l, &it->size_ms);
}

/* Stops on the closing parenthesis. */
static bool read_arguments(sql_lexer *l, call *it) {
    const bool nested = cnk_sql_lex_take(l, forms[CNK_SQL_TOPIC].head);
    it->exact = nested || it->kind == CNK_SQL_TOPIC || l->kind == SQL_STRING;
    if (!cnk_sql_lex_topic(l, &it->topic) || (nested && !cnk_sql_lex_take(l, ")"))) return false;
    if (it->kind == CNK_SQL_LATEST) {
        it->keys[it->key_count++] = cnk_text_of("_key");
        it->keys[it->key_count++] = cnk_text_of("_partition");
    }
    return (it->kind < CNK_SQL_TUMBLE || read_window(l, it)) && cnk_sql_lex_sees(*l, ")");
}

static bool is_table_of(const sql_table *t, const call *it, const char *topic) {
    const cnk_sql_table *a = &t->about;
    bool same = a->kind == it->kind && strcmp(a->topic, topic) == 0 && a->size_ms == it->size_ms &&
                a->step_ms == it->step_ms && cnk_text_is(it->time, a->time) && t->key_count == it->key_count;
    for (size_t i = 0; same && i < it->key_count; i++) same = cnk_sql_catalog_column(t, it->keys[i]) == t->keys[i];
    return same;
}

static const sql_table *table_of(sql_catalog *c, const call *it) {
    char name[24];
    const char *topic = cnk_sql_catalog_topic(c, it->topic, it->exact);
    if (!topic) return NULL;
    for (size_t i = 0; i < c->count; i++)
        if (is_table_of(c->tables[i], it, topic)) return c->tables[i];
    snprintf(name, sizeof name, "#%zu", c->count);
    sql_table *t = cnk_sql_catalog_add(c, name, topic, it->kind);
    if (!t) return NULL;
    t->about.size_ms = it->size_ms;
    t->about.step_ms = it->step_ms;
    if (it->time.p) {
        t->about.time = cnk_sql_pool_text(c->budget, &c->pool, it->time);
        t->time = (uint16_t)cnk_sql_catalog_need(c, t, it->time);
    }
    for (; t->key_count < it->key_count; t->key_count++)
        t->keys[t->key_count] = (uint16_t)cnk_sql_catalog_need(c, t, it->keys[t->key_count]);
    return cnk_sql_ok(c->budget) ? t : NULL;
}

/* WITH latest(a, b) AS (…) is no call. */
static bool defines_table(sql_lexer l) {
    cnk_sql_lex_next(&l);
    (void)cnk_sql_lex_arguments(&l);
    return cnk_sql_lex_sees(l, ") AS (") || cnk_sql_lex_sees(l, ") AS NOT") ||
           cnk_sql_lex_sees(l, ") AS MATERIALIZED (");
}

static bool replace_call(sql_catalog *c, sql_lexer *l, cnk_sql_kind kind, char *begin) {
    call it = {.kind = kind};
    if (!cnk_sql_lex_take(l, forms[kind].head) || !read_arguments(l, &it))
        return cnk_sql_fail(c->budget, CHRONIK_EINVAL, "syntax error at byte %td. Write %s", l->begin - c->text.p,
                            forms[kind].usage);
    const sql_table *t = table_of(c, &it);
    if (!t) return false;
    memset(begin, ' ', (size_t)(l->next - begin));
    *begin = '[';
    *stpcpy(begin + 1, t->name) = ']';
    return true;
}

bool cnk_sql_resolve_calls(sql_catalog *c, char *text) {
    for (sql_lexer l = cnk_sql_lex(c->text); l.kind != SQL_END; cnk_sql_lex_next(&l))
        for (cnk_sql_kind kind = CNK_SQL_TOPIC; l.kind == SQL_WORD && kind <= CNK_SQL_SESSION; kind++)
            if (cnk_sql_lex_sees(l, forms[kind].head) && !defines_table(l) &&
                !replace_call(c, &l, kind, text + (l.begin - text)))
                return false;
    return true;
}

static bool is_called(const sql_catalog *c, const sql_table *t, cnk_text alias) {
    if (cnk_sql_same_name(alias, cnk_text_of(t->name))) return true;
    for (sql_lexer l = cnk_sql_lex(c->text); l.kind != SQL_END; cnk_sql_lex_next(&l)) {
        if (!cnk_sql_same_name(l.text, cnk_text_of(t->name))) continue;
        sql_lexer next = l;
        cnk_sql_lex_next(&next);
        (void)cnk_sql_lex_take(&next, "AS");
        if (cnk_sql_same_name(next.text, alias)) return true;
    }
    return false;
}

/* Without an alias, to all tables. */
static bool add_column(sql_catalog *c, cnk_text alias, cnk_text name) {
    bool added = false;
    for (size_t i = 0; i < c->count; i++)
        if (cnk_sql_catalog_column(c->tables[i], name) < 0 && (!alias.p || is_called(c, c->tables[i], alias)))
            added |= cnk_sql_catalog_need(c, c->tables[i], name) >= 0;
    return added;
}

/* The message is the same for "l.x" and l.x. */
static bool add_named_column(sql_catalog *c, const char *name) {
    const cnk_text whole = cnk_text_of(name);
    if (name[0] == '#' && cnk_sql_catalog_find(c, whole))
        return cnk_sql_fail(
            c->budget, CHRONIK_EINVAL,
            "topic(), latest(), tumble(), hop() and session() are tables. Write them behind FROM or JOIN");
    if ((!strchr(name, '.') || cnk_sql_lex_spells(c->text, name)) && add_column(c, (cnk_text){0}, whole)) return true;
    for (const char *point = strchr(name, '.'); point && point - name <= SQL_NAME_BYTES_MAX;
         point = strchr(point + 1, '.'))
        if (cnk_sql_check(c->budget) && add_column(c, (cnk_text){name, (size_t)(point - name)}, cnk_text_of(point + 1)))
            return true;
    return false;
}

static bool take(const char **message, const char *head) {
    if (strncmp(*message, head, strlen(head)) != 0) return false;
    *message += strlen(head);
    return true;
}

bool cnk_sql_resolve_missing(sql_catalog *c, const char *message) {
    if (take(&message, "no such column: ")) return add_named_column(c, message);
    if (take(&message, "cannot join using column ")) {
        const char *end = strstr(message, " - column not present");
        return end && add_column(c, (cnk_text){0}, (cnk_text){message, (size_t)(end - message)});
    }
    if (!take(&message, "no such table: ") || cnk_sql_catalog_find(c, cnk_text_of(message))) return false;
    const char *topic = cnk_sql_catalog_topic(c, cnk_text_of(message), false);
    return topic && cnk_sql_catalog_add(c, message, topic, CNK_SQL_TOPIC);
}
