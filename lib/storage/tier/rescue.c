/* Where a section's batches can be found without its rows. Each batch has its offsets and a checksum of its own.
 *
 *     the pack                    its batches
 *     has copied them             lie back to back in the section's data part
 *     was made by compaction      lie back to back in its source
 *     has kept a file of the WAL  have rows in that file's blocks; those from other files are among the pack's copies
 *
 * A transaction's marker is rebuilt from its row. An abort's row follows from the log's list of aborted transactions. */
#include "storage/tier/rescue.h"

#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/link.h"
#include "storage/log/markers.h"
#include "storage/tier/internal.h"
#include "storage/wal/kept.h"

typedef struct found {
    cnk_pack_row *rows;
    size_t count, capacity;
    bool is_complete;
} found;

struct cnk_tier_rescue {
    cnk_pack *pack;
    const chronik_io *io; /* the pack's own */
    chronik_io padded;
    found *sections;
    enum { SOURCE_UNREAD, SOURCE_OF_LOG, SOURCE_OTHER } source;
    uint8_t *window;
    size_t window_size, window_len;
    uint64_t window_pos;
    const cnk_map *outcomes;
    cnk_writer markers; /* rebuilt payloads */
    chronik_io markers_io;
    cnk_pack markers_pack;
};

/* ---- reading ---- */

static int64_t read_once(const cnk_tier_rescue *r, chronik_file *file, void *buf, size_t len, uint64_t pos,
                         chronik_error *err) {
    const int64_t got = file ? r->io->disk_ops->read(r->io->disk, file, buf, len, pos, err) : 0;
    if (got < 0) return got;

    memset((uint8_t *)buf + got, 0, len - (size_t)got);
    return (int64_t)len;
}

/* A failed read is repeated page by page. A page that fails again reads as zeros, so only the batches in it are lost. */
static int64_t read_padded(void *disk, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    if (read_once(disk, file, buf, len, pos, NULL) >= 0) return (int64_t)len;

    for (size_t done = 0; done < len; done += CNK_PACK_ALIGN) {
        chronik_error why = CHRONIK_ERROR_INIT;
        uint8_t *page = (uint8_t *)buf + done;
        const size_t page_len = len - done < CNK_PACK_ALIGN ? len - done : CNK_PACK_ALIGN;
        const int64_t got = read_once(disk, file, page, page_len, pos + done, &why);
        if (got == CHRONIK_EIO)
            memset(page, 0, page_len);
        else if (got < 0)
            return cnk_error_because(err, (int)got, &why);
    }
    return (int64_t)len;
}

static int size_get(void *disk, chronik_file *file, chronik_error *err, uint64_t *ret_len) {
    const cnk_tier_rescue *r = disk;
    return r->io->disk_ops->size_get(r->io->disk, file, err, ret_len);
}

static int open_if_there(const chronik_io *io, const char *path, chronik_error *err, chronik_file **ret_file) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ | CHRONIK_OPEN_DIRECT, &why, ret_file);
    return rc == 0 || rc == CHRONIK_ENOTFOUND ? 0 : cnk_error_because(err, rc, &why);
}

static int open_described(cnk_pack *pack, chronik_error *err) {
    const int rc = open_if_there(pack->io, pack->path, err, &pack->file);
    if (rc || pack->source_bytes == 0) return rc;

    if (!pack->source_path) pack->source_path = cnk_pack_source_path(pack->path);
    return pack->source_path ? open_if_there(pack->io, pack->source_path, err, &pack->source) : CHRONIK_ENOMEM;
}

int cnk_tier_rescue_begin(cnk_pack *pack, const cnk_map *outcomes, chronik_error *err, cnk_tier_rescue **ret_rescue) {
    static const chronik_disk_ops padded_ops = {.read = read_padded, .size_get = size_get};
    const int rc = pack->file || !pack->path ? 0 : open_described(pack, err);
    if (rc) return rc;

    cnk_tier_rescue *r = cnk_calloc(1, sizeof *r);
    found *sections = r ? cnk_calloc(pack->section_count, sizeof *sections) : NULL;
    if (!sections) {
        cnk_free(r);
        return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory to salvage a pack");
    }

    *r = (cnk_tier_rescue){.pack = pack,
                           .io = pack->io,
                           .padded = {.disk_ops = &padded_ops, .disk = r},
                           .sections = sections,
                           .outcomes = outcomes};
    cnk_writer_growing(&r->markers, 0);
    pack->io = &r->padded;
    *ret_rescue = r;
    return 0;
}

void cnk_tier_rescue_end(cnk_tier_rescue *r) {
    if (!r) return;
    r->pack->io = r->io;
    cnk_pack_contents_close(cnk_pack_take_contents(r->pack));

    for (uint32_t i = 0; i < r->pack->section_count; i++) cnk_free(r->sections[i].rows);
    cnk_free(r->sections);
    cnk_writer_free(&r->markers);
    cnk_pages_free(r->window, r->window_size);
    cnk_free(r);
}

