/* The driver's access to all files. A call takes no time, and knows no faults and no capacity. A change is durable at once.
 * A path must exist, unless the function creates or tests it. */
#ifndef WORLD_TREE_H
#define WORLD_TREE_H

#include "world/disk.h"

enum { TREE_MISSING = -1, TREE_DIRECTORY = -2 };

/* Creates a directory with a new disk. */
disk *world_mount(const char *path);

/* Creates an empty file or directory. */
void world_create(const char *path, bool is_directory);

/* Returns a file's size, TREE_MISSING or TREE_DIRECTORY. */
int64_t world_size(const char *path);

/* Calls back for each name in a directory. */
void world_list(const char *path, void (*each)(const char *name));

/* Reads the start of a file. */
void world_read(const char *path, void *ret_bytes, size_t len);

/* Overwrites or extends a file. */
void world_write(const char *path, const void *bytes, size_t len, uint64_t position);

/* Sets a file's size. */
void world_truncate(const char *path, uint64_t size);

/* Gives an empty file the bytes and the time of another. */
void world_copy(const char *from, const char *to);
void world_link(const char *from, const char *to);
uint64_t world_inode(const char *path);
void world_keep_open(const char *path); /* as another program that never closes it */

/* Deletes a file or an empty directory. A mount point stays. */
void world_remove(const char *path);

#endif
