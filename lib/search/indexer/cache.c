/* The cache of open splits: their directories in memory, and their files.
 *
 * An entry hangs on its split, and leaves with the last view that has the split. So it never serves another split of the same offsets.
 * Over the limit, the entries that were used least recently go. Files stay open as far as descriptors are left.
 *
 * Owner: shard 0's thread. Jobs never see the cache: each has a copy of the reader, and an entry with users keeps its directory and its file. */
#include "search/indexer/cache.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "search/indexer/files.h"

enum { DIRECTORIES_SHARE = 16 }; /* of the budget on the disk */

typedef struct index_cached {
    cnk_list link; /* index_cache.unused, while it has no users */
    index_split *split;
    unsigned users;
    index_reader reader;
} index_cached;

static void file_close(index_reader *r) {
    if (r->file) r->io->disk_ops->close(r->io->disk, r->file);
    r->file = NULL;
}

static void entry_free(index_cache *cache, index_cached *entry) {
    CNK_ASSERT(entry->users == 0);
    cache->bytes -= sizeof *entry + entry->split->tail;
    cache->files -= entry->reader.file != NULL;
    entry->split->cached = NULL;
    cnk_list_remove(&entry->link);
    cnk_indexer_reader_close(&entry->reader);
    cnk_free(entry);
}

void cnk_indexer_use_begin(cnk_indexer *x, index_split *split, index_use *use) {
    index_cached *entry = split->cached;
    *use = (index_use){.split = split, .reader.io = x->rt->io};
    if (entry) {
        entry->users++;
        cnk_list_remove(&entry->link);
        use->reader = entry->reader;
        use->borrows_tail = true;
        use->borrows_file = entry->reader.file != NULL;
    }
    use->keeps_file = split->local && !use->borrows_file && x->cache.files < x->cache.files_max;
    x->cache.files += use->keeps_file;
}

void cnk_indexer_use_over(index_use *use) {
    if (!use->borrows_file && !use->keeps_file) file_close(&use->reader);
}

/* Another lookup may have read the same directory meanwhile. */
static void take_directory(index_cache *cache, const index_use *use) {
    index_cached *entry = use->split->cached ? NULL : cnk_malloc(sizeof *entry);
    cnk_counter_add(&cache->misses, 1);
    if (!entry) {
        cnk_free(use->reader.tail);
        return;
    }
    *entry = (index_cached){.split = use->split, .reader = use->reader};
    entry->reader.file = NULL;
    use->split->cached = entry;
    cache->bytes += sizeof *entry + use->split->tail;
    cnk_list_push_back(&cache->unused, &entry->link);
}

void cnk_indexer_use_end(cnk_indexer *x, index_use *use) {
    index_cache *cache = &x->cache;
    if (!use->borrows_tail && use->reader.tail) take_directory(cache, use);
    index_cached *entry = use->split->cached;
    if (use->keeps_file && use->reader.file && entry && !entry->reader.file) {
        entry->reader.file = use->reader.file;
    } else if (!use->borrows_file) {
        file_close(&use->reader);
        cache->files -= use->keeps_file;
    }
    if (entry && use->borrows_tail && --entry->users == 0) cnk_list_push_back(&cache->unused, &entry->link);
    for (cnk_list *l; cache->bytes + cache->lent_bytes > cache->bytes_max && (l = cnk_list_pop_front(&cache->unused));)
        entry_free(cache, CNK_CONTAINER(l, index_cached, link));
}

bool cnk_indexer_cache_on_disk(cnk_indexer *x, index_split *split) {
    const uint64_t budget = x->bytes_max, room = budget ? budget / DIRECTORIES_SHARE : INDEX_CACHE_BYTES;
    if (!split->directory_here && x->cache.disk_bytes + split->tail <= room) {
        split->directory_here = true;
        split->number = x->next_number++;
        x->cache.disk_bytes += split->tail;
    }
    return split->directory_here;
}

void cnk_indexer_cache_forget(cnk_indexer *x, index_split *split) {
    if (split->cached) entry_free(&x->cache, split->cached);
    if (split->directory_here) x->cache.disk_bytes -= split->tail;
}

/* Files are closed once a minute. So other splits get the descriptors, and a file that somebody has deleted gives its space back. */
void cnk_indexer_cache_sweep(cnk_indexer *x) {
    const uint64_t now_ns = cnk_indexer_loop(x)->ops->now_ns(cnk_indexer_loop(x)->self);
    if (now_ns - x->cache.swept_ns < cnk_indexer_visit_ms() * 1000000u) return;
    x->cache.swept_ns = now_ns;
    CNK_LIST_EACH (l, &x->cache.unused) {
        index_reader *reader = &CNK_CONTAINER(l, index_cached, link)->reader;
        x->cache.files -= reader->file != NULL;
        file_close(reader);
    }
}
