/* cluster.expect.id: a node that has lost its data must not begin anew under the old name. */
#ifndef CNK_DATADIR_EXPECTED_H
#define CNK_DATADIR_EXPECTED_H

#include "node/runtime/runtime.h"

/* Returns the id in cluster.expect.id, or zero if any cluster will do. */
cnk_uuid cnk_datadir_expected_id(const cnk_runtime *rt);
/* Checks the directory against that id, once the identity is read. EINVAL: the directory is another cluster's, or it is
 * empty and has no nodes to join. */
int cnk_datadir_expected_check(const cnk_runtime *rt, chronik_error *err);

#endif
