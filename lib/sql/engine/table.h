/* A table of one statement, and a scan of it. Its columns and watches are final while the statement runs. */
#ifndef CNK_SQL_TABLE_H
#define CNK_SQL_TABLE_H

#include "sql/engine/types.h"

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
       SQL_SEARCHED,     /* stands in for _value in MATCH; see encoded.h */
       SQL_WINDOW_START, /* in a table without windows, these two have no name */
       SQL_WINDOW_END,
       SQL_MARK,  /* has no name. For windows: the time in ms. For latest(): 0, SQL_TOMBSTONE or SQL_NO_FIELDS */
       SQL_NULLS, /* has no name. A blob with a bit for each column whose field the record has as null, or NULL */
       SQL_FIRST_FIELD
};

/* The traits of a field's values are a bit for each cnk_sql_type, and these. */
enum {
    SQL_SEEN_NUMERAL = 1 << (CNK_SQL_BLOB + 1), /* a text that looks like a number or a span */
    SQL_SEEN_TIME = 2 * SQL_SEEN_NUMERAL,
    SQL_SEEN_DATE = 2 * SQL_SEEN_TIME,
    /* A field that lacks one of these has values of only one form, whose bytes sort as the values do. */
    SQL_SEEN_NO_BOOLEAN = 2 * SQL_SEEN_DATE,
    SQL_SEEN_NO_SECONDS = 2 * SQL_SEEN_NO_BOOLEAN, /* 2026-12-24T18:30:00Z */
    SQL_SEEN_NO_MILLIS = 2 * SQL_SEEN_NO_SECONDS,  /* 2026-12-24T18:30:00.000Z */
    SQL_SEEN_NO_FORM = SQL_SEEN_NO_BOOLEAN | SQL_SEEN_NO_SECONDS | SQL_SEEN_NO_MILLIS,
    SQL_SEEN_LIST = 1 << 12,
    SQL_SEEN_OBJECT = 1 << 13,
    SQL_SEEN_NO_LIST = CNK_SQL_HAS_NUMBERS | 1 << CNK_SQL_TEXT | SQL_SEEN_OBJECT
};

/* Among the outcomes of a way: its guessed type would change a value. */
enum { SQL_MISFIT = 1 << 7 };

/* Returns the one of these three traits that a value does not have, or 0. */
static inline unsigned cnk_sql_form_of(const cnk_sql_value *v, bool is_time) {
    const char *p = v->text.p;
    if (v->type == CNK_SQL_BLOB) return v->text.len > 0 && (p[0] == 't' || p[0] == 'f') ? SQL_SEEN_NO_BOOLEAN : 0;
    if (!is_time || v->text.len < 20 || p[10] != 'T' || p[13] != ':' || p[16] != ':' || p[v->text.len - 1] != 'Z')
        return 0;
    if (memcmp(p + 11, "24", 2) >= 0 || p[17] > '5') return 0; /* these are other spellings of the next day or minute */
    return v->text.len == 20 ? SQL_SEEN_NO_SECONDS : v->text.len == 24 && p[19] == '.' ? SQL_SEEN_NO_MILLIS : 0;
}

/* Returns the traits of one value. A text that only looks like a time counts as one. */
static inline uint16_t cnk_sql_traits_of(const cnk_sql_value *v) {
    if (v->type == CNK_SQL_BLOB && v->text.len > 0 && (v->text.p[0] == '[' || v->text.p[0] == '{'))
        return 1 << CNK_SQL_BLOB | SQL_SEEN_NO_FORM | (v->text.p[0] == '[' ? SQL_SEEN_LIST : SQL_SEEN_OBJECT);

    const bool is_time = v->type == CNK_SQL_TEXT && v->text.len >= 10 && v->text.p[4] == '-' && v->text.p[7] == '-';
    const bool is_numeral =
        v->type == CNK_SQL_TEXT && (cnk_sql_whole_digits(v->text) != 0 || cnk_sql_may_be_span(v->text));
    const unsigned of_text = !is_time           ? (is_numeral ? SQL_SEEN_NUMERAL : 0)
                             : v->text.len > 10 ? SQL_SEEN_TIME
                                                : SQL_SEEN_DATE;
    const unsigned of_form = v->type == CNK_SQL_NULL  ? 0
                             : v->type < CNK_SQL_TEXT ? SQL_SEEN_NO_FORM
                                                      : SQL_SEEN_NO_FORM ^ cnk_sql_form_of(v, is_time);
    const bool is_fraction = v->type == CNK_SQL_BLOB && cnk_sql_is_long_fraction(v);
    return (uint16_t)(1u << v->type | of_text | of_form | (is_fraction ? CNK_SQL_HAS_FRACTIONS : 0));
}

/* Paths are found in hash tries. At each entry with another path, the next digit of the hash chooses a child. */
enum { SQL_TRIE_WIDTH = 4 };

/* What the records have told about one name. It holds for all runs of the statement. */
typedef struct sql_fact {
    const char *path;
    bool is_absent;                    /* the whole table lacks this field. Otherwise some record has it */
    bool is_shown;                     /* by `*` */
    bool has_long_numbers;             /* in the sample, as cnk_sql_is_too_long */
    bool loses_digits;                 /* likewise, or as cnk_sql_is_padded */
    uint8_t sampled;                   /* the traits of the sample, in which a boolean is an integer */
    uint16_t traits;                   /* of all values so far, as a statement with types reads them */
    uint16_t children[SQL_TRIE_WIDTH]; /* places among the facts; 0: none, since the first is the root */
} sql_fact;

