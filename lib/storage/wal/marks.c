/* The marks: small files beside the log. A log whose end was cut off or zeroed looks like one that ended earlier, so only something
 * outside of its files shows the loss.
 *
 *   torn     a cluster's log may lack blocks. The mark outlives the block that recovery cuts off, and any number of starts
 *   N.used   block N was synced (used.h). A single node and the library keep it
 *   synced   how far a cluster's log was synced, and how far its streams were committed
 *
 * Each mark has these states. The background job writes it; no commit waits for that.
 *
 *                 changed          taken
 *       CURRENT ───────────► DUE ─────────► WRITING
 *          ▲                  ▲               │ │
 *          │                  └── changed ────┘ │
 *          └───────────────────── written ──────┘
 *
 * Crash rule: `N.used` and `synced` state only facts that are durable in the log, so an older mark is true as well. A write that fails
 * is therefore not repeated before the next change.
 *
 * The log's mutex guards everything here, except where a comment names the background job. */
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/small_file.h"
#include "storage/wal/read.h"
#include "storage/wal/used.h"

typedef enum mark_kind { TORN, USED, SYNCED, KINDS } mark_kind; /* the most urgent one first */
typedef enum mark_state { CURRENT = 1, DUE, WRITING, STATES } mark_state;
typedef enum mark_event { CHANGED, TAKEN, WRITTEN, EVENTS } mark_event;

static const uint8_t transitions[EVENTS][STATES] = {
    [CHANGED] = {[CURRENT] = DUE, [DUE] = DUE, [WRITING] = DUE},
    [TAKEN] = {[DUE] = WRITING},
    [WRITTEN] = {[WRITING] = CURRENT, [DUE] = DUE}, /* one that has changed meanwhile is written again */
};

struct cnk_wal_marks {
    mark_state states[KINDS];
    cnk_wal_marks_found found; /* constant once the log is open */

    struct {
        bool is_wanted;
        size_t holds;
    } torn;

    struct {
        uint64_t lsn;           /* a synced block, which the mark is to name */
        uint64_t not_before_ns; /* for its next move within a file */
        uint64_t on_disk_lsn;   /* [background] 0: there is no mark */
        bool may_have_moved;    /* [background] the last move failed, and may have happened all the same */
    } used;

    struct {
        uint64_t lsn, not_before_ns; /* of the last note; of the next one */
        bool commits_moved;          /* on some port, since the last draft began */
        cnk_writer draft;            /* of the next note */
        size_t ports_left;           /* that have yet to add their streams to it */
        cnk_writer note;             /* DUE: what is to be written */
        bool is_named;               /* [background] the file's name is durable */
    } synced;
};

static void turn(cnk_wal *wal, mark_kind kind, mark_event event) {
    const mark_state to = transitions[event][wal->marks->states[kind]];
    CNK_ASSERT(to != CNK_WAL_NEVER);

    wal->marks->states[kind] = to;
    if (event == CHANGED) cnk_wal_background_wake(wal);
}

/* ---- torn ------------------------------------------------------------------------------------------------------- */

static int torn_write(const cnk_wal *wal, bool is_set, chronik_error *err) {
    return cnk_small_file_mark(cnk_small_file_of(wal->io, wal->dir, CNK_FILE_TORN), is_set, err);
}

/* A full disk must not keep the log from opening. Then only this process knows. */
int cnk_wal_torn_mark(cnk_wal *wal, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int code = torn_write(wal, true, &why);
    if (code == 0) return wal->io->disk_ops->sync_dir(wal->io->disk, wal->dir, err);
    if (code == CHRONIK_ENOSPC) return 0;

    if (err) *err = why;
    return code;
}

static void torn_want(cnk_wal *wal, bool is_wanted) {
    wal->marks->torn.is_wanted = is_wanted;
    turn(wal, TORN, CHANGED);
}

bool cnk_wal_was_torn(const cnk_wal *wal) { return cnk_wal_is_of_cluster(wal) && wal->marks->found.is_torn; }

