/* Writes the file of a checkpoint. The background job does this in steps of about 1 MiB, so that other work of the
 * lane gets its turn.
 *
 *   IDLE ─► ROWS ─► BASE ─► FINISH ─► TWIN ─► IDLE
 *
 *   ROWS     the streams that the ports wrote down
 *   BASE     all other streams of the last checkpoint, except dropped ones; left out if all streams were written down
 *   FINISH   the header and the list of files; sync, rename, sync of the directory
 *   TWIN     its copy (twin.h); this cannot fail
 *
 * A failure in any state leads back to IDLE, and the last checkpoint stays valid.
 *
 * BASE computes the CRC of the whole old file while it copies. If the CRC is wrong or the file cannot be read, the
 * attempt fails, and the next one writes all streams from memory. */
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/read.h"
#include "storage/wal/twin.h"

#define TWIN_TEMPORARY CNK_WAL_TWIN_SUFFIX ".tmp"

struct cnk_wal_checkpoint_file {
    cnk_wal_checkpoints_found found;
    uint64_t number;           /* of the newest durable one */
    cnk_counter bytes_written; /* with twins */

    /* The base is the checkpoint from which clean streams are copied. 0: there is none, so all streams are written down. */
    uint64_t base_number;
    uint32_t base_crc;

    uint64_t lsn; /* of the one that is being written */
    uint32_t crc;
    struct {
        enum { COPY_IDLE, COPY_ROWS, COPY_BASE, COPY_FINISH, COPY_TWIN } state;
        chronik_file *file, *base;
        char *path, *tmp;
        cnk_writer head; /* header and live files; written at the end */
        cnk_map skip;    /* streams that are not copied: written down anew, or gone */
        uint64_t pos;    /* bytes written, and those left for the head */
        uint64_t streams;
        uint32_t crc; /* of what follows the head */
        size_t port, port_pos;
        uint64_t base_pos, base_len, row_left; /* row_left: of the row that is under way */
        uint32_t base_crc;
        bool keep; /* the row under way is copied */
        uint8_t *buf;
    } copy;

    struct {
        uint64_t number;         /* of the one on the disk, or 0 */
        chronik_file *from, *to; /* while one is written */
        uint64_t pos;
    } twin;
};

/* ---- the twin (twin.h) ---- */

static void unlink_file(cnk_wal *wal, uint64_t number, const char *suffix) {
    char *path = cnk_wal_path(wal, number, suffix);
    if (path) (void)wal->io->disk_ops->unlink(wal->io->disk, path, NULL);
    cnk_free(path);
}

static int open_newest(cnk_wal *wal, const char *suffix, unsigned flags, chronik_file **ret_file) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    char *path = cnk_wal_path(wal, c->number, suffix);
    const int code = path ? wal->io->disk_ops->open(wal->io->disk, path, flags, NULL, ret_file) : CHRONIK_ENOMEM;
    cnk_free(path);
    return code;
}

static int rename_newest(cnk_wal *wal, const char *from_suffix, const char *to_suffix) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    char *from = cnk_wal_path(wal, c->number, from_suffix);
    char *to = cnk_wal_path(wal, c->number, to_suffix);
    const int code = from && to ? wal->io->disk_ops->rename(wal->io->disk, from, to, NULL) : CHRONIK_ENOMEM;
    cnk_free(from);
    cnk_free(to);
    return code;
}

static void twin_remove(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    if (c->twin.number) unlink_file(wal, c->twin.number, CNK_WAL_TWIN_SUFFIX);
    c->twin.number = 0;
}

static void twin_close(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    wal->io->disk_ops->close(wal->io->disk, c->twin.from);
    wal->io->disk_ops->close(wal->io->disk, c->twin.to);
    c->twin.from = c->twin.to = NULL;
    c->twin.pos = 0;
}

static int twin_begin(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    twin_remove(wal);

    const int code = open_newest(wal, ".checkpoint", CHRONIK_OPEN_READ, &c->twin.from);
    return code ? code : open_newest(wal, TWIN_TEMPORARY, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, &c->twin.to);
}

