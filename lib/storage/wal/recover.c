/* Recovery: rebuilds the streams from the files on disk.
 *
 * A bad block in the last file is the torn end of the log, unless something proves that the block was synced. Then it
 * is corruption, and nothing on disk is changed. No block is ever appended to a file that recovery read; such a file
 * may only be cut to its content, and get its missing footer. A file with a second name is not changed at all. */
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/read.h"
#include "storage/wal/replay.h"

#define PROGRESS_NS UINT64_C(1000000000)

typedef struct found_file {
    cnk_wal_file *file;
    cnk_wal_file_header header;
    bool valid;
    bool is_shared;   /* it has a second name, so nothing may be written to it */
    uint64_t end_lsn; /* from the next file's header */
    uint32_t end_crc;
    bool end_known;
} found_file;

typedef struct recovery {
    cnk_wal *wal;
    chronik_error *err;
    found_file *files;
    size_t files_count;
    cnk_wal_names names;
    cnk_wal_replay replay;
    cnk_wal_checkpoints_found checkpoints;
    uint8_t *checkpoint;
    cnk_wal_checkpoint_header checkpoint_header;
    cnk_wal_reader reader;
    cnk_wal_file *file;           /* that it reads */
    uint64_t lsn;                 /* of the last block accepted */
    uint64_t lsn_min;             /* the next LSN is at least this: checkpoints speak of lower ones */
    uint64_t rows_lsn, proof_lsn; /* the last block with rows; the last that something later proves */
    uint32_t crc;
    void (*progress)(void *, uint64_t, uint64_t);
    void *progress_arg;
    uint64_t bytes_before, bytes_told, bytes_all, told_ns; /* before: in files that are done with */
    bool replaying;
    bool torn;              /* behind the end lies what was meant to be the next block */
    bool has_partial_write; /* a part of that block is there */
} recovery;

/* ---- what is there ---------------------------------------------------------------------------------------------- */

/* A file that has been read up to `pos`; one whose footer says all counts as a whole. */
static void tell_progress(recovery *rc, uint64_t pos) {
    if (!rc->progress || !rc->replaying) return;
    uint64_t now = rc->wal->io->jobs_ops->now_ns(rc->wal->io->jobs);
    if (now - rc->told_ns < PROGRESS_NS) return;
    rc->told_ns = now;
    if (rc->bytes_before + pos > rc->bytes_told) rc->bytes_told = rc->bytes_before + pos; /* some are read twice */
    rc->progress(rc->progress_arg, rc->bytes_told, rc->bytes_all);
}

static int64_t read_file(void *arg, void *buf, size_t len, uint64_t pos) {
    recovery *rc = arg;
    int64_t got = cnk_wal_file_read_raw(rc->file, pos, len, buf, rc->err);
    if (got >= 0) tell_progress(rc, pos + (uint64_t)got);
    return got;
}

static void turn_to(recovery *rc, cnk_wal_file *f, uint64_t uid) {
    rc->file = f;
    cnk_wal_reader_turn(&rc->reader, f->bytes, uid);
}

static int open_files(recovery *rc) {
    const chronik_disk_ops *ops = rc->wal->io->disk_ops;
    rc->files = cnk_calloc(rc->names.files_count + 1, sizeof *rc->files);
    if (!rc->files) return CHRONIK_ENOMEM;
    for (size_t n = 0; n < rc->names.files_count; n++) {
        found_file *x = &rc->files[n];
        int code = cnk_wal_file_new(rc->wal, rc->names.files[n], &x->file);
        if (code) return code;
        rc->files_count++;
        unsigned flags = CHRONIK_OPEN_READ | CHRONIK_OPEN_DIRECT | (rc->wal->inspect ? 0 : CHRONIK_OPEN_WRITE);
        code = ops->open(rc->wal->io->disk, x->file->path, flags, rc->err, &x->file->handle);
        if (code == 0) code = ops->size_get(rc->wal->io->disk, x->file->handle, rc->err, &x->file->bytes);
        if (code) return code;
        x->is_shared = cnk_wal_has_second_name(rc->wal, x->file->handle);
        /* What a failed sync left in the page cache looks written and is not: read what the device has . */
        ops->forget(rc->wal->io->disk, x->file->handle, 0, x->file->bytes);
        const uint8_t *page;
        turn_to(rc, x->file, 0);
        code = cnk_wal_reader_get(&rc->reader, 0, CNK_WAL_ALIGN, &page);
        if (code) return code;
        x->valid = page && cnk_wal_file_header_get(page, &x->header) == 0 && x->header.number == x->file->number;
        rc->bytes_all += x->valid ? x->file->bytes : 0;

        /* Each start leaves a small file, so the budget does not bound their number. */
        const bool is_old = n + CNK_WAL_FOUND_OPEN_MAX < rc->names.files_count;
        if (x->valid && is_old && x->file->bytes < rc->wal->options.file_bytes / 4) {
            ops->close(rc->wal->io->disk, x->file->handle);
            x->file->handle = NULL;
        }
    }
    return 0;
}

