/* Recursive descent. Each skip_ and read_ function returns the place behind its part, or NULL if the bytes are not JSON. */
#include "sql/engine/fields.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "search/match/text.h"

#define INLINE static inline __attribute__((always_inline))

enum { NEWS_BYTES_MAX = 64 << 10 };

static const sql_field root = {.path = {"", 0}, .has_members = true};

INLINE size_t bucket_of(size_t path_len, char last) { return (path_len * 37 + (uint8_t)last) % SQL_FIELD_BUCKETS; }

INLINE sql_field *member_of(const sql_fields *f, const sql_field *object, cnk_text name) {
    const size_t begin = object == &root ? 0 : object->path.len + 1;
    sql_field *field = f->buckets[bucket_of(begin + name.len, (char)(name.len ? name.p[name.len - 1] : '.'))];
    for (; field; field = field->next_in_bucket)
        if (field->path.len == begin + name.len && memcmp(field->path.p + begin, name.p, name.len) == 0 &&
            (begin == 0 || (field->path.p[begin - 1] == '.' && memcmp(field->path.p, object->path.p, begin - 1) == 0)))
            break;
    return field;
}

sql_field *cnk_sql_fields_want(sql_fields *f, cnk_text path, cnk_sql_value *value) {
    sql_field *field = NULL;
    for (size_t len = 1; len <= path.len; len++) {
        if (len < path.len && path.p[len] != '.') continue;
        field = member_of(f, &root, (cnk_text){path.p, len});
        if (!field) {
            sql_field **bucket = &f->buckets[bucket_of(len, path.p[len - 1])];
            field = cnk_sql_pool_take(NULL, &f->pool, sizeof *field);
            if (!field) return NULL;
            *field = (sql_field){.path = {path.p, len}, .next = f->first, .next_in_bucket = *bucket};
            f->first = *bucket = field;
        }
        if (len < path.len)
            field->has_members = true;
        else if (value)
            field->value = value;
    }
    return field;
}

INLINE const uint8_t *skip_blanks(const uint8_t *p, const uint8_t *end) {
    while (p < end && __builtin_expect(*p <= ' ', 0) && cnk_is_blank(*p)) p++;
    return p;
}

INLINE const uint8_t *find_quote_or_escape(const uint8_t *p, const uint8_t *end) {
#ifdef __SSE2__
    for (; end - p >= 16; p += 16) {
        const __m128i bytes = _mm_loadu_si128((const void *)p);
        const int hits = _mm_movemask_epi8(
            _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')), _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'))));
        if (hits) return p + (unsigned)__builtin_ctz((unsigned)hits);
    }
#endif
    for (const uint64_t ones = UINT64_C(0x0101010101010101); end - p >= 8; p += 8) {
        const uint64_t quotes = cnk_load_le64(p) ^ ones * '"', escapes = cnk_load_le64(p) ^ ones * '\\';
        const uint64_t hits = (((quotes - ones) & ~quotes) | ((escapes - ones) & ~escapes)) & ones * 0x80;
        if (hits) return p + __builtin_ctzll(hits) / 8;
    }
    while (p < end && *p != '"' && *p != '\\') p++;
    return p;
}

static const uint8_t *skip_escaped_rest(const uint8_t *p, const uint8_t *end) {
    for (; p < end && *p == '\\'; p = find_quote_or_escape(p + 2, end)) {
        if (end - p < 2 || !memchr("\"\\/bfnrtu", p[1], 9)) return NULL;
        for (int i = 2; p[1] == 'u' && i < 6; i++)
            if (end - p <= i || !memchr("0123456789abcdefABCDEF", p[i], 22)) return NULL;
    }
    return p < end ? p + 1 : NULL;
}

INLINE const uint8_t *skip_string(const uint8_t *p, const uint8_t *end, bool *escaped) {
    p = find_quote_or_escape(p + 1, end);
    if (__builtin_expect(p < end && *p == '"', 1)) return p + 1;
    *escaped = true;
    return skip_escaped_rest(p, end);
}

