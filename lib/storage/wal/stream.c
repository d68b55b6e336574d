/* A stream: its state, and the calls that change it. Owned by the port's thread.
 *
 * `now` is the state after all appended rows, `durable` the state after all rows that were reported durable. Rows
 * change both through cnk_wal_state_apply alone. Recovery uses it too, so the state after a crash is the state that
 * was reported. Releasing entries writes no row, and changes both directly. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

static uint64_t data_bytes_of(const cnk_wal_entry *e) { return e->kind == CNK_ENTRY_DATA ? e->len : 0; }

/* ---- state ------------------------------------------------------------------------------------------------------ */

cnk_wal_stream *cnk_wal_stream_make(cnk_wal *wal, uint64_t id) {
    cnk_wal_stream *s = cnk_calloc(1, sizeof *s);
    if (!s) return NULL;
    s->wal = wal;
    s->now.id = id;
    s->now.first_index = 1;
    s->durable = s->now;
    return s;
}

void cnk_wal_stream_destroy(cnk_wal_stream *s) {
    if (!s) return;
    cnk_list_remove(&s->link);
    cnk_list_remove(&s->noted_link);
    cnk_free(s->extents.items);
    cnk_free(s->blob);
    cnk_free(s);
}

const cnk_wal_state *cnk_wal_stream_state(const cnk_wal_stream *stream) {
    cnk_wal_stream *s = (cnk_wal_stream *)(uintptr_t)stream;
    uint64_t index = s->durable.last_index < s->now.last_index ? s->durable.last_index : s->now.last_index;
    s->now.durable_index = s->cuts_in_flight && s->cut_index < index ? s->cut_index : index;
    return &s->now;
}

void *cnk_wal_stream_owner(const cnk_wal_stream *stream) { return stream->owner; }

uint64_t cnk_wal_stream_data_bytes(const cnk_wal_stream *stream) { return stream->data_bytes; }

void cnk_wal_stream_blob(const cnk_wal_stream *stream, const uint8_t **ret_data, size_t *ret_len,
                         uint64_t *ret_applied_index) {
    *ret_data = stream->blob;
    *ret_len = stream->blob_len;
    *ret_applied_index = stream->blob_applied;
}

void cnk_wal_stream_blob_forget(cnk_wal_stream *stream) {
    cnk_free(stream->blob);
    stream->blob = NULL;
    stream->blob_len = 0;
}

void cnk_wal_stream_blob_keep(cnk_wal_stream *stream, cnk_writer *bytes, uint64_t applied_index) {
    cnk_free(stream->blob);
    stream->blob = bytes->data;
    stream->blob_len = bytes->len;
    stream->blob_applied = applied_index;
}

void cnk_wal_stream_disown(cnk_wal_stream *stream) { stream->owner = NULL; }

void cnk_wal_stream_commit_set(cnk_wal_stream *stream, uint64_t commit_index) {
    if (commit_index <= stream->commit_index) return;
    stream->commit_index = commit_index;
    cnk_wal_stream_changed(stream);
    if (stream->port) cnk_wal_synced_commit_moved(stream->port);
}

uint64_t cnk_wal_stream_committed_once(const cnk_wal_stream *stream) { return stream->committed_once; }

void cnk_wal_stream_attach(cnk_wal_port *port, cnk_wal_stream *stream, void *owner) {
    CNK_ASSERT(!stream->port);
    stream->port = port;
    stream->owner = owner;
    stream->data_bytes = 0; /* from now on the calls that change the index count */
    for (size_t n = 0; n < stream->extents.count; n++)
        stream->data_bytes += data_bytes_of(&cnk_wal_extents_nth(&stream->extents, n)->row.e);
    cnk_list_push_back(&port->streams, &stream->link);
    cnk_wal *wal = port->wal; /* it is the port's from now on */
    pthread_mutex_lock(&wal->mutex);
    CNK_ASSERT(wal->recovered.streams[stream->recovered_at] == stream);
    wal->recovered.streams[stream->recovered_at] = NULL;
    const bool last = --wal->locked.recovered_left == 0;
    if (last) cnk_wal_port_post_wake(wal->locked.ports[0]); /* now checkpoints are whole */
    pthread_mutex_unlock(&wal->mutex);
    if (last) cnk_wal_recovered_done(wal);
}

