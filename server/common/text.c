#include "text.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/base/utf8.h"

char *text_from_json(const char *value, size_t *ret_len) {
    if (!value || *value != '"') return NULL;
    const size_t quoted = (size_t)(cnk_json_view_end(value) - value);
    char *text = malloc(quoted);
    if (!text) return NULL;
    *ret_len = cnk_json_unescape((cnk_text){value + 1, quoted < 2 ? 0 : quoted - 2}, (uint8_t *)text);
    text[*ret_len] = '\0';
    return text;
}

size_t text_char(const char *text, size_t left) {
    const uint8_t *from = (const uint8_t *)text, *p = from;
    return left > 0 && cnk_utf8_next(&p, from + left) >= 0 ? (size_t)(p - from) : 0;
}

size_t text_showable(const char *text, size_t left) {
    const unsigned char *p = (const unsigned char *)text;
    const size_t len = text_char(text, left);
    if (len == 0 || *p < 0x20 || *p == 0x7f || (*p == 0xc2 && p[1] < 0xa0)) return 0;
    const bool turns =
        *p == 0xe2 && ((p[1] == 0x80 && (p[2] == 0x8e || p[2] == 0x8f || (p[2] >= 0xa8 && p[2] <= 0xae))) ||
                       (p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9));
    return turns ? 0 : len;
}

void text_put_shown(FILE *to, const char *text, size_t len, bool lines) {
    for (const char *p = text, *end = text + len; p < end;) {
        const size_t n = lines && (*p == '\n' || *p == '\t') ? 1 : text_showable(p, (size_t)(end - p));
        if (n)
            fwrite(p, 1, n, to);
        else
            fprintf(to, "\\x%02x", (unsigned)(unsigned char)*p);
        p += n ? n : 1;
    }
}

void text_print(FILE *to, const char *format, ...) {
    char *text = NULL;
    va_list args;
    va_start(args, format);
    const int len = isatty(fileno(to)) ? vasprintf(&text, format, args) : vfprintf(to, format, args);
    va_end(args);
    if (len < 0 || !text) return;

    text_put_shown(to, text, (size_t)len, true);
    free(text);
}

void text_put_json(cnk_writer *to, const char *name, const char *text) {
    cnk_json_key(to, name);
    cnk_write_u8(to, '"');
    for (const unsigned char *p = (const unsigned char *)text; *p; p++)
        cnk_putf(to, *p == '"' || *p == '\\' ? "\\%c" : *p < 0x20 ? "\\u%04x" : "%c", *p);
    cnk_write_u8(to, '"');
}

char *text_take(cnk_writer *from) {
    cnk_write_u8(from, 0);
    char *text = from->error ? NULL : strdup((const char *)from->data);
    cnk_writer_free(from);
    return text;
}