INLINE const uint8_t *skip_digits(const uint8_t *from, const uint8_t *end) {
    const uint8_t *p = from;
    if (end - p >= 8) { /* without a branch for each digit */
        const uint64_t ones = UINT64_C(0x0101010101010101), values = cnk_load_le64(p) ^ ones * '0';
        const uint64_t others = ((values + ones * (128 - 10)) | values) & ones * 128;
        if (others) return others & 128 ? NULL : p + (unsigned)__builtin_ctzll(others) / 8;
        p += 8;
    }
    while (p < end && *p >= '0' && *p <= '9') p++;
    return p > from ? p : NULL;
}

INLINE const uint8_t *skip_number(const uint8_t *p, const uint8_t *end) {
    if (*p == '-') p++;
    p = p < end && *p == '0' ? p + 1 : skip_digits(p, end);
    if (p && p < end && *p == '.') p = skip_digits(p + 1, end);
    if (p && p < end && (*p | 32) == 'e') p = skip_digits(p + 1 + (end - p > 1 && (p[1] == '+' || p[1] == '-')), end);
    return p;
}

INLINE const uint8_t *skip_word(const uint8_t *p, const uint8_t *end, const char *word) {
    return (size_t)(end - p) >= strlen(word) && memcmp(p, word, strlen(word)) == 0 ? p + strlen(word) : NULL;
}

/* The first text makes room for all later ones, so none moves. */
static cnk_text unescape(sql_fields *f, cnk_text text) {
    sql_buffer *to = &f->unescaped;
    if (to->len == 0 && !cnk_sql_buffer_reserve(NULL, to, (size_t)((const char *)f->end - text.p))) {
        f->no_memory = true;
        return text;
    }
    const cnk_text plain = {(const char *)to->p + to->len, cnk_json_unescape(text, to->p + to->len)};
    to->len += plain.len;
    return plain;
}

INLINE cnk_text string_of(sql_fields *f, const uint8_t *begin, const uint8_t *end, bool escaped) {
    const cnk_text text = {(const char *)begin + 1, (size_t)(end - begin) - 2};
    return escaped ? unescape(f, text) : text;
}

INLINE void note_fraction(sql_field *field, cnk_text json) {
    field->fraction = json;
    field->was_rounded |= json.len > SQL_DOUBLE_DIGITS && cnk_sql_is_too_long(json);
}

static void keep(sql_fields *f, sql_field *field, const uint8_t *begin, const uint8_t *end, bool escaped) {
    if (!field->value || field->found) return;
    field->found = true;
    cnk_sql_value *v = field->value;
    const cnk_text json = {(const char *)begin, (size_t)(end - begin)};
    if (*begin == '"') {
        *v = (cnk_sql_value){.type = CNK_SQL_TEXT, .text = string_of(f, begin, end, escaped)};
    } else if (*begin <= '9') {
        const bool is_long = f->is_exact && json.len > SQL_DOUBLE_DIGITS && cnk_sql_is_too_long(json);
        *v = (cnk_sql_value){.type = CNK_SQL_BLOB, .text = json};
        if (is_long && cnk_sql_is_long_fraction(v)) return;

        *v = cnk_sql_value_of_number(json);
        if (v->type == CNK_SQL_TEXT && f->is_typed) v->type = CNK_SQL_BLOB;
        if (v->type == CNK_SQL_REAL && f->is_typed) note_fraction(field, json);
    } else if (*begin != 'n' && f->is_typed) {
        *v = (cnk_sql_value){.type = CNK_SQL_BLOB, .text = json};
    } else if (*begin != 'n') {
        *v = *begin == 't' || *begin == 'f' ? cnk_sql_integer(*begin == 't') : cnk_sql_text(json.p, json.len);
    }
}

