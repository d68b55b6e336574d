/* A table has the first words of each command, and the function that reads the rest. */
#include "sql/pgwire/command.h"

#include <stdio.h>

#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/datum.h"

cnk_text cnk_pgwire_statement_take(cnk_text *script) {
    sql_lexer l = cnk_sql_lex(*script);
    while (cnk_sql_lex_take(&l, ";")) {
    }
    const char *begin = l.begin, *end = begin;
    for (; l.kind != SQL_END && !cnk_sql_lex_sees(l, ";"); cnk_sql_lex_next(&l)) end = l.next;
    *script = (cnk_text){l.next, (size_t)(l.end - l.next)};
    return (cnk_text){begin, (size_t)(end - begin)};
}

/* Behind a parameter. */
static uint32_t oid_of_cast(sql_lexer l) {
    const sql_pg_type *type =
        cnk_sql_lex_take(&l, ": :") || cnk_sql_lex_take(&l, "AS") ? cnk_sql_pg_type_take(&l) : NULL;
    return !type ? 0 : l.kind != SQL_END && *l.begin == '[' ? type->array_oid : type->oid;
}

size_t cnk_pgwire_parameters_find(cnk_text statement, uint32_t *oids) {
    int64_t most = 0, n;
    for (sql_lexer l = cnk_sql_lex(statement); l.kind != SQL_END; cnk_sql_lex_next(&l)) {
        if (*l.begin == '[') l.next = l.begin + 1; /* to the lexer, ARRAY[$1] has a name in quotes */
        if (*l.begin != '$' || !cnk_sql_integer_read(cnk_sql_behind(l.text, 1), &n)) continue;
        if (n > most) most = n;
        sql_lexer behind = l;
        cnk_sql_lex_next(&behind);
        if (oids && n > 0 && n <= UINT16_MAX && !oids[n - 1]) oids[n - 1] = oid_of_cast(behind);
    }
    return most < UINT16_MAX ? (size_t)most : UINT16_MAX;
}

/* ---- names and values ----------------------------------------------------------------------------------------------- */

/* Appends the token without its quotes, as far as it fits. */
static void take_token(sql_lexer *l, char *to, size_t size) {
    const bool is_quoted = l->kind == SQL_STRING || l->kind == SQL_QUOTED;
    size_t len = strlen(to);
    for (size_t i = 0; i < l->text.len && len + 1 < size; i += is_quoted && l->text.p[i] == *l->begin ? 2 : 1)
        to[len++] = (char)(is_quoted ? l->text.p[i] : cnk_sql_lower(l->text.p[i]));
    to[len] = '\0';
    cnk_sql_lex_next(l);
}

static bool take_name(sql_lexer *l, pgwire_command *c) {
    if (l->kind != SQL_WORD && l->kind != SQL_QUOTED) return false;
    take_token(l, c->name, sizeof c->name);
    return c->name[0] != '\0';
}

static bool take_name_or_all(sql_lexer *l, pgwire_command *c) { return cnk_sql_lex_take(l, "ALL") || take_name(l, c); }

static bool take_setting(sql_lexer *l, pgwire_command *c) {
    static const char *const phrases[][2] = {{"TIME ZONE", "timezone"},
                                             {"TRANSACTION ISOLATION LEVEL", "transaction_isolation"},
                                             {"SESSION AUTHORIZATION", "session_authorization"},
                                             {"NAMES", "client_encoding"},
                                             {"SCHEMA", "search_path"}};
    for (size_t i = 0; i < sizeof phrases / sizeof *phrases; i++)
        if (cnk_sql_lex_take(l, phrases[i][0])) return snprintf(c->name, sizeof c->name, "%s", phrases[i][1]) > 0;
    const bool is_named = take_name_or_all(l, c);
    while (cnk_sql_lex_sees(*l, ".")) {
        take_token(l, c->name, sizeof c->name);
        take_token(l, c->name, sizeof c->name);
    }
    return is_named;
}

