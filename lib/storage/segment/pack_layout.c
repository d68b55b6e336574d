/* What goes where in a pack whose lists are whole: places, directory, trailer. pack.h has the byte table. */
#include "storage/segment/pack_layout.h"

#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

int cnk_pack_layout_make(pack_layout *l, uint64_t seq, cnk_pack_list *const *lists, size_t list_count,
                         chronik_error *err) {
    l->seq = seq;
    l->lists = lists;
    l->list_count = list_count;
    cnk_writer_growing(&l->directory, CNK_PACK_DIRECTORY_BYTES_MAX);
    size_t rows = 0;
    for (size_t i = 0; i < l->list_count; i++) {
        CNK_ASSERT(!l->lists[i]->open);
        l->section_count += l->lists[i]->section_count;
        l->copy_count += l->lists[i]->copy_count;
        l->block_total += l->lists[i]->block_count;
        rows += l->lists[i]->rows.len;
        CNK_ASSERT(l->lists[i]->in_place == l->lists[0]->in_place);
        if (l->lists[i]->source_bytes > l->source_bytes) l->source_bytes = l->lists[i]->source_bytes;
    }
    l->in_place = l->list_count > 0 && l->lists[0]->in_place;
    l->source_bytes = (l->source_bytes + CNK_PACK_ALIGN - 1) / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
    if (l->section_count == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "a pack of nothing");
    uint64_t directory_bytes = PACK_DIRECTORY_HEADER_BYTES + (uint64_t)l->section_count * PACK_SECTION_ROW_BYTES +
                               (uint64_t)l->block_total * PACK_BLOCK_ROW_BYTES;
    if (directory_bytes > CNK_PACK_DIRECTORY_BYTES_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a pack of %zu sections is over the limit", l->section_count);
    l->sections = cnk_malloc(l->section_count * sizeof *l->sections);
    l->copies = cnk_malloc((l->copy_count ? l->copy_count : 1) * sizeof *l->copies);
    if (!l->sections || !l->copies) return CHRONIK_ENOMEM;

    uint64_t base = CNK_PACK_ALIGN;
    uint32_t block_base = 0;
    size_t s = 0, c = 0;
    for (size_t i = 0; i < l->list_count; i++) {
        cnk_pack_list *list = l->lists[i];
        for (size_t j = 0; j < list->section_count; j++, s++) {
            l->sections[s] = list->sections[j];
            l->sections[s].pos += base;
            l->sections[s].block_first += block_base;
        }
        for (size_t j = 0; j < list->copy_count; j++, c++) {
            l->copies[c] = list->copies[j];
            l->copies[c].dst += base;
        }
        cnk_free(list->copies);
        list->copies = NULL;
        list->copy_count = list->copy_capacity = 0;
        base += list->payload_bytes;
        block_base += (uint32_t)list->block_count;
    }
    l->payload_end = base;
    l->directory_pos = base + rows;
    uint64_t end = l->directory_pos + directory_bytes + PACK_TRAILER_BYTES;
    l->file_bytes = (end + CNK_PACK_ALIGN - 1) / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
    if (l->file_bytes / CNK_PACK_ALIGN >= UINT32_MAX || l->source_bytes / CNK_PACK_ALIGN > UINT32_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a pack over 16 TiB");
    return 0;
}

void cnk_pack_layout_header(const pack_layout *l, uint8_t h[CNK_PACK_ALIGN]) {
    memset(h, 0, CNK_PACK_ALIGN);
    cnk_store_le64(h, PACK_MAGIC);
    cnk_store_le16(h + 8, PACK_VERSION);
    cnk_store_le32(h + 12, CNK_PACK_ALIGN);
    memcpy(h + 16, l->uid, 16);
    cnk_store_le64(h + 32, l->seq);
    cnk_store_le32(h + 40, cnk_crc32c(0, h, 40));
}

static int section_by_stream(const void *a, const void *b) {
    uint64_t x = ((const cnk_pack_section *)a)->stream, y = ((const cnk_pack_section *)b)->stream;
    return x < y ? -1 : x > y;
}

void cnk_pack_section_row_write(cnk_writer *d, const cnk_pack_section *s) {
    cnk_write_le64(d, s->stream);
    cnk_write_le64(d, s->first_index);
    cnk_write_le64(d, s->last_index);
    cnk_write_le64(d, (uint64_t)s->first_offset);
    cnk_write_le64(d, (uint64_t)s->end_offset);
    cnk_write_le64(d, (uint64_t)s->max_timestamp);
    cnk_write_le64(d, s->pos);
    cnk_write_le64(d, s->control_bytes);
    cnk_write_le64(d, s->data_bytes);
    cnk_write_le32(d, s->block_first);
    cnk_write_le32(d, s->block_count);
    cnk_write_le32(d, s->first_term);
    cnk_write_le32(d, s->last_term);
    cnk_write_le32(d, s->entries);
    cnk_write_le32(d, 0);
}

static void write_block_row(cnk_writer *d, const cnk_pack_block_row *b, uint64_t base) {
    cnk_write_le64(d, base + b->pos);
    cnk_write_le32(d, b->len);
    cnk_write_le32(d, b->rows);
    cnk_write_le64(d, b->first_index);
    cnk_write_le64(d, (uint64_t)b->base_offset);
    cnk_write_le64(d, (uint64_t)b->end_offset);
    cnk_write_le64(d, (uint64_t)b->max_timestamp);
    cnk_write_le64(d, b->data_pos);
    cnk_write_le32(d, b->crc);
    cnk_write_le32(d, 0);
}

static int make_directory(pack_layout *l, chronik_error *err) {
    qsort(l->sections, l->section_count, sizeof *l->sections, section_by_stream);
    for (size_t i = 1; i < l->section_count; i++)
        if (l->sections[i].stream == l->sections[i - 1].stream)
            return cnk_error(err, CHRONIK_EINVAL, 0, "stream %016llx is in the pack twice",
                             (unsigned long long)l->sections[i].stream);
    cnk_writer *d = &l->directory;
    cnk_write_le32(d, 0);
    cnk_write_le32(d, 0);
    cnk_write_le16(d, PACK_BLOCK_DIRECTORY);
    cnk_write_le16(d, l->in_place ? PACK_DIRECTORY_IN_PLACE : 0);
    cnk_write_le32(d, (uint32_t)l->section_count);
    cnk_write_le32(d, PACK_SECTION_ROW_BYTES);
    cnk_write_le32(d, (uint32_t)l->block_total);
    cnk_write_le32(d, PACK_BLOCK_ROW_BYTES);
    cnk_write_le32(d, (uint32_t)(l->source_bytes / CNK_PACK_ALIGN));
    for (size_t i = 0; i < l->section_count; i++) cnk_pack_section_row_write(d, &l->sections[i]);
    uint64_t base = l->payload_end;
    for (size_t i = 0; i < l->list_count; i++) {
        const cnk_pack_list *list = l->lists[i];
        for (size_t j = 0; j < list->block_count; j++) write_block_row(d, &list->blocks[j], base);
        base += list->rows.len;
    }
    CNK_ASSERT(base == l->directory_pos);
    if (d->error) return cnk_error(err, d->error, 0, "no memory for the directory of a pack");
    cnk_store_le32(d->data + 4, (uint32_t)d->len);
    cnk_store_le32(d->data, cnk_crc32c(0, d->data + 4, d->len - 4));
    return 0;
}

/* Zeros and the trailer; returns their length. */
static size_t make_end(pack_layout *l) {
    size_t len = (size_t)(l->file_bytes - l->directory_pos - l->directory.len);
    CNK_ASSERT(len >= PACK_TRAILER_BYTES && len <= sizeof l->end);
    uint8_t *t = l->end + len - PACK_TRAILER_BYTES;
    cnk_store_le64(t, l->directory_pos);
    cnk_store_le32(t + 8, (uint32_t)l->directory.len);
    cnk_store_le32(t + 12, cnk_load_le32(l->directory.data));
    memcpy(t + 16, l->uid, 16);
    cnk_store_le64(t + 32, l->seq);
    cnk_store_le64(t + 40, l->file_bytes);
    cnk_store_le16(t + 48, PACK_VERSION);
    cnk_store_le16(t + 50, 0);
    cnk_store_le32(t + 52, cnk_crc32c(0, t, 52));
    cnk_store_le64(t + 56, PACK_TRAILER_MAGIC);
    return len;
}

int cnk_pack_layout_tail(pack_layout *l, chronik_error *err, size_t *ret_end_len) {
    const int rc = make_directory(l, err);
    if (rc == 0) *ret_end_len = make_end(l);
    return rc;
}

void cnk_pack_layout_free(pack_layout *l) {
    cnk_free(l->sections);
    cnk_free(l->copies);
    cnk_writer_free(&l->directory);
}
