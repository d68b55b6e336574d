/* sql: runs one SELECT over topics. It does no I/O: a host gives it records, scratch files and the time.
 *
 *     the statement's thread   cnk_sql_prepare → cnk_sql_step … → cnk_sql_free
 *     any other thread         cnk_sql_reader_new → cnk_sql_reader_add … → cnk_sql_reader_take: a piece for host.next
 *
 * A statement belongs to one thread at a time, which blocks while the host does. README.md describes tables and columns.
 *
 * Errors come with a sentence. EINVAL: the statement is wrong. EUNKNOWNTOPIC: no such table. ETOOLARGE: the limit of memory.
 * ENOMEM. EUNSUPPORTED: built without SQL. An error of the host is passed on unchanged. */
#ifndef CNK_SQL_SQL_H
#define CNK_SQL_SQL_H

#include "search/match/search.h"

enum {
    CNK_SQL_TEXT_MAX = 32000,      /* bytes of a statement */
    CNK_SQL_VALUE_MAX = 16 << 20,  /* bytes of a value */
    CNK_SQL_TABLES_MAX = 64,       /* of a statement */
    CNK_SQL_SAMPLE_RECORDS = 200,  /* the newest records give `*` its columns */
    CNK_SQL_PIECE_BYTES = 1 << 20, /* a good size for a piece; any size works */
    CNK_SQL_OPTIONS_MAX = 16       /* of a view */
};

/* Returns false in a build without SQL. */
bool cnk_sql_is_built(void);

typedef enum cnk_sql_type { CNK_SQL_NULL, CNK_SQL_INTEGER, CNK_SQL_REAL, CNK_SQL_TEXT, CNK_SQL_BLOB } cnk_sql_type;

/* The form of a result's value in JSON. */
typedef enum cnk_sql_form {
    CNK_SQL_AS_TYPE,
    CNK_SQL_AS_BOOLEAN, /* the integer 0 or 1 */
    CNK_SQL_AS_JSON,    /* a text that is JSON: an object, a list, or an integer beyond 64 bits */
    CNK_SQL_AS_DIGITS,  /* a text that is a fraction: one of over 15 digits, or as its record spells it */
    CNK_SQL_AS_ABSENT   /* with `marks_absent`: the NULL of a field of `*` that the row's record lacks */
} cnk_sql_form;

typedef struct cnk_sql_value {
    cnk_sql_type type;
    cnk_sql_form form;
    union {
        int64_t integer;
        double real;
        cnk_text text; /* also of a BLOB */
    };
} cnk_sql_value;

/* Writes a value as JSON. A BLOB becomes base64, an infinite number null. */
void cnk_sql_value_put(const cnk_sql_value *value, cnk_writer *to);

/* ---- tables and scans ----------------------------------------------------------------------------------------------- */

typedef enum cnk_sql_kind { CNK_SQL_TOPIC, CNK_SQL_LATEST, CNK_SQL_TUMBLE, CNK_SQL_HOP, CNK_SQL_SESSION } cnk_sql_kind;

typedef struct cnk_sql_table {
    cnk_sql_kind kind;
    const char *topic;
    int64_t size_ms, step_ms;  /* TUMBLE: they are equal. SESSION: both are the gap */
    const char *time;          /* of windows: the column */
    const char *const *fields; /* of `*` */
    size_t field_count;
    int64_t offset_ms; /* TUMBLE and HOP: these three place the windows, as grid.h says */
    const struct time_zone *zone;
    const char *zone_name;
} cnk_sql_table;

/* One pass over a topic. The bounds and the query only save work: the host may give more records, and that changes no
 * row and no warning. Bounds are inclusive. */
