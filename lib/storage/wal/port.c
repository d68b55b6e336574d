/* A port's blocks: the port's thread builds them, the writer takes them.
 *
 * While one commit is under way, the next block fills. Once the writer is ready, it takes that block as it is. So
 * group commit needs no message between the threads.
 *
 * The port's thread owns everything here except `locked`: the block that is being filled, the queues to and from the
 * writer, and the counters beside them. */
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

/* ---- blocks ----------------------------------------------------------------------------------------------------- */

static size_t block_len(size_t used, size_t rows) {
    return cnk_wal_align_up(((used + 7) & ~(size_t)7) + rows * CNK_WAL_ROW_BYTES);
}

void cnk_wal_block_free(cnk_wal_block *b) {
    cnk_free(b->rows);
    cnk_free(b->releases);
    cnk_free(b);
}

static cnk_wal_block *block_new(cnk_wal_port *port, cnk_wal_slab *slab) {
    cnk_wal_block *b = port->free_blocks;
    if (b) {
        port->free_blocks = b->next;
        port->free_blocks_count--;
    } else {
        b = cnk_calloc(1, sizeof *b);
        if (!b) return NULL;
    }
    b->port = port;
    b->slab = slab;
    b->data = slab->data + slab->used;
    b->used = CNK_WAL_BLOCK_HEADER;
    b->len = b->rows_count = b->releases_count = 0;
    b->payload_bytes = b->lsn = b->file_pos = 0;
    b->file = NULL;
    b->failed = false;
    b->next = NULL;
    return b;
}

/* Gives a block back; its slab stays in the cache. */
void cnk_wal_block_done(cnk_wal_port *port, cnk_wal_block *b) {
    b->slab->in_flight--;
    cnk_wal_slab_release(b->slab);
    if (port->free_blocks_count < 8 && b->rows_capacity <= 4096) {
        b->next = port->free_blocks;
        port->free_blocks = b;
        port->free_blocks_count++;
    } else {
        cnk_wal_block_free(b);
    }
}

static void queue_push(cnk_wal_block_queue *q, cnk_wal_block *b) {
    b->next = NULL;
    if (q->last)
        q->last->next = b;
    else
        q->first = b;
    q->last = b;
}

/* Puts the row table behind the payloads. The header is the writer's. */
static void block_seal(cnk_wal_block *b) {
    size_t table = (b->used + 7) & ~(size_t)7;
    b->len = block_len(b->used, b->rows_count);
    memset(b->data, 0, CNK_WAL_BLOCK_HEADER);
    memset(b->data + b->used, 0, table - b->used);
    for (size_t n = 0; n < b->rows_count; n++)
        cnk_wal_row_put(b->data + table + n * CNK_WAL_ROW_BYTES, &b->rows[n].row);
    size_t end = table + b->rows_count * CNK_WAL_ROW_BYTES;
    memset(b->data + end, 0, b->len - end);
    b->slab->used = (size_t)(b->data - b->slab->data) + b->len;
}

bool cnk_wal_port_peek(const cnk_wal_port *port, size_t *ret_len, size_t *ret_rows) {
    const cnk_wal_block *b = port->locked.sealed.first ? port->locked.sealed.first : port->locked.open;
    if (!b || b->rows_count == 0) return false;
    *ret_len = b->len ? b->len : block_len(b->used, b->rows_count);
    *ret_rows = b->rows_count;
    return true;
}

cnk_wal_block *cnk_wal_port_take(cnk_wal_port *port) {
    cnk_wal_block *b = port->locked.sealed.first;
    if (b) {
        port->locked.sealed.first = b->next;
        if (!b->next) port->locked.sealed.last = NULL;
    } else {
        b = port->locked.open;
        port->locked.open = NULL;
        block_seal(b);
    }
    b->next = NULL;
    port->locked.pending_bytes -= b->payload_bytes;
    b->lsn = atomic_fetch_add_explicit(&port->wal->next_lsn, 1, memory_order_relaxed);
    if (port->locked.blocks_in_flight++ == 0) port->locked.first_lsn_in_flight = b->lsn;
    return b;
}

void cnk_wal_pending(const cnk_wal *wal, size_t *ret_rows, uint64_t *ret_bytes) {
    *ret_rows = 0;
    *ret_bytes = 0;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        cnk_wal_port *port = wal->locked.ports[n];
        pthread_mutex_lock(&port->mutex);
        for (const cnk_wal_block *b = port->locked.sealed.first; b; b = b->next) *ret_rows += b->rows_count;
        if (port->locked.open) *ret_rows += port->locked.open->rows_count;
        *ret_bytes += port->locked.pending_bytes;
        pthread_mutex_unlock(&port->mutex);
    }
}

