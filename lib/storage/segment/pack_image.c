/* A pack as a function of position. A store takes an object whole, and may ask for any part of it again. The bytes follow from the
 * list and the uid, so a second try sends the same. Nothing is written to the disk.
 *
 * Belongs to the job that sends it. */
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/segment/pack_layout.h"

struct cnk_pack_image {
    pack_layout l;
    cnk_pack_list *lists[1];
    size_t end_len;
    uint8_t header[CNK_PACK_ALIGN];
};

static int copy_by_place(const void *a, const void *b) {
    const uint64_t x = ((const cnk_pack_copy *)a)->dst, y = ((const cnk_pack_copy *)b)->dst;
    return x < y ? -1 : x > y;
}

/* The checksum of the whole, from those that are known. */
static uint32_t crc_of(const cnk_pack_image *i) {
    const pack_layout *l = &i->l;
    uint32_t crc = cnk_crc32c(0, i->header, sizeof i->header);
    for (size_t n = 0; n < l->copy_count; n++) crc = cnk_crc32c_combine(crc, l->copies[n].crc, l->copies[n].len);
    crc = cnk_crc32c(crc, i->lists[0]->rows.data, i->lists[0]->rows.len);
    crc = cnk_crc32c(crc, l->directory.data, l->directory.len);
    return cnk_crc32c(crc, l->end, i->end_len);
}

int cnk_pack_image_new(cnk_pack_list *list, const uint8_t uid[16], uint32_t term, chronik_error *err,
                       cnk_segment *ret_segment, uint32_t *ret_crc, cnk_pack_image **ret_image) {
    CNK_ASSERT(list->section_count == 1 && !list->in_place);
    cnk_pack_image *i = cnk_calloc(1, sizeof *i);
    if (!i) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a segment");
    i->lists[0] = list;
    memcpy(i->l.uid, uid, sizeof i->l.uid);
    int rc = cnk_pack_layout_make(&i->l, 0, i->lists, 1, err);
    if (rc == 0) rc = cnk_pack_layout_tail(&i->l, err, &i->end_len);
    if (rc) {
        cnk_pack_image_free(i);
        return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "no memory for a segment") : rc;
    }
    cnk_pack_layout_header(&i->l, i->header);
    qsort(i->l.copies, i->l.copy_count, sizeof *i->l.copies, copy_by_place);
    *ret_segment = (cnk_segment){.term = term,
                                 .bytes = i->l.file_bytes,
                                 .directory_pos = i->l.directory_pos,
                                 .directory_len = (uint32_t)i->l.directory.len,
                                 .directory_crc = cnk_load_le32(i->l.directory.data),
                                 .section = i->l.sections[0]};
    memcpy(ret_segment->uid, uid, sizeof ret_segment->uid);
    *ret_crc = crc_of(i);
    *ret_image = i;
    return 0;
}

void cnk_pack_image_free(cnk_pack_image *i) {
    if (!i) return;
    cnk_pack_layout_free(&i->l);
    cnk_free(i);
}

/* The part of [pos, pos + len) that lies in a stretch of the image, which is in memory. */
static void put_part(uint64_t from, const uint8_t *bytes, size_t bytes_len, uint64_t pos, uint8_t *buf, size_t len) {
    const uint64_t low = from > pos ? from : pos, end = from + bytes_len, high = end < pos + len ? end : pos + len;
    if (low < high) memcpy(buf + (low - pos), bytes + (low - from), (size_t)(high - low));
}

/* The first copy that ends behind the place. */
static size_t copy_at(const pack_layout *l, uint64_t pos) {
    size_t low = 0, high = l->copy_count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (l->copies[mid].dst + l->copies[mid].len <= pos)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

int cnk_pack_image_read(const cnk_pack_image *i, uint64_t pos, void *buf, size_t len,
                        int (*source)(void *arg, uint64_t src, void *buf, size_t len), void *arg) {
    const pack_layout *l = &i->l;
    const cnk_writer *rows = &i->lists[0]->rows;
    CNK_ASSERT(pos + len <= l->file_bytes);
    for (size_t n = copy_at(l, pos); n < l->copy_count && l->copies[n].dst < pos + len; n++) {
        const cnk_pack_copy *c = &l->copies[n];
        const uint64_t low = c->dst > pos ? c->dst : pos, end = c->dst + c->len;
        const uint64_t high = end < pos + len ? end : pos + len;
        const int rc = low < high ? source(arg, c->src + (low - c->dst), (uint8_t *)buf + (low - pos), high - low) : 0;
        if (rc) return rc;
    }
    put_part(0, i->header, sizeof i->header, pos, buf, len);
    put_part(l->payload_end, rows->data, rows->len, pos, buf, len);
    put_part(l->directory_pos, l->directory.data, l->directory.len, pos, buf, len);
    put_part(l->directory_pos + l->directory.len, l->end, i->end_len, pos, buf, len);
    return 0;
}