/* Gives [pos, pos + len), and reads ahead up to `end`. */
static int bytes_at(cnk_tier_rescue *r, uint64_t pos, size_t len, uint64_t end, const uint8_t **ret_bytes) {
    if (pos < r->window_pos || pos + len > r->window_pos + r->window_len) {
        const uint64_t ahead = end - pos < CNK_TIER_READ_BYTES ? end - pos : CNK_TIER_READ_BYTES;
        const size_t size = (size_t)CNK_PACK_SPAN(pos, len > ahead ? len : ahead);
        size_t skew;
        cnk_pages_free(r->window, r->window_size);
        r->window = cnk_pages_alloc(size);
        r->window_size = size;
        r->window_pos = pos - pos % CNK_PACK_ALIGN;

        const int rc = r->window ? cnk_pack_read(r->pack, r->window_pos, size, r->window, NULL, &skew) : CHRONIK_ENOMEM;
        r->window_len = rc ? 0 : size;
        if (rc) return rc;
    }

    *ret_bytes = r->window + (pos - r->window_pos);
    return 0;
}

/* ---- finding ---- */

static int note(cnk_tier_rescue *r, const cnk_pack_section *s, const cnk_wal_entry *e, uint32_t crc, uint64_t pos) {
    found *f = &r->sections[s - r->pack->sections];
    if (e->count == 0 || e->base_offset < s->first_offset || e->base_offset > s->end_offset - e->count) return 0;
    if (cnk_array_reserve((void **)&f->rows, &f->capacity, f->count + 1, sizeof *f->rows)) return CHRONIK_ENOMEM;

    f->rows[f->count] = cnk_tier_row_of(e, crc);
    f->rows[f->count++].pos = pos;
    return 0;
}

static int note_of_log(void *arg, uint64_t stream, const cnk_wal_place *place) {
    cnk_tier_rescue *r = arg;
    const cnk_pack_section *s = cnk_pack_find(r->pack, stream);
    if (!s || place->entry.kind != CNK_ENTRY_DATA || place->entry.term < s->first_term) return 0;

    /* Short entries were copied, so they may lie behind what the pack needs of its source. */
    const uint64_t end = CNK_PACK_SPAN(UINT64_C(0), place->file_pos + place->entry.len);
    if (end > r->pack->source_bytes) r->pack->source_bytes = end;
    return note(r, s, &place->entry, place->crc, r->pack->file_bytes + place->file_pos);
}

/* Notes the batch at `pos` if it is whole. *ret_len: its length; 0 if there is no batch's header. */
static int note_batch(cnk_tier_rescue *r, const cnk_pack_section *s, uint64_t pos, uint64_t end, uint64_t *ret_len) {
    const uint8_t *bytes = NULL;
    *ret_len = 0;
    if (end - pos < CNK_BATCH_HEADER_BYTES) return 0;
    int rc = bytes_at(r, pos, CNK_BATCH_HEADER_BYTES, end, &bytes);
    if (rc) return rc;

    cnk_batch batch;
    const uint64_t len = UINT64_C(12) + cnk_load_be32(bytes + 8);
    if (len > end - pos) return 0;
    rc = bytes_at(r, pos, (size_t)len, end, &bytes);
    if (rc || cnk_batch_parse(bytes, (size_t)len, &batch) != 0) return rc;

    cnk_wal_entry entry;
    *ret_len = batch.len;
    if (!cnk_batch_crc_valid(&batch)) return 0;
    cnk_log_entry_of(&batch, &entry);
    return note(r, s, &entry, cnk_crc32c(0, bytes, batch.len), pos);
}

/* It ends at the first damaged header. A search beyond that might take a record's value for a batch. */
static int walk_batches(cnk_tier_rescue *r, const cnk_pack_section *s, uint64_t pos) {
    const uint64_t end = pos + s->data_bytes;
    int rc = 0;
    for (uint64_t len = 1; rc == 0 && len > 0; pos += len) rc = note_batch(r, s, pos, end, &len);
    return rc;
}

static int search(cnk_tier_rescue *r, const cnk_pack_section *s) {
    const cnk_pack *pack = r->pack;
    if (!pack->in_place) return walk_batches(r, s, s->pos + s->control_bytes);
    if (!pack->source) return 0;

    if (r->source == SOURCE_UNREAD) {
        const int rc = cnk_wal_kept_entries(&r->padded, pack->source, note_of_log, r);
        r->source = rc == CHRONIK_ECORRUPT ? SOURCE_OTHER : SOURCE_OF_LOG;
        if (rc != CHRONIK_ECORRUPT) return rc;
    }
    return r->source == SOURCE_OTHER && pack->section_count == 1 ? walk_batches(r, s, pack->file_bytes) : 0;
}