typedef struct cnk_sql_scan {
    const cnk_sql_table *table;
    bool sample; /* only the newest CNK_SQL_SAMPLE_RECORDS of the topic are wanted */
    int64_t partition_min, partition_max;
    int64_t offset_min, offset_max;
    int64_t timestamp_min, timestamp_max; /* INT64_MIN and INT64_MAX: no bound, in all three pairs */
    const cnk_query *query;               /* NULL: none */
    /* Only a sample may have it. It takes PostgreSQL's name of the type that a record's schema gives a field, or NULL
     * for a list, a map or a choice. The host calls it inside `next`. */
    void (*take_type)(const struct cnk_sql_scan *scan, cnk_text path, const char *type);
} cnk_sql_scan;

typedef struct cnk_sql_piece cnk_sql_piece;   /* rows, copied out of their records */
typedef struct cnk_sql_reader cnk_sql_reader; /* makes pieces; one thread at a time. A scan may have many */

/* Makes a reader. `scan` is the pointer that host.open got; it is borrowed. ENOMEM. */
int cnk_sql_reader_new(const cnk_sql_scan *scan, cnk_sql_reader **ret_reader);
/* Adds a record's row to the next piece, unless the scan rules it out. `decoded` is the record with JSON for Avro and
 * Protobuf, or the record itself. ENOMEM. */
int cnk_sql_reader_add(cnk_sql_reader *reader, int32_t partition, const cnk_record *record, const cnk_record *decoded);
/* Returns the parts of `decoded` that the reader uses, as bits: 1 for the key, 2 for the value. */
unsigned cnk_sql_reader_decodes(const cnk_sql_reader *reader);
/* Returns whether `decoded` should also have the bytes that its JSON hides, as for a search (schemas/decode/hidden.h). */
bool cnk_sql_reader_searches(const cnk_sql_reader *reader);
/* Returns whether the reader needs this top-level field of the decoded value. */
bool cnk_sql_reader_wants(const cnk_sql_reader *reader, cnk_text name);
/* Returns the nth path that the reader uses of the decoded key or value. "": all of it. NULL: there are no more. */
const char *cnk_sql_reader_path(const cnk_sql_reader *reader, bool of_key, size_t n);
/* Returns whether the statement compares the table's keys, and so needs to see some. */
bool cnk_sql_reader_compares_keys(const cnk_sql_reader *reader);
/* Returns the bytes of the rows that were added since the last piece. */
size_t cnk_sql_reader_bytes(const cnk_sql_reader *reader);
/* Moves the rows so far into a new piece, which the caller owns. It may have no rows. Returns 0 or ENOMEM. */
int cnk_sql_reader_take(cnk_sql_reader *reader, cnk_sql_piece **ret_piece);
/* Frees the reader, also after its scan has ended. NULL-safe. */
void cnk_sql_reader_free(cnk_sql_reader *reader);
/* Returns the memory that the piece occupies. */
size_t cnk_sql_piece_bytes(const cnk_sql_piece *piece);
/* Frees the piece. NULL-safe; any thread. */
void cnk_sql_piece_free(cnk_sql_piece *piece);

/* ---- the host: called on the statement's thread, and may block ------------------------------------------------------- */

typedef struct cnk_sql_topic {
    const char *name, *columns; /* its option sql.columns, or NULL */
    uint32_t oid;               /* for PostgreSQL's catalog */
    bool is_internal, is_readable;
    const char *types; /* of a view's columns, as stored_types.h has them, or NULL */
    bool is_compacted;
} cnk_sql_topic;