/* ---- the checkpoint --------------------------------------------------------------------------------------------- */

static int checkpoint_stream(recovery *rc, cnk_reader *r) {
    cnk_wal_checkpoint_row row;
    const uint8_t *blob;
    int code = cnk_wal_checkpoint_next(r, &row, &blob);
    if (code) return code;
    if (cnk_map_get(&rc->wal->recovered.by_id, row.state.id)) return CHRONIK_ECORRUPT; /* told of twice */
    cnk_wal_stream *s;
    code = cnk_wal_replay_stream(&rc->replay, row.state.id, &s);
    if (code) return code;
    s->exists = s->known = true;
    s->now = row.state;
    s->as_of_lsn = row.as_of;
    s->blob_applied = row.applied;
    uint64_t rows = 0; /* that all files could hold: no stream has more */
    for (size_t n = 0; n < rc->files_count; n++) rows += rc->files[n].file->bytes / CNK_WAL_ROW_BYTES;
    if (s->now.last_index < s->now.released_index || s->now.last_index - s->now.released_index > rows)
        return CHRONIK_ECORRUPT;
    if (s->as_of_lsn > rc->lsn_min) rc->lsn_min = s->as_of_lsn;
    if (row.blob_len) {
        s->blob = cnk_memdup(blob, (size_t)row.blob_len);
        if (!s->blob) return CHRONIK_ENOMEM;
        s->blob_len = (size_t)row.blob_len;
    }
    return 0;
}

static int checkpoint_read(recovery *rc, uint64_t number) {
    cnk_wal *wal = rc->wal;
    if (number != rc->names.twin)
        return cnk_wal_checkpoint_read(wal, number, ".checkpoint", rc->err, &rc->checkpoint, &rc->checkpoint_header);

    chronik_error why = CHRONIK_ERROR_INIT;
    int code = cnk_wal_checkpoint_read(wal, number, ".checkpoint", &why, &rc->checkpoint, &rc->checkpoint_header);
    if (code == CHRONIK_ENOTFOUND) code = CHRONIK_ECORRUPT;
    if (code == CHRONIK_ECORRUPT || code == CHRONIK_EIO) {
        const int twin =
            cnk_wal_checkpoint_read(wal, number, CNK_WAL_TWIN_SUFFIX, &why, &rc->checkpoint, &rc->checkpoint_header);
        rc->checkpoints.twin_was_needed = twin == 0;
        if (twin != CHRONIK_ECORRUPT) code = twin;
    }
    return code && code != CHRONIK_ECORRUPT && why.code ? cnk_error_because(rc->err, code, &why) : code;
}

/* Whatever else seems to be missing has been freed under the newest checkpoint. */
static int blame_checkpoint(recovery *rc) {
    return cnk_error(rc->err, CHRONIK_ECORRUPT, 0,
                     "%s/%020llu.checkpoint is damaged, and has no sound copy; restore the file, or see chronikd fsck",
                     rc->wal->dir, (unsigned long long)rc->checkpoints.newest);
}

