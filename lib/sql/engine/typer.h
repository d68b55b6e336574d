/* Gives each expression of a bound tree its type, and replaces it by one that computes the same inside SQLite.
 * types.h and calls.h have the rules; this step applies them. It builds new expressions, since aliases share the bound ones. */
#ifndef CNK_SQL_TYPER_H
#define CNK_SQL_TYPER_H

#include "sql/engine/calls.h"
#include "sql/engine/tree.h"

bool cnk_sql_type_tree(sql_tree *t);

/* ---- shared by the files type_*.c and traits.c ------------------------------------------------------------------------ */

typedef enum sql_stage {
    SQL_STAGE_FILTER,   /* ON and WHERE */
    SQL_STAGE_ROWS,     /* GROUP BY, and other places without aggregates and windows */
    SQL_STAGE_ARGUMENT, /* of an aggregate */
    SQL_STAGE_GROUPS,   /* HAVING, and the parts of a window function */
    SQL_STAGE_RESULTS   /* and ORDER BY */
} sql_stage;

/* Where an expression stands. */
typedef struct sql_typing {
    sql_tree *tree;
    const struct sql_typing *outer; /* where its query stands */
    const sql_select *select;       /* may be NULL */
    sql_stage stage;
    bool is_guarded;         /* a condition may spare it, as in a branch of CASE */
    bool is_grouped;         /* it is computed once for each group */
    bool ignores_declared;   /* it is the field of a TRY_CAST, which sql.columns must not make fail */
    bool ignores_sample;     /* it is the field of a cast that says what the field is */
    bool wants_float;        /* it is the number of a cast to a float, which may round it */
    bool is_group_term;      /* it is a part of a term of GROUP BY */
    bool sorts_by_least;     /* an ungrouped column stands for its least value, as in GROUP BY date(at) ORDER BY at */
    const sql_expr *indexed; /* the bound expression that the innermost subscript follows */
    const sql_expr *extreme; /* the SELECT's only min() or max() */
    sql_exprs *checks;       /* takes aggregates that must be computed for the sake of an ungrouped column */
} sql_typing;

void cnk_sql_type_query(sql_tree *t, const sql_typing *outer, sql_query *q);
/* Returns a new query that passes on the results of a typed one. */
sql_query *cnk_sql_type_over(sql_tree *t, sql_query *q);
void cnk_sql_type_combination(sql_tree *t, sql_query *q);                     /* its SELECTs are typed */
void cnk_sql_type_columns(sql_tree *t, sql_exprs *const *rows, size_t count); /* gives each column one type */

/* These take a bound expression, and return a typed one. Only cnk_sql_type_row may return an EXPR_ROW. */
sql_expr *cnk_sql_type_expr(const sql_typing *in, const sql_expr *e);
sql_expr *cnk_sql_type_row(const sql_typing *in, const sql_expr *e);
sql_expr *cnk_sql_type_condition(const sql_typing *in, const sql_expr *e); /* NULL gives NULL */
sql_expr *cnk_sql_type_call(const sql_typing *in, const sql_expr *e);      /* or an operator */

/* These take typed expressions. */
sql_expr *cnk_sql_type_comparison(const sql_typing *in, const char *op, sql_expr *left, sql_expr *right);
sql_expr *cnk_sql_type_between(const sql_typing *in, sql_expr *value, const sql_exprs *bounds);
sql_expr *cnk_sql_type_in_list(const sql_typing *in, sql_expr *left, const sql_exprs *list);
sql_expr *cnk_sql_type_in_query(const sql_typing *in, sql_expr *left, sql_query *q);
/* Returns whether one reading of `left` serves for all others. If so, `to` gets the readings of `left` and of each other. */
bool cnk_sql_comparison_keys(const sql_typing *in, sql_use use, sql_expr *left, const sql_exprs *others, sql_exprs *to);
sql_expr *cnk_sql_call(const sql_typing *in, const char *at, const char *name, sql_expr *first, sql_expr *second);
sql_expr *cnk_sql_call_of(const sql_typing *in, const char *at, const char *name, const sql_exprs *args, bool has_over);
sql_expr *cnk_sql_read_by(const sql_typing *in, sql_expr *e, sql_reading how);
sql_expr *cnk_sql_read_as(const sql_typing *in, sql_expr *e, sql_type type);
sql_expr *cnk_sql_read_uuid(const sql_typing *in, sql_expr *e, sql_use use);
/* Returns a field as its record has it, if `e` reads it as a guessed type. Otherwise returns `e`. */
sql_expr *cnk_sql_unguessed(sql_tree *t, sql_expr *e);
/* Returns the same value, and the answer has the warning if there is such a value. */
sql_expr *cnk_sql_with_warning(const sql_typing *in, sql_expr *e, const char *text);
sql_sense cnk_sql_sense_among(const sql_exprs *values, sql_type type); /* of those that have the type */
bool cnk_sql_is_key(sql_tree *t, const sql_expr *e, sql_use use);      /* its values compare rightly with each other */
sql_expr *cnk_sql_key(const sql_typing *in, sql_expr *e, sql_use use); /* returns `e` if it is its own key */
/* Fails a sort by a field of numbers once it meets one as a text, even among texts alone. Refuses a record of a schema,
 * whose members would count in the order of their names. */
