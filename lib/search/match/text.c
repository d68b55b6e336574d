#include "search/match/text.h"

#include <math.h>
#include <string.h>

enum { ESC = 0x1b };

/* ---- characters --------------------------------------------------------------------------------------------------- */

bool cnk_text_is_plain(cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    while (p < end) {
        const int32_t c = *p < 0x80 ? *p++ : cnk_utf8_next(&p, end);
        if (c < 0x20 && !cnk_is_blank(c) && c != ESC) return false;
    }
    return true;
}

typedef enum letter { NONE, JOINS, ALONE } letter;
typedef struct letter_range {
    int32_t from; /* up to the next range */
    letter kind;
} letter_range;
typedef struct capital_range {
    int32_t from, to, add, step; /* step 2: each second character is a capital */
} capital_range;

#include "search/match/unicode.inc"

static bool is_ascii_letter(int32_t c) {
    return (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') || c == '_';
}

static letter letter_of(int32_t c) {
    if (c < 0x80) return c >= 0 && is_ascii_letter(c) ? JOINS : NONE;
    const letter_range *range = letters;
    for (size_t left = sizeof letters / sizeof letters[0]; left > 1; left -= left / 2)
        if (range[left / 2].from <= c) range += left / 2;
    return range->kind;
}

/* One character to one, and none from beyond ASCII into it: bytes of ASCII can be looked for as they are. */
static int32_t lower(int32_t c) {
    if (c < 0x80) return c >= 'A' && c <= 'Z' ? c + 32 : c;
    const capital_range *range = capitals;
    for (size_t left = sizeof capitals / sizeof capitals[0]; left > 1; left -= left / 2)
        if (range[left / 2].from <= c) range += left / 2;
    return c < range->from || c > range->to || (c - range->from) & (range->step - 1) ? c : c + range->add;
}

size_t cnk_letter_forms(int32_t c, int32_t forms[CNK_FORMS_MAX]) {
    size_t count = 0;
    if (letter_of(c) == NONE) return 0;
    c = lower(c);
    forms[count++] = c;
    if (c < 0x80) {
        if (c >= 'a') forms[count++] = c - 32;
        return count;
    }
    for (size_t i = 0; i < sizeof capitals / sizeof capitals[0] && count < CNK_FORMS_MAX; i++) {
        const int32_t other = c - capitals[i].add;
        if (other >= capitals[i].from && other <= capitals[i].to && lower(other) == c) forms[count++] = other;
    }
    return count;
}

/* ---- words -------------------------------------------------------------------------------------------------------- */

/* Of each byte: 1: a letter of ASCII; 2: of a longer character, or ESC. */
/* clang-format off */
static const uint8_t kinds[256] = {
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, /* 00 */
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, /* 10 */
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, /* 20 */
    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 0, 0, /* 30 */
    0, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, /* 40 */
    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 1, /* 50 */
    0, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, /* 60 */
    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 0, /* 70 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* 80 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* 90 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* a0 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* b0 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* c0 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* d0 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* e0 */
    2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, /* f0 */
};
/* clang-format on */

/* Behind an ESC: the end of a terminal's sequence, such as [1;31m or (B (ECMA-48). p: there is none. */
static const uint8_t *skip_sequence(const uint8_t *p, const uint8_t *end) {
    if (p == end || (*p != '[' && *p != '(')) return p;
    const uint8_t *last = p + 1;
    while (last < end && *last >= '0' && *last <= '?') last++;
    return last < end && *last >= '@' && *last <= '~' ? last + 1 : p;
}

/* The long way, from the word's first byte or, where there is none yet, from p on. */
static bool next_word(const uint8_t *from, const uint8_t **at, const uint8_t *end, cnk_text *ret) {
    const uint8_t *p = *at;
    while (p < end) {
        const uint8_t *here = p;
        const letter what = letter_of(cnk_utf8_next(&p, end));
        if (what == JOINS) {
            if (!from) from = here;
            continue;
        }
        if (from) {
            p = here;
            break;
        }
        if (*here == ESC) p = skip_sequence(p, end);
        if (what == ALONE) {
            from = here;
            break;
        }
    }
    *at = p;
    if (!from) return false;
    *ret = (cnk_text){(const char *)from, (size_t)(p - from)};
    return true;
}

bool cnk_word_next(const uint8_t **at, const uint8_t *end, cnk_text *ret) {
    const uint8_t *p = *at;
    while (p < end && kinds[*p] == 0) p++;
    const uint8_t *from = p;
    while (p < end && kinds[*p] == 1) p++;
    if (p < end && kinds[*p] == 2) {
        *at = p;
        return next_word(p > from ? from : NULL, at, end, ret);
    }
    *at = p;
    *ret = (cnk_text){(const char *)from, (size_t)(p - from)};
    return p > from;
}

/* Touching words of the same family form a compound. 0: the word has none. */
static int family_of(cnk_text word) {
    const uint8_t *p = (const uint8_t *)word.p;
    const int32_t c = cnk_utf8_next(&p, p + word.len);
    const bool hangul = (c >= 0xac00 && c <= 0xd7ff) || (c >= 0x1100 && c <= 0x11ff) || (c >= 0x3130 && c <= 0x318f);
    if (hangul || letter_of(c) == JOINS) return 1;
    if ((c >= 0x30a1 && c <= 0x30ff) || (c >= 0xff66 && c <= 0xff9f)) return 2;
    return (c >= 0xe00 && c <= 0xeff) || (c >= 0x1000 && c <= 0x109f) || (c >= 0x1780 && c <= 0x17ff) ? 3 : 0;
}

bool cnk_compound_next(const uint8_t **at, const uint8_t *end, cnk_text *ret) {
    if (!cnk_word_next(at, end, ret)) return false;
    const int family = family_of(*ret);
    cnk_text next;
    for (const uint8_t *p = *at; family && cnk_word_next(&p, end, &next); *at = p) {
        if (next.p != ret->p + ret->len || family_of(next) != family) break;
        ret->len += next.len;
    }
    return true;
}

size_t cnk_words_count(cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    size_t starts = 0, count = 0;
    unsigned before = 0, seen = 0;
    for (size_t i = 0; i < text.len; i++) { /* ASCII needs no branch at a word's end */
        const unsigned kind = kinds[p[i]];
        starts += kind > before;
        seen |= kind;
        before = kind;
    }
    if (seen < 2) return starts;
    for (cnk_text word; cnk_word_next(&p, end, &word);) count++;
    return count;
}

size_t cnk_text_fold(cnk_text text, uint8_t *to) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    uint8_t *out = to;
    while (p < end) {
        if (*p < 0x80) {
            *out++ = (uint8_t)lower(*p++);
            continue;
        }
        const uint8_t *here = p;
        const int32_t c = cnk_utf8_next(&p, end);
        if (c < 0)
            *out++ = *here;
        else
            out += cnk_utf8_put(lower(c), out);
    }
    return (size_t)(out - to);
}