static const uint8_t *read_object(sql_fields *f, const uint8_t *p, const sql_field *object, unsigned depth);
static const uint8_t *skip_array(sql_fields *f, const uint8_t *p, unsigned depth);

/* With the blanks around it. `field` may be NULL. */
INLINE const uint8_t *read_value(sql_fields *f, const uint8_t *p, const uint8_t *end, sql_field *field,
                                 unsigned depth) {
    const uint8_t *begin = p = skip_blanks(p, end);
    bool escaped = false;
    if (p == end) return NULL;
    if (*p == '"')
        p = skip_string(p, end, &escaped);
    else if (*p <= '9')
        p = skip_number(p, end);
    else if (*p == '{')
        p = read_object(f, p, depth == 0 ? &root : field && field->has_members ? field : NULL, depth + 1);
    else if (*p == '[')
        p = skip_array(f, p, depth + 1);
    else
        p = *p == 't' ? skip_word(p, end, "true") : *p == 'f' ? skip_word(p, end, "false") : skip_word(p, end, "null");
    if (!p) return NULL;
    if (field) keep(f, field, begin, p, escaped);
    return skip_blanks(p, end);
}

static const uint8_t *skip_array(sql_fields *f, const uint8_t *p, unsigned depth) {
    const uint8_t *end = f->end, *first = skip_blanks(p + 1, end);
    if (depth > CNK_JSON_DEPTH_MAX) return NULL;
    if (first < end && *first == ']') return first + 1;
    do {
        p = read_value(f, p + 1, end, NULL, depth);
        if (!p || p == end) return NULL;
    } while (*p == ',');
    return *p == ']' ? p + 1 : NULL;
}

INLINE bool is_right(const sql_guess *g, const uint8_t *p, const uint8_t *end, const sql_field *object) {
    return __builtin_expect(
        end - p >= SQL_GUESS_BYTES && g->len && g->object == object &&
            !(((cnk_load_le64(p) ^ g->bytes[0]) & g->mask[0]) | ((cnk_load_le64(p + 8) ^ g->bytes[1]) & g->mask[1])),
        1);
}

static void note_name(sql_fields *f, const sql_field *field, cnk_text name, bool is_nested) {
    sql_buffer *news = &f->news;
    const cnk_text path = field ? field->path : name;
    if ((field ? field->is_known : is_nested) || !f->is_news(f->arg, path, is_nested)) return;
    if (news->len > NEWS_BYTES_MAX || memchr(path.p, 0, path.len)) return;
    for (size_t at = 0, len; at < news->len; at += len + 2) {
        len = strlen((const char *)news->p + at + 1);
        if (cnk_text_equal(path, (cnk_text){(const char *)news->p + at + 1, len})) return;
    }
    if (!cnk_sql_buffer_reserve(NULL, news, path.len + 2)) {
        f->no_memory = true;
        return;
    }
    news->p[news->len] = is_nested ? 'n' : 't';
    *(char *)cnk_mempcpy(news->p + news->len + 1, path.p, path.len) = '\0';
    news->len += path.len + 2;
}

/* With its colon. Each name comes here at least the first time that it is met. */
__attribute__((noinline)) static const uint8_t *read_name(sql_fields *f, const uint8_t *begin, const sql_field *object,
                                                          sql_guess *guess) {
    static const uint64_t ones_then_zeros[4] = {UINT64_MAX, UINT64_MAX};
    const uint8_t *end = f->end, *name = skip_blanks(begin, end);
    bool escaped = false;
    const uint8_t *p = name < end && *name == '"' ? skip_string(name, end, &escaped) : NULL;
    if (!p) return NULL;
    guess->len = 0;
    guess->object = object;
    guess->field = NULL;
    if (object) {
        const cnk_text text = string_of(f, name, p, escaped);
        guess->field = member_of(f, object, text);
        if (f->is_news) note_name(f, guess->field, text, object != &root);
    }
    p = skip_blanks(p, end);
    if (p == end || *p++ != ':') return NULL;
    if (escaped || p - begin > SQL_GUESS_BYTES || end - begin < SQL_GUESS_BYTES) return p;
    guess->len = (size_t)(p - begin);
    memcpy(guess->bytes, begin, SQL_GUESS_BYTES);
    memcpy(guess->mask, (const uint8_t *)ones_then_zeros + SQL_GUESS_BYTES - guess->len, SQL_GUESS_BYTES);
    return p;
}

