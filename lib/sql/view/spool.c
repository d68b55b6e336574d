/* A spool is a row of runs. A run has a group for each of its panes, in ascending order, and then a head with VIEW_NEVER:
 *
 *     head     le64 the pane's start · le32 the length of its records · le32 their CRC-32C
 *     record   varints: table · partition · offset · timestamp · number of headers; texts: key · value · headers
 *
 * The bytes mean nothing after a restart. The pass has read the log in order, so the runs are in order, too. */
#include "sql/view/spool.h"

#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { HEAD_BYTES = 16 };

typedef struct spool_entry {
    int64_t pane_ms;
    uint32_t at, len;
} spool_entry;

typedef struct spool_group {
    int64_t pane_ms;
    uint64_t at; /* of its records */
    uint32_t len, crc;
} spool_group;

typedef struct spool_run {
    spool_group first;  /* that the last window could need */
    spool_group behind; /* the first group behind that window */
    int64_t end_ms;     /* of that window */
} spool_run;

typedef struct spool_item {
    int64_t offset;
    int32_t partition;
    uint32_t at;
} spool_item;

static int no_memory(chronik_error *err) { return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory"); }
static int damaged(chronik_error *err) { return cnk_error(err, CHRONIK_EIO, 0, "a scratch file is damaged"); }

static spool_group group_of(const uint8_t *head, uint64_t at) {
    return (spool_group){(int64_t)cnk_load_le64(head), at + HEAD_BYTES, cnk_load_le32(head + 8),
                         cnk_load_le32(head + 12)};
}

void cnk_view_spool_init(view_spool *s, view_spool_file file, size_t run_bytes) {
    *s = (view_spool){.file = file, .run_bytes = run_bytes};
    cnk_writer_growing(&s->unsorted, 0);
    cnk_writer_growing(&s->tail, 0);
}

void cnk_view_spool_free(view_spool *s) {
    cnk_writer_free(&s->unsorted);
    cnk_writer_free(&s->tail);
    cnk_free(s->entries);
    cnk_free(s->runs);
    cnk_view_spool_init(s, s->file, s->run_bytes);
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

static cnk_text text_of(const uint8_t *p, int64_t len) { return (cnk_text){(const char *)p, p ? (size_t)len : 0}; }

int cnk_view_spool_add(view_spool *s, int64_t pane_ms, const view_input *in, const cnk_record *record) {
    const int64_t numbers[] = {in->table, in->partition, record->offset, record->timestamp, record->header_count};
    cnk_writer *w = &s->unsorted;
    const size_t at = w->len;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) cnk_write_varint(w, numbers[i]);
    cnk_write_text(w, text_of(record->key, record->key_len));
    cnk_write_text(w, text_of(record->value, record->value_len));
    cnk_write_text(w, text_of(record->headers, record->headers_len));
    if (w->error ||
        cnk_array_reserve((void **)&s->entries, &s->entry_capacity, s->entry_count + 1, sizeof *s->entries) != 0)
        return CHRONIK_ENOMEM;
    s->entries[s->entry_count++] = (spool_entry){pane_ms, (uint32_t)at, (uint32_t)(w->len - at)};
    return 0;
}

bool cnk_view_spool_is_full(const view_spool *s) {
    return s->unsorted.len + s->entry_count * sizeof *s->entries >= s->run_bytes;
}

static int by_pane(const void *a, const void *b) {
    const spool_entry *x = a, *y = b;
    return x->pane_ms != y->pane_ms ? (x->pane_ms > y->pane_ms ? 1 : -1) : (x->at > y->at) - (x->at < y->at);
}

/* Writes the group of the entry `i`, or the last head. Returns the first entry behind it. */
static size_t put_group(view_spool *s, size_t i) {
    const int64_t pane_ms = i < s->entry_count ? s->entries[i].pane_ms : VIEW_NEVER;
    cnk_writer *w = &s->tail;
    const size_t at = w->len + HEAD_BYTES;
    cnk_write_le64(w, (uint64_t)pane_ms);
    cnk_write_le64(w, 0);
    for (; i < s->entry_count && s->entries[i].pane_ms == pane_ms; i++)
        cnk_write_bytes(w, s->unsorted.data + s->entries[i].at, s->entries[i].len);
    if (w->error) return i;
    cnk_store_le32(w->data + at - 8, (uint32_t)(w->len - at));
    cnk_store_le32(w->data + at - 4, cnk_crc32c(0, w->data + at, w->len - at));
    return i;
}

int cnk_view_spool_seal(view_spool *s) {
    const size_t at = s->tail.len;
    if (s->entry_count > 1) qsort(s->entries, s->entry_count, sizeof *s->entries, by_pane);
    for (size_t i = 0; i < s->entry_count;) i = put_group(s, i);
    (void)put_group(s, s->entry_count);
    s->entry_count = s->unsorted.len = 0;
    if (s->tail.error || cnk_array_reserve((void **)&s->runs, &s->run_capacity, s->run_count + 1, sizeof *s->runs) != 0)
        return CHRONIK_ENOMEM;
    s->runs[s->run_count++] =
        (spool_run){.first = group_of(s->tail.data + at, s->file_bytes + at), .end_ms = VIEW_NEVER};
    return 0;
}

int cnk_view_spool_flush(view_spool *s, chronik_error *err) {
    const int rc = s->file.write(s->file.arg, s->file_bytes, s->tail.data, s->tail.len, err);
    s->file_bytes += s->tail.len;
    s->tail.len = 0;
    return rc;
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

static int read_bytes(const view_spool *s, uint64_t at, void *p, size_t len, chronik_error *err) {
    if (at + len > s->file_bytes + s->tail.len) return damaged(err);
    if (at < s->file_bytes) return s->file.read(s->file.arg, at, p, len, err);
    memcpy(p, s->tail.data + (at - s->file_bytes), len);
    return 0;
}

/* Appends the group's records to the reader's bytes, and moves on to the next group. */
static int take_group(view_spool_reader *r, spool_group *g, chronik_error *err) {
    uint8_t *p = cnk_write_space(&r->bytes, (size_t)g->len + HEAD_BYTES);
    if (!p) return no_memory(err);
    const int rc = read_bytes(r->spool, g->at, p, (size_t)g->len + HEAD_BYTES, err);
    if (rc != 0) return rc;
    const spool_group next = group_of(p + g->len, g->at + g->len);
    if (cnk_crc32c(0, p, g->len) != g->crc || next.pane_ms <= g->pane_ms) return damaged(err);
    r->bytes.len -= HEAD_BYTES;
    *g = next;
    return 0;
}

/* Returns the record's table. */
static uint32_t read_record(cnk_reader *from, int32_t *ret_partition, cnk_record *ret) {
    const uint32_t table = (uint32_t)cnk_read_varint(from);
    *ret_partition = (int32_t)cnk_read_varint(from);
    ret->offset = cnk_read_varint(from);
    ret->timestamp = cnk_read_varint(from);
    ret->header_count = (int32_t)cnk_read_varint(from);
    const cnk_text key = cnk_read_text(from), value = cnk_read_text(from), headers = cnk_read_text(from);
    ret->key = (const uint8_t *)key.p;
    ret->key_len = key.p ? (int32_t)key.len : -1;
    ret->value = (const uint8_t *)value.p;
    ret->value_len = value.p ? (int32_t)value.len : -1;
    ret->headers = (const uint8_t *)headers.p;
    ret->headers_len = (uint32_t)headers.len;
    return table;
}

static int by_place(const void *a, const void *b) {
    const spool_item *x = a, *y = b;
    return x->partition != y->partition ? x->partition - y->partition
                                        : (x->offset > y->offset) - (x->offset < y->offset);
}

static int list_items(view_spool_reader *r, bool sorts, chronik_error *err) {
    cnk_reader from = cnk_reader_of(r->bytes.data, r->bytes.len);
    while (cnk_reader_left(&from) > 0) {
        spool_item item = {.at = (uint32_t)(from.p - r->bytes.data)};
        cnk_record record;
        if (read_record(&from, &item.partition, &record) != r->table) continue;
        if (cnk_array_reserve((void **)&r->items, &r->item_capacity, r->item_count + 1, sizeof item) != 0)
            return no_memory(err);
        item.offset = record.offset;
        r->items[r->item_count++] = item;
    }
    if (sorts && r->item_count > 1) qsort(r->items, r->item_count, sizeof *r->items, by_place);
    return from.error ? damaged(err) : 0;
}

static int read_run(view_spool_reader *r, spool_run *run, chronik_error *err) {
    size_t groups = 0;
    int rc = 0;
    r->bytes.len = r->item_count = r->next = 0;
    if (run->end_ms <= r->start_ms) run->first = run->behind;
    for (; rc == 0 && run->first.pane_ms < r->start_ms; r->bytes.len = 0) rc = take_group(r, &run->first, err);
    spool_group g = run->first;
    for (; rc == 0 && g.pane_ms < r->end_ms; groups++) rc = take_group(r, &g, err);
    if (rc != 0) return rc;
    run->behind = g;
    run->end_ms = r->end_ms;
    return groups > 0 ? list_items(r, groups > 1, err) : 0;
}

int cnk_view_spool_next(view_spool_reader *r, chronik_error *err, int32_t *ret_partition, cnk_record *ret_record) {
    if (!r->bytes.growing) cnk_writer_growing(&r->bytes, 0);
    while (r->next == r->item_count) {
        if (r->run == r->spool->run_count) return 0;
        const int rc = read_run(r, &r->spool->runs[r->run++], err);
        if (rc != 0) return rc;
    }
    const uint32_t at = r->items[r->next++].at;
    cnk_reader from = cnk_reader_of(r->bytes.data + at, r->bytes.len - at);
    (void)read_record(&from, ret_partition, ret_record);
    return 1;
}

void cnk_view_spool_reader_free(view_spool_reader *r) {
    cnk_writer_free(&r->bytes);
    cnk_free(r->items);
}
