/* Moves entries of a sealed file to the open one, so that the sealed file can be freed.
 *
 *   cnk_wal_rewrite   entries that the file's walk left out, because they were not committed
 *   cnk_wal_compact   all live entries of a file that has few, for an owner that converts nothing
 *   cnk_wal_merge     all live entries of one of many small files, for such an owner
 *
 * Cached entries are appended again at once, as REWRITE rows. The others are read by a job of the background lane, up
 * to READ_BYTES at a time. It checks their CRCs, and then they are appended.
 *
 * An entry's old place counts until the new one is durable. Moved entries count against the budget like data, but may
 * use some room that data may not (room.c), since moving them frees a file in the end. If more than half of a file
 * would have to be moved, only cnk_wal_merge does it. The others refuse: little would be gained, and entries that are
 * moved again and again would fill the log.
 *
 * Everything runs on the port's thread, except the job's step. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

enum { READ_BYTES = 2 << 20 };

#ifdef CNK_TEST_HOOKS
void (*cnk_wal_moved)(cnk_wal_stream *stream);
#endif

static int64_t read_step(chronik_job *job);
static void read_done(chronik_job *job);

static void end(cnk_wal_port *port) {
    void (*done)(void *arg, int code) = port->rewrite.done;
    cnk_wal_kick(port);
    if (port->rewrite.file) cnk_wal_file_unpin(port->rewrite.file);
    port->rewrite.file = NULL;
    port->rewrite.done = NULL;
    done(port->rewrite.arg, port->rewrite.code);
}

static bool to_move(const cnk_wal_port *port, const cnk_wal_extent *x) {
    return x->file == port->rewrite.file && !x->moving;
}

/* One entry, again, in the open file. EAGAIN, ENOSPC: there is no room for it now. */
static int move(cnk_wal_stream *s, cnk_wal_extent *x, const uint8_t *data) {
    cnk_wal_payload payload = {.iov_count = x->row.e.len ? 1 : 0, .crc = x->row.crc};
    payload.iov[0] = (struct iovec){(void *)(uintptr_t)data, x->row.e.len};
    cnk_wal_row row = x->row;
    row.frame = CNK_FRAME_REWRITE;
    int code = cnk_wal_port_append_row(s->port, s, &row, &payload, NULL, 0, &x->slab_seq, &x->slab_pos);
    if (code == CHRONIK_ECORRUPTMESSAGE)
        atomic_store(&s->port->rewrite.file->unreadable, true); /* damaged in the cache */
    if (code) return code == CHRONIK_ENOSPC || code == CHRONIK_ECORRUPTMESSAGE ? CHRONIK_EAGAIN : code;
    x->moving = true;
#ifdef CNK_TEST_HOOKS
    if (cnk_wal_moved) cnk_wal_moved(s);
#endif
    return 0;
}

static int move_cached(cnk_wal_stream *s, cnk_wal_extent *x, const uint8_t *data, cnk_wal_slab *slab) {
    if (data) cnk_wal_slab_ref(slab);
    int code = move(s, x, data);
    if (data) cnk_wal_slab_unref(slab);
    return code;
}

/* An entry that has to be read first. false: there are enough for this time. */
static bool note(cnk_wal_port *port, cnk_wal_stream *s, const cnk_wal_extent *x) {
    if (port->rewrite.count == CNK_WAL_MOVES_MAX ||
        (port->rewrite.count > 0 && port->rewrite.bytes + x->row.e.len > READ_BYTES))
        return false;
    port->rewrite.items[port->rewrite.count++] =
        (cnk_wal_move){s, x->row.e.index, x->file_pos, x->row.e.len, x->row.crc, NULL};
    port->rewrite.bytes += x->row.e.len;
    return true;
}

/* The last entry of the stream up to this index that is to be moved; NULL: none. What was not committed when the file was
 * walked may be now, and stays to be moved: nobody comes for it where the stream gets no more entries. */
static cnk_wal_extent *next_to_move(const cnk_wal_port *port, const cnk_wal_stream *s, uint64_t index) {
    bool all = port->rewrite.all;
    bool walked = !all && port->walked_file == (uint32_t)port->rewrite.file->number;
    uint64_t after = all ? 0 : walked ? s->walked_commit : s->commit_index;
    if (walked && index > s->walked_last) index = s->walked_last;
    if (index > s->now.last_index) index = s->now.last_index;
    for (; index > after; index--) {
        cnk_wal_extent *x = cnk_wal_extents_at(&s->extents, index);
        if (!x) break; /* what comes before it has been released, too */
        if (to_move(port, x)) return x;
    }
    return NULL;
}

