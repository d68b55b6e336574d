/* A stream's index: where its entries are, and how a row changes the stream's state. Owned by the port's thread. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

int cnk_wal_extents_reserve(cnk_wal_extents *x) {
    if (x->count < x->capacity) return 0;
    size_t capacity = x->capacity ? x->capacity * 2 : 2; /* most partitions are idle */
    cnk_wal_extent *items = cnk_malloc(capacity * sizeof *items);
    if (!items) return CHRONIK_ENOMEM;
    for (size_t n = 0; n < x->count; n++) items[n] = *cnk_wal_extents_nth(x, n);
    cnk_free(x->items);
    x->items = items;
    x->head = 0;
    x->capacity = capacity;
    return 0;
}

void cnk_wal_extents_push(cnk_wal_extents *x, const cnk_wal_extent *extent) {
    CNK_ASSERT(x->count < x->capacity);
    *cnk_wal_extents_nth(x, x->count++) = *extent;
}

cnk_wal_extent *cnk_wal_extents_at(const cnk_wal_extents *x, uint64_t index) {
    if (x->count == 0) return NULL;
    uint64_t first = x->items[x->head].row.e.index;
    if (index < first || index - first >= x->count) return NULL;
    return cnk_wal_extents_nth(x, (size_t)(index - first));
}

void cnk_wal_state_apply(cnk_wal_state *state, const cnk_wal_row *row) {
    const cnk_wal_entry *e = &row->e;
    switch (row->frame) {
    case CNK_FRAME_ENTRY:
        state->last_index = e->index;
        state->last_term = e->term;
        state->next_offset = e->base_offset + e->count;
        if (e->term > state->term) {
            state->term = e->term;
            state->voted_for = 0;
        }
        break;
    case CNK_FRAME_VOTE:
        state->term = e->term;
        state->voted_for = e->index;
        break;
    case CNK_FRAME_TRUNCATE:
        state->last_index = e->index;
        state->last_term = e->term;
        state->next_offset = e->base_offset;
        break;
    case CNK_FRAME_TRIM:
        if (e->index > state->first_index) state->first_index = e->index;
        if (e->base_offset > state->start_offset) state->start_offset = e->base_offset;
        break;
    case CNK_FRAME_RESET:
        state->first_index = cnk_load_le64(e->aux) ? cnk_load_le64(e->aux) : e->index + 1;
        state->start_offset = cnk_load_le64(e->aux) ? (int64_t)cnk_load_le64(e->aux + 8) : e->base_offset;
        state->released_index = state->last_index = e->index;
        state->released_term = state->last_term = e->term;
        state->released_offset = state->next_offset = e->base_offset;
        if (e->term > state->term) {
            state->term = e->term;
            state->voted_for = 0;
        }
        break;
    default: break; /* INIT, REWRITE, DROP: nothing in the state */
    }
}

/* ---- finding ---------------------------------------------------------------------------------------------------- */

static void place_of(const cnk_wal_stream *s, const cnk_wal_extent *x, cnk_wal_place *ret_place) {
    cnk_wal_place p = {.entry = x->row.e, .crc = x->row.crc};
    if (s->port) p.data = cnk_wal_port_cached(s->port, x->slab_seq, x->slab_pos, &p.slab);
    if (x->file) {
        p.file_seq = (uint32_t)x->file->number;
        p.file_pos = x->file_pos;
    }
    *ret_place = p;
}

int cnk_wal_find_index(const cnk_wal_stream *stream, uint64_t index, cnk_wal_place *ret_place) {
    const cnk_wal_extent *x = cnk_wal_extents_at(&stream->extents, index);
    if (!x) return CHRONIK_ENOTFOUND;
    place_of(stream, x, ret_place);
    return 0;
}