/* EAGAIN: there is more. */
static int twin_copy_piece(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    const chronik_io *io = wal->io;
    const uint64_t pos = c->twin.pos;
    uint8_t *buf = cnk_malloc(CNK_WAL_CHECKPOINT_STEP_BYTES);
    if (!buf) return CHRONIK_ENOMEM;

    const int64_t got = io->disk_ops->read(io->disk, c->twin.from, buf, CNK_WAL_CHECKPOINT_STEP_BYTES, pos, NULL);
    int code = got < 0 ? (int)got : 0;
    if (got > 0) {
        code = io->disk_ops->write(io->disk, c->twin.to, &(struct iovec){buf, (size_t)got}, 1, pos, NULL);
        if (code == 0) cnk_counter_add(&c->bytes_written, (uint64_t)got);
        c->twin.pos += (uint64_t)got;
    }

    cnk_free(buf);
    return code == 0 && got == CNK_WAL_CHECKPOINT_STEP_BYTES ? CHRONIK_EAGAIN : code;
}

/* Copies a piece of the newest checkpoint. Returns true if there is more. */
static bool twin_step(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    int code = c->twin.to ? 0 : twin_begin(wal);
    if (code == 0) code = twin_copy_piece(wal);
    if (code == CHRONIK_EAGAIN) return true;

    if (code == 0) code = wal->io->disk_ops->sync(wal->io->disk, c->twin.to, NULL);
    twin_close(wal);

    if (code == 0) code = rename_newest(wal, TWIN_TEMPORARY, CNK_WAL_TWIN_SUFFIX);
    if (code == 0)
        c->twin.number = c->number;
    else
        unlink_file(wal, c->number, TWIN_TEMPORARY);
    return false;
}

static bool twin_is_sound(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    const uint64_t number = c->number;
    cnk_wal_checkpoint_header header;
    uint8_t *data;
    if (c->twin.number != number) return false;
    if (cnk_wal_checkpoint_read(wal, number, CNK_WAL_TWIN_SUFFIX, NULL, &data, &header)) return false;

    const bool is_same = cnk_wal_checkpoint_crc(data) == c->found.used_crc;
    cnk_free(data);
    return is_same;
}

/* A rename needs no space. It must be durable before the twin's name is used again. */
static int replace_checkpoint(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    const int code = rename_newest(wal, CNK_WAL_TWIN_SUFFIX, ".checkpoint");
    if (code) return code;

    c->twin.number = 0;
    return cnk_wal_sync_dir(wal, NULL);
}

void cnk_wal_twin_renew(cnk_wal *wal) {
    const cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    if (c->number == 0 || c->number != c->found.used) return;

    bool is_due = c->found.twin_was_needed ? replace_checkpoint(wal) == 0 : !twin_is_sound(wal);
    while (is_due) is_due = twin_step(wal);
}

bool cnk_wal_twin_was_needed(const cnk_wal *wal, chronik_error *ret_finding) {
    const cnk_wal_checkpoints_found *found = &wal->checkpoint_file->found;
    if (!found->twin_was_needed || found->used != found->newest) return false;

    cnk_error(ret_finding, CHRONIK_ECORRUPT, 0,
              "%s/%020llu.checkpoint was damaged or missing; its copy is used, and nothing is lost", wal->dir,
              (unsigned long long)found->used);
    return true;
}

/* ---- reading and writing ---- */

static int64_t read_base(cnk_wal *wal, size_t len, uint64_t pos, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    return wal->io->disk_ops->read(wal->io->disk, c->copy.base, c->copy.buf, len, pos, err);
}

static int put(cnk_wal *wal, const void *data, size_t len, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    if (len == 0) return 0;
    struct iovec iov = {(void *)(uintptr_t)data, len};
    int code = wal->io->disk_ops->write(wal->io->disk, c->copy.file, &iov, 1, c->copy.pos, err);
    if (code == 0) cnk_counter_add(&c->bytes_written, len);
    c->copy.crc = cnk_crc32c(c->copy.crc, data, len);
    c->copy.pos += len;
    return code;
}

/* ---- the head: what is known before the rows are counted ---- */

