/* The reader. `at` says what may come next:
 *
 *     VALUE ─► value ─► NEXT ─► , ─► VALUE (in an array)
 *     FIRST (behind { or [) ─► its end, or as behind a comma
 *     name ─► COLON ─► VALUE */
#include "platform/base/json.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/utf8.h"

void cnk_json_open(cnk_json *j, const void *p, size_t len) {
    j->p = p ? p : (const uint8_t *)"";
    j->end = j->p + len;
    j->text = (cnk_text){NULL, 0};
    j->escaped = false;
    j->depth = 0;
    j->at = CNK_JSON_AT_VALUE;
}

static cnk_json_type fail(cnk_json *j) {
    j->at = CNK_JSON_FAILED;
    return CNK_JSON_ERROR;
}

static void skip_blanks(cnk_json *j) {
    while (j->p < j->end && (*j->p == ' ' || *j->p == '\n' || *j->p == '\r' || *j->p == '\t')) j->p++;
}

static bool in_object(const cnk_json *j) {
    const unsigned i = j->depth - 1;
    return (j->objects[i / 64] >> (i % 64)) & 1;
}

static int hex(uint8_t c) {
    return c >= '0' && c <= '9' ? c - '0' : (c | 32) >= 'a' && (c | 32) <= 'f' ? (c | 32) - 'a' + 10 : -1;
}

/* The four digits behind \u, or -1. */
static int32_t hex4(const uint8_t *p, const uint8_t *end) {
    int32_t c = 0;
    if (end - p < 4) return -1;
    for (int i = 0; i < 4; i++) {
        if (hex(p[i]) < 0) return -1;
        c = c << 4 | hex(p[i]);
    }
    return c;
}

/* The next quote or backslash, or the end. It tests eight bytes at a time. */
static const uint8_t *skip_plain(const uint8_t *p, const uint8_t *end) {
    const uint64_t ones = UINT64_C(0x0101010101010101);
    for (; end - p >= 8; p += 8) {
        const uint64_t bytes = cnk_load_le64(p);
        const uint64_t found = (((bytes ^ ones * '"') - ones) | ((bytes ^ ones * '\\') - ones)) & ~bytes & ones * 0x80;
        if (found) return p + __builtin_ctzll(found) / 8;
    }
    while (p < end && *p != '"' && *p != '\\') p++;
    return p;
}

/* Behind the first quote. */
static bool read_string(cnk_json *j) {
    const uint8_t *from = j->p, *p = from;
    j->escaped = false;
    for (; (p = skip_plain(p, j->end)) < j->end && *p != '"'; p++) {
        j->escaped = true;
        if (++p == j->end || !memchr("\"\\/bfnrtu", *p, 9)) return false;
        if (*p == 'u' && hex4(p + 1, j->end) < 0) return false;
    }
    if (p >= j->end) return false;
    j->text = (cnk_text){(const char *)from, (size_t)(p - from)};
    j->p = p + 1;
    return true;
}

static const uint8_t *digits(const uint8_t *p, const uint8_t *end) {
    while (p < end && *p >= '0' && *p <= '9') p++;
    return p;
}

static bool read_number(cnk_json *j) {
    const uint8_t *from = j->p, *p = from + (*from == '-'), *to = digits(p, j->end);
    if (to == p || (*p == '0' && to > p + 1)) return false;
    p = to;
    if (p < j->end && *p == '.') {
        to = digits(p + 1, j->end);
        if (to == p + 1) return false;
        p = to;
    }
    if (p < j->end && (*p | 32) == 'e') {
        p++;
        if (p < j->end && (*p == '+' || *p == '-')) p++;
        to = digits(p, j->end);
        if (to == p) return false;
        p = to;
    }
    j->text = (cnk_text){(const char *)from, (size_t)(p - from)};
    j->p = p;
    return true;
}

static cnk_json_type word(cnk_json *j, const char *text, cnk_json_type type) {
    const size_t len = strlen(text);
    if ((size_t)(j->end - j->p) < len || memcmp(j->p, text, len) != 0) return fail(j);
    j->p += len;
    return type;
}

