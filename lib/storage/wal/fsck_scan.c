/* Reads a log's directory for fsck. It works like recovery (recover.c), but continues where recovery stops:
 *
 *  - A file with a damaged header is read if a checkpoint or the next file names it. It is also read if its blocks
 *    are proven to be synced and newer than all others.
 *  - A bad block in proven data is skipped. The next good block belongs to the same use of the file, names its own
 *    position and has a higher LSN. If the file has its footer, all rows come from there, and only payloads can be
 *    lost.
 *
 * mend.c interprets the rows. A function named mend_… has a twin in recovery. One thread; nothing is written. */
#include "storage/wal/fsck.h"

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

typedef unsigned long long ull;

/* ---- bytes ------------------------------------------------------------------------------------------------------ */

/* One file is open at a time: there may be more of them than descriptors. */
static int open_current(cnk_fsck *k) {
    const chronik_io *io = k->wal->io;
    if (k->handle) return 0;
    return io->disk_ops->open(io->disk, k->file->path, CHRONIK_OPEN_READ | CHRONIK_OPEN_DIRECT, k->err, &k->handle);
}

/* Where not all can be read, page by page. */
static int64_t mend_read_file(void *arg, void *buf, size_t len, uint64_t pos) {
    cnk_fsck *k = arg;
    cnk_fsck_file *f = k->file;
    const chronik_io *io = k->wal->io;
    const int code = open_current(k);
    if (code) return code;

    int64_t all = io->disk_ops->read(io->disk, k->handle, buf, len, pos, NULL);
    if (all >= 0) return all;
    size_t done = 0;
    while (done < len && pos + done < f->bytes) {
        uint8_t *to = (uint8_t *)buf + done;
        int64_t got = io->disk_ops->read(io->disk, k->handle, to, CNK_WAL_ALIGN, pos + done, NULL);
        if (got < 0) {
            cnk_fsck_finding(k, f, "the 4096 bytes at %llu cannot be read from the device", (ull)(pos + done));
            memset(to, 0, CNK_WAL_ALIGN);
            got = CNK_WAL_ALIGN;
        }
        if (got == 0) break;
        done += (size_t)got;
    }
    return (int64_t)done;
}

static void turn_to(cnk_fsck *k, cnk_fsck_file *f, uint64_t uid) {
    if (k->file != f) {
        k->wal->io->disk_ops->close(k->wal->io->disk, k->handle);
        k->handle = NULL;
        cnk_wal_reader_turn(&k->reader, f->bytes, uid);
    }
    k->file = f;
    k->reader.uid = uid;
}

int cnk_fsck_sync(cnk_fsck *k, cnk_fsck_file *f) {
    turn_to(k, f, f->header.uid);
    const int code = open_current(k);
    return code ? code : k->wal->io->disk_ops->sync(k->wal->io->disk, k->handle, k->err);
}

int cnk_fsck_window(cnk_fsck *k, cnk_fsck_file *f, uint64_t pos, size_t len, const uint8_t **ret_p) {
    turn_to(k, f, f->header.uid);
    return cnk_wal_reader_get(&k->reader, pos, len, ret_p);
}

/* Whether a whole block of this file is at pos, as cnk_wal_reader_block. */
static int block_at(cnk_fsck *k, cnk_fsck_file *f, uint64_t uid, uint64_t pos, cnk_wal_block_header *ret_h,
                    const uint8_t **ret_p, size_t *ret_bad_row) {
    turn_to(k, f, uid);
    int got = cnk_wal_reader_header(&k->reader, pos, ret_h);
    if (got == 1) got = cnk_wal_reader_block(&k->reader, pos, ret_h, ret_p, ret_bad_row);
    if (got == 1) cnk_fsck_saw(k, ret_h->lsn);
    return got;
}