static int head_put(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    cnk_writer *w = &c->copy.head;
    uint64_t lsn = UINT64_MAX;
    int code = 0;
    for (int n = 0; n < CNK_WAL_CHECKPOINT_HEADER / 8; n++) cnk_write_le64(w, 0);
    pthread_mutex_lock(&wal->mutex);
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        const cnk_wal_port *p = wal->locked.ports[n];
        if (p->checkpoint.error || p->checkpoint.rows.error) code = CHRONIK_ENOMEM;
        c->copy.streams += p->checkpoint.streams;
        if (p->checkpoint.as_of < lsn) lsn = p->checkpoint.as_of;
    }
    CNK_WAL_FILES_EACH (f, wal) {
        bool live = f->state == FILE_OPEN || f->state == FILE_SEALED;
        if (!live || f->is_candidate || f->first_lsn > atomic_load(&wal->durable_lsn)) continue;
        cnk_write_le64(w, f->number);
        cnk_write_le64(w, f->uid);
    }
    pthread_mutex_unlock(&wal->mutex);
    c->lsn = lsn;
    c->copy.pos = w->len;
    return code || w->error ? CHRONIK_ENOMEM : 0;
}

static int head_write(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    cnk_writer *w = &c->copy.head;
    uint64_t end = c->copy.pos, files = (w->len - CNK_WAL_CHECKPOINT_HEADER) / 16;
    uint32_t body_crc = c->copy.crc;
    cnk_wal_checkpoint_header h = {c->number + 1, c->lsn, c->copy.streams, files, end};
    cnk_wal_checkpoint_header_put(w->data, &h);
    c->crc = cnk_crc32c_combine(cnk_crc32c(0, w->data + 16, w->len - 16), body_crc, (size_t)(end - w->len));
    cnk_store_le32(w->data + 12, c->crc);
    c->copy.pos = 0;
    return put(wal, w->data, w->len, err);
}

/* ---- the steps ---- */

/* The ids that are not copied. Whole rows: the ports have just made them. */
static int skip_fill(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        const cnk_wal_port *p = wal->locked.ports[n];
        cnk_reader r = cnk_reader_of(p->checkpoint.rows.data, p->checkpoint.rows.len);
        while (cnk_reader_left(&r) > 0) {
            cnk_wal_checkpoint_row row;
            cnk_wal_checkpoint_row_get(cnk_read_bytes(&r, CNK_WAL_CHECKPOINT_ROW), &row);
            (void)cnk_read_bytes(&r, (size_t)row.blob_len);
            if (cnk_map_put(&c->copy.skip, row.state.id, wal)) return CHRONIK_ENOMEM;
        }
        for (size_t m = 0; m < p->checkpoint.gone_count; m++)
            if (cnk_map_put(&c->copy.skip, p->checkpoint.gone[m], wal)) return CHRONIK_ENOMEM;
    }
    return 0;
}

static int base_bad(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    c->base_number = 0;
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "%s: checkpoint %llu cannot be read any more; the next one is made from memory", wal->dir,
                     (unsigned long long)c->number);
}

static int base_open(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    const chronik_disk_ops *ops = wal->io->disk_ops;
    char *path = cnk_wal_path(wal, c->base_number, ".checkpoint");
    c->copy.buf = cnk_malloc(CNK_WAL_CHECKPOINT_STEP_BYTES);
    int code = path && c->copy.buf ? skip_fill(wal) : CHRONIK_ENOMEM;
    if (code == 0) {
        code = ops->open(wal->io->disk, path, CHRONIK_OPEN_READ, err, &c->copy.base);
        if (code == 0) code = ops->size_get(wal->io->disk, c->copy.base, err, &c->copy.base_len);
        if (code == 0 && read_base(wal, CNK_WAL_CHECKPOINT_HEADER, 0, err) != CNK_WAL_CHECKPOINT_HEADER)
            code = CHRONIK_ECORRUPT;
        uint64_t files = code ? 0 : cnk_load_le64(c->copy.buf + 40);
        if (code == 0 && files > c->copy.base_len / 16) code = CHRONIK_ECORRUPT;
        c->copy.base_pos = 16; /* that is where the CRC begins */
        c->copy.row_left = CNK_WAL_CHECKPOINT_HEADER - 16 + files * 16;
        c->copy.keep = false;
        if (code) code = base_bad(wal, err);
    }
    cnk_free(path);
    return code;
}

