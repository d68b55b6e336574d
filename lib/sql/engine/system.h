/* The system as our private SQLite sees it: memory from the statement's budget, and a file system that has only spools. */
#ifndef CNK_SQL_SYSTEM_H
#define CNK_SQL_SYSTEM_H

#include "sql/engine/budget.h"

int cnk_sql_system_start(void); /* any thread, any number of times. ENOMEM */
/* SQLite gives its allocator no argument. So every call into it stands between these two, which nest. */
sql_budget *cnk_sql_system_enter(sql_budget *b);
void cnk_sql_system_leave(sql_budget *outer);
/* Returns whether this thread runs a view's statement, whose messages must quote no value: the view stores them in the
 * metadata and with its group, where no erasure reaches them. Only the host of a view has `field`. */
bool cnk_sql_system_hides_values(void);
#ifdef CNK_TEST_HOOKS
void cnk_sql_system_allow_files(bool allow); /* for the whole process */
#endif

#endif
