/* Keeps the shards of a node in step. Shard 0 sends each further shard a bulletin, which comes back with that shard's report.
 *
 *     shard 0 ── the roster, the metadata's quorum and progress ──► shard
 *             ◄──────────────── cnk_shard_report ──────────────────
 *
 * One is under way to each shard at most, and the next one is always the newest. They leave after each change, and at each look
 * at the disk. */
#ifndef CNK_CONTROLLER_BULLETIN_H
#define CNK_CONTROLLER_BULLETIN_H

#include "shard/peers.h"

int cnk_controller_bulletin_new(cnk_nodes *further);               /* ENOMEM. It is freed with the controller */
void cnk_controller_bulletins_begin(cnk_broker *broker);           /* the first ones, while no further shard runs */
void cnk_controller_signalled(cnk_nodes *nodes, unsigned signals); /* for cnk_shard_hooks */

#endif