/* A field that would change the meaning of a name. No record has had it so far. */
typedef struct sql_watch {
    const char *name;
    bool in_any_case;
    bool is_read;     /* the statement reads the field in this spelling, so only another case is a rival */
    bool must_decide; /* before the first run, a pass looks for the field */
    bool yields;      /* the name is bound to an outer query */
} sql_watch;

typedef struct sql_column {
    const char *name;  /* for messages */
    const char *path;  /* of a field */
    const char *label; /* its name in `*`, if that is not its path */
    bool is_known;     /* a fact says that some record has it */
    bool was_read;
    bool is_filtered;  /* a scan has dropped records by its value */
    uint16_t seen;     /* traits */
    uint16_t refuting; /* the traits that the statement assumes it lacks */
    uint16_t doubted;  /* the traits that show that its lists are misread, or its numbers sorted as texts */
    bool stays_whole;  /* a view divides it as a whole number, so a fraction is an error */
    /* of a way; see ways.h */
    uint16_t source; /* 0: it is none */
    sql_reading how;
    bool defers;
    bool is_guess;    /* only the values of the sample suggest its type */
    uint8_t outcomes; /* a bit for each sql_outcome that a reader has met */
} sql_column;

/* The range of formats that some keys have; see key_formats.h. 0: there was no key. */
typedef struct sql_key_formats {
    uint64_t low, high;
} sql_key_formats;

typedef enum sql_flaw_kind {
    SQL_FLAW_NONE,
    SQL_FLAW_NO_FIELDS,
    SQL_FLAW_NO_TIME,
    SQL_FLAW_ODD_TIME,
    SQL_FLAW_ENCODED_KEY,
    SQL_FLAW_ENCODED_VALUE
} sql_flaw_kind;

/* A record for which a query has no right answer; see flaws.h. */
typedef struct sql_flaw {
    sql_flaw_kind kind;
    int32_t partition;
    int64_t offset;
} sql_flaw;

enum { SQL_TOMBSTONE = 1, SQL_NO_FIELDS }; /* in SQL_MARK of latest() */

typedef struct sql_table {
    cnk_sql_table about;                         /* first */
    const char *name;                            /* as the statement writes it. NULL: it is a call */
    const char *key_names[SQL_SESSION_KEYS_MAX]; /* likewise */
    char module[8];                              /* its name in SQLite */
    uint8_t number;                              /* in the catalog */
    bool is_typed;         /* its fields have the type any. Otherwise objects are texts, and booleans are integers */
    bool is_checked;       /* a flaw fails the statement */
    bool skips_unreadable; /* its topic stands in readable() */
    bool is_per_partition; /* latest() of an older view has a key's row from each partition */
    bool has_moved_keys;   /* latest() has met a key in several partitions */
    bool states_unit;      /* its time column stands in to_timestamp() or millis(), so an early time is meant */
    bool in_seconds;       /* its time column stands in to_timestamp() */
    int64_t window_end_min, window_end_max;
    bool compares_keys;
    bool is_followed;               /* the statement is a view's run, which reads the new records of this table */
    sql_key_formats key_formats[2]; /* of _key and _decoded_key */
    sql_pool pool;
    sql_fact *facts;
    size_t fact_count, shown_count;
    bool lacks_fields, is_starred; /* `*` has no room for some; the statement's result shows its `*` */
    bool has_nested_lists;         /* in the sample, which gives no facts about nested fields */
    struct sql_declared *declared; /* NULL: the statement has no types */
    bool fixes_star;               /* as in a session */
    size_t patience;               /* pieces that are still read behind one that refutes a guess */
    /* These belong to one run. */
    sql_column *columns;
    size_t column_count;
    sql_watch *watches;
    size_t watch_count;
    bool watches_star, watches_traits;
    bool has_filters;                             /* in some scan */
    uint64_t rows;                                /* that its scans have passed */
    bool reads_value_as_text, has_encoded_values; /* see encoded.h; readers look for the second only with the first */
    bool reads_key_as_text;
    uint16_t time, keys[SQL_SESSION_KEYS_MAX];
    size_t key_count;
    bool has_odd_times;                      /* the number in some record's time column seems to have another unit */
    const char *refuter;                     /* the field that has refuted a guess */
    bool is_refuted;                         /* the budget's error says so */
    bool nulls_unreadable;                   /* as in the request */
    uint64_t not_json, timeless, unreadable; /* records, in the scan that met the most */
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
    /* The host may skip a record that fails one of these. So readers note nothing of it, unless `examines_skipped`. */
    sql_condition searches[SQL_CONDITIONS_MAX];
    size_t search_count;
    bool examines_skipped; /* they note its key's format, the fields that it has, and the searched fields' values */
    bool only_looks;       /* for fields, and so its records have no flaws */
    cnk_query *query;
} sql_scan;

static inline sql_scan cnk_sql_scan_of(sql_table *t, sql_columns columns) {
    const cnk_sql_scan all = {&t->about, false,     INT64_MIN, INT64_MAX, INT64_MIN,
                              INT64_MAX, INT64_MIN, INT64_MAX, NULL,      NULL};
    return (sql_scan){.about = all, .table = t, .columns = columns};
}

struct cnk_sql_piece {
    sql_buffer rows; /* packed */
    sql_buffer news; /* fields that the table watches for, as sql_fields has them */
    uint64_t row_count, not_json, timeless, unreadable;
    bool has_odd_times, has_encoded_values, has_json;
    sql_flaw flaw; /* the first */
    sql_key_formats key_formats[2];
    uint16_t seen[SQL_COLUMNS_MAX];
    uint8_t outcomes[SQL_COLUMNS_MAX];
};

#endif
