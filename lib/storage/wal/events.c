/* The events of a port: its blocks are durable or have failed, or the writer or the background job has woken it.
 * Calls the port's owner. Also opens and closes ports. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

/* ---- what an owner is told -------------------------------------------------------------------------------------- */

/* The row that drops the stream is durable: nothing speaks of it any more. */
static void stream_gone(cnk_wal_port *port, cnk_wal_stream *s) {
    CNK_ASSERT(port->gone_count < port->gone_capacity && port->dropping > 0);
    port->gone[port->gone_count++] = s->now.id;
    port->dropping--;
    cnk_wal_rewrite_forget(port, s);
    cnk_wal_walk_leave(port, s);
    cnk_wal_stream_destroy(s);
}

static void tell_durable(cnk_wal_port *port, cnk_wal_stream *touched) {
    bool any = touched != NULL;
    while (touched) {
        cnk_wal_stream *s = touched;
        touched = s->touched_next;
        s->touched = false;
        if (!s->dropped)
            port->events.durable(port->arg, s, cnk_wal_stream_state(s)->durable_index);
        else if (s->rows_in_flight == 0)
            stream_gone(port, s);
    }
    if (any) port->events.durable_end(port->arg);
}

static void tell_writable(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    if (atomic_load(&wal->fenced)) return;
    if (!port->blocked) {
        if (cnk_wal_is_full(wal)) port->events.writable(port->arg); /* a commit may wait for space, and nobody else */
        return;
    }
    if (!cnk_wal_space_retry_pays(wal)) return;
    pthread_mutex_lock(&port->mutex);
    bool below = port->locked.unsynced_bytes * 2 <= wal->options.unsynced_bytes_max;
    pthread_mutex_unlock(&port->mutex);
    if (!below) return;
    port->blocked = false;
    port->events.writable(port->arg);
}

/* The owner may free a drained port, and its loop may go on. Both messages end in tell_drained. wal->mutex held. */
static bool has_mail(cnk_wal_port *port) {
    pthread_mutex_lock(&port->mutex);
    const bool posted = port->wake_posted || port->locked.done_posted;
    pthread_mutex_unlock(&port->mutex);
    return posted;
}

static void tell_drained(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    if (!port->draining || port->rewrite.done || port->ahead.slab) return; /* their ends kick */
    pthread_mutex_lock(&port->mutex);
    size_t len, rows;
    bool busy = cnk_wal_port_peek(port, &len, &rows) || port->locked.blocks_in_flight > 0;
    pthread_mutex_unlock(&port->mutex);
    pthread_mutex_lock(&wal->mutex);
    bool stuck = atomic_load(&wal->fenced) || cnk_wal_writer_wanted_bytes(wal) > 0 ||
                 cnk_wal_space_state_of(wal) == SPACE_ABANDONED;
    if (!stuck) cnk_wal_writer_drain(wal, busy);
    cnk_wal_used_advance(wal, 0);
    busy = (!stuck && (busy || cnk_wal_checkpoint_state_of(wal) != CHECKPOINT_IDLE)) || !cnk_wal_writer_is_idle(wal) ||
           !cnk_wal_background_is_idle(wal) || has_mail(port);
    int code = atomic_load(&wal->fenced) ? CHRONIK_EFENCED : stuck ? CHRONIK_ENOSPC : 0;
    port->is_drained = !busy;
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);
    if (busy) return;
    port->draining = false;
    port->drained(port->drained_arg, code);
}

/* ---- blocks come back ------------------------------------------------------------------------------------------- */

/* An entry is durable: its place becomes known, unless a truncation took it out of the index meanwhile. */
static void entry_durable(const cnk_wal_block *b, const cnk_wal_block_row *r) {
    cnk_wal_extent *x = cnk_wal_extents_at(&r->stream->extents, r->row.e.index);
    uint32_t slab_pos = (uint32_t)((size_t)(b->data - b->slab->data) + r->row.pos);
    if (!x || x->slab_seq != b->slab->seq || x->slab_pos != slab_pos) return;
    cnk_wal_file *old = x->file; /* REWRITE */
    x->file = b->file;
    x->moving = false;
    x->file_pos = (uint32_t)(b->file_pos + r->row.pos);
    atomic_fetch_add_explicit(&b->file->live, 1, memory_order_relaxed);
    if (old) cnk_wal_file_leave(old, 1);
}