static int begin(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    uint64_t number = c->number + 1;
    unsigned flags = CHRONIK_OPEN_READ | CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE;
    cnk_writer_growing(&c->copy.head, 0);
    c->copy.state = COPY_ROWS;
    c->copy.path = cnk_wal_path(wal, number, ".checkpoint");
    c->copy.tmp = cnk_wal_path(wal, number, ".checkpoint.tmp");
    int code = c->copy.path && c->copy.tmp ? head_put(wal) : CHRONIK_ENOMEM;
    if (code) return code;
    (void)wal->io->disk_ops->unlink(wal->io->disk, c->copy.tmp, NULL);
    code = wal->io->disk_ops->open(wal->io->disk, c->copy.tmp, flags, err, &c->copy.file);
    if (code == 0 && c->base_number) code = base_open(wal, err);
    return code;
}

static int step_rows(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    if (c->copy.port == wal->locked.ports_count) {
        c->copy.state = c->copy.base ? COPY_BASE : COPY_FINISH;
        return 0;
    }
    const cnk_writer *rows = &wal->locked.ports[c->copy.port]->checkpoint.rows;
    size_t left = rows->len - c->copy.port_pos;
    size_t n = left < CNK_WAL_CHECKPOINT_STEP_BYTES ? left : CNK_WAL_CHECKPOINT_STEP_BYTES;
    int code = n ? put(wal, rows->data + c->copy.port_pos, n, err) : 0;
    c->copy.port_pos += n;
    if (c->copy.port_pos < rows->len) return code;
    c->copy.port++;
    c->copy.port_pos = 0;
    return code;
}

/* The next row of the base begins at `p`, of which `len` bytes are there. false: there are too few. */
static int row_begin(cnk_wal *wal, const uint8_t *p, size_t len, uint64_t pos) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    cnk_wal_checkpoint_row row;
    if (c->copy.base_len - pos < CNK_WAL_CHECKPOINT_ROW) return CHRONIK_ECORRUPT;
    if (len < CNK_WAL_CHECKPOINT_ROW) return CHRONIK_EAGAIN;
    cnk_wal_checkpoint_row_get(p, &row);
    if (row.blob_len > c->copy.base_len - pos - CNK_WAL_CHECKPOINT_ROW) return CHRONIK_ECORRUPT;
    c->copy.row_left = CNK_WAL_CHECKPOINT_ROW + row.blob_len;
    c->copy.keep = !cnk_map_get(&c->copy.skip, row.state.id);
    c->copy.streams += c->copy.keep;
    return 0;
}

/* One piece of the base: runs of rows that are kept are written as they lie. */
static int step_base(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    uint64_t left = c->copy.base_len - c->copy.base_pos;
    if (left == 0) {
        c->copy.state = COPY_FINISH;
        return c->copy.row_left == 0 && c->copy.base_crc == c->base_crc ? 0 : base_bad(wal, err);
    }
    size_t ask = left < CNK_WAL_CHECKPOINT_STEP_BYTES ? (size_t)left : CNK_WAL_CHECKPOINT_STEP_BYTES;
    if (read_base(wal, ask, c->copy.base_pos, err) != (int64_t)ask) return base_bad(wal, err);
    const uint8_t *buf = c->copy.buf;
    size_t at = 0, from = 0;
    while (at < ask) {
        if (c->copy.row_left == 0) {
            bool kept = c->copy.keep;
            int code = row_begin(wal, buf + at, ask - at, c->copy.base_pos + at);
            if (code == CHRONIK_EAGAIN) break;
            if (code) return base_bad(wal, err);
            if (kept != c->copy.keep) {
                code = kept ? put(wal, buf + from, at - from, err) : 0;
                if (code) return code;
                from = at;
            }
        }
        size_t n = c->copy.row_left < ask - at ? (size_t)c->copy.row_left : ask - at;
        c->copy.row_left -= n;
        at += n;
    }
    c->copy.base_crc = cnk_crc32c(c->copy.base_crc, buf, at);
    c->copy.base_pos += at;
    return c->copy.keep ? put(wal, buf + from, at - from, err) : 0;
}

