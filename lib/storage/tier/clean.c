/* The two jobs that read packs for compaction. MAP notes the newest offset of each key in a group of neighbouring
 * sections. CLEAN writes a group anew, without records that have a newer one of the same key. compact.c runs the
 * rounds.
 *
 * CLEAN reads payloads in order, removes records from them (record/record.h), and appends the rest to a new file. This
 * file stays beside the new pack as its source (segment/pack.h, "In place"). So each payload is written once, and its
 * length need not be known in advance. Only payloads of entries that are not DATA are copied into the pack itself.
 *
 * Write order: source → sync → sync the directory → pack (copy.c). A crash before the pack has its name leaves a source
 * without a pack; the next start removes it.
 *
 * Owner: the job while it runs. */
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/leap.h"
#include "storage/log/link.h"
#include "storage/record/marker.h"
#include "storage/record/record.h"
#include "storage/tier/internal.h"

#define WRITE_BYTES CNK_TIER_READ_BYTES

void cnk_tier_group_free(cnk_tier *t, tier_group *g) {
    if (!g) return;
    t->io->disk_ops->close(t->io->disk, g->file);
    if (g->rows) cnk_pages_free(g->rows, CNK_PACK_BLOCK_BUFFER_BYTES);
    if (g->window) cnk_pages_free(g->window, g->window_capacity);
    if (g->buffer) cnk_pages_free(g->buffer, WRITE_BYTES);
    cnk_writer_free(&g->thinned);
    cnk_free(g);
}

/* ---- walking ---- */

static int walk_begin(tier_job *j) {
    tier_group *g = j->group;
    g->rows = cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
    g->next_index = g->first_index;
    g->next_offset = g->sections[0]->first_offset;
    g->block = g->sections[0]->block_first;
    cnk_writer_growing(&g->thinned, 0);
    int rc = g->rows ? 0 : cnk_error(&j->error, CHRONIK_ENOMEM, 0, "no memory to compact");
    for (uint32_t i = 0; rc == 0 && i < j->old_count; i++)
        rc = cnk_tier_pack_load(j->tier, j->old[j->old_at = i], &j->error);
    g->walked = rc == 0;
    return cnk_tier_job_source(j, rc);
}

/* 1: the cursor is at the next row; 0: there is none. */
static int walk_next(tier_job *j) {
    tier_group *g = j->group;
    for (;;) {
        const cnk_pack *pack = j->old[j->old_at = g->at];
        const cnk_pack_section *s = g->sections[g->at];
        if (!g->in_block && g->block == s->block_first + s->block_count) {
            if (++g->at == j->old_count) {
                g->at--;
                return 0;
            }
            g->block = g->sections[g->at]->block_first;
            continue;
        }
        if (!g->in_block) {
            const uint8_t *bytes = NULL;
            int rc = cnk_pack_block_read(pack, g->block, g->rows, &j->error, &bytes);
            if (rc == 0) rc = cnk_pack_cursor_init(&g->cursor, pack, s, g->block, bytes);
            if (rc) return cnk_tier_job_source(j, rc);
            g->in_block = true;
        }
        int more = cnk_pack_cursor_next(&g->cursor);
        if (more < 0) return cnk_tier_job_source(j, more);
        if (more == 0) {
            g->in_block = false;
            g->block++;
        } else if (g->cursor.row.index >= g->next_index) { /* neighbours may overlap */
            g->next_index = g->cursor.row.index + 1;
            return 1;
        } else {
            g->next_offset = g->cursor.next_offset;
        }
    }
}

/* How far payloads lie side by side from the row on: they are read at once. */
static uint64_t stretch(const tier_group *g) {
    cnk_pack_cursor c = g->cursor;
    const uint64_t from = c.row.pos;
    uint64_t end = from + c.row.len;
    while (end - from < CNK_TIER_READ_BYTES && cnk_pack_cursor_next(&c) > 0) {
        if (c.row.kind != CNK_PACK_KIND_DATA) continue;
        if (c.row.pos != end || end + c.row.len - from > CNK_TIER_READ_BYTES) break;
        end += c.row.len;
    }
    return end - from;
}