static cnk_json_type open_container(cnk_json *j, bool object) {
    if (j->depth == CNK_JSON_DEPTH_MAX) return fail(j);
    const uint64_t bit = UINT64_C(1) << (j->depth % 64);
    uint64_t *bits = &j->objects[j->depth / 64];
    *bits = object ? *bits | bit : *bits & ~bit;
    j->depth++;
    j->p++;
    j->at = CNK_JSON_AT_FIRST;
    return object ? CNK_JSON_OBJECT : CNK_JSON_ARRAY;
}

static cnk_json_type read_value(cnk_json *j) {
    if (j->p == j->end) return fail(j);
    j->at = CNK_JSON_AT_NEXT;
    switch (*j->p) {
    case '{': return open_container(j, true);
    case '[': return open_container(j, false);
    case '"': j->p++; return read_string(j) ? CNK_JSON_STRING : fail(j);
    case 't': return word(j, "true", CNK_JSON_TRUE);
    case 'f': return word(j, "false", CNK_JSON_FALSE);
    case 'n': return word(j, "null", CNK_JSON_NULL);
    default: return read_number(j) ? CNK_JSON_NUMBER : fail(j);
    }
}

static cnk_json_type read_name(cnk_json *j) {
    if (j->p == j->end || *j->p != '"') return fail(j);
    j->p++;
    if (!read_string(j)) return fail(j);
    j->at = CNK_JSON_AT_COLON;
    return CNK_JSON_NAME;
}

cnk_json_type cnk_json_next(cnk_json *j) {
    if (j->at == CNK_JSON_FAILED) return CNK_JSON_ERROR;
    skip_blanks(j);
    if (j->at == CNK_JSON_AT_COLON) {
        if (j->p == j->end || *j->p++ != ':') return fail(j);
        skip_blanks(j);
        return read_value(j);
    }
    if (j->at == CNK_JSON_AT_VALUE) return read_value(j);
    if (j->depth == 0) return j->p == j->end ? CNK_JSON_END : fail(j);
    const bool object = in_object(j);
    if (j->p < j->end && *j->p == (object ? '}' : ']')) {
        j->p++;
        j->depth--;
        j->at = CNK_JSON_AT_NEXT;
        return object ? CNK_JSON_OBJECT_END : CNK_JSON_ARRAY_END;
    }
    if (j->at == CNK_JSON_AT_NEXT) {
        if (j->p == j->end || *j->p++ != ',') return fail(j);
        skip_blanks(j);
    }
    return object ? read_name(j) : read_value(j);
}

size_t cnk_json_unescape(cnk_text text, uint8_t *to) {
    static const char names[] = "bfnrt", values[] = "\b\f\n\r\t";
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    uint8_t *out = to;
    while (p < end) {
        if (*p != '\\' || p + 1 == end) {
            *out++ = *p++;
            continue;
        }
        p++;
        const char *name = memchr(names, *p, sizeof names - 1);
        if (*p != 'u') {
            *out++ = name ? (uint8_t)values[name - names] : *p;
            p++;
            continue;
        }
        int32_t c = hex4(p + 1, end), low = -1;
        p += c < 0 ? 1 : 5;
        if (c >= 0xd800 && c < 0xdc00 && end - p >= 6 && p[0] == '\\' && p[1] == 'u') low = hex4(p + 2, end);
        if (low >= 0xdc00 && low < 0xe000) {
            c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
            p += 6;
        }
        out += cnk_utf8_put(c < 0 || (c >= 0xd800 && c < 0xe000) ? 0xfffd : c, out);
    }
    return (size_t)(out - to);
}

/* ---- trees -------------------------------------------------------------------------------------------------------- */

static bool keep(const cnk_json *j, cnk_arena *arena, cnk_text *ret) {
    uint8_t *to = cnk_arena_alloc(arena, j->text.len + 1);
    if (!to) return false;
    size_t len = j->text.len;
    if (j->escaped)
        len = cnk_json_unescape(j->text, to);
    else if (len)
        memcpy(to, j->text.p, len);
    to[len] = '\0';
    *ret = (cnk_text){(const char *)to, len};
    return true;
}

