/* Moves old records to the object store.  The partition's log records a segment only after its upload, and drops it
 * before its object is deleted. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_ARCHIVE_H
#define CNK_HOUSEKEEPING_ARCHIVE_H

#include "broker/shard/shard.h"

/* Schedules the next round, and starts the watch of the store. Another call only makes up for a lack of memory. */
void cnk_housekeeping_archive_start(cnk_shard *shard);

/* Applies a committed command to the partition's manifest. This and the next two serve cnk_replica_events. */
int cnk_housekeeping_archive_apply(void *partition, cnk_replica *replica, uint64_t index, const uint8_t *command,
                                   size_t len);
/* Notes a command that is appended, and not committed yet. */
int cnk_housekeeping_archive_received(void *partition, cnk_replica *replica, uint64_t index, const uint8_t *command,
                                      size_t len);
/* Forgets the commands that the log has lost. */
void cnk_housekeeping_archive_taken_back(void *partition, cnk_replica *replica, uint64_t last_index_kept);

#endif
