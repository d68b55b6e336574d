/* Reads many payloads from one file of the WAL; see gather.h. */
#include "replication/cluster/gather.h"

#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"

#define PAGE_BYTES UINT64_C(4096) /* direct reads begin and end at multiples of it */

static uint64_t page_down(uint64_t pos) { return pos & ~(PAGE_BYTES - 1); }
static uint64_t page_up(uint64_t pos) { return page_down(pos + PAGE_BYTES - 1); }
static uint64_t end_of(const cnk_gather_item *item) { return item->file_pos + item->len; }

void cnk_gather_begin(cnk_gather *g, uint32_t file_seq) {
    g->file_seq = file_seq;
    g->count = g->len = 0;
}

int cnk_gather_add(cnk_gather *g, uint64_t stream, const cnk_wal_place *place) {
    if (cnk_array_reserve((void **)&g->items, &g->capacity, g->count + 1, sizeof *g->items) != 0) return CHRONIK_ENOMEM;
    g->items[g->count++] = (cnk_gather_item){stream, place->file_pos, place->entry.len, place->crc, g->len, 0};
    g->len += place->entry.len;
    return 0;
}

void cnk_gather_free(cnk_gather *g) {
    cnk_free(g->items);
    cnk_pages_free(g->bytes, g->bytes_size);
    cnk_pages_free(g->window, g->window_size);
    *g = (cnk_gather){0};
}

/* The contents are lost if the buffer grows. Sizes are powers of two, so it grows seldom. */
static bool reserve(uint8_t **pages, size_t *size, size_t needed) {
    size_t larger = PAGE_BYTES;
    if (needed <= *size) return true;
    while (larger < needed) larger *= 2;
    cnk_pages_free(*pages, *size);
    *pages = cnk_pages_alloc(larger);
    *size = *pages ? larger : 0;
    return *pages != NULL;
}

static int by_position(const void *a, const void *b) {
    const uint64_t x = (*(cnk_gather_item *const *)a)->file_pos, y = (*(cnk_gather_item *const *)b)->file_pos;
    return x < y ? -1 : x > y;
}

/* How many of the sorted items share a read with the first. */
static size_t neighbours(cnk_gather_item *const *items, size_t count) {
    const uint64_t limit = page_down(items[0]->file_pos) + CNK_GATHER_READ_BYTES;
    size_t n = 1;
    while (n < count && items[n]->file_pos < end_of(items[n - 1]) + CNK_GATHER_GAP_BYTES && end_of(items[n]) <= limit)
        n++;
    return n;
}

/* If the shared read fails, each payload is read alone. So a bad sector harms only the entries in it. */
static void read_together(cnk_gather *g, cnk_wal_file *file, cnk_gather_item *const *items, size_t count) {
    const uint64_t from = page_down(items[0]->file_pos);
    const size_t size = (size_t)(page_up(end_of(items[count - 1])) - from);
    const bool fits = size <= CNK_GATHER_READ_BYTES && reserve(&g->window, &g->window_size, size);
    const int64_t got = fits ? cnk_wal_file_read_raw(file, from, size, g->window, NULL) : 0;
    for (size_t i = 0; i < count; i++) {
        cnk_gather_item *item = items[i];
        uint8_t *to = g->bytes + item->at;
        if (got < (int64_t)(end_of(item) - from))
            item->code = cnk_wal_file_read(file, item->file_pos, item->len, item->crc, to, NULL);
        else if (cnk_crc32c_copy(0, to, g->window + (item->file_pos - from), item->len) != item->crc)
            item->code = CHRONIK_ECORRUPT;
    }
}

static int read_all(cnk_gather *g, cnk_wal_file *file) {
    size_t count = 0;
    if (!reserve(&g->bytes, &g->bytes_size, g->len)) return CHRONIK_ENOMEM;
    cnk_gather_item **sorted = cnk_calloc(g->count, sizeof(cnk_gather_item *));
    if (sorted == NULL) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < g->count; i++)
        if (g->items[i].len > 0) sorted[count++] = &g->items[i];
    qsort(sorted, count, sizeof(cnk_gather_item *), by_position);
    for (size_t i = 0, n; i < count; i += n) {
        n = neighbours(sorted + i, count - i);
        read_together(g, file, sorted + i, n);
    }
    cnk_free(sorted);
    return 0;
}

void cnk_gather_run(cnk_gather *g, cnk_wal *wal) {
    cnk_wal_file *file = cnk_wal_file_pin(wal, g->file_seq);
    const int rc = file ? read_all(g, file) : CHRONIK_ENOTFOUND;
    if (file) cnk_wal_file_unpin(file);
    for (size_t i = 0; rc != 0 && i < g->count; i++) g->items[i].code = rc;
}