static void row_durable(const cnk_wal_block *b, const cnk_wal_block_row *r, cnk_wal_stream **touched) {
    cnk_wal_stream *s = r->stream;
    if (s) cnk_wal_stream_changed(s);
    if (s) atomic_fetch_add_explicit(&b->port->rows_durable, 1, memory_order_release);
    if (!s) {
        CNK_ASSERT(r->row.frame == CNK_FRAME_CHECKPOINT);
        cnk_wal_checkpoint_durable(b->port->wal);
        return;
    }
    cnk_wal_state_apply(&s->durable, &r->row);
    s->rows_durable++;
    if (r->row.frame == CNK_FRAME_INIT) s->exists = true;
    if (r->row.frame == CNK_FRAME_TRUNCATE || r->row.frame == CNK_FRAME_RESET) s->cuts_in_flight--;
    if (r->row.frame == CNK_FRAME_ENTRY || r->row.frame == CNK_FRAME_REWRITE) entry_durable(b, r);
    if (r->row.frame == CNK_FRAME_TRIM || r->row.frame == CNK_FRAME_DROP) cnk_wal_space_deletion_durable(s->wal);
    if (r->row.frame == CNK_FRAME_TRIM && s->durable.first_index > 0) {
        cnk_wal_deleted_note(s, s->durable.first_index - 1);
        cnk_wal_stream_release(s, s->durable.first_index - 1);
    }
    if (!s->touched) {
        s->touched = true;
        s->touched_next = *touched;
        *touched = s;
    }
}

static void block_complete(cnk_wal_port *port, cnk_wal_block *b, cnk_wal_stream **touched) {
    uint32_t done = 0;
    for (size_t n = 0; n < b->rows_count; n++) {
        const cnk_wal_block_row *r = &b->rows[n];
        done += cnk_wal_cuts(r->row.frame);
        if (!b->failed) row_durable(b, r, touched);
        if (r->stream) r->stream->rows_in_flight--;
    }
    for (size_t n = 0; n < b->releases_count && !b->failed; n++)
        cnk_wal_file_leave(b->releases[n].file, b->releases[n].entries);
    pthread_mutex_lock(&port->mutex);
    CNK_ASSERT(port->locked.blocks_in_flight > 0 && port->locked.first_lsn_in_flight <= b->lsn);
    CNK_ASSERT(port->locked.unsynced_bytes >= b->payload_bytes && port->locked.cuts_pending >= done);
    port->locked.unsynced_bytes -= b->payload_bytes;
    port->locked.blocks_in_flight--;
    port->locked.cuts_pending -= done;
    port->locked.first_lsn_in_flight = port->locked.blocks_in_flight ? b->lsn + 1 : 0;
    pthread_mutex_unlock(&port->mutex);
    cnk_wal_block_done(port, b);
}

static void port_complete(chronik_post *post) {
    cnk_wal_port *port = CNK_CONTAINER(post, cnk_wal_port, done_post);
    cnk_wal_stream *touched = NULL;
    pthread_mutex_lock(&port->mutex);
    cnk_wal_block *b = port->locked.done.first;
    port->locked.done.first = port->locked.done.last = NULL;
    port->locked.done_posted = false;
    pthread_mutex_unlock(&port->mutex);
    while (b) {
        cnk_wal_block *next = b->next;
        block_complete(port, b, &touched);
        b = next;
    }
    cnk_wal_slabs_evict(port);
    cnk_wal_files_blocks_known(port->wal);
    tell_durable(port, touched);
    tell_writable(port);
    tell_drained(port);
}

/* ---- wake-ups from the writer and the background job ------------------------------------------------------------ */

static void port_wake(chronik_post *post) {
    cnk_wal_port *port = CNK_CONTAINER(post, cnk_wal_port, wake_post);
    cnk_wal *wal = port->wal;
    pthread_mutex_lock(&wal->mutex);
    port->wake_posted = false;
    bool first = wal->locked.ports_count > 0 && wal->locked.ports[0] == port;
    bool row = first && cnk_wal_checkpoint_state_of(wal) == CHECKPOINT_ROW_DUE;
    if (first) cnk_wal_background_start(wal);
    const bool asked = port->synced.asked;
    chronik_error why = wal->locked.why;
    pthread_mutex_unlock(&wal->mutex);
    if (row) cnk_wal_checkpoint_append(wal);
    if (asked) cnk_wal_synced_add(port);
    if (atomic_load(&wal->fenced) && !port->fenced_told) {
        port->fenced_told = true;
        port->events.fenced(port->arg, &why);
    }
    if (first && !atomic_load(&wal->shutdown)) {
        cnk_wal_files_announce(port);
        cnk_wal_checkpoint_if_due(wal);
        cnk_wal_timer_arm(port);
    }
    tell_writable(port);
    tell_drained(port);
}

