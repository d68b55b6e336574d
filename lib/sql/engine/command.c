/* Reads the parts of statements that SQLite does not know. */
#include "sql/engine/command.h"

#include "platform/base/error.h"
#include "sql/engine/value.h"

static bool duration_of(cnk_text number, cnk_text unit, int64_t *ret_ms) {
    static const struct {
        const char *brief, *plural;
        int64_t ms;
    } units[] = {{"ms", "milliseconds", 1}, {"s", "seconds", 1000},  {"m", "minutes", 60000},
                 {"h", "hours", 3600000},   {"d", "days", 86400000}, {"w", "weeks", 604800000}};
    int64_t count;
    if (!cnk_sql_integer_read(number, &count) || count < 0) return false;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        const cnk_text plural = cnk_text_of(units[i].plural), singular = {plural.p, plural.len - 1};
        if (!cnk_text_is(unit, units[i].brief) && !cnk_sql_same_name(unit, plural) &&
            !cnk_sql_same_name(unit, singular))
            continue;
        if (count > SQL_TIME_MAX / units[i].ms) return false;
        *ret_ms = count * units[i].ms;
        return true;
    }
    return false;
}

bool cnk_sql_duration_read(cnk_text text, int64_t *ret_ms) {
    size_t digits = 0;
    while (digits < text.len && text.p[digits] >= '0' && text.p[digits] <= '9') digits++;
    if (digits == text.len) return false;
    const size_t unit = digits + (text.p[digits] == ' ');
    return duration_of((cnk_text){text.p, digits}, (cnk_text){text.p + unit, text.len - unit}, ret_ms);
}

bool cnk_sql_duration_take(sql_lexer *l, int64_t *ret_ms) {
    cnk_text text, unit;
    const bool interval = cnk_sql_lex_take(l, "INTERVAL");
    if (!cnk_sql_lex_name(l, &text)) return false;
    return interval && cnk_sql_lex_name(l, &unit) ? duration_of(text, unit, ret_ms)
                                                  : cnk_sql_duration_read(text, ret_ms);
}

static bool read_options(sql_lexer *l, cnk_sql_command *c) {
    do {
        const size_t i = c->option_count++;
        if (i == CNK_SQL_OPTIONS_MAX || !cnk_sql_lex_topic(l, &c->options[i].name) || !cnk_sql_lex_take(l, "="))
            return false;
        const char *begin = l->begin;
        const bool minus = cnk_sql_lex_take(l, "-");
        cnk_text *value = &c->options[i].value;
        if (!cnk_sql_lex_topic(l, value)) return false;
        if (minus) *value = (cnk_text){begin, (size_t)(value->p - begin) + value->len};
    } while (cnk_sql_lex_take(l, ","));
    return cnk_sql_lex_take(l, ")");
}

static bool ends(sql_lexer *l) {
    (void)cnk_sql_lex_take(l, ";");
    return l->kind == SQL_END;
}

static bool read_create(sql_lexer *l, cnk_sql_command *c) {
    c->verb = CNK_SQL_CREATE_VIEW;
    c->lenient = cnk_sql_lex_take(l, "IF NOT EXISTS");
    if (!cnk_sql_lex_topic(l, &c->name) || (cnk_sql_lex_take(l, "WITH (") && !read_options(l, c)) ||
        !cnk_sql_lex_take(l, "AS"))
        return false;
    for (c->select.p = l->begin; l->kind != SQL_END && !cnk_sql_lex_sees(*l, ";"); cnk_sql_lex_next(l))
        c->select.len = (size_t)(l->next - c->select.p);
    return c->select.len > 0;
}

static bool read_replace(sql_lexer *l, cnk_sql_command *c) {
    c->replaces = true;
    return !cnk_sql_lex_sees(*l, "IF NOT EXISTS") && read_create(l, c);
}

static bool read_drop(sql_lexer *l, cnk_sql_command *c) {
    c->verb = CNK_SQL_DROP_VIEW;
    c->lenient = cnk_sql_lex_take(l, "IF EXISTS");
    return cnk_sql_lex_topic(l, &c->name);
}

static bool read_alter(sql_lexer *l, cnk_sql_command *c) {
    if (!cnk_sql_lex_topic(l, &c->name)) return false;
    if (cnk_sql_lex_take(l, "SET (")) {
        c->verb = CNK_SQL_SET_OPTIONS;
        return read_options(l, c);
    }
    if (cnk_sql_lex_take(l, "OWNER TO")) {
        c->verb = CNK_SQL_SET_OWNER;
        return cnk_sql_lex_take(l, "CURRENT_USER") || (cnk_sql_lex_topic(l, &c->owner) && c->owner.len > 0);
    }
    if (cnk_sql_lex_take(l, "PAUSE"))
        c->verb = CNK_SQL_PAUSE_VIEW;
    else if (cnk_sql_lex_take(l, "RESUME"))
        c->verb = CNK_SQL_RESUME_VIEW;
    else if (cnk_sql_lex_take(l, "SKIP WINDOW"))
        c->verb = CNK_SQL_SKIP_WINDOW;
    return c->verb != CNK_SQL_SELECT;
}

static bool read_show(sql_lexer *l, cnk_sql_command *c) {
    c->verb = CNK_SQL_SHOW_VIEWS;
    (void)cnk_sql_lex_take(l, "MATERIALIZED");
    return cnk_sql_lex_take(l, "VIEWS");
}

int cnk_sql_command_read(cnk_text text, chronik_error *err, cnk_sql_command *ret_command) {
    static const struct {
        const char *verb, *head, *rest;
        bool (*read)(sql_lexer *l, cnk_sql_command *c);
    } forms[] = {
        {"CREATE OR", "CREATE OR REPLACE MATERIALIZED VIEW", "name [WITH (option='value', ...)] AS SELECT ...",
         read_replace},
        {"CREATE", "CREATE MATERIALIZED VIEW", "[IF NOT EXISTS] name [WITH (option='value', ...)] AS SELECT ...",
         read_create},
        {"DROP", "DROP MATERIALIZED VIEW", "[IF EXISTS] name", read_drop},
        {"ALTER", "ALTER MATERIALIZED VIEW",
         "name PAUSE | RESUME | SKIP WINDOW | SET (option='value', ...) | OWNER TO user", read_alter},
        {"SHOW", "SHOW", "VIEWS", read_show},
    };
    cnk_sql_command c = {.verb = CNK_SQL_SELECT};
    sql_lexer l = cnk_sql_lex(text);
    const bool lists_topics = cnk_sql_lex_sees(l, "SHOW TABLES") || cnk_sql_lex_sees(l, "SHOW TOPICS");
    for (size_t i = 0; !lists_topics && i < sizeof forms / sizeof *forms; i++)
        if (cnk_sql_lex_sees(l, forms[i].verb) &&
            !(cnk_sql_lex_take(&l, forms[i].head) && forms[i].read(&l, &c) && ends(&l)))
            return cnk_error(err, CHRONIK_EINVAL, 0, "syntax error at byte %td. Write: %s %s", l.begin - text.p,
                             forms[i].head, forms[i].rest);
    if (c.verb == CNK_SQL_SELECT) c.select = text;
    *ret_command = c;
    return 0;
}
