/* Streams that recovery found, until ports have them, and the payloads that whoever takes a stream over reads.
 *
 * Many small streams have these payloads close together, in the order in which they are read. So a read that goes on near
 * the one before it brings what is behind it too: twice as much each time.
 *
 * Owner: the opening thread. */
#include "storage/wal/recovered.h"

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

enum { FIRST_BYTES = 64 << 10, MOST_BYTES = 1 << 20 };

cnk_wal_stream *cnk_wal_recovered_next(cnk_wal *wal, size_t *it) {
    while (*it < wal->recovered.count && !wal->recovered.streams[*it]) ++*it;
    return *it < wal->recovered.count ? wal->recovered.streams[(*it)++] : NULL;
}

static bool has(const cnk_wal_near *n, const cnk_wal_place *p) {
    return n->file_seq == p->file_seq && p->file_pos >= n->from && p->file_pos + p->entry.len <= n->from + n->len;
}

/* What cannot be read here is told by the read of the one payload. */
static void bring(cnk_wal_near *n, cnk_wal_file *file, const cnk_wal_place *p) {
    const uint64_t from = p->file_pos & ~(uint64_t)(CNK_WAL_ALIGN - 1);
    const bool close = n->file_seq == p->file_seq && from >= n->from && from - n->from <= n->len + FIRST_BYTES;
    const size_t size = !close ? 0 : n->size == 0 ? FIRST_BYTES : n->size < MOST_BYTES ? 2 * n->size : n->size;
    if (size != n->size) {
        cnk_pages_free(n->pages, n->size);
        n->pages = size ? cnk_pages_alloc(size) : NULL;
        n->size = n->pages ? size : 0;
    }
    const int64_t got = n->pages ? cnk_wal_file_read_raw(file, from, n->size, n->pages, NULL) : 0;
    n->file_seq = p->file_seq;
    n->from = from;
    n->len = got > 0 ? (size_t)got : 0;
}

static int read_header(cnk_wal_file *file) {
    uint8_t *page = cnk_pages_alloc(CNK_WAL_ALIGN);
    const int64_t got = page ? cnk_wal_file_read_raw(file, 0, CNK_WAL_ALIGN, page, NULL) : CHRONIK_ENOMEM;
    cnk_pages_free(page, CNK_WAL_ALIGN);
    return got < 0 ? (int)got : 0;
}

/* An error takes the stream offline until the next start. So it needs a second failure, in a file that can still be read. */
static int read_alone(cnk_wal_file *file, const cnk_wal_place *p, void *buf, chronik_error *err) {
    const int rc = cnk_wal_file_read(file, p->file_pos, p->entry.len, p->crc, buf, err);
    if (rc != CHRONIK_EIO) return rc;

    file->wal->recovered.header_code = read_header(file);
    if (file->wal->recovered.header_code != 0) return rc;

    if (err) *err = (chronik_error)CHRONIK_ERROR_INIT;
    return cnk_wal_file_read(file, p->file_pos, p->entry.len, p->crc, buf, err);
}

bool cnk_wal_recovered_disk_fails(const cnk_wal *wal) { return wal->recovered.header_code != 0; }

int cnk_wal_recovered_read(cnk_wal *wal, const cnk_wal_place *p, void *buf, chronik_error *err) {
    cnk_wal_near *n = &wal->recovered.near;
    if (p->data) {
        memcpy(buf, p->data, p->entry.len);
        return 0;
    }
    cnk_wal_file *file = cnk_wal_file_pin(wal, p->file_seq);
    if (!file) return CHRONIK_ENOTFOUND;
    if (!has(n, p)) bring(n, file, p);
    const int rc = has(n, p) && cnk_crc32c_copy(0, buf, n->pages + (p->file_pos - n->from), p->entry.len) == p->crc
                       ? 0
                       : read_alone(file, p, buf, err);
    cnk_wal_file_unpin(file);
    return rc;
}

void cnk_wal_recovered_done(cnk_wal *wal) {
    cnk_pages_free(wal->recovered.near.pages, wal->recovered.near.size);
    wal->recovered.near = (cnk_wal_near){0};
}
