#include "json.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *skip_blanks(const char *p) { return p + strspn(p, " \t\r\n"); }

static const char *string_end(const char *p) { /* at the first quote */
    for (p++; *p && *p != '"'; p++)
        if (*p == '\\' && p[1]) p++;
    return *p ? p + 1 : p;
}

const char *json_end(const char *p) {
    size_t depth = 0;
    if (*p == '"') return string_end(p);
    if (*p != '{' && *p != '[') return p + strcspn(p, ",]} \t\r\n");
    while (*p) {
        if (*p == '"') {
            p = string_end(p);
            continue;
        }
        depth += *p == '{' || *p == '[';
        depth -= *p == '}' || *p == ']';
        p++;
        if (depth == 0) break;
    }
    return p;
}

static bool check_string(const char **at) {
    const char *p = *at + 1;
    for (; *p && *p != '"'; p++) {
        if (*p != '\\') continue;
        if (p[1] == 'u' ? strspn(p + 2, "0123456789abcdefABCDEF") < 4 : !p[1] || !strchr("\"\\/bfnrt", p[1])) break;
        p++;
    }
    *at = p + (*p == '"');
    return *p == '"';
}

static bool check_scalar(const char **at) {
    static const char *const words[] = {"true", "false", "null", "NaN", "Infinity", "-Infinity"};
    const size_t len = strcspn(*at, ",]} \t\r\n");
    char *end = NULL;
    if (**at == '"') return check_string(at);
    if (len > 0 && strspn(*at, "0123456789+-.eE") == len) (void)strtod(*at, &end);
    bool valid = end == *at + len;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        valid |= strlen(words[i]) == len && memcmp(words[i], *at, len) == 0;
    if (valid) *at += len;
    return valid;
}

/* A member's name and its colon. */
static bool check_name(const char **at) {
    if (**at != '"' || !check_string(at)) return false;
    *at = skip_blanks(*at);
    if (**at != ':') return false;
    *at = skip_blanks(*at + 1);
    return true;
}

bool json_check(const char **at) {
    char closers[JSON_DEPTH_MAX];
    size_t depth = 0;
    for (;;) {
        const bool opens = **at == '{' || **at == '[';
        if (opens ? depth == JSON_DEPTH_MAX : !check_scalar(at)) return false;
        if (opens) closers[depth++] = *(*at)++ == '{' ? '}' : ']';
        for (bool separated = opens;; separated = false) { /* up to the next value */
            if (depth == 0) return true;
            *at = skip_blanks(*at);
            if (!separated && **at == ',') {
                *at = skip_blanks(*at + 1);
                separated = true;
            }
            if (**at != closers[depth - 1]) {
                if (!separated) return false;
                break;
            }
            depth--;
            ++*at;
        }
        if (closers[depth - 1] == '}' && !check_name(at)) return false;
    }
}

const char *json_member(const char *object, const char *name) {
    const size_t len = strlen(name);
    if (!object || *object != '{') return NULL;
    for (const char *p = skip_blanks(object + 1); *p == '"';) {
        const char *end = string_end(p), *value = skip_blanks(end);
        if (*value != ':') return NULL;
        value = skip_blanks(value + 1);
        if ((size_t)(end - p) == len + 2 && memcmp(p + 1, name, len) == 0) return value;
        p = skip_blanks(json_end(value));
        if (*p == ',') p = skip_blanks(p + 1);
    }
    return NULL;
}

const char *json_next_member(const char *object, const char *value, const char **ret_name) {
    if (!object || *object != '{') return NULL;
    const char *p = skip_blanks(value ? json_end(value) : object + 1);
    if (value && *p == ',') p = skip_blanks(p + 1);
    if (*p != '"') return NULL;
    const char *name = p;
    p = skip_blanks(string_end(p));
    if (*p != ':') return NULL;
    *ret_name = name;
    return skip_blanks(p + 1);
}

