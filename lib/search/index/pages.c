/* A page's CRC begins with the page's number, so a page in the wrong place is noticed. */
#include "search/index/pages.h"

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"

enum { AHEAD_BYTES = 32 << 10 };

static uint64_t pages_of(uint64_t bytes) { return (bytes + SPLIT_PAGE_PAYLOAD - 1) / SPLIT_PAGE_PAYLOAD; }

uint64_t cnk_paged_size(uint64_t stream_bytes) { return stream_bytes + 4 * pages_of(stream_bytes); }

cnk_split_piece cnk_paged_piece(const cnk_split *split, cnk_split_piece part) {
    const uint64_t from = part.pos / SPLIT_PAGE_PAYLOAD * SPLIT_PAGE_BYTES;
    const uint64_t to = pages_of(part.pos + part.len) * SPLIT_PAGE_BYTES, size = cnk_paged_size(split->stream_bytes);
    return (cnk_split_piece){from, part.len == 0 ? 0 : (to < size ? to : size) - from};
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

static cnk_split_piece with_read_ahead(const cnk_split *split, const split_window *w, cnk_split_piece piece) {
    const uint64_t left = w->ahead == AHEAD_BACKWARD  ? piece.pos - w->section.pos
                          : w->ahead == AHEAD_FORWARD ? split->stream_bytes - piece.pos - piece.len
                                                      : 0;
    const uint64_t more = left < AHEAD_BYTES ? left : AHEAD_BYTES;
    return (cnk_split_piece){piece.pos - (w->ahead == AHEAD_BACKWARD ? more : 0), piece.len + more};
}

/* Checks the pages in the buffer, and removes their CRCs. */
static bool unwrap(split_window *w, cnk_split_piece pages) {
    const uint64_t first = pages.pos / SPLIT_PAGE_BYTES;
    size_t kept = 0;
    for (size_t at = 0; at < pages.len; at += SPLIT_PAGE_BYTES) {
        const size_t len = pages.len - at < SPLIT_PAGE_BYTES ? (size_t)pages.len - at - 4 : SPLIT_PAGE_PAYLOAD;
        const uint32_t crc = cnk_crc32c((uint32_t)(first + at / SPLIT_PAGE_BYTES), w->bytes + at, len);
        if (crc != cnk_load_le32(w->bytes + at + len)) return false;
        memmove(w->bytes + kept, w->bytes + at, len);
        kept += len;
    }
    memset(w->bytes + kept, 0, WINDOW_PADDING);
    w->held = (cnk_split_piece){first * SPLIT_PAGE_PAYLOAD, kept};
    return true;
}

const uint8_t *cnk_window_load(split_source *s, split_window *w, cnk_split_piece piece) {
    static const uint8_t nothing[WINDOW_PADDING];
    if (!cnk_split_piece_has((cnk_split_piece){0, s->split->stream_bytes}, w->section) ||
        !cnk_split_piece_has(w->section, piece) || piece.len > WINDOW_BYTES_MAX)
        cnk_source_corrupt(s);
    if (s->error || piece.len == 0) return s->error ? NULL : nothing;
    const cnk_split_piece pages = cnk_paged_piece(s->split, with_read_ahead(s->split, w, piece));
    w->held = (cnk_split_piece){0, 0};
    if (w->room < pages.len) {
        cnk_free(w->bytes);
        w->bytes = cnk_malloc((size_t)pages.len + WINDOW_PADDING);
        w->room = w->bytes ? (size_t)pages.len : 0;
    }
    s->error = w->bytes ? s->read(s->arg, pages.pos, w->bytes, (size_t)pages.len) : CHRONIK_ENOMEM;
    if (!s->error && !unwrap(w, pages)) s->error = CHRONIK_ECORRUPT;
    return s->error ? NULL : w->bytes + (piece.pos - w->held.pos);
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

void cnk_paged_write(paged_writer *w, const void *bytes, size_t len) {
    for (const uint8_t *p = bytes; len > 0;) {
        const size_t room = SPLIT_PAGE_PAYLOAD - (size_t)(w->pos % SPLIT_PAGE_PAYLOAD), n = len < room ? len : room;
        cnk_write_bytes(&w->out, p, n);
        w->crc = cnk_crc32c(w->crc, p, n);
        w->pos += n;
        p += n;
        len -= n;
        if (n < room) return;
        cnk_write_le32(&w->out, w->crc);
        w->crc = (uint32_t)(w->pos / SPLIT_PAGE_PAYLOAD);
    }
}

void cnk_paged_end(paged_writer *w) {
    if (w->pos % SPLIT_PAGE_PAYLOAD) cnk_write_le32(&w->out, w->crc);
}
