/* Disks in the world's memory. All hosts share one tree of names, in which each disk is mounted on a directory.
 *
 * A change is visible at once. It is durable after an fsync of its file or directory, or after WRITE_BACK_NS. Until then it
 * has an undo record, by which a power cut takes it back. An fsync of a file does nothing for its name. */
#ifndef WORLD_DISK_H
#define WORLD_DISK_H

#include <limits.h>

#include "platform/base/list.h"
#include "world/world.h"

#define WRITE_BACK_NS (30 * SECOND)

enum { BLOCK_BYTES = 4096 };

/* The calls that a fault can strike. CALL_NAME creates, renames or deletes. */
typedef enum disk_call { CALL_READ = 1, CALL_WRITE = 2, CALL_SYNC = 4, CALL_NAME = 8 } disk_call;

/* The unsynced changes that a crash takes. */
typedef enum loss { LOSS_NONE, LOSS_SOME, LOSS_ALL } loss;

typedef struct disk_fault {
    uint64_t calls;          /* a set of disk_call */
    uint64_t skipped, count; /* so many of them pass, and then so many are struck */
    uint64_t delay_ns;       /* NEVER: until the next fault is set */
    uint64_t error;          /* an errno, or 0 */
} disk_fault;

typedef struct disk {
    uint64_t number, blocks, used_blocks;
    uint64_t freed_blocks; /* a power cut may need up to so many again */
    disk_fault fault;
    uint64_t strikes;
    cnk_list dirty;   /* the files that have undo records */
    cnk_list journal; /* the undo records of names, the oldest first */
} disk;

typedef struct entry {
    struct entry *next;
    struct inode *inode;
    uint32_t hash; /* gives the order, since the library must not rely on the alphabet */
    char name[];
} entry;

/* It takes space while it has a name or a descriptor, and memory while an undo record holds it too. Holes take space. */
typedef struct inode {
    disk *disk;
    uint64_t number, born_ns, modified_ns, used_blocks;
    int names, descriptors, holds;
    unsigned mode;
    cnk_list locks;

    /* a directory's */
    entry *entries;
    struct inode *parent;

    /* a file's */
    uint64_t size;
    struct block **blocks; /* NULL stands for zeros */
    size_t block_capacity;
    cnk_list changes, in_dirty;
} inode;

/* A name in a directory, and its inode if it exists. */
typedef struct place {
    inode *directory, *inode;
    char name[NAME_MAX + 1];
} place;

static inline uint64_t blocks_for(uint64_t bytes) { return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES; }

/* ---- disk.c ----------------------------------------------------------------------------------------------------- */

/* Creates an empty disk of 64 GiB, and returns its top directory. */
inode *disk_new(void);

/* Sets the capacity, which may be less than the use. */
void world_disk_resize(disk *d, uint64_t bytes);

/* Returns the bytes in use. */
uint64_t world_disk_used(const disk *d);

/* Replaces the disk's fault, and ends the former one's delays. */
void world_disk_fault(disk *d, const disk_fault *fault);

/* Returns how many calls the present fault has struck. */
uint64_t world_disk_strikes(const disk *d);

/* Takes back unsynced changes, as a power cut does, and makes the others durable. With LOSS_NONE it is sync(2). */
void world_disk_settle(disk *d, loss lost);

/* Begins a call, and may wait. Returns 0, or -1 with the fault's errno. */
int disk_enter(disk *d, disk_call call);

/* Returns whether the file may grow to this size. */
bool disk_admits(const inode *file, uint64_t size);

/* Creates an inode without a name. */
inode *inode_new(disk *d, unsigned mode);

/* Updates the disk's use after a change of the size or a count. Frees the inode if all counts are 0. */
void inode_account(inode *n);

/* ---- contents.c ------------------------------------------------------------------------------------------------- */

/* Returns the number of bytes read, which is short only at the file's end. */
size_t contents_read(const inode *file, void *ret_bytes, size_t len, uint64_t position);

/* Writes, whatever the free space. */
void contents_write(inode *file, const void *bytes, size_t len, uint64_t position);

/* Truncates the file, or appends zeros. */
void contents_resize(inode *file, uint64_t size);

/* Gives an empty file the bytes of another. They share their memory. */
void contents_copy(const inode *from, inode *to);

/* Works as world_disk_settle, for one file's bytes and size. */
void contents_settle(inode *file, loss lost);

/* Drops some unsynced sectors for good, as a failed fsync does. */
void contents_tear(inode *file);

/* Frees the blocks and the undo records. */
void contents_free(inode *file);

/* ---- names.c ---------------------------------------------------------------------------------------------------- */

/* Resolves a path, whose last name need not exist. `from` may be NULL for the root. Returns 0, or -1 with errno. */
int names_find(inode *from, const char *path, place *ret_place);

/* Gives the name to an inode, or deletes it for NULL. */
void names_set(const place *at, inode *n);

/* Renames atomically. */
void names_move(const place *from, const place *to);

/* Makes a directory's names durable. */
void names_sync(inode *directory);

/* Works as world_disk_settle, for names. */
void names_settle(disk *d, loss lost);

/* Drops the entries of a directory that is being freed. */
void names_free(inode *directory);

#endif