uint64_t cnk_wal_first_untold(const cnk_wal *wal, bool *ret_cuts) {
    uint64_t lsn = UINT64_MAX;
    *ret_cuts = false;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        cnk_wal_port *p = wal->locked.ports[n];
        pthread_mutex_lock(&p->mutex);
        if (p->locked.blocks_in_flight && p->locked.first_lsn_in_flight < lsn) lsn = p->locked.first_lsn_in_flight;
        *ret_cuts |= p->locked.cuts_pending > 0;
        pthread_mutex_unlock(&p->mutex);
    }
    return lsn;
}

/* ---- appending -------------------------------------------------------------------------------------------------- */

/* The open block, with room for one more row and its payload; the caller holds the mutex. */
static int block_open(cnk_wal_port *port, size_t payload_len) {
    size_t limit = port->wal->block_bytes_max;
    cnk_wal_block *b = port->locked.open;
    if (b) {
        size_t len = block_len(b->used + payload_len, b->rows_count + 1);
        size_t left = b->slab->size - (size_t)(b->data - b->slab->data);
        if (len <= limit && len <= left) return 0;
        block_seal(b);
        queue_push(&port->locked.sealed, b);
        port->locked.open = NULL;
    }
    size_t len = block_len(CNK_WAL_BLOCK_HEADER + payload_len, 1);
    cnk_wal_slab *slab = port->slab_count ? cnk_wal_slab_nth(port, port->slab_first + port->slab_count - 1) : NULL;
    if (!slab || slab->size - slab->used < len || slab->size - slab->used < 4 * CNK_WAL_ALIGN) {
        slab = cnk_wal_slab_new(port, len > CNK_WAL_SLAB_BYTES ? len : CNK_WAL_SLAB_BYTES);
        if (!slab) return CHRONIK_ENOMEM;
        cnk_wal_slabs_evict(port);
    }
    b = block_new(port, slab);
    if (!b) return CHRONIK_ENOMEM;
    slab->refs++;
    slab->in_flight++;
    port->locked.open = b;
    return 0;
}

static int block_reserve(cnk_wal_block *b, size_t releases_count) {
    if (cnk_array_reserve((void **)&b->rows, &b->rows_capacity, b->rows_count + 1, sizeof *b->rows))
        return CHRONIK_ENOMEM;
    if (releases_count == 0) return 0;
    return cnk_array_reserve((void **)&b->releases, &b->releases_capacity, b->releases_count + releases_count,
                             sizeof *b->releases);
}

/* To where the next row's payload goes, which nobody looks at before there is a row. One pass copies and checks. */
static int payload_copy(const cnk_wal_block *b, const cnk_wal_payload *payload, uint32_t len) {
    uint8_t *to = b->data + b->used;
    uint32_t crc = 0;
    for (int n = 0; n < payload->iov_count; n++) {
        crc = cnk_crc32c_copy(crc, to, payload->iov[n].iov_base, payload->iov[n].iov_len);
        to += payload->iov[n].iov_len;
    }
    CNK_ASSERT(to == b->data + b->used + len);
    return len > 0 && crc != payload->crc ? CHRONIK_ECORRUPTMESSAGE : 0;
}

/* Whether data of this size may come in now; moved entries and streams with priority have more room. */
static int admit(cnk_wal_port *port, const cnk_wal_stream *stream, uint64_t bytes, bool move) {
    cnk_wal *wal = port->wal;
    int64_t more = move ? atomic_load_explicit(&wal->moves_room, memory_order_relaxed) : 0;
    if (!move && stream && stream->priority) more = atomic_load_explicit(&wal->priority_room, memory_order_relaxed);
    int code = 0;
    if (port->locked.unsynced_bytes > 0 && port->locked.unsynced_bytes + bytes > wal->options.unsynced_bytes_max) {
        code = CHRONIK_EAGAIN;
        port->locked.refused_memory += !move;
    } else if (atomic_fetch_sub_explicit(&wal->room, (int64_t)bytes, memory_order_relaxed) < (int64_t)bytes - more) {
        atomic_fetch_add_explicit(&wal->room, (int64_t)bytes, memory_order_relaxed);
        code = cnk_wal_space_refusal(wal, bytes);
        port->locked.refused_room += !move;
    }
    if (code && !move) port->blocked = true;
    return code;
}