/* Everything in the file up to this LSN had been synced. */
static int proof_of(cnk_fsck *k, cnk_fsck_file *f, uint64_t uid, uint64_t *ret_lsn) {
    turn_to(k, f, uid);
    int code = f->proof ? 0 : cnk_wal_reader_proof(&k->reader, CNK_WAL_ALIGN, UINT64_MAX, ret_lsn);
    if (code) return code;
    if (f->proof == 0) f->proof = *ret_lsn + 1;
    *ret_lsn = f->proof - 1;
    return 0;
}

/* ---- files ------------------------------------------------------------------------------------------------------ */

static bool payload_bad(const cnk_wal_row *row, const uint8_t *p) {
    return cnk_wal_row_has_payload(row) && row->e.len > 0 && cnk_crc32c(0, p, row->e.len) != row->crc;
}

static int mend_block(cnk_fsck *k, cnk_fsck_file *f, const cnk_wal_block_header *h, const uint8_t *p, uint64_t pos,
                      size_t bad_row) {
    for (uint32_t n = 0; n < h->rows; n++) {
        cnk_wal_row row;
        cnk_wal_row_get(p + h->rows_pos + (size_t)n * CNK_WAL_ROW_BYTES, &row);
        int code = cnk_mend_row(k, f, &row, pos + row.pos, h->lsn, n >= bad_row && payload_bad(&row, p + row.pos));
        if (code) return code;
    }
    return 0;
}

/* A footer that can stand for the rows of all blocks. */
static int footer_load(cnk_fsck *k, cnk_fsck_file *f) {
    const uint8_t *p;
    cnk_wal_trailer t;
    f->footer_text = "no footer";
    turn_to(k, f, f->header.uid);
    int got = cnk_wal_reader_trailer(&k->reader, &t);
    if (got != 1) return got;
    f->footer_text = "its footer is not whole, and not needed";
    if (f->end_known && t.last_lsn != f->end_lsn) return 0;
    got = cnk_wal_reader_footer(&k->reader, &t, f->header.first_lsn, &p);
    if (got != 1) return got;
    uint64_t rows = 0;
    for (uint64_t b = 0; b < t.blocks; b++) rows += cnk_load_le32(p + b * 4);
    if (rows != t.rows) return 0;
    f->footer = cnk_memdup(p, (size_t)t.footer_len);
    f->trailer = t;
    f->footer_text = "footer sound";
    return f->footer ? 0 : CHRONIK_ENOMEM;
}

static int mend_footer(cnk_fsck *k, cnk_fsck_file *f) {
    const cnk_wal_trailer *t = &f->trailer;
    const uint8_t *at = f->footer + t->blocks * 4;
    for (uint64_t b = 0; b < t->blocks; b++) {
        for (uint32_t n = cnk_load_le32(f->footer + b * 4); n > 0; n--, at += CNK_WAL_ROW_BYTES) {
            cnk_wal_row row;
            const uint8_t *p = NULL;
            cnk_wal_row_get(at, &row);
            bool payload = cnk_wal_row_has_payload(&row) && row.e.len > 0;
            int code = payload ? cnk_fsck_window(k, f, row.pos, row.e.len, &p) : 0;
            if (code == 0)
                code =
                    cnk_mend_row(k, f, &row, row.pos, f->header.first_lsn + b, payload && (!p || payload_bad(&row, p)));
            if (code) return code;
        }
    }
    return 0;
}

typedef struct scan {
    uint64_t pos, lsn;
    uint32_t crc;
    bool broken; /* its chain of CRCs */
} scan;

