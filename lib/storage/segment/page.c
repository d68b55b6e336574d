/* Pages and their rows as bytes. page.h has the byte tables. */
#include "storage/segment/page.h"

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"

#define MAGIC UINT32_C(0x47415043) /* "CPAG" */
enum { VERSION = 1, HEADER_BYTES = 8 };

static uint64_t object_bytes(uint32_t count) { return HEADER_BYTES + (uint64_t)count * CNK_SEGMENT_BYTES; }

bool cnk_page_continues(const cnk_segment *before, const cnk_segment *next) {
    return next->section.first_index > 0 && next->section.first_index - 1 == before->section.last_index &&
           next->section.first_offset >= before->section.end_offset;
}

void cnk_page_write(const cnk_segment *segments, uint32_t count, cnk_writer *out, cnk_segment *page) {
    const size_t start = out->len;
    cnk_pack_section *sum = &page->section;
    *sum = (cnk_pack_section){.first_index = segments->section.first_index,
                              .last_index = segments[count - 1].section.last_index,
                              .first_offset = segments->section.first_offset,
                              .end_offset = segments[count - 1].section.end_offset,
                              .max_timestamp = INT64_MIN};
    page->page.segment_bytes = 0;
    cnk_write_le32(out, MAGIC);
    cnk_write_le32(out, VERSION);
    for (const cnk_segment *s = segments; s < segments + count; s++) {
        cnk_segment_write(s, out);
        page->page.segment_bytes += s->bytes;
        sum->data_bytes += s->section.data_bytes;
        if (s->section.max_timestamp > sum->max_timestamp) sum->max_timestamp = s->section.max_timestamp;
    }
    page->bytes = object_bytes(count);
    page->page.count = count;
    page->page.crc = out->error ? 0 : cnk_crc32c(0, out->data + start, out->len - start);
}

static bool spans(const cnk_pack_section *sum, const cnk_pack_section *first, const cnk_pack_section *last) {
    return sum->first_index == first->first_index && sum->first_offset == first->first_offset &&
           sum->last_index == last->last_index && sum->end_offset == last->end_offset;
}

int cnk_page_parse(const cnk_segment *page, const uint8_t *bytes, size_t len, cnk_segment **ret_segments) {
    const uint32_t count = page->page.count;
    cnk_reader in = cnk_reader_of(bytes, len);
    if (count == 0 || len != object_bytes(count) || cnk_crc32c(0, bytes, len) != page->page.crc)
        return CHRONIK_ECORRUPT;
    if (cnk_read_le32(&in) != MAGIC) return CHRONIK_ECORRUPT;
    bool sound = cnk_read_le32(&in) == VERSION;
    cnk_segment *all = cnk_calloc(count, sizeof *all);
    if (!all) return CHRONIK_ENOMEM;
    for (uint32_t i = 0; sound && i < count; i++)
        sound = cnk_segment_read(&in, &all[i]) == 0 && (i == 0 || cnk_page_continues(&all[i - 1], &all[i]));
    if (!sound || !spans(&page->section, &all->section, &all[count - 1].section)) {
        cnk_free(all);
        return CHRONIK_ECORRUPT;
    }
    *ret_segments = all;
    return 0;
}

void cnk_page_row_write(const cnk_segment *row, cnk_writer *out) {
    cnk_write_u8(out, cnk_is_page(row));
    if (!cnk_is_page(row)) {
        cnk_segment_write(row, out);
        return;
    }
    cnk_write_le32(out, row->term);
    cnk_write_bytes(out, row->uid, sizeof row->uid);
    cnk_write_le32(out, row->page.count);
    cnk_write_le32(out, row->page.crc);
    cnk_write_le64(out, row->page.segment_bytes);
    cnk_write_le64(out, row->section.first_index);
    cnk_write_le64(out, row->section.last_index);
    cnk_write_le64(out, (uint64_t)row->section.first_offset);
    cnk_write_le64(out, (uint64_t)row->section.end_offset);
    cnk_write_le64(out, (uint64_t)row->section.max_timestamp);
    cnk_write_le64(out, row->section.data_bytes);
}

int cnk_page_row_read(cnk_reader *in, cnk_segment *ret_row) {
    const uint8_t kind = cnk_read_u8(in);
    if (kind != 1) return kind == 0 ? cnk_segment_read(in, ret_row) : CHRONIK_EUNSUPPORTED;
    cnk_segment row = {.term = cnk_read_le32(in)};
    cnk_pack_section *sum = &row.section;
    const uint8_t *uid = cnk_read_bytes(in, sizeof row.uid);
    row.page.count = cnk_read_le32(in);
    row.page.crc = cnk_read_le32(in);
    row.page.segment_bytes = cnk_read_le64(in);
    sum->first_index = cnk_read_le64(in);
    sum->last_index = cnk_read_le64(in);
    sum->first_offset = (int64_t)cnk_read_le64(in);
    sum->end_offset = (int64_t)cnk_read_le64(in);
    sum->max_timestamp = (int64_t)cnk_read_le64(in);
    sum->data_bytes = cnk_read_le64(in);
    if (in->error || row.page.count == 0 || row.page.count > CNK_PAGE_SEGMENTS_MAX ||
        sum->first_index > sum->last_index || sum->first_offset < 0 || sum->first_offset > sum->end_offset)
        return CHRONIK_ECORRUPT;
    memcpy(row.uid, uid, sizeof row.uid);
    row.bytes = object_bytes(row.page.count);
    *ret_row = row;
    return 0;
}
