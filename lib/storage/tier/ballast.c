/* Sizes, makes and removes the file of ballast.h. */
#include "storage/tier/ballast.h"

#include <stdio.h>

#include "storage/tier/internal.h"

enum {
    PATH_BYTES = 4400,
    DISK_SHARE_MAX = 8, /* the ballast takes an eighth of the disk at most */
    SHORT_BALLASTS = 8  /* the WAL may take several files between two looks, so space is short long before it ends */
};

void cnk_tier_ballast_enable(cnk_tier *t) { t->ballast.enabled = t->ballast.may_exist = true; }

bool cnk_tier_is_short_of_space(const cnk_tier *t) {
    return t->ballast.enabled && (atomic_load(&t->ballast.is_wanted) || cnk_wal_is_full(t->wal));
}

/* If one stream has nearly all of a pack, the WAL lends the room for the rest (wal/lend.c). */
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
        if (p->payload_bytes > bytes && is_shared(p)) bytes = p->payload_bytes;
    }
    cnk_tier_unlock(t);
    bytes = cnk_tier_thin_below(bytes);
    if (bytes > space->total_bytes / DISK_SHARE_MAX) bytes = space->total_bytes / DISK_SHARE_MAX;
    return space->usable_bytes / SHORT_BALLASTS < bytes ? bytes : 0;
}

/* Space that thinning out has borrowed comes back, but for the last blocks, which a checkpoint may need. Otherwise the
 * ballast takes at most a third of the free space, so that it never fills a disk itself. */
static uint64_t free_bytes_needed(const cnk_tier *t, uint64_t growth) {
    return atomic_load(&t->ballast.is_lent) ? growth + growth / 16 : 3 * growth;
}

static const char *path_of(const cnk_tier *t, char path[PATH_BYTES]) {
    snprintf(path, PATH_BYTES, "%s/ballast", t->dir);
    return path;
}

static void grow(cnk_tier *t, uint64_t bytes, uint64_t free_bytes) {
    const chronik_disk_ops *ops = t->io->disk_ops;
    char path[PATH_BYTES];
    chronik_file *file = NULL;
    uint64_t held = 0;
    if (ops->open(t->io->disk, path_of(t, path), CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, NULL, &file) != 0) return;
    if (ops->size_get(t->io->disk, file, NULL, &held) == 0 && held < bytes &&
        free_bytes >= free_bytes_needed(t, bytes - held) && ops->allocate(t->io->disk, file, bytes, NULL) == 0)
        atomic_store(&t->ballast.is_lent, false);
    ops->close(t->io->disk, file);
}

static bool drop(const cnk_tier *t) {
    char path[PATH_BYTES];
    return t->io->disk_ops->unlink(t->io->disk, path_of(t, path), NULL) == 0;
}

void cnk_tier_ballast_fit(cnk_tier *t, const chronik_disk_space *space) {
    if (!t->ballast.enabled) return;
    const uint64_t bytes = wanted_bytes(t, space);
    atomic_store(&t->ballast.is_wanted, bytes > 0);
    if (bytes > 0)
        grow(t, bytes, space->usable_bytes);
    else if (t->ballast.may_exist)
        (void)drop(t);
    if (bytes == 0) atomic_store(&t->ballast.is_lent, false);
    t->ballast.may_exist = bytes > 0;
}

bool cnk_tier_ballast_lend(cnk_tier *t) {
    if (!t->ballast.enabled || !drop(t)) return false;
    atomic_store(&t->ballast.is_lent, true);
    return true;
}