static int finish(cnk_wal *wal, chronik_error *err) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    const chronik_disk_ops *ops = wal->io->disk_ops;
    uint64_t number = c->number + 1;
    int code = head_write(wal, err);
    if (code == 0) {
        code = ops->sync(wal->io->disk, c->copy.file, err);
        if (code) cnk_wal_fence(wal, err);
    }
    ops->close(wal->io->disk, c->copy.file);
    c->copy.file = NULL;
    if (code == 0) code = ops->rename(wal->io->disk, c->copy.tmp, c->copy.path, err);
    if (code == 0) code = cnk_wal_sync_dir(wal, err);
    if (code) return code;
    c->number = number;
    char *old = number > 2 ? cnk_wal_path(wal, number - 2, ".checkpoint") : NULL;
    if (old) (void)ops->unlink(wal->io->disk, old, NULL); /* the newest two stay */
    cnk_free(old);
    cnk_counter_add(&wal->checkpoints_written, 1);
    return 0;
}

static void end_attempt(cnk_wal *wal) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    const chronik_disk_ops *ops = wal->io->disk_ops;
    ops->close(wal->io->disk, c->copy.file);
    ops->close(wal->io->disk, c->copy.base);
    twin_close(wal);
    cnk_free(c->copy.path);
    cnk_free(c->copy.tmp);
    cnk_free(c->copy.buf);
    cnk_writer_free(&c->copy.head);
    cnk_map_free(&c->copy.skip);
    memset(&c->copy, 0, sizeof c->copy);
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        cnk_wal_port *p = wal->locked.ports[n];
        cnk_writer_free(&p->checkpoint.rows);
        cnk_free(p->checkpoint.gone);
        p->checkpoint.gone = NULL;
        p->checkpoint.gone_count = 0;
    }
}

int cnk_wal_checkpoint_file_step(cnk_wal *wal, cnk_wal_checkpoint_id *ret_id) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    chronik_error err = CHRONIK_ERROR_INIT;
    int code = 0;
    bool done = false;

    switch (c->copy.state) {
    case COPY_IDLE: code = begin(wal, &err); break;
    case COPY_ROWS: code = step_rows(wal, &err); break;
    case COPY_BASE: code = step_base(wal, &err); break;
    case COPY_FINISH:
        code = finish(wal, &err);
        c->copy.state = COPY_TWIN;
        break;
    case COPY_TWIN: done = !twin_step(wal); break;
    }
    if (code == 0 && !done) return CHRONIK_EAGAIN;

    if (code && c->copy.tmp) (void)wal->io->disk_ops->unlink(wal->io->disk, c->copy.tmp, NULL);
    if (code == CHRONIK_ENOSPC) twin_remove(wal); /* without a checkpoint, no space comes back */
    end_attempt(wal);
    if (code) return code;

    c->base_number = c->number;
    c->base_crc = c->crc;
    *ret_id = (cnk_wal_checkpoint_id){c->number, c->lsn, c->crc};
    return 0;
}

uint64_t cnk_wal_checkpoint_bytes(const cnk_wal *wal) { return cnk_counter_get(&wal->checkpoint_file->bytes_written); }
bool cnk_wal_checkpoint_file_has_base(const cnk_wal *wal) { return wal->checkpoint_file->base_number > 0; }
uint64_t cnk_wal_checkpoint_file_number(const cnk_wal *wal) { return wal->checkpoint_file->number; }

/* ---- opening and closing ---- */

cnk_wal_checkpoint_file *cnk_wal_checkpoint_file_new(void) { return cnk_calloc(1, sizeof(cnk_wal_checkpoint_file)); }

/* The first checkpoint of a process has no base. */
void cnk_wal_checkpoint_file_resume(cnk_wal *wal, const cnk_wal_checkpoints_found *found) {
    cnk_wal_checkpoint_file *c = wal->checkpoint_file;
    c->found = *found;
    c->number = found->newest;
    c->twin.number = found->twin;
}

void cnk_wal_checkpoint_file_free(cnk_wal *wal) {
    if (wal->checkpoint_file) end_attempt(wal);
    cnk_free(wal->checkpoint_file);
}
