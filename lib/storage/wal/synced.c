/* The file `synced`: how far the log was synced, and how far its streams were committed. Only logs of a cluster have it.
 *
 * A log whose end was cut off or zeroed looks like one that ended earlier. Only a note outside of its files shows the loss.
 *
 * Little-endian:
 *   0 u32 crc of 4..16 · 4 u32 streams · 8 u64 LSN of a block that was synced
 *  16 for each stream: u64 id, u64 commit index · u32 crc of all bytes before it
 *
 * Crash rule: the file is overwritten in place, at most once in CNK_WAL_NOTE_MS, and only with facts that are durable in the log. So an
 * older note is true as well. The LSN counts with the first CRC, the streams with both. A missing or damaged note shows nothing.
 *
 * Owner: the first port's thread begins a note, each port adds its streams, and the background job writes it. */
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"
#include "platform/io/small_file.h"

enum { HEAD_BYTES = 16, STREAM_BYTES = 16, CRC_BYTES = 4, NOTE_BYTES_MAX = 64 << 20 };

static cnk_small_file file_of(const cnk_wal *wal) { return cnk_small_file_of(wal->io, wal->dir, CNK_FILE_SYNCED); }

/* ---- writing ---------------------------------------------------------------------------------------------------- */

uint64_t cnk_wal_synced_due_ns(const cnk_wal_port *port) {
    const cnk_wal *wal = port->wal;
    const bool news = cnk_wal_writer_rows_lsn(wal) > port->synced.lsn || wal->locked.commits_moved;
    return wal->options.marks_torn && news && wal->locked.draft_ports == 0 ? port->synced.not_before_ns : UINT64_MAX;
}

void cnk_wal_synced_commit_moved(cnk_wal_port *port) {
    if (!port->wal->options.marks_torn || port->synced.commits_moved) return;
    port->synced.commits_moved = true;
    pthread_mutex_lock(&port->wal->mutex);
    port->wal->locked.commits_moved = true;
    cnk_wal_port_post_wake(port->wal->locked.ports[0]); /* it sets the timer */
    pthread_mutex_unlock(&port->wal->mutex);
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

/* [mutex] All ports have added their streams. */
static void finish(cnk_wal *wal) {
    cnk_writer w = wal->locked.draft;
    wal->locked.draft = (cnk_writer){0};
    cnk_write_le32(&w, 0);
    if (w.error != 0) {
        wal->locked.commits_moved = true; /* so it is still due */
        cnk_writer_free(&w);
        return;
    }
    cnk_store_le32(w.data + 4, (uint32_t)((w.len - HEAD_BYTES) / STREAM_BYTES));
    cnk_store_le64(w.data + 8, cnk_wal_writer_rows_lsn(wal));
    cnk_writer_free(&wal->locked.note);
    wal->locked.note = w;
    cnk_wal_background_wake(wal);
}

void cnk_wal_synced_add(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    cnk_writer own;
    cnk_writer_growing(&own, NOTE_BYTES_MAX);
    write_streams(port, &own);
    port->synced.commits_moved = false;
    pthread_mutex_lock(&wal->mutex);
    port->synced.asked = false;
    cnk_write_bytes(&wal->locked.draft, own.data, own.len);
    if (own.error != 0) wal->locked.draft.error = own.error;
    if (--wal->locked.draft_ports == 0 && !atomic_load(&wal->shutdown)) {
        finish(wal);
        if (!port->timer) cnk_wal_port_post_wake(wal->locked.ports[0]); /* the next note may be due */
    }
    pthread_mutex_unlock(&wal->mutex);
    cnk_writer_free(&own);
}

void cnk_wal_synced_note(cnk_wal_port *port, uint64_t now_ns) {
    cnk_wal *wal = port->wal;
    pthread_mutex_lock(&wal->mutex);
    const bool due = cnk_wal_synced_due_ns(port) <= now_ns && !atomic_load(&wal->shutdown);
    if (due) {
        port->synced.not_before_ns = now_ns + CNK_WAL_NOTE_MS * UINT64_C(1000000);
        port->synced.lsn = cnk_wal_writer_rows_lsn(wal);
        wal->locked.commits_moved = false;
        wal->locked.draft_ports = wal->locked.ports_count;
        cnk_writer_growing(&wal->locked.draft, NOTE_BYTES_MAX);
        (void)cnk_write_space(&wal->locked.draft, HEAD_BYTES);
        for (size_t i = 1; i < wal->locked.ports_count; i++) {
            wal->locked.ports[i]->synced.asked = true;
            cnk_wal_port_post_wake(wal->locked.ports[i]);
        }
    }
    pthread_mutex_unlock(&wal->mutex);
    if (due) cnk_wal_synced_add(port);
}

/* A failure leaves an older note, or none. */
void cnk_wal_synced_step(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    cnk_writer note = wal->locked.note;
    wal->locked.note = (cnk_writer){0};
    pthread_mutex_unlock(&wal->mutex);
    cnk_store_le32(note.data, cnk_crc32c(0, note.data + 4, HEAD_BYTES - 4));
    cnk_store_le32(note.data + note.len - CRC_BYTES, cnk_crc32c(0, note.data, note.len - CRC_BYTES));

    const int code = cnk_small_file_write(file_of(wal), note.data, note.len, NULL);
    if (code == 0 && !wal->background.note_named) wal->background.note_named = cnk_wal_sync_dir(wal, NULL) == 0;
    cnk_writer_free(&note);
}

/* ---- recovery --------------------------------------------------------------------------------------------------- */

static void read_streams(cnk_wal *wal, const uint8_t *note, size_t len) {
    const uint64_t end = HEAD_BYTES + (uint64_t)cnk_load_le32(note + 4) * STREAM_BYTES;
    if (end + CRC_BYTES > len || cnk_load_le32(note + end) != cnk_crc32c(0, note, (size_t)end)) return;
    for (const uint8_t *p = note + HEAD_BYTES; p < note + end; p += STREAM_BYTES) {
        cnk_wal_stream *s = cnk_map_get(&wal->recovered.by_id, cnk_load_le64(p));
        if (s && cnk_load_le64(p + 8) <= s->now.last_index) s->committed_once = cnk_load_le64(p + 8);
    }
}

int cnk_wal_synced_read(cnk_wal *wal, uint64_t last_lsn, bool *ret_short) {
    uint8_t *note;
    size_t len;
    const int code = cnk_small_file_load(file_of(wal), NOTE_BYTES_MAX, NULL, &note, &len);

    const bool whole = len >= HEAD_BYTES && cnk_load_le32(note) == cnk_crc32c(0, note + 4, HEAD_BYTES - 4);
    *ret_short = whole && cnk_load_le64(note + 8) > last_lsn;
    if (whole && !*ret_short) read_streams(wal, note, len);

    cnk_free(note);
    return code == CHRONIK_ENOMEM ? code : 0;
}
