/* Finds out whether a statement may see a transaction in only some of its partitions (Q60). The query thread. */
#ifndef CNK_EXECUTOR_TRANSACTIONS_H
#define CNK_EXECUTOR_TRANSACTIONS_H

#include "sql/executor/run.h"

#define EXECUTOR_SPLIT_TRANSACTION_WARNING                                                                             \
    "transactions were under way, so the statement may have seen one in only some of its partitions. Run it again "    \
    "when they have ended"

/* Sets run->may_split_transaction. It does nothing until a scan has set run->reads_transactions, and works once for the topics that
 * are open. Returns 0, ENOMEM, ETIMEDOUT or ECANCELED. */
int cnk_executor_transactions_check(executor_run *run, chronik_error *err);

#endif
