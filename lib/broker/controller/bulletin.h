/* Keeps the shards of a node in step. Shard 0 sends each further shard a bulletin, which comes back with that shard's report.
 *
 *     shard 0 ── the roster, the metadata's quorum and progress ──► shard
 *             ◄──────────────── cnk_shard_report ──────────────────
 *
 * One is under way to each shard at most, and the next one is always the newest. They leave after each change, and at each look
 * at the disk. */
#ifndef CNK_CONTROLLER_BULLETIN_H
#define CNK_CONTROLLER_BULLETIN_H

#include "broker/shard/peers.h"

/* Makes the bulletin of a shard other than 0, which is freed with its controller. Returns 0 or ENOMEM. */
int cnk_controller_bulletin_new(cnk_nodes *further);
/* Delivers the first bulletins directly. No further shard may run yet. */
void cnk_controller_bulletins_begin(cnk_broker *broker);
/* Acts on the signals that the shard has received. It serves cnk_shard_hooks. */
void cnk_controller_signalled(cnk_nodes *nodes, unsigned signals);

#endif