void cnk_wal_stream_prioritize(cnk_wal_stream *stream) { stream->priority = cnk_wal_is_of_node(stream->wal); }
bool cnk_wal_stream_has_priority(const cnk_wal_stream *stream) { return stream->priority; }

static int ask_room(cnk_wal_port *port, const cnk_wal_stream *stream, uint64_t bytes) {
    pthread_mutex_lock(&port->mutex);
    const uint64_t refused = port->locked.refused_room;
    const int code = admit(port, stream, bytes, false);
    if (stream && stream->priority && port->locked.refused_room > refused) cnk_wal_space_want_headroom(port->wal);
    if (code == 0) atomic_fetch_add_explicit(&port->wal->room, (int64_t)bytes, memory_order_relaxed);
    pthread_mutex_unlock(&port->mutex);
    if (code) cnk_wal_space_want_room(port->wal, bytes);
    return code;
}

int cnk_wal_port_room(cnk_wal_port *port, uint64_t bytes) { return ask_room(port, NULL, bytes); }
int cnk_wal_stream_room(cnk_wal_stream *stream, uint64_t bytes) { return ask_room(stream->port, stream, bytes); }

/* Then the log must make room, or find the disk full, although it has refused nothing yet. */
static bool takes_headroom(const cnk_wal_stream *s) {
    return s->priority && atomic_load(&s->wal->room) < 0 && !cnk_wal_is_full(s->wal);
}

/* An entry with a block of its own may leave the rest of a file unused: it pays for that, too. */
uint64_t cnk_wal_entry_charge(const cnk_wal *wal, uint64_t len) {
    return len * (len > wal->block_bytes_max ? 2 : 1) + CNK_WAL_ROW_BYTES;
}

int cnk_wal_port_append_row(cnk_wal_port *port, cnk_wal_stream *stream, cnk_wal_row *row,
                            const cnk_wal_payload *payload, const cnk_wal_release *releases, size_t releases_count,
                            uint32_t *ret_slab_seq, uint32_t *ret_slab_pos) {
    bool move = row->frame == CNK_FRAME_REWRITE;
    uint32_t len = row->e.len;
    bool entry = row->frame == CNK_FRAME_ENTRY;
    /* Long ones of other kinds would use up the reserve. */
    bool data = move || (entry && (row->e.kind == CNK_ENTRY_DATA || len > port->wal->reserve_bytes / 8));
    uint64_t charge = cnk_wal_entry_charge(port->wal, len);
    int code = 0;
    pthread_mutex_lock(&port->mutex);
    if (data) code = admit(port, stream, charge, move);
    if (code) goto out;
    code = block_open(port, len);
    if (code == 0) code = block_reserve(port->locked.open, releases_count);
    if (code == 0 && payload) code = payload_copy(port->locked.open, payload, len);
    if (code) {
        if (data) atomic_fetch_add_explicit(&port->wal->room, (int64_t)charge, memory_order_relaxed);
        goto out;
    }
    cnk_wal_block *b = port->locked.open;
    row->pos = (uint32_t)b->used;
    b->used += len;
    b->payload_bytes += charge;
    b->rows[b->rows_count++] = (cnk_wal_block_row){*row, stream};
    if (releases_count) memcpy(b->releases + b->releases_count, releases, releases_count * sizeof *releases);
    b->releases_count += releases_count;
    port->locked.unsynced_bytes += charge;
    port->locked.pending_bytes += charge;
    *ret_slab_seq = b->slab->seq;
    *ret_slab_pos = (uint32_t)((size_t)(b->data - b->slab->data) + row->pos);
    if (stream) {
        stream->rows_in_flight++;
        port->rows_appended++;
    }
    if (cnk_wal_cuts(row->frame)) port->locked.cuts_pending++;
out:
    pthread_mutex_unlock(&port->mutex);
    bool refused = data && (code == CHRONIK_EAGAIN || code == CHRONIK_ENOSPC);
    if (refused && move)
        cnk_wal_space_want_move(port->wal, charge);
    else if (refused || (data && stream && takes_headroom(stream)))
        cnk_wal_space_want_room(port->wal, charge);
    else if (code == 0 && *ret_slab_pos >= CNK_WAL_SLAB_AHEAD_BYTES && !port->pool && !port->ahead.slab)
        cnk_wal_slab_ahead(port);
    return code;
}

uint64_t cnk_wal_port_appended(const cnk_wal_port *port) { return port->rows_appended; }
uint64_t cnk_wal_port_durable(const cnk_wal_port *port) { return atomic_load(&port->rows_durable); }
