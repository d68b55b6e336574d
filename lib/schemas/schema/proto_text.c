#include "schemas/schema/proto_text.h"

#include <math.h>
#include <stdio.h>

#include "platform/base/utf8.h"
#include "schemas/schema/scalar.h"

/* ---- tokens ------------------------------------------------------------------------------------------------------- */

static bool is_digit(char c) { return c >= '0' && c <= '9'; }
static bool is_letter(char c) { return c == '_' || ((c | 32) >= 'a' && (c | 32) <= 'z'); }

bool cnk_proto_is_word(const char *text) {
    if (!is_letter(*text)) return false;
    while (is_letter(*text) || is_digit(*text)) text++;
    return !*text;
}

static bool looking_at(const cnk_proto_lexer *l, const char *two) {
    return l->end - l->p >= 2 && l->p[0] == two[0] && l->p[1] == two[1];
}

static void skip_blanks(cnk_proto_lexer *l) {
    while (l->p < l->end) {
        if (looking_at(l, "//")) {
            while (l->p < l->end && *l->p != '\n') l->p++;
        } else if (looking_at(l, "/*")) {
            for (l->p += 2; l->p < l->end && !looking_at(l, "*/"); l->p++) l->line += *l->p == '\n';
            if (l->p == l->end) cnk_schema_fail(l->w, "line %u: the comment does not end", l->line);
            l->p += l->p < l->end ? 2 : 0;
        } else if (*l->p == ' ' || (*l->p >= '\t' && *l->p <= '\r')) {
            l->line += *l->p++ == '\n';
        } else {
            return;
        }
    }
}

static const char *token_end(cnk_proto_lexer *l) {
    const char first = *l->p, *p = l->p + 1;
    if (is_letter(first)) {
        while (p < l->end && (is_letter(*p) || is_digit(*p))) p++;
    } else if (is_digit(first) || (first == '.' && p < l->end && is_digit(*p))) {
        while (p < l->end &&
               (is_letter(*p) || is_digit(*p) || *p == '.' || ((*p == '-' || *p == '+') && (p[-1] | 32) == 'e')))
            p++;
    } else if (first == '"' || first == '\'') {
        while (p < l->end && *p != first && *p != '\n') p += *p == '\\' && p + 1 < l->end ? 2 : 1;
        if (p < l->end && *p == first) return p + 1;
        cnk_schema_fail(l->w, "line %u: the string does not end", l->line);
    }
    return p;
}

static void advance(cnk_proto_lexer *l) {
    const char *before = l->p;
    skip_blanks(l);
    const char *start = l->p;
    if (start < l->end) l->p = token_end(l);
    if (!cnk_schema_step(l->w, (size_t)(l->p - before))) start = l->p = l->end;
    l->token = (cnk_text){start, (size_t)(l->p - start)};
}

cnk_proto_lexer cnk_proto_lexer_of(cnk_schema_walk *w, cnk_text text) {
    cnk_proto_lexer l = {.w = w, .p = text.p, .end = text.p + text.len, .line = 1};
    if (text.len >= 3 && memcmp(text.p, "\xef\xbb\xbf", 3) == 0) l.p += 3;
    advance(&l);
    return l;
}

static char peek(const cnk_proto_lexer *l) { return (char)(l->token.len && !l->w->rc ? l->token.p[0] : 0); }
bool cnk_proto_at(const cnk_proto_lexer *l, const char *token) {
    return peek(l) == token[0] && cnk_text_is(l->token, token);
}
bool cnk_proto_at_string(const cnk_proto_lexer *l) { return peek(l) == '"' || peek(l) == '\''; }
bool cnk_proto_at_word(const cnk_proto_lexer *l) { return is_letter(peek(l)); }

bool cnk_proto_accept(cnk_proto_lexer *l, const char *token) {
    if (!cnk_proto_at(l, token)) return false;
    advance(l);
    return true;
}

void cnk_proto_unexpected(cnk_proto_lexer *l, const char *wanted) {
    const cnk_text found = l->token.len ? l->token : cnk_text_of("the end");
    cnk_schema_fail(l->w, "line %u: expected %s but found %.*s", l->line, wanted, found.len < 40 ? (int)found.len : 40,
                    found.p);
}

void cnk_proto_expect(cnk_proto_lexer *l, const char *token) {
    if (!cnk_proto_accept(l, token)) cnk_proto_unexpected(l, token);
}

bool cnk_proto_before(cnk_proto_lexer *l, const char *closing) {
    while (cnk_proto_accept(l, ";")) continue;
    if (cnk_proto_accept(l, closing)) return false;
    if (!l->token.len) cnk_proto_unexpected(l, closing);
    return !l->w->rc;
}

/* Takes the token, and a sign that has stood before it. */
static const char *take_token(cnk_proto_lexer *l, const char *sign) {
    const size_t at = strlen(sign);
    if (l->token.len > CNK_SCHEMA_NAME_BYTES_MAX) cnk_schema_exceed(l->w, CNK_SCHEMA_NAME_BYTES_MAX, "bytes in a name");
    char *text = cnk_schema_alloc(l->w, at + l->token.len + 1, 1);
    if (!text) return "";
    memcpy(text, sign, at);
    memcpy(text + at, l->token.p, l->token.len);
    advance(l);
    return text;
}

