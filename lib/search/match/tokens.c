#include "search/match/tokens.h"

#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "platform/base/assert.h"
#include "platform/base/list.h"

typedef struct reader {
    search_walk walk;
    cnk_tokens *tokens;
    uint8_t *free; /* of tokens->bytes */
    bool too_large;
    uint32_t values_before_json, terms_before_json, length_before_json;
} reader;

static cnk_text keep(reader *r, cnk_text text) {
    const cnk_text copy = {(const char *)r->free, text.len};
    if (text.len > 0) memcpy(r->free, text.p, text.len);
    r->free += text.len;
    return copy;
}

/* fold_ascii folds up to 64 bytes; it reads and writes up to 15 behind them, too. *ret_letters has a bit for each byte of a word.
 * False: they are not ASCII, or have an ESC. */
#ifdef __SSE2__
static __m128i bytes_between(__m128i bytes, char low, char high) {
    const __m128i from_least = _mm_add_epi8(bytes, _mm_set1_epi8((char)(INT8_MAX - (low - 1))));
    return _mm_cmplt_epi8(from_least, _mm_set1_epi8((char)(INT8_MIN + high - low + 1)));
}

static bool fold_ascii(const char *from, size_t len, uint8_t *to, uint64_t *ret_letters) {
    const __m128i lower_case = _mm_set1_epi8(0x20);
    uint64_t letters = 0, others = 0;
    for (size_t i = 0; i < len; i += 16) {
        const __m128i bytes = _mm_loadu_si128((const void *)(from + i));
        const __m128i alphabet = bytes_between(_mm_or_si128(bytes, lower_case), 'a', 'z');
        const __m128i rest = _mm_or_si128(bytes_between(bytes, '0', '9'), _mm_cmpeq_epi8(bytes, _mm_set1_epi8('_')));
        const __m128i escapes = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\033'));

        _mm_storeu_si128((void *)(to + i), _mm_or_si128(bytes, _mm_and_si128(alphabet, lower_case)));
        letters |= (uint64_t)_mm_movemask_epi8(_mm_or_si128(alphabet, rest)) << i;
        others |= (uint64_t)_mm_movemask_epi8(_mm_or_si128(bytes, escapes)) << i;
    }

    const uint64_t within = len < 64 ? (UINT64_C(1) << len) - 1 : UINT64_MAX;
    *ret_letters = letters & within;
    return !(others & within);
}
#else
#define EACH_BYTE UINT64_C(0x0101010101010101)

/* Of eight bytes of ASCII: the high bit of those from `low` to `high`. */
static uint64_t bytes_between(uint64_t bytes, unsigned low, unsigned high) {
    return (bytes + EACH_BYTE * (0x80 - low)) & ~(bytes + EACH_BYTE * (0x7f - high)) & EACH_BYTE * 0x80;
}

static bool fold_ascii(const char *from, size_t len, uint8_t *to, uint64_t *ret_letters) {
    uint64_t letters = 0, others = 0;
    for (size_t i = 0; i < len; i += 8) {
        uint64_t bytes = cnk_load_le64(from + i) & UINT64_MAX >> (len - i < 8 ? 64 - 8 * (len - i) : 0);
        const uint64_t alphabet = bytes_between(bytes | EACH_BYTE * 0x20, 'a', 'z');
        const uint64_t marks = alphabet | bytes_between(bytes, '0', '9') | bytes_between(bytes, '_', '_');
        others |= bytes | ((bytes ^ EACH_BYTE * '\033') - EACH_BYTE);
        cnk_store_le64(to + i, bytes | alphabet >> 2);
        letters |= marks * UINT64_C(0x0002040810204081) >> 56 << i;
    }
    *ret_letters = letters;
    return !(others & EACH_BYTE * 0x80);
}
#endif

/* As cnk_text_fold and cnk_word_next, but without a branch for each byte. False: as above. */
static bool split_ascii(cnk_text text, uint8_t *to, cnk_text *words, uint32_t *ret_count) {
    uint32_t begun = 0, ended = 0;
    uint64_t letters = 0;
    for (size_t at = 0; at <= text.len; at += 64) {
        const char *first = (const char *)to + at;
        const uint64_t carry = letters >> 63;
        if (!fold_ascii(text.p + at, text.len - at < 64 ? text.len - at : 64, to + at, &letters)) return false;
        const uint64_t before = letters << 1 | carry;
        for (uint64_t left = letters & ~before; left; left &= left - 1)
            words[begun++].p = first + __builtin_ctzll(left);
        for (uint64_t left = before & ~letters; left; left &= left - 1, ended++)
            words[ended].len = (size_t)(first + __builtin_ctzll(left) - words[ended].p);
    }
    *ret_count = ended;
    return true;
}