/* The row's payload; *ret_read: what had to be read for it. */
static int payload(tier_job *j, const uint8_t **ret_bytes, uint64_t *ret_read) {
    tier_group *g = j->group;
    const cnk_pack_row *row = &g->cursor.row;
    const bool there =
        g->window_of == g->at && row->pos >= g->window_from && row->pos + row->len <= g->window_from + g->window_len;
    if (!there) {
        const uint64_t len = stretch(g);
        const size_t span = CNK_PACK_SPAN(row->pos, (size_t)len);
        size_t skew = 0;
        if (span > g->window_capacity) {
            if (g->window) cnk_pages_free(g->window, g->window_capacity);
            g->window_capacity =
                span > CNK_TIER_READ_BYTES + 2 * CNK_PACK_ALIGN ? span : CNK_TIER_READ_BYTES + 2 * CNK_PACK_ALIGN;
            g->window = cnk_pages_alloc(g->window_capacity);
            if (!g->window) g->window_capacity = 0;
        }
        g->window_len = 0;
        if (!g->window) return cnk_error(&j->error, CHRONIK_ENOMEM, 0, "no memory to compact");
        int rc = cnk_pack_read(j->old[g->at], row->pos, (size_t)len, g->window, &j->error, &skew);
        if (rc) return cnk_tier_job_source(j, rc);
        g->window_from = row->pos / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
        g->window_len = skew + len;
        g->window_of = g->at;
        *ret_read += len;
    }
    const uint8_t *bytes = g->window + (row->pos - g->window_from);
    if (cnk_crc32c(0, bytes, row->len) == row->crc) {
        *ret_bytes = bytes;
        return 0;
    }
    uint64_t pos = row->pos;
    const char *path = cnk_pack_where(j->old[g->at], &pos);
    cnk_error(&j->error, CHRONIK_ECORRUPT, 0, "%s: the payload at %llu fails its checksum", path,
              (unsigned long long)pos);
    return cnk_tier_job_source(j, CHRONIK_ECORRUPT);
}

/* The batch, with the offsets that its row says. False: it is none. */
static bool batch_of(const cnk_pack_row *row, const uint8_t *bytes, cnk_batch *ret_batch) {
    return cnk_batch_parse(bytes, row->len, ret_batch) == 0 && ret_batch->len == row->len &&
           ret_batch->base_offset == row->base_offset;
}

/* ---- MAP ---- */

/* Notes the keys of a batch's records; false: there is no room for one. */
static int map_batch(tier_round *r, const cnk_batch *batch) {
    cnk_records records;
    cnk_record record;
    int rc = cnk_records_open(batch, CNK_TIER_OPENED_MAX, &records);
    if (rc) return rc == CHRONIK_ENOMEM ? rc : 0;
    while (cnk_records_next(&records, &record) > 0 && record.offset < r->end) {
        if (record.offset < r->from || !record.key) continue;
        r->full = !cnk_tier_keys_put(&r->keys, record.key, (size_t)record.key_len, record.offset);
        if (r->full) break;
        r->mapped = record.offset + 1;
    }
    cnk_records_close(&records);
    return 0;
}

/* What is too young lies behind the first batch that is. */
static int find_young(tier_job *j) {
    tier_round *r = &j->tier->round;
    int64_t young = 0;
    if (r->asked->young_ms == INT64_MAX) return 0;
    int rc =
        j->tier->cold.find_timestamp(j->tier, r->asked->stream, r->asked->young_ms, r->from, r->end, &young, &j->error);
    if (rc == 0 && young < r->end) r->end = young;
    return rc == CHRONIK_ENOTFOUND ? 0 : rc;
}

/* What a step ends with; an error has its sentence. */
static int step_end(tier_job *j, int rc) {
    if (rc == CHRONIK_EINVAL) rc = CHRONIK_ECORRUPT; /* the old rows break the rules of order */
    if (rc == 0 || rc == CHRONIK_EAGAIN || j->error.text[0]) return rc;
    return cnk_error(&j->error, rc, 0, "%s: it cannot be compacted: %s", j->old[j->old_at]->path, chronik_strerror(rc));
}