typedef struct cnk_sql_host {
    /* The nth topic that the user may describe; NULL: no more. The name lives until the next call. */
    const char *(*topic)(void *arg, size_t n);
    /* A statement may have several scans open, and may scan a topic again: all must see the same records.
     * The scan lives until `close` returns. */
    int (*open)(void *arg, const cnk_sql_scan *scan, chronik_error *err, void **ret_cursor);
    /* 1: a piece, which is taken; 0: the end. Rows without ORDER BY come in the order of the pieces. */
    int (*next)(void *arg, void *cursor, chronik_error *err, cnk_sql_piece **ret_piece);
    void (*close)(void *arg, void *cursor); /* also before the end */
    /* Called about every 100 µs of work. An error, such as ETIMEDOUT, ends the statement. It may rest. */
    int (*check)(void *arg, chronik_error *err);
    /* Optional: the statement's memory changes by so many bytes, in steps of 1 MiB. False refuses growth. */
    bool (*reserve)(void *arg, int64_t bytes);
    /* Optional: scratch files. Reads stay below the end of the writes, which may leave holes. Closing deletes the file. */
    int (*scratch_open)(void *arg, chronik_error *err, void **ret_file);
    int (*scratch_write)(void *arg, void *file, uint64_t at, const void *p, size_t len, chronik_error *err);
    int (*scratch_read)(void *arg, void *file, uint64_t at, void *p, size_t len, chronik_error *err);
    void (*scratch_close)(void *arg, void *file);
    /* Optional, in place of samples: the nth field of `*`; NULL: no more. The name lives until the next call. */
    const char *(*field)(void *arg, const char *topic, size_t n);
    uint64_t (*left_ns)(void *arg); /* optional: until the deadline */
    /* Optional without a session: tells more about the nth topic. False: there are no more. Its texts live as long as the statement. */
    bool (*describe)(void *arg, size_t n, cnk_sql_topic *ret_topic);
} cnk_sql_host;

/* ---- statements ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_sql_param {
    const char *name; /* of :name, @name or $name, without the sign. NULL: the parameter at this position */
    cnk_sql_value value;
} cnk_sql_param;

enum { /* for tests: parts that are turned off */
       CNK_SQL_NO_PUSHDOWN = 1,
       CNK_SQL_NO_GROUPING = 2,
       CNK_SQL_NO_AUTHORIZER = 4,
       CNK_SQL_NO_READONLY = 8,
       CNK_SQL_NO_VFS = 16,
       CNK_SQL_NO_PARSER = 32
};

/* Queries and new views have the first, and are not pinned. The others serve the views that earlier releases have stored. */
typedef enum cnk_sql_dialect {
    CNK_SQL_POSTGRES,
    CNK_SQL_RELEASED, /* LIKE ignores case, and NULL sorts first */
    CNK_SQL_UNTYPED   /* the view names no dialect: expressions and values are SQLite's */
} cnk_sql_dialect;

/* Facts that earlier statements have learned about the values of a field. Only the bits below may be stored. */
typedef struct cnk_sql_traits {
    const char *topic, *path;
    uint16_t bits;
} cnk_sql_traits;

enum {
    CNK_SQL_HAS_FRACTIONS = 1 << CNK_SQL_REAL,
    CNK_SQL_HAS_NUMBERS = 1 << CNK_SQL_INTEGER | CNK_SQL_HAS_FRACTIONS,
    CNK_SQL_HAS_DATES = 1 << 7,
    /* These two say that the field had such values when the view was defined. They alone decide whether x + 1 adds a day. */
    CNK_SQL_HAD_NUMBERS = 1 << 14,
    CNK_SQL_HAD_DATES = 1 << 15
};

enum { CNK_SQL_IDLE_MAX = 4 };

/* Databases that statements have left for later ones. It starts as zeros, and statements on any thread may share it. */
typedef struct cnk_sql_idle {
    _Atomic(void *) databases[CNK_SQL_IDLE_MAX];
} cnk_sql_idle;

/* Closes the databases that are idle now. */
void cnk_sql_idle_close(cnk_sql_idle *idle);

