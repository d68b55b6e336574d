/* See dotted.h. These are the rules WB6, WB7, WB11 and WB12 of UAX 29, for the common punctuation. */
#include "search/match/dotted.h"

enum { LETTERS = 1, DIGITS = 2 };
enum { MIDDLE_DOT = 0xb7, LEFT_QUOTE = 0x2018, RIGHT_QUOTE = 0x2019 };

static unsigned kinds_joined_by(int32_t c) {
    if (c == '.' || c == '\'' || c == LEFT_QUOTE || c == RIGHT_QUOTE) return LETTERS | DIGITS;
    if (c == ':' || c == MIDDLE_DOT) return LETTERS;
    return c == ',' || c == ';' ? DIGITS : 0;
}

static unsigned kind_of_ascii(int32_t c) {
    if (c >= '0' && c <= '9') return DIGITS;
    return c == '_' ? 0 : LETTERS;
}

/* Returns the kind of a word's character at p, or 0 if punctuation joins it to nothing. */
static unsigned kind_at(const uint8_t *p, const uint8_t *end) {
    const int32_t c = cnk_utf8_next(&p, end);
    if (c < 0x80) return kind_of_ascii(c);

    /* A letter forms a compound with an a. Ideographs and emoji do not. */
    uint8_t pair[8] = {'a'};
    const uint8_t *at = pair, *pair_end = pair + 1 + cnk_utf8_put(c, pair + 1);
    cnk_text compound;
    return cnk_compound_next(&at, pair_end, &compound) && compound.len > 1 ? LETTERS : 0;
}

/* Like cnk_compound_next, but quicker where a word ends between two characters of ASCII, and so touches no other. */
static bool next_part(const uint8_t **at, const uint8_t *end, cnk_text *ret) {
    if (!cnk_word_next(at, end, ret)) return false;
    if (*at == end || ((*at)[-1] | **at) < 0x80) return true;

    *at = (const uint8_t *)ret->p;
    return cnk_compound_next(at, end, ret);
}

bool cnk_dotted_joins(cnk_text word, cnk_text next) {
    const uint8_t *first = (const uint8_t *)word.p + word.len, *last = first - 1;
    const uint8_t *end = (const uint8_t *)next.p + next.len;
    if ((const uint8_t *)next.p == first + 1 && (*last | first[0] | first[1]) < 0x80)
        return kinds_joined_by(first[0]) & kind_of_ascii(*last) & kind_of_ascii(first[1]);

    const unsigned joined = kinds_joined_by(cnk_utf8_next(&first, end));
    if (!joined || next.p != (const char *)first) return false;

    while ((*last & 0xc0) == 0x80) last--;
    return joined & kind_at(last, end) & kind_at(first, end);
}

bool cnk_dotted_next(const uint8_t **at, const uint8_t *end, cnk_text *ret) {
    if (!next_part(at, end, ret)) return false;

    while (*at < end) {
        const uint8_t *behind = *at;
        cnk_text next;
        if (!kinds_joined_by(cnk_utf8_next(&behind, end))) break;
        if (!next_part(&behind, end, &next) || !cnk_dotted_joins(*ret, next)) break;

        *at = behind;
        ret->len = (size_t)(next.p + next.len - ret->p);
    }
    return true;
}

size_t cnk_dotted_count(cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    size_t count = 0;
    for (cnk_text word; cnk_dotted_next(&p, end, &word);) count++;
    return count;
}

bool cnk_dotted_may_be_in(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (text.p[i] & 0x80 || kinds_joined_by(text.p[i])) return true;
    return false;
}