int cnk_tier_map_step(tier_job *j) {
    tier_round *r = &j->tier->round;
    tier_group *g = j->group;
    uint64_t read = 0;
    int rc = g->walked ? 0 : walk_begin(j);
    if (rc == 0 && !r->begun) rc = find_young(j);
    r->begun = true;
    while (rc == 0 && read < CNK_TIER_READ_BYTES) {
        const uint8_t *bytes = NULL;
        const cnk_pack_row *row = &g->cursor.row;
        cnk_batch batch;
        int more = walk_next(j);
        if (more <= 0) return step_end(j, more);
        if (cnk_log_link_is_position(row->kind, row->aux)) r->link_index = row->index;
        if (row->kind != CNK_PACK_KIND_DATA || row->base_offset + row->count <= r->from) continue;
        if (row->base_offset >= r->end) return 0;
        rc = payload(j, &bytes, &read);
        if (rc == 0 && batch_of(row, bytes, &batch) && !cnk_batch_control(&batch) &&
            !cnk_log_in_spans(r->asked->aborted, r->asked->aborted_count, &batch))
            rc = map_batch(r, &batch);
        if (rc == 0 && r->full) return 0;
        if (rc == 0)
            r->mapped =
                row->base_offset + (int64_t)row->count < r->end ? row->base_offset + (int64_t)row->count : r->end;
    }
    r->asked->read_bytes += read;
    return step_end(j, rc ? rc : CHRONIK_EAGAIN);
}

/* ---- CLEAN ---- */

static bool wanted(void *arg, const cnk_record *record) {
    tier_round *r = arg;
    if (record->offset >= r->mapped) return true;
    if (r->in_aborted) return false;
    if (!record->key || cnk_tier_keys_newer(&r->keys, record->key, (size_t)record->key_len, record->offset))
        return false;
    if (record->value) return true;

    const bool is_overdue = record->offset < r->dead_end;
    if (is_overdue && record->offset + 1 != r->asked->spared_end) {
        r->asked->removed_to = record->offset + 1;
        return false;
    }

    r->has_spared |= is_overdue;
    r->tombstones_to = record->offset + 1;
    return true;
}

static int source_flush(tier_job *j, size_t len) {
    tier_group *g = j->group;
    const chronik_io *io = j->tier->io;
    struct iovec iov = {g->buffer, len};
    int rc = io->disk_ops->write(io->disk, g->file, &iov, 1, g->written, &j->error);
    if (rc == 0) cnk_tier_written_add(j, len);
    g->written += len;
    g->buffered = 0;
    return rc;
}

static int source_open(tier_job *j) {
    tier_group *g = j->group;
    const chronik_io *io = j->tier->io;
    g->buffer = cnk_pages_alloc(WRITE_BYTES);
    j->source_path = cnk_pack_source_path(j->path);
    if (!g->buffer || !j->source_path) return cnk_error(&j->error, CHRONIK_ENOMEM, 0, "no memory to compact");
    return io->disk_ops->open(io->disk, j->source_path,
                              CHRONIK_OPEN_READ | CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_EXCL |
                                  CHRONIK_OPEN_DIRECT,
                              &j->error, &g->file);
}

static int source_put(tier_job *j, const uint8_t *bytes, size_t len, uint64_t *ret_pos) {
    tier_group *g = j->group;
    int rc = g->file ? 0 : source_open(j);
    *ret_pos = g->written + g->buffered;
    while (rc == 0 && len > 0) {
        const size_t room = WRITE_BYTES - g->buffered, n = len < room ? len : room;
        memcpy(g->buffer + g->buffered, bytes, n);
        g->buffered += n;
        bytes += n;
        len -= n;
        if (g->buffered == WRITE_BYTES) rc = source_flush(j, WRITE_BYTES);
    }
    return rc;
}

