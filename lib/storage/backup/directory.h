/* Copies the data directory of a running single node into a new directory. One thread at a time. */
#ifndef CNK_BACKUP_DIRECTORY_H
#define CNK_BACKUP_DIRECTORY_H

#include "storage/backup/backup.h"

#define CNK_BACKUP_OF_CLUSTER                                                                                          \
    "a cluster is backed up to an object store, since one node's directory cannot be opened alone. See "               \
    "chronik-recovery(7)"

/* A copy has the file CNK_FILE_MANIFEST until a node opens it. Behind the head, each file in wal/ and packs/ has a line "PATH BYTES". */
#define CNK_BACKUP_MANIFEST_HEAD "chronik-backup=1\n"

typedef struct cnk_backup_directory cnk_backup_directory;

/* Prepares a copy to `path`, without I/O. It borrows data_dir, and ignores the options' store. EINVAL, ENOMEM. */
int cnk_backup_directory_new(const cnk_backup_options *options, const char *data_dir, const char *path,
                             chronik_error *err, cnk_backup_directory **ret_copy);
/* Copies one piece, and blocks. Returns 1 if there is more, 0 once the copy is durable under its name, or an error of
 * chronik_node_backup. */
int cnk_backup_directory_step(cnk_backup_directory *c, chronik_error *err);
/* Frees the state, and deletes an unfinished copy. Blocks. */
void cnk_backup_directory_free(cnk_backup_directory *c);

#endif