/* ---- appending -------------------------------------------------------------------------------------------------- */

/* Whether a row may be built at all; room for data is the port's question. */
static int may_append(const cnk_wal_stream *s) {
    const cnk_wal *wal = s->wal;
    if (!s->port) return CHRONIK_EINVAL;
    if (atomic_load_explicit(&wal->fenced, memory_order_acquire)) return CHRONIK_EFENCED;
    if (atomic_load_explicit(&wal->shutdown, memory_order_relaxed)) return CHRONIK_ESHUTDOWN;
    if (s->now.damaged) return CHRONIK_ECORRUPT;
    return 0;
}

static int append_row(cnk_wal_stream *s, cnk_wal_row *row, const cnk_wal_release *releases, size_t count) {
    uint32_t seq, pos;
    int code = cnk_wal_port_append_row(s->port, s, row, NULL, releases, count, &seq, &pos);
    if (code == 0) cnk_wal_state_apply(&s->now, row);
    return code;
}

static cnk_wal_row row_of(const cnk_wal_stream *s, uint8_t frame, uint64_t index, uint32_t term, int64_t offset) {
    return (cnk_wal_row){.stream = s->now.id,
                         .frame = frame,
                         .flags = 0x80,
                         .e = {.index = index, .term = term, .base_offset = offset, .max_timestamp = -1}};
}

static int append_state_row(cnk_wal_stream *s, uint8_t frame, uint64_t index, uint32_t term, int64_t offset) {
    cnk_wal_row row = row_of(s, frame, index, term, offset);
    return append_row(s, &row, NULL, 0);
}

int cnk_wal_append(cnk_wal_stream *stream, const cnk_wal_entry *entry, const cnk_wal_payload *payload) {
    int code = may_append(stream);
    if (code) return code;
    const cnk_wal_state *now = &stream->now;
    if (entry->index != now->last_index + 1 || entry->term < now->last_term || entry->base_offset != now->next_offset)
        return CHRONIK_EINVAL;
    if (entry->len > CNK_WAL_PAYLOAD_MAX) return CHRONIK_ETOOLARGE;
    code = cnk_wal_extents_reserve(&stream->extents);
    if (code) return code;
    cnk_wal_extent x = {.row = {.stream = now->id, .e = *entry, .frame = CNK_FRAME_ENTRY, .flags = 0x80}};
    x.row.crc = payload && entry->len ? payload->crc : 0;
    code = cnk_wal_port_append_row(stream->port, stream, &x.row, payload, NULL, 0, &x.slab_seq, &x.slab_pos);
    if (code) return code;
    cnk_wal_extents_push(&stream->extents, &x);
    stream->data_bytes += data_bytes_of(entry);
    cnk_wal_state_apply(&stream->now, &x.row);
    return 0;
}

bool cnk_wal_id_is_used(cnk_wal *wal, uint64_t id) {
    pthread_mutex_lock(&wal->mutex);
    const bool used = cnk_map_get(&wal->locked.used_ids, id) != NULL;
    pthread_mutex_unlock(&wal->mutex);
    return used;
}

int cnk_wal_stream_new(cnk_wal_port *port, uint64_t id, void *owner, cnk_wal_stream **ret_stream) {
    cnk_wal *wal = port->wal;
    cnk_wal_stream *s = cnk_wal_stream_make(wal, id);
    if (!s) return CHRONIK_ENOMEM;
    s->port = port;
    s->owner = owner;
    int code = may_append(s);
    if (code == 0) {
        pthread_mutex_lock(&wal->mutex);
        code = cnk_map_get(&wal->locked.used_ids, id) ? CHRONIK_EEXIST : cnk_map_put(&wal->locked.used_ids, id, wal);
        pthread_mutex_unlock(&wal->mutex);
    }
    if (code == 0) {
        code = append_state_row(s, CNK_FRAME_INIT, 0, 0, 0);
        if (code) {
            pthread_mutex_lock(&wal->mutex);
            cnk_map_remove(&wal->locked.used_ids, id);
            pthread_mutex_unlock(&wal->mutex);
        }
    }
    if (code) {
        cnk_wal_stream_destroy(s);
        return code;
    }
    cnk_list_push_back(&port->streams, &s->link);
    *ret_stream = s;
    return 0;
}

