/* A statement as a tree. The parser builds it, the later steps change it in place, and the writer turns it into SQLite's SQL.
 *
 * Building never returns NULL. Without memory it returns a spare node, and the budget has the error. So a step may finish the node at
 * hand without checks, but it walks into no other node once cnk_sql_tree_goes_on is false. */
#ifndef CNK_SQL_TREE_H
#define CNK_SQL_TREE_H

#include "sql/engine/catalog.h"
#include "sql/engine/differences.h"

enum { SQL_HEIGHT_MAX = 200, SQL_PARAMETERS_MAX = 1000, SQL_RESULTS_MAX = 2000 };

typedef struct sql_expr sql_expr;
typedef struct sql_from sql_from;
typedef struct sql_query sql_query;

typedef struct sql_exprs {
    sql_expr **at;
    size_t count;
} sql_exprs;

typedef enum sql_expr_kind {
    EXPR_NULL,
    EXPR_BOOLEAN,   /* name: TRUE or FALSE */
    EXPR_NUMBER,    /* name: as written, perhaps behind a minus */
    EXPR_STRING,    /* name: the text */
    EXPR_BYTES,     /* name: hex digits */
    EXPR_PARAMETER, /* name: as written; number: from 1 */
    EXPR_NAME,      /* name: all parts, with points between them; number: the length of the first of several parts */
    EXPR_COLUMN,    /* a bound name. name: for answers; from; number: the column of its table, query or function */
    EXPR_KEY,       /* from; number: one of its keys */
    EXPR_HASH_KEY,  /* from; number: one of the keys of its hash join */
    EXPR_ALIAS,     /* a name or position that is bound to a result. number: its place; args: the EXPR_RESULT */
    EXPR_PREFIX,    /* name: the operator; args: one */
    EXPR_INFIX,     /* name: the operator; args: two, and a third for ESCAPE */
    EXPR_BETWEEN,   /* args: three */
    EXPR_IN,        /* args: the value, and then the list unless there is a query */
    EXPR_CASE,      /* args: an operand if their count is even, pairs of WHEN and THEN, and ELSE */
    EXPR_CAST,      /* name: the type in lower case; args: the value, and then the type's numbers */
    EXPR_COLLATE,   /* name; args: one */
    EXPR_CALL,      /* name: in lower case; args; order; filter; over */
    EXPR_ROW,       /* args */
    EXPR_EXISTS,    /* query */
    EXPR_SUBQUERY,  /* query; number: once it is typed, its column of the query that was written */
    /* These come from the typer. */
    EXPR_VALUE,    /* value; number: from 1, of a parameter whose type the session wants to learn */
    EXPR_TEMPLATE, /* name: SQLite's text, with $1 for an argument as in calls.h; args; filter; over */
    /* These are no values. */
    EXPR_STAR,   /* name: the table, or NULL */
    EXPR_RESULT, /* name; label; args: one */
    EXPR_ORDER,  /* args: one */
    EXPR_WINDOW, /* name: the window that it extends; label: its own name; args: PARTITION BY; order; filter: the frame */
    EXPR_WORDS   /* name: keywords, which stand before the args */
} sql_expr_kind;

typedef enum sql_nulls { SQL_NULLS_UNSAID, SQL_NULLS_FIRST, SQL_NULLS_LAST } sql_nulls;

/* What a type alone does not tell. JSON that is no array is a document, which counts from 0 and sorts as jsonb. */
typedef enum sql_sense { SQL_SENSE_PLAIN, SQL_SENSE_ARRAY, SQL_SENSE_UUID } sql_sense;