static int source_end(tier_job *j) {
    tier_group *g = j->group;
    const chronik_io *io = j->tier->io;
    int rc = 0;
    if (!g->file) return 0;
    const size_t len = (g->buffered + CNK_PACK_ALIGN - 1) / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
    memset(g->buffer + g->buffered, 0, len - g->buffered);
    if (len > 0) rc = source_flush(j, len);
    if (rc == 0) rc = io->disk_ops->sync(io->disk, g->file, &j->error);
    io->disk_ops->close(io->disk, g->file);
    g->file = NULL;
    j->source_unnamed = j->beside;
    if (rc == 0 && !j->beside) rc = cnk_tier_sync_dir(j->tier, &j->error);
    return rc;
}

/* A group has the indexes of its first and its last entry whatever has become of them: else the old sections would have more. */
static int stand_in(tier_job *j, uint64_t index, int64_t offset) {
    return cnk_pack_list_lost(&j->list, index, j->group->term, offset, offset);
}

static int keep_row(tier_job *j, const cnk_pack_row *row, uint64_t src) {
    tier_group *g = j->group;
    int rc = 0;
    g->term = row->term;
    if (!j->list.open) {
        rc = cnk_pack_list_section(&j->list, g->sections[0]->stream);
        if (rc == 0 && row->index > g->first_index) rc = stand_in(j, g->first_index, g->next_offset);
    }
    return cnk_tier_job_source(j, rc ? rc : cnk_pack_list_row(&j->list, row, src));
}

/* A merge between two jobs can join rows that the round has cleaned with those that it has not. */
static bool is_due(const tier_round *r, const cnk_pack_row *row) {
    return row->index >= r->next_index && row->base_offset < r->mapped;
}

static int keep_data(tier_job *j, cnk_pack_row row, const uint8_t *bytes) {
    tier_round *r = &j->tier->round;
    if (is_due(r, &row)) r->kept_bytes += row.len;

    uint64_t pos = 0;
    int rc = source_put(j, bytes, row.len, &pos);
    return rc ? rc : keep_row(j, &row, CNK_PACK_STAYS | pos);
}

static bool at_tail(const tier_group *g) { return g->cursor.row.base_offset + g->cursor.row.count == g->tail_end; }

static int note_unended(tier_round *r, const cnk_batch *batch) {
    return cnk_batch_transactional(batch) ? cnk_map_put(&r->unended, (uint64_t)batch->producer_id, r) : 0;
}

static int clean_marker(tier_job *j, const cnk_batch *batch, const uint8_t *bytes) {
    tier_round *r = &j->tier->round;
    tier_group *g = j->group;
    cnk_marker marker;
    const bool ends_nothing =
        cnk_marker_read(batch, &marker) && cnk_map_remove(&r->unended, (uint64_t)batch->producer_id) == NULL;
    if (ends_nothing && batch->base_offset < r->dead_end && !at_tail(g)) {
        g->changed = true;
        return 0;
    }
    r->markers += ends_nothing;
    return keep_data(j, g->cursor.row, bytes);
}

/* The batch with the end of all that there is stays, if need be without records, so that readers get there. */
static int clean_batch(tier_job *j, const cnk_batch *batch, const uint8_t *bytes) {
    tier_round *r = &j->tier->round;
    tier_group *g = j->group;
    cnk_pack_row row = g->cursor.row;
    if (cnk_log_is_leap(bytes)) return keep_data(j, row, bytes);

    int32_t kept = 0;
    g->thinned.len = 0;
    r->in_aborted = cnk_log_in_spans(r->asked->aborted, r->asked->aborted_count, batch);
    int rc = cnk_batch_thin(batch, wanted, r, CNK_TIER_OPENED_MAX, &g->thinned, &kept);
    if (rc == CHRONIK_ENOMEM) return cnk_error(&j->error, rc, 0, "no memory to compact");
    if (rc) { /* as it is: nobody can say what is in it */
        g->unreadable++;
        kept = batch->count;
    }
    g->removed += (uint64_t)(batch->count - kept);
    if (kept == 0 && !at_tail(g)) {
        g->changed = true;
        return 0;
    }
    if (kept > 0 && note_unended(r, batch) != 0) return cnk_error(&j->error, CHRONIK_ENOMEM, 0, "no memory to compact");
    if (kept == batch->count) return keep_data(j, row, bytes);
    g->changed = true;
    row.len = (uint32_t)g->thinned.len;
    row.crc = cnk_crc32c(0, g->thinned.data, row.len);
    if (cnk_batch_parse(g->thinned.data, row.len, &(cnk_batch){0}) == 0 && !cnk_batch_append_time(batch))
        row.max_timestamp = (int64_t)cnk_load_be64(g->thinned.data + 35);
    return keep_data(j, row, g->thinned.data);
}

