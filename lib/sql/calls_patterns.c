/* LIKE, GLOB and MATCH. */
#include "sql/call.h"
#include "sql/strings.h"

enum { HEEDS_CASE, IGNORES_CASE, PATTERN_FIRST };

/* The released dialect has no escape unless one is given. PostgreSQL has the backslash. */
static bool read_escape(sql_call *c, int32_t *ret) {
    const cnk_text given = cnk_sql_text_at(c, 2);
    *ret = given.len ? cnk_sql_first_character(given) : c->count > 2 || c->shared->is_released ? SQL_NO_ESCAPE : '\\';
    return cnk_sql_characters(given) <= 1 || cnk_sql_reject(c, "ESCAPE takes one character");
}

static void like(sql_call *c) {
    const size_t at = c->variant == PATTERN_FIRST;
    const cnk_text text = cnk_sql_text_at(c, at), pattern = cnk_sql_text_at(c, 1 - at);
    int32_t escape;
    if (!read_escape(c, &escape)) return;
    const sql_folding folding = c->variant == IGNORES_CASE ? SQL_FOLD_ALL
                                : c->shared->is_released   ? SQL_FOLD_ASCII
                                                           : SQL_FOLD_NONE;
    c->result = cnk_sql_integer(cnk_sql_like(c->budget, text, pattern, escape, folding));
    if (folding != SQL_FOLD_ASCII) return;
    static const char mattered[] = "LIKE ignored the case of letters, and that mattered. Write ILIKE to say so, or use "
                                   "dialect=postgres, where LIKE heeds case.";
    if (c->result.integer && cnk_sql_would_warn(c->shared, (uintptr_t)mattered) &&
        !cnk_sql_like(c->budget, text, pattern, escape, SQL_FOLD_NONE))
        cnk_sql_warn(c->shared, mattered);
    if (c->count == 2 && memchr(pattern.p, '\\', pattern.len))
        cnk_sql_warn(
            c->shared,
            "A backslash in LIKE stands for itself. Add ESCAPE '\\' to let it escape, or use dialect=postgres.");
}

/* clang-format off */
static const sql_function rows[] = {
    {" like", "text, text, text? -> boolean", like, HEEDS_CASE, 0, "'hello' LIKE 'h_l%'", "1", NULL},
    {" ilike", "text, text, text? -> boolean", like, IGNORES_CASE, 0, "'Hello' ILIKE 'h%'", "1", NULL},
    {" glob", "text, text -> boolean", NULL, 0, 0, "'hello' GLOB 'h[a-e]*'", "1", "glob($2,$1)"},
    {" match", "text, text -> boolean", NULL, 0, 0, "'disk is full' MATCH 'full'", "1", "match($2,$1)"},
    {"like", "text, text, text? -> boolean", like, PATTERN_FIRST, 0, "like('h%', 'hello')", "1", NULL},
    {"glob", "text, text -> boolean", NULL, 0, 0, "glob('h*', 'hello')", "1", "glob($1,$2)"},
    {"match", "text, text -> boolean", NULL, 0, 0, "match('full', 'disk is full')", "1", "match($1,$2)"},
};
/* clang-format on */

const sql_section cnk_sql_patterns = SQL_SECTION("Patterns", rows);
