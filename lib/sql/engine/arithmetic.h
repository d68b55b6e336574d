/* The operators + - * / and %. Whole operands give a whole result, and a real among them gives a real. Exact numbers are
 * computed in decimal, unless their type is float; see decimal.h. */
#ifndef CNK_SQL_ARITHMETIC_H
#define CNK_SQL_ARITHMETIC_H

#include "sql/engine/call.h"
#include "sql/engine/decimal.h"

/* Sets the call's result. `type` is integer, number, decimal or float. */
void cnk_sql_operate(sql_call *c, char sign, sql_type type, cnk_sql_value a, cnk_sql_value b);
/* Does the same for a call whose variant is the sign, and copies no argument. */
void cnk_sql_run_operator(sql_call *c);

/* Gives a decimal as an integer, or as its digits in the room. */
void cnk_sql_give_whole(sql_call *c, sql_decimal d);
/* Gives a decimal exactly. A pinned view gets the nearest double of a fraction. */
void cnk_sql_give_decimal(sql_call *c, sql_decimal d);
/* Gives the nearest double, or at least 20 digits where the operands need more than a double has. `b` is not zero. */
void cnk_sql_give_quotient(sql_call *c, sql_decimal a, sql_decimal b);
/* Gives a real. It must be a finite number. */
void cnk_sql_give_real(sql_call *c, double real);
/* Fails the statement because a number needs more than 38 digits. */
void cnk_sql_refuse_digits(sql_call *c);
/* Fails if so many places reach beyond the exact digits of a real, such as a quotient. */
void cnk_sql_check_places(sql_call *c, sql_decimal real, int places);

/* Returns whether a number is an integer, of any size. */
static inline bool cnk_sql_is_whole(const cnk_sql_value *v) {
    return v->type != CNK_SQL_REAL && !cnk_sql_is_long_fraction(v);
}

#endif
