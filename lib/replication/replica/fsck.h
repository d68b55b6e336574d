/* Compares the WAL with the packs as a start does, for fsck. It never asks the object store. */
#ifndef CNK_REPLICA_FSCK_H
#define CNK_REPLICA_FSCK_H

#include "replication/replica/replica.h"
#include "storage/log/markers.h"
#include "storage/tier/tier.h"

/* Comes before packs that are newer than the WAL are given up. It may append to the streams on the disk. */
typedef int cnk_replica_before_cut(void *say_arg, cnk_tier *packs, const char *wal_dir, chronik_error *err);

/* Checks that the WAL and the packs fit together, while no node runs. `say` (may be NULL) gets a sentence for each
 * finding. Repairs the packs unless `before_cut` is NULL. `metadata`: the group that is no partition. 0: they
 * fit, or do now. ECORRUPT: they do not, or the WAL cannot be recovered. EUNSUPPORTED, EIO, ENOMEM. Blocks. */
int cnk_replica_fsck(const chronik_io *io, const char *wal_dir, const char *packs_dir, uint64_t metadata,
                     cnk_replica_before_cut *before_cut, void (*say)(void *arg, const char *sentence), void *say_arg,
                     chronik_error *err);

/* Writes the payload of the first entry of a stream that has one member. */
void cnk_replica_sole_config_write(cnk_writer *w, const cnk_voter *member);

/* Works as cnk_log_outcomes_note, from a replica's state. A state that is empty or unreadable tells nothing. ENOMEM. */
int cnk_replica_outcomes_note(cnk_map *by_stream, uint64_t stream, const uint8_t *state, size_t len,
                              uint64_t applied_index);

#endif