void cnk_sql_check_order(sql_tree *t, const sql_expr *e);
/* Returns the same value, for a call that compares its values itself. The statement fails if they are mixed. */
sql_expr *cnk_sql_compared(sql_tree *t, sql_expr *e);
sql_expr *cnk_sql_order_by(const sql_typing *in, const sql_expr *term, sql_expr *key); /* in the term's direction */
sql_type cnk_sql_common_type(const sql_exprs *branches);
bool cnk_sql_has_bigint(const sql_exprs *values);

enum {
    SQL_KEYED = 1 << CNK_SQL_BLOB | SQL_SEEN_TIME, /* values that may differ from their keys */
    SQL_NOT_NUMBER = SQL_KEYED | 1 << CNK_SQL_TEXT,
    SQL_NOT_PLAIN_TEXT = SQL_KEYED | 1 << CNK_SQL_INTEGER | 1 << CNK_SQL_REAL
};

/* Returns whether the expression is a field that has none of these traits. If so, a record that has one refutes the guess. */
bool cnk_sql_assume_without(sql_tree *t, const sql_expr *e, unsigned traits);
/* Returns whether the fields that the value comes from have shown dates, and no numbers. */
bool cnk_sql_has_dates(sql_tree *t, const sql_expr *e);
/* Returns whether they have shown dates or times. */
bool cnk_sql_has_times(sql_tree *t, const sql_expr *e);
/* Returns whether a field that the number comes from has a fraction. If not, a record that has one refutes the guess. */
bool cnk_sql_has_fractions(sql_tree *t, const sql_expr *e);
/* Returns whether a number from fields divides as an integer. In a pinned view, the records so far decide that. */
bool cnk_sql_divides_whole(sql_tree *t, const sql_expr *e);

/* ---- typed nodes ------------------------------------------------------------------------------------------------------ */

sql_expr *cnk_sql_constant(sql_tree *t, const char *at, sql_type type, cnk_sql_value value);
sql_expr *cnk_sql_typed(sql_tree *t, sql_type type, sql_expr_kind kind, const char *name, sql_expr *first,
                        sql_expr *second);
sql_expr *cnk_sql_retyped(sql_tree *t, const sql_expr *e, sql_type type); /* a copy */
sql_expr *cnk_sql_typed_column(sql_tree *t, const char *at, sql_from *from, size_t number);
sql_expr *cnk_sql_typed_result(sql_tree *t, const sql_expr *like, sql_expr *value);
/* Joins conditions with AND or OR, so that the tree is low. The list is not empty. */
sql_expr *cnk_sql_join_conditions(sql_tree *t, const char *op, sql_exprs conditions);
/* Refuses with a text of several sentences, and puts the place behind the first. Returns a NULL to go on with. */
sql_expr *cnk_sql_refuse_typed(sql_tree *t, const char *at, const char *text);
const char *cnk_sql_describe(sql_tree *t, const sql_expr *e); /* for messages */

/* Returns whether it is the aggregate that gives the one value of an ungrouped column. */
static inline bool cnk_sql_is_only(const sql_expr *e) { return e->function && strcmp(e->function->name, " only") == 0; }

static inline bool cnk_sql_is_document(const sql_expr *e) { return e->type == SQL_TYPE_JSON && !e->sense; }

static inline sql_operand cnk_sql_operand(const sql_expr *e) {
    return (sql_operand){e->type, e->type == SQL_TYPE_LITERAL ? e->value.text : (cnk_text){"", 0}};
}

#endif
