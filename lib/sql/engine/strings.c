/* A byte that is not UTF-8 counts as a character of its own. */
#include "sql/engine/strings.h"

#include "platform/base/ascii.h"
#include "platform/base/utf8.h"
#include "search/match/text.h"

#define ONES UINT64_C(0x0101010101010101) /* for eight bytes at a time */

static bool continues(char c) { return ((uint8_t)c & 0xc0) == 0x80; }
static cnk_text behind(cnk_text text, size_t len) { return (cnk_text){text.p + len, text.len - len}; }

static inline int32_t take(cnk_text *text) {
    const uint8_t *begin = (const uint8_t *)text->p, *p = begin;
    const int32_t c = *p < 128 ? *p++ : cnk_utf8_next(&p, p + text->len);
    *text = behind(*text, (size_t)(p - begin));
    return c < 0 ? 0x110000 + *begin : c;
}

int32_t cnk_sql_first_character(cnk_text text) { return take(&text); }

size_t cnk_sql_characters(cnk_text text) {
    size_t count = 0, i = 0;
    for (; text.len - i >= 8; i += 8) {
        const uint64_t bytes = cnk_load_le64((const uint8_t *)text.p + i), continuing = bytes >> 7 & ~bytes >> 6 & ONES;
        count += 8 - (size_t)(continuing * ONES >> 56);
    }
    for (; i < text.len; i++) count += !continues(text.p[i]);
    return count;
}

static bool is_in(sql_budget *b, cnk_text set, const char *character, size_t len) {
    return cnk_sql_work(b, 10 + set.len) && memmem(set.p, set.len, character, len);
}

cnk_text cnk_sql_trim(sql_budget *b, cnk_text text, cnk_text set, int sides) {
    for (cnk_text rest = text; sides & SQL_TRIM_LEFT && text.len > 0; text = rest) {
        (void)take(&rest);
        if (!is_in(b, set, text.p, text.len - rest.len)) break;
    }
    for (size_t len; sides & SQL_TRIM_RIGHT && text.len > 0; text.len -= len) {
        for (len = 1; len < 4 && len < text.len && continues(text.p[text.len - len]);) len++;
        if (!is_in(b, set, text.p + text.len - len, len)) break;
    }
    return text;
}

bool cnk_sql_replace(sql_budget *b, cnk_text text, cnk_text old, cnk_text with, sql_buffer *to) {
    for (const char *at; to->len <= CNK_SQL_VALUE_MAX && (at = memmem(text.p, text.len, old.p, old.len)) != NULL;) {
        const size_t len = (size_t)(at - text.p);
        if (!cnk_sql_work(b, 30 + len) || !cnk_sql_buffer_add(b, to, text.p, len) ||
            !cnk_sql_buffer_add(b, to, with.p, with.len))
            return false;
        text = behind(text, len + old.len);
    }
    return cnk_sql_buffer_add(b, to, text.p, text.len);
}

/* Behind the [ of a GLOB. A ] at the beginning stands for itself. */
static bool take_class(sql_budget *b, cnk_text *pattern, int32_t c) {
    const bool inverted = pattern->len > 0 && pattern->p[0] == '^';
    bool found = false;
    *pattern = behind(*pattern, inverted);
    for (bool first = true; pattern->len > 0 && cnk_sql_work(b, 3); first = false) {
        const int32_t low = take(pattern);
        if (low == ']' && !first) return found != inverted;
        found |= c == low;
        if (low == ']' || pattern->len < 2 || pattern->p[0] != '-' || pattern->p[1] == ']') continue;
        (void)take(pattern);
        found |= c <= take(pattern) && c >= low;
    }
    return false;
}

/* Search has no use for these pairs, or folds them otherwise. Each is a character, its small form and its capital. */
/* clang-format off */
static const uint16_t odd_cases[][3] = {
    {0xb5, 0xb5, 0x39c}, {0xdf, 0xdf, 0xdf}, {0x130, 0x69, 0x130}, {0x131, 0x131, 0x49}, {0x17f, 0x17f, 0x53},
    {0x1c5, 0x1c6, 0x1c4}, {0x1c8, 0x1c9, 0x1c7}, {0x1cb, 0x1cc, 0x1ca}, {0x1f2, 0x1f3, 0x1f1}, {0x23a, 0x2c65, 0x23a},
    {0x23e, 0x2c66, 0x23e}, {0x345, 0x345, 0x399}, {0x3c2, 0x3c2, 0x3a3}, {0x3d0, 0x3d0, 0x392}, {0x3d1, 0x3d1, 0x398},
    {0x3d5, 0x3d5, 0x3a6}, {0x3d6, 0x3d6, 0x3a0}, {0x3f0, 0x3f0, 0x39a}, {0x3f1, 0x3f1, 0x3a1}, {0x3f5, 0x3f5, 0x395},
    {0x1c80, 0x1c80, 0x412}, {0x1c81, 0x1c81, 0x414}, {0x1c82, 0x1c82, 0x41e}, {0x1c83, 0x1c83, 0x421},
    {0x1c84, 0x1c84, 0x422}, {0x1c85, 0x1c85, 0x422}, {0x1c86, 0x1c86, 0x42a}, {0x1c87, 0x1c87, 0x462},
    {0x1c88, 0x1c88, 0xa64a}, {0x1e9b, 0x1e9b, 0x1e60}, {0x1fbe, 0x1fbe, 0x399}, {0x212a, 0x6b, 0x212a},
    {0x2c65, 0x2c65, 0x23a}, {0x2c66, 0x2c66, 0x23e}};
