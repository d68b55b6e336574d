/* Reads the files of a log's directory; see read.h. */
#include "storage/wal/read.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_kinds.h"

enum { FOOTER_BYTES_MAX = 1 << 30, CHECKPOINT_BYTES_MAX = 1 << 30 };

/* ---- names ------------------------------------------------------------------------------------------------------ */

/* "{20 digits}{suffix}": the number, or 0. */
static uint64_t name_number(const char *name, const char *suffix) {
    size_t len = strlen(name);
    if (len != 20 + strlen(suffix) || strcmp(name + 20, suffix) != 0) return 0;
    uint64_t number = 0;
    for (int n = 0; n < 20; n++) {
        if (name[n] < '0' || name[n] > '9' || number >= UINT64_MAX / 10) return 0;
        number = number * 10 + (uint64_t)(name[n] - '0');
    }
    return number;
}

static int note_number(uint64_t **list, size_t *count, size_t *capacity, uint64_t number) {
    if (cnk_array_reserve((void **)list, capacity, *count + 1, sizeof **list)) return CHRONIK_ENOMEM;
    (*list)[(*count)++] = number;
    return 0;
}

static int note_stale(cnk_wal_names *names, const char *name) {
    if (cnk_array_reserve((void **)&names->stale, &names->stale_capacity, names->stale_count + 1, sizeof *names->stale))
        return CHRONIK_ENOMEM;

    names->stale[names->stale_count] = cnk_strdup(name);
    if (!names->stale[names->stale_count]) return CHRONIK_ENOMEM;
    names->stale_count++;
    return 0;
}

/* Of the names with this suffix, only the highest counts. A copy onto an older copy leaves several. */
static int note_highest(cnk_wal_names *names, uint64_t *highest, uint64_t number, const char *suffix) {
    char name[64];
    const uint64_t lower = number < *highest ? number : *highest;
    if (number > *highest) *highest = number;
    if (lower == 0 || lower == *highest) return 0;

    snprintf(name, sizeof name, "%020llu%s", (unsigned long long)lower, suffix);
    return note_stale(names, name);
}

/* A host may keep its own files beside the log, so only whole names count. Earlier releases also made N.old.tmp. */
static bool is_temporary(const char *name) {
    static const char *const suffixes[] = {".checkpoint.tmp", CNK_WAL_TWIN_SUFFIX ".tmp", ".wal.tmp", ".old.tmp"};

    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        if (name_number(name, suffixes[i])) return true;
    return strcmp(name, "prepare.tmp") == 0;
}

static int note_name(void *arg, const char *name) {
    cnk_wal_names *names = arg;
    uint64_t number = name_number(name, ".wal");
    if (number) return note_number(&names->files, &names->files_count, &names->files_capacity, number);
    number = name_number(name, ".checkpoint");
    if (number)
        return note_number(&names->checkpoints, &names->checkpoints_count, &names->checkpoints_capacity, number);
    names->torn |= strcmp(name, cnk_file_name(CNK_FILE_TORN)) == 0;
    number = name_number(name, CNK_WAL_USED_SUFFIX);
    names->used_count += number != 0;
    if (number) return note_highest(names, &names->used_lsn, number, CNK_WAL_USED_SUFFIX);
    number = name_number(name, CNK_WAL_TWIN_SUFFIX);
    if (number) return note_highest(names, &names->twin, number, CNK_WAL_TWIN_SUFFIX);
    if (is_temporary(name)) return note_stale(names, name);
    return 0; /* other names are not ours: left alone */
}

/* Only an interrupted repair leaves such a file, under the number of a missing one. */
int cnk_wal_history_check(const cnk_wal *wal, const cnk_wal_file_header *h, uint64_t uid, chronik_error *err) {
    const bool is_of_repair = h->prev_number == 0 && h->first_lsn > 1;
    if (h->uid == uid || is_of_repair) return 0;

    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "%.80s/%020llu.wal is from another history: a backup was copied over other data. Do not repair; "
                     "copy it into an empty directory. See chronik-recovery(7)",
                     wal->dir, (unsigned long long)h->number);
}