/* Gathers, per file, how many of the extents [from, to) are in it. */
static int releases_of(const cnk_wal_extents *x, size_t from, size_t to, cnk_wal_release **ret, size_t *ret_count) {
    cnk_wal_release *list = NULL;
    size_t count = 0, capacity = 0;
    for (size_t n = from; n < to; n++) {
        cnk_wal_file *file = cnk_wal_extents_nth(x, n)->file;
        if (!file) continue;
        if (count == 0 || list[count - 1].file != file) {
            if (cnk_array_reserve((void **)&list, &capacity, count + 1, sizeof *list)) {
                cnk_free(list);
                return CHRONIK_ENOMEM;
            }
            list[count++] = (cnk_wal_release){file, 0};
        }
        list[count - 1].entries++;
    }
    *ret = list;
    *ret_count = count;
    return 0;
}

/* Takes extents off the front or the back of the index, once the row that says so is in a block. */
static void extents_cut(cnk_wal_stream *s, size_t from, size_t to) {
    cnk_wal_extents *x = &s->extents;
    for (size_t n = from; n < to; n++) s->data_bytes -= data_bytes_of(&cnk_wal_extents_nth(x, n)->row.e);
    if (from == 0) {
        x->head = x->capacity ? (x->head + to) & (x->capacity - 1) : 0;
        x->count -= to;
    } else {
        CNK_ASSERT(to == x->count);
        x->count = from;
    }
}

static int cut_with(cnk_wal_stream *s, cnk_wal_row *row, size_t from, size_t to) {
    cnk_wal_release *list = NULL;
    size_t count = 0;
    int code = releases_of(&s->extents, from, to, &list, &count);
    if (code == 0) code = append_row(s, row, list, count);
    if (code == 0) {
        if (row->frame == CNK_FRAME_DROP) cnk_wal_deleted_note(s, UINT64_MAX);
        extents_cut(s, from, to);
        if (s->cuts_in_flight++ == 0 || row->e.index < s->cut_index) s->cut_index = row->e.index;
    }
    cnk_free(list);
    return code;
}

static int change_and_cut(cnk_wal_stream *s, uint8_t frame, uint64_t index, uint32_t term, int64_t offset, size_t from,
                          size_t to) {
    cnk_wal_row row = row_of(s, frame, index, term, offset);
    return cut_with(s, &row, from, to);
}

int cnk_wal_stream_drop(cnk_wal_stream *stream) {
    stream->now.damaged = false; /* a damaged stream can still be deleted */
    int code = may_append(stream);
    if (code) return code;
    cnk_wal_port *port = stream->port;
    code = cnk_array_reserve((void **)&port->gone, &port->gone_capacity, port->gone_count + port->dropping + 1,
                             sizeof *port->gone);
    if (code == 0) code = change_and_cut(stream, CNK_FRAME_DROP, 0, 0, 0, 0, stream->extents.count);
    if (code) return code;
    port->dropping++;
    stream->dropped = true; /* freed by the completion of its last row */
    return 0;
}

int cnk_wal_vote(cnk_wal_stream *stream, uint32_t term, uint64_t voted_for) {
    int code = may_append(stream);
    if (code) return code;
    if (term < stream->now.term || (term == stream->now.term && stream->now.voted_for != 0)) return CHRONIK_EINVAL;
    return append_state_row(stream, CNK_FRAME_VOTE, voted_for, term, 0);
}