/* Bad bytes at s->pos. Moves on to the next good block; s->pos past the file's end: there is none. */
static int skip_bad(cnk_fsck *k, cnk_fsck_file *f, scan *s) {
    cnk_wal_block_header h;
    const uint8_t *p;
    uint64_t from = s->pos, lsn = s->lsn, end = f->footer ? f->trailer.footer_pos : f->bytes;
    int got = 0;
    for (; got == 0 && s->pos + CNK_WAL_ALIGN <= end; s->pos += CNK_WAL_ALIGN) {
        got = block_at(k, f, f->header.uid, s->pos, &h, &p, NULL);
        if (got == 1 && (h.lsn <= lsn || (f->end_known && h.lsn > f->end_lsn))) got = 0;
        if (got < 0) return got;
        if (got == 1) break;
    }
    uint64_t last = f->end_known         ? f->end_lsn
                    : f->footer          ? f->trailer.last_lsn
                    : f->proof > lsn + 1 ? f->proof - 1
                                         : lsn + 1;
    s->lsn = got == 1 ? h.lsn - 1 : last;
    s->crc = got == 1 ? h.prev_crc : 0;
    s->broken = true;
    if (!f->footer) cnk_fsck_rows_gone(k, s->lsn);
    if (got != 1) s->pos = f->bytes;
    cnk_fsck_finding(k, f, "bytes %llu to %llu hold no good block, and blocks %llu to %llu were synced there: %s",
                     (ull)from, (ull)(got == 1 ? s->pos : end) - 1, (ull)lsn + 1, (ull)s->lsn,
                     f->footer ? "the footer says what they held" : "what they held, of all streams, is lost");
    return 0;
}

/* Recovery accepts every whole block. So one behind the end was written after another process had recovered the file. */
static int check_behind_end(cnk_fsck *k, cnk_fsck_file *f, const scan *s) {
    cnk_wal_block_header h;
    const uint8_t *p;
    size_t bad_row = SIZE_MAX;
    const int got = block_at(k, f, f->header.uid, s->pos, &h, &p, &bad_row);
    if (got < 0) return got;

    /* The other process's footer may have replaced the first such block. */
    const bool follows = got == 1 && bad_row == SIZE_MAX && h.lsn > f->end_lsn;
    uint64_t proof = 0;
    const int code = cnk_wal_reader_proof(&k->reader, s->pos, UINT64_MAX, &proof);
    if (code || (!follows && proof <= f->end_lsn)) return code;

    k->has_dropped = true;
    cnk_fsck_say(k,
                 "warning: %s goes on at byte %llu, behind the end that the next file names, as if two processes had "
                 "written to this log. Those records are lost",
                 f->name, (ull)s->pos);
    return 0;
}

static int mend_file_scan(cnk_fsck *k, cnk_fsck_file *f) {
    scan s = {CNK_WAL_ALIGN, f->header.first_lsn - 1, f->header.prev_crc, f->header.number == 0};
    int code = footer_load(k, f);
    while (code == 0 && s.pos < f->bytes) {
        if (f->end_known && s.lsn >= f->end_lsn) break;
        if (f->footer && s.lsn >= f->trailer.last_lsn) break;
        cnk_wal_block_header h;
        const uint8_t *p;
        size_t bad_row = SIZE_MAX, *bad = f->footer ? NULL : &bad_row; /* with a footer its rows are what counts */
        int got = block_at(k, f, f->header.uid, s.pos, &h, &p, bad);
        if (got < 0) return got;
        bool good = got == 1 && h.lsn == s.lsn + 1 && h.prev_crc == s.crc;
        if (!good || bad_row != SIZE_MAX) {
            uint64_t proof = 0;
            code = proof_of(k, f, f->header.uid, &proof);
            if (code) return code;
            if (!f->end_known && !f->footer && proof <= s.lsn) break; /* the torn end */
            if (!good) {
                code = skip_bad(k, f, &s);
                continue;
            }
            got = block_at(k, f, f->header.uid, s.pos, &h, &p, bad); /* the window has moved */
            if (got != 1) return got < 0 ? got : CHRONIK_EIO;
        }
        if (!f->footer) code = mend_block(k, f, &h, p, s.pos, bad_row);
        f->blocks++;
        s.lsn = h.lsn;
        s.crc = h.crc;
        s.pos += h.len;
    }
    if (code == 0 && f->end_known) code = check_behind_end(k, f, &s);
    if (code == 0 && f->footer) code = mend_footer(k, f);
    f->last_lsn = s.lsn;
    cnk_fsck_saw(k, s.lsn);
    if (f->end_known && s.lsn < f->end_lsn && !f->footer) cnk_fsck_rows_gone(k, f->end_lsn);
    if (code == 0 && f->end_known && !s.broken && (s.lsn != f->end_lsn || s.crc != f->end_crc))
        cnk_fsck_finding(k, f, "its last block is not the one that the next file names");
    return code;
}

