/* rebuild: makes one node's data directory from copies of a lost cluster's directories. lib/storage/backup/README.md says what is chosen, and why.
 *
 * Everything blocks, on a thread that has a loop to itself. */
#ifndef CNK_DATADIR_REBUILD_H
#define CNK_DATADIR_REBUILD_H

#include <chronik/io.h>

#include "replication/replica/replica.h"

#define CNK_REBUILD_SOURCES_MAX 512u

typedef struct cnk_rebuild_options {
    const chronik_io *io;
    const chronik_io *objects; /* as the tier has it */
    const chronik_loop *loop;
    void (*wait)(void *arg, bool (*is_over)(void *what), void *what); /* runs the loop until then */
    void (*line)(void *arg, const char *text);                        /* what an operator should know */
    void *arg;
    const char *dir; /* gets wal/ and packs/ */
    const char *const
        *sources; /* restored directories, which are changed. The first one with metadata names the cluster */
    size_t source_count;
    bool *used;          /* NULL, or one for each source: set if the metadata or a partition is taken from it */
    uint64_t file_bytes; /* of the logs' new files */
    cnk_voter self;
    uint32_t recoveries; /* with this one */
    int64_t now_ms;
} cnk_rebuild_options;

/* Durable when it returns 0. After a failure or a crash, all directories are garbage. */
int cnk_datadir_rebuild(const cnk_rebuild_options *options, chronik_error *err, cnk_uuid *ret_cluster_id);

#endif
