/* Checkpoints: the durable state of every stream, so that older files can be freed.
 *
 *             begun                collected             file durable            row appended
 *       IDLE ───────► COLLECTING ─────────────► WRITING ──────────────► ROW_DUE ──────────────► ROW_PENDING
 *        ▲ ▲                                       │                       │                         │
 *        │ └────────────── failed ─────────────────┴───────────────────────┘                         │
 *        └──────────────── row durable ──────────────────────────────────────────────────────────────┘
 *
 *   begun         the sealed files without live entries become candidates
 *   COLLECTING    each port writes down its changed streams, in slices, and an LSN: no row from there on is included
 *   WRITING       the file gets these streams, and all others from the last checkpoint (checkpoint_file.c)
 *   row durable   the candidates that end before the smallest of those LSNs are free
 *   failed        the last checkpoint still stands, and nothing is freed
 *
 * Two facts make this safe, and both are needed. A candidate has no live entry at the start, so every entry that the
 * state written down later requires is in another file. And the checkpoint includes every row of the file that
 * changes a stream's state.
 *
 * The log takes a checkpoint as long as one would free a file, or when cnk_wal_checkpoint asks for it. It may come
 * too early for a file, for example while a row that moved the file's last entry is not durable. Then another one
 * follows.
 *
 * A stream is clean if, since it was written down, no row of it became durable and none of its entries was released
 * or committed. Its state, its owner's state and their LSN then still hold. Dropped streams are left out. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

#define PACE_BYTES_PER_MS 2000u /* that paced checkpoints write */
#define PACE_MS_MAX 30000u      /* between two of them */

typedef enum checkpoint_event {
    BEGUN,
    COLLECTED,
    FILE_DURABLE,
    ROW_APPENDED,
    ROW_DURABLE,
    FAILED,
    EVENTS
} checkpoint_event;

static const uint8_t transitions[EVENTS][CHECKPOINT_STATES] = {
    [BEGUN] = {[CHECKPOINT_IDLE] = CHECKPOINT_COLLECTING},
    [COLLECTED] = {[CHECKPOINT_COLLECTING] = CHECKPOINT_WRITING},
    [FILE_DURABLE] = {[CHECKPOINT_WRITING] = CHECKPOINT_ROW_DUE},
    [ROW_APPENDED] = {[CHECKPOINT_ROW_DUE] = CHECKPOINT_ROW_PENDING},
    [ROW_DURABLE] = {[CHECKPOINT_ROW_PENDING] = CHECKPOINT_IDLE},
    [FAILED] = {[CHECKPOINT_WRITING] = CHECKPOINT_IDLE, [CHECKPOINT_ROW_DUE] = CHECKPOINT_IDLE},
};

struct cnk_wal_checkpoints { /* [mutex] */
    cnk_wal_checkpoint_state state;
    size_t ports_left;             /* COLLECTING */
    cnk_wal_checkpoint_id written; /* by the last attempt; number 0: it has not come to a durable file */
    uint64_t not_before_ns;        /* for those that the log takes by itself */
    uint64_t paced_ns;             /* cnk_wal_checkpoint_paced begins none before */
    uint64_t paced_bytes;          /* of all checkpoints, when that time was set */
    bool is_wanted_again;          /* somebody asked for one while this one was under way */
};

cnk_wal_checkpoints *cnk_wal_checkpoints_new(void) {
    cnk_wal_checkpoints *c = cnk_calloc(1, sizeof *c);
    if (c) c->state = CHECKPOINT_IDLE;
    return c;
}

cnk_wal_checkpoint_state cnk_wal_checkpoint_state_of(const cnk_wal *wal) { return wal->checkpoints->state; }

static void put_off(cnk_wal *wal, uint64_t ms) {
    wal->checkpoints->not_before_ns = cnk_wal_now_ns(wal) + ms * UINT64_C(1000000);
}

static void turn(cnk_wal *wal, checkpoint_event event) {
    cnk_wal_checkpoints *c = wal->checkpoints;
    const cnk_wal_checkpoint_state to = transitions[event][c->state];
    CNK_ASSERT(to != CNK_WAL_NEVER);
    CNK_ASSERT(c->ports_left == 0); /* a port would change its rows while the file is written */

    c->state = to;
    if (event == BEGUN) c->ports_left = wal->locked.ports_count;
    if (event == FAILED) put_off(wal, CNK_WAL_FULL_RETRY_MS);
}

/* ---- beginning; wal->mutex held --------------------------------------------------------------------------------- */

