/* Statements that come through the PostgreSQL port. A request with a session differs from others in these ways:
 *
 *   - Each column has a type before the first row, and `*` keeps its columns whatever the records have.
 *   - Results have PostgreSQL's names, and their values have the forms of types.h.
 *   - The statement may read pg_catalog and information_schema.
 *
 * Its host has `describe`. */
#ifndef CNK_SQL_SESSION_H
#define CNK_SQL_SESSION_H

#include "sql/engine/types.h"

/* Clients choose their questions to the catalog by this version. */
#define SQL_SERVER_VERSION "15.0 (Chronik)"
#define SQL_SERVER_VERSION_NUMBER "150000"

typedef struct sql_setting {
    const char *name, *value;
} sql_setting;

typedef struct sql_session { /* all is borrowed while the statement lives */
    const char *user, *database;
    uint32_t process;
    const sql_setting *settings;
    size_t setting_count;
    const char *const *cursors;      /* their names, and then NULL */
    const sql_type *parameter_types; /* of the request's parameters, whose values have the forms of types.h */
    /* The statement writes to these two. Either may be NULL. */
    uint32_t *parameter_oids; /* of all parameters. For one that is NULL, a 0 becomes the type of its first use */
    bool *has_syntax_error;
} sql_session;

typedef struct sql_result {
    const char *name;  /* several columns may have the same */
    sql_type type;     /* of its values */
    uint32_t oid;      /* of the type that PostgreSQL has. For the type any, the sample suggests it */
    int places;        /* behind the point of a decimal, at least */
    bool is_unsampled; /* it is a text only because the sample has no value of its field */
} sql_result;

/* Describes a column. It is valid as long as cnk_sql_column_name's result. */
sql_result cnk_sql_result_at(const cnk_sql *sql, size_t column);
/* Returns the type of a column, also without a session. */
sql_type cnk_sql_result_type(const cnk_sql *sql, size_t column);
/* Returns the type that a new view stores for a column, if that is an integer, a uuid, or JSON that is no array. Otherwise NULL. */
const char *cnk_sql_result_exact_type(const cnk_sql *sql, size_t column);
/* Returns false for a value that the reading would change, as true becomes 1, and a time becomes its date. */
bool cnk_sql_value_fits(sql_reading how, const cnk_sql_value *value);

#endif