/* Lower case moves no border of a word, so the text is folded at once. */
static void add_words(reader *r, token_value *v) {
    cnk_text *terms = r->tokens->terms + v->first;
    const uint32_t room = CNK_TOKENS_TERMS_MAX - v->first;
    const uint8_t *p = r->free;
    uint32_t count = 0;
    const bool ascii = v->text.len < room && split_ascii(v->text, r->free, terms, &count);
    r->free += ascii ? v->text.len : cnk_text_fold(v->text, r->free);
    while (!ascii && count < room && cnk_word_next(&p, r->free, &terms[count])) count++;
    r->too_large |= count == room;
    if (v->kind == TOKEN_PIECE && count > 2) {
        terms[1] = terms[count - 1];
        count = 2;
    }
    v->count = count;
}

/* NULL: there is no room for it and its terms. */
static token_value *add_value(reader *r, token_kind kind, search_part part, cnk_text path, cnk_text text) {
    cnk_tokens *t = r->tokens;
    r->too_large |= t->value_count == CNK_TOKENS_VALUES_MAX || t->term_count == CNK_TOKENS_TERMS_MAX ||
                    path.len + 2 * text.len + CNK_NUMBER_TERM_MAX > (size_t)(t->bytes + CNK_TOKENS_BYTES - r->free);
    if (r->too_large) return NULL;
    token_value *v = &t->values[t->value_count++];
    *v = (token_value){.kind = kind, .part = part, .path = keep(r, path), .first = t->term_count, .count = 1};
    v->text = keep(r, text);
    return v;
}

static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text text, bool piece) {
    reader *r = CNK_CONTAINER(w, reader, walk);
    cnk_tokens *t = r->tokens;
    token_value *v = add_value(r, piece ? TOKEN_PIECE : TOKEN_TEXT, part, path, text);
    if (!v) return;
    const size_t len = cnk_number_term(text, (char *)r->free);
    if (len > 0) {
        t->terms[v->first] = (cnk_text){(const char *)r->free, len};
        r->free += len;
        if (!piece) v->kind = TOKEN_NUMBER;
    } else {
        add_words(r, v);
    }
    t->term_count += v->count;
    t->length += piece ? 0 : v->count;
    t->has_pieces |= piece;
}

static void on_empty(search_walk *w, search_part part, cnk_text path, cnk_text term) {
    reader *r = CNK_CONTAINER(w, reader, walk);
    if (add_value(r, TOKEN_EMPTY, part, path, (cnk_text){term.p + 1, term.len - 1}))
        r->tokens->terms[r->tokens->term_count++] = keep(r, term);
}

static bool goes_into(search_walk *w, search_part part, cnk_text path, cnk_text text) {
    reader *r = CNK_CONTAINER(w, reader, walk);
    (void)part, (void)path;
    if (text.len <= CNK_TOKENS_BINARY_MAX) return !r->too_large;
    r->too_large |= !cnk_text_is_plain(text);
    return false;
}

static void on_json(search_walk *w, bool begins) {
    reader *r = CNK_CONTAINER(w, reader, walk);
    cnk_tokens *t = r->tokens;
    if (begins) {
        r->values_before_json = t->value_count;
        r->terms_before_json = t->term_count;
        r->length_before_json = t->length;
    } else {
        t->value_count = r->values_before_json;
        t->term_count = r->terms_before_json;
        t->length = r->length_before_json;
    }
}

bool cnk_tokens_read(cnk_tokens *t, const cnk_record *record) {
    reader r = {
        .walk = {.value = on_value, .goes_into = goes_into, .json = on_json, .empty = on_empty, .m = &t->matcher},
        .tokens = t,
        .free = t->bytes};
    t->value_count = t->term_count = t->length = 0;
    t->has_pieces = t->matcher.met_broken = false;
    if ((int64_t)record->key_len + record->value_len + record->headers_len >= CNK_TOKENS_RECORD_MAX) return false;
    t->matcher.plain = (struct cnk_matcher_text){t->unescaped, sizeof t->unescaped};
    cnk_search_walk_key(&r.walk, record);
    cnk_search_walk_headers(&r.walk, record);
    cnk_search_walk_value(&r.walk, record);
    CNK_ASSERT(r.walk.error == 0); /* no text is longer than its record */
    t->is_broken = t->matcher.met_broken;
    return !r.too_large;
}