static bool is_live(const cnk_wal_file *f) { return atomic_load_explicit(&f->live, memory_order_acquire) > 0; }

/* Returns true if nothing needs this file but the last checkpoint. `before` is the sealed file before it, or NULL. While that one has
 * live entries and no footer, only this file's header proves where it ends. */
static bool is_released(const cnk_wal_file *f, const cnk_wal_file *before) {
    return !is_live(f) && (!before || before->footer_there || !is_live(before));
}

static bool would_free_a_file(const cnk_wal *wal) {
    const cnk_wal_file *before = NULL;

    CNK_WAL_FILES_EACH (f, wal) {
        if (f->state != FILE_SEALED) continue;
        if (is_released(f, before)) return true;
        before = f;
    }
    return false;
}

/* Entries count as live only once their port knows that they are durable. Entries that a pending cut has taken out may be in any
 * file, and not be counted. */
static void choose_candidates(cnk_wal *wal) {
    const cnk_wal_file *before = NULL;
    bool cuts;
    const uint64_t untold_lsn = cnk_wal_first_untold(wal, &cuts);

    CNK_WAL_FILES_EACH (f, wal) {
        if (f->state != FILE_SEALED) continue;
        f->is_candidate = !cuts && f->last_lsn < untold_lsn && is_released(f, before);
        before = f;
    }
}

static void check_freeing(const cnk_wal *wal, const cnk_wal_file *f) {
    CNK_ASSERT(!is_live(f));
    CNK_ASSERT(wal->checkpoints->state == CHECKPOINT_ROW_PENDING && f->last_lsn < wal->checkpoints->written.lsn);
}

/* The only place where a file with blocks becomes free. A candidate stays if the checkpoint may lack one of its rows. */
static void free_candidates(cnk_wal *wal, uint64_t before_lsn) {
    CNK_WAL_FILES_EACH (f, wal) {
        const bool frees = f->is_candidate && f->last_lsn < before_lsn;
        f->is_candidate = false;
        if (!frees) continue;

        CNK_INVARIANTS(check_freeing(wal, f));
        cnk_wal_file_turn(f, FILE_CHECKPOINTED);
    }
    cnk_wal_background_wake(wal);
}

/* A recovered stream that no port has yet would be missing. */
static bool may_begin(const cnk_wal *wal) {
    return wal->checkpoints->state == CHECKPOINT_IDLE && wal->locked.recovered_left == 0 &&
           !atomic_load(&wal->fenced) && !atomic_load(&wal->shutdown);
}

static void begin(cnk_wal *wal) {
    CNK_ASSERT(wal->locked.ports_count > 0 && wal->locked.recovered_left == 0);
    choose_candidates(wal);

    turn(wal, BEGUN);
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        cnk_wal_port *p = wal->locked.ports[n];
        p->loop->ops->post(p->loop->self, &p->checkpoint_post);
    }
}

uint64_t cnk_wal_checkpoint_due_ns(const cnk_wal *wal) {
    return may_begin(wal) && would_free_a_file(wal) ? wal->checkpoints->not_before_ns : UINT64_MAX;
}

/* ---- asking for one --------------------------------------------------------------------------------------------- */

