/* The regular expressions and the formats of JSON Schema. */
#ifndef CNK_SCHEMA_JSON_PATTERN_H
#define CNK_SCHEMA_JSON_PATTERN_H

#include "platform/base/regex.h"
#include "schemas/schema/walk.h"

enum { CNK_JSON_PATTERN_PARTS_MAX = 9 };

/* The lookaheads behind a leading ^, and then the rest. Each part must hold. */
typedef struct cnk_json_pattern {
    const char *obstacle; /* why it cannot be checked; NULL: it can */
    size_t count;
    cnk_regex *parts[CNK_JSON_PATTERN_PARTS_MAX];
    bool is_negated[CNK_JSON_PATTERN_PARTS_MAX];
} cnk_json_pattern;

/* Compiles an expression of ECMA-262, or with `is_format` the expression of a defined format. NULL: no memory. */
cnk_json_pattern *cnk_json_pattern_new(cnk_text text, bool is_format);
void cnk_json_pattern_free(cnk_json_pattern *pattern); /* NULL-safe */
/* Returns whether some part of the text matches. */
bool cnk_json_pattern_finds(cnk_schema_walk *w, const cnk_json_pattern *pattern, cnk_text text);

/* Returns whether JSON Schema defines the format. Any other name is an annotation. */
bool cnk_json_format_is_defined(cnk_text format);
/* `pattern` is the format's. */
bool cnk_json_format_holds(cnk_schema_walk *w, cnk_text format, const cnk_json_pattern *pattern, cnk_text text);

#endif
