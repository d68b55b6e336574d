/* Finds given fields in a JSON value, in one pass. It accepts the language of base/json.h.
 * The path a.b is the member b of the object a, or a member named "a.b". Of several, the first counts. */
#ifndef CNK_SQL_FIELDS_H
#define CNK_SQL_FIELDS_H

#include "sql/engine/value.h"

enum { SQL_FIELD_BUCKETS = 256, SQL_GUESSES = 32, SQL_GUESS_BYTES = 16 };

typedef struct sql_field {
    cnk_text path;
    cnk_sql_value *value; /* NULL: it only leads to other fields */
    bool has_members;     /* that are wanted */
    bool is_known;        /* so it is no news */
    bool found;           /* in the last value, also as null */
    bool was_rounded;     /* its number in the last value has more digits than every double keeps */
    bool is_computed;     /* for the caller: it uses the double, and not only `fraction` */
    cnk_text fraction;    /* as the last value spells it, if `value` is a real */
    struct sql_field *next, *next_in_bucket;
} sql_field;

/* Most records have the names of the record before, in the same order. */
typedef struct sql_guess {
    uint64_t bytes[2], mask[2]; /* from behind the comma to the colon */
    size_t len;                 /* 0: none */
    const sql_field *object;
    sql_field *field;
} sql_guess;

typedef struct sql_fields { /* zeroed at first */
    /* Optional: chooses the names for `news`. It is asked about top-level names, and about the wanted nested ones. */
    bool (*is_news)(const void *arg, cnk_text path, bool is_nested);
    const void *arg;
    sql_buffer news; /* of all values so far, each once: 't' if it is top-level or else 'n', its path, and a NUL */
    bool is_typed;   /* objects, lists, booleans and integers beyond 64 bits are blobs with their JSON */
    bool is_exact;   /* so are fractions of more than 15 digits */
    sql_field *first, *buckets[SQL_FIELD_BUCKETS];
    sql_pool pool;
    sql_buffer unescaped;
    const uint8_t *end;
    bool no_memory;
    size_t names; /* so far in this value */
    sql_guess guesses[SQL_GUESSES];
} sql_fields;

/* Borrows the path, which is not empty. Comes before the first read. Each read fills *value, unless `value` is NULL.
 * Returns NULL without memory. */
sql_field *cnk_sql_fields_want(sql_fields *f, cnk_text path, cnk_sql_value *value);
/* 1; 0: it is not JSON, and all values are NULL; ENOMEM. Texts live as long as the bytes, and until the next read. */
int cnk_sql_fields_read(sql_fields *f, cnk_text bytes);
/* Takes back the names that came after `news` had this length. */
void cnk_sql_fields_forget(sql_fields *f, size_t news_len);
/* Returns false if no member in the bytes can have this name. It is far faster than reading them. */
bool cnk_sql_fields_may_name(cnk_text bytes, cnk_text name);
void cnk_sql_fields_free(sql_fields *f);

/* The bytes behind 0 and the number of a schema, if they begin so. */
static inline cnk_text cnk_sql_behind_schema(cnk_text bytes) {
    return bytes.len > 5 && bytes.p[0] == 0 ? (cnk_text){bytes.p + 5, bytes.len - 5} : bytes;
}

#endif