static int explain(const cnk_json *j, const uint8_t *begin, chronik_error *err) {
    const size_t at = begin ? (size_t)(j->p - begin) : 0;
    if (j->depth == CNK_JSON_DEPTH_MAX && j->p < j->end && (*j->p == '{' || *j->p == '['))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the JSON is nested %d levels deep at byte %zu; the limit is %d",
                         CNK_JSON_DEPTH_MAX + 1, at, CNK_JSON_DEPTH_MAX);
    size_t line = 1, column = 1;
    for (size_t i = 0; i < at; i++) {
        line += begin[i] == '\n';
        column = begin[i] == '\n' ? 1 : column + ((begin[i] & 0xc0) != 0x80);
    }
    if (line > 1 || (j->p < j->end && memchr(j->p, '\n', (size_t)(j->end - j->p))))
        return cnk_error(err, CHRONIK_EINVAL, 0, "this is not JSON near line %zu, column %zu", line, column);
    return cnk_error(err, CHRONIK_EINVAL, 0, "this is not JSON from byte %zu on", at);
}

int cnk_json_tree(const void *p, size_t len, cnk_arena *arena, chronik_error *err, const cnk_json_value **ret_value) {
    cnk_json j;
    cnk_json_value *open[CNK_JSON_DEPTH_MAX + 1], *last[CNK_JSON_DEPTH_MAX + 1], root = {0};
    cnk_text name = {NULL, 0};
    unsigned depth = 0;
    cnk_json_open(&j, p, len);
    open[0] = &root;
    last[0] = NULL;
    for (cnk_json_type type; (type = cnk_json_next(&j)) != CNK_JSON_END;) {
        if (type == CNK_JSON_ERROR) return explain(&j, p, err);
        if (type == CNK_JSON_OBJECT_END || type == CNK_JSON_ARRAY_END) {
            depth--;
            continue;
        }
        if (type == CNK_JSON_NAME) {
            if (!keep(&j, arena, &name)) return CHRONIK_ENOMEM;
            continue;
        }
        cnk_json_value *v = cnk_arena_alloc(arena, sizeof *v);
        if (!v) return CHRONIK_ENOMEM;
        *v = (cnk_json_value){.type = type, .name = name};
        name = (cnk_text){NULL, 0};
        if ((type == CNK_JSON_STRING || type == CNK_JSON_NUMBER) && !keep(&j, arena, &v->text)) return CHRONIK_ENOMEM;
        if (last[depth])
            last[depth]->next = v;
        else
            open[depth]->first = v;
        last[depth] = v;
        open[depth]->count++;
        if (type != CNK_JSON_OBJECT && type != CNK_JSON_ARRAY) continue;
        open[++depth] = v;
        last[depth] = NULL;
    }
    *ret_value = root.first;
    return 0;
}

const cnk_json_value *cnk_json_member(const cnk_json_value *object, const char *name) {
    if (!object || object->type != CNK_JSON_OBJECT) return NULL;
    for (const cnk_json_value *v = object->first; v; v = v->next)
        if (strlen(name) == v->name.len && memcmp(v->name.p, name, v->name.len) == 0) return v;
    return NULL;
}

bool cnk_json_is(const cnk_json_value *value, const char *text) {
    return value && value->type == CNK_JSON_STRING && value->text.len == strlen(text) &&
           memcmp(value->text.p, text, value->text.len) == 0;
}

/* ---- writing ------------------------------------------------------------------------------------------------------ */

void cnk_json_write(cnk_writer *to, const void *text, size_t len) {
    static const char digits_of[] = "0123456789abcdef";
    enum { CHARACTER_BYTES_MAX = 6 };
    uint8_t room[512], *out = room; /* JSON in a string has many escapes, so the writer gets larger pieces */
    *out++ = '"';
    for (const uint8_t *p = text, *end = p + len; p < end;) {
        const uint8_t *at = p, c = *p;
        if (out >= room + sizeof room - CHARACTER_BYTES_MAX) {
            cnk_write_bytes(to, room, (size_t)(out - room));
            out = room;
        }

        if (c >= 0x20 && c < 0x7f) {
            if (c == '"' || c == '\\') *out++ = '\\';
            *out++ = *p++;
        } else if (c < 0x80) {
            const char code[CHARACTER_BYTES_MAX] = {'\\', 'u', '0', '0', digits_of[c >> 4], digits_of[c & 15]};
            memcpy(out, code, sizeof code);
            out += sizeof code;
            p++;
        } else if (cnk_utf8_next(&p, end) >= 0) {
            while (at < p) *out++ = *at++;
        } else {
            out += cnk_utf8_put(0xfffd, out);
        }
    }
    *out++ = '"';
    cnk_write_bytes(to, room, (size_t)(out - room));
}