/* ---- opening and closing ---------------------------------------------------------------------------------------- */

int cnk_wal_port_open(cnk_wal *wal, const chronik_loop *loop, const cnk_wal_port_events *events, void *arg,
                      cnk_wal_port **ret_port) {
    cnk_wal_port *port = cnk_calloc(1, sizeof *port);
    if (!port) return CHRONIK_ENOMEM;
    port->wal = wal;
    port->loop = loop;
    port->events = *events;
    port->arg = arg;
    port->slab_first = 1;
    port->done_post.run = port_complete;
    port->wake_post.run = port_wake;
    port->checkpoint_post.run = cnk_wal_checkpoint_port;
    pthread_mutex_init(&port->mutex, NULL);
    cnk_list_init(&port->streams);
    cnk_list_init(&port->changed);
    cnk_list_init(&port->writing);
    cnk_list_init(&port->written);
    pthread_mutex_lock(&wal->mutex);
    int code = wal->locked.ports_count == CNK_WAL_PORTS_MAX ? CHRONIK_EAGAIN : 0;
    if (code == 0 && wal->locked.ports_count == 0)
        code = loop->ops->timer_new(loop->self, cnk_wal_timer_fire, port, &port->timer);
    if (code == 0) {
        wal->locked.ports[wal->locked.ports_count++] = port;
        cnk_wal_port_post_wake(port); /* files that recovery found want to be converted */
    }
    pthread_mutex_unlock(&wal->mutex);
    if (code) {
        pthread_mutex_destroy(&port->mutex);
        cnk_free(port);
        return code;
    }
    *ret_port = port;
    return 0;
}

void cnk_wal_drain(cnk_wal_port *port, void (*drained)(void *arg, int code), void *arg) {
    cnk_wal *wal = port->wal;
    port->draining = true;
    port->drained = drained;
    port->drained_arg = arg;
    atomic_store(&wal->shutdown, true);
    pthread_mutex_lock(&wal->mutex);
    port->is_drained = false;
    cnk_wal_writer_wake(wal);
    cnk_wal_port_post_wake(port);
    pthread_mutex_unlock(&wal->mutex);
}

static void blocks_free(cnk_wal_block *b) {
    while (b) {
        cnk_wal_block *next = b->next;
        cnk_wal_block_free(b);
        b = next;
    }
}

void cnk_wal_port_close(cnk_wal_port *port) {
    if (!port) return; /* NULL-safe */
    cnk_wal *wal = port->wal;
    pthread_mutex_lock(&wal->mutex);
    for (size_t n = 0; n < wal->locked.ports_count; n++)
        if (wal->locked.ports[n] == port) {
            memmove(&wal->locked.ports[n], &wal->locked.ports[n + 1],
                    (wal->locked.ports_count - n - 1) * sizeof wal->locked.ports[0]);
            wal->locked.ports_count--;
        }
    cnk_wal_writer_forget(port);
    pthread_mutex_unlock(&wal->mutex);
    if (port->timer) port->loop->ops->timer_free(port->loop->self, port->timer);
    CNK_LIST_EACH (node, &port->streams) cnk_wal_stream_destroy(CNK_CONTAINER(node, cnk_wal_stream, link));
    blocks_free(port->locked.open);
    blocks_free(port->locked.sealed.first);
    blocks_free(port->locked.done.first);
    blocks_free(port->free_blocks);
    cnk_wal_slabs_free(port);
    cnk_writer_free(&port->checkpoint.rows);
    cnk_free(port->checkpoint.gone);
    cnk_free(port->rewrite.buf);
    if (port->rewrite.file) cnk_wal_file_unpin(port->rewrite.file);
    cnk_free(port->gone);
    pthread_mutex_destroy(&port->mutex);
    cnk_free(port);
}