static const char *take_word(cnk_proto_lexer *l, const char *sign) {
    if (!is_letter(peek(l))) cnk_proto_unexpected(l, "a name");
    return take_token(l, sign);
}

const char *cnk_proto_take_word(cnk_proto_lexer *l) { return take_word(l, ""); }

const char *cnk_proto_take_name(cnk_proto_lexer *l) {
    const char *name = take_word(l, cnk_proto_accept(l, ".") ? "." : "");
    while (cnk_proto_accept(l, ".")) name = cnk_schema_join(l->w, name, take_word(l, ""));
    return name;
}

int32_t cnk_proto_take_integer(cnk_proto_lexer *l) {
    const bool negative = cnk_proto_accept(l, "-");
    uint64_t value = 0;
    if (!cnk_schema_read_integer(l->token, 0, 32, false, &value) || value > (uint64_t)INT32_MAX + negative)
        cnk_proto_unexpected(l, "an integer of 32 bits");
    advance(l);
    return (int32_t)(negative ? 0 - value : value);
}

/* ---- strings ------------------------------------------------------------------------------------------------------ */

static const char escape_letters[] = "nrt\"\\'abfv?", escape_values[] = "\n\r\t\"\\'\a\b\f\v?";

/* Returns -1 for too few digits. The closing quote ends the loop. */
static int64_t read_digits(const char **p, unsigned base, int least, int most) {
    int64_t value = 0;
    int count = 0;
    for (; count < most && cnk_schema_digit(**p) < base; count++) value = value * base + cnk_schema_digit(*(*p)++);
    return count < least ? -1 : value;
}

static size_t unescape_character(const char **p, int digits, uint8_t *to) {
    int64_t c = read_digits(p, 16, digits, digits);
    if (c >= 0xd800 && c < 0xdc00 && (*p)[0] == '\\' && (*p)[1] == 'u') {
        *p += 2;
        const int64_t low = read_digits(p, 16, 4, 4);
        c = low >= 0xdc00 && low < 0xe000 ? 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00) : -1;
    }
    return c < 0 || c > 0x10ffff ? 0 : cnk_utf8_put((int32_t)c, to);
}

/* Reads the text behind a backslash, and returns the number of bytes written; 0 for a mistake. */
static size_t unescape(const char **p, uint8_t *to) {
    const char c = **p, *letter = memchr(escape_letters, c, sizeof escape_letters - 1);
    int64_t byte = -1;
    *p += !is_digit(c);
    if (c == 'u' || c == 'U') return unescape_character(p, c == 'u' ? 4 : 8, to);
    if (letter) byte = escape_values[letter - escape_letters];
    if (is_digit(c)) byte = read_digits(p, 8, 1, 3);
    if (c == 'x' || c == 'X') byte = read_digits(p, 16, 1, 2);
    *to = (uint8_t)byte;
    return byte >= 0;
}

/* Adjacent strings are joined. */
cnk_text cnk_proto_take_string(cnk_proto_lexer *l) {
    size_t room = 0, len = 0;
    for (cnk_proto_lexer ahead = *l; cnk_proto_at_string(&ahead); advance(&ahead)) room += ahead.token.len;
    if (!room) cnk_proto_unexpected(l, "a string");
    uint8_t *text = cnk_schema_alloc(l->w, room, 1);
    for (; text && cnk_proto_at_string(l); advance(l)) {
        for (const char *p = l->token.p + 1; p < l->p - 1;) {
            text[len] = (uint8_t)*p++;
            const size_t added = text[len] == '\\' ? unescape(&p, text + len) : 1;
            if (!added) cnk_proto_unexpected(l, "valid escapes");
            len += added;
        }
    }
    return l->w->rc ? cnk_text_of("") : (cnk_text){(const char *)text, len};
}

const char *cnk_proto_escape(cnk_schema_walk *w, cnk_text text, bool utf8) {
    cnk_reader r = cnk_reader_of(text.p, text.len);
    char *escaped = cnk_schema_alloc(w, 4 * text.len + 1, 1), *to = escaped;
    while (escaped && r.p < r.end) {
        const uint8_t *at = r.p;
        const int32_t c = utf8 ? cnk_utf8_next(&r.p, r.end) : *r.p++;
        const char *value = memchr(escape_values, *at, utf8 ? 5 : 6);
        if (value)
            to += snprintf(to, 3, "\\%c", escape_letters[value - escape_values]);
        else if (c < ' ' || c == 0x7f || (c > 0x7f && !utf8))
            to += snprintf(to, 5, "\\%03o", *at);
        else
            while (at < r.p) *to++ = (char)*at++;
    }
    return escaped ? escaped : "";
}

/* ---- constants ---------------------------------------------------------------------------------------------------- */

