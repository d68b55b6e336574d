/* The statements about views, and lengths of time. sql.h has the rest. */
#ifndef CNK_SQL_COMMAND_H
#define CNK_SQL_COMMAND_H

#include "platform/sql_syntax/lexer.h"

bool cnk_sql_duration_take(sql_lexer *l, int64_t *ret_ms); /* '1m', INTERVAL '1' MINUTE, INTERVAL '1 minute' */

#endif