static int checkpoint_load(recovery *rc) {
    for (size_t n = 0; n < rc->names.checkpoints_count && !rc->checkpoint; n++) {
        int code = checkpoint_read(rc, rc->names.checkpoints[n]);
        if (code == 0)
            rc->checkpoints.used = rc->names.checkpoints[n];
        else if (code != CHRONIK_ECORRUPT)
            return code;
    }
    if (rc->names.checkpoints_count) rc->checkpoints.newest = rc->names.checkpoints[0];
    rc->checkpoints.twin = rc->names.twin;
    if (!rc->checkpoint) return 0;

    rc->checkpoints.used_crc = cnk_wal_checkpoint_crc(rc->checkpoint);
    rc->replay.checkpoint_lsn = rc->lsn_min = rc->checkpoint_header.lsn;
    uint64_t streams = rc->checkpoint_header.streams, files = rc->checkpoint_header.files;
    cnk_reader r = cnk_reader_of(rc->checkpoint, (size_t)rc->checkpoint_header.len);
    (void)cnk_read_bytes(&r, CNK_WAL_CHECKPOINT_HEADER);
    for (uint64_t n = 0; n < files; n++) {
        uint64_t number = cnk_read_le64(&r), uid = cnk_read_le64(&r);
        bool there = false;
        for (size_t m = 0; m < rc->files_count && !r.error; m++) {
            const found_file *x = &rc->files[m];
            if (!x->valid || x->file->number != number) continue;
            if (cnk_wal_history_check(rc->wal, &x->header, uid, rc->err)) return CHRONIK_ECORRUPT;
            there = x->header.uid == uid;
        }
        if (!there && !r.error)
            return cnk_error(
                rc->err, CHRONIK_ECORRUPT, 0,
                "%s/%020llu.wal is missing or its header is damaged, and checkpoint %llu needs it; restore "
                "the file, or see chronikd fsck",
                rc->wal->dir, (unsigned long long)number, (unsigned long long)rc->checkpoints.used);
    }
    for (uint64_t n = 0; n < streams; n++) {
        int code = r.error ? CHRONIK_ECORRUPT : checkpoint_stream(rc, &r);
        if (code)
            return cnk_error(rc->err, code, 0, "%s: checkpoint %llu is malformed", rc->wal->dir,
                             (unsigned long long)rc->checkpoints.used);
    }
    return 0;
}

/* ---- files ------------------------------------------------------------------------------------------------------ */

/* Whether something behind `from` says that this LSN had been synced. */
static int proven(recovery *rc, uint64_t from, uint64_t lsn, bool *ret_proven) {
    *ret_proven = false;
    uint64_t proof;
    int code = cnk_wal_reader_proof(&rc->reader, from, lsn, &proof);
    *ret_proven = code == 0 && proof >= lsn;
    return code;
}

static bool follows(const recovery *rc, const cnk_wal_block_header *h) {
    return h->lsn == rc->lsn + 1 && h->prev_crc == rc->crc;
}

/* The block at pos, as cnk_wal_reader_block; 0 also where it does not follow the last one. */
static int block_read(recovery *rc, uint64_t pos, cnk_wal_block_header *ret_h, const uint8_t **ret_data,
                      size_t *ret_bad_row) {
    *ret_bad_row = SIZE_MAX;
    int got = cnk_wal_reader_header(&rc->reader, pos, ret_h);
    if (got != 1 || !follows(rc, ret_h)) return got < 0 ? got : 0;
    return cnk_wal_reader_block(&rc->reader, pos, ret_h, ret_data, ret_bad_row);
}

/* bad_row: the first whose payload is damaged, as block_read found; SIZE_MAX: none is. */
static int block_replay(recovery *rc, cnk_wal_file *f, const cnk_wal_block_header *h, const uint8_t *data, uint64_t pos,
                        size_t bad_row) {
    for (uint32_t n = 0; n < h->rows; n++) {
        cnk_wal_row row;
        cnk_wal_row_get(data + h->rows_pos + (size_t)n * CNK_WAL_ROW_BYTES, &row);
        bool damaged = n >= bad_row && cnk_wal_row_has_payload(&row) && row.e.len &&
                       cnk_crc32c(0, data + row.pos, row.e.len) != row.crc;
        row.pos += (uint32_t)pos;
        int code = cnk_wal_replay_row(&rc->replay, f, &row, h->lsn, damaged);
        if (code) return code;
    }
    return 0;
}