struct sql_expr {
    sql_expr_kind kind;
    uint16_t height;
    bool is_distinct;     /* CALL */
    bool is_within_group; /* CALL: `order` has the values to aggregate */
    bool is_new_form;     /* CAST, substring(): it is written in a way that SQLite lacks */
    bool asks_truth;      /* INFIX: IS TRUE or IS FALSE, perhaps with NOT */
    bool is_trying;       /* CAST: TRY_CAST */
    bool is_list;         /* PARAMETER, and its VALUE: it stands in ANY() */
    bool is_rolled_up;    /* CASE: it gives a term of ROLLUP, or NULL */
    bool is_planned;      /* IN: row_in.c leaves it alone */
    bool is_descending;   /* ORDER */
    bool is_bare_arrow;   /* INFIX: -> or the like, without parentheses around it */
    bool is_alias;        /* RESULT: the statement gives its name */
    bool is_starred;      /* RESULT: it comes from `*` */
    bool is_hidden;       /* RESULT: it only passes a name through `*` */
    bool is_record;       /* RESULT: it is a whole value, which stands for the fields of `*` */
    sql_nulls nulls;      /* ORDER */
    const char *at;       /* in the statement */
    const char *name;
    const char *label; /* RESULT: the name in answers, and in an outer `*` */
    size_t number;
    sql_exprs args, order;
    sql_expr *filter, *over;
    sql_query *query;
    sql_from *from;
    /* from the typer */
    sql_type type;
    sql_sense sense;
    bool can_fail;
    bool was_decimal; /* it has become any, beside a field */
    bool was_integer; /* likewise */
    bool is_bigint;   /* an integer that has this type in PostgreSQL, where the sum of such is a decimal */
    bool is_double;   /* a decimal that is a float in PostgreSQL, where halves round to even */
    bool has_scale;   /* it is known how many digits a decimal has behind its point */
    int16_t scale;
    uint16_t oid; /* of a cast to a type that PostgreSQL has narrower than `type`, or 0 */
    cnk_sql_value value;
    const struct sql_function *function; /* TEMPLATE; may be NULL */
    const char *links;                   /* TEMPLATE: the operators of its chain, or NULL */
};

/* A table of WITH. */
typedef struct sql_with {
    const char *name, *hint; /* the hint is "", "MATERIALIZED " or "NOT MATERIALIZED " */
    sql_query *query;
    unsigned number; /* 0: nothing reads it, and it is not bound */
    struct sql_with *next;
} sql_with;

/* topic(), latest(), tumble(), hop() or session(). */
typedef struct sql_table_call {
    cnk_sql_kind kind;
    const char *begin, *end; /* in the statement */
    const char *topic, *time, *keys[SQL_SESSION_KEYS_MAX];
    const char *alignment[2]; /* an offset and a zone, in any order */
    bool is_exact, in_seconds, states_unit;
    bool is_history, skips_unreadable; /* its topic stands in history(), or in readable() */
    size_t key_count;
    int64_t step_ms, size_ms;
    sql_table *table;
    struct sql_table_call *next; /* in the statement */
} sql_table_call;

typedef enum sql_from_kind {
    FROM_NAME,     /* name; the binder makes it a TABLE or a QUERY */
    FROM_TABLE,    /* table; call, unless it is a plain topic */
    FROM_QUERY,    /* query; with, if it is a table of WITH */
    FROM_VALUES,   /* args: rows */
    FROM_FUNCTION, /* name; args */
    FROM_GROUP     /* first: joins in parentheses */
} sql_from_kind;

#define SQL_UNNEST_NAMES                                                                                               \
    "unnest json_array_elements jsonb_array_elements json_array_elements_text jsonb_array_elements_text"
#define SQL_UNNEST_ALIAS " unnest"                                   /* of such a call among the results */
enum { SQL_EACH_KEY, SQL_EACH_VALUE, SQL_EACH_TYPE, SQL_EACH_ATOM }; /* the first columns of a function */

typedef enum sql_join_kind { JOIN_INNER, JOIN_CROSS, JOIN_LEFT, JOIN_RIGHT, JOIN_FULL } sql_join_kind;