static int ascending(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static int descending(const void *a, const void *b) { return ascending(b, a); }

static int note_lone_twin(cnk_wal_names *names) {
    for (size_t n = 0; n < names->checkpoints_count; n++)
        if (names->checkpoints[n] >= names->twin) return 0;
    return note_number(&names->checkpoints, &names->checkpoints_count, &names->checkpoints_capacity, names->twin);
}

int cnk_wal_names_read(cnk_wal *wal, chronik_error *err, cnk_wal_names *ret_names) {
    memset(ret_names, 0, sizeof *ret_names);
    int code = wal->io->disk_ops->list(wal->io->disk, wal->dir, note_name, ret_names, err);
    if (code == 0 && ret_names->twin) code = note_lone_twin(ret_names);
    if (ret_names->files_count) qsort(ret_names->files, ret_names->files_count, sizeof(uint64_t), ascending);
    if (ret_names->checkpoints_count)
        qsort(ret_names->checkpoints, ret_names->checkpoints_count, sizeof(uint64_t), descending);
    return code;
}

void cnk_wal_names_free(cnk_wal_names *names) {
    for (size_t n = 0; n < names->stale_count; n++) cnk_free(names->stale[n]);
    cnk_free(names->stale);
    cnk_free(names->files);
    cnk_free(names->checkpoints);
}

/* ---- the window ------------------------------------------------------------------------------------------------- */

void cnk_wal_reader_turn(cnk_wal_reader *r, uint64_t bytes, uint64_t uid) {
    r->bytes = bytes;
    r->uid = uid;
    r->window_len = 0;
}

void cnk_wal_reader_free(cnk_wal_reader *r) { cnk_pages_free(r->window, r->window_size); }

static int window_grow(cnk_wal_reader *r, size_t want) {
    if (want <= r->window_size) return 0;
    uint8_t *pages = cnk_pages_alloc(want);
    if (!pages) return cnk_error(r->err, CHRONIK_ENOMEM, 0, "no memory to read %zu bytes of the log", want);
    if (r->window_len) memcpy(pages, r->window, r->window_len);
    cnk_pages_free(r->window, r->window_size);
    r->window = pages;
    r->window_size = want;
    return 0;
}

int cnk_wal_reader_get(cnk_wal_reader *r, uint64_t pos, size_t len, const uint8_t **ret_p) {
    *ret_p = NULL;
    if (len > r->bytes || pos > r->bytes - len) return 0;
    uint64_t from = pos & ~(uint64_t)(CNK_WAL_ALIGN - 1);
    size_t need = (size_t)(pos - from) + len;
    bool inside = from >= r->window_pos && from < r->window_pos + r->window_len;
    if (!inside || from + need > r->window_pos + r->window_len) {
        size_t want = (size_t)cnk_wal_align_up(need > r->ahead_bytes ? need : r->ahead_bytes), have = 0;
        if (inside && r->window_len % CNK_WAL_ALIGN == 0) have = r->window_len - (size_t)(from - r->window_pos);
        if (have) memmove(r->window, r->window + (from - r->window_pos), have);
        r->window_len = have;
        r->window_pos = from;
        int code = window_grow(r, want);
        if (code) return code;
        uint64_t left = cnk_wal_align_up(r->bytes) - from - have;
        size_t ask = want - have < left ? want - have : (size_t)left;
        int64_t got = r->read(r->arg, r->window + have, ask, from + have);
        if (got < 0) return (int)got;
        r->window_len = have + (size_t)got;
    }
    if (r->window_len >= (size_t)(from - r->window_pos) + need) *ret_p = r->window + (pos - r->window_pos);
    return 0;
}

/* ---- blocks ----------------------------------------------------------------------------------------------------- */

int cnk_wal_reader_header(cnk_wal_reader *r, uint64_t pos, cnk_wal_block_header *ret_h) {
    const uint8_t *p;
    int code = cnk_wal_reader_get(r, pos, CNK_WAL_BLOCK_HEADER, &p);
    if (code || !p || cnk_wal_block_header_get(p, r->uid, ret_h)) return code;
    return (uint64_t)ret_h->block_number * CNK_WAL_ALIGN == pos;
}

int cnk_wal_reader_block(cnk_wal_reader *r, uint64_t pos, const cnk_wal_block_header *h, const uint8_t **ret_p,
                         size_t *ret_bad_row) {
    if (ret_bad_row) *ret_bad_row = SIZE_MAX;
    int code = cnk_wal_reader_get(r, pos, h->len, ret_p);
    if (code || !*ret_p) return code;
    const uint8_t *p = *ret_p, *table = p + h->rows_pos;
    if (cnk_crc32c(cnk_wal_seed(r->uid), table, (size_t)h->rows * CNK_WAL_ROW_BYTES) != h->rows_crc) return 0;
    for (uint32_t n = 0; n < h->rows; n++) {
        cnk_wal_row row;
        cnk_wal_row_get(table + (size_t)n * CNK_WAL_ROW_BYTES, &row);
        if (!cnk_wal_row_has_payload(&row)) continue;
        if ((uint64_t)row.pos + row.e.len > h->len) return 0;
        if (row.e.len == 0 || !ret_bad_row || *ret_bad_row != SIZE_MAX) continue;
        if (cnk_crc32c(0, p + row.pos, row.e.len) != row.crc) *ret_bad_row = n;
    }
    return 1;
}

/* ---- a file's end ----------------------------------------------------------------------------------------------- */

int cnk_wal_reader_trailer(cnk_wal_reader *r, cnk_wal_trailer *ret_t) {
    const uint8_t *p;
    if (r->bytes < 3 * CNK_WAL_ALIGN || r->bytes % CNK_WAL_ALIGN) return 0;
    int code = cnk_wal_reader_get(r, r->bytes - CNK_WAL_ALIGN, CNK_WAL_ALIGN, &p);
    return code || !p ? code : cnk_wal_trailer_get(p, r->uid, ret_t) == 0;
}

int cnk_wal_reader_footer(cnk_wal_reader *r, const cnk_wal_trailer *t, uint64_t first_lsn, const uint8_t **ret_p) {
    if (t->footer_pos % CNK_WAL_ALIGN || t->footer_len > FOOTER_BYTES_MAX || t->footer_pos > r->bytes ||
        t->footer_len > r->bytes - t->footer_pos || t->blocks > t->footer_len / 4 ||
        t->footer_len != t->blocks * 4 + t->rows * CNK_WAL_ROW_BYTES || t->last_lsn - first_lsn + 1 != t->blocks)
        return 0;
    int code = cnk_wal_reader_get(r, t->footer_pos, (size_t)t->footer_len, ret_p);
    if (code || !*ret_p) return code;
    return cnk_crc32c(cnk_wal_seed(r->uid), *ret_p, (size_t)t->footer_len) == t->footer_crc;
}

int cnk_wal_reader_proof(cnk_wal_reader *r, uint64_t from, uint64_t enough, uint64_t *ret_lsn) {
    cnk_wal_trailer t;
    int code = cnk_wal_reader_trailer(r, &t);
    *ret_lsn = code == 1 ? t.last_lsn : 0;
    if (code < 0) return code;
    r->ahead_bytes = CNK_WAL_WINDOW_BYTES;
    for (uint64_t pos = from; *ret_lsn < enough && pos + CNK_WAL_ALIGN <= r->bytes; pos += CNK_WAL_ALIGN) {
        cnk_wal_block_header h;
        code = cnk_wal_reader_header(r, pos, &h);
        if (code < 0) return code;
        if (code == 1 && h.watermark > *ret_lsn) *ret_lsn = h.watermark;
    }
    return 0;
}

/* ---- checkpoints ------------------------------------------------------------------------------------------------ */

int cnk_wal_checkpoint_read(cnk_wal *wal, uint64_t number, const char *suffix, chronik_error *err, uint8_t **ret_data,
                            cnk_wal_checkpoint_header *ret_header) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    void *disk = wal->io->disk;
    chronik_file *file = NULL;
    uint8_t *data = NULL;
    uint64_t len = 0;
    cnk_wal_checkpoint_header h = {0};
    char *path = cnk_wal_path(wal, number, suffix);
    int code = path ? ops->open(disk, path, CHRONIK_OPEN_READ, err, &file) : CHRONIK_ENOMEM;
    if (code == 0) code = ops->size_get(disk, file, err, &len);
    if (code == 0 && (len < CNK_WAL_CHECKPOINT_HEADER || len > CHECKPOINT_BYTES_MAX)) code = CHRONIK_ECORRUPT;
    if (code == 0 && !(data = cnk_malloc((size_t)len))) code = CHRONIK_ENOMEM;
    if (code == 0) {
        int64_t got = ops->read(disk, file, data, (size_t)len, 0, err);
        if (got < 0)
            code = (int)got;
        else
            code = (uint64_t)got == len ? cnk_wal_checkpoint_get(data, (size_t)len, &h) : CHRONIK_ECORRUPT;
        if (code == 0 && h.number != number) code = CHRONIK_ECORRUPT;
    }
    ops->close(disk, file);
    cnk_free(path);
    if (code) {
        cnk_free(data);
        return code;
    }
    *ret_data = data;
    *ret_header = h;
    return 0;
}

int cnk_wal_checkpoint_next(cnk_reader *r, cnk_wal_checkpoint_row *ret_row, const uint8_t **ret_blob) {
    const uint8_t *p = cnk_read_bytes(r, CNK_WAL_CHECKPOINT_ROW);
    if (!p) return CHRONIK_ECORRUPT;
    cnk_wal_checkpoint_row_get(p, ret_row);
    *ret_blob = ret_row->blob_len <= CNK_WAL_BLOB_MAX ? cnk_read_bytes(r, (size_t)ret_row->blob_len) : NULL;
    return ret_row->blob_len && !*ret_blob ? CHRONIK_ECORRUPT : 0;
}
