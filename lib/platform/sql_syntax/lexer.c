/* Tokens. Digits are a word, and each sign is one byte; a quote that is never closed is a sign that reaches to the end. */
#include "platform/sql_syntax/lexer.h"

#include <string.h>

static bool is_letter(char c) {
    return (uint8_t)c >= 128 || c == '_' || c == '$' || (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z');
}

static const char *behind(const char *p, const char *end, const char *mark) {
    const char *at = memmem(p, (size_t)(end - p), mark, strlen(mark));
    return at ? at + strlen(mark) : end;
}

static const char *skip_blanks(const char *p, const char *end) {
    while (p < end) {
        if (*p == ' ' || (*p >= '\t' && *p <= '\r'))
            p++;
        else if (end - p >= 2 && p[0] == '-' && p[1] == '-')
            p = behind(p, end, "\n");
        else if (end - p >= 2 && p[0] == '/' && p[1] == '*')
            p = behind(p + 2, end, "*/");
        else
            break;
    }
    return p;
}

static void read_quoted(sql_lexer *l) {
    const int quote = *l->begin == '[' ? ']' : *l->begin;
    l->next = l->end;
    for (const char *p = l->begin + 1; p < l->end; p++) {
        if (*p != quote) continue;
        if (quote != ']' && p + 1 < l->end && p[1] == quote) {
            p++;
            continue;
        }
        l->kind = quote == '\'' ? SQL_STRING : SQL_QUOTED;
        l->text = (cnk_text){l->begin + 1, (size_t)(p - l->begin - 1)};
        l->next = p + 1;
        return;
    }
}

sql_lexer cnk_sql_lex(cnk_text statement) {
    sql_lexer l = {.next = statement.p ? statement.p : ""};
    l.end = l.next + statement.len;
    cnk_sql_lex_next(&l);
    return l;
}

void cnk_sql_lex_next(sql_lexer *l) {
    const char *p = l->begin = skip_blanks(l->next, l->end);
    while (p < l->end && is_letter(*p)) p++;
    l->kind = p > l->begin ? SQL_WORD : p < l->end ? SQL_SIGN : SQL_END;
    l->next = p + (l->kind == SQL_SIGN);
    l->text = (cnk_text){l->begin, (size_t)(l->next - l->begin)};
    if (l->kind == SQL_SIGN && memchr("'\"`[", *p, 4)) read_quoted(l);
}

bool cnk_sql_same_name(cnk_text a, cnk_text b) {
    if (a.len != b.len) return false;
    for (size_t i = 0; i < a.len; i++)
        if (cnk_sql_lower(a.p[i]) != cnk_sql_lower(b.p[i])) return false;
    return true;
}

bool cnk_sql_is_among(cnk_text word, const char *list) {
    while (*list) {
        size_t len = 0;
        while (len < word.len && list[len] && list[len] != ' ' &&
               cnk_sql_lower(list[len]) == cnk_sql_lower(word.p[len]))
            len++;
        if (len == word.len && (!list[len] || list[len] == ' ')) return true;
        for (list += len; *list && *list++ != ' ';) continue;
    }
    return false;
}

bool cnk_sql_lex_take(sql_lexer *l, const char *words) {
    sql_lexer at = *l;
    while (*words) {
        const cnk_text word = {words, strcspn(words, " ")};
        if ((at.kind != SQL_WORD && at.kind != SQL_SIGN) || !cnk_sql_same_name(at.text, word)) return false;
        cnk_sql_lex_next(&at);
        words += word.len + (words[word.len] == ' ');
    }
    *l = at;
    return true;
}

bool cnk_sql_lex_name(sql_lexer *l, cnk_text *ret_name) {
    if (l->kind == SQL_END || l->kind == SQL_SIGN) return false;
    *ret_name = l->text;
    cnk_sql_lex_next(l);
    return true;
}

bool cnk_sql_lex_topic(sql_lexer *l, cnk_text *ret_name) {
    for (; l->kind == SQL_WORD && l->next < l->end; l->next++, l->text.len++) {
        const bool joins = (*l->next == '-' || *l->next == '.') && l->next + 1 < l->end && is_letter(l->next[1]);
        if (!joins && !is_letter(*l->next)) break;
    }
    return cnk_sql_lex_name(l, ret_name);
}

void cnk_sql_lex_move(sql_lexer *l, const char *to) {
    l->next = to;
    cnk_sql_lex_next(l);
}

bool cnk_sql_lex_sign(sql_lexer *l, const char *sign) {
    const size_t len = strlen(sign);
    if (l->kind != SQL_SIGN || (size_t)(l->end - l->begin) < len || memcmp(l->begin, sign, len) != 0) return false;
    cnk_sql_lex_move(l, l->begin + len);
    return true;
}

static const char *behind_digits(const char *p, const char *end) {
    while (p < end && *p >= '0' && *p <= '9') p++;
    return p;
}

static const char *behind_decimal(const char *begin, const char *end) {
    const char *p = behind_digits(begin, end);
    if (p < end && *p == '.') p = behind_digits(p + 1, end);
    if (p == begin || (p == begin + 1 && *begin == '.')) return begin;
    if (end - p < 2 || (*p | 32) != 'e') return p;
    const char *exponent = p + 1 + (p[1] == '+' || p[1] == '-'), *behind_exponent = behind_digits(exponent, end);
    return behind_exponent > exponent ? behind_exponent : p;
}

bool cnk_sql_lex_number(sql_lexer *l, cnk_text *ret_number) {
    const bool is_hex = l->kind == SQL_WORD && l->text.len > 2 && l->begin[0] == '0' && (l->begin[1] | 32) == 'x';
    const char *p = is_hex ? l->begin + 2 : behind_decimal(l->begin, l->end);
    while (is_hex && p < l->end && memchr("0123456789abcdefABCDEF", *p, 22)) p++;
    if (p == l->begin || (p < l->end && is_letter(*p))) return false;
    *ret_number = (cnk_text){l->begin, (size_t)(p - l->begin)};
    cnk_sql_lex_move(l, p);
    return true;
}