/* Has the next block been written to pos, whole or not? Either of two parts of its header shows that, so the other may be damaged. */
static int note_torn(recovery *rc, uint64_t pos) {
    const uint8_t *p;
    const int code = cnk_wal_reader_get(&rc->reader, pos, CNK_WAL_BLOCK_HEADER, &p);
    if (code || !p) return code;
    rc->has_partial_write = cnk_load_le64(p + 8) == rc->reader.uid ||
                            (cnk_load_le64(p + 16) == rc->lsn + 1 && cnk_load_le32(p + 40) == rc->crc);
    rc->torn |= rc->has_partial_write;
    return 0;
}

static int file_scan(recovery *rc, found_file *x) {
    cnk_wal_file *f = x->file;
    uint64_t pos = CNK_WAL_ALIGN;
    for (;;) {
        if (x->end_known && rc->lsn == x->end_lsn) break;
        cnk_wal_block_header h;
        const uint8_t *data = NULL;
        size_t bad_row;
        int got = block_read(rc, pos, &h, &data, &bad_row);
        if (got < 0) return got;
        if (got == 0 || bad_row != SIZE_MAX) {
            bool synced = x->end_known;
            if (!synced) {
                int code = proven(rc, pos + CNK_WAL_ALIGN, rc->lsn + 1, &synced);
                if (code) return code;
            }
            if (!synced) { /* the end */
                f->used = pos;
                rc->torn |= pos + cnk_wal_file_room_needed(NULL, 1, 0) > f->bytes; /* cut short: no footer fits */
                return note_torn(rc, pos);
            }
            if (got == 0)
                return cnk_error(rc->err, CHRONIK_ECORRUPT, 0,
                                 "%s: block %llu at byte %llu was synced and is damaged; "
                                 "nothing was changed; restore the file, or see chronikd fsck",
                                 f->path, (unsigned long long)rc->lsn + 1, (unsigned long long)pos);
            got = block_read(rc, pos, &h, &data, &bad_row); /* the proof may have moved the window */
            if (got != 1) return got < 0 ? got : CHRONIK_ECORRUPT;
        }
        int code = block_replay(rc, f, &h, data, pos, bad_row);
        if (code) return code;
        if (bad_row != SIZE_MAX || rc->wal->inspect)
            f->no_footer = true; /* damage: the next start is to find it, too */
        cnk_wal_file_note(f, data, h.rows_pos, h.rows, pos);
        rc->lsn = h.lsn;
        rc->crc = h.crc;
        rc->proof_lsn = h.watermark;
        if (h.rows) rc->rows_lsn = h.lsn;
        pos += h.len;
    }
    f->used = pos;
    if (x->end_known && rc->crc != x->end_crc)
        return cnk_error(rc->err, CHRONIK_ECORRUPT, 0, "%s: its last block is not the one that the next file names",
                         f->path);
    return 0;
}

/* Replays a sealed file from its footer: 1 done, 0 there is none, negative an error. */
static int file_footer(recovery *rc, found_file *x) {
    cnk_wal_file *f = x->file;
    cnk_wal_trailer t;
    const uint8_t *p;
    int got = cnk_wal_reader_trailer(&rc->reader, &t);
    if (got != 1 || (x->end_known && (t.last_lsn != x->end_lsn || t.last_crc != x->end_crc))) return got < 0 ? got : 0;
    got = cnk_wal_reader_footer(&rc->reader, &t, x->header.first_lsn, &p);
    if (got != 1) return got;
    const uint8_t *rows = p + t.blocks * 4;
    uint64_t done = 0;
    for (uint64_t b = 0; b < t.blocks; b++) {
        uint32_t count = cnk_load_le32(p + b * 4);
        if (done + count > t.rows)
            return cnk_wal_replay_corrupt(&rc->replay, f, &(cnk_wal_row){0}, x->header.first_lsn + b, "bad footer");
        for (uint32_t n = 0; n < count; n++, rows += CNK_WAL_ROW_BYTES) {
            cnk_wal_row row;
            cnk_wal_row_get(rows, &row);
            int code = cnk_wal_replay_row(&rc->replay, f, &row, x->header.first_lsn + b, false);
            if (code) return code;
        }
        done += count;
    }
    rc->lsn = rc->rows_lsn = rc->proof_lsn = t.last_lsn;
    rc->crc = t.last_crc;
    f->used = t.footer_pos;
    f->footer_there = true;
    return 1;
}

