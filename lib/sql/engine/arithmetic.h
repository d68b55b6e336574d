/* The operators + - * / and %. Whole operands give a whole result, and a real among them gives a real. Numbers of up to 15
 * digits are computed in decimal, unless their type is float. */
#ifndef CNK_SQL_ARITHMETIC_H
#define CNK_SQL_ARITHMETIC_H

#include "sql/engine/call.h"
#include "sql/engine/decimal.h"

/* Sets the call's result. `type` is integer, number, decimal or float. Division by zero gives NULL. */
void cnk_sql_operate(sql_call *c, char sign, sql_type type, cnk_sql_value a, cnk_sql_value b);
/* Does the same for a call whose variant is the sign, and copies no argument. */
void cnk_sql_run_operator(sql_call *c);

/* Gives a decimal without a fraction as an integer, or as its digits in the room. */
void cnk_sql_give_whole(sql_call *c, sql_decimal d);
/* Gives the nearest double. If that lacks digits, it gives a whole number exactly, and warns of any other. */
void cnk_sql_give_decimal(sql_call *c, sql_decimal d);
/* Gives the nearest double, or from 10^16 on the nearest whole number. From 10^15 on, a remainder warns. `b` is not zero. */
void cnk_sql_give_quotient(sql_call *c, sql_decimal a, sql_decimal b);
void cnk_sql_warn_of_rounding(sql_call *c);
/* Gives a real. One that is not a number is NULL, and an infinite one an error. */
void cnk_sql_give_real(sql_call *c, double real);
/* Fails the statement because an integer needs more than 38 digits. */
void cnk_sql_refuse_digits(sql_call *c);
/* Warns if so many places reach beyond the exact digits of a real, such as a quotient. */
void cnk_sql_check_places(sql_call *c, sql_decimal real, int places);

#endif