/* The stream that is next, from where the last batch ended. false: that is all for this time. */
static bool stream_go(cnk_wal_port *port, cnk_wal_stream *s) {
    cnk_wal_extent *x = next_to_move(port, s, port->rewrite.index);
    for (; x; x = next_to_move(port, s, port->rewrite.index)) {
        cnk_wal_slab *slab = NULL;
        const uint8_t *data = x->row.e.len ? cnk_wal_port_cached(port, x->slab_seq, x->slab_pos, &slab) : NULL;
        if (x->row.e.len && !data) {
            if (!note(port, s, x)) return false;
        } else {
            port->rewrite.code = move_cached(s, x, data, slab);
            if (port->rewrite.code) return false;
        }
        port->rewrite.index = x->row.e.index - 1;
    }
    port->rewrite.at = s->link.next;
    port->rewrite.index = UINT64_MAX;
    return true;
}

static void go(cnk_wal_port *port) {
    port->rewrite.count = 0;
    port->rewrite.bytes = 0;
    while (port->rewrite.at != &port->streams &&
           stream_go(port, CNK_CONTAINER(port->rewrite.at, cnk_wal_stream, link))) {
    }
    if (port->rewrite.count == 0 || port->rewrite.code) {
        end(port);
        return;
    }
    cnk_wal_kick(port);
    port->rewrite.buf = NULL;
    port->rewrite.job = (chronik_job){.loop = port->loop, .step = read_step, .done = read_done};
    port->wal->io->jobs_ops->submit(port->wal->io->jobs, CHRONIK_LANE_BACKGROUND, &port->rewrite.job);
}

static int64_t read_step(chronik_job *job) {
    cnk_wal_port *port = CNK_CONTAINER(job, cnk_wal_port, rewrite.job);
    uint8_t *to = port->rewrite.buf = cnk_malloc(port->rewrite.bytes);
    for (size_t n = 0; to && n < port->rewrite.count; n++) {
        cnk_wal_move *m = &port->rewrite.items[n];
        if (cnk_wal_file_read(port->rewrite.file, m->file_pos, m->len, m->crc, to, NULL) == 0)
            m->data = to;
        else
            atomic_store(&port->rewrite.file->unreadable, true);
        to += m->len;
    }
    return CHRONIK_JOB_DONE;
}

/* What has been truncated, dropped or moved meanwhile is left alone. What cannot be read stays where it is. */
static void read_done(chronik_job *job) {
    cnk_wal_port *port = CNK_CONTAINER(job, cnk_wal_port, rewrite.job);
    for (size_t n = 0; n < port->rewrite.count && port->rewrite.code == 0; n++) {
        const cnk_wal_move *m = &port->rewrite.items[n];
        cnk_wal_extent *x = m->stream && !m->stream->dropped ? cnk_wal_extents_at(&m->stream->extents, m->index) : NULL;
        if (!x || !to_move(port, x) || x->file_pos != m->file_pos) continue;
        port->rewrite.code = m->data ? move(m->stream, x, m->data) : CHRONIK_EAGAIN;
    }
    cnk_free(port->rewrite.buf);
    port->rewrite.buf = NULL;
    if (atomic_load(&port->wal->fenced)) port->rewrite.code = CHRONIK_EFENCED;
    if (port->rewrite.code)
        end(port);
    else
        go(port);
}

void cnk_wal_rewrite_forget(cnk_wal_port *port, const cnk_wal_stream *s) {
    if (!port->rewrite.done) return;
    for (size_t n = 0; n < port->rewrite.count; n++)
        if (port->rewrite.items[n].stream == s) port->rewrite.items[n].stream = NULL;
    if (port->rewrite.at != &s->link) return;
    port->rewrite.at = s->link.next;
    port->rewrite.index = UINT64_MAX;
}

/* The bytes that would have to be moved. */
static uint64_t volume(const cnk_wal_port *port) {
    uint64_t bytes = 0;
    CNK_LIST_EACH (node, &port->streams) {
        const cnk_wal_stream *s = CNK_CONTAINER(node, cnk_wal_stream, link);
        const cnk_wal_extent *x = next_to_move(port, s, UINT64_MAX);
        for (; x; x = next_to_move(port, s, x->row.e.index - 1)) bytes += x->row.e.len + CNK_WAL_ROW_BYTES;
    }
    return bytes;
}

enum { LEFT_OVER, ALL_OF_SPARSE, ALL_OF_IT };