/* Files that hold data must form a chain; one that is missing in it is corruption, unless a checkpoint covers it. */
static int chain_check(recovery *rc) {
    found_file *before = NULL;
    for (size_t n = 0; n < rc->files_count; n++) {
        found_file *x = &rc->files[n];
        if (!x->valid) continue;
        const cnk_wal_file_header *h = &x->header;
        if (before && before->file->number == h->prev_number && before->header.uid == h->prev_uid) {
            before->end_known = true;
            before->end_lsn = h->prev_last_lsn;
            before->end_crc = h->prev_crc;
        } else if (h->prev_number != 0 && h->prev_last_lsn >= rc->replay.checkpoint_lsn) {
            if (before && before->file->number == h->prev_number &&
                cnk_wal_history_check(rc->wal, &before->header, h->prev_uid, rc->err))
                return CHRONIK_ECORRUPT;
            return cnk_error(
                rc->err, CHRONIK_ECORRUPT, 0,
                "%s/%020llu.wal is missing or its header is damaged, and file %llu follows it; restore the file, or "
                "see chronikd fsck",
                rc->wal->dir, (unsigned long long)h->prev_number, (unsigned long long)x->file->number);
        }
        before = x;
    }
    return 0;
}

/* A file without a header is unused, unless blocks in it are proved to have been synced that are newer than all that is
 * known. Nothing else need lead to it, since the file before it may have been freed; but then its newest blocks are not older
 * than the checkpoint that freed that one, as those are that a spare holds of its last use. */
static int spare_check(recovery *rc, const found_file *x) {
    cnk_wal_block_header h;
    const uint8_t *p;
    turn_to(rc, x->file, 0);
    int code = cnk_wal_reader_get(&rc->reader, CNK_WAL_ALIGN, CNK_WAL_BLOCK_HEADER, &p);
    if (code || !p) return code;
    rc->reader.uid = cnk_load_le64(p + 8);
    code = cnk_wal_reader_header(&rc->reader, CNK_WAL_ALIGN, &h);
    if (code != 1) return code;
    uint64_t lsn = rc->lsn + 1 > rc->replay.checkpoint_lsn ? rc->lsn + 1 : rc->replay.checkpoint_lsn;
    if (h.lsn >= lsn) {
        lsn = h.lsn;
        rc->torn = rc->has_partial_write = true; /* the file's first commit is there, but not its header */
    }
    bool synced;
    code = proven(rc, 2 * CNK_WAL_ALIGN, lsn, &synced);
    if (code || !synced) return code;
    return cnk_error(rc->err, CHRONIK_ECORRUPT, 0,
                     "%s: the file's header was synced and is damaged; nothing was changed; "
                     "restore the file, or see chronikd fsck",
                     x->file->path);
}

static int replay_files(recovery *rc) {
    bool any = false;
    rc->replaying = true;
    rc->reader.ahead_bytes = CNK_WAL_WINDOW_BYTES;
    for (size_t n = 0; n < rc->files_count; n++) {
        found_file *x = &rc->files[n];
        if (!x->valid) continue;
        x->file->uid = x->header.uid;
        x->file->first_lsn = x->header.first_lsn;
        if (any && x->header.first_lsn <= rc->lsn)
            return cnk_error(rc->err, CHRONIK_ECORRUPT, 0, "%s: begins at block %llu, but block %llu was before it",
                             x->file->path, (unsigned long long)x->header.first_lsn, (unsigned long long)rc->lsn);
        rc->lsn = rc->proof_lsn = x->header.first_lsn - 1;
        rc->crc = x->header.prev_crc;
        any = true;
        rc->has_partial_write = false; /* only the last file counts */
        turn_to(rc, x->file, x->header.uid);
        int got = file_footer(rc, x);
        if (got == 0) got = file_scan(rc, x);
        if (got < 0) return got;
        x->file->last_lsn = rc->lsn;
        x->file->last_crc = rc->crc;
        rc->bytes_before += x->file->bytes;
    }
    rc->reader.ahead_bytes = 0;
    rc->replaying = false;
    for (size_t n = 0; n < rc->files_count; n++) {
        int code = rc->files[n].valid ? 0 : spare_check(rc, &rc->files[n]);
        if (code) return code;
    }
    return 0;
}

