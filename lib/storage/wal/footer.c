/* Footers: the rows of a file, written at its end once it is sealed. They are collected in memory while the file is
 * written or scanned. */
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

enum { PIECE_BYTES = 1 << 20 };

uint64_t cnk_wal_file_room_needed(const cnk_wal_file *f, size_t more_blocks, size_t more_rows) {
    uint64_t blocks = (f ? f->blocks_count : 0) + more_blocks, rows = (f ? f->rows_count : 0) + more_rows;
    return cnk_wal_align_up(blocks * 4 + rows * CNK_WAL_ROW_BYTES) + CNK_WAL_ALIGN;
}

static int file_rows_reserve(cnk_wal_file *f, size_t rows) {
    if (cnk_array_reserve((void **)&f->rows, &f->rows_capacity, f->rows_count + rows, CNK_WAL_ROW_BYTES))
        return CHRONIK_ENOMEM;
    return cnk_array_reserve((void **)&f->block_rows, &f->blocks_capacity, f->blocks_count + 1, sizeof *f->block_rows);
}

void cnk_wal_file_note(cnk_wal_file *f, const uint8_t *block, size_t table, size_t rows, uint64_t file_pos) {
    if (f->no_footer) return;
    if (file_rows_reserve(f, rows)) {
        f->no_footer = true;
        return;
    }
    f->block_rows[f->blocks_count++] = (uint32_t)rows;
    if (rows == 0) return; /* a file that begins with a witness has no memory for rows yet */
    uint8_t *to = f->rows + f->rows_count * CNK_WAL_ROW_BYTES;
    memcpy(to, block + table, rows * CNK_WAL_ROW_BYTES);
    for (size_t n = 0; n < rows; n++, to += CNK_WAL_ROW_BYTES)
        cnk_store_le32(to + 60, (uint32_t)(cnk_load_le32(to + 60) + file_pos));
    f->rows_count += rows;
}

void cnk_wal_file_forget_rows(cnk_wal_file *f) {
    cnk_free(f->rows);
    cnk_free(f->block_rows);
    f->rows = NULL;
    f->block_rows = NULL;
    f->rows_count = f->rows_capacity = f->blocks_count = f->blocks_capacity = 0;
}

cnk_wal_file *cnk_wal_footer_next(cnk_wal *wal) {
    CNK_WAL_FILES_EACH (f, wal)
        if (f->footer_wanted) return f;
    return NULL;
}

/* In pieces, so that commits get to the disk in between. `buf` has room for PIECE_BYTES. */
static int footer_write(cnk_wal *wal, cnk_wal_file *f, chronik_file *handle, uint8_t *buf) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    size_t blocks = f->blocks_count * 4, len = blocks + f->rows_count * CNK_WAL_ROW_BYTES;
    cnk_wal_trailer t = {.uid = f->uid, .footer_pos = f->used, .footer_len = len, .blocks = f->blocks_count};
    t.rows = f->rows_count;
    t.last_lsn = f->last_lsn;
    t.last_crc = f->last_crc;
    t.footer_crc = cnk_wal_seed(f->uid);
    struct iovec iov = {buf, 0};
    int code = 0;
    for (size_t at = 0, n = 0; at < len && code == 0; at += n) {
        size_t k = 0;
        n = len - at < PIECE_BYTES ? len - at : PIECE_BYTES;
        for (; k < n && at + k < blocks; k += 4) cnk_store_le32(buf + k, f->block_rows[(at + k) / 4]);
        if (k < n) memcpy(buf + k, f->rows + (at + k - blocks), n - k);
        t.footer_crc = cnk_crc32c(t.footer_crc, buf, n);
        iov.iov_len = (size_t)cnk_wal_align_up(n);
        memset(buf + n, 0, iov.iov_len - n);
        code = ops->write(wal->io->disk, handle, &iov, 1, f->used + at, NULL);
    }
    if (code) return code;
    memset(buf, 0, CNK_WAL_ALIGN);
    cnk_wal_trailer_put(buf, &t);
    iov.iov_len = CNK_WAL_ALIGN;
    code = ops->write(wal->io->disk, handle, &iov, 1, f->bytes - CNK_WAL_ALIGN, NULL);
    return code ? code : ops->sync(wal->io->disk, handle, NULL);
}

/* Failing to write a footer costs a scan at the next start, and the file after it stays until nothing here is live. */
void cnk_wal_footer_step(cnk_wal *wal, cnk_wal_file *f) {
    uint8_t *buf = f->no_footer || f->blocks_count == 0 ? NULL : cnk_pages_alloc(PIECE_BYTES);
    chronik_file *handle = NULL;
    bool there = buf && cnk_wal_file_borrow(f, NULL, &handle) == 0 && footer_write(wal, f, handle, buf) == 0;
    cnk_wal_file_return(f, handle);
    cnk_pages_free(buf, PIECE_BYTES);
    cnk_wal_file_forget_rows(f);
    pthread_mutex_lock(&wal->mutex);
    f->footer_wanted = false;
    f->footer_there = there;
    if (there && wal->locked.ports_count > 0)
        cnk_wal_port_post_wake(wal->locked.ports[0]); /* the next one may be free to go */
    pthread_mutex_unlock(&wal->mutex);
}
