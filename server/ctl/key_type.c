#include "key_type.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "options.h"
#include "print.h"

enum { NUMBER_BYTES = 24 };

const char *const ctl_key_type_names[CTL_KEY_TYPES] = {"text", "long", "int", "hex"};

ctl_key_type ctl_key_type_of(const ctl *c) {
    const char *name = ctl_value(c, CTL_KEY_TYPE);
    if (!name) return CTL_KEY_TEXT;
    for (int i = 0; i < CTL_KEY_TYPES; i++)
        if (strcmp(name, ctl_key_type_names[i]) == 0) return (ctl_key_type)i;
    ctl_die(CTL_USAGE, "--key-type takes long, int, hex or text, and not '%s'", name);
}

static size_t width_of(ctl_key_type type) { return type == CTL_KEY_LONG ? sizeof(int64_t) : sizeof(int32_t); }

cnk_text ctl_key_to_text(ctl_key_type type, cnk_text bytes) {
    static char *text;
    if (type == CTL_KEY_TEXT || !bytes.p) return bytes;
    if (type != CTL_KEY_HEX && bytes.len != width_of(type)) return (cnk_text){NULL, 0};
    free(text);
    text = ctl_alloc(2 * bytes.len + NUMBER_BYTES, 1);
    if (type == CTL_KEY_HEX) {
        for (size_t i = 0; i < bytes.len; i++) snprintf(text + 2 * i, 3, "%02x", (unsigned char)bytes.p[i]);
    } else {
        uint64_t bits = 0;
        for (size_t i = 0; i < bytes.len; i++) bits = bits << 8 | (unsigned char)bytes.p[i];
        snprintf(text, NUMBER_BYTES, "%" PRId64, type == CTL_KEY_LONG ? (int64_t)bits : (int32_t)bits);
    }
    return cnk_text_of(text);
}

/* The next two convert in place. */
static cnk_text from_hex(char *text, size_t len) {
    if (len % 2 || strspn(text, "0123456789abcdefABCDEF") != len) return (cnk_text){NULL, 0};
    for (size_t i = 0; i < len; i += 2) text[i / 2] = (char)strtol((char[]){text[i], text[i + 1], '\0'}, NULL, 16);
    return (cnk_text){text, len / 2};
}

static cnk_text from_number(char *text, size_t len, size_t width) {
    char *end;
    errno = 0;
    const int64_t n = strtoll(text, &end, 10);
    if (errno || len == 0 || end != text + len || (width < sizeof n && n != (int32_t)n)) return (cnk_text){NULL, 0};
    for (size_t i = 0; i < width; i++) text[i] = (char)((uint64_t)n >> 8 * (width - 1 - i));
    return (cnk_text){text, width};
}

cnk_text ctl_key_from_text(ctl_key_type type, cnk_text text) {
    static char *copy;
    if (type == CTL_KEY_TEXT || !text.p) return text;
    free(copy);
    copy = memcpy(ctl_alloc(text.len + NUMBER_BYTES, 1), text.p, text.len);
    return type == CTL_KEY_HEX ? from_hex(copy, text.len) : from_number(copy, text.len, width_of(type));
}
