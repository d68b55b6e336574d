/* Moves old records to the object store. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_ARCHIVE_H
#define CNK_HOUSEKEEPING_ARCHIVE_H

#include "shard/shard.h"

typedef struct cnk_archive cnk_archive;
int cnk_housekeeping_archive_new(cnk_shard *shard);
void cnk_housekeeping_archive_free(cnk_shard *shard);
void cnk_housekeeping_archive_start(cnk_shard *shard); /* again: nothing, but where there was no memory */

/* Of a partition's replica: see cnk_replica_events. */
int cnk_housekeeping_archive_apply(void *partition, cnk_replica *replica, uint64_t index, const uint8_t *command,
                                   size_t len);
int cnk_housekeeping_archive_received(void *partition, cnk_replica *replica, uint64_t index, const uint8_t *command,
                                      size_t len);
void cnk_housekeeping_archive_taken_back(void *partition, cnk_replica *replica, uint64_t last_index_kept);

#endif
