/* The open files of the running process, for the calls that take a path. */
#ifndef WORLD_FILES_H
#define WORLD_FILES_H

#include "world/disk.h"

/* Returns a new descriptor with the flags of open(2). */
int file_open(inode *n, int flags);

/* Returns a descriptor's inode, or NULL for AT_FDCWD. */
inode *file_inode(int fd);

/* Returns the listing that stands for a DIR. It takes the descriptor. */
struct file *WRAP(fdopendir)(int fd);

#endif