/* The last block that is there, or whose file a checkpoint may have let go. */
static uint64_t last_known(const recovery *rc) {
    return rc->replay.checkpoint_lsn > rc->lsn ? rc->replay.checkpoint_lsn - 1 : rc->lsn;
}

/* The marked block must be there, unless a checkpoint has let its file go. */
static int used_check(recovery *rc) {
    const uint64_t lsn = rc->names.used_lsn;
    if (lsn <= last_known(rc)) return 0;

    const cnk_wal_file *last = NULL;
    for (size_t n = 0; n < rc->files_count; n++)
        if (rc->files[n].valid) last = rc->files[n].file;

    if (last && !last->footer_there)
        return cnk_error(rc->err, CHRONIK_ECORRUPT, 0,
                         "%s has lost its end, or the newest log file is missing: blocks %llu to %llu were synced; "
                         "restore the file, or see chronikd fsck",
                         last->path, (unsigned long long)rc->lsn + 1, (unsigned long long)lsn);
    return cnk_error(
        rc->err, CHRONIK_ECORRUPT, 0,
        "%s: the newest log file, perhaps %020llu.wal, is missing or damaged; restore the file, "
        "or see chronikd fsck",
        rc->wal->dir,
        (unsigned long long)cnk_wal_number_missed(last ? last->number : 0, rc->files_count ? rc->names.files[0] : 0));
}

/* A file that was scanned is to get the footer that it lacks, in the background. */
static bool wants_footer(const found_file *x) {
    cnk_wal_file *f = x->file;
    bool fits = f->bytes % CNK_WAL_ALIGN == 0 && f->used + cnk_wal_file_room_needed(f, 0, 0) <= f->bytes;
    bool wants = f->blocks_count > 0 && !f->no_footer && fits && !x->is_shared;
    if (!wants) cnk_wal_file_forget_rows(f);
    return wants;
}

/* Nothing is appended to it any more: what lies behind its end, but for the footer's room, is given back. Else each life of a
 * process that is killed again and again would take a whole file of the budget. Where that fails the file stays as it is. */
static void cut(cnk_wal *wal, cnk_wal_file *f, chronik_file *handle) {
    uint64_t bytes = f->used + cnk_wal_file_room_needed(f, 0, 0);
    if (bytes < f->bytes && wal->io->disk_ops->truncate(wal->io->disk, handle, bytes, NULL) == 0) f->bytes = bytes;
}

static int cut_and_sync(recovery *rc, cnk_wal_file *f) {
    const chronik_io *io = rc->wal->io;
    chronik_file *handle;
    int code = cnk_wal_file_borrow(f, rc->err, &handle);
    if (code) return code;

    if (f->footer_wanted) cut(rc->wal, f, handle);
    code = io->disk_ops->sync(io->disk, handle, rc->err);
    cnk_wal_file_return(f, handle);
    return code;
}

/* Makes durable what was accepted, and gives each file its state. */
static int finish_files(recovery *rc) {
    cnk_wal *wal = rc->wal;
    const chronik_disk_ops *ops = wal->io->disk_ops;
    cnk_wal_log_end end = {.crc = rc->crc, .rows_lsn = rc->rows_lsn, .witnessed_lsn = rc->proof_lsn};
    uint64_t last_valid = 0;
    int code = 0;
    for (size_t n = 0; n < rc->files_count; n++)
        if (rc->files[n].valid) last_valid = rc->files[n].file->number;
    for (size_t n = 0; code == 0 && n < rc->files_count; n++) {
        found_file *x = &rc->files[n];
        bool spare = !x->valid && !x->is_shared && x->file->number > last_valid && x->file->bytes >= 16 * CNK_WAL_ALIGN;
        const cnk_wal_file_event unused = spare ? FILE_PREPARED : FILE_DISCARDED;
        x->file->footer_wanted = x->valid && wants_footer(x);
        if (x->valid && !wal->inspect) code = cut_and_sync(rc, x->file);
        if (x->valid) {
            end.file_uid = x->file->uid;
            end.file_number = x->file->number;
            end.file_last_lsn = x->file->last_lsn;
            if (x->file->footer_wanted) cnk_wal_background_defer(wal);
        }
        x->file->found = !spare;
        cnk_wal_files_skip_number(wal, x->file->number);
        if (code == 0) code = cnk_wal_files_add(x->file, x->valid ? FILE_RECOVERED : unused);
        if (code == 0) x->file = NULL;
    }
    if (code == 0 && rc->files_count > 0 && !wal->inspect) code = ops->sync_dir(wal->io->disk, wal->dir, rc->err);
    /* A checkpoint may name LSNs that were given to blocks which the crash took; they are not given again. */
    end.next_lsn = rc->lsn + 1 > rc->lsn_min ? rc->lsn + 1 : rc->lsn_min;
    cnk_wal_writer_resume(wal, &end);
    cnk_wal_checkpoint_file_resume(wal, &rc->checkpoints);
    return code;
}