/* ---- what is there ---------------------------------------------------------------------------------------------- */

static int names_take(cnk_fsck *k, const cnk_wal_names *names) {
    k->files = cnk_calloc(names->files_count + 1, sizeof *k->files);
    k->checkpoints = cnk_calloc(names->checkpoints_count + 1, sizeof *k->checkpoints);
    if (!k->files || !k->checkpoints) return CHRONIK_ENOMEM;
    for (size_t n = 0; n < names->files_count; n++) {
        cnk_fsck_file *f = &k->files[k->files_count++];
        f->number = names->files[n];
        f->path = cnk_wal_path(k->wal, f->number, ".wal");
        if (!f->path) return CHRONIK_ENOMEM;
        f->name = f->path + strlen(k->wal->dir) + 1;
    }
    for (size_t n = 0; n < names->checkpoints_count; n++)
        k->checkpoints[k->checkpoints_count++].number = names->checkpoints[n];
    return 0;
}

static int mend_open_files(cnk_fsck *k) {
    const chronik_io *io = k->wal->io;
    for (size_t n = 0; n < k->files_count; n++) {
        cnk_fsck_file *f = &k->files[n];
        const uint8_t *p;
        turn_to(k, f, 0);
        int code = open_current(k);
        if (code == 0) code = io->disk_ops->size_get(io->disk, k->handle, k->err, &f->bytes);
        if (code) return code;
        io->disk_ops->forget(io->disk, k->handle, 0, f->bytes);
        cnk_wal_reader_turn(&k->reader, f->bytes, 0);
        code = cnk_fsck_window(k, f, 0, CNK_WAL_ALIGN, &p);
        if (code) return code;
        f->whole_header = p && cnk_wal_file_header_get(p, &f->header) == 0 && f->header.number == f->number;
        if (!f->whole_header) memset(&f->header, 0, sizeof f->header);
        f->live = f->whole_header;
        cnk_fsck_saw(k, f->header.prev_last_lsn);
        if (f->live) cnk_fsck_saw(k, f->header.first_lsn);
    }
    return 0;
}

static int mend_checkpoint_stream(cnk_fsck *k, cnk_reader *r) {
    cnk_wal_checkpoint_row row;
    const uint8_t *blob;
    cnk_fsck_stream *s;
    int code = cnk_wal_checkpoint_next(r, &row, &blob);
    if (code == 0 && cnk_map_get(&k->streams, row.state.id)) code = CHRONIK_ECORRUPT;
    if (code == 0) code = cnk_mend_stream(k, row.state.id, &s);
    if (code) return code;
    s->now = row.state;
    s->as_of = row.as_of;
    cnk_fsck_saw(k, s->as_of);
    s->blob = blob;
    s->blob_len = row.blob_len;
    s->blob_applied = row.applied;
    if (s->now.last_index < s->now.released_index) return CHRONIK_ECORRUPT;
    if (s->now.damaged)
        cnk_fsck_finding(k, NULL, "stream %llu was taken offline before, for a damaged entry", (ull)s->now.id);
    return 0;
}

static cnk_fsck_file *file_of(cnk_fsck *k, uint64_t number) {
    for (size_t n = 0; n < k->files_count; n++)
        if (k->files[n].number == number) return &k->files[n];
    return NULL;
}

static uint64_t last_lsn_possible(const cnk_fsck *k, uint64_t number) {
    for (size_t n = 0; n < k->files_count; n++)
        if (k->files[n].whole_header && k->files[n].number > number) return k->files[n].header.first_lsn - 1;
    return UINT64_MAX;
}

/* A file that must be there, by its number and uid: it is, or its header is damaged, or it is missing. No repair
 * can join two histories, so that ends the scan. */
