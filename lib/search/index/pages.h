/* The first part of a split is cut into pages, each with a CRC-32C. Its readers and writers see one stream of bytes, without the CRCs. */
#ifndef CNK_INDEX_PAGES_H
#define CNK_INDEX_PAGES_H

#include "search/index/index.h"

enum {
    SPLIT_PAGE_BYTES = 4096,
    SPLIT_PAGE_PAYLOAD = SPLIT_PAGE_BYTES - 4,
    WINDOW_BYTES_MAX = 4 << 20, /* of one view */
    WINDOW_PADDING = 32         /* so many bytes behind a view may be read */
};

typedef struct split_source {
    const cnk_split *split;
    cnk_split_read *read;
    void *arg;
    int error; /* the first; all later reads fail */
} split_source;

/* Keeps the error, unless it is 0 or not the first. Returns false if the source has one. */
static inline bool cnk_source_note(split_source *s, int error) {
    if (!s->error) s->error = error;
    return !s->error;
}

static inline bool cnk_source_corrupt(split_source *s) {
    (void)cnk_source_note(s, CHRONIK_ECORRUPT);
    return false;
}

typedef enum window_ahead { AHEAD_NONE, AHEAD_BACKWARD, AHEAD_FORWARD } window_ahead;

/* A buffer over a section of the stream. The section may change between two views. */
typedef struct split_window {
    cnk_split_piece section, held;
    window_ahead ahead; /* backward: within the section; forward: also beyond it */
    uint8_t *bytes;     /* the owner frees them */
    size_t room;
} split_window;

const uint8_t *cnk_window_load(split_source *s, split_window *w, cnk_split_piece piece);

/* Bytes of the section, valid until the next view. NULL: the source has an error. */
static inline const uint8_t *cnk_window_view(split_source *s, split_window *w, uint64_t at, uint64_t len) {
    const cnk_split_piece piece = {w->section.pos + at, len};
    if (w->bytes && cnk_split_piece_has(w->held, piece)) return w->bytes + (piece.pos - w->held.pos);
    return cnk_window_load(s, w, piece);
}

uint64_t cnk_paged_size(uint64_t stream_bytes); /* with the CRCs */
cnk_split_piece cnk_paged_piece(const cnk_split *split,
                                cnk_split_piece part); /* the pages that hold a part of the stream */

typedef struct paged_writer {
    cnk_writer out; /* the owner may empty it at any time; keeps the first error */
    uint64_t pos;   /* in the stream */
    uint32_t crc;
} paged_writer;

void cnk_paged_write(paged_writer *w, const void *bytes, size_t len);
void cnk_paged_end(paged_writer *w);

#endif
