#include "schemas/schema/walk.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/utf8.h"

bool cnk_schema_fail(cnk_schema_walk *w, const char *format, ...) {
    char place[CNK_SCHEMA_PLACE_BYTES], sentence[2 * sizeof w->err->text];
    va_list arguments;
    if (w->rc) return false;
    w->rc = CHRONIK_EINVAL;
    if (!w->err || (w->quiet && !w->is_final)) return false;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    cnk_schema_place(w, place);
    cnk_error(w->err, w->rc, 0, "%s%s%s", place, *place ? ": " : "", sentence);
    return false;
}

bool cnk_schema_exceed(cnk_schema_walk *w, int limit, const char *unit) {
    if (!w->rc) w->rc = cnk_error(w->err, CHRONIK_ETOOLARGE, 0, "the limit of %d %s is exceeded", limit, unit);
    return false;
}

bool cnk_schema_ok(cnk_schema_walk *w, int rc) {
    if (rc && !w->rc) w->rc = cnk_error(w->err, rc, 0, "%s", chronik_strerror(rc));
    return !w->rc;
}

bool cnk_schema_step(cnk_schema_walk *w, size_t steps) {
    w->steps += steps;
    return w->steps > CNK_SCHEMA_STEPS_MAX ? cnk_schema_exceed(w, CNK_SCHEMA_STEPS_MAX, "steps") : !w->rc;
}

bool cnk_schema_enter(cnk_schema_walk *w, const char *name) {
    if (!cnk_schema_step(w, 1)) return false;
    if (w->depth >= w->depth_max) return cnk_schema_exceed(w, (int)w->depth_max, "levels of nesting");
    w->path[w->depth++] = name;
    return true;
}

bool cnk_schema_enter_index(cnk_schema_walk *w, size_t index, char room[CNK_SCHEMA_INDEX_BYTES]) {
    if (!w->quiet) snprintf(room, CNK_SCHEMA_INDEX_BYTES, "%zu", index);
    return cnk_schema_enter(w, w->quiet ? NULL : room);
}

void cnk_schema_place(const cnk_schema_walk *w, char ret_place[CNK_SCHEMA_PLACE_BYTES]) {
    char *const end = ret_place + CNK_SCHEMA_PLACE_BYTES - 1, *p = end;
    *end = '\0';
    for (unsigned i = w->depth; i-- > 0 && p > ret_place;) {
        const char *name = w->path[i];
        if (!name || !*name) continue;
        if (p < end) *--p = '.';
        for (size_t n = strlen(name); n > 0 && p > ret_place;) *--p = name[--n];
    }
    while ((*p & 0xc0) == 0x80) p++;
    memmove(ret_place, p, (size_t)(end - p) + 1);
}

void *cnk_schema_alloc(cnk_schema_walk *w, size_t count, size_t size) {
    if (w->arena->total + count * size > CNK_SCHEMA_MEMORY_BYTES_MAX)
        cnk_schema_exceed(w, CNK_SCHEMA_MEMORY_BYTES_MAX, "bytes of memory");
    void *p = w->rc ? NULL : cnk_arena_alloc(w->arena, count * size);
    if (p) return memset(p, 0, count * size);
    cnk_schema_ok(w, CHRONIK_ENOMEM);
    return NULL;
}

const char *cnk_schema_copy(cnk_schema_walk *w, cnk_text text) {
    char *copy = text.len ? cnk_schema_alloc(w, text.len + 1, 1) : NULL;
    return copy ? memcpy(copy, text.p, text.len) : "";
}

const char *cnk_schema_prefix(cnk_schema_walk *w, char first, const char *name) {
    char *text = cnk_schema_alloc(w, strlen(name) + 2, 1);
    if (!text) return "";
    text[0] = first;
    memcpy(text + 1, name, strlen(name) + 1);
    return text;
}

const char *cnk_schema_join(cnk_schema_walk *w, const char *scope, const char *name) {
    const size_t at = *scope ? strlen(scope) + 1 : 0, len = strlen(name);
    if (at + len > CNK_SCHEMA_NAME_BYTES_MAX) cnk_schema_exceed(w, CNK_SCHEMA_NAME_BYTES_MAX, "bytes in a name");
    char *joined = cnk_schema_alloc(w, at + len + 1, 1);
    if (!joined) return "";
    memcpy(joined, scope, at);
    if (at) joined[at - 1] = '.';
    memcpy(joined + at, name, len);
    return joined;
}

/* Checks the text before its tree takes memory. */
static bool check_json(cnk_schema_walk *w, cnk_text text) {
    cnk_json json;
    size_t values = 0;
    cnk_json_open(&json, text.p, text.len);
    for (const uint8_t *p = json.p; p < json.end;)
        if (cnk_utf8_next(&p, json.end) < 0) return cnk_schema_fail(w, "byte %td is not UTF-8", p - json.p - 1);
    for (cnk_json_type type; text.len > CNK_SCHEMA_JSON_VALUES_MAX && (type = cnk_json_next(&json)) > CNK_JSON_END;)
        values += type != CNK_JSON_NAME && type != CNK_JSON_OBJECT_END && type != CNK_JSON_ARRAY_END;
    return values <= CNK_SCHEMA_JSON_VALUES_MAX || cnk_schema_exceed(w, CNK_SCHEMA_JSON_VALUES_MAX, "values");
}

const cnk_json_value *cnk_schema_read_json(cnk_schema_walk *w, cnk_text text) {
    const cnk_json_value *tree = NULL;
    if (w->rc || !check_json(w, text)) return NULL;
    const int rc = cnk_json_tree(text.p, text.len, w->arena, w->err, &tree);
    if (rc == CHRONIK_EINVAL) w->rc = rc;
    return cnk_schema_ok(w, rc) ? tree : NULL;
}
