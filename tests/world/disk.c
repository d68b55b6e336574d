/* A disk's space and faults, and the life of its inodes. A disk is never freed. */
#include "world/disk.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "world/clocks.h"
#include "world/failures.h"
#include "world/scheduler.h"

enum { DEFAULT_BLOCKS = 1 << 24, READ_NS = 20 * MICROSECOND, SYNC_NS = 500 * MICROSECOND };

static uint64_t last_number; /* of disks and inodes */

inode *disk_new(void) {
    disk *d = malloc(sizeof *d);
    CNK_ASSERT(d);

    *d = (disk){.number = ++last_number, .blocks = DEFAULT_BLOCKS};
    cnk_list_init(&d->dirty);
    cnk_list_init(&d->journal);
    return inode_new(d, S_IFDIR | S_IRWXU);
}

void world_disk_settle(disk *d, loss lost) {
    CNK_LIST_EACH (it, &d->dirty) contents_settle(CNK_CONTAINER(it, inode, in_dirty), lost);
    names_settle(d, lost);
}

/* ---- faults ----------------------------------------------------------------------------------------------------- */

void world_disk_fault(disk *d, const disk_fault *fault) {
    d->fault = *fault;
    d->strikes = 0;
    fibers_wake(d, INT_MAX);
}

uint64_t world_disk_strikes(const disk *d) { return d->strikes; }

int disk_enter(disk *d, disk_call call) {
    if (call == CALL_READ || call == CALL_SYNC)
        fiber_sleep(draw_delay(call == CALL_READ ? READ_NS : SYNC_NS));
    else
        fiber_preempt();

    if (call_fails(call == CALL_READ ? FALLIBLE_READ : FALLIBLE_CHANGE, EIO)) return -1;

    const disk_fault fault = d->fault;
    if (!(fault.calls & call) || d->strikes == fault.count) return 0;
    if (fault.skipped > 0) {
        d->fault.skipped--;
        return 0;
    }

    d->strikes++;
    if (fault.delay_ns > 0) (void)fiber_wait(d, fault.delay_ns == NEVER ? NEVER : world_now() + fault.delay_ns);
    return fault.error ? fail_with((int)fault.error) : 0;
}

/* ---- space ------------------------------------------------------------------------------------------------------ */

void world_disk_resize(disk *d, uint64_t bytes) { d->blocks = bytes / BLOCK_BYTES; }

uint64_t world_disk_used(const disk *d) { return d->used_blocks * BLOCK_BYTES; }

bool disk_admits(const inode *file, uint64_t size) {
    disk *d = file->disk;
    if (blocks_for(size) <= file->used_blocks) return true;

    /* A file system commits a deletion before it reuses the blocks. */
    const uint64_t needed = d->used_blocks + blocks_for(size) - file->used_blocks;
    if (needed + d->freed_blocks > d->blocks) {
        names_settle(d, LOSS_NONE);
        d->freed_blocks = 0;
    }
    return needed <= d->blocks;
}

/* ---- inodes ----------------------------------------------------------------------------------------------------- */

inode *inode_new(disk *d, unsigned mode) {
    inode *n = malloc(sizeof *n);
    CNK_ASSERT(n);

    *n = (inode){.disk = d, .number = ++last_number, .mode = mode};
    n->born_ns = n->modified_ns = world_wall();
    cnk_list_init(&n->locks);
    cnk_list_init(&n->changes);
    return n;
}

void inode_account(inode *n) {
    disk *d = n->disk;
    CNK_ASSERT(n->names >= 0 && n->descriptors >= 0 && n->holds >= 0 && d->used_blocks >= n->used_blocks);

    const bool exists = n->names > 0 || n->descriptors > 0;
    if (!exists) d->freed_blocks += n->used_blocks;
    d->used_blocks -= n->used_blocks;
    n->used_blocks = exists ? blocks_for(n->size) : 0;
    d->used_blocks += n->used_blocks;
    if (exists || n->holds > 0) return;

    names_free(n);
    contents_free(n);
    free(n);
}
