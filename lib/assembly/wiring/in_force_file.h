/* Writes the file `in-force`, from which in_force.c takes the values that only a running node knows. Shard 0's thread.
 *
 * Each line is NAME, VALUE and ORIGIN, with tabs between them. A node never reads the file, so it is not synced, and its loss costs
 * nothing. */
#ifndef CNK_NODE_IN_FORCE_FILE_H
#define CNK_NODE_IN_FORCE_FILE_H

#include <chronik/io.h>
#include <chronik/node.h>

#include "platform/base/bytes.h"

#define CNK_IN_FORCE_DYNAMIC "set at run time"      /* the origin of a value that overrides the configuration */
#define CNK_IN_FORCE_DEFAULT "default of this node" /* of one that yields to it */

typedef struct cnk_in_force_file {
    uint64_t wal_file_bytes, wal_budget_bytes; /* as the start has fitted them */
    uint64_t text_hash;                        /* of the last text */
    cnk_writer text;                           /* the job's while `is_writing` */
    chronik_job job;
    bool is_writing;
} cnk_in_force_file;

/* Rewrites the file in a job, if the node is ready and a value has changed. */
void cnk_node_in_force_write(chronik_node *node);

#endif
