/* Directories, and the journal of their unsynced operations.
 *
 * Each operation is atomic. One that becomes durable takes along the earlier ones on the same names. A power cut may lose
 * any others, so it reorders more than a journaling file system does. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "platform/base/crc32c.h"
#include "world/disk.h"
#include "world/scheduler.h"

/* An undo record. It holds the directories and the former inodes of its places. A rename has two. */
typedef struct operation {
    cnk_list link;
    uint64_t at_ns;
    place before[2];
    int count;
    bool is_durable;
} operation;

/* ---- entries ---------------------------------------------------------------------------------------------------- */

static uint32_t hash_of(const char *name) { return cnk_crc32c(0, name, strlen(name)); }

/* Returns the link to the name's entry, or to the entry that would follow it. */
static entry **link_to(inode *directory, const char *name) {
    const uint32_t hash = hash_of(name);
    entry **link = &directory->entries;

    while (*link && ((*link)->hash < hash || ((*link)->hash == hash && strcmp((*link)->name, name) != 0)))
        link = &(*link)->next;
    return link;
}

static inode *look_up(inode *directory, const char *name) {
    if (strcmp(name, ".") == 0) return directory;
    if (strcmp(name, "..") == 0) return directory->parent;

    const entry *e = *link_to(directory, name);
    return e && strcmp(e->name, name) == 0 ? e->inode : NULL;
}

static void remove_entry(entry **link) {
    entry *e = *link;
    *link = e->next;

    e->inode->parent = NULL;
    e->inode->names--;
    inode_account(e->inode);
    free(e);
}

static void assign(const place *at, inode *n) {
    entry **link = link_to(at->directory, at->name);
    if (*link && strcmp((*link)->name, at->name) == 0) remove_entry(link);
    if (!n) return;

    entry *e = malloc(sizeof *e + strlen(at->name) + 1);
    CNK_ASSERT(e);
    *e = (entry){.next = *link, .inode = n, .hash = hash_of(at->name)};
    memcpy(e->name, at->name, strlen(at->name) + 1);
    *link = e;

    if (S_ISDIR(n->mode)) n->parent = at->directory;
    n->names++;
    inode_account(n);
}

void names_free(inode *directory) {
    while (directory->entries) remove_entry(&directory->entries);
}

int names_find(inode *from, const char *path, place *ret_place) {
    static inode *root;
    if (!root) {
        root = disk_new();
        root->parent = root;
        root->names = 1;
    }

    if (!from || path[0] == '/') from = root;
    *ret_place = (place){from, from, "."};
    if (!path[0]) return fail_with(ENOENT);

    for (path += strspn(path, "/"); *path; path += strspn(path, "/")) {
        inode *directory = ret_place->inode;
        const size_t len = strcspn(path, "/");
        if (!directory || directory->names == 0) return fail_with(ENOENT);
        if (!S_ISDIR(directory->mode)) return fail_with(ENOTDIR);
        if (len > NAME_MAX) return fail_with(ENAMETOOLONG);

        memcpy(ret_place->name, path, len);
        ret_place->name[len] = '\0';
        ret_place->directory = directory;
        ret_place->inode = look_up(directory, ret_place->name);
        path += len;
    }
    return 0;
}

/* ---- the journal ------------------------------------------------------------------------------------------------ */

static operation *operation_of(cnk_list *link) { return CNK_CONTAINER(link, operation, link); }

static void hold(const operation *o, int difference) {
    for (const place *at = o->before; at < o->before + o->count; at++) {
        at->directory->holds += difference;
        inode_account(at->directory);
        if (!at->inode) continue;

        at->inode->holds += difference;
        inode_account(at->inode);
    }
}

static void forget(operation *o) {
    cnk_list_remove(&o->link);
    hold(o, -1);
    free(o);
}

static void write_back(disk *d) {
    CNK_LIST_EACH (it, &d->journal) {
        if (operation_of(it)->at_ns + WRITE_BACK_NS > world_now()) return;
        forget(operation_of(it));
    }
}

static void remember(const place *places, int count) {
    disk *d = places->directory->disk;
    operation *o = malloc(sizeof *o);
    CNK_ASSERT(o);

    *o = (operation){.at_ns = world_now(), .count = count};
    memcpy(o->before, places, (size_t)count * sizeof *places);
    hold(o, 1);
    cnk_list_push_back(&d->journal, &o->link);
    write_back(d);
}

void names_set(const place *at, inode *n) {
    remember(at, 1);
    assign(at, n);
}

void names_move(const place *from, const place *to) {
    remember((place[]){*from, *to}, 2);
    assign(from, NULL);
    assign(to, from->inode);
}

/* A name of NULL stands for any. */
static bool touches(const operation *o, const inode *directory, const char *name) {
    for (const place *at = o->before; at < o->before + o->count; at++)
        if (at->directory == directory && (!name || strcmp(at->name, name) == 0)) return true;
    return false;
}

/* Forgets the operations that are marked as durable, and those that they need. */
static void commit(disk *d) {
    for (cnk_list *it = d->journal.prev; it != &d->journal;) {
        operation *o = operation_of(it);
        it = it->prev;
        if (!o->is_durable) continue;

        for (cnk_list *earlier = it; earlier != &d->journal; earlier = earlier->prev)
            for (const place *at = o->before; at < o->before + o->count; at++)
                operation_of(earlier)->is_durable |= touches(operation_of(earlier), at->directory, at->name);
        forget(o);
    }
}

void names_sync(inode *directory) {
    CNK_LIST_EACH (it, &directory->disk->journal)
        operation_of(it)->is_durable = touches(operation_of(it), directory, NULL);
    commit(directory->disk);
}

void names_settle(disk *d, loss lost) {
    write_back(d);
    CNK_LIST_EACH (it, &d->journal)
        operation_of(it)->is_durable = lost == LOSS_NONE || (lost == LOSS_SOME && draw_below(2));
    commit(d);

    for (cnk_list *it = d->journal.prev; it != &d->journal;) {
        operation *o = operation_of(it);
        it = it->prev;

        for (int i = o->count - 1; i >= 0; i--) assign(&o->before[i], o->before[i].inode);
        forget(o);
    }
}
