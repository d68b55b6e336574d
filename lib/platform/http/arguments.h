/* Reads a request's query against a table of typed parameters. Nothing else splits a query. Any thread. */
#ifndef CNK_HTTP_ARGUMENTS_H
#define CNK_HTTP_ARGUMENTS_H

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/base/mem.h"
#include "platform/http/path.h"

typedef enum cnk_http_param_kind {
    CNK_HTTP_TEXT,  /* any bytes, or none */
    CNK_HTTP_TEXTS, /* the same, and it may come several times */
    CNK_HTTP_FLAG, /* true, false, 1 or 0, in any case; its number is 1 or 0. Without a value it is true; an empty one is false */
    CNK_HTTP_TRUE,     /* Confluent's: like a FLAG, but only the word true says yes */
    CNK_HTTP_CHOICE,   /* one of `words`. Its number is 1 */
    CNK_HTTP_NUMBER,   /* a whole number from `min` to `max`, and not negative */
    CNK_HTTP_DURATION, /* 500ms, 30s, 5m, 2h or 0. Its number, `min` and `max` are milliseconds */
} cnk_http_param_kind;

typedef struct cnk_http_param {
    const char *name; /* "*": any name, which the handler checks */
    cnk_http_param_kind kind;
    int64_t min, max;
    const char *description;
    const char
        *words; /* with blanks between them: a CHOICE's values, a FLAG's other words for yes, or a NUMBER's for none */
    bool is_lenient; /* a wrong value is left out with a warning; for Confluent's API */
} cnk_http_param;

#define CNK_HTTP_EMPTY_WORD " " /* as `words` */

/* Says what a parameter means that comes more than once. A flag that says both yes and no is always refused, unless it is lenient. */
typedef enum cnk_http_repeats {
    CNK_HTTP_NO_REPEATS,
    CNK_HTTP_EQUAL_REPEATS, /* different values are refused */
    CNK_HTTP_LAST_COUNTS,   /* different values give a warning */
    CNK_HTTP_FIRST_COUNTS
} cnk_http_repeats;

typedef struct cnk_http_argument {
    const char *name; /* decoded; a NUL in it has become a question mark */
    cnk_text text;    /* decoded, with a NUL behind it. It may contain NULs, too */
    int64_t number;
    bool has_value; /* an equals sign follows the name */
} cnk_http_argument;

typedef struct cnk_http_arguments {
    cnk_http_argument *at, *unknown; /* both in the order of the query */
    size_t count, unknown_count;
    /* The caller adds these from the path. They are decoded like `text`, and "" if the path lacks them. */
    cnk_text names[CNK_HTTP_NAMES_MAX], prefix;
} cnk_http_arguments;

enum { CNK_HTTP_WARNING_BYTES = 256 };

/* Takes the next parameter from `*query`, and decodes it in place. Returns false after the last. */
bool cnk_http_query_next(char **query, cnk_http_argument *ret_argument);
/* Reads a query into the arena, and adds to `warning`. `table` ends with a NULL name, and may be NULL. The caller decides on the unknown
 * parameters. EINVAL names a parameter that is repeated or wrong. ENOMEM. */
int cnk_http_arguments_read(const cnk_http_param *table, cnk_http_repeats repeats, const char *query, cnk_arena *arena,
                            char warning[CNK_HTTP_WARNING_BYTES], chronik_error *err,
                            cnk_http_arguments *ret_arguments);
/* Returns a parameter's value. Its pointer is NULL if the request has no such parameter. */
cnk_text cnk_http_arg_text(const cnk_http_arguments *arguments, const char *name);
/* Returns a parameter's value as a string, or "" if the request has no such parameter. */
const char *cnk_http_arg_string(const cnk_http_arguments *arguments, const char *name);
/* Returns the number of a parameter that is no text, or `otherwise` if the request has no such parameter. */
int64_t cnk_http_arg_number(const cnk_http_arguments *arguments, const char *name, int64_t otherwise);
/* Returns the last value of a parameter that the table lacks, or "". */
const char *cnk_http_arg_unknown(const cnk_http_arguments *arguments, const char *name);
/* Returns whether `word` is one of `words`, which have blanks between them and may be NULL. */
bool cnk_http_is_among(cnk_text word, const char *words);
/* Adds a sentence to a warning, as far as it fits. All but printable ASCII becomes a question mark, so it suits a header. */
void cnk_http_warn(char warning[CNK_HTTP_WARNING_BYTES], const char *format, ...) CHRONIK_PRINTF(2, 3);

#endif