static int file_expect(cnk_fsck *k, uint64_t number, uint64_t uid, const char *by) {
    cnk_fsck_file *f = file_of(k, number);
    if (f && f->live && f->header.uid == uid) return 0;
    if (f && f->whole_header && cnk_wal_history_check(k->wal, &f->header, uid, k->err)) {
        cnk_fsck_say(k, "verdict: %s", k->err->text);
        return CHRONIK_ECORRUPT;
    }

    if (f && !f->live) {
        f->header.uid = uid;
        f->live = true;
        cnk_fsck_finding(k, f, "its header is damaged; %s names it", by);
    } else {
        cnk_fsck_finding(k, NULL, "%020llu.wal is missing; %s names it", (ull)number, by);
        cnk_fsck_rows_gone(k, last_lsn_possible(k, number));
        if (number > k->missing_number) k->missing_number = number;
    }
    return 0;
}

/* Such a failure says nothing about the file's content. */
static bool is_unread(int code) { return code && code != CHRONIK_ECORRUPT && code != CHRONIK_ENOTFOUND; }

/* Reads the checkpoint and its twin, and gives one that is sound. */
static int mend_checkpoint_read(cnk_fsck *k, cnk_fsck_checkpoint *c, uint8_t **ret_data,
                                cnk_wal_checkpoint_header *ret_h) {
    uint8_t *twin_data = NULL;
    cnk_wal_checkpoint_header twin_header = {0};
    int twin = CHRONIK_ENOTFOUND;
    if (c->number == k->twin)
        twin = cnk_wal_checkpoint_read(k->wal, c->number, CNK_WAL_TWIN_SUFFIX, NULL, &twin_data, &twin_header);
    if (twin == CHRONIK_ENOMEM) return twin;

    const int code = cnk_wal_checkpoint_read(k->wal, c->number, ".checkpoint", NULL, ret_data, ret_h);
    c->valid = code == 0;
    c->is_missing = code == CHRONIK_ENOTFOUND;
    if (twin && twin != CHRONIK_ENOTFOUND)
        cnk_fsck_say(k, "%020llu" CNK_WAL_TWIN_SUFFIX " is damaged%s", (ull)c->number,
                     code ? "" : "; the next start writes it anew");
    if (code == 0 || code == CHRONIK_ENOMEM) {
        cnk_free(twin_data);
        return code;
    }

    if (twin && !k->checkpoint && is_unread(code)) return code;

    cnk_fsck_finding(k, NULL, "%020llu.checkpoint is %s%s", (ull)c->number, c->is_missing ? "missing" : "damaged",
                     twin ? "" : "; its copy is used, so nothing is lost by that");
    *ret_data = twin_data;
    *ret_h = twin_header;
    return twin;
}

static int mend_checkpoint_load(cnk_fsck *k) {
    for (size_t n = 0; n < k->checkpoints_count; n++) {
        cnk_fsck_checkpoint *c = &k->checkpoints[n];
        uint8_t *data;
        cnk_wal_checkpoint_header h;
        int code = mend_checkpoint_read(k, c, &data, &h);
        if (code == CHRONIK_ENOMEM) return code;
        if (is_unread(code) && !k->checkpoint)
            return cnk_error(k->err, code, 0, "%s: checkpoint %llu cannot be read", k->wal->dir, (ull)c->number);
        if (code) continue;
        cnk_fsck_say(k, "checkpoint %llu: sound, %llu streams, %llu files; blocks before %llu are covered",
                     (ull)c->number, (ull)h.streams, (ull)h.files, (ull)h.lsn);
        if (k->checkpoint) {
            cnk_free(data);
            continue;
        }
        k->checkpoint = data;
        k->checkpoint_header = h;
        k->checkpoint_number = c->number;
    }
    if (!k->checkpoint) return 0;
    k->checkpoint_lsn = k->checkpoint_header.lsn;
    cnk_fsck_saw(k, k->checkpoint_lsn);
    uint64_t streams = k->checkpoint_header.streams, files = k->checkpoint_header.files;
    cnk_reader r = cnk_reader_of(k->checkpoint, (size_t)k->checkpoint_header.len);
    (void)cnk_read_bytes(&r, CNK_WAL_CHECKPOINT_HEADER);
    for (uint64_t n = 0; n < files && !r.error; n++) {
        uint64_t number = cnk_read_le64(&r), uid = cnk_read_le64(&r);
        if (!r.error && file_expect(k, number, uid, "the checkpoint")) return CHRONIK_ECORRUPT;
    }
    for (uint64_t n = 0; n < streams; n++) {
        int code = r.error ? CHRONIK_ECORRUPT : mend_checkpoint_stream(k, &r);
        if (code) return cnk_error(k->err, code, 0, "checkpoint %llu is malformed", (ull)k->checkpoint_number);
    }
    return 0;
}