static void rewrite(cnk_wal_port *port, uint32_t file_seq, int what, void (*done)(void *arg, int code), void *arg) {
    CNK_ASSERT(!port->rewrite.done);
    cnk_wal *wal = port->wal;
    port->rewrite.done = done;
    port->rewrite.arg = arg;
    port->rewrite.code = 0;
    port->rewrite.all = what != LEFT_OVER;
    port->rewrite.file = cnk_wal_file_pin(wal, file_seq);
    port->rewrite.count = 0;
    port->rewrite.at = port->streams.next;
    port->rewrite.index = UINT64_MAX;
    pthread_mutex_lock(&wal->mutex);
    uint64_t worth = port->rewrite.file ? port->rewrite.file->bytes / (2 * wal->locked.ports_count) : 0;
    cnk_wal_space_forget_move(wal);
    pthread_mutex_unlock(&wal->mutex);
    if (port->rewrite.file && what != ALL_OF_IT && volume(port) > worth) port->rewrite.code = CHRONIK_EAGAIN;
    if (atomic_load(&wal->fenced)) port->rewrite.code = CHRONIK_EFENCED;
    if (!port->rewrite.file || port->rewrite.code)
        end(port);
    else
        go(port);
}

void cnk_wal_rewrite(cnk_wal_port *port, uint32_t file_seq, void (*done)(void *arg, int code), void *arg) {
    rewrite(port, file_seq, LEFT_OVER, done, arg);
}

/* The bytes that streams want, for each file. */
static void wanted_count(cnk_wal_port *port) {
    pthread_mutex_lock(&port->wal->mutex);
    CNK_WAL_FILES_EACH (f, port->wal) f->wanted = 0;
    pthread_mutex_unlock(&port->wal->mutex);
    CNK_LIST_EACH (node, &port->streams) {
        const cnk_wal_extents *x = &CNK_CONTAINER(node, cnk_wal_stream, link)->extents;
        for (size_t n = 0; n < x->count; n++) {
            const cnk_wal_extent *e = cnk_wal_extents_nth(x, n);
            if (e->file && !e->moving) e->file->wanted += e->row.e.len + CNK_WAL_ROW_BYTES;
        }
    }
}

static bool may_be_emptied(const cnk_wal_file *f) {
    return f->state == FILE_SEALED && f->wanted > 0 && !atomic_load(&f->unreadable);
}

/* The sealed file that gives back most, of those of which at most half is wanted; 0: there is none. */
static uint32_t sparsest(cnk_wal_port *port) {
    const cnk_wal_file *found = NULL;
    wanted_count(port);
    pthread_mutex_lock(&port->wal->mutex);
    CNK_WAL_FILES_EACH (f, port->wal) {
        if (!may_be_emptied(f) || f->wanted * 2 > f->bytes) continue;
        if (!found || f->bytes - f->wanted > found->bytes - found->wanted) found = f;
    }
    uint32_t seq = found ? (uint32_t)found->number : 0;
    pthread_mutex_unlock(&port->wal->mutex);
    return seq;
}

/* The smallest of more than `max` sealed files that are small; 0: there are not so many. */
static uint32_t smallest(cnk_wal_port *port, unsigned max) {
    const cnk_wal_file *found = NULL;
    unsigned count = 0;
    wanted_count(port);
    pthread_mutex_lock(&port->wal->mutex);
    CNK_WAL_FILES_EACH (f, port->wal) {
        if (!may_be_emptied(f) || f->bytes > port->wal->options.file_bytes / 4) continue;
        count++;
        if (!found || f->bytes < found->bytes) found = f;
    }
    uint32_t seq = count > max ? (uint32_t)found->number : 0;
    pthread_mutex_unlock(&port->wal->mutex);
    return seq;
}

bool cnk_wal_compact(cnk_wal_port *port, void (*done)(void *arg, int code), void *arg) {
    CNK_ASSERT(port->wal->locked.ports_count == 1);
    uint32_t seq = port->rewrite.done ? 0 : sparsest(port);
    if (seq) rewrite(port, seq, ALL_OF_SPARSE, done, arg);
    return seq != 0;
}

bool cnk_wal_merge(cnk_wal_port *port, unsigned max, void (*done)(void *arg, int code), void *arg) {
    CNK_ASSERT(port->wal->locked.ports_count == 1);
    uint32_t seq = port->rewrite.done ? 0 : smallest(port, max);
    if (seq) rewrite(port, seq, ALL_OF_IT, done, arg);
    return seq != 0;
}
