/* The table of all functions, operators and aggregates. Each of its sections stands in the file that implements it.
 * The binder finds a call here, and the manual lists the same rows. */
#ifndef CNK_SQL_CALLS_H
#define CNK_SQL_CALLS_H

#include "sql/engine/types.h"

enum { SQL_ARGUMENTS_MAX = 100, SQL_CALL_TEXT_BYTES = 96 };

enum {                        /* flags of a row */
       SQL_AGGREGATE = 1,     /* it takes FILTER and OVER behind its text, and DISTINCT before its only argument */
       SQL_WINDOW = 2,        /* it needs OVER */
       SQL_COLLECTS = 4,      /* an aggregate that takes DISTINCT and ORDER BY as further arguments: see sql_match */
       SQL_CAN_FAIL = 8,      /* some values are an error */
       SQL_TAKES_NULL = 16,   /* `run` also gets NULL. Otherwise a NULL argument makes the result NULL */
       SQL_INTERNAL = 32,     /* only the writer calls it. Its name begins with a blank, so no statement can */
       SQL_SHOWS_REAL = 64,   /* as a result column, its integer shows as a real */
       SQL_EXACT_TYPES = 128, /* it takes no argument that would have to be converted */
       SQL_VOLATILE = 256     /* equal arguments may give another result */
};

typedef struct sql_call sql_call; /* see call.h */

typedef struct sql_function {
    const char *name; /* in lower case, or an operator's signs. Blanks separate several names of the same function */
    /* The names of the types, as in "text, integer? -> text". Behind a name, ? makes it optional and * repeats it.
     * "same" is the common type of all arguments that are so marked, and "all" is any type as it is. */
    const char *types;
    void (*run)(sql_call *c); /* NULL: SQLite computes it */
    int variant;              /* for `run` */
    unsigned flags;
    /* An expression, and its value for the last record of the manual's example. An internal row has no answer. */
    const char *example, *answer;
    /* For SQLite; NULL calls `run`. $0 is this row's code, and ${name} an internal row's. An aggregate with both calls `run`
     * before OVER, since SQLite's min() and max() are wrong in large moving frames. */
    const char *text;
} sql_function;

typedef struct sql_section {
    const char *title;
    const sql_function *rows;
    size_t count;
} sql_section;

/* Returns the nth section of the table, or NULL behind the last. */
const sql_section *cnk_sql_section_at(size_t n);

typedef struct sql_match {
    const sql_function *function;
    sql_type result;
    sql_reading arguments[SQL_ARGUMENTS_MAX]; /* how the writer reads each argument */
    /* What the writer writes. It needs no parentheses around it. $1 to $9 stand for an argument, and $1+ for all
     * arguments from that one on, with commas between them. An argument beside an operator needs parentheses, unless
     * the operator is || and the argument is a || too.
     *
     * With SQL_COLLECTS the writer adds arguments before the last parenthesis: a text, and a SQL_USE_ORDER key for each
     * term of ORDER BY. The text is "u" for DISTINCT or else "-", and then a letter for each key: a or d for ascending or
     * descending with NULL last, and A or D with NULL first. Without DISTINCT and ORDER BY it is '-'. */
    char text[SQL_CALL_TEXT_BYTES];
    char window_text[SQL_CALL_TEXT_BYTES]; /* takes its place if OVER follows */
    /* Not 0: the call can be a link of a chain. `(a + b) * c` is f('12,14', a, b, c), where 12 and 14 are the links of +
     * and *. Each link takes the result so far and one more argument. That result must need no reading. */
    unsigned link;
} sql_match;

typedef enum sql_finding { SQL_FOUND, SQL_NO_SUCH_NAME, SQL_NO_SUCH_TYPES } sql_finding;

/* Finds the row that suits the arguments best. The name may be in any case. */
sql_finding cnk_sql_function_find(cnk_text name, const sql_operand *arguments, size_t count, sql_match *ret);

/* Returns the code that calls a row with this type. With decimal, a row that gives a part of JSON keeps a fraction's digits. */
unsigned cnk_sql_function_code(const sql_function *f, sql_type type);

/* Returns the flags of the first row with this name that takes so many arguments, or -1 if there is none. */
int cnk_sql_function_flags(cnk_text name, size_t count);

/* Writes why cnk_sql_function_find found nothing, and what to write: the types that the function takes, the spelling here
 * of another dialect's function, or a similar name. The caller adds the place. */
void cnk_sql_function_explain(cnk_text name, const sql_operand *arguments, size_t count, char *ret_text, size_t size);

#endif
