#include "schema/check.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/put.h"

enum { VISIT_STEPS = 20 }; /* a pair also takes memory */

bool cnk_schema_first_visit(cnk_schema_checker *c, const void *reader, const void *writer) {
    const void *pair[] = {reader, writer};
    if (cnk_map_get_bytes(&c->seen, pair, sizeof pair) || !cnk_schema_step(&c->walk, VISIT_STEPS)) return false;
    void *key = cnk_schema_alloc(&c->walk, 1, sizeof pair);
    return key &&
           cnk_schema_ok(&c->walk, cnk_map_put_bytes(&c->seen, memcpy(key, pair, sizeof pair), sizeof pair, key));
}

void cnk_schema_reason(cnk_schema_checker *c, const char *kind, const char *format, ...) {
    char place[CNK_SCHEMA_PLACE_BYTES], sentence[300];
    va_list arguments;
    if (c->count == CNK_SCHEMA_REASONS_MAX) return;
    c->count++;
    if (!c->reasons) return;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    cnk_schema_place(&c->walk, place);
    const size_t start = c->reasons->len;
    cnk_putf(c->reasons, "%s at %s: %s", kind, *place ? place : "the root", sentence);
    for (size_t i = start; i < c->reasons->len; i++)
        if (c->reasons->data[i] < ' ') c->reasons->data[i] = ' ';
    cnk_put(c->reasons, "\n");
}