typedef struct cnk_sql_request {
    cnk_text text; /* copied, like the parameters */
    const cnk_sql_param *params;
    size_t param_count;
    const cnk_sql_host *host; /* borrowed */
    void *arg;
    cnk_sql_idle *idle;  /* borrowed; NULL: the statement opens and closes its own database */
    int64_t now_ms;      /* for ago() and 'now' */
    size_t memory_bytes; /* 0: 128 MiB. Pieces count from host.next on */
    size_t spill_bytes;  /* work that can use scratch files keeps within this; 0: memory_bytes */
    /* With `cut`, windowed tables have only the windows whose window_end lies within these, inclusive. */
    bool cut;
    int64_t window_end_min, window_end_max;
    cnk_sql_dialect dialect;
    bool is_pinned;    /* it computes as in 0.1.6, and warns where a checked statement fails; see differences.h */
    bool is_strict;    /* NULL sorts as in PostgreSQL, and fields have types. Only a pinned statement can lack that */
    bool shows_digits; /* fractions keep the zeros at their end, in the form CNK_SQL_AS_DIGITS */
    bool marks_absent; /* results may have the form CNK_SQL_AS_ABSENT. Not for a view */
    /* A record may refute what the sample suggested about a name, a field's values or `*`. The statement then begins again.
     * If it has given rows by then, it fails, unless one of these two is set. */
    bool may_restart;       /* cnk_sql_step may return CNK_SQL_AGAIN */
    bool rehearses;         /* a statement with guesses first runs without giving rows */
    bool for_view;          /* the rows are as cnk_sql_view describes them */
    bool defines_view;      /* besides, names that the sample cannot decide are refused */
    bool merges_partitions; /* a view's latest() has each key once, as a query's does */
    /* Borrowed by a view's statement. A pinned one fails at a fraction in any other field that it divides. */
    const cnk_sql_traits *traits;
    size_t traits_count;
    /* Borrowed by a strict view's statement. If there are any, their `types` are the only ones that fields have. */
    const cnk_sql_topic *sources;
    size_t source_count;
    bool nulls_unreadable; /* a value that cannot be read as its use demands is NULL, and no error */
    unsigned off;          /* CNK_SQL_NO_* */
    /* The caller takes no more rows than these, so a rehearsal ends there. 0: all. */
    uint64_t rows_wanted;
    const struct sql_session *session; /* of the PostgreSQL port, as session.h has it; NULL: another door */
} cnk_sql_request;

typedef struct cnk_sql cnk_sql;

/* Parses, binds and plans a statement, for which it reads only samples. Free it with cnk_sql_free. */
int cnk_sql_prepare(const cnk_sql_request *request, chronik_error *err, cnk_sql **ret_sql);
enum { CNK_SQL_AGAIN = 2 }; /* the rows so far are void, and the next step gives the first row again */
/* Runs the statement up to its next row. Returns 1 for a row, 0 at the end, CNK_SQL_AGAIN, or an error, which is
 * final. */
int cnk_sql_step(cnk_sql *sql, chronik_error *err);
/* Frees the statement, and closes its scans and files. NULL-safe. */
void cnk_sql_free(cnk_sql *sql);

/* Returns the number of result columns. The columns of `*` may change until the first step returns, and again after
 * CNK_SQL_AGAIN. */
size_t cnk_sql_column_count(const cnk_sql *sql);
/* Returns a column's name, which is unique: the second `a` is `a:1`. */
const char *cnk_sql_column_name(const cnk_sql *sql, size_t column);
/* Returns the type of a table's column by the sample: "integer", "real", "text", "json" or "any". An expression has
 * "any". */
const char *cnk_sql_column_type(const cnk_sql *sql, size_t column);
/* Returns whether the statement ends with a LIMIT or a FETCH of its own. */
bool cnk_sql_has_limit(const cnk_sql *sql);
/* Returns the current row, with a value for each column. It lives until the next step. */
const cnk_sql_value *cnk_sql_row(const cnk_sql *sql);
/* Returns the nth warning about the records that were read; NULL: no more. It lives until the next call. The run of a
 * view gets none about what the view counts itself. */
const char *cnk_sql_warning(cnk_sql *sql, size_t n);
/* Appends the plan as lines of text. Returns 0 or the statement's error. */
int cnk_sql_explain(cnk_sql *sql, cnk_writer *to, chronik_error *err);

/* ---- for views -------------------------------------------------------------------------------------------------------- */

/* Returns the statement's nth table, or NULL if there are no more. Equal calls of a table function are one table. */
const cnk_sql_table *cnk_sql_table_at(const cnk_sql *sql, size_t n);
/* Returns EINVAL if the statement names a field that no record has, as the first step of a query does. It may read the
 * topics whole. */
