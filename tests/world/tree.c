/* See tree.h. */
#include "world/tree.h"

#include <sys/stat.h>

static place place_of(const char *path, bool exists) {
    place at;
    if (names_find(NULL, path, &at) != 0 || (exists && !at.inode)) halt("the driver does not find %s", path);
    if (!exists && at.inode) halt("the driver creates %s twice", path);
    return at;
}

static inode *inode_of(const char *path) { return place_of(path, true).inode; }

static void set_durably(const place *at, inode *n) {
    names_set(at, n);
    names_sync(at->directory);
}

disk *world_mount(const char *path) {
    const place at = place_of(path, false);
    inode *top = disk_new();

    set_durably(&at, top);
    return top->disk;
}

void world_create(const char *path, bool is_directory) {
    const place at = place_of(path, false);
    set_durably(&at, inode_new(at.directory->disk, (is_directory ? S_IFDIR : S_IFREG) | S_IRWXU));
}

int64_t world_size(const char *path) {
    place at;
    if (names_find(NULL, path, &at) != 0 || !at.inode) return TREE_MISSING;
    return S_ISDIR(at.inode->mode) ? TREE_DIRECTORY : (int64_t)at.inode->size;
}

void world_list(const char *path, void (*each)(const char *name)) {
    for (const entry *e = inode_of(path)->entries; e; e = e->next) each(e->name);
}

void world_read(const char *path, void *ret_bytes, size_t len) {
    (void)contents_read(inode_of(path), ret_bytes, len, 0);
}

void world_write(const char *path, const void *bytes, size_t len, uint64_t position) {
    contents_write(inode_of(path), bytes, len, position);
    contents_settle(inode_of(path), LOSS_NONE);
}

void world_truncate(const char *path, uint64_t size) {
    contents_resize(inode_of(path), size);
    contents_settle(inode_of(path), LOSS_NONE);
}

void world_copy(const char *from, const char *to) { contents_copy(inode_of(from), inode_of(to)); }

void world_link(const char *from, const char *to) {
    const place at = place_of(to, false);
    set_durably(&at, inode_of(from));
}

uint64_t world_inode(const char *path) { return inode_of(path)->number; }

void world_keep_open(const char *path) { inode_of(path)->descriptors++; }

void world_remove(const char *path) {
    const place at = place_of(path, true);
    CNK_ASSERT(!at.inode->entries);
    if (at.inode->disk == at.directory->disk) set_durably(&at, NULL);
}
