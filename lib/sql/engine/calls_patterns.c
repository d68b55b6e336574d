/* LIKE, GLOB, MATCH, SIMILAR TO and regular expressions. Each counts its work. */
#include "search/match/text.h"
#include "sql/engine/call.h"
#include "sql/engine/nested.h"
#include "sql/engine/strings.h"
#include "sql/engine/system.h"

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
}

/* ---- regular expressions -------------------------------------------------------------------------------------------- */

enum { FOLDS = 1, BY_LINES = 2, GLOBAL = 4, COMPILE_NS = 200000, STEP_NS = 5 };
typedef cnk_text groups[CNK_REGEX_GROUPS_MAX + 1];

static bool on_work(void *budget, size_t steps) { return cnk_sql_work(budget, 10 + STEP_NS * steps); }

static int32_t on_classify(void *budget, int32_t character, int32_t *ret_other_case) {
    int32_t forms[CNK_FORMS_MAX];
    const int32_t lower = cnk_sql_case_of(character, false);
    (void)cnk_sql_work(budget, 1500);
    *ret_other_case = lower != character ? lower : cnk_sql_case_of(character, true);
    const bool is_symbol = (character >= 0x2190 && character < 0x2c00) || (character >= 0x1f000 && character < 0x20000);
    return lower != character ? 'G' : !is_symbol && cnk_letter_forms(character, forms) > 0 ? 'g' : character;
}

/* Returns the program of an expression, or NULL after an error. The last few are kept. */
static const cnk_regex *compile(sql_call *c, cnk_text text, unsigned flags) {
    chronik_error why = CHRONIK_ERROR_INIT;
    sql_shared *s = c->shared;
    for (size_t i = 0; i < s->patterns_made && i < SQL_PATTERNS_KEPT; i++)
        if (s->patterns[i].flags == flags &&
            cnk_text_equal(text, (cnk_text){(const char *)s->patterns[i].text.p, s->patterns[i].text.len}))
            return s->patterns[i].regex;
    struct sql_kept_pattern *kept = &s->patterns[s->patterns_made++ % SQL_PATTERNS_KEPT];
    cnk_regex_free(kept->regex);
    kept->regex = NULL;
    kept->text.len = 0;
    kept->flags = flags;
    if (!cnk_sql_work(c->budget, COMPILE_NS)) return NULL;
    const int rc = cnk_regex_new_postgres(text, flags & FOLDS, flags & BY_LINES, &why, &kept->regex);
    if (rc == CHRONIK_EINVAL && cnk_sql_system_hides_values())
        cnk_sql_reject(c, "<text> is no regular expression that is offered");
    else if (cnk_sql_accept(c->budget, rc, &why))
        (void)cnk_sql_buffer_add(c->budget, &kept->text, text.p, text.len);
    return kept->regex;
}

/* Reads the flags at this place among the arguments, and compiles the second one. */
static const cnk_regex *compile_with(sql_call *c, size_t place, bool *ret_is_global) {
    const cnk_text letters = cnk_sql_text_at(c, place);
    unsigned flags = (unsigned)c->variant;
    for (size_t i = 0; i < letters.len; i++) {
        const char letter = letters.p[i];
        if (!letter || !strchr(ret_is_global ? "icnmsg" : "icnms", letter))
            cnk_sql_reject(c, "the flags of a regular expression are i, c, n and s, and g in regexp_replace()");
        flags |= letter == 'i' ? FOLDS : letter == 'g' ? GLOBAL : letter == 'n' || letter == 'm' ? BY_LINES : 0u;
        flags &= ~(letter == 'c' ? FOLDS : letter == 's' ? BY_LINES : 0u);
    }
    if (ret_is_global) *ret_is_global = flags & GLOBAL;
    return cnk_sql_ok(c->budget) ? compile(c, cnk_sql_text_at(c, 1), flags & (FOLDS | BY_LINES)) : NULL;
}