static bool take_set(sql_lexer *l, pgwire_command *c) {
    c->is_local = cnk_sql_lex_take(l, "LOCAL");
    if (!cnk_sql_lex_sees(*l, "SESSION AUTHORIZATION")) (void)cnk_sql_lex_take(l, "SESSION");
    if (!take_setting(l, c) || !c->name[0]) return false;
    (void)(cnk_sql_lex_take(l, "TO") || cnk_sql_lex_take(l, "="));
    if (cnk_sql_lex_take(l, "DEFAULT") || cnk_sql_lex_take(l, "LOCAL")) return true;
    c->has_value = l->kind != SQL_END;
    while (l->kind != SQL_END) take_token(l, c->value, sizeof c->value);
    return c->has_value;
}

/* ---- transactions and cursors --------------------------------------------------------------------------------------- */

static void pass_over(sql_lexer *l, const char *const *phrases) {
    for (size_t i = 0; phrases[i];) i = cnk_sql_lex_take(l, phrases[i]) ? 0 : i + 1;
}

static bool take_modes(sql_lexer *l, pgwire_command *c) {
    static const char *const modes[] = {"WORK",
                                        "TRANSACTION",
                                        "ISOLATION LEVEL READ COMMITTED",
                                        "ISOLATION LEVEL READ UNCOMMITTED",
                                        "READ ONLY",
                                        "READ WRITE",
                                        "NOT DEFERRABLE",
                                        "DEFERRABLE",
                                        ",",
                                        NULL};
    (void)c;
    pass_over(l, modes);
    return true;
}

/* postgres_fdw and DuckDB begin each transaction with REPEATABLE READ. */
static bool take_begin(sql_lexer *l, pgwire_command *c) {
    (void)take_modes(l, c);
    c->asks_snapshot = cnk_sql_lex_take(l, "ISOLATION LEVEL REPEATABLE READ");
    return take_modes(l, c);
}

static bool take_savepoint(sql_lexer *l, pgwire_command *c) {
    (void)cnk_sql_lex_take(l, "SAVEPOINT");
    return take_name(l, c);
}

static bool take_end(sql_lexer *l, pgwire_command *c) {
    pass_over(l, (const char *const[]){"WORK", "TRANSACTION", "AND NO CHAIN", NULL});
    if (c->verb != PGWIRE_ROLLBACK || !cnk_sql_lex_take(l, "TO")) return true;
    c->verb = PGWIRE_ROLLBACK_TO;
    return take_savepoint(l, c);
}

static bool take_select(sql_lexer *l, pgwire_command *c) {
    c->select = (cnk_text){l->begin, (size_t)(l->end - l->begin)};
    cnk_sql_lex_move(l, l->end);
    return c->select.len > 0;
}

/* An option in parentheses names its format, and may give HEADER a value. The older syntax has only words. */
static bool take_copy_option(sql_lexer *l, bool is_listed, pgwire_command *c) {
    char word[8] = "";
    if (cnk_sql_lex_take(l, "HEADER")) {
        c->has_header = true;
        if (!is_listed || cnk_sql_lex_sees(*l, ",") || cnk_sql_lex_sees(*l, ")")) return true;

        take_token(l, word, sizeof word);
        c->has_header = cnk_sql_is_among(cnk_text_of(word), "true on 1");
        return c->has_header || cnk_sql_is_among(cnk_text_of(word), "false off 0");
    }

    if (cnk_sql_lex_take(l, "DELIMITER")) {
        (void)cnk_sql_lex_take(l, "AS");
        if (l->kind == SQL_STRING) take_token(l, word, sizeof word);
        c->delimiter = word[0];
        return strlen(word) == 1 && !strchr("\"\r\n", word[0]);
    }

    if (c->value[0] || (is_listed && !cnk_sql_lex_take(l, "FORMAT"))) return false;
    take_token(l, c->value, sizeof c->value);
    return true;
}

static bool take_copy(sql_lexer *l, pgwire_command *c) {
    if (!cnk_sql_lex_take(l, "(")) return false;

    const char *begin = l->begin;
    for (int depth = 0; l->kind != SQL_END; cnk_sql_lex_next(l)) {
        depth += cnk_sql_lex_sees(*l, "(") - cnk_sql_lex_sees(*l, ")");
        if (depth < 0) break;
    }
    c->select = (cnk_text){begin, (size_t)(l->begin - begin)};
    if (!cnk_sql_lex_take(l, ") TO STDOUT")) return false;

    (void)cnk_sql_lex_take(l, "WITH");
    const bool is_listed = cnk_sql_lex_take(l, "(");
    do {
        if (!take_copy_option(l, is_listed, c)) return false;
    } while (is_listed ? cnk_sql_lex_take(l, ",") : l->kind != SQL_END);
    if (is_listed && !cnk_sql_lex_take(l, ")")) return false;

    c->is_binary = strcmp(c->value, "binary") == 0;
    if (c->is_binary) return !c->has_header && !c->delimiter;
    if (!c->delimiter) c->delimiter = ',';
    return strcmp(c->value, "csv") == 0;
}