/* One item of FROM, and its join with the items before it. */
struct sql_from {
    sql_from_kind kind;
    const char *at, *name, *alias;
    const char *schema; /* before the name; may be NULL */
    sql_exprs args;
    sql_exprs column_names; /* of VALUES or a function. A label is the name in SQLite */
    sql_table_call *call;
    sql_table *table;
    sql_query *query;
    sql_with *with;
    sql_from *first, *next;
    sql_join_kind join;
    bool is_natural;
    sql_exprs using_names;
    sql_expr *on;
    /* from the binder */
    unsigned number;       /* unique in the statement. The leaves of one FROM have rising numbers */
    sql_from *next_leaf;   /* the items of a SELECT, with its groups opened */
    bool is_unnest;        /* it takes an array, and no JSON */
    sql_type element_type; /* of jsonb_array_elements and its like in a checked statement; otherwise 0 */
    bool is_starred;       /* a `*` of its SELECT covers it */
    sql_from *group;       /* the parentheses around it, or NULL */
    /* from join_keys.c */
    sql_exprs keys; /* are computed once for each row that passes `filter` */
    sql_expr *filter;
    bool *is_used; /* of each column */
    /* from other rewrites */
    bool stays_last;           /* its loop lies inside those of all items before it */
    bool has_filler;           /* a subquery of one row stands before it; see reruns.c */
    struct sql_hashed *hashed; /* may be NULL */
};

/* A column of USING. It stands for the columns of its name in the leaves from `first` to `last`. */
typedef struct sql_merge {
    const char *name;
    sql_expr *expr;
    const sql_from *first, *last, *shown_by;
    struct sql_merge *next; /* an earlier one */
} sql_merge;

typedef struct sql_select {
    const char *at;
    const char *combiner; /* with the SELECTs before it: UNION, UNION ALL, EXCEPT or INTERSECT */
    bool is_distinct, groups_by_all;
    bool has_no_rows; /* see cnk_sql_pg_prune */
    sql_exprs distinct_on, results, groups, windows;
    sql_exprs group_levels; /* the number of each is the place of that term in ROLLUP, from 1, or else 0 */
    bool rolls_up;          /* it has ROLLUP or GROUPING */
    sql_from *levels;       /* the leaf with which rollup.c repeats its rows, or NULL */
    sql_from *from;
    sql_expr *where, *having, *qualify;
    struct sql_select *next;
    /* from the binder */
    sql_from *leaves;
    sql_merge *merges;
    bool is_bound;
    bool is_grouped; /* from the typer */
} sql_select;

struct sql_query {
    sql_with *with;
    bool says_recursive;
    bool says_limit;   /* also LIMIT ALL, and a limit inside parentheses around the whole query */
    sql_select *first; /* its results name the query's columns */
    sql_exprs column_names, order;
    sql_expr *limit, *offset;
    sql_expr *outer_offset; /* of a SELECT * that the writer puts around it; see hashed.c. May be NULL */
    /* from the binder */
    bool is_bound, is_recursive, is_star_watched;
    /* from the typer */
    bool is_being_typed, is_typed, is_traced;
    struct sql_query *next; /* of all in the tree */
};

typedef struct sql_tree {
    sql_budget *budget;
    sql_catalog *catalog;
    sql_pool pool;
    cnk_text text; /* borrowed */
    cnk_sql_dialect dialect;
    const cnk_sql_request *request; /* has the values of the parameters */
    sql_query *query;
    sql_table_call *calls;
    sql_exprs names;      /* all that the parser has read */
    sql_exprs parameters; /* likewise */
    sql_query *queries;
    struct sql_hashed *hashed;
    unsigned numbered;       /* items of FROM, and tables of WITH */
    bool has_volatile;       /* it has types, and calls a volatile function */
    bool has_patterns;       /* some WHERE or ON has a LIKE */
    bool has_collations;     /* the statement has a COLLATE */
    bool ignores_sample;     /* while cnk_sql_is_surely_whole runs */
    bool binds_series;       /* while the arguments of generate_series() are bound */
    struct sql_match *match; /* room for the typer */
    bool says_limit;         /* the statement as it was parsed */
    const char *spanning;    /* as cnk_sql_spans_rows */
    bool passes_records;     /* it is the statement of a view without windows */
    cnk_sql_view view;
    struct sql_own_field *own_fields; /* of each shown result, if the request has `marks_absent` */
    struct {
        sql_expr expr;
        sql_from from;
        sql_select select;
        sql_query query;
    } spare;
} sql_tree;