void cnk_proto_take_constant(cnk_proto_lexer *l, cnk_proto_option *option) {
    option->quoted = cnk_proto_at_string(l);
    if (option->quoted) {
        option->text = cnk_proto_take_string(l);
        return;
    }
    const bool negative = !cnk_proto_accept(l, "+") && cnk_proto_accept(l, "-");
    if (!is_letter(peek(l)) && !is_digit(peek(l)) && (peek(l) != '.' || l->token.len == 1))
        cnk_proto_unexpected(l, "a value");
    option->text = cnk_text_of(take_token(l, negative ? "-" : ""));
}

static bool read_real(cnk_text text, bool single, uint64_t *ret_bits) {
    double real = 0;
    uint64_t integer;
    if (cnk_schema_name_in(text, "nan -nan NaN"))
        real = NAN;
    else if (cnk_schema_name_in(text, "inf -inf infinity -infinity Infinity -Infinity"))
        real = text.p[0] == '-' ? -INFINITY : INFINITY;
    else if (cnk_schema_read_integer(text, 0, 64, true, &integer) && integer)
        real = (double)(int64_t)integer;
    else if (!text.len || !cnk_schema_read_real((cnk_text){text.p, text.len - (text.p[text.len - 1] == 'f')}, &real))
        return false;
    *ret_bits = cnk_schema_real_bits(real, single);
    return true;
}

void cnk_proto_read_constant(cnk_schema_walk *w, cnk_proto_option *option, int type) {
    const cnk_proto_type *t = &cnk_proto_types[type];
    bool valid = true;
    if (type == CNK_PROTO_BOOL) {
        option->value = cnk_schema_name_in(option->text, "true True t 1");
        valid = option->value || cnk_schema_name_in(option->text, "false False f 0");
    } else if (t->bits) {
        valid = cnk_schema_read_integer(option->text, 0, t->bits, t->is_signed, &option->value);
    } else if (cnk_proto_is_number(type)) {
        valid = read_real(option->text, type == CNK_PROTO_FLOAT, &option->value);
    }
    if (!valid || option->quoted == cnk_proto_is_number(type))
        cnk_schema_fail(w, "the option %s needs a value of the type %s", option->name, t->name);
    if (cnk_proto_is_number(type)) option->text = cnk_proto_spell_number(w, type, option->value);
}

cnk_text cnk_proto_spell_number(cnk_schema_walk *w, int type, uint64_t value) {
    char text[CNK_SCHEMA_REAL_BYTES];
    if (type == CNK_PROTO_BOOL) return cnk_text_of(value ? "true" : "false");
    if (cnk_proto_types[type].is_signed)
        snprintf(text, sizeof text, "%lld", (long long)value);
    else if (cnk_proto_types[type].bits)
        snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    else
        cnk_schema_spell_real(value, type == CNK_PROTO_FLOAT, text);
    return cnk_text_of(cnk_schema_copy(w, cnk_text_of(text)));
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

static void take_value(cnk_proto_lexer *l, cnk_proto_option *option);

/* Takes one field in Protobuf's text format. */
static void take_field(cnk_proto_lexer *l, cnk_proto_options *fields) {
    const bool extension = cnk_proto_accept(l, "[");
    const char *name = extension ? cnk_proto_take_name(l) : cnk_proto_take_word(l);
    if (extension) cnk_proto_expect(l, "]");
    cnk_proto_accept(l, ":");
    if (cnk_proto_accept(l, "[")) {
        for (; cnk_proto_before(l, "]"); cnk_proto_accept(l, ","))
            take_value(l, cnk_proto_add_option(l->w, fields, name, extension));
    } else {
        take_value(l, cnk_proto_add_option(l->w, fields, name, extension));
    }
}

static void take_value(cnk_proto_lexer *l, cnk_proto_option *option) {
    const char *closing = cnk_proto_accept(l, "{") ? "}" : cnk_proto_accept(l, "<") ? ">" : NULL;
    if (!option) return;
    if (!closing) cnk_proto_take_constant(l, option);
    if (!closing || !cnk_schema_enter(l->w, NULL)) return;
    for (; cnk_proto_before(l, closing); cnk_proto_accept(l, ",")) take_field(l, &option->fields);
    cnk_schema_leave(l->w);
}

/* a.b = 1 becomes a = { b: 1 }. */
void cnk_proto_take_option(cnk_proto_lexer *l, cnk_proto_options *options) {
    const bool extension = cnk_proto_accept(l, "(");
    const char *name = extension ? cnk_proto_take_name(l) : cnk_proto_take_word(l);
    cnk_proto_option *option = cnk_proto_add_option(l->w, options, name, extension);
    if (extension) cnk_proto_expect(l, ")");
    if (!cnk_proto_accept(l, ".")) {
        cnk_proto_expect(l, "=");
        take_value(l, option);
    } else if (cnk_schema_enter(l->w, NULL)) {
        cnk_proto_take_option(l, &option->fields);
        cnk_schema_leave(l->w);
    }
}
