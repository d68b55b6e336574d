/* Reads JSON (RFC 8259) token by token without allocating, or as a tree for small inputs such as request bodies.
 *
 * Both readers accept the same language. Strings may hold invalid UTF-8 and control characters, so that records are
 * searched as they were produced. The input is borrowed. Any thread, one at a time. */
#ifndef CNK_BASE_JSON_H
#define CNK_BASE_JSON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/base/mem.h"

#define CNK_JSON_DEPTH_MAX 512

typedef enum cnk_json_type {
    CNK_JSON_ERROR, /* not JSON, or deeper than CNK_JSON_DEPTH_MAX; all later tokens are errors too */
    CNK_JSON_END,   /* the one value is over, and nothing follows */
    CNK_JSON_OBJECT,
    CNK_JSON_OBJECT_END,
    CNK_JSON_ARRAY,
    CNK_JSON_ARRAY_END,
    CNK_JSON_NAME, /* of the member whose value comes next */
    CNK_JSON_STRING,
    CNK_JSON_NUMBER,
    CNK_JSON_TRUE,
    CNK_JSON_FALSE,
    CNK_JSON_NULL
} cnk_json_type;

typedef struct cnk_json {
    const uint8_t *p, *end;
    cnk_text text; /* of NAME and STRING: between the quotes; of NUMBER: as written */
    bool escaped;  /* the text has escapes: cnk_json_unescape */
    unsigned depth;
    enum { CNK_JSON_AT_VALUE, CNK_JSON_AT_FIRST, CNK_JSON_AT_COLON, CNK_JSON_AT_NEXT, CNK_JSON_FAILED } at;
    uint64_t objects[CNK_JSON_DEPTH_MAX / 64]; /* a bit for each open container, set if it is an object */
} cnk_json;

/* Starts a reader on `len` borrowed bytes. The reader needs no closing. */
void cnk_json_open(cnk_json *json, const void *p, size_t len);
/* Reads the next token and returns its type. A name, string or number is left in json->text. */
cnk_json_type cnk_json_next(cnk_json *json);
/* Writes the text without its escapes, and returns the new length, which is never greater. A lone surrogate becomes
 * U+FFFD. */
size_t cnk_json_unescape(cnk_text text, uint8_t *ret_text);

/* ---- trees -------------------------------------------------------------------------------------------------------- */

typedef struct cnk_json_value {
    cnk_json_type type; /* OBJECT, ARRAY, STRING, NUMBER, TRUE, FALSE or NULL */
    cnk_text name;      /* of a member; both texts without escapes, with a NUL behind them */
    cnk_text text;
    struct cnk_json_value *first, *next; /* members or elements, in their order */
    size_t count;
} cnk_json_value;

/* Parses JSON into a tree that lives in the arena. Returns 0, ENOMEM, or EINVAL with a message that names the place. */
int cnk_json_tree(const void *p, size_t len, cnk_arena *arena, chronik_error *err, const cnk_json_value **ret_value);
/* Returns the first member of this name, or NULL if there is none or `object` is no object. NULL-safe. */
const cnk_json_value *cnk_json_member(const cnk_json_value *object, const char *name);
/* Returns whether the value is a string with this text. NULL-safe. */
bool cnk_json_is(const cnk_json_value *value, const char *text);

/* Appends the text as a valid JSON string, with quotes. Invalid UTF-8 becomes U+FFFD. */
void cnk_json_write(cnk_writer *to, const void *p, size_t len);

#endif
