#include "search/match/lexer.h"

#include <string.h>

#include "search/match/search.h"
#include "search/match/text.h"

enum { AHEAD_MAX = 1024 }; /* bytes in which the end of a *text*, a 'text' or a [range] is looked for */

static cnk_text between(const char *from, const char *to) { return (cnk_text){from, (size_t)(to - from)}; }
static bool is_one_of(const cnk_lexer *l, const char *p, const char *set) {
    return p < l->end && *p && strchr(set, *p);
}
static bool is_border(const cnk_lexer *l, const char *p) { return p == l->end || cnk_is_blank(*p); }

static const char *skip_blanks(const cnk_lexer *l, const char *p) {
    while (p < l->end && cnk_is_blank(*p)) p++;
    return p;
}

/* The next `mark` from p on that has no backslash before it; NULL: none. */
static const char *closing(const cnk_lexer *l, const char *p, char mark) {
    const char *end = mark != '"' && l->end - p > AHEAD_MAX ? p + AHEAD_MAX : l->end;
    for (; p < end; p += *p == '\\' && p + 1 < end ? 2 : 1)
        if (*p == mark) return p;
    return NULL;
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

static bool take_quoted(cnk_lexer *l, const char *quotes, cnk_text *ret) {
    const char *last = is_one_of(l, l->p, quotes) ? closing(l, l->p + 1, *l->p) : NULL;
    if (!last) return false;
    *ret = between(l->p + 1, last);
    l->p = last + 1;
    return true;
}

/* A piece of JSON that begins within a string: status":"paid" */
static bool take_cut_string(cnk_lexer *l, cnk_text *ret) {
    const char *last = l->p == l->begin ? closing(l, l->p, '"') : NULL;
    if (!last || last == l->p || is_one_of(l, last - 1, " :=(-") || !is_one_of(l, last + 1, ":,]}")) return false;
    *ret = between(l->p, last);
    l->p = last + 1;
    l->json = true;
    return true;
}

/* *two words* and [1 TO 5] have blanks in them. */
static bool take_enclosed(cnk_lexer *l, cnk_text *ret) {
    if (!is_one_of(l, l->p, "*[") || is_border(l, l->p + 1)) return false;
    const char *last = closing(l, l->p + 1, *l->p == '*' ? '*' : ']');
    if (!last || !(is_border(l, last + 1) || last[1] == ')')) return false;
    if (*last == ']' && (l->json || !memmem(l->p, (size_t)(last - l->p), " TO ", 4))) return false;
    *ret = between(l->p, last + 1);
    l->p = last + 1;
    return true;
}

static cnk_text take_bare(cnk_lexer *l) {
    const char *from = l->p;
    for (size_t open = 0; !is_border(l, l->p); l->p++) {
        if (l->json ? is_one_of(l, l->p, ",]}") : *l->p == ',' && is_one_of(l, l->p + 1, "\"{")) break;
        if (*l->p == ')' && open == 0 && l->depth > 0) break;
        if (*l->p == ')' && open > 0) open--;
        if (*l->p == '(') open++;
    }
    return between(from, l->p);
}

static bool take_open(cnk_lexer *l) {
    if (!is_one_of(l, l->p, "(") || l->depth == CNK_QUERY_DEPTH_MAX) return false;
    l->p++;
    l->depth++;
    return true;
}

/* ---- pairs ---------------------------------------------------------------------------------------------------------- */

static bool take_sign(cnk_lexer *l, lexeme *x) {
    const char *from = skip_blanks(l, l->p), *sign = from + is_one_of(l, from, ":");
    if (is_one_of(l, skip_blanks(l, sign), "<>")) sign = skip_blanks(l, sign);
    const char *p = sign;
    if (is_one_of(l, p, "<>") || (is_one_of(l, p, "!=") && is_one_of(l, p + 1, "="))) p++;
    p += is_one_of(l, p, "=");
    if (p == from || (is_one_of(l, p, "/") && is_one_of(l, p + 1, "/"))) return false;
    x->sign = between(sign, is_one_of(l, sign, "=") ? sign : p);
    x->apart = from > l->p || is_border(l, p);
    l->p = skip_blanks(l, p);
    return true;
}

/* Behind the sign. An object or a list leaves the name alone: its contents are the next parts. */
static void take_member(cnk_lexer *l, lexeme *x) {
    x->name = x->value;
    x->quoted_name = x->quoted;
    l->json |= x->quoted;
    l->list = (cnk_text){NULL, 0};
    x->quoted = take_quoted(l, "\"'", &x->value);
    if (x->quoted || x->quoted_name) x->apart = false;
    if (x->quoted || take_enclosed(l, &x->value)) return;
    if (x->sign.len == 0 && !x->apart && take_open(l)) {
        x->kind = LEXEME_OPEN;
    } else if (is_one_of(l, l->p, "\"")) { /* its end is cut off */
        x->value = between(l->p + 1, l->end);
        x->quoted = true;
        l->p = l->end;
    } else if (!is_one_of(l, l->p, "[{")) {
        x->value = take_bare(l);
    } else {
        x->value = (cnk_text){l->p, is_one_of(l, l->p + 1, "]}") ? 2 : 0};
        if (x->value.len == 0 && *l->p == '[') l->list = x->name;
        l->p += x->value.len;
        l->json = true;
    }
    if (x->kind == LEXEME_VALUE && x->value.len == 0)
        *x = (lexeme){.kind = LEXEME_VALUE, .value = x->name, .quoted = true};
}

static lexeme take_value(cnk_lexer *l) {
    lexeme x = {.kind = LEXEME_VALUE};
    const char *from = l->p;
    x.quoted = take_cut_string(l, &x.value) || take_quoted(l, "\"'", &x.value);
    if (!x.quoted) {
        while (!is_border(l, l->p) && !is_one_of(l, l->p, ":*\"'()[]{}<>,;=!/\\")) l->p++;
        x.value = between(from, l->p);
    }
    if (l->p > from && take_sign(l, &x)) {
        take_member(l, &x);
    } else {
        x.quoted &= *from != '\'' || l->json; /* else it may be an apostrophe */
        if (!x.quoted) l->p = from;
        if (!x.quoted && !take_enclosed(l, &x.value)) x.value = take_bare(l);
        x.name = l->list;
        x.quoted_name = x.apart = l->list.p != NULL;
    }
    x.all = between(from, l->p);
    return x;
}

/* ---- operators ------------------------------------------------------------------------------------------------------ */

/* Returns whether there was any of JSON's punctuation. */
static bool skip_separators(cnk_lexer *l) {
    bool any = false;
    for (l->p = skip_blanks(l, l->p); is_one_of(l, l->p, "{}[],"); l->p = skip_blanks(l, l->p + 1)) {
        if (is_one_of(l, l->p, "{}]")) l->list = (cnk_text){NULL, 0};
        l->json |= is_one_of(l, l->p, "{[");
        any = true;
    }
    return any;
}

/* Without anything behind it, an operator is a word. */
static bool take_operator(cnk_lexer *l, const char *name) {
    const size_t len = strlen(name);
    if ((size_t)(l->end - l->p) <= len || memcmp(l->p, name, len) != 0) return false;
    if (!(cnk_is_blank(l->p[len]) || l->p[len] == '(') || skip_blanks(l, l->p + len) == l->end) return false;
    l->p += len;
    return true;
}

/* In "error -404" the minus excludes. At the beginning, and in a list, it is a number's sign. In [-] it is a dash. */
static bool take_minus(cnk_lexer *l, bool follows) {
    if (*l->p != '-' || is_border(l, l->p + 1) || is_one_of(l, l->p + 1, "-]}),")) return false;
    if (!follows && is_one_of(l, l->p + 1, "0123456789")) return false;
    l->p++;
    return true;
}

static lexeme take(cnk_lexer *l) {
    bool follows = l->last == LEXEME_VALUE || l->last == LEXEME_CLOSE, listed = skip_separators(l);
    if (follows && (take_operator(l, "AND") || take_operator(l, "and"))) {
        listed = skip_separators(l);
        follows = false;
    }
    if (l->p == l->end) return (lexeme){.kind = LEXEME_END};
    if (follows && (take_operator(l, "OR") || take_operator(l, "or"))) return (lexeme){.kind = LEXEME_OR};
    if (take_operator(l, "NOT") || take_minus(l, follows && !listed)) return (lexeme){.kind = LEXEME_NOT};
    if (take_open(l)) return (lexeme){.kind = LEXEME_OPEN};
    if (*l->p != ')' || l->depth == 0) return take_value(l);
    l->p++;
    l->depth--;
    return (lexeme){.kind = LEXEME_CLOSE};
}

cnk_lexer cnk_lexer_of(cnk_text text) {
    cnk_lexer l = {.end = text.p + text.len};
    l.begin = l.p = skip_blanks(&l, text.p);
    return l;
}

lexeme cnk_lexer_next(cnk_lexer *l) {
    const lexeme x = take(l);
    l->last = x.kind;
    return x;
}
