/* A file's bytes. Blocks never change, so undo records and copies share them. All bytes beyond the size are zeros.
 *
 * A power cut keeps the changes up to some point, which gives the size. Of the writes before that point, it may lose any
 * blocks or sectors too. A truncation is atomic. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "world/clocks.h"
#include "world/disk.h"
#include "world/scheduler.h"

enum { SECTOR_BYTES = 512, TORN_ONE_IN = 3 };

typedef struct block {
    size_t references;
    uint8_t bytes[BLOCK_BYTES];
} block;

/* An undo record: one block and the size, as they were before. */
typedef struct change {
    cnk_list link;
    uint64_t at_ns, index, size;
    block *block;
    bool truncates;
} change;

static const uint8_t zeros[BLOCK_BYTES];

/* ---- blocks ----------------------------------------------------------------------------------------------------- */

static const uint8_t *bytes_of(const block *b) { return b ? b->bytes : zeros; }

static block *block_at(const inode *file, uint64_t index) {
    return index < file->block_capacity ? file->blocks[index] : NULL;
}

static block *share(block *b) {
    if (b) b->references++;
    return b;
}

static void release(block *b) {
    if (b && --b->references == 0) free(b);
}

/* Takes the reference. */
static void put(inode *file, uint64_t index, block *b) {
    if (index >= file->block_capacity) {
        if (!b) return;

        file->blocks = realloc(file->blocks, (2 * index + 1) * sizeof(block *));
        CNK_ASSERT(file->blocks);
        while (file->block_capacity <= 2 * index) file->blocks[file->block_capacity++] = NULL;
    }
    release(file->blocks[index]);
    file->blocks[index] = b;
}

static void patch(inode *file, uint64_t index, size_t start, const void *bytes, size_t len) {
    const uint8_t *former = bytes_of(block_at(file, index));
    if (memcmp(former + start, bytes, len) == 0) return;

    block *b = malloc(sizeof *b);
    CNK_ASSERT(b);

    b->references = 1;
    if (len < BLOCK_BYTES) memcpy(b->bytes, former, BLOCK_BYTES);
    memcpy(b->bytes + start, bytes, len);
    put(file, index, b);
}

/* ---- undo records ----------------------------------------------------------------------------------------------- */

static change *change_of(cnk_list *link) { return CNK_CONTAINER(link, change, link); }

static void forget(change *c) {
    cnk_list_remove(&c->link);
    release(c->block);
    free(c);
}

static void forget_all(inode *file) {
    CNK_LIST_EACH (it, &file->changes) forget(change_of(it));
    cnk_list_remove(&file->in_dirty);
}

static void write_back(inode *file) {
    CNK_LIST_EACH (it, &file->changes) {
        if (change_of(it)->at_ns + WRITE_BACK_NS > world_now()) return;
        forget(change_of(it));
    }
}

static void remember(inode *file, uint64_t index, bool truncates) {
    change *c = malloc(sizeof *c);
    CNK_ASSERT(c);

    *c = (change){.at_ns = world_now(), .index = index, .size = file->size, .truncates = truncates};
    c->block = share(block_at(file, index));
    cnk_list_push_back(&file->changes, &c->link);
    if (!cnk_list_linked(&file->in_dirty)) cnk_list_push_back(&file->disk->dirty, &file->in_dirty);
}

static void changed(inode *file) {
    file->modified_ns = world_wall();
    write_back(file);
    inode_account(file);
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

size_t contents_read(const inode *file, void *ret_bytes, size_t len, uint64_t position) {
    len = position < file->size ? MIN(len, file->size - position) : 0;

    for (size_t done = 0; done < len;) {
        const size_t start = (position + done) % BLOCK_BYTES, piece = MIN(len - done, BLOCK_BYTES - start);
        memcpy((uint8_t *)ret_bytes + done, bytes_of(block_at(file, (position + done) / BLOCK_BYTES)) + start, piece);
        done += piece;
    }
    return len;
}

void contents_write(inode *file, const void *bytes, size_t len, uint64_t position) {
    for (size_t done = 0; done < len;) {
        const uint64_t index = (position + done) / BLOCK_BYTES;
        const size_t start = (position + done) % BLOCK_BYTES, piece = MIN(len - done, BLOCK_BYTES - start);

        remember(file, index, false);
        patch(file, index, start, (const uint8_t *)bytes + done, piece);
        done += piece;
        file->size = MAX(file->size, position + done);
    }
    changed(file);
}

void contents_resize(inode *file, uint64_t size) {
    const uint64_t last = size / BLOCK_BYTES;
    remember(file, last, size < file->size);
    patch(file, last, size % BLOCK_BYTES, zeros, BLOCK_BYTES - size % BLOCK_BYTES);

    for (uint64_t index = last + 1; index < file->block_capacity; index++) {
        if (file->blocks[index]) remember(file, index, true);
        put(file, index, NULL);
    }

    file->size = size;
    changed(file);
}

void contents_copy(const inode *from, inode *to) {
    CNK_ASSERT(to->size == 0);
    for (size_t index = 0; index < from->block_capacity; index++) put(to, index, share(from->blocks[index]));

    to->size = from->size;
    to->modified_ns = from->modified_ns;
    inode_account(to);
}

void contents_free(inode *file) {
    forget_all(file);
    for (size_t index = 0; index < file->block_capacity; index++) release(file->blocks[index]);
    free(file->blocks);
}

/* ---- crashes ---------------------------------------------------------------------------------------------------- */

/* Takes back the newest changes, and the rest of a truncation among them. */
static void undo(inode *file, uint64_t count) {
    bool truncates = false;
    cnk_list *it = file->changes.prev;

    for (uint64_t i = 0; it != &file->changes && (i < count || (truncates && change_of(it)->truncates)); i++) {
        change *c = change_of(it);
        it = it->prev;

        put(file, c->index, share(c->block));
        file->size = c->size;
        truncates = c->truncates;
        forget(c);
    }
}

void contents_tear(inode *file) {
    const size_t unit = draw_below(2) ? SECTOR_BYTES : BLOCK_BYTES;
    write_back(file);

    for (cnk_list *it = file->changes.prev; it != &file->changes && !change_of(it)->truncates; it = it->prev) {
        const change *c = change_of(it);
        for (size_t start = 0; start < BLOCK_BYTES; start += unit)
            if (draw_below(TORN_ONE_IN) == 0) patch(file, c->index, start, bytes_of(c->block) + start, unit);
    }
    forget_all(file);
}

void contents_settle(inode *file, loss lost) {
    write_back(file);
    if (lost == LOSS_ALL) undo(file, UINT64_MAX);

    if (lost == LOSS_SOME) {
        uint64_t count = 0;
        CNK_LIST_EACH (it, &file->changes) count++;

        if (draw_below(2)) undo(file, draw_below(count + 1));
        if (draw_below(2)) contents_tear(file);
    }

    forget_all(file);
    inode_account(file);
}
