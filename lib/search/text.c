#include "search/text.h"

#include <math.h>
#include <string.h>

/* ---- characters --------------------------------------------------------------------------------------------------- */

bool cnk_text_is_plain(cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    while (p < end) {
        const int32_t c = cnk_utf8_next(&p, end);
        if (c < 0x20 && c != '\t' && c != '\n' && c != '\r') return false;
    }
    return true;
}

typedef enum letter { LETTER_NONE, LETTER_JOINS, LETTER_ALONE } letter;
typedef struct letter_range {
    int32_t from, to;
    letter what;
} letter_range;

/* Beyond ASCII everything joins but these; sorted. */
static const letter_range ranges[] = {
    {0x80, 0xa9, LETTER_NONE},      {0xab, 0xb4, LETTER_NONE},        {0xb6, 0xb9, LETTER_NONE},
    {0xbb, 0xbf, LETTER_NONE},      {0xd7, 0xd7, LETTER_NONE},        {0xf7, 0xf7, LETTER_NONE},
    {0x37e, 0x37e, LETTER_NONE},    {0x387, 0x387, LETTER_NONE},      {0x55a, 0x55f, LETTER_NONE},
    {0x589, 0x58a, LETTER_NONE},    {0x5be, 0x5be, LETTER_NONE},      {0x5f3, 0x5f4, LETTER_NONE},
    {0x60c, 0x60d, LETTER_NONE},    {0x61b, 0x61f, LETTER_NONE},      {0x66a, 0x66d, LETTER_NONE},
    {0x6d4, 0x6d4, LETTER_NONE},    {0x964, 0x965, LETTER_NONE},      {0xe00, 0xeff, LETTER_ALONE},
    {0x1000, 0x109f, LETTER_ALONE}, {0x1780, 0x17ff, LETTER_ALONE},   {0x2000, 0x206f, LETTER_NONE},
    {0x20a0, 0x20cf, LETTER_NONE},  {0x2190, 0x25ff, LETTER_NONE},    {0x2600, 0x27bf, LETTER_ALONE},
    {0x27c0, 0x2bff, LETTER_NONE},  {0x2e00, 0x2e7f, LETTER_NONE},    {0x3000, 0x3004, LETTER_NONE},
    {0x3008, 0x3020, LETTER_NONE},  {0x3030, 0x3030, LETTER_NONE},    {0x3040, 0x30ff, LETTER_ALONE},
    {0x3400, 0x4dbf, LETTER_ALONE}, {0x4e00, 0x9fff, LETTER_ALONE},   {0xac00, 0xd7af, LETTER_ALONE},
    {0xe000, 0xf8ff, LETTER_NONE},  {0xf900, 0xfaff, LETTER_ALONE},   {0xfe10, 0xfe1f, LETTER_NONE},
    {0xfe30, 0xfe6f, LETTER_NONE},  {0xfeff, 0xfeff, LETTER_NONE},    {0xff00, 0xff0f, LETTER_NONE},
    {0xff1a, 0xff20, LETTER_NONE},  {0xff3b, 0xff40, LETTER_NONE},    {0xff5b, 0xff65, LETTER_NONE},
    {0xfff0, 0xffff, LETTER_NONE},  {0x1f000, 0x1faff, LETTER_ALONE}, {0x20000, 0x3ffff, LETTER_ALONE},
};

static bool is_ascii_letter(int32_t c) {
    return (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') || c == '_';
}

static letter letter_of(int32_t c) {
    if (c < 0x80) return c >= 0 && is_ascii_letter(c) ? LETTER_JOINS : LETTER_NONE;
    size_t low = 0, high = sizeof ranges / sizeof ranges[0];
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (c > ranges[middle].to)
            low = middle + 1;
        else if (c < ranges[middle].from)
            high = middle;
        else
            return ranges[middle].what;
    }
    return LETTER_JOINS;
}

/* Ranges in which capitals are followed by their small letters; sorted. step 2: each second one, from the first on, is a capital. */
static const struct {
    int32_t from, to, add, step;
} capitals[] = {
    {0xc0, 0xd6, 32, 1},    {0xd8, 0xde, 32, 1},     {0x100, 0x12e, 1, 2},    {0x132, 0x136, 1, 2},
    {0x139, 0x147, 1, 2},   {0x14a, 0x176, 1, 2},    {0x178, 0x178, -121, 1}, {0x179, 0x17d, 1, 2},
    {0x1cd, 0x1db, 1, 2},   {0x1de, 0x1ee, 1, 2},    {0x1f8, 0x21e, 1, 2},    {0x222, 0x232, 1, 2},
    {0x386, 0x386, 38, 1},  {0x388, 0x38a, 37, 1},   {0x38c, 0x38c, 64, 1},   {0x38e, 0x38f, 63, 1},
    {0x391, 0x3a1, 32, 1},  {0x3a3, 0x3ab, 32, 1},   {0x3c2, 0x3c2, 1, 1},    {0x400, 0x40f, 80, 1},
    {0x410, 0x42f, 32, 1},  {0x460, 0x480, 1, 2},    {0x48a, 0x4be, 1, 2},    {0x4c1, 0x4cd, 1, 2},
    {0x4d0, 0x52e, 1, 2},   {0x531, 0x556, 48, 1},   {0x1e00, 0x1e94, 1, 2},  {0x1e9e, 0x1e9e, -7615, 1},
    {0x1ea0, 0x1efe, 1, 2}, {0xff21, 0xff3a, 32, 1},
};

/* One character to one, and none from beyond ASCII into it: bytes of ASCII can be looked for as they are. */
static int32_t lower(int32_t c) {
    if (c < 0x80) return c >= 'A' && c <= 'Z' ? c + 32 : c;
    for (size_t i = 0; i < sizeof capitals / sizeof capitals[0] && c >= capitals[i].from; i++)
        if (c <= capitals[i].to) return (c - capitals[i].from) % capitals[i].step ? c : c + capitals[i].add;
    return c;
}

size_t cnk_letter_forms(int32_t c, int32_t forms[CNK_FORMS_MAX]) {
    size_t count = 0;
    if (letter_of(c) == LETTER_NONE) return 0;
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

/* Of each byte: 1: a letter of ASCII; 2: of a longer character. */
/* clang-format off */
static const uint8_t kinds[256] = {
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, /* 00 */
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, /* 10 */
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

/* The long way, from the word's first byte or, where there is none yet, from p on. */
static bool next_word(const uint8_t *from, const uint8_t **at, const uint8_t *end, cnk_text *ret) {
    const uint8_t *p = *at;
    while (p < end) {
        const uint8_t *here = p;
        const letter what = letter_of(cnk_utf8_next(&p, end));
        if (what == LETTER_JOINS) {
            if (!from) from = here;
            continue;
        }
        if (from) {
            p = here;
            break;
        }
        if (what == LETTER_ALONE) {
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

const uint8_t *cnk_words_tail(const uint8_t *p, const uint8_t *end) {
    while (end > p && kinds[end[-1]] != 1) end--;
    while (end > p && kinds[end[-1]] != 0) end--;
    return end;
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

cnk_text cnk_digits_of(uint64_t digits, uint64_t places, bool minus, char room[CNK_DIGITS_MAX]) {
    char *p = room + CNK_DIGITS_MAX;
    for (uint64_t i = 0; digits > 0 || i <= places; i++, digits /= 10) {
        if (i == places && i > 0) *--p = '.';
        *--p = (char)('0' + digits % 10);
    }
    if (minus) *--p = '-';
    return (cnk_text){p, (size_t)(room + CNK_DIGITS_MAX - p)};
}