/* Searches the first argument from the byte *from on, and moves that behind the match. An empty match moves it by a character. */
static bool find(sql_call *c, const cnk_regex *regex, size_t *from, groups found) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    if (!regex || *from > text.len) return false;
    const int rc = cnk_regex_find(regex, text, *from, &(cnk_regex_host){on_classify, on_work, c->budget}, found);
    if (rc == CHRONIK_ENOTFOUND || !cnk_sql_accept(c->budget, rc, NULL)) return false;
    *from = (size_t)(found[0].p - text.p) + found[0].len;
    if (found[0].len == 0) *from += *from == text.len ? 1 : cnk_sql_prefix_bytes(cnk_sql_behind(text, *from), 1);
    return true;
}

/* Returns the expression if its groups can be read. */
static const cnk_regex *with_groups(sql_call *c, const cnk_regex *regex) {
    if (!regex || cnk_regex_groups(regex) == 0 || cnk_regex_has_clear_groups(regex)) return regex;
    cnk_sql_reject(
        c, "the groups of this regular expression are ambiguous. Write (?:x)* for a repeated group, and [^,]* in "
           "place of .*? beside a |");
    return NULL;
}

static void is_found(sql_call *c) {
    groups found;
    c->result = cnk_sql_integer(find(c, compile_with(c, 2, NULL), &(size_t){0}, found));
}

static void count_matches(sql_call *c) {
    const cnk_regex *regex = compile_with(c, 2, NULL);
    groups found;
    c->result = cnk_sql_integer(0);
    for (size_t from = 0; find(c, regex, &from, found);) c->result.integer++;
}

static void whole_match(sql_call *c) {
    groups found;
    if (find(c, compile_with(c, 2, NULL), &(size_t){0}, found)) c->result = cnk_sql_string(found[0]);
}

static void first_group(sql_call *c) {
    const cnk_regex *regex = with_groups(c, compile_with(c, 2, NULL));
    groups found;
    if (find(c, regex, &(size_t){0}, found) && found[cnk_regex_groups(regex) > 0].p)
        c->result = cnk_sql_string(found[cnk_regex_groups(regex) > 0]);
}

static void all_groups(sql_call *c) {
    const cnk_regex *regex = with_groups(c, compile_with(c, 2, NULL));
    groups found;
    if (!find(c, regex, &(size_t){0}, found)) return;
    for (int i = cnk_regex_groups(regex) > 0; i <= cnk_regex_groups(regex); i++) {
        cnk_sql_room_put(&c->room, i > 1 ? ',' : '[');
        cnk_sql_json_add(&c->room, found[i].p ? cnk_sql_string(found[i]) : (cnk_sql_value){0});
    }
    cnk_sql_room_put(&c->room, ']');
    cnk_sql_give_text(c);
}

static void add_replacement(sql_call *c, cnk_text with, const groups found) {
    for (size_t i = 0; i < with.len && !c->room.has_failed; i++) {
        const int next = with.p[i] == '\\' && i + 1 < with.len ? with.p[i + 1] : 0;
        const bool is_group = next == '&' || (next >= '1' && next <= '9');
        cnk_sql_room_add(&c->room, is_group ? found[next == '&' ? 0 : next - '0'] : (cnk_text){with.p + i, 1});
        i += is_group || next == '\\';
    }
}

static void replace_matches(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    bool is_global;
    const cnk_regex *regex = compile_with(c, 3, &is_global);
    if (memchr(cnk_sql_text_at(c, 2).p, '\\', cnk_sql_text_at(c, 2).len)) regex = with_groups(c, regex);
    size_t copied = 0;
    groups found;
    for (size_t from = 0, count = 0; (is_global || count == 0) && find(c, regex, &from, found); count++) {
        cnk_sql_room_add(&c->room, (cnk_text){text.p + copied, (size_t)(found[0].p - text.p) - copied});
        add_replacement(c, cnk_sql_text_at(c, 2), found);
        copied = (size_t)(found[0].p - text.p) + found[0].len;
    }
    cnk_sql_room_add(&c->room, cnk_sql_behind(text, copied));
    cnk_sql_give_text(c);
}