bool cnk_word_is(cnk_text word, cnk_text folded, bool prefix) {
    const uint8_t *p = (const uint8_t *)word.p, *end = p + word.len;
    const uint8_t *q = (const uint8_t *)folded.p, *last = q + folded.len;
    while (p < end && q < last) {
        if (*p < 0x80) {
            if (lower(*p++) != *q++) return false;
            continue;
        }
        uint8_t bytes[4];
        const int32_t c = cnk_utf8_next(&p, end);
        const size_t len = c < 0 ? 0 : cnk_utf8_put(lower(c), bytes);
        if (len == 0 || (size_t)(last - q) < len || memcmp(q, bytes, len) != 0) return false;
        q += len;
    }
    return q == last && (prefix || p == end);
}

/* ---- numbers ------------------------------------------------------------------------------------------------------ */

static const char *skip_digits(const char *p, const char *end) {
    while (p < end && *p >= '0' && *p <= '9') p++;
    return p;
}

bool cnk_decimal_read(cnk_text text, cnk_decimal *ret) {
    enum { EXPONENT_MAX = 1000000 };
    const char *p = text.p, *end = text.p + text.len, *point = NULL;
    cnk_decimal d = {.negative = text.len > 0 && *p == '-'};
    if (d.negative) p++;
    const char *whole = p;
    p = skip_digits(p, end);
    if (p == whole || (*whole == '0' && p > whole + 1)) return false;
    const char *whole_end = p;
    if (p < end && *p == '.') {
        point = p++;
        const char *fraction = p;
        p = skip_digits(p, end);
        if (p == fraction) return false;
    }
    const char *last = p;
    if (p < end && (*p | 32) == 'e') {
        d.scaled = true;
        const bool minus = ++p < end && *p == '-';
        if (p < end && (*p == '-' || *p == '+')) p++;
        const char *from = p;
        for (; p < end && *p >= '0' && *p <= '9'; p++)
            if (d.exponent < EXPONENT_MAX) d.exponent = d.exponent * 10 + (*p - '0');
        if (p == from) return false;
        if (minus) d.exponent = -d.exponent;
    }
    if (p != end) return false;
    const char *first = whole;
    while (first < last && (*first == '0' || *first == '.')) first++;
    while (last > first && (last[-1] == '0' || last[-1] == '.') && point) last--;
    while (last > first && last[-1] == '0') last--;
    d.digits = first;
    d.end = last;
    d.exponent += first < whole_end ? whole_end - first : point && first > point ? point + 1 - first : 0;
    if (first == last) d.negative = false; /* 0 */
    *ret = d;
    return true;
}