/* These rows have no term, so the row of a marker that was found comes first. */
static int note_aborts(cnk_tier_rescue *r, const cnk_pack_section *s) {
    const cnk_log_outcomes *outcomes = r->outcomes ? cnk_map_get(r->outcomes, s->stream) : NULL;
    int rc = 0;
    for (size_t i = 0; rc == 0 && outcomes && i < outcomes->aborted_count; i++) {
        const cnk_wal_entry entry = cnk_log_abort_row(&outcomes->aborted[i]);
        rc = note(r, s, &entry, 0, 0);
    }
    return rc;
}

static int by_offset_then_newest(const void *a, const void *b) {
    const cnk_pack_row *x = a, *y = b;
    if (x->base_offset != y->base_offset) return x->base_offset < y->base_offset ? -1 : 1;
    return x->term > y->term ? -1 : x->term < y->term;
}

/* A file of the log also has entries that a later leader has replaced. */
static void put_in_order(found *f) {
    size_t kept = 1;
    if (f->count == 0) return;

    qsort(f->rows, f->count, sizeof *f->rows, by_offset_then_newest);
    for (size_t i = 1; i < f->count; i++) {
        const cnk_pack_row *last = &f->rows[kept - 1];
        if (f->rows[i].len == 0) f->rows[i].term = last->term;
        if (f->rows[i].base_offset >= last->base_offset + last->count && f->rows[i].term >= last->term)
            f->rows[kept++] = f->rows[i];
    }
    f->count = kept;
}

static uint64_t bytes_of(const found *f) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < f->count; i++) bytes += f->rows[i].len;
    return bytes;
}

/* Other payloads lie between the copied batches, so each position is tried. That might take a record's value for its damaged
 * batch, which is longer. So the finds count only if they make up all bytes of the section. */
static int search_copies(cnk_tier_rescue *r, const cnk_pack_section *s, found *f) {
    put_in_order(f);
    if (bytes_of(f) == s->data_bytes) return 0;

    const size_t count = f->count;
    cnk_pack_row *before = count > 0 ? cnk_memdup(f->rows, count * sizeof *before) : NULL;
    int rc = count > 0 && !before ? CHRONIK_ENOMEM : 0;

    for (uint64_t pos = s->pos, end = pos + s->control_bytes, len; rc == 0 && pos < end;) {
        const size_t noted = f->count;
        rc = note_batch(r, s, pos, end, &len);
        pos += f->count > noted ? len : 1;
    }

    put_in_order(f);
    if (bytes_of(f) != s->data_bytes) {
        if (before) memcpy(f->rows, before, count * sizeof *before);
        f->count = count;
    }
    cnk_free(before);
    return rc;
}

int cnk_tier_rescue_find(void *rescue, const cnk_pack_section *s, const cnk_pack_row **ret_rows, size_t *ret_count) {
    cnk_tier_rescue *r = rescue;
    found *f = &r->sections[s - r->pack->sections];
    if (!f->is_complete) {
        int rc = search(r, s);
        if (rc == 0 && r->pack->in_place) rc = search_copies(r, s, f);
        if (rc == 0) rc = note_aborts(r, s);
        if (rc) return rc;
        put_in_order(f);
        f->is_complete = true;
    }

    *ret_rows = f->rows;
    *ret_count = f->count;
    return 0;
}

/* ---- rebuilding ---- */

int cnk_tier_rescue_rebuild(void *rescue, cnk_pack_row *row) {
    cnk_tier_rescue *r = rescue;
    uint8_t payload[CNK_MARKER_BYTES];
    cnk_wal_entry entry = {.term = row->term,
                           .kind = row->kind,
                           .count = row->count,
                           .base_offset = row->base_offset,
                           .max_timestamp = row->max_timestamp};
    memcpy(entry.aux, row->aux, sizeof entry.aux);
    if (!r->outcomes || !cnk_log_marker_rebuild(&entry, payload)) return 0;

    row->len = entry.len;
    row->crc = cnk_crc32c(0, payload, entry.len);
    row->pos = UINT64_C(1) << TIER_SOURCE_SHIFT | r->markers.len;
    cnk_write_bytes(&r->markers, payload, entry.len);
    return r->markers.error ? r->markers.error : 1;
}

static int64_t read_markers(void *disk, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    const cnk_writer *markers = disk;
    const size_t left = markers->len - (size_t)pos;
    (void)file;
    (void)err;
    CNK_ASSERT(pos < markers->len);

    memset(buf, 0, len);
    memcpy(buf, markers->data + pos, left < len ? left : len);
    return (int64_t)len;
}

cnk_pack *cnk_tier_rescue_rebuilt(cnk_tier_rescue *r) {
    static const chronik_disk_ops ops = {.read = read_markers};
    r->markers_io = (chronik_io){.disk_ops = &ops, .disk = &r->markers};
    r->markers_pack.io = &r->markers_io;
    r->markers_pack.file_bytes = CNK_PACK_SPAN(UINT64_C(0), r->markers.len);
    return &r->markers_pack;
}