/* Who follows whom, as the headers say. */
static int mend_chain_check(cnk_fsck *k) {
    for (size_t n = 0; n < k->files_count; n++) {
        const cnk_fsck_file *f = &k->files[n];
        const cnk_wal_file_header *h = &f->header;
        if (!f->whole_header || h->prev_number == 0) continue;
        cnk_fsck_file *before = file_of(k, h->prev_number);
        bool there = before && before->live && before->header.uid == h->prev_uid;
        if (!there && h->prev_last_lsn >= k->checkpoint_lsn) {
            if (file_expect(k, h->prev_number, h->prev_uid, f->name)) return CHRONIK_ECORRUPT;
            there = before && before->live && before->header.uid == h->prev_uid;
        }
        if (!there) continue;
        before->end_known = true;
        before->end_lsn = h->prev_last_lsn;
        before->end_crc = h->prev_crc;
    }
    return 0;
}

/* A file without a good header: whether it holds synced data from behind `lsn`. */
static int header_guess(cnk_fsck *k, cnk_fsck_file *f, uint64_t lsn) {
    const uint8_t *p;
    cnk_wal_block_header h;
    uint64_t uid = f->header.uid, pos = CNK_WAL_ALIGN;
    bool expected = f->live;
    int got = 0;
    if (!expected) {
        int code = cnk_fsck_window(k, f, CNK_WAL_ALIGN, CNK_WAL_BLOCK_HEADER, &p);
        if (code || !p) return code;
        uid = cnk_load_le64(p + 8);
        k->reader.uid = uid;
        code = cnk_wal_reader_header(&k->reader, pos, &h);
        if (code != 1) return code;
        uint64_t proof = 0;
        code = proof_of(k, f, uid, &proof);
        if (code) return code;
        if (proof < h.lsn || proof <= lsn || proof < k->checkpoint_lsn) {
            f->proof = 0;
            return 0;
        }
        cnk_fsck_finding(k, f, "its header is damaged, and its blocks, from %llu on, were synced", (ull)h.lsn);
    }
    for (; got == 0 && pos + CNK_WAL_ALIGN <= f->bytes; pos += CNK_WAL_ALIGN) {
        got = block_at(k, f, uid, pos, &h, &p, NULL);
        if (got < 0) return got;
    }
    f->live = true;
    f->header = (cnk_wal_file_header){.uid = uid, .number = f->number, .first_lsn = lsn + 1};
    if (got == 1 && pos == 2 * CNK_WAL_ALIGN) {
        f->header.first_lsn = h.lsn;
        f->header.prev_crc = h.prev_crc;
    }
    return 0;
}