void cnk_wal_torn_set(cnk_wal *wal, bool torn) {
    pthread_mutex_lock(&wal->mutex);
    torn_want(wal, torn);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_torn_hold(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    if (wal->marks->torn.holds++ == 0 && !wal->marks->torn.is_wanted) torn_want(wal, true);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_torn_release(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    if (--wal->marks->torn.holds == 0) torn_want(wal, false);
    pthread_mutex_unlock(&wal->mutex);
}

bool cnk_wal_next_start_is_torn(const cnk_wal *wal) { return wal->marks->torn.is_wanted; }

/* ---- N.used ----------------------------------------------------------------------------------------------------- */

bool cnk_wal_end_was_dropped(const cnk_wal *wal) { return wal->marks->found.has_partial_write; }

static void used_want(cnk_wal *wal, uint64_t lsn) {
    CNK_ASSERT(lsn > wal->marks->used.lsn);
    wal->marks->used.lsn = lsn;
    turn(wal, USED, CHANGED);
}

/* The first commit to a file moves the mark at once. Otherwise the loss of that whole file would leave no trace. */
void cnk_wal_marks_file_used(cnk_wal *wal, uint64_t first_lsn) {
    if (!cnk_wal_is_of_cluster(wal) && wal->marks->used.lsn < first_lsn) used_want(wal, first_lsn);
}

static uint64_t used_due_ns(const cnk_wal *wal) {
    cnk_wal_marks *m = wal->marks;
    const bool is_behind = !cnk_wal_is_of_cluster(wal) && m->used.lsn < cnk_wal_writer_rows_lsn(wal);
    return is_behind && !atomic_load(&wal->fenced) ? m->used.not_before_ns : UINT64_MAX;
}

void cnk_wal_used_advance(cnk_wal *wal, uint64_t now_ns) {
    const uint64_t due_ns = used_due_ns(wal);
    if (due_ns == UINT64_MAX || (due_ns > now_ns && !atomic_load(&wal->shutdown))) return;

    wal->marks->used.not_before_ns = now_ns + CNK_WAL_NOTE_MS * UINT64_C(1000000);
    used_want(wal, cnk_wal_writer_rows_lsn(wal));
}

/* Returns the number of another process's mark, or 0. A mark that is only gone has been deleted, which does no harm. */
static uint64_t foreign_mark(cnk_wal *wal) {
    cnk_wal_marks *m = wal->marks;
    cnk_wal_names names;
    if (m->used.may_have_moved || m->used.on_disk_lsn == 0) return 0;

    const uint64_t lsn = cnk_wal_names_read(wal, NULL, &names) == 0 ? names.used_lsn : 0;
    cnk_wal_names_free(&names);
    return lsn > m->used.on_disk_lsn ? lsn : 0;
}

/* The other process may be the one whose blocks no start will read. So its mark is moved on, which stops it too. */
static int fence_both(cnk_wal *wal, uint64_t foreign_lsn) {
    char *from = cnk_wal_path(wal, foreign_lsn, CNK_WAL_USED_SUFFIX);
    char *to = cnk_wal_path(wal, foreign_lsn + 1, CNK_WAL_USED_SUFFIX);
    if (from && to) (void)wal->io->disk_ops->rename(wal->io->disk, from, to, NULL);
    cnk_free(from);
    cnk_free(to);

    chronik_error why = CHRONIK_ERROR_INIT;
    const int code = cnk_error(&why, CHRONIK_EIO, 0,
                               "another process has written to this log, through a mount that shares no locks with %s; "
                               "the last acknowledged records may be lost",
                               wal->dir);
    cnk_wal_fence(wal, &why);
    return code;
}

static int move_mark(cnk_wal *wal, const char *from, const char *to) {
    const chronik_io *io = wal->io;
    chronik_file *file = NULL;
    int code = io->disk_ops->rename(io->disk, from, to, NULL);
    if (code != CHRONIK_ENOTFOUND) return code;

    const uint64_t foreign_lsn = foreign_mark(wal);
    if (foreign_lsn > 0) return fence_both(wal, foreign_lsn);

    code = io->disk_ops->open(io->disk, to, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, NULL, &file);
    io->disk_ops->close(io->disk, file);
    return code;
}

static void used_write(cnk_wal *wal, uint64_t lsn) {
    cnk_wal_marks *m = wal->marks;
    char *from = cnk_wal_path(wal, m->used.on_disk_lsn, CNK_WAL_USED_SUFFIX);
    char *to = cnk_wal_path(wal, lsn, CNK_WAL_USED_SUFFIX);

    m->used.may_have_moved = !from || !to || move_mark(wal, from, to) != 0;
    if (!m->used.may_have_moved) m->used.on_disk_lsn = lsn;

    cnk_free(from);
    cnk_free(to);
}

/* ---- synced ------------------------------------------------------------------------------------------------------
 *
 * Little-endian:
 *   0 u32 crc of 4..16 · 4 u32 streams · 8 u64 LSN of a block that was synced
 *  16 for each stream: u64 id, u64 commit index · u32 crc of all bytes before it
 *
 * The file is overwritten in place. The LSN counts with the first CRC, the streams with both. A missing or damaged note shows nothing.
 *
 * The first port's thread begins a note, and each port adds its streams. */

enum { HEAD_BYTES = 16, STREAM_BYTES = 16, CRC_BYTES = 4, NOTE_BYTES_MAX = 64 << 20 };

static cnk_small_file synced_file(const cnk_wal *wal) { return cnk_small_file_of(wal->io, wal->dir, CNK_FILE_SYNCED); }

static uint64_t synced_due_ns(const cnk_wal *wal) {
    cnk_wal_marks *m = wal->marks;
    const bool has_news = cnk_wal_writer_rows_lsn(wal) > m->synced.lsn || m->synced.commits_moved;
    return cnk_wal_is_of_cluster(wal) && has_news && m->synced.ports_left == 0 ? m->synced.not_before_ns : UINT64_MAX;
}

void cnk_wal_synced_commit_moved(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    if (!cnk_wal_is_of_cluster(wal) || port->synced.commits_moved) return;
    port->synced.commits_moved = true;

    pthread_mutex_lock(&wal->mutex);
    wal->marks->synced.commits_moved = true;
    cnk_wal_port_post_wake(wal->locked.ports[0]); /* it sets the timer */
    pthread_mutex_unlock(&wal->mutex);
}

static void begin_note(cnk_wal *wal, uint64_t now_ns) {
    cnk_wal_marks *m = wal->marks;
    m->synced.not_before_ns = now_ns + CNK_WAL_NOTE_MS * UINT64_C(1000000);
    m->synced.lsn = cnk_wal_writer_rows_lsn(wal);
    m->synced.commits_moved = false;
    m->synced.ports_left = wal->locked.ports_count;
    cnk_writer_growing(&m->synced.draft, NOTE_BYTES_MAX);
    (void)cnk_write_space(&m->synced.draft, HEAD_BYTES);

    for (size_t i = 1; i < wal->locked.ports_count; i++) {
        wal->locked.ports[i]->synced.asked = true;
        cnk_wal_port_post_wake(wal->locked.ports[i]);
    }
}

void cnk_wal_synced_note(cnk_wal_port *port, uint64_t now_ns) {
    cnk_wal *wal = port->wal;

    pthread_mutex_lock(&wal->mutex);
    const bool is_due = synced_due_ns(wal) <= now_ns && !atomic_load(&wal->shutdown);
    if (is_due) begin_note(wal, now_ns);
    pthread_mutex_unlock(&wal->mutex);

    if (is_due) cnk_wal_synced_add(port);
}

/* Streams are left out where the newest checkpoint has their commit index. */
static void write_streams(const cnk_wal_port *port, cnk_writer *w) {
    for (const cnk_list *it = port->streams.next; it != &port->streams; it = it->next) {
        const cnk_wal_stream *s = CNK_CONTAINER(it, cnk_wal_stream, link);
        const bool ahead = s->committed_once > s->commit_index;
        if (s->dropped || (s->noted == STREAM_CLEAN && !ahead)) continue;
        cnk_write_le64(w, s->now.id);
        cnk_write_le64(w, ahead ? s->committed_once : s->commit_index);
    }
}

/* All ports have added their streams. The LSN is taken last, so that it covers every commit index. */
static void finish_note(cnk_wal *wal) {
    cnk_wal_marks *m = wal->marks;
    cnk_writer w = m->synced.draft;
    m->synced.draft = (cnk_writer){0};

    cnk_write_le32(&w, 0);
    if (w.error != 0) {
        m->synced.commits_moved = true; /* so it is still due */
        cnk_writer_free(&w);
        return;
    }

    cnk_store_le32(w.data + 4, (uint32_t)((w.len - HEAD_BYTES) / STREAM_BYTES));
    cnk_store_le64(w.data + 8, cnk_wal_writer_rows_lsn(wal));
    cnk_writer_free(&m->synced.note);
    m->synced.note = w;
    turn(wal, SYNCED, CHANGED);
}

void cnk_wal_synced_add(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    cnk_wal_marks *m = wal->marks;
    cnk_writer own;
    cnk_writer_growing(&own, NOTE_BYTES_MAX);
    write_streams(port, &own);
    port->synced.commits_moved = false;

    pthread_mutex_lock(&wal->mutex);
    CNK_ASSERT(m->synced.ports_left > 0);
    port->synced.asked = false;
    cnk_write_bytes(&m->synced.draft, own.data, own.len);
    if (own.error != 0) m->synced.draft.error = own.error;
    if (--m->synced.ports_left == 0 && !atomic_load(&wal->shutdown)) {
        finish_note(wal);
        if (!port->timer) cnk_wal_port_post_wake(wal->locked.ports[0]); /* the next note may be due */
    }
    pthread_mutex_unlock(&wal->mutex);

    cnk_writer_free(&own);
}

static void synced_write(cnk_wal *wal, cnk_writer *note) {
    cnk_wal_marks *m = wal->marks;
    cnk_store_le32(note->data, cnk_crc32c(0, note->data + 4, HEAD_BYTES - 4));
    cnk_store_le32(note->data + note->len - CRC_BYTES, cnk_crc32c(0, note->data, note->len - CRC_BYTES));

    const int code = cnk_small_file_write(synced_file(wal), note->data, note->len, NULL);
    if (code == 0 && !m->synced.is_named) m->synced.is_named = cnk_wal_sync_dir(wal, NULL) == 0;
}

static void read_streams(cnk_wal *wal, const uint8_t *note, size_t len) {
    const uint64_t end = HEAD_BYTES + (uint64_t)cnk_load_le32(note + 4) * STREAM_BYTES;
    if (end + CRC_BYTES > len || cnk_load_le32(note + end) != cnk_crc32c(0, note, (size_t)end)) return;
    for (const uint8_t *p = note + HEAD_BYTES; p < note + end; p += STREAM_BYTES) {
        cnk_wal_stream *s = cnk_map_get(&wal->recovered.by_id, cnk_load_le64(p));
        if (s && cnk_load_le64(p + 8) <= s->now.last_index) s->committed_once = cnk_load_le64(p + 8);
    }
}

static uint64_t lsn_of(const uint8_t *note, size_t len) {
    const bool whole = len >= HEAD_BYTES && cnk_load_le32(note) == cnk_crc32c(0, note + 4, HEAD_BYTES - 4);
    return whole ? cnk_load_le64(note + 8) : 0;
}

int cnk_wal_synced_read(cnk_wal *wal, uint64_t last_lsn, bool *ret_short) {
    uint8_t *note;
    size_t len;
    const int code = cnk_small_file_load(synced_file(wal), NOTE_BYTES_MAX, NULL, &note, &len);

    const uint64_t lsn = lsn_of(note, len);
    *ret_short = lsn > last_lsn;
    if (lsn > 0 && !*ret_short) read_streams(wal, note, len);

    cnk_free(note);
    return code == CHRONIK_ENOMEM ? code : 0;
}

int cnk_wal_synced_lsn(const cnk_wal *wal, uint64_t *ret_lsn) {
    uint8_t *note;
    size_t len;
    const int code = cnk_small_file_load(synced_file(wal), NOTE_BYTES_MAX, NULL, &note, &len);
    *ret_lsn = lsn_of(note, len);

    cnk_free(note);
    return code == CHRONIK_ENOMEM ? code : 0;
}

bool cnk_wal_was_short(const cnk_wal *wal) { return wal->marks->found.is_short; }

/* ---- all of them ------------------------------------------------------------------------------------------------ */

uint64_t cnk_wal_marks_due_ns(const cnk_wal *wal) {
    const uint64_t used_ns = used_due_ns(wal), synced_ns = synced_due_ns(wal);
    return used_ns < synced_ns ? used_ns : synced_ns;
}

bool cnk_wal_marks_have_work(const cnk_wal *wal) {
    for (mark_kind kind = TORN; kind < KINDS; kind++)
        if (wal->marks->states[kind] != CURRENT) return true;
    return false;
}

void cnk_wal_marks_step(cnk_wal *wal) {
    cnk_wal_marks *m = wal->marks;
    mark_kind kind = TORN;
    cnk_writer note = {0};

    pthread_mutex_lock(&wal->mutex);
    while (kind < SYNCED && m->states[kind] != DUE) kind++;
    turn(wal, kind, TAKEN);
    const bool is_torn = m->torn.is_wanted;
    const uint64_t used_lsn = m->used.lsn;
    if (kind == SYNCED) {
        note = m->synced.note;
        m->synced.note = (cnk_writer){0};
    }
    pthread_mutex_unlock(&wal->mutex);

    /* A mark `torn` that cannot be deleted only makes the next start careful. */
    if (kind == TORN && torn_write(wal, is_torn, NULL) == 0) (void)cnk_wal_sync_dir(wal, NULL);
    if (kind == USED) used_write(wal, used_lsn);
    if (kind == SYNCED) synced_write(wal, &note);
    cnk_writer_free(&note);

    pthread_mutex_lock(&wal->mutex);
    turn(wal, kind, WRITTEN);
    pthread_mutex_unlock(&wal->mutex);
}

cnk_wal_marks *cnk_wal_marks_new(void) {
    cnk_wal_marks *m = cnk_calloc(1, sizeof *m);
    for (mark_kind kind = TORN; m && kind < KINDS; kind++) m->states[kind] = CURRENT;
    return m;
}

void cnk_wal_marks_free(cnk_wal_marks *m) {
    if (!m) return;

    cnk_writer_free(&m->synced.draft);
    cnk_writer_free(&m->synced.note);
    cnk_free(m);
}

int cnk_wal_marks_resume(cnk_wal *wal, const cnk_wal_marks_found *found, chronik_error *err) {
    cnk_wal_marks *m = wal->marks;
    m->found = *found;
    m->used.lsn = m->used.on_disk_lsn = found->used_lsn;
    m->torn.is_wanted = cnk_wal_was_torn(wal);
    return m->torn.is_wanted ? cnk_wal_torn_mark(wal, err) : 0;
}

void cnk_wal_marks_check(const cnk_wal *wal) {
    const cnk_wal_marks *m = wal->marks;

    /* A mark that is ahead of the log would make recovery refuse a sound one. */
    CNK_ASSERT(m->states[USED] == CURRENT || m->used.lsn <= atomic_load(&wal->durable_lsn));
    CNK_ASSERT(m->synced.lsn <= cnk_wal_writer_rows_lsn(wal));

    CNK_ASSERT(m->states[USED] == CURRENT || !cnk_wal_is_of_cluster(wal));
    CNK_ASSERT((m->states[SYNCED] == DUE) == (m->synced.note.len > 0));

    size_t asked = 0;
    for (size_t n = 0; n < wal->locked.ports_count; n++) asked += wal->locked.ports[n]->synced.asked;
    CNK_ASSERT(asked <= m->synced.ports_left);
}
