/* The types of a topic's fields. The option sql.columns declares them. Otherwise a view's query or the sample's schemas state
 * them, or the sample's values suggest them. They apply in all statements but the pinned ones that are not strict. */
#ifndef CNK_SQL_DECLARED_H
#define CNK_SQL_DECLARED_H

#include "sql/engine/session.h"
#include "sql/engine/tree.h"

typedef struct sql_declared_field {
    const char *path;
    sql_type type;   /* SQL_TYPE_NULL: the option lacks it */
    bool is_uuid;    /* by the option, or else by all that state its type */
    bool is_narrow;  /* likewise: an integer of at most 32 bits, whose sum is an integer too */
    unsigned kinds;  /* a bit for the sql_type of each value in the sample */
    unsigned stated; /* likewise for each type that the sample's schemas or the view's queries give it */
    bool is_open;    /* a schema has it as a list, a map or a choice */
    bool is_array;   /* it had only lists when a strict view was defined */
    bool is_refuted; /* an older value cannot be read as the type that these suggest */
    struct sql_declared_field *next, *children[SQL_TRIE_WIDTH];
} sql_declared_field;

typedef struct sql_declared { /* in its table's pool */
    sql_declared_field *fields, *trie;
    size_t field_count;

    bool applies;         /* if not, only a view's intervals are read as their type */
    bool is_view;         /* so a boolean may be stored as 1 or 0 */
    bool is_fixed;        /* a strict view has stored the types, so no record changes them */
    bool fills_star;      /* `*` has the columns of sql.columns, and lacks other fields on purpose */
    const char *left_out; /* a field that a record has, and `*` lacks; NULL: none so far */
} sql_declared;

/* Returns whether fields and milliseconds have the types that the PostgreSQL port shows. */
static inline bool cnk_sql_has_column_types(const sql_tree *t) { return t->request->session || t->request->is_strict; }

/* Returns the type that is declared or stated, or else SQL_TYPE_NULL. The field may be NULL. */
sql_type cnk_sql_known_type(const sql_declared_field *field);
/* Returns whether the types depend on the values of the sample. */
bool cnk_sql_declared_needs_values(const sql_declared *d);
/* Returns the field, and adds it if need be. NULL: there are too many, or the budget has failed. */
sql_declared_field *cnk_sql_declared_add(sql_budget *b, sql_table *t, cnk_text path);
/* Notes a type that a schema or a view's query gives the field. `oid` may be 0. */
void cnk_sql_declared_state(sql_declared_field *field, sql_type type, uint32_t oid);
/* Notes the members of a value of the sample, which is valid JSON. */
void cnk_sql_declared_sample(sql_budget *b, sql_table *t, cnk_text value);
/* Notes a top-level field that a reader has met. Its fact may be NULL. */
void cnk_sql_declared_news(sql_budget *b, sql_table *t, cnk_text path, const sql_fact *fact);
/* Returns SQL_TYPE_NULL unless the option names this column. */
sql_type cnk_sql_declared_type(const sql_table *t, size_t column);

bool cnk_sql_is_declared_uuid(const sql_table *t, size_t column);
/* Returns the kinds of the field's values. Schemas decide if they agree. */
unsigned cnk_sql_declared_kinds(const sql_declared_field *field);
/* Returns whether the column's texts are the base64 of a schema's bytes. */
bool cnk_sql_is_base64(const sql_table *t, size_t column);
/* Returns the type that the sample gives a column, or SQL_TYPE_NULL if its values behave as that type without a reading, or
 * are mixed. */
sql_type cnk_sql_suggested_type(const sql_table *t, size_t column);
/* Returns whether reading a field's value as the type that the sample suggests loses nothing. Any thread. */
bool cnk_sql_suits_guess(sql_type guess, const cnk_sql_value *value);
/* Fails because a way has met another value, and lets the statement begin again without the guess. Returns false. */
bool cnk_sql_guessed_type_fail(sql_budget *b, sql_table *t, const sql_column *way);
/* Notes that a way has met an unreadable value. If it reads the suggested type, the statement may begin again without that. */
void cnk_sql_suggestion_refute(sql_table *t, const sql_column *way);

static inline size_t cnk_sql_parameter_place(const sql_tree *t, const cnk_sql_value *value) {
    return (size_t)((const char *)value - (const char *)t->request->params) / sizeof(cnk_sql_param);
}

/* Returns the type that the client has given one of the request's parameters. */
static inline sql_type cnk_sql_declared_parameter(const sql_tree *t, const cnk_sql_value *value) {
    return t->request->session->parameter_types[cnk_sql_parameter_place(t, value)];
}

/* Returns the type under which a typed expression leaves the port. */
sql_type cnk_sql_shown_type(sql_tree *t, const sql_expr *e);
/* Returns whether its values are integers whatever the records hold: by a literal, a cast, a schema or sql.columns. */
bool cnk_sql_is_surely_whole(sql_tree *t, const sql_expr *e);
sql_result cnk_sql_shown_result(sql_tree *t, size_t column);
/* Returns the type that holds values of these kinds. */
sql_type cnk_sql_type_of_kinds(unsigned kinds);
/* Tells the session the type of `e`, if that is a parameter without one. Where the use leaves the type open, `beside` gives
 * it, which may be NULL. */
void cnk_sql_parameter_use(sql_tree *t, const sql_expr *e, sql_type use, const sql_expr *beside);

/* Returns the type that a value of the type any suggests: an integer, a decimal, a date, a timestamp, or its own.
 * No type holds a time with nanoseconds, so that gives the type any. */
sql_type cnk_sql_kind_of(cnk_sql_value value);
const sql_declared_field *cnk_sql_declared_field(const sql_table *t, const char *path); /* may be NULL */

#endif