static bool take_declare(sql_lexer *l, pgwire_command *c) {
    if (!take_name(l, c)) return false;
    c->is_binary = cnk_sql_lex_take(l, "BINARY");
    pass_over(l, (const char *const[]){"ASENSITIVE", "INSENSITIVE", "NO SCROLL", NULL});
    if (!cnk_sql_lex_take(l, "CURSOR")) return false;
    c->is_held = !cnk_sql_lex_take(l, "WITHOUT HOLD") && cnk_sql_lex_take(l, "WITH HOLD");
    return cnk_sql_lex_take(l, "FOR") && take_select(l, c);
}

static bool take_fetch(sql_lexer *l, pgwire_command *c) {
    int64_t count = 1;
    (void)(cnk_sql_lex_take(l, "NEXT") || cnk_sql_lex_take(l, "FORWARD"));
    if (cnk_sql_lex_take(l, "ALL"))
        count = INT64_MAX;
    else if (l->kind == SQL_WORD && cnk_sql_integer_read(l->text, &count))
        cnk_sql_lex_next(l);
    (void)(cnk_sql_lex_take(l, "FROM") || cnk_sql_lex_take(l, "IN"));
    c->count = (uint64_t)count;
    return (count > 0 || c->verb == PGWIRE_MOVE) && take_name(l, c);
}

static bool take_deallocate(sql_lexer *l, pgwire_command *c) {
    (void)cnk_sql_lex_take(l, "PREPARE");
    return take_name_or_all(l, c);
}

static bool take_close(sql_lexer *l, pgwire_command *c) {
    if (cnk_sql_lex_sees(*l, "ALL")) c->tag = "CLOSE CURSOR ALL";
    return take_name_or_all(l, c);
}

static bool take_channel(sql_lexer *l, pgwire_command *c) { return cnk_sql_lex_take(l, "*") || take_name(l, c); }

static bool take_all(sql_lexer *l, pgwire_command *c) { return (void)c, cnk_sql_lex_take(l, "ALL"); }

/* ---- all commands --------------------------------------------------------------------------------------------------- */

#define MODES "The level is READ COMMITTED, unless you write BEGIN ISOLATION LEVEL REPEATABLE READ"
#define FORWARD "A cursor only goes forward: write FETCH 100 FROM name, or FETCH ALL FROM name"