int cnk_sql_check_fields(cnk_sql *sql, chronik_error *err);
/* Returns the first part whose result depends on several rows, such as "GROUP BY", "LIMIT" or "an aggregate". NULL:
 * none. */
const char *cnk_sql_spans_rows(const cnk_sql *sql);

/* The rows of a statement. Only one that has `for_view` and no windows has more than `shown_count`. */
typedef struct cnk_sql_view {
    size_t shown_count; /* of the columns that the statement has asked for */
    bool has_types;     /* the request has `for_view`, and so a time that is no _timestamp shows as ISO 8601 */
    bool reads_history; /* it names history(), so rows may outlive their source's keys */
    bool fixes_star;    /* it has windows, and its results are those of a topic's `*` */
    /* For each of these, whether it holds a record's whole value, and stands for its fields. NULL: none does. */
    const bool *has_fields;
    const char *const *merged; /* the names behind USING, and NULL */
    /* The topic's column that the result _key plainly is, or NULL. Two more columns then have its record's partition and offset. */
    const char *key;
    const char *warning; /* why its rows may differ from those of the query, or NULL */
    uint64_t unreadable; /* the values that `nulls_unreadable` has made NULL; behind the last row */
} cnk_sql_view;

/* Returns the description of the statement's rows. It lives until the next step. */
const cnk_sql_view *cnk_sql_view_of(const cnk_sql *sql);

/* Reads from a record the time and the session's key, as a windowed table does. It outlives the statement; one thread at a time. */
typedef struct cnk_sql_probe cnk_sql_probe;
/* Makes a probe with a copy of the table. Returns 0 or ENOMEM. */
int cnk_sql_probe_new(const cnk_sql_table *table, cnk_sql_probe **ret_probe);
/* Reads a record's time and key. Returns 1, 0 if it has no time, or ENOMEM. Equal keys have equal bytes, which live
 * until the next call. A session ends at its last time plus the gap; a record at that end or later begins another. */
int cnk_sql_probe_read(cnk_sql_probe *probe, int32_t partition, const cnk_record *record, const cnk_record *decoded,
                       int64_t *ret_ms, cnk_text *ret_key);
/* Returns the parts of `decoded` that the probe uses, as cnk_sql_reader_decodes does. */
unsigned cnk_sql_probe_decodes(const cnk_sql_probe *probe);
/* Frees the probe. NULL-safe. */
void cnk_sql_probe_free(cnk_sql_probe *probe);

typedef enum cnk_sql_verb {
    CNK_SQL_SELECT, /* or any other text: cnk_sql_prepare judges it */
    CNK_SQL_CREATE_VIEW,
    CNK_SQL_DROP_VIEW,
    CNK_SQL_SHOW_VIEWS,
    CNK_SQL_PAUSE_VIEW,
    CNK_SQL_RESUME_VIEW,
    CNK_SQL_SKIP_WINDOW,
    CNK_SQL_SET_OPTIONS,
    CNK_SQL_SET_OWNER
} cnk_sql_verb;

typedef struct cnk_sql_command { /* its texts point into the statement, and lack their quotes */
    cnk_sql_verb verb;
    cnk_text name, select;
    cnk_text owner; /* it has no bytes for CURRENT_USER */
    bool lenient;   /* IF NOT EXISTS, IF EXISTS */
    bool replaces;  /* OR REPLACE */
    struct {
        cnk_text name, value;
    } options[CNK_SQL_OPTIONS_MAX];
    size_t option_count;
} cnk_sql_command;

/* Parses a statement about a view, and takes any other text for a SELECT. Returns 0 or EINVAL. It allocates nothing;
 * any thread. */
int cnk_sql_command_read(cnk_text text, chronik_error *err, cnk_sql_command *ret_command);
/* Reads a duration such as 0s, 500ms, 1m, 1h, 7d, 1w or "5 minutes". Returns false if it is none. It allocates nothing;
 * any thread. */
bool cnk_sql_duration_read(cnk_text text, int64_t *ret_ms);

#endif