/* Fails with EINVAL, and returns false. SQL_PLACE in the format becomes " at line 1, column 8". */
#define SQL_PLACE "\1"
bool cnk_sql_refuse(sql_tree *t, const char *at, const char *format, ...) CHRONIK_PRINTF(3, 4);
void cnk_sql_tree_place(sql_tree *t, const char *at, int *ret_line, int *ret_column);
/* Each recursive function asks this first. False: there is an error, the time is up, or the stack is too deep. */
bool cnk_sql_tree_goes_on(sql_tree *t);

const char *cnk_sql_tree_text(sql_tree *t, cnk_text text); /* a copy with a NUL */
const char *cnk_sql_tree_print(sql_tree *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
const char *cnk_sql_lowered(sql_tree *t, const char *name);
void cnk_sql_exprs_add(sql_tree *t, sql_exprs *list, sql_expr *e);

sql_expr *cnk_sql_expr(sql_tree *t, sql_expr_kind kind, const char *at, const char *name);
void cnk_sql_expr_add(sql_tree *t, sql_expr *parent, sql_expr *arg); /* refuses a height above SQL_HEIGHT_MAX */
/* A node with one or two args, at the place of the first. `second` may be NULL. */
sql_expr *cnk_sql_expr_of(sql_tree *t, sql_expr_kind kind, const char *name, sql_expr *first, sql_expr *second);
/* Returns the operator for `value.member`. It keeps the member's type, as ->> does in a pinned statement. */
static inline const char *cnk_sql_member_operator(const sql_tree *t) {
    return t->budget->is_checked ? " value_arrow" : "->>";
}
sql_expr *cnk_sql_expr_and(sql_tree *t, sql_expr *a, sql_expr *b); /* either may be NULL */
sql_expr *cnk_sql_expr_column(sql_tree *t, const char *at, sql_from *from, size_t number);
sql_expr *cnk_sql_expr_result(sql_tree *t, sql_expr *value, const char *name);
sql_from *cnk_sql_from(sql_tree *t, sql_from_kind kind, const char *at);
sql_select *cnk_sql_select(sql_tree *t, const char *at);
sql_query *cnk_sql_query_of(sql_tree *t, sql_select *first);

/* Returns the request's value for a parameter, or refuses and returns NULL. $2 is the second one, as in PostgreSQL. */
const cnk_sql_value *cnk_sql_parameter_value(sql_tree *t, const sql_expr *e);

/* The nth of args, order, filter and over; NULL: no more. A query is no child. */
sql_expr *cnk_sql_expr_child(const sql_expr *e, size_t n);
bool cnk_sql_expr_is(const sql_expr *e, sql_expr_kind kind, const char *name);
bool cnk_sql_expr_equals(sql_tree *t, const sql_expr *a, const sql_expr *b); /* they are bound, and compute the same */

/* Returns the name that PostgreSQL gives to a bound result that is a call or a cast without an alias, or NULL. */
const char *cnk_sql_implied_name(const sql_expr *result);
/* Return the name and the label of a bound query's column. */
const char *cnk_sql_query_name(const sql_query *q, size_t column);
const char *cnk_sql_query_label(const sql_query *q, size_t column);
size_t cnk_sql_select_width(const sql_select *s); /* its results that are not hidden */

/* Returns whether a bound expression has a call of an aggregate without OVER, or one with OVER. Subqueries do not count. */
bool cnk_sql_has_aggregate(sql_tree *t, const sql_expr *e);
bool cnk_sql_has_window(sql_tree *t, const sql_expr *e);
bool cnk_sql_is_aggregate(const sql_tree *t, const sql_expr *call);

/* The value behind aliases, results and terms of ORDER BY. */
static inline sql_expr *cnk_sql_expr_value(sql_expr *e) {
    while (e->kind == EXPR_ALIAS || e->kind == EXPR_RESULT || e->kind == EXPR_ORDER) e = e->args.at[0];
    return e;
}

#endif