const char *json_next(const char *array, const char *element) {
    if (!array || *array != '[') return NULL;
    const char *p = skip_blanks(element ? json_end(element) : array + 1);
    if (element && *p == ',') p = skip_blanks(p + 1);
    return *p == ']' || *p == '\0' ? NULL : p;
}

static size_t put_utf8(unsigned c, char *to) {
    if (c < 0x80) {
        to[0] = (char)c;
        return 1;
    }
    if (c < 0x800) {
        to[0] = (char)(0xc0 | c >> 6);
        to[1] = (char)(0x80 | (c & 63));
        return 2;
    }
    if (c < 0x10000) {
        to[0] = (char)(0xe0 | c >> 12);
        to[1] = (char)(0x80 | (c >> 6 & 63));
        to[2] = (char)(0x80 | (c & 63));
        return 3;
    }
    to[0] = (char)(0xf0 | c >> 18);
    to[1] = (char)(0x80 | (c >> 12 & 63));
    to[2] = (char)(0x80 | (c >> 6 & 63));
    to[3] = (char)(0x80 | (c & 63));
    return 4;
}

/* What follows \u, and *p at its last digit; two of them make one character beyond U+FFFF. -1: there are no four digits. */
static long read_code(const char **p, const char *end) {
    unsigned high, low;
    if (end - *p < 5 || sscanf(*p + 1, "%4x", &high) != 1) return -1;
    *p += 4;
    if (high >= 0xd800 && high < 0xdc00 && end - *p >= 7 && (*p)[1] == '\\' && (*p)[2] == 'u' &&
        sscanf(*p + 3, "%4x", &low) == 1 && low >= 0xdc00 && low < 0xe000) {
        *p += 6;
        return (long)(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00));
    }
    return high >= 0xd800 && high < 0xe000 ? 0xfffd : (long)high;
}

char *json_text(const char *value, size_t *ret_len) {
    static const char letters[] = "bfnrt", meant[] = "\b\f\n\r\t";
    if (!value || *value != '"') return NULL;
    const char *end = string_end(value) - 1;
    char *text = malloc((size_t)(end - value) + 1);
    size_t len = 0;
    if (!text) return NULL;
    for (const char *p = value + 1; p < end; p++) {
        if (*p != '\\') {
            text[len++] = *p;
            continue;
        }
        const char *letter = strchr(letters, *++p);
        const long code = *p == 'u' ? read_code(&p, end) : -1;
        if (code >= 0)
            len += put_utf8((unsigned)code, text + len);
        else
            text[len++] = letter && *letter ? meant[letter - letters] : *p;
    }
    text[len] = '\0';
    *ret_len = len;
    return text;
}

static int digit_of(char c) {
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const char *at = c ? strchr(digits, c) : NULL;
    return at ? (int)(at - digits) : -1;
}

bool json_is_base64(const char *text, size_t len) {
    size_t digits = 0;
    while (digits < len && digit_of(text[digits]) >= 0) digits++;
    return digits % 4 != 1 && digits + strspn(text + digits, "=\r\n") == len;
}

size_t json_decode_base64(char *text, size_t len) {
    unsigned bits = 0, held = 0;
    size_t to = 0;
    for (size_t i = 0; i < len && digit_of(text[i]) >= 0; i++) {
        held = held << 6 | (unsigned)digit_of(text[i]);
        bits += 6;
        if (bits < 8) continue;
        bits -= 8;
        text[to++] = (char)(held >> bits);
        held &= (1u << bits) - 1;
    }
    return to;
}

char *json_bytes(const char *object, const char *name, size_t *ret_len) {
    char coded[24];
    char *text = json_text(json_member(object, name), ret_len);
    if (text) return text;
    snprintf(coded, sizeof coded, "%s_base64", name);
    text = json_text(json_member(object, coded), ret_len);
    if (text) *ret_len = json_decode_base64(text, *ret_len);
    return text;
}
