/* A table of one statement, and a scan of it. The columns are final once the statement is prepared. */
#ifndef CNK_SQL_TABLE_H
#define CNK_SQL_TABLE_H

#include "sql/value.h"

enum { SQL_SESSION_KEYS_MAX = 16, SQL_CONDITIONS_MAX = 16 };

enum { /* places in a row */
       SQL_TOPIC,
       SQL_PARTITION,
       SQL_OFFSET,
       SQL_TIMESTAMP,
       SQL_KEY,
       SQL_VALUE,
       SQL_HEADERS,
       SQL_DECODED_KEY,
       SQL_DECODED_VALUE,
       SQL_WINDOW_START, /* in a table without windows, these two have no name */
       SQL_WINDOW_END,
       SQL_MARK, /* has no name. For windows: the time in ms. For latest(): 1 in a tombstone */
       SQL_FIRST_FIELD
};

enum { SQL_SEEN_JSON = 1 << (CNK_SQL_BLOB + 1) };

typedef struct sql_column {
    const char *name; /* in SQL */
    const char *path; /* of a field */
    bool hidden;      /* from `*` */
    bool was_read;
    uint8_t sampled, seen; /* a bit for each cnk_sql_type; `sampled` also has SQL_SEEN_JSON */
    uint8_t compared;      /* the types of the values in its conditions */
} sql_column;

typedef struct sql_table {
    cnk_sql_table about; /* first */
    const char *name;    /* in the text that SQLite gets */
    sql_column *columns;
    size_t column_count;
    uint16_t time, keys[SQL_SESSION_KEYS_MAX];
    size_t key_count;
    int64_t window_end_min, window_end_max;
    bool is_declared, lacks_fields;
    uint64_t not_json, timeless; /* records, in the scan that met the most */
} sql_table;

static inline bool cnk_sql_has_windows(const sql_table *t) { return t->about.kind >= CNK_SQL_TUMBLE; }

enum { SQL_LESS = 1, SQL_EQUAL = 2, SQL_GREATER = 4, SQL_MATCH = 8 };

typedef struct sql_condition {
    uint16_t column;
    uint8_t accepts; /* SQL_MATCH, or how the column may compare with the value */
    bool is_literal;
    cnk_sql_value value;
} sql_condition;

typedef struct sql_scan {
    cnk_sql_scan about; /* first */
    sql_table *table;
    sql_columns columns;                       /* of its pieces */
    sql_condition filters[SQL_CONDITIONS_MAX]; /* readers drop the rows that fail one for sure */
    size_t filter_count;
    cnk_query *query;
} sql_scan;

static inline sql_scan cnk_sql_scan_of(sql_table *t, sql_columns columns) {
    const cnk_sql_scan all = {&t->about, false, INT64_MIN, INT64_MAX, INT64_MIN, INT64_MAX, INT64_MIN, INT64_MAX, NULL};
    return (sql_scan){.about = all, .table = t, .columns = columns};
}

struct cnk_sql_piece {
    sql_buffer rows; /* packed */
    uint64_t row_count, not_json, timeless;
    uint8_t seen[SQL_COLUMNS_MAX];
};

#endif