static void remove_stale(recovery *rc) {
    /* A power cut may have undone their deletion, which no later checkpoint repeats. */
    for (size_t n = 2; n < rc->names.checkpoints_count; n++) {
        const uint64_t number = rc->names.checkpoints[n];
        char *path = number < rc->checkpoints.used ? cnk_wal_path(rc->wal, number, ".checkpoint") : NULL;
        if (path) (void)rc->wal->io->disk_ops->unlink(rc->wal->io->disk, path, NULL);
        cnk_free(path);
    }

    for (size_t n = 0; n < rc->names.stale_count; n++) {
        size_t size = strlen(rc->wal->dir) + strlen(rc->names.stale[n]) + 2;
        char *path = cnk_malloc(size);
        if (!path) return;
        snprintf(path, size, "%s/%s", rc->wal->dir, rc->names.stale[n]);
        (void)rc->wal->io->disk_ops->unlink(rc->wal->io->disk, path, NULL);
        cnk_free(path);
    }
}

int cnk_wal_recover(cnk_wal *wal, void (*progress)(void *, uint64_t, uint64_t), void *progress_arg,
                    chronik_error *err) {
    recovery rc = {
        .wal = wal, .err = err, .replay = {.wal = wal, .err = err}, .progress = progress, .progress_arg = progress_arg};
    rc.told_ns = cnk_wal_now_ns(wal);
    rc.reader.read = read_file;
    rc.reader.arg = &rc;
    rc.reader.err = err;
    int code = cnk_wal_names_read(wal, err, &rc.names);
    if (code == 0) code = open_files(&rc);
    if (code == 0) code = checkpoint_load(&rc);
    if (code == 0) code = chain_check(&rc);
    if (code == CHRONIK_ECORRUPT && rc.checkpoints.newest > rc.checkpoints.used) code = blame_checkpoint(&rc);
    if (code == 0) code = replay_files(&rc);
    if (code == 0) code = used_check(&rc);
    if (code == 0) code = cnk_wal_replay_end(&rc.replay);
    bool is_short = false;
    if (code == 0 && cnk_wal_is_of_cluster(wal)) code = cnk_wal_synced_read(wal, last_known(&rc), &is_short);
    rc.torn |= is_short;
    const cnk_wal_marks_found marks = {rc.names.used_lsn, rc.torn || rc.names.torn, rc.has_partial_write, is_short};
    if (code == 0) code = cnk_wal_marks_resume(wal, &marks, err);
    if (code == 0) code = finish_files(&rc);
    if (code == 0 && !wal->inspect) remove_stale(&rc);
    for (size_t n = 0; n < rc.files_count; n++)
        if (rc.files[n].file) cnk_wal_file_destroy(rc.files[n].file);
    if (code) { /* streams that are not in the list yet */
        size_t it = 0;
        for (cnk_wal_stream *s; (s = cnk_map_next(&wal->recovered.by_id, &it));) cnk_wal_stream_destroy(s);
        wal->recovered.count = 0;
    }
    cnk_map_free(&wal->recovered.by_id);
    cnk_free(rc.files);
    cnk_wal_names_free(&rc.names);
    cnk_free(rc.checkpoint);
    cnk_wal_reader_free(&rc.reader);
    cnk_map_free(&rc.replay.dropped);
    return code;
}