static int compare_digits(const cnk_decimal *a, const cnk_decimal *b) {
    const char *p = a->digits, *q = b->digits;
    for (;; p++, q++) {
        if (p < a->end && *p == '.') p++;
        if (q < b->end && *q == '.') q++;
        if (p == a->end || q == b->end) return (p < a->end) - (q < b->end);
        if (*p != *q) return *p < *q ? -1 : 1;
    }
}

int cnk_decimal_compare(const cnk_decimal *a, const cnk_decimal *b) {
    const bool a_zero = a->digits == a->end, b_zero = b->digits == b->end;
    const int sign = a->negative ? -1 : 1;
    if (a->negative != b->negative) return sign;
    if (a_zero || b_zero) return (b_zero - a_zero) * sign;
    if (a->exponent != b->exponent) return a->exponent < b->exponent ? -sign : sign;
    return compare_digits(a, b) * sign;
}

bool cnk_number_read(cnk_text text, double *ret) {
    static const double powers[] = {1e1, 1e2, 1e4, 1e8, 1e16, 1e32, 1e64, 1e128, 1e256};
    cnk_decimal d;
    uint64_t digits = 0;
    int64_t taken = 0;
    if (!cnk_decimal_read(text, &d)) return false;
    for (const char *p = d.digits; p < d.end && taken < 18; p++)
        if (*p != '.') {
            digits = digits * 10 + (uint64_t)(*p - '0');
            taken++;
        }
    int64_t exponent = d.exponent - taken;
    double value = (double)digits, scale = 1;
    const bool small = exponent < 0;
    if (small) exponent = -exponent;
    if (exponent > 400) exponent = 400;
    for (size_t i = 0; i < sizeof powers / sizeof powers[0]; i++)
        if (exponent >> i & 1) scale *= powers[i];
    value = digits == 0 ? 0 : small ? value / scale : value * scale;
    *ret = d.negative ? -value : value;
    return isfinite(value);
}

size_t cnk_number_term(cnk_text text, char room[CNK_NUMBER_TERM_MAX]) {
    enum { TEXT_MAX = 64, EXPONENT_MAX = 400, ZEROS_MAX = 20 };
    cnk_decimal d;
    char *to = room, digits[CNK_DIGITS_MAX];
    if (text.len == 0 || text.len > TEXT_MAX || text.p[0] > '9') return 0;
    if (text.p[0] != '0' && skip_digits(text.p, text.p + text.len) == text.p + text.len) { /* the usual case */
        *to++ = CNK_TERM_MARK;
        memcpy(to, text.p, text.len);
        return 1 + text.len;
    }

    if (!cnk_decimal_read(text, &d) || d.exponent > EXPONENT_MAX || d.exponent < -EXPONENT_MAX) return 0;
    if (d.digits == d.end) d.exponent = 1;
    const bool scaled = d.exponent > TEXT_MAX || d.exponent < -ZEROS_MAX;
    int64_t whole = scaled ? 1 : d.exponent; /* digits that are still to come before the point */
    *to++ = CNK_TERM_MARK;
    if (d.negative) *to++ = '-';
    if (whole <= 0) *to++ = '0';
    if (whole < 0) *to++ = '.';
    for (int64_t i = whole; i < 0; i++) *to++ = '0';
    for (const char *p = d.digits; p < d.end; p++) {
        if (*p == '.') continue;
        if (whole-- == 0) *to++ = '.';
        *to++ = *p;
    }
    for (; whole > 0; whole--) *to++ = '0';
    if (!scaled) return (size_t)(to - room);
    const cnk_text exponent = cnk_digits(d.exponent - 1, digits);
    *to++ = 'e';
    memcpy(to, exponent.p, exponent.len);
    return (size_t)(to - room) + exponent.len;
}

cnk_text cnk_digits_of(uint64_t digits, uint64_t places, bool minus, char room[CNK_DIGITS_MAX]) {
    char *p = room + CNK_DIGITS_MAX;
    for (uint64_t i = 0; digits > 0 || i <= places; i++, digits /= 10) {
        if (i == places && i > 0) *--p = '.';
        *--p = (char)('0' + digits % 10);
    }
    if (minus) *--p = '-';
    return (cnk_text){p, (size_t)(room + CNK_DIGITS_MAX - p)};
}
