/* Values between SQLite and us. */
#ifndef CNK_SQL_CONVERT_H
#define CNK_SQL_CONVERT_H

#include <sqlite3.h>

#include "sql/engine/value.h"

/* Any value as text; a blob as it is. Empty without memory, which the budget has noted. */
static inline cnk_text cnk_sql_bytes_from(sqlite3_value *v) {
    const void *p = sqlite3_value_type(v) == SQLITE_BLOB ? sqlite3_value_blob(v) : sqlite3_value_text(v);
    return p ? (cnk_text){p, (size_t)sqlite3_value_bytes(v)} : (cnk_text){"", 0};
}

static inline cnk_sql_value cnk_sql_value_from(sqlite3_value *v) {
    switch (sqlite3_value_type(v)) {
    case SQLITE_INTEGER: return cnk_sql_integer(sqlite3_value_int64(v));
    case SQLITE_FLOAT: return (cnk_sql_value){.type = CNK_SQL_REAL, .real = sqlite3_value_double(v)};
    case SQLITE_TEXT: return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = cnk_sql_bytes_from(v)};
    case SQLITE_BLOB: return (cnk_sql_value){.type = CNK_SQL_BLOB, .text = cnk_sql_bytes_from(v)};
    default: return (cnk_sql_value){0};
    }
}

/* Texts are copied: max() and others keep them beyond their row. */
static inline void cnk_sql_return_text(sqlite3_context *to, cnk_text text) {
    sqlite3_result_text(to, text.p, text.len > CNK_SQL_VALUE_MAX ? CNK_SQL_VALUE_MAX + 1 : (int)text.len,
                        SQLITE_TRANSIENT);
}

static inline void cnk_sql_return(sqlite3_context *to, const cnk_sql_value *v) {
    if (v->type == CNK_SQL_INTEGER)
        sqlite3_result_int64(to, v->integer);
    else if (v->type == CNK_SQL_TEXT)
        cnk_sql_return_text(to, v->text);
    else if (v->type == CNK_SQL_REAL)
        sqlite3_result_double(to, v->real);
    else if (v->type == CNK_SQL_BLOB)
        sqlite3_result_blob64(to, v->text.p, v->text.len, SQLITE_TRANSIENT);
}

#endif
