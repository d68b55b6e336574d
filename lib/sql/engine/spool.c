/* The first `memory_bytes` of a spool are blocks in memory. The file begins behind them. */
#include "sql/engine/spool.h"

#include "platform/base/crc32c.h"

enum { BLOCK_BYTES = 16 << 10, PENDING_BYTES = 128 << 10, HEAD_BYTES = 8 };

static uint8_t *place_of(const sql_spool *s, uint64_t at) {
    return ((uint8_t **)s->blocks.p)[at / BLOCK_BYTES] + at % BLOCK_BYTES;
}

static size_t within_block(uint64_t at, size_t len) {
    const size_t room = BLOCK_BYTES - at % BLOCK_BYTES;
    return len < room ? len : room;
}

static bool grow(sql_spool *s) {
    sql_budget *b = s->budget;
    if (b->host->scratch_open && (b->spooled_bytes >= b->spill_bytes / 4 || b->bytes >= b->spill_bytes / 4 * 3)) {
        chronik_error why = CHRONIK_ERROR_INIT;
        s->has_file = cnk_sql_accept(b, b->host->scratch_open(b->arg, &why, &s->file), &why);
        return s->has_file;
    }
    uint8_t *block = cnk_sql_zeroed(b, BLOCK_BYTES);
    if (!block || !cnk_sql_buffer_add(b, &s->blocks, &block, sizeof block)) {
        cnk_sql_release(b, block);
        return false;
    }
    s->memory_bytes += BLOCK_BYTES;
    b->spooled_bytes += BLOCK_BYTES;
    return true;
}

static bool flush(sql_spool *s) {
    sql_budget *b = s->budget;
    chronik_error why = CHRONIK_ERROR_INIT;
    const size_t len = s->pending.len;
    s->pending.len = 0;
    return len == 0 ||
           cnk_sql_accept(b, b->host->scratch_write(b->arg, s->file, s->pending_at, s->pending.p, len, &why), &why);
}

static bool write_file(sql_spool *s, uint64_t at, const void *p, size_t len) {
    if ((at != s->pending_at + s->pending.len || s->pending.len >= PENDING_BYTES) && !flush(s)) return false;
    if (s->pending.len == 0) s->pending_at = at;
    return cnk_sql_buffer_add(s->budget, &s->pending, p, len);
}

bool cnk_sql_spool_write(sql_spool *s, uint64_t at, const void *bytes, size_t len) {
    const uint8_t *p = bytes;
    if (!cnk_sql_work(s->budget, len)) return false;
    while (!s->has_file && at + len > s->memory_bytes)
        if (!grow(s)) return false;
    for (size_t n; len > 0; at += n, p += n, len -= n) {
        n = within_block(at, len);
        if (at < s->memory_bytes)
            memcpy(place_of(s, at), p, n);
        else if (!write_file(s, at - s->memory_bytes, p, n))
            return false;
    }
    if (at > s->len) s->len = at;
    return true;
}

bool cnk_sql_spool_read(sql_spool *s, uint64_t at, void *bytes, size_t len) {
    sql_budget *b = s->budget;
    uint8_t *p = bytes;
    if (!cnk_sql_work(b, len)) return false;
    for (size_t n; len > 0 && at < s->memory_bytes; at += n, p += n, len -= n) {
        n = within_block(at, len);
        memcpy(p, place_of(s, at), n);
    }
    if (len == 0) return true;
    chronik_error why = CHRONIK_ERROR_INIT;
    return flush(s) &&
           cnk_sql_accept(b, b->host->scratch_read(b->arg, s->file, at - s->memory_bytes, p, len, &why), &why);
}

void cnk_sql_spool_free(sql_spool *s) {
    sql_budget *b = s->budget;
    if (!b) return;
    for (uint64_t at = 0; at < s->memory_bytes; at += BLOCK_BYTES) cnk_sql_release(b, place_of(s, at));
    b->spooled_bytes -= (int64_t)s->memory_bytes;
    if (s->has_file) b->host->scratch_close(b->arg, s->file);
    cnk_sql_buffer_free(b, &s->blocks);
    cnk_sql_buffer_free(b, &s->pending);
    *s = (sql_spool){.budget = b};
}

/* Inverted, so that zeros are no entry. */
static uint32_t checksum(const uint8_t *p, size_t len) { return ~cnk_crc32c(0, p, len); }

bool cnk_sql_spool_append(sql_spool *s, const sql_buffer *entry) {
    uint8_t head[HEAD_BYTES];
    cnk_store_le32(head, (uint32_t)entry->len);
    cnk_store_le32(head + 4, checksum(entry->p, entry->len));
    return cnk_sql_spool_write(s, s->len, head, sizeof head) && cnk_sql_spool_write(s, s->len, entry->p, entry->len);
}

static bool damaged(sql_spool *s) {
    return cnk_sql_fail(s->budget, CHRONIK_ECORRUPT,
                        "a scratch file is damaged. Check the disk, and run the query again");
}

static bool load(sql_entries *e, sql_spool *s, size_t needed) {
    const size_t left = e->buffer.len - e->used;
    if (left >= needed) return true;
    if (needed - left > e->end - e->at) return damaged(s);
    if (left) memmove(e->buffer.p, e->buffer.p + e->used, left);
    e->buffer.len = left;
    e->used = 0;
    size_t more = (needed > e->ahead_bytes ? needed : e->ahead_bytes) - left;
    if (more > e->end - e->at) more = e->end - e->at;
    if (!cnk_sql_buffer_reserve(s->budget, &e->buffer, more) || !cnk_sql_spool_read(s, e->at, e->buffer.p + left, more))
        return false;
    e->at += more;
    e->buffer.len += more;
    return true;
}

const uint8_t *cnk_sql_entries_next(sql_entries *e, sql_spool *s) {
    if ((e->at == e->end && e->used == e->buffer.len) || !load(e, s, HEAD_BYTES)) return NULL;
    const size_t len = cnk_load_le32(e->buffer.p + e->used);
    if (!load(e, s, HEAD_BYTES + len)) return NULL;
    const uint8_t *entry = e->buffer.p + e->used + HEAD_BYTES;
    e->used += HEAD_BYTES + len;
    return cnk_load_le32(entry - 4) == checksum(entry, len) || damaged(s) ? entry : NULL;
}