void cnk_wal_checkpoint(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;

    pthread_mutex_lock(&wal->mutex);
    if (wal->checkpoints->state != CHECKPOINT_IDLE) wal->checkpoints->is_wanted_again = true;
    if (may_begin(wal)) begin(wal);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_checkpoint_paced(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;

    pthread_mutex_lock(&wal->mutex);
    if (may_begin(wal) && cnk_wal_now_ns(wal) >= wal->checkpoints->paced_ns) begin(wal);
    pthread_mutex_unlock(&wal->mutex);
}

/* The larger a checkpoint was, the longer the pause behind it. */
static void pace(cnk_wal *wal) {
    cnk_wal_checkpoints *c = wal->checkpoints;
    const uint64_t bytes = cnk_wal_checkpoint_bytes(wal), ms = (bytes - c->paced_bytes) / PACE_BYTES_PER_MS;

    c->paced_bytes = bytes;
    c->paced_ns = cnk_wal_now_ns(wal) + (ms < PACE_MS_MAX ? ms : PACE_MS_MAX) * UINT64_C(1000000);
}

void cnk_wal_checkpoint_if_due(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    if (cnk_wal_checkpoint_due_ns(wal) <= cnk_wal_now_ns(wal)) {
        put_off(wal, CNK_WAL_FREE_MS);
        begin(wal);
    }
    pthread_mutex_unlock(&wal->mutex);
}

bool cnk_wal_is_freeing(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const bool is_freeing = wal->checkpoints->state != CHECKPOINT_IDLE || cnk_wal_checkpoint_due_ns(wal) != UINT64_MAX;
    pthread_mutex_unlock(&wal->mutex);
    return is_freeing && !cnk_wal_is_full(wal) && !atomic_load(&wal->fenced);
}

/* A stream that still waits for its slice is written down as it is then. */
void cnk_wal_stream_changed(cnk_wal_stream *s) {
    if (!s->port || s->noted == STREAM_CHANGED || s->noted == STREAM_WRITING) return;
    cnk_list_remove(&s->noted_link);
    cnk_list_push_back(&s->port->changed, &s->noted_link);
    s->noted = STREAM_CHANGED;
}

/* ---- COLLECTING ------------------------------------------------------------------------------------------------- */

/* The LSN from which on nothing of this port's streams is in their durable state. */
static uint64_t port_as_of(cnk_wal_port *port) {
    pthread_mutex_lock(&port->mutex);
    uint64_t lsn = port->locked.blocks_in_flight ? port->locked.first_lsn_in_flight : atomic_load(&port->wal->next_lsn);
    pthread_mutex_unlock(&port->mutex);
    return lsn;
}

static void stream_put(cnk_wal_port *port, cnk_wal_stream *s, uint64_t as_of) {
    cnk_writer blob;
    uint64_t applied = 0;
    cnk_writer_growing(&blob, CNK_WAL_BLOB_MAX);
    int code = 0;
    if (s->dropped) { /* a crash before that is durable brings it back */
        applied = s->blob_applied;
        cnk_write_bytes(&blob, s->blob, s->blob_len);
    } else {
        code = port->events.snapshot(port->arg, s, &blob, &applied);
    }
    if (code || blob.error) {
        port->checkpoint.error = code ? code : blob.error;
        cnk_writer_free(&blob);
        return;
    }
    cnk_wal_checkpoint_row row = {s->durable, as_of, applied, blob.len};
    cnk_writer *w = &port->checkpoint.rows;
    uint8_t *p = cnk_write_space(w, CNK_WAL_CHECKPOINT_ROW);
    if (p) cnk_wal_checkpoint_row_put(p, &row);
    cnk_write_bytes(w, blob.data, blob.len);
    cnk_writer_free(&blob);
    port->checkpoint.streams++;
}

/* What became of the last attempt; and which streams have changed since the checkpoint that this one builds on. */
static void port_begin(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    pthread_mutex_lock(&wal->mutex);
    CNK_ASSERT(wal->checkpoints->state == CHECKPOINT_COLLECTING);
    const bool ok = wal->checkpoints->written.number > 0, all = !cnk_wal_checkpoint_file_has_base(wal);
    pthread_mutex_unlock(&wal->mutex);

    for (cnk_list *l; (l = cnk_list_pop_front(&port->written));) {
        cnk_wal_stream *s = CNK_CONTAINER(l, cnk_wal_stream, noted_link);
        s->noted = ok ? STREAM_CLEAN : STREAM_CHANGED;
        if (!ok) cnk_list_push_back(&port->changed, l);
    }
    if (ok && port->gone_written > 0) {
        port->gone_count -= port->gone_written;
        memmove(port->gone, port->gone + port->gone_written, port->gone_count * sizeof *port->gone);
    }
    port->gone_written = 0;

    if (all)
        CNK_LIST_EACH (node, &port->streams) cnk_wal_stream_changed(CNK_CONTAINER(node, cnk_wal_stream, link));
    for (cnk_list *l; (l = cnk_list_pop_front(&port->changed));) {
        CNK_CONTAINER(l, cnk_wal_stream, noted_link)->noted = STREAM_WRITING;
        cnk_list_push_back(&port->writing, l);
    }

    port->checkpoint_begun = true;
    port->checkpoint.streams = 0;
    port->checkpoint.error = 0;
    cnk_writer_free(&port->checkpoint.rows);
    cnk_writer_growing(&port->checkpoint.rows, 0);
}

/* All is written down: the ids that the copy must leave out go with it. */
static void port_end(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    port->checkpoint_begun = false;
    port->gone_written = port->checkpoint.gone_count = port->gone_count;
    if (port->gone_count > 0) port->checkpoint.gone = cnk_memdup(port->gone, port->gone_count * sizeof *port->gone);
    if (port->gone_count > 0 && !port->checkpoint.gone) port->checkpoint.error = CHRONIK_ENOMEM;

    /* A block that failed may be on the disk all the same: what was written down without it must not stand. */
    if (atomic_load(&wal->fenced)) port->checkpoint.error = CHRONIK_EFENCED;

    pthread_mutex_lock(&wal->mutex);
    CNK_ASSERT(wal->checkpoints->ports_left > 0);
    if (--wal->checkpoints->ports_left == 0) {
        turn(wal, COLLECTED);
        cnk_wal_background_wake(wal);
    }
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_checkpoint_port(chronik_post *post) {
    cnk_wal_port *port = CNK_CONTAINER(post, cnk_wal_port, checkpoint_post);
    uint64_t as_of = port_as_of(port);
    if (!port->checkpoint_begun) {
        port_begin(port);
        port->checkpoint.as_of = as_of;
    }
    for (int n = 0; n < CNK_WAL_CHECKPOINT_SLICE && !cnk_list_empty(&port->writing); n++) {
        cnk_list *l = cnk_list_pop_front(&port->writing);
        cnk_wal_stream *s = CNK_CONTAINER(l, cnk_wal_stream, noted_link);
        cnk_list_push_back(&port->written, l);
        s->noted = STREAM_WRITTEN;
        if (s->exists) stream_put(port, s, as_of);
    }
    if (cnk_list_empty(&port->writing))
        port_end(port);
    else
        port->loop->ops->post(port->loop->self, &port->checkpoint_post);
}

/* ---- WRITING, and the row --------------------------------------------------------------------------------------- */

void cnk_wal_checkpoint_step(cnk_wal *wal) {
    cnk_wal_checkpoint_id id = {0};
    const int code = cnk_wal_checkpoint_file_step(wal, &id);
    if (code == CHRONIK_EAGAIN) return;

    pthread_mutex_lock(&wal->mutex);
    wal->checkpoints->written = id;
    pace(wal);
    turn(wal, code == 0 ? FILE_DURABLE : FAILED);
    if (wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]);
    pthread_mutex_unlock(&wal->mutex);
}

/* Only this thread can end the state ROW_DUE, so it reads `written` without the mutex. */
void cnk_wal_checkpoint_append(cnk_wal *wal) {
    cnk_wal_port *port = wal->locked.ports[0];
    const cnk_wal_checkpoint_id *id = &wal->checkpoints->written;
    cnk_wal_row row = {.frame = CNK_FRAME_CHECKPOINT, .crc = id->crc};
    row.e.index = id->number;
    row.e.base_offset = (int64_t)id->lsn;
    row.e.max_timestamp = -1;

    uint32_t seq, pos;
    const int code = cnk_wal_port_append_row(port, NULL, &row, NULL, NULL, 0, &seq, &pos);

    pthread_mutex_lock(&wal->mutex);
    turn(wal, code == 0 ? ROW_APPENDED : FAILED);
    pthread_mutex_unlock(&wal->mutex);
    if (code == 0) cnk_wal_kick(port);
}

void cnk_wal_checkpoint_durable(cnk_wal *wal) {
    cnk_wal_checkpoints *c = wal->checkpoints;

    pthread_mutex_lock(&wal->mutex);
    free_candidates(wal, c->written.lsn);
    turn(wal, ROW_DURABLE);
    cnk_wal_space_checkpoint_durable(wal);

    const bool again = c->is_wanted_again;
    c->is_wanted_again = false;
    cnk_wal_port_post_wake(wal->locked.ports[0]);
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);

    if (again) cnk_wal_checkpoint(wal->locked.ports[0]);
}

/* ---- invariants ------------------------------------------------------------------------------------------------- */

void cnk_wal_checkpoints_check(const cnk_wal *wal) {
    const cnk_wal_checkpoints *c = wal->checkpoints;

    CNK_ASSERT((c->state == CHECKPOINT_COLLECTING) == (c->ports_left > 0));
    CNK_ASSERT(c->state == CHECKPOINT_IDLE || wal->locked.recovered_left == 0);
    CNK_ASSERT(c->state < CHECKPOINT_ROW_DUE || c->written.number > 0);
    CNK_ASSERT(c->written.lsn <= atomic_load(&wal->next_lsn));

    /* The checkpoint does not list its candidates, so none may get a live entry. */
    CNK_WAL_FILES_EACH (f, wal) CNK_ASSERT(!f->is_candidate || (f->state == FILE_SEALED && !is_live(f)));
}
