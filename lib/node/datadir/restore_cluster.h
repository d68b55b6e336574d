/* Restores one node from the backups of a lost cluster. */
#ifndef CNK_DATADIR_RESTORE_CLUSTER_H
#define CNK_DATADIR_RESTORE_CLUSTER_H

#include "node/datadir/restore.h"
#include "node/runtime/runtime.h"

/* Makes wal/ and packs/ from all copies. Of the result, the identity is a new one, and the sizes are sums. */
int cnk_datadir_restore_cluster(cnk_recovery *r, chronik_error *err, cnk_backup_result *ret_result);

#endif
