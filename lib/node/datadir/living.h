/* Finds out, before a restore, whether a node of the store's cluster still runs. */
#ifndef CNK_DATADIR_LIVING_H
#define CNK_DATADIR_LIVING_H

#include "node/datadir/restore.h"

/* Asks all of cluster.peers, and blocks. r->io must be the system's. EBUSY: one of them runs, and may have data; ENOMEM. */
int cnk_datadir_living_check(const cnk_recovery *r, chronik_error *err);

#endif
