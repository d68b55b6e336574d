/* Segments as bytes, and as packs that are known but not open. pack.h has the byte table. */
#include "platform/base/mem.h"
#include "storage/segment/pack_format.h"

void cnk_segment_write(const cnk_segment *s, cnk_writer *out) {
    cnk_write_le32(out, s->term);
    cnk_write_bytes(out, s->uid, sizeof s->uid);
    cnk_write_le64(out, s->bytes);
    cnk_write_le64(out, s->directory_pos);
    cnk_write_le32(out, s->directory_len);
    cnk_write_le32(out, s->directory_crc);
    cnk_pack_section_row_write(out, &s->section);
}

int cnk_segment_read(cnk_reader *in, cnk_segment *ret) {
    uint32_t must = 0;
    *ret = (cnk_segment){.term = cnk_read_le32(in)};
    const uint8_t *uid = cnk_read_bytes(in, sizeof ret->uid);
    ret->bytes = cnk_read_le64(in);
    ret->directory_pos = cnk_read_le64(in);
    ret->directory_len = cnk_read_le32(in);
    ret->directory_crc = cnk_read_le32(in);
    const uint8_t *row = cnk_read_bytes(in, PACK_SECTION_ROW_BYTES);
    if (in->error) return in->error;
    memcpy(ret->uid, uid, sizeof ret->uid);
    ret->section = cnk_pack_section_row_read(row, &must);
    const cnk_pack pack = {.file_bytes = ret->bytes, .directory_pos = ret->directory_pos};
    if (must) return CHRONIK_EUNSUPPORTED;
    const bool sound = ret->directory_pos < ret->bytes && ret->directory_len <= ret->bytes - ret->directory_pos &&
                       ret->section.block_count > 0 && cnk_pack_section_sound(&pack, &ret->section);
    return sound ? 0 : CHRONIK_ECORRUPT;
}

cnk_pack *cnk_segment_pack(const cnk_segment *s, const chronik_io *io, const char *key) {
    cnk_pack *p = cnk_calloc(1, sizeof *p);
    if (!p) return NULL;
    atomic_init(&p->refs, 1);
    p->io = io;
    p->path = cnk_strdup(key);
    p->sections = cnk_memdup(&s->section, sizeof s->section);
    p->section_count = 1;
    memcpy(p->uid, s->uid, sizeof p->uid);
    p->file_bytes = s->bytes;
    p->directory_pos = s->directory_pos;
    p->directory_len = s->directory_len;
    p->directory_crc = s->directory_crc;
    if (p->path && p->sections) return p;
    cnk_pack_unref(p);
    return NULL;
}