/* clang-format on */

int32_t cnk_sql_case_of(int32_t c, bool is_upper) {
    enum { CIRCLED_A = 0x24b6, LETTERS = 26 };
    int32_t forms[CNK_FORMS_MAX];
    if (c < 128) return is_upper ? toupper(c) : tolower(c);
    for (size_t i = 0; i < sizeof odd_cases / sizeof *odd_cases && odd_cases[i][0] <= c; i++)
        if (odd_cases[i][0] == c) return odd_cases[i][1 + is_upper];
    if (c >= CIRCLED_A && c < CIRCLED_A + 2 * LETTERS)
        return CIRCLED_A + (c - CIRCLED_A) % LETTERS + (is_upper ? 0 : LETTERS);
    const size_t count = c > 0x10ffff ? 0 : cnk_letter_forms(c, forms);
    return count == 0 ? c : !is_upper ? forms[0] : c == forms[0] && count > 1 ? forms[1] : c;
}

static inline bool is_same(sql_budget *b, int32_t x, int32_t y, sql_folding folding) {
    if (x == y || folding == SQL_FOLD_NONE) return x == y;
    if (folding == SQL_FOLD_ASCII || (x < 128 && y < 128)) return tolower(x) == tolower(y);
    return cnk_sql_work(b, 1000) && cnk_sql_case_of(x, false) == cnk_sql_case_of(y, false);
}

static inline bool take_one(sql_budget *b, cnk_text *pattern, int32_t c, bool glob, int32_t escape,
                            sql_folding folding) {
    const int32_t wanted = take(pattern);
    if (glob) return wanted == '[' ? take_class(b, pattern, c) : wanted == '?' || wanted == c;
    if (wanted == escape) return pattern->len > 0 && is_same(b, take(pattern), c, folding);
    return wanted == '_' || is_same(b, wanted, c, folding);
}

/* Passes over the bytes at which the pattern cannot begin. */
static cnk_text skip_to_start(cnk_text text, char first, int32_t escape) {
    size_t len = 0;
    if ((uint8_t)first >= 128 || first == escape || first == '%' || first == '_' || first == '*' || first == '?' ||
        first == '[')
        return text;
    for (; text.len - len >= 8; len += 8) {
        const uint64_t bytes = cnk_load_le64((const uint8_t *)text.p + len);
        const uint64_t differences = (bytes | 32 * ONES) ^ (uint64_t)(first | 32) * ONES;
        const uint64_t hits = (((differences - ONES) & ~differences) | bytes) & 128 * ONES;
        if (hits) return behind(text, len + (unsigned)__builtin_ctzll(hits) / 8);
    }
    while (len < text.len && (uint8_t)text.p[len] < 128 && (text.p[len] | 32) != (first | 32)) len++;
    return behind(text, len);
}

/* After a mismatch, only the last wildcard has to take more. */
static bool matches(sql_budget *b, cnk_text text, cnk_text pattern, bool glob, int32_t escape, sql_folding folding) {
    const int any = glob ? '*' : '%';
    cnk_text retry_text = {0}, retry_pattern = {0};
    while (cnk_sql_work(b, 5)) {
        if (pattern.len > 0 && pattern.p[0] == any && any != escape) {
            retry_pattern = pattern = behind(pattern, 1);
            retry_text = text;
            if (pattern.len == 0) return true;
        } else if (text.len == 0) {
            return pattern.len == 0;
        } else if (pattern.len == 0 || !take_one(b, &pattern, take(&text), glob, escape, folding)) {
            if (!retry_pattern.p) return false;
            (void)take(&retry_text);
            text = retry_text = skip_to_start(retry_text, retry_pattern.p[0], escape);
            pattern = retry_pattern;
        }
    }
    return false;
}

bool cnk_sql_like(sql_budget *b, cnk_text text, cnk_text pattern, int32_t escape, sql_folding folding) {
    return matches(b, text, pattern, false, escape, folding);
}
bool cnk_sql_glob(sql_budget *b, cnk_text text, cnk_text pattern) {
    return matches(b, text, pattern, true, SQL_NO_ESCAPE, SQL_FOLD_NONE);
}
