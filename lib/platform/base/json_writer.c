#include "platform/base/json_writer.h"

#include <stdarg.h>

#include "platform/base/ascii.h"
#include "platform/base/base64.h"

static inline bool needs_comma(const cnk_writer *w) {
    static const bool opens[256] = {['{'] = true, ['['] = true, [':'] = true, [','] = true, ['\n'] = true};
    return w->len > 0 && !opens[w->data[w->len - 1]];
}

static inline void separate(cnk_writer *w) {
    if (needs_comma(w)) cnk_write_u8(w, ',');
}

void cnk_json_key(cnk_writer *w, const char *name) {
    if (!name) {
        separate(w);
        return;
    }
    const size_t comma = needs_comma(w), len = strlen(name);
    uint8_t *p = cnk_write_space(w, comma + len + 3);
    if (!p) return;
    if (comma) *p++ = ',';
    *p++ = '"';
    memcpy(p, name, len + 1); /* the quote replaces the NUL */
    p[len] = '"';
    p[len + 1] = ':';
}

void cnk_json_key_text(cnk_writer *w, cnk_text name) {
    separate(w);
    cnk_json_write(w, name.p ? name.p : "", name.len);
    cnk_write_u8(w, ':');
}

void cnk_json_object(cnk_writer *w, const char *name) {
    cnk_json_key(w, name);
    cnk_write_u8(w, '{');
}

void cnk_json_array(cnk_writer *w, const char *name) {
    cnk_json_key(w, name);
    cnk_write_u8(w, '[');
}

void cnk_json_line(cnk_writer *w) {
    separate(w);
    cnk_write_u8(w, '\n');
}

void cnk_json_text(cnk_writer *w, const char *name, cnk_text text) {
    cnk_json_key(w, name);
    cnk_json_write(w, text.p ? text.p : "", text.len);
}

void cnk_json_string(cnk_writer *w, const char *name, const char *string) {
    if (string)
        cnk_json_text(w, name, cnk_text_of(string));
    else
        cnk_json_null(w, name);
}

void cnk_json_stringf(cnk_writer *w, const char *name, const char *format, ...) {
    char text[512];
    va_list args;
    va_start(args, format);
    cnk_vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cnk_json_text(w, name, cnk_text_of(text));
}

void cnk_json_base64(cnk_writer *w, const char *name, const void *p, size_t len) {
    cnk_json_key(w, name);
    cnk_write_u8(w, '"');
    cnk_base64_write(w, CNK_BASE64_STANDARD, p, len);
    cnk_write_u8(w, '"');
}

static void put_number(cnk_writer *w, const char *name, bool negative, uint64_t magnitude) {
    char room[21], *const end = room + sizeof room, *p = end;
    do *--p = (char)('0' + magnitude % 10);
    while (magnitude /= 10);
    if (negative) *--p = '-';
    cnk_json_key(w, name);
    cnk_write_bytes(w, p, (size_t)(end - p));
}

void cnk_json_int(cnk_writer *w, const char *name, int64_t number) {
    put_number(w, name, number < 0, number < 0 ? 0 - (uint64_t)number : (uint64_t)number);
}

void cnk_json_uint(cnk_writer *w, const char *name, uint64_t number) { put_number(w, name, false, number); }

void cnk_json_int_or_null(cnk_writer *w, const char *name, bool known, int64_t number) {
    if (known)
        cnk_json_int(w, name, number);
    else
        cnk_json_null(w, name);
}

void cnk_json_bool(cnk_writer *w, const char *name, bool value) { cnk_json_raw(w, name, value ? "true" : "false"); }

void cnk_json_null(cnk_writer *w, const char *name) { cnk_json_raw(w, name, "null"); }

void cnk_json_raw(cnk_writer *w, const char *name, const char *json) {
    cnk_json_key(w, name);
    cnk_write_bytes(w, json, strlen(json));
}

void cnk_json_splice(cnk_writer *w, const void *p, size_t len) {
    if (len > 0) separate(w);
    cnk_write_bytes(w, p, len);
}

void cnk_json_message(cnk_writer *w, const char *name, const char *string) {
    cnk_json_object(w, NULL);
    cnk_json_string(w, name, string);
    cnk_json_finish(w);
}