static const uint8_t *read_object(sql_fields *f, const uint8_t *p, const sql_field *object, unsigned depth) {
    const uint8_t *end = f->end, *first = skip_blanks(p + 1, end);
    if (depth > CNK_JSON_DEPTH_MAX) return NULL;
    if (first < end && *first == '}') return first + 1;
    do {
        sql_guess *guess = &f->guesses[f->names++ % SQL_GUESSES];
        p = is_right(guess, p + 1, end, object) ? p + 1 + guess->len : read_name(f, p + 1, object, guess);
        if (p) p = read_value(f, p, end, guess->field, depth);
        if (!p || p == end) return NULL;
    } while (*p == ',');
    return *p == '}' ? p + 1 : NULL;
}

static void clear(sql_fields *f) {
    f->unescaped.len = f->names = 0;
    for (sql_field *field = f->first; field; field = field->next) {
        field->found = field->was_rounded = false;
        if (field->value) field->value->type = CNK_SQL_NULL;
    }
}

/* A guessed name is not noted again. */
void cnk_sql_fields_forget(sql_fields *f, size_t news_len) {
    if (f->news.len <= news_len) return;

    f->news.len = news_len;
    memset(f->guesses, 0, sizeof f->guesses);
}

int cnk_sql_fields_read(sql_fields *f, cnk_text bytes) {
    clear(f);
    if (!bytes.p) return 0;
    bytes = cnk_sql_behind_schema(bytes);
    f->end = (const uint8_t *)bytes.p + bytes.len;
    f->no_memory = false;
    const size_t news_len = f->news.len;
    const bool is_json = read_value(f, (const uint8_t *)bytes.p, f->end, NULL, 0) == f->end;
    if (!is_json) clear(f);
    if (!is_json) cnk_sql_fields_forget(f, news_len);
    return f->no_memory ? CHRONIK_ENOMEM : is_json;
}

bool cnk_sql_fields_may_name(cnk_text bytes, cnk_text name) {
    const char *p = bytes.p;
    size_t at = 0;
    if (bytes.len < name.len + 2) return false;
    if (memchr(p, '\\', bytes.len)) return true;
    const size_t places = bytes.len - name.len - 1;
#ifdef __SSE2__
    for (const __m128i quote = _mm_set1_epi8('"'), first = _mm_set1_epi8(name.p[0]); at + 16 <= places; at += 16) {
        const __m128i begins = _mm_cmpeq_epi8(_mm_loadu_si128((const void *)(p + at + 1)), first);
        const __m128i ends = _mm_cmpeq_epi8(_mm_loadu_si128((const void *)(p + at + 1 + name.len)), quote);
        for (unsigned hits = (unsigned)_mm_movemask_epi8(_mm_and_si128(begins, ends)); hits; hits &= hits - 1) {
            const char *hit = p + at + __builtin_ctz(hits);
            if (*hit == '"' && memcmp(hit + 1, name.p, name.len) == 0) return true;
        }
    }
#endif
    for (; at < places; at++)
        if (p[at] == '"' && p[at + 1 + name.len] == '"' && memcmp(p + at + 1, name.p, name.len) == 0) return true;
    return false;
}

void cnk_sql_fields_free(sql_fields *f) {
    cnk_sql_pool_free(NULL, &f->pool);
    cnk_sql_buffer_free(NULL, &f->unescaped);
    cnk_sql_buffer_free(NULL, &f->news);
}