static int clean_row(tier_job *j, uint64_t *read) {
    tier_group *g = j->group;
    const cnk_pack_row *row = &g->cursor.row;
    const uint8_t *bytes = NULL;
    cnk_batch batch;
    if (row->kind == CNK_PACK_KIND_LOST && (int64_t)cnk_load_le64(row->aux) <= row->base_offset)
        return 0; /* a stand-in */
    if (row->index < j->tier->round.link_index && cnk_log_link_is_position(row->kind, row->aux)) {
        g->changed = true;
        return 0;
    }
    if (row->kind != CNK_PACK_KIND_DATA || row->len == 0)
        return keep_row(j, row, (uint64_t)g->at << TIER_SOURCE_SHIFT | row->pos);
    int rc = payload(j, &bytes, read);
    if (rc) return rc;
    if (!is_due(&j->tier->round, row) || !batch_of(row, bytes, &batch)) return keep_data(j, *row, bytes);
    return cnk_batch_control(&batch) ? clean_marker(j, &batch, bytes) : clean_batch(j, &batch, bytes);
}

/* All rows have been looked at. */
static int clean_end(tier_job *j) {
    tier_round *r = &j->tier->round;
    tier_group *g = j->group;
    const chronik_io *io = j->tier->io;
    const uint64_t last_index = g->sections[j->old_count - 1]->last_index;
    int rc = 0;
    r->next_index = last_index + 1;
    r->asked->removed_records += g->removed;
    r->asked->unreadable_batches += g->unreadable;
    g->term = g->cursor.row.term;
    j->same = !g->changed && j->old_count == 1;
    if (j->same) return 0;
    if (!j->list.open) {
        rc = cnk_pack_list_section(&j->list, g->sections[0]->stream);
        if (rc == 0 && last_index > g->first_index) rc = stand_in(j, g->first_index, g->next_offset);
        if (rc == 0) rc = stand_in(j, last_index, g->next_offset);
    } else if (j->list.last.index < last_index) {
        rc = stand_in(j, last_index, j->list.next_offset);
    }
    if (rc == 0) rc = cnk_pack_list_end(&j->list);
    if (cnk_tier_job_source(j, rc))
        return cnk_error(&j->error, rc, 0, "%s: what is left of it cannot be listed", j->old[0]->path);
    rc = source_end(j);
    if (rc) return rc;
    j->lists[0] = &j->list;
    j->list_count = 1;
    return cnk_pack_writer_new(io, j->temporary, j->seq, j->lists, 1, j->tier->options.pool_bytes, cnk_tier_job_pool(j),
                               &j->error, &j->writer);
}

int cnk_tier_clean_step(tier_job *j) {
    tier_group *g = j->group;
    uint64_t read = 0;
    int rc = 0, more = 1;
    if (!g->walked) {
        rc = walk_begin(j);
        cnk_pack_list_in_place(&j->list);
    }
    while (rc == 0 && read < CNK_TIER_READ_BYTES && (more = walk_next(j)) > 0) rc = clean_row(j, &read);
    j->tier->round.asked->read_bytes += read;
    if (more < 0) rc = more;
    if (rc == 0) rc = more > 0 ? CHRONIK_EAGAIN : clean_end(j);
    return step_end(j, rc);
}