/* Translates the pattern into a regular expression for the whole text. */
static void similar(sql_call *c) {
    const cnk_text pattern = cnk_sql_text_at(c, 1), escape = c->count > 2 ? cnk_sql_text_at(c, 2) : cnk_text_of("\\");
    bool in_set = false;
    groups found;
    if (escape.len > 1) cnk_sql_reject(c, "the ESCAPE of SIMILAR TO takes one character of ASCII");
    cnk_sql_room_add(&c->room, cnk_text_of("^(?:"));
    for (size_t i = 0; i < pattern.len && !c->room.has_failed; i++) {
        const bool is_escaped = escape.len > 0 && pattern.p[i] == escape.p[0] && i + 1 < pattern.len;
        const char sign = pattern.p[i += is_escaped];
        const bool is_plain = is_escaped || in_set;
        if (is_escaped || sign == '\\' || (!in_set && (sign == '.' || sign == '^' || sign == '$')))
            cnk_sql_room_put(&c->room, '\\');
        cnk_sql_room_add(&c->room, !is_plain && sign == '%'   ? cnk_text_of(".*")
                                   : !is_plain && sign == '_' ? cnk_text_of(".")
                                   : !is_plain && sign == '(' ? cnk_text_of("(?:")
                                                              : (cnk_text){&sign, 1});
        if (!is_escaped) in_set = sign == '[' || (in_set && sign != ']');
    }
    cnk_sql_room_add(&c->room, cnk_text_of(")$"));
    c->result =
        cnk_sql_integer(find(c, compile(c, cnk_sql_room_value(&c->room, CNK_SQL_TEXT).text, 0), &(size_t){0}, found));
}

enum { FAILS = SQL_CAN_FAIL };

/* clang-format off */
static const sql_function rows[] = {
    {" like", "text, text, text? -> boolean", like, HEEDS_CASE, 0, "'hello' LIKE 'h_l%'", "true", NULL},
    {" ilike", "text, text, text? -> boolean", like, IGNORES_CASE, 0, "'Hello' ILIKE 'h%'", "true", NULL},
    {" glob", "text, text -> boolean", NULL, 0, 0, "'hello' GLOB 'h[a-e]*'", "true", "glob($2,$1)"},
    {" match", "text, text -> boolean", NULL, 0, 0, "'disk is full' MATCH 'full'", "true", "match($2,$1)"},
    {"like", "text, text, text? -> boolean", like, PATTERN_FIRST, 0, "like('h%', 'hello')", "true", NULL},
    {"glob", "text, text -> boolean", NULL, 0, 0, "glob('h*', 'hello')", "true", "glob($1,$2)"},
    {"match", "text, text -> boolean", NULL, 0, 0, "match('full', 'disk is full')", "true", "match($1,$2)"},
    {" similar", "text, text, text? -> boolean", similar, 0, FAILS, "'hello' SIMILAR TO '(h|j)e%'", "true", NULL},
    {" regexp", "text, text -> boolean", is_found, 0, FAILS, "'hello' REGEXP 'l+'", "true", NULL},
    {"~", "text, text -> boolean", is_found, 0, FAILS, "'hello' ~ '^h.*o$'", "true", NULL},
    {"~*", "text, text -> boolean", is_found, FOLDS, FAILS, "'Hello' ~* '^h'", "true", NULL},
    {"regexp_like", "text, text, text? -> boolean", is_found, 0, FAILS, "regexp_like('Hello', '^h', 'i')", "true", NULL},
    {"regexp_count", "text, text -> integer", count_matches, 0, FAILS, "regexp_count('a1b22', '[0-9]+')", "2", NULL},
    {"regexp_substr", "text, text -> text", whole_match, 0, FAILS, "regexp_substr('a1b22', '[0-9]{2}')", "22", NULL},
    {"substring", "text, pattern -> text", first_group, 0, FAILS, "substring('id=42', '[0-9]+')", "42", NULL},
    {" substring", "text, pattern -> text", first_group, 0, FAILS, "substring('id=42' FROM '=([0-9]+)')", "42", NULL},
    {"regexp_match", "text, text, text? -> json", all_groups, 0, FAILS, "regexp_match('a=1', '(.)=(.)')", "[\"a\",\"1\"]", NULL},
    {"regexp_replace", "text, text, text, text? -> text", replace_matches, 0, FAILS, "regexp_replace('a1b22', '[0-9]+', '#', 'g')", "a#b#", NULL},
};
/* clang-format on */

const sql_section cnk_sql_patterns = SQL_SECTION("Patterns", rows);