static int scan_files(cnk_fsck *k) {
    uint64_t lsn = 0;
    size_t last_whole = 0;
    for (size_t n = 0; n < k->files_count; n++)
        if (k->files[n].whole_header) last_whole = n;
    for (size_t n = 0; n < k->files_count; n++) {
        cnk_fsck_file *f = &k->files[n];
        bool may = f->live || n > last_whole || lsn == 0;
        int code = f->whole_header || !may ? 0 : header_guess(k, f, lsn);
        if (code == 0 && f->live && f->whole_header && f->header.first_lsn <= lsn) {
            cnk_fsck_finding(k, f, "begins at block %llu, but block %llu was before it; left out",
                             (ull)f->header.first_lsn, (ull)lsn);
            continue;
        }
        if (code == 0 && f->live) code = mend_file_scan(k, f);
        if (code) return code;
        if (f->live && f->last_lsn > lsn) lsn = f->last_lsn;
        if (f->live)
            cnk_fsck_say(k, "%s: %llu bytes, blocks %llu to %llu, %llu rows, %s%s", f->name, (ull)f->bytes,
                         (ull)f->header.first_lsn, (ull)f->last_lsn, (ull)f->rows, f->footer_text,
                         f->damaged ? ", DAMAGED" : "");
        else
            cnk_fsck_say(k, "%s: %llu bytes, %s", f->name, (ull)f->bytes, n > last_whole ? "spare" : "unused");
    }
    return 0;
}

static void mend_used_check(cnk_fsck *k, uint64_t lsn) {
    cnk_fsck_file *last = NULL;
    if (lsn < k->checkpoint_lsn) return;
    for (size_t n = 0; n < k->files_count; n++) {
        if (k->files[n].live) last = &k->files[n];
        if (last && last->last_lsn >= lsn) return;
    }

    const uint64_t missed = cnk_wal_number_missed(last ? last->number : 0, k->files_count ? k->files[0].number : 0);
    if (last && !last->footer)
        cnk_fsck_finding(k, last,
                         "it has lost its end, or the newest log file is missing: blocks %llu to %llu were synced",
                         (ull)last->last_lsn + 1, (ull)lsn);
    else
        cnk_fsck_finding(k, NULL, "the newest log file, perhaps %020llu.wal, is missing or damaged",
                         (ull)(missed > k->missing_number ? missed : k->missing_number));
    cnk_fsck_saw(k, lsn);
    cnk_fsck_rows_gone(k, UINT64_MAX);
}

int cnk_fsck_scan(cnk_fsck *k) {
    k->reader = (cnk_wal_reader){.read = mend_read_file, .arg = k, .ahead_bytes = CNK_WAL_WINDOW_BYTES};
    cnk_wal_names names;
    int code = cnk_wal_names_read(k->wal, k->err, &names);
    if (code == 0) code = names_take(k, &names);
    const uint64_t used_lsn = names.used_lsn;
    k->twin = names.twin;
    k->is_overwritten = names.used_count > 1;
    if (k->is_overwritten)
        cnk_fsck_say(k, "warning: %s has several marks of its end, as if one directory was copied over another",
                     k->wal->dir);
    cnk_wal_names_free(&names);
    if (code == 0) code = mend_open_files(k);
    if (code == 0) code = mend_checkpoint_load(k);
    if (code == 0) code = mend_chain_check(k);
    if (code == 0) code = scan_files(k);

    uint64_t synced_lsn = 0;
    if (code == 0) code = cnk_wal_synced_lsn(k->wal, &synced_lsn);
    if (synced_lsn < used_lsn) synced_lsn = used_lsn;
    if (code == 0 && synced_lsn > 0) mend_used_check(k, synced_lsn);

    if (code == 0) code = cnk_mend_end(k);
    if (code == 0) cnk_mend_configs(k);
    return code;
}

void cnk_fsck_free(cnk_fsck *k) {
    size_t it = 0;
    for (cnk_fsck_stream *s; (s = cnk_map_next(&k->streams, &it));) cnk_mend_stream_free(s);
    cnk_map_free(&k->streams);
    cnk_map_free(&k->dropped);
    for (size_t n = 0; n < k->files_count; n++) {
        cnk_fsck_file *f = &k->files[n];
        cnk_free(f->path);
        cnk_free(f->footer);
    }
    k->wal->io->disk_ops->close(k->wal->io->disk, k->handle);
    cnk_arena_free(&k->payloads);
    cnk_free(k->files);
    cnk_free(k->checkpoints);
    cnk_free(k->checkpoint);
    cnk_wal_reader_free(&k->reader);
}