int cnk_wal_find_offset(const cnk_wal_stream *stream, int64_t offset, cnk_wal_place *ret_place) {
    const cnk_wal_extents *x = &stream->extents;
    if (offset < stream->now.released_offset) return CHRONIK_ENOTFOUND; /* older than what is here: look elsewhere */
    size_t low = 0, high = x->count; /* the first entry that ends past the offset; ends never decrease */
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        const cnk_wal_entry *e = &cnk_wal_extents_nth(x, mid)->row.e;
        if (e->base_offset + e->count > offset)
            high = mid;
        else
            low = mid + 1;
    }
    while (low < x->count && cnk_wal_extents_nth(x, low)->row.e.kind != CNK_ENTRY_DATA) low++;
    if (low == x->count) return CHRONIK_ENOTFOUND;
    place_of(stream, cnk_wal_extents_nth(x, low), ret_place);
    return 0;
}

int cnk_wal_find_timestamp(const cnk_wal_stream *stream, int64_t offset, int64_t timestamp, cnk_wal_place *ret_place) {
    const cnk_wal_extents *x = &stream->extents;
    for (size_t n = 0; n < x->count; n++) {
        const cnk_wal_extent *e = cnk_wal_extents_nth(x, n);
        if (e->row.e.kind != CNK_ENTRY_DATA || e->row.e.max_timestamp < timestamp) continue;
        if (e->row.e.base_offset + e->row.e.count <= offset) continue;
        place_of(stream, e, ret_place);
        return 0;
    }
    return CHRONIK_ENOTFOUND;
}

int cnk_wal_find_newest(const cnk_wal_stream *stream, int64_t offset, int64_t end, cnk_wal_place *ret_place) {
    const cnk_wal_extents *x = &stream->extents;
    const cnk_wal_extent *newest = NULL;
    for (size_t n = 0; n < x->count; n++) {
        const cnk_wal_extent *e = cnk_wal_extents_nth(x, n);
        if (e->row.e.kind != CNK_ENTRY_DATA || e->row.e.base_offset + e->row.e.count <= offset ||
            e->row.e.base_offset >= end)
            continue;
        if (!newest || e->row.e.max_timestamp > newest->row.e.max_timestamp) newest = e;
    }
    if (!newest) return CHRONIK_ENOTFOUND;
    place_of(stream, newest, ret_place);
    return 0;
}

/* ---- walking through a file ------------------------------------------------------------------------------------- */

/* Rows may have gone since, at the front or at the end. */
static size_t walk_row(const cnk_wal_extents *x, const cnk_wal_walk *it) {
    if (it->row == 0) return 0;
    if (it->row <= x->count && cnk_wal_extents_nth(x, it->row - 1)->row.e.index == it->index) return it->row;
    size_t low = 0, high = x->count; /* the first row behind it */
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (cnk_wal_extents_nth(x, mid)->row.e.index > it->index)
            high = mid;
        else
            low = mid + 1;
    }
    return low;
}

bool cnk_wal_walk_file(cnk_wal_port *port, uint32_t file_seq, cnk_wal_walk *it, cnk_wal_stream **ret_stream,
                       cnk_wal_place *ret_place) {
    cnk_list *node = it->stream ? it->stream : port->streams.next;
    port->walk = it;
    port->walked_file = 0;
    for (; node != &port->streams; node = node->next, it->row = 0) {
        cnk_wal_stream *s = CNK_CONTAINER(node, cnk_wal_stream, link);
        it->stream = node;
        it->row = walk_row(&s->extents, it);
        while (it->row < s->extents.count) {
            const cnk_wal_extent *x = cnk_wal_extents_nth(&s->extents, it->row++);
            it->index = x->row.e.index;
            if (x->row.e.index > s->commit_index) break;
            if (!x->file || (uint32_t)x->file->number != file_seq) continue;
            place_of(s, x, ret_place);
            *ret_stream = s;
            return true;
        }
        s->walked_commit = s->commit_index;
        s->walked_last = s->now.last_index;
    }
    it->stream = node;
    port->walk = NULL;
    port->walked_file = file_seq;
    return false;
}

void cnk_wal_walk_end(cnk_wal_port *port) { port->walk = NULL; }

void cnk_wal_walk_leave(cnk_wal_port *port, const cnk_wal_stream *s) {
    cnk_wal_walk *it = port->walk;
    if (!it || it->stream != &s->link) return;
    it->stream = s->link.next;
    it->row = 0;
}
