/* PostgreSQL's types as its clients know them, and the topic option that names them. No state; any thread. */
#ifndef CNK_SQL_PG_TYPES_H
#define CNK_SQL_PG_TYPES_H

#include "platform/sql_syntax/lexer.h"

#define SQL_COLUMNS_OPTION "sql.columns"

enum { SQL_STAR_FIELDS_MAX = 500, SQL_NAME_BYTES_MAX = 255 };

/* sql/engine/types.h describes the values of each type. */
typedef enum sql_type {
    SQL_TYPE_NULL,    /* the word NULL */
    SQL_TYPE_LITERAL, /* a quoted literal or a text parameter, which takes the type of its use */
    SQL_TYPE_ANY,     /* a field */
    SQL_TYPE_AMOUNT,  /* like any, but only a number, a time or an interval: the difference of two fields is one */
    SQL_TYPE_BOOLEAN,
    SQL_TYPE_INTEGER,
    SQL_TYPE_NUMBER,
    SQL_TYPE_DECIMAL,
    SQL_TYPE_FLOAT,
    SQL_TYPE_TEXT,
    SQL_TYPE_BYTES,
    SQL_TYPE_JSON,
    SQL_TYPE_MILLIS,
    SQL_TYPE_DATE,
    SQL_TYPE_TIMESTAMP,
    SQL_TYPE_TIMESTAMPTZ,
    SQL_TYPE_TIME,
    SQL_TYPE_INTERVAL,
    SQL_TYPE_COUNT
} sql_type;

enum {
    SQL_OID_CHAR = 18,
    SQL_OID_INT2 = 21,
    SQL_OID_INT4 = 23,
    SQL_OID_TEXT = 25,
    SQL_OID_OID = 26,
    SQL_OID_UUID = 2950,
    SQL_OID_JSONB = 3802
};

typedef struct sql_pg_type {
    const char *name, *title, *alias; /* in the catalog; in the standard; a further spelling, or NULL */
    uint32_t oid, array_oid;
    int16_t bytes; /* -1: it varies */
    sql_type type;
} sql_pg_type;

/* Returns the nth type, or NULL if there are no more. */
const sql_pg_type *cnk_sql_pg_type_at(size_t n);
/* Returns whether the oid is that of an integer of at most 32 bits. */
bool cnk_sql_oid_is_narrow(uint32_t oid);
/* Returns the type with this oid, or NULL. An array's oid gives the type of its elements. */
const sql_pg_type *cnk_sql_pg_type_of_oid(uint32_t oid);
/* Takes a type's name in any of its spellings. Returns the type, or NULL if no such name follows. */
const sql_pg_type *cnk_sql_pg_type_take(sql_lexer *l);
/* Returns the type under which results of this type leave. It is text for a type that PostgreSQL lacks. */
const sql_pg_type *cnk_sql_pg_type_for(sql_type type);

/* Takes the next column of the option, which reads like 'at timestamptz, "order-id" bigint, geo.city text'. Returns false at
 * its end, and at a mistake. The name points into the option. */
bool cnk_sql_declaration_take(sql_lexer *l, cnk_text *ret_name, const sql_pg_type **ret_type);
/* Returns NULL if the option is right, or else a sentence that says what to write. */
const char *cnk_sql_declarations_check(cnk_text option);

#endif