/* Of two that begin alike, the longer comes first. */
static const struct form {
    const char *head;
    pgwire_verb verb;
    const char *tag;
    bool (*take)(sql_lexer *l, pgwire_command *c);
    const char *remedy;
} forms[] = {
    {"EXPLAIN", PGWIRE_EXPLAIN, "EXPLAIN", take_select, "Write EXPLAIN SELECT ..."},
    {"COPY", PGWIRE_COPY, "COPY", take_copy,
     "Write COPY (SELECT ...) TO STDOUT (FORMAT binary) or (FORMAT csv, HEADER, DELIMITER ','), or use psql --csv"},
    {"BEGIN", PGWIRE_BEGIN, "BEGIN", take_begin, MODES},
    {"START TRANSACTION", PGWIRE_BEGIN, "START TRANSACTION", take_begin, MODES},
    {"COMMIT", PGWIRE_COMMIT, "COMMIT", take_end, "Write COMMIT"},
    {"END", PGWIRE_COMMIT, "COMMIT", take_end, "Write COMMIT"},
    {"ROLLBACK", PGWIRE_ROLLBACK, "ROLLBACK", take_end, "Write ROLLBACK, or ROLLBACK TO name"},
    {"ABORT", PGWIRE_ROLLBACK, "ROLLBACK", take_end, "Write ROLLBACK"},
    {"SAVEPOINT", PGWIRE_SAVEPOINT, "SAVEPOINT", take_name, "Write SAVEPOINT name"},
    {"RELEASE", PGWIRE_RELEASE, "RELEASE", take_savepoint, "Write RELEASE name"},
    {"SET SESSION CHARACTERISTICS AS", PGWIRE_NOTHING, "SET", take_modes, MODES},
    {"SET TRANSACTION", PGWIRE_NOTHING, "SET", take_modes, MODES},
    {"SET", PGWIRE_SET, "SET", take_set, "Write SET name = value"},
    {"RESET", PGWIRE_SET, "RESET", take_setting, "Write RESET name, or RESET ALL"},
    {"SHOW", PGWIRE_SHOW, "SHOW", take_setting, "Write SHOW name, SHOW ALL or SHOW TABLES"},
    {"DECLARE", PGWIRE_DECLARE, "DECLARE CURSOR", take_declare,
     "A cursor only goes forward: write DECLARE name CURSOR FOR SELECT ..."},
    {"FETCH", PGWIRE_FETCH, "FETCH", take_fetch, FORWARD},
    {"MOVE", PGWIRE_MOVE, "MOVE", take_fetch, FORWARD},
    {"CLOSE", PGWIRE_CLOSE, "CLOSE CURSOR", take_close, "Write CLOSE name, or CLOSE ALL"},
    {"DEALLOCATE", PGWIRE_DEALLOCATE, "DEALLOCATE", take_deallocate, "Write DEALLOCATE name, or DEALLOCATE ALL"},
    {"UNLISTEN", PGWIRE_NOTHING, "UNLISTEN", take_channel, "Write UNLISTEN *"},
    {"DISCARD TEMP", PGWIRE_NOTHING, "DISCARD TEMP", take_modes, "Write DISCARD TEMP"},
    {"DISCARD PLANS", PGWIRE_NOTHING, "DISCARD PLANS", take_modes, "Write DISCARD PLANS"},
    {"DISCARD SEQUENCES", PGWIRE_NOTHING, "DISCARD SEQUENCES", take_modes, "Write DISCARD SEQUENCES"},
    {"DISCARD", PGWIRE_DISCARD, "DISCARD ALL", take_all, "Write DISCARD ALL"},
};

static bool check_offered(const sql_lexer *l, pgwire_error *e) {
    const cnk_text word = l->kind == SQL_WORD ? l->text : cnk_text_of("(");
    if (cnk_sql_is_among(word, "insert update delete merge truncate"))
        return cnk_pgwire_fail(e, "25006", "this port only reads. To change a topic, produce to it");
    if (cnk_sql_is_among(word, "create alter drop grant revoke") || cnk_sql_lex_sees(*l, "SHOW VIEWS"))
        return cnk_pgwire_fail(e, "0A000", "this port only reads topics. Use chronik-ctl for topics, views and rights");
    if (cnk_sql_is_among(word, "listen notify"))
        return cnk_pgwire_fail(e, "0A000", "LISTEN and NOTIFY are not offered. To follow a topic, consume it");
    if (cnk_sql_is_among(word, "prepare execute"))
        return cnk_pgwire_fail(e, "0A000", "PREPARE is not offered as a statement. Use the driver's parameters");
    return true;
}

bool cnk_pgwire_command_read(cnk_text statement, pgwire_error *e, pgwire_command *ret) {
    const struct form *f = forms, *end = forms + sizeof forms / sizeof *forms;
    sql_lexer l = cnk_sql_lex(statement);
    *ret = (pgwire_command){
        .verb = l.kind == SQL_END ? PGWIRE_EMPTY : PGWIRE_SELECT, .tag = "SELECT", .select = statement};
    if (!check_offered(&l, e)) return false;
    if (cnk_sql_lex_sees(l, "SHOW TABLES") || cnk_sql_lex_sees(l, "SHOW TOPICS")) return true;
    while (f < end && !cnk_sql_lex_take(&l, f->head)) f++;
    if (f == end) return true;
    *ret = (pgwire_command){.verb = f->verb, .tag = f->tag};
    if (f->take(&l, ret) && l.kind == SQL_END) return true;
    return cnk_pgwire_fail(e, "0A000", "this form of %s is not offered. %s", f->head, f->remedy);
}