int cnk_wal_truncate(cnk_wal_stream *stream, uint64_t last_index_kept) {
    int code = may_append(stream);
    if (code) return code;
    const cnk_wal_state *now = &stream->now;
    if (last_index_kept >= now->last_index) return last_index_kept == now->last_index ? 0 : CHRONIK_EINVAL;
    if (last_index_kept < stream->commit_index || last_index_kept < now->released_index) return CHRONIK_EINVAL;
    uint32_t term = now->released_term;
    int64_t offset = now->released_offset;
    size_t keep = 0;
    if (last_index_kept > now->released_index) {
        const cnk_wal_extent *x = cnk_wal_extents_at(&stream->extents, last_index_kept);
        CNK_ASSERT(x);
        term = x->row.e.term;
        offset = x->row.e.base_offset + x->row.e.count;
        keep = (size_t)(last_index_kept - stream->extents.items[stream->extents.head].row.e.index) + 1;
    }
    size_t count = stream->extents.count;
    code = change_and_cut(stream, CNK_FRAME_TRUNCATE, last_index_kept, term, offset, keep, count);
    if (code == 0 && stream->committed_once > last_index_kept) stream->committed_once = last_index_kept;
    return code;
}

int cnk_wal_trim(cnk_wal_stream *stream, uint64_t first_index, int64_t start_offset) {
    int code = may_append(stream);
    if (code) return code;
    if (first_index > stream->commit_index + 1 || start_offset > stream->now.next_offset) return CHRONIK_EINVAL;
    code = append_state_row(stream, CNK_FRAME_TRIM, first_index, 0, start_offset);
    if (code) return code;
    /* The index keeps the entries until the trim is durable: see row_durable() in events.c. */
    return 0;
}

int cnk_wal_reset(cnk_wal_stream *stream, const cnk_wal_origin *o) {
    int code = may_append(stream);
    if (code) return code;
    cnk_wal_row row = row_of(stream, CNK_FRAME_RESET, o->last_index, o->last_term, o->next_offset);
    if (o->first_index > 0) {
        cnk_store_le64(row.e.aux, o->first_index);
        cnk_store_le64(row.e.aux + 8, (uint64_t)o->start_offset);
    }
    return cut_with(stream, &row, 0, stream->extents.count);
}

int cnk_wal_stream_new_from(cnk_wal_port *port, uint64_t id, void *owner, const cnk_wal_origin *origin,
                            cnk_wal_stream **ret_stream) {
    int code = cnk_wal_stream_new(port, id, owner, ret_stream);
    if (code) return code;
    if (origin->term > 0) code = cnk_wal_vote(*ret_stream, origin->term, origin->voted_for);
    if (code == 0) code = cnk_wal_reset(*ret_stream, origin);
    if (code) (void)cnk_wal_stream_drop(*ret_stream);
    return code;
}

void cnk_wal_stream_release(cnk_wal_stream *stream, uint64_t index) {
    cnk_wal_extents *x = &stream->extents;
    size_t cut = 0;
    while (cut < x->count) {
        const cnk_wal_extent *e = cnk_wal_extents_nth(x, cut);
        if (e->row.e.index > index || !e->file) break;
        cnk_wal_file_leave(e->file, 1);
        cut++;
        stream->now.released_index = stream->durable.released_index = e->row.e.index;
        stream->now.released_term = stream->durable.released_term = e->row.e.term;
        stream->now.released_offset = stream->durable.released_offset = e->row.e.base_offset + e->row.e.count;
    }
    extents_cut(stream, 0, cut);
    if (cut > 0) cnk_wal_stream_changed(stream);
}

void cnk_wal_stream_release_to(cnk_wal_stream *stream, uint64_t index, int64_t end_offset) {
    const cnk_wal_extents *x = &stream->extents;
    cnk_wal_stream_release(stream, index);
    int64_t next = x->count > 0 ? cnk_wal_extents_nth(x, 0)->row.e.base_offset : stream->now.next_offset;
    if (stream->now.released_index != index || stream->now.released_offset >= end_offset || end_offset > next) return;
    stream->now.released_offset = stream->durable.released_offset = end_offset;
    cnk_wal_stream_changed(stream);
}
