/* Sizes, makes and removes the file of ballast.h. */
#include "storage/tier/ballast.h"

#include <stdio.h>

#include "storage/tier/internal.h"

enum {
    PATH_BYTES = 4400,
    DISK_SHARE_MAX = 8, /* the ballast takes an eighth of the disk at most */
    FREE_SHARE_MAX = 3, /* and a third of the free space, so that it never fills a disk itself */
    CHECKPOINT_BYTES = 256 << 10,
    SHORT_BALLASTS = 8 /* the WAL may take several files between two looks, so space is short long before it ends */
};

static const char *path_of(const cnk_tier *t, char path[PATH_BYTES]) {
    snprintf(path, PATH_BYTES, "%s/ballast", t->dir);
    return path;
}

/* Returns NULL after a failure. */
static chronik_file *open_file(const cnk_tier *t, unsigned flags) {
    char path[PATH_BYTES];
    chronik_file *file = NULL;
    return t->io->disk_ops->open(t->io->disk, path_of(t, path), flags, NULL, &file) == 0 ? file : NULL;
}

/* Notes the length first, since a call that has failed may have changed it too. */
static void close_file(cnk_tier *t, chronik_file *file) {
    uint64_t bytes = 0;
    if (file && t->io->disk_ops->size_get(t->io->disk, file, NULL, &bytes) == 0) atomic_store(&t->ballast.bytes, bytes);
    t->io->disk_ops->close(t->io->disk, file);
}

static bool drop(cnk_tier *t) {
    char path[PATH_BYTES];
    atomic_store(&t->ballast.bytes, 0);
    return t->io->disk_ops->unlink(t->io->disk, path_of(t, path), NULL) == 0;
}

void cnk_tier_ballast_enable(cnk_tier *t) {
    t->ballast.enabled = t->ballast.may_exist = true;
    close_file(t, open_file(t, CHRONIK_OPEN_READ));
}

/* If one stream has nearly all of a pack, the WAL lends the room for the rest (wal/space.c). */
static bool is_shared(const tier_pack *p) {
    for (uint32_t i = 0; i < p->pack->section_count; i++)
        if (p->pack->sections[i].data_bytes > p->payload_bytes / 32 * 31) return false;
    return p->live_sections > 0;
}

static uint64_t wanted_bytes(cnk_tier *t, const chronik_disk_space *space) {
    uint64_t bytes = 0;
    if (space->usable_bytes / SHORT_BALLASTS > t->options.merge_bytes_max) return 0;
    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) {
        const tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (cnk_pack_bytes(p->pack) > bytes && is_shared(p)) bytes = cnk_pack_bytes(p->pack);
    }
    cnk_tier_unlock(t);

    if (bytes > space->total_bytes / DISK_SHARE_MAX) bytes = space->total_bytes / DISK_SHARE_MAX;
    return space->usable_bytes / SHORT_BALLASTS < bytes ? bytes : 0;
}

/* Lent space comes back before the WAL can take it, but for the last blocks, which a checkpoint may need. */
static uint64_t growth_of(const cnk_tier *t, uint64_t wanted, uint64_t free_bytes) {
    const uint64_t bytes = atomic_load(&t->ballast.bytes), lent = atomic_load(&t->ballast.lent_bytes);
    if (bytes >= wanted) return 0;
    if (wanted - bytes <= free_bytes / FREE_SHARE_MAX) return wanted - bytes;

    const uint64_t owed = lent < wanted - bytes ? lent : wanted - bytes;
    const uint64_t available = free_bytes > CHECKPOINT_BYTES ? free_bytes - CHECKPOINT_BYTES : 0;
    return owed < available ? owed : available;
}

bool cnk_tier_ballast_is_due(cnk_tier *t, const chronik_disk_space *space) {
    if (!t->ballast.enabled || space->total_bytes == 0) return false;

    const uint64_t wanted = wanted_bytes(t, space);
    return wanted > 0 ? growth_of(t, wanted, space->usable_bytes) > 0 : atomic_load(&t->ballast.bytes) > 0;
}

void cnk_tier_ballast_fit(cnk_tier *t, chronik_disk_space *space) {
    if (!t->ballast.enabled) return;

    const uint64_t bytes = atomic_load(&t->ballast.bytes), lent = atomic_load(&t->ballast.lent_bytes);
    const uint64_t wanted = wanted_bytes(t, space), growth = growth_of(t, wanted, space->usable_bytes);
    if (wanted == 0 && t->ballast.may_exist && drop(t)) space->usable_bytes += bytes;
    if (wanted <= bytes) atomic_store(&t->ballast.lent_bytes, 0);
    t->ballast.may_exist = wanted > 0;
    if (growth == 0) return;

    chronik_file *file = open_file(t, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE);
    if (file && t->io->disk_ops->allocate(t->io->disk, file, bytes + growth, NULL) == 0) {
        atomic_store(&t->ballast.lent_bytes, lent > growth ? lent - growth : 0);
        space->usable_bytes -= growth;
        (void)t->io->disk_ops->sync(t->io->disk, file, NULL); /* after a power cut, the WAL would take the space */
    }
    close_file(t, file);
}

/* The rest stays, or producers would take it, and a larger pack could not follow. */
bool cnk_tier_ballast_lend(cnk_tier *t, uint64_t bytes) {
    const uint64_t before = atomic_load(&t->ballast.bytes);
    if (!t->ballast.enabled) return false;

    chronik_file *file = bytes < before ? open_file(t, CHRONIK_OPEN_WRITE) : NULL;
    if (file) (void)t->io->disk_ops->truncate(t->io->disk, file, before - bytes, NULL);
    close_file(t, file);
    if (atomic_load(&t->ballast.bytes) >= before && !drop(t)) return false;

    atomic_fetch_add(&t->ballast.lent_bytes, before - atomic_load(&t->ballast.bytes));
    return true;
}
