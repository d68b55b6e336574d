/* Walks the blocks of a kept file; see kept.h. */
#include "storage/wal/kept.h"

#include "storage/wal/read.h"

typedef struct walk {
    const chronik_io *io;
    chronik_file *file;
    int (*each)(void *arg, uint64_t stream, const cnk_wal_place *place);
    void *arg;
    cnk_wal_reader reader;
} walk;

static int64_t read_kept(void *arg, void *buf, size_t len, uint64_t pos) {
    const walk *w = arg;
    return w->io->disk_ops->read(w->io->disk, w->file, buf, len, pos, NULL);
}

static int walk_block(const walk *w, const cnk_wal_block_header *h, const uint8_t *block, uint64_t pos) {
    int code = 0;
    for (uint32_t n = 0; code == 0 && n < h->rows; n++) {
        cnk_wal_row row;
        cnk_wal_row_get(block + h->rows_pos + (size_t)n * CNK_WAL_ROW_BYTES, &row);
        const cnk_wal_place place = {.entry = row.e, .crc = row.crc, .file_pos = pos + row.pos};
        if (cnk_wal_row_has_payload(&row)) code = w->each(w->arg, row.stream, &place);
    }
    return code;
}

static int walk_file(walk *w) {
    cnk_wal_file_header header;
    const uint8_t *p;
    int code = cnk_wal_reader_get(&w->reader, 0, CNK_WAL_ALIGN, &p);
    if (code) return code;
    if (!p || cnk_wal_file_header_get(p, &header)) return CHRONIK_ECORRUPT;

    w->reader.uid = header.uid;
    for (uint64_t pos = CNK_WAL_ALIGN; code == 0 && pos < w->reader.bytes;) {
        cnk_wal_block_header h;
        int got = cnk_wal_reader_header(&w->reader, pos, &h);
        if (got == 1) got = cnk_wal_reader_block(&w->reader, pos, &h, &p, NULL);
        code = got == 1 ? walk_block(w, &h, p, pos) : got;
        pos += got == 1 ? h.len : CNK_WAL_ALIGN;
    }
    return code;
}

int cnk_wal_kept_entries(const chronik_io *io, chronik_file *file,
                         int (*each)(void *arg, uint64_t stream, const cnk_wal_place *place), void *arg) {
    walk w = {io, file, each, arg, {.read = read_kept, .arg = &w, .ahead_bytes = CNK_WAL_WINDOW_BYTES}};
    int code = io->disk_ops->size_get(io->disk, file, NULL, &w.reader.bytes);
    if (code == 0) code = walk_file(&w);

    cnk_wal_reader_free(&w.reader);
    return code;
}
